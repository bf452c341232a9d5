//! Errors of node operations, each with its error code in traces (spec 6 and 7.3).

use thiserror::Error;

use crate::replay::reference::log::LogName;
use crate::replay::text;
use crate::{Name, framed};

/// The error of a node that is down, which refuses every operation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
#[error("the node is down; recover it first")]
pub struct Refusal;

/// Why a local operation was not submitted. The state is unchanged (spec 6.2 and 7.3).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
#[non_exhaustive]
pub enum SubmitError {
    /// The node is down.
    #[error("the node is down; nothing changed")]
    NodeDown,
    /// A field cannot be encoded in a payload.
    #[error("{what} cannot be represented: {why}; nothing changed")]
    UnrepresentableField {
        what: &'static str,
        /// The rule that the field violates.
        why: &'static str,
    },
    /// The mailbox already exists.
    #[error("mailbox {0:?} is visible already; nothing changed")]
    MailboxExists(Name),
    /// The mailbox does not exist.
    #[error("mailbox {0:?} is not visible; nothing changed")]
    MailboxNotFound(Name),
    /// The mailbox or mail that the operation names does not exist.
    #[error("{0:?} is not there; nothing changed")]
    ElementNotFound(Name),
    /// The rename or copy has no mails, and an empty list cannot be encoded.
    #[error("a list of elements would be empty; nothing changed")]
    EmptyElements,
    /// The number of tags differs from the number of elements.
    #[error("{tags} tags for {elements} elements; nothing changed")]
    TagCountMismatch { tags: usize, elements: usize },
    /// The node's own clock entry is at its maximum.
    #[error("the clock entry of this node is at its maximum, {0}; nothing changed")]
    ClockOverflow(u64),
    /// The request is for the text profile but the node runs the framed profile, or vice versa.
    #[error("the request is not part of this profile; nothing changed")]
    WrongProfile,
}

/// Why a flush, the request for a peer's unconfirmed messages, was rejected (spec 6.3).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
pub enum FlushError {
    /// The node is down.
    #[error("the node is down; nothing changed")]
    NodeDown,
    /// The target is not another member of the group.
    #[error("not a peer; nothing changed")]
    UnknownPeer,
}

/// Why a peer's acknowledgement was rejected. The state is unchanged (spec 6.3).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
pub enum AckError {
    /// The node is down.
    #[error("the node is down; nothing changed")]
    NodeDown,
    /// The ack's sender is not another member of the group.
    #[error("not a peer; nothing changed")]
    UnknownPeer,
    /// The ack names a message that this node has not submitted.
    #[error("{seq} acked, but the last message is {last}; nothing changed")]
    AckBeyondLog {
        /// The acknowledged sequence number.
        seq: u64,
        /// The sequence number of this node's last message.
        last: u64,
    },
}

/// Why a transfer was rejected. None of its messages are stored (spec 6.3).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
pub enum ReceiveError {
    /// The node is down.
    #[error("the node is down; nothing changed")]
    NodeDown,
    /// The received message line cannot be parsed (text profile).
    #[error("the message is not a valid line of this format: {0}; nothing was stored")]
    Text(text::Error),
    /// A received frame, or the message in it, is malformed (framed profile).
    #[error("the bulk is not of this format: {0}; nothing was stored")]
    Framed(framed::Error),
    /// The sender is not a member of the group.
    #[error(
        "message {index}: the sender {name:?} is not a member of the group; nothing was stored"
    )]
    UnknownSender {
        /// The message's index in the transfer.
        index: usize,
        /// The sender's name.
        name: Name,
    },
    /// The sender is this node.
    #[error("message {index}: the sender is this node; nothing was stored")]
    FromSelf {
        /// The message's index in the transfer.
        index: usize,
    },
    /// A clock entry is below 0.
    #[error("message {index}: the clock entry of {name:?} is negative; nothing was stored")]
    NegativeClockValue {
        /// The message's index in the transfer.
        index: usize,
        name: Name,
    },
    /// The clock names a node outside the group.
    #[error("message {index}: the clock names {name:?}, which is not a member; nothing was stored")]
    UnknownClockNode {
        /// The message's index in the transfer.
        index: usize,
        name: Name,
    },
    /// The sender's own entry in the message's vector clock is absent or 0.
    #[error("message {index}: the sender's own clock entry is missing; nothing was stored")]
    MissingOwnEntry {
        /// The message's index in the transfer.
        index: usize,
    },
}

/// Why recovery rejected a disk, leaving it unchanged (spec 6.6). Correct code never writes such a disk for this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
pub enum RecoverError {
    /// A clock in the state record has the wrong number of entries.
    #[error(
        "the state record has a clock of {found} entries, expected {expected}; nothing changed"
    )]
    Members {
        found: usize,
        /// The number of group members.
        expected: usize,
    },
    /// A clock entry in the state record exceeds the profile's maximum.
    #[error(
        "the state record has a clock entry {found}, expected at most {largest}; nothing changed"
    )]
    Range {
        found: u64,
        /// The profile's maximum clock value.
        largest: u64,
    },
    /// A complete log record is not a valid message for that log.
    #[error("record {record} of the {log}: {code}, expected {expected}; nothing changed")]
    Foreign {
        log: LogName,
        /// The record's index in the log.
        record: usize,
        /// The code of the validation error, one of those for received messages (spec 6.3).
        code: &'static str,
        /// A description of the records that belong in the log.
        expected: &'static str,
    },
    /// The send log is not in ascending order.
    #[error(
        "record {record} of the send log: message {seq}, expected one above {above}; nothing changed"
    )]
    Order {
        /// The record's index in the send log.
        record: usize,
        /// The record's sequence number.
        seq: u64,
        /// The previous record's sequence number.
        above: u64,
    },
}

impl From<crate::SubmitError> for SubmitError {
    fn from(error: crate::SubmitError) -> Self {
        match error {
            crate::SubmitError::MailboxExists(name) => Self::MailboxExists(name),
            crate::SubmitError::MailboxNotFound(name) => Self::MailboxNotFound(name),
            crate::SubmitError::ElementNotFound(name) => Self::ElementNotFound(name),
            crate::SubmitError::ClockOverflow(last) => Self::ClockOverflow(last),
        }
    }
}

impl SubmitError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NodeDown => "node_down",
            Self::UnrepresentableField { .. } => "unrepresentable_field",
            Self::MailboxExists(_) => "mailbox_exists",
            Self::MailboxNotFound(_) => "mailbox_not_found",
            Self::ElementNotFound(_) => "element_not_found",
            Self::EmptyElements => "empty_elements",
            Self::TagCountMismatch { .. } => "tag_count_mismatch",
            Self::ClockOverflow(_) => "clock_overflow",
            Self::WrongProfile => "wrong_profile",
        }
    }
}

impl FlushError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NodeDown => "node_down",
            Self::UnknownPeer => "unknown_peer",
        }
    }
}

impl AckError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NodeDown => "node_down",
            Self::UnknownPeer => "unknown_peer",
            Self::AckBeyondLog { .. } => "ack_beyond_log",
        }
    }
}

impl ReceiveError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NodeDown => "node_down",
            Self::Text(error) => error.code(),
            Self::Framed(error) => error.code(),
            Self::UnknownSender { .. } => "unknown_sender",
            Self::FromSelf { .. } => "from_self",
            Self::NegativeClockValue { .. } => "negative_clock_value",
            Self::UnknownClockNode { .. } => "unknown_clock_node",
            Self::MissingOwnEntry { .. } => "missing_own_entry",
        }
    }
}
