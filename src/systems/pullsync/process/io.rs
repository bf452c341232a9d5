//! The inputs and outputs of a process.

use super::repair::Missing;
use super::topology::Incarnation;
use crate::error::Reason;
use crate::message::{self, Message, Protocol, Purpose};
use crate::space::{Chunk, Space};
use crate::store::Mode;

/// An input to a [`Process`](super::Process).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input<S: Space> {
    /// A client stores chunks, which are not validated.
    Put { mode: Mode, chunks: Vec<Chunk<S>> },
    /// A client deletes a chunk, which is not pulled again until it is uploaded again (spec 3.6).
    Delete { address: S::Address },
    /// A client deletes chunks that are to be pulled again. Uploads are skipped (spec 9.5).
    Evict { addresses: Vec<S::Address> },
    /// A client sets the depth, below which bins are not pulled.
    SetDepth(u8),
    /// A connection has answered its first [`Message::Syn`]. The peer's streams may be accepted earlier.
    Connected(Connection<S>),
    /// The connection with this number has ended, whether or not it had answered.
    Disconnected { peer: S::Peer, connection: u64 },
    /// The configured peer with this index is the node itself. All nodes may share one list of peers.
    DialledItself { configured: usize },
    /// A stream requested by [`Output::Open`] was opened.
    Opened {
        opening: Opening<S>,
        stream: S::Stream,
        /// A random request ID for the exchange.
        ruid: u32,
    },
    /// A stream requested by [`Output::Open`] could not be opened.
    Unopened(Opening<S>),
    /// A peer opened a stream.
    Accepted {
        peer: S::Peer,
        stream: S::Stream,
        protocol: Protocol,
    },
    /// A message arrived.
    Message {
        stream: S::Stream,
        message: Message<S>,
    },
    /// A stream's input ended.
    Ended { stream: S::Stream, reason: Reason },
    /// A stream's idle timer fired.
    Idle { stream: S::Stream },
    /// The retry timer fired. It needs to run only while the process [has retries](super::Process::has_retries).
    Retry,
    /// The node cancels its handlers, exchanges and searches (spec 8.4).
    Close,
}

/// An effect that a [`Process`](super::Process) requests, or a report. The caller must perform outputs in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output<S: Space> {
    /// An action on a stream, an answer to a client, or a report of the node. It is never [`message::Output::Open`].
    Node(message::Output<S>),
    /// Open a stream, and report the result with [`Input::Opened`] or [`Input::Unopened`].
    Open(Opening<S>),
    /// Drop all streams of the peer with this name, which the process has forgotten.
    Abandon { peer: S::Peer },
    /// Two running processes have the overlay `peer`, and the node pulls from the earlier one as `alias` (spec 9.6).
    Cloned { peer: S::Peer, alias: S::Peer },
    /// A repair has searched the whole index of the peer on this connection.
    Searched { connection: u64 },
    /// A repair has ended, because every configured peer was searched (spec 9.7).
    Repaired(Missing),
}

/// A connection to a peer whose process is known.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Connection<S: Space> {
    /// The peer's overlay.
    pub peer: S::Peer,
    /// A number that no other connection of this process has had.
    pub number: u64,
    /// The peer's index among the [configured ones](super::Options::peers), if this node has dialled it.
    pub configured: Option<usize>,
    pub(super) incarnation: Incarnation,
    pub(super) cursors: Vec<u64>,
}

impl<S: Space> Connection<S> {
    /// Returns the incoming connection on which `peer` has given this answer to a [`Message::Syn`], or `None` if the
    /// message is no such answer.
    pub fn identify(peer: S::Peer, number: u64, answer: Message<S>) -> Option<Self> {
        let (cursors, incarnation) = match answer {
            Message::AckWithEpochs { cursors, epochs } => {
                (cursors, epochs.last().map(|epoch| epoch.id))
            }
            Message::Ack { cursors } => (cursors, None),
            _ => return None,
        };
        Some(Self {
            peer,
            number,
            configured: None,
            incarnation,
            cursors,
        })
    }
}

/// A stream that a process asks for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Opening<S: Space> {
    /// The name under which the node knows the peer: its overlay, or an alias.
    pub peer: S::Peer,
    /// The number of the connection on which to open the stream.
    pub connection: u64,
    pub opener: Opener,
    /// The process that the name stood for when the stream was requested.
    pub(super) incarnation: Incarnation,
}

/// The part of a process that opens a stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Opener {
    Node(Purpose),
    /// A repair, which searches one page of the peer's index for lost chunks.
    Repair,
}

impl<S: Space> Opening<S> {
    /// Returns the protocol of the stream.
    pub const fn protocol(&self) -> Protocol {
        match self.opener {
            Opener::Node(purpose) => purpose.protocol(),
            Opener::Repair => Protocol::Pullsync,
        }
    }
}
