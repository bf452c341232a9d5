//! The protobuf forms of updates and checkpoints (spec 6.9).

use bytes::Bytes;
use prost::Message as _;
use thiserror::Error;

use super::MAX_SEQ;
use super::history::MessageId;
use crate::{Group, Node, Settings, framed};

/// A request or reply between two replicas. It is also the unit of a replica's journal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Update(pub(crate) Fields);

/// Why an update or checkpoint was rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum UpdateError {
    /// The bytes are not valid protobuf.
    #[error("{0}")]
    Protobuf(String),
    /// A name does not belong to the group.
    #[error("{0:?} is not a member of the group")]
    UnknownMember(String),
    /// The sender has the name of the receiver.
    #[error("the update comes from this member itself")]
    FromSelf,
    /// A message is invalid.
    #[error("invalid message: {0}")]
    Message(#[from] framed::Error),
    /// The sender runs a release whose packets have no window (spec 6.10).
    #[error("the sender runs an earlier release")]
    EarlierRelease,
    /// A part of the update or checkpoint, named by the string, contradicts its other parts or the receiver's state.
    #[error("inconsistent {0}")]
    Inconsistent(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, prost::Enumeration)]
pub(super) enum Kind {
    /// An update that the replica made itself from a submitted message.
    Local = 0,
    Request = 1,
    Reply = 2,
    /// A reply whose sender still lacks messages that the requester has.
    IncompleteReply = 3,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Fields {
    #[prost(enumeration = "Kind", tag = "1")]
    pub(super) kind: i32,
    #[prost(message, optional, tag = "2")]
    pub(crate) sender: Option<Peer>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) messages: Vec<Bytes>,
    #[prost(message, optional, tag = "4")]
    pub(crate) snapshot: Option<Snapshot>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Peer {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(crate) heads: Vec<Id>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) confirmed: Vec<Id>,
    // Field 4 is reserved: stored reports have it if the peer had storage format 2.
    #[prost(fixed64, tag = "5")]
    pub(crate) incarnation: u64,
    #[prost(uint64, tag = "6")]
    pub(crate) delivered: u64,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Id {
    #[prost(string, tag = "1")]
    pub(crate) member: String,
    #[prost(fixed64, tag = "2")]
    pub(crate) incarnation: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) seq: u64,
}

/// The protobuf field that a replica appends to `Msg`, with the message's incarnation and dependencies.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Extension {
    #[prost(message, optional, tag = "15")]
    pub(super) identity: Option<Identity>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Identity {
    #[prost(fixed64, tag = "1")]
    pub(crate) incarnation: u64,
    #[prost(message, repeated, tag = "2")]
    pub(super) past: Vec<Id>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Snapshot {
    #[prost(message, repeated, tag = "1")]
    pub(crate) spans: Vec<Span>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) elements: Vec<Element>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Span {
    #[prost(message, required, tag = "1")]
    pub(crate) first: Id,
    #[prost(uint64, tag = "2")]
    pub(crate) last: u64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) parents: Vec<Id>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Element {
    #[prost(string, tag = "1")]
    pub(crate) user: String,
    #[prost(string, tag = "2")]
    pub(crate) value: String,
    #[prost(string, tag = "3")]
    pub(crate) tag: String,
    #[prost(message, required, tag = "4")]
    pub(crate) id: Id,
    #[prost(bytes = "bytes", optional, tag = "5")]
    pub(crate) contents: Option<Bytes>,
}

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Checkpoint {
    #[prost(message, required, tag = "1")]
    pub(crate) snapshot: Snapshot,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub(crate) log: Vec<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) waiting: Vec<Bytes>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) peers: Vec<Peer>,
}

impl Update {
    /// Encodes the update.
    pub fn to_bytes(&self) -> Bytes {
        self.0.encode_to_vec().into()
    }

    /// Decodes an update.
    ///
    /// # Errors
    /// If the bytes are not valid protobuf.
    pub fn from_bytes(bytes: &Bytes) -> Result<Self, UpdateError> {
        decode(bytes).map(Self)
    }

    /// Returns the peer that sent the update.
    ///
    /// # Errors
    /// If the update does not name another member of the group.
    pub fn peer(&self, settings: &Settings) -> Result<Node, UpdateError> {
        let name = self.0.sender.as_ref().map_or("", |sender| &sender.name);
        peer(settings, name)
    }

    /// Returns the incarnation of the peer that sent the update, unless the update is a local one.
    pub fn incarnation(&self) -> Option<u64> {
        self.0.sender.as_ref().map(|sender| sender.incarnation)
    }

    /// Returns whether the update expects a reply.
    pub fn is_request(&self) -> bool {
        self.kind() == Ok(Kind::Request)
    }

    /// Returns the encoded messages.
    pub fn messages(&self) -> &[Bytes] {
        &self.0.messages
    }

    /// Returns whether the update carries the sender's whole state.
    pub const fn has_snapshot(&self) -> bool {
        self.0.snapshot.is_some()
    }

    pub(super) fn kind(&self) -> Result<Kind, UpdateError> {
        Kind::try_from(self.0.kind).map_err(|error| UpdateError::Protobuf(error.to_string()))
    }

    pub(crate) fn of_messages(messages: Vec<Bytes>) -> Self {
        Self(Fields {
            messages,
            ..Fields::default()
        })
    }
}

impl Id {
    pub(super) fn of(group: &Group, id: MessageId) -> Self {
        Self {
            member: group.name(id.member).to_string(),
            incarnation: id.incarnation,
            seq: id.seq,
        }
    }

    pub(crate) fn all(group: &Group, ids: &[MessageId]) -> Vec<Self> {
        ids.iter().map(|id| Self::of(group, *id)).collect()
    }

    pub(super) fn read(&self, group: &Group) -> Result<MessageId, UpdateError> {
        let origin = (member(group, &self.member)?, self.incarnation);
        Ok(MessageId::new(origin, checked_seq(self.seq)?))
    }

    pub(super) fn read_all(group: &Group, ids: &[Self]) -> Result<Vec<MessageId>, UpdateError> {
        ids.iter().map(|id| id.read(group)).collect()
    }
}

pub(super) fn decode<T: prost::Message + Default>(bytes: &Bytes) -> Result<T, UpdateError> {
    T::decode(bytes.clone()).map_err(|error| UpdateError::Protobuf(error.to_string()))
}

pub(super) fn checked_seq(seq: u64) -> Result<u64, UpdateError> {
    let is_valid = (1..=MAX_SEQ).contains(&seq);
    (is_valid.then_some(seq)).ok_or(UpdateError::Inconsistent("sequence number"))
}

pub(super) fn member(group: &Group, name: &str) -> Result<Node, UpdateError> {
    let member = group.node(name);
    member.ok_or_else(|| UpdateError::UnknownMember(name.to_owned()))
}

pub(super) fn peer(settings: &Settings, name: &str) -> Result<Node, UpdateError> {
    let peer = member(&settings.group, name)?;
    (peer != settings.me)
        .then_some(peer)
        .ok_or(UpdateError::FromSelf)
}
