//! The messages, inputs and outputs of a node (spec 6).

use std::hash::{Hash, Hasher};
use std::num::NonZeroU64;
use std::sync::Arc;

use bytes::Bytes;

use crate::replay::reference::log::LogName;
use crate::replay::{AckError, FlushError, ReceiveError, Refusal, Request, SubmitError, text};
use crate::replica::{Delivery, PlainMessage};
use crate::{Clock, Node, Submitted, framed};

/// A decoded message with its vector clock, identified by `(sender, seq)`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Message {
    /// The member that submitted the message.
    pub sender: Node,
    /// The sender's clock just after it incremented its own entry (spec 2, rule 2).
    pub stamp: Clock,
    /// The parsed payload, or `None` if the message is opaque: its payload is not a well-formed operation.
    pub operation: Option<Operation>,
}

/// A well-formed payload.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Operation {
    /// An operation of the text profile (spec 3.3).
    Text(text::Operation),
    /// An operation of the framed profile (spec 4.2).
    Framed(framed::Operation),
}

impl Message {
    /// Returns the sequence number: the sender's entry in the stamp.
    #[inline]
    pub fn seq(&self) -> u64 {
        self.stamp.get(self.sender)
    }
}

impl From<PlainMessage> for Message {
    fn from(message: PlainMessage) -> Self {
        Self {
            sender: message.sender,
            stamp: message.stamp,
            operation: message.operation.map(Operation::Framed),
        }
    }
}

/// A complete log record with its decoded message. Equality and hashing depend only on the record.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The bytes as received or sent: a line without its terminator, or the body of a frame.
    pub record: Bytes,
    /// The decoded record.
    pub message: Arc<Message>,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.record == other.record
    }
}

impl Eq for Entry {}

impl Hash for Entry {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.record.hash(state);
    }
}

/// An input to a node. Operations are serial: each starts after the outputs of the previous one are performed. A failed
/// write or sync counts as a crash: the state is dropped and recovered from disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// Submits a payload or a local operation for broadcast (spec 6.2 and 7.3).
    Submit(Request),
    /// Requests the messages that `peer` has not confirmed (spec 6.3). Does not change the state.
    Flush { peer: Node },
    /// Reports that `peer` has durably stored this node's messages up to `seq` (spec 6.3).
    Ack {
        peer: Node,
        /// The highest sequence number of this node that the peer confirmed.
        seq: u64,
    },
    /// Hands over a transfer from a peer: the bytes of one connection (text profile), or one batch of frames (framed
    /// profile). See spec 6.3.
    Receive { wire: Bytes },
    /// Delivers all messages whose dependencies are delivered (spec 6.4).
    Apply {
        /// The maximum number of messages to deliver. The step ends right after the last delivery.
        limit: Option<NonZeroU64>,
    },
    /// Shuts down gracefully (spec 6.7).
    Shutdown,
}

/// An effect or answer of a step. The caller must perform outputs in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    /// A write to disk. A crash may follow any write, and may tear an append.
    Write(Write),
    /// A barrier: all earlier writes must be durable before any later output is performed.
    Sync,
    /// The answer to [`Input::Submit`].
    Submitted(Result<Submitted, SubmitError>),
    /// The answer to [`Input::Flush`].
    Flushed(Result<Flushed, FlushError>),
    /// The answer to [`Input::Ack`]: the number of entries left in the send log.
    Acked(Result<usize, AckError>),
    /// The answer to [`Input::Receive`]. `Ok` confirms the transfer.
    Received(Result<Received, ReceiveError>),
    /// The answer to [`Input::Apply`].
    Applied(Result<Applied, Refusal>),
    /// The answer to [`Input::Shutdown`].
    Stopped(Result<Stopped, Refusal>),
}

impl Output {
    /// Returns the write, if this output is one.
    pub const fn as_write(&self) -> Option<&Write> {
        match self {
            Self::Write(write) => Some(write),
            _ => None,
        }
    }
}

/// A write to the disk. It is atomic, except that a crash may leave any prefix of an append.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Write {
    /// Appends to a log.
    Append {
        log: LogName,
        /// Complete framed records, or a prefix of them after a crash.
        bytes: Bytes,
    },
    /// Removes one record of the receive log.
    Purge {
        /// The record's number, counted since the log was opened.
        id: u64,
    },
    /// Removes the oldest records of the send log.
    Truncate { count: usize },
    /// Changes the state record (clock, OR-sets and ack cursors).
    Change(Change),
    /// Removes the torn tail after a log's last complete record (spec 6.6).
    Cut { log: LogName },
    /// Replaces a log with arbitrary bytes. Used only by the seeded bug D9.
    Overwrite {
        log: LogName,
        /// The log's new contents.
        bytes: Bytes,
    },
    /// Replaces the clock file with arbitrary bytes. Used only by the seeded bug D10.
    ClockFile(Bytes),
    /// Marks records of the receive log as processed, without removing them. Used only by the seeded bug D17.
    Areas { done: Vec<u64> },
}

/// An atomic change of the state record. One function applies it to the running state, to the disks of models and
/// during journal replay.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Change {
    /// Applies a delivered or locally submitted message to the OR-sets and the clock together.
    Delivered(Arc<Message>),
    /// Records that `peer` confirmed this node's messages up to `seq`.
    Cursor { peer: Node, seq: u64 },
    /// Applies a message to the OR-sets, but not to the clock. Used only by seeded bugs.
    Effect(Arc<Message>),
    /// Sets one clock entry, without changing the OR-sets. Used only by seeded bugs.
    Clock { node: Node, value: u64 },
}

/// The result of a flush: the messages to send to a peer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Flushed {
    /// The sequence number of the last message included, or the peer's ack cursor if there is none.
    pub upto: u64,
    /// The data to send: the bytes of one connection per message (text profile), or at most one batch of frames (framed
    /// profile).
    pub wire: Vec<Bytes>,
}

/// The result of storing a transfer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Received {
    /// The number of messages appended to the receive log.
    pub stored: usize,
    /// The number of entries now in the receive log.
    pub log: usize,
}

/// The sizes of a node's logs after a graceful shutdown.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Stopped {
    /// The number of entries in the receive log.
    pub log: usize,
    /// The number of entries in the send log.
    pub send_log: usize,
}

/// The result of [`Input::Apply`], which delivers messages from the receive log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Applied {
    /// The delivered messages, in order.
    pub applied: Vec<Delivery>,
    /// The number of duplicates removed.
    pub purged: usize,
    /// The number of entries left in the receive log.
    pub log: usize,
    /// The node's clock after the deliveries.
    pub clock: Clock,
}
