//! A node's inputs and outputs, and the messages on its streams.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::epoch::Epoch;
use super::error::{ArgumentError, ExchangeError, Reason, SealError, StoreError};
use super::puller::{CursorsError, Neighbour, Range, Worker};
use super::space::{Chunk, Delivery, Space};
use super::store::{Mode, Placed, Write};

/// The kind of a stream between two nodes (spec 6).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    /// A stream that pulls the chunks in a range of bin IDs (spec 7 and 8.1).
    Pullsync,
    /// A stream that fetches a peer's cursors, the highest ID in each of its bins (spec 8.2).
    Cursors,
    /// A stream that cancels an exchange (spec 8.3).
    Cancel,
}

/// A protocol message with typed addresses (spec 6).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(
    bound(
        serialize = "",
        deserialize = "S::Address: Deserialize<'de>, S::Data: Deserialize<'de>, S::Stamp: Deserialize<'de>"
    ),
    rename_all = "snake_case"
)]
pub enum Message<S: Space> {
    /// Requests the peer's cursors, the highest ID in each of its bins.
    Syn,
    /// The reply to [`Message::Syn`] from a store without epochs, such as upstream's.
    Ack {
        /// The highest ID ever assigned in each bin.
        cursors: Vec<u64>,
    },
    /// The reply to [`Message::Syn`] from a store with epochs.
    AckWithEpochs {
        /// The highest ID ever assigned in each bin.
        cursors: Vec<u64>,
        /// The store's latest epochs, oldest first. Never empty.
        epochs: Vec<Epoch>,
    },
    /// Identifies an exchange. The first message on its stream.
    Ruid {
        /// The request ID, chosen by the puller.
        ruid: u32,
    },
    /// Requests a range of bin IDs. The second message of an exchange.
    GetRange {
        /// The requested bin of the server's store, not yet validated.
        bin: i32,
        /// The first requested bin ID.
        from: u64,
        /// The last requested bin ID, or `u64::MAX` to wait for new chunks (a live range).
        to: u64,
    },
    /// Offers the addresses of one page of chunks in the requested range.
    Offer {
        /// The highest bin ID that the page covers.
        topmost: u64,
        /// The addresses of the page's chunks, ordered by bin ID.
        hashes: Vec<S::Address>,
        /// The fingerprint of each offered version (spec 3.4). Upstream sends none.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        fingerprints: Vec<u64>,
    },
    /// Selects the offered chunks to deliver.
    Want {
        /// One bit per offered hash, in wire form (spec 5).
        bit_vector: Bytes,
    },
    /// Delivers a chunk that the puller requested.
    Delivery(Delivery<S>),
    /// Cancels the exchange with this request ID.
    Cancel { ruid: u32 },
}

impl<S: Space> Message<S> {
    /// Returns the reply to [`Message::Syn`] for a store with these cursors and epochs.
    pub fn ack(cursors: Vec<u64>, epochs: Vec<Epoch>) -> Self {
        match epochs.is_empty() {
            true => Self::Ack { cursors },
            false => Self::AckWithEpochs { cursors, epochs },
        }
    }
}

/// The reason for which a node opens a stream.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Purpose {
    /// The stream fetches the peer's cursors (spec 9.1).
    Fetch,
    /// The stream pulls a range of bin IDs from the peer (spec 9.4).
    Pull {
        /// The peer's bin to pull from.
        bin: u8,
        /// The worker that pulls the range.
        worker: Worker,
        /// The range to request.
        range: Range,
    },
    /// The stream cancels an exchange, under a separate deadline (spec 7). The driver reports only [`Input::Opened`]
    /// for this stream.
    Cancel {
        /// The request ID of the failed exchange.
        ruid: u32,
    },
}

impl Purpose {
    /// Returns the protocol of a stream with this purpose.
    pub const fn protocol(self) -> Protocol {
        match self {
            Self::Fetch => Protocol::Cursors,
            Self::Pull { .. } => Protocol::Pullsync,
            Self::Cancel { .. } => Protocol::Cancel,
        }
    }
}

/// An input to a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<S: Space> {
    /// Stores chunks for a local caller, and wakes waiting handlers.
    Put {
        mode: Mode,
        /// The chunks, which are not validated.
        chunks: Vec<Chunk<S>>,
    },
    /// Garbage-collects a chunk.
    Delete { address: S::Address },
    /// Deletes all interval sets, then those of the chunks that are no uploads, and restarts the active bins (spec 9.5).
    Evict { addresses: Vec<S::Address> },
    /// Reports a topology change, or triggers a retry (spec 9.1). If the depth decreases, the interval sets of bins
    /// below the old depth are deleted first (spec 9.5). Ignored once the node is closed.
    Change {
        depth: u8,
        /// All connected peers, each once.
        peers: Vec<Neighbour<S>>,
    },
    /// A stream requested by [`Output::Open`] was opened.
    Opened {
        peer: S::Peer,
        purpose: Purpose,
        stream: S::Stream,
        /// A random request ID for the exchange.
        ruid: u32,
    },
    /// A stream requested by [`Output::Open`] could not be opened.
    Unopened { peer: S::Peer, purpose: Purpose },
    /// A peer opened a stream.
    Accepted {
        peer: S::Peer,
        stream: S::Stream,
        protocol: Protocol,
    },
    /// A message arrived. Ignored if the stream is unknown. An unexpected message ends the stream as malformed.
    Message {
        /// The stream on which the message arrived.
        stream: S::Stream,
        message: Message<S>,
    },
    /// A stream's input ended. Ignored if the stream is unknown.
    Ended { stream: S::Stream, reason: Reason },
    /// A stream's idle timer fired. A handler offers the entries found so far (spec 3.1), and an exchange looks at its
    /// deferred offer (spec 7.1).
    Idle {
        /// The stream of the handler or the exchange.
        stream: S::Stream,
    },
    /// A peer disconnected: its handlers are cancelled and all its streams end (spec 8.4). It stays tracked until the
    /// next [`Input::Change`].
    Disconnected { peer: S::Peer },
    /// Closes the node, cancelling all handlers and exchanges (spec 8.4).
    Close,
}

/// An effect that a node requests, or its answer to an input. The caller must perform outputs in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Output<S: Space> {
    /// Open a stream, and report the result with [`Input::Opened`] or [`Input::Unopened`].
    Open { peer: S::Peer, purpose: Purpose },
    /// Send a message.
    Send {
        /// The stream to send on.
        stream: S::Stream,
        message: Message<S>,
    },
    /// Half-close the stream, and wait a limited time for the peer to close its half.
    Finish {
        /// The stream to close.
        stream: S::Stream,
    },
    /// Reset the stream.
    Reset { stream: S::Stream },
    /// Start or restart the idle timer of a stream, which reports [`Input::Idle`].
    Arm {
        /// The stream of the handler or the exchange.
        stream: S::Stream,
    },
    /// Answers [`Input::Put`] with each chunk's bin and bin ID.
    Placed(Result<Vec<Placed>, StoreError>),
    /// Answers [`Input::Delete`] with whether the chunk existed.
    Deleted(Result<bool, StoreError>),
    /// Answers [`Input::Evict`] with the uploads that it has skipped.
    Evicted(Result<Vec<S::Address>, StoreError>),
    /// An exchange stored chunks in the pull index (the hook of spec 7, rule 7e).
    Received {
        /// The chunks' addresses, in delivery order.
        addresses: Vec<S::Address>,
    },
    /// An exchange ended.
    Exchanged(Exchanged<S>),
    /// Handling a topology change, a cursor list or a worker's next range failed without effect. The next topology
    /// change retries it.
    Failed(CursorsError),
    /// A write that the step made to the storage. Emitted only by [`super::State`].
    Write(Write<S>),
    /// A barrier: all earlier writes must be durable before any later output. Emitted only by [`super::State`].
    Sync,
}

/// The outcome of an exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Exchanged<S: Space> {
    pub peer: S::Peer,
    /// The peer's bin that was pulled from.
    pub bin: u8,
    /// The worker that ran the exchange.
    pub worker: Worker,
    pub ruid: u32,
    /// The requested range.
    pub range: Range,
    /// The addresses of the chunks passed to the store, in delivery order, including those already present.
    pub stored: Vec<S::Address>,
    /// The addresses whose stamps failed verification, in delivery order.
    pub rejected: Vec<S::Address>,
    /// The last bin ID of the range that was sealed (recorded as synced), or the reason why none was sealed.
    pub result: Result<u64, Failure>,
}

/// Why an exchange ended without sealing its range, that is, without recording it as synced.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum Failure {
    /// The bin or range was invalid, so no request was sent. Occurs only with invalid settings or stored sets.
    #[error(transparent)]
    Argument(ArgumentError),
    /// The stream ended early (spec 7, rule 8).
    #[error("reading ended: {0:?}")]
    Broken(Reason),
    /// A message was invalid, or the storage failed (spec 7).
    #[error(transparent)]
    Exchange(ExchangeError),
    /// The exchange succeeded, but sealing its range failed (spec 9.4, step 4).
    #[error(transparent)]
    Seal(SealError),
    /// The exchange was aborted because its worker was stopped (spec 9.4, step 5).
    #[error("the worker was stopped")]
    Stopped,
    /// The exchange left some chunks to another peer that was delivering them, and stored the others (spec 7.1).
    #[error("another peer is delivering some of the chunks")]
    Postponed,
}
