//! The protobuf messages of the handshake that precedes a transfer (spec 6.8).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::from_insertions;
use prost::Message as _;
use thiserror::Error;

use crate::Settings;
use crate::clock::{Clock, Node};
use crate::message::Entry;
use crate::orset::{Dot, Pair, Sets, UserSets};
use crate::reference::state::State;

/// The handshake request: the first message that a node sends on a connection that it opened.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Greeting {
    /// The sender's name.
    #[prost(string, tag = "1")]
    pub node: String,
    /// The sender's incarnations according to its directory, ending with the current one.
    #[prost(uint64, repeated, tag = "2")]
    pub incarnations: Vec<u64>,
    /// The receiver's latest incarnation that the sender knows, or 0.
    #[prost(uint64, tag = "3")]
    pub met: u64,
    /// Whether the sender has lost messages and requests a snapshot of the receiver's state.
    #[prost(bool, tag = "4")]
    pub asks: bool,
    /// The sender's state, for a receiver whose missing messages are no longer kept.
    #[prost(message, optional, tag = "5")]
    pub holdings: Option<Holdings>,
    /// The highest sequence number of the sender's messages that any peer can have, according to the sender's
    /// directory.
    #[prost(uint64, tag = "6")]
    pub given: u64,
}

/// The answer to a [`Greeting`].
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Welcome {
    /// The current incarnation of the replying node.
    #[prost(uint64, tag = "1")]
    pub incarnation: u64,
    /// The requester's latest incarnation that the replying node knew before this handshake, or 0.
    #[prost(uint64, tag = "2")]
    pub met: u64,
    /// Whether the requester's directory is outdated: it was lost or restored from a backup.
    #[prost(bool, tag = "3")]
    pub behind: bool,
    /// Whether the replying node has lost messages itself, and so has no state to send.
    #[prost(bool, tag = "4")]
    pub empty_handed: bool,
    /// A snapshot of the replying node's state, for a requester that has lost messages.
    #[prost(message, optional, tag = "5")]
    pub holdings: Option<Holdings>,
    /// Whether the replying node adopted the state snapshot in the request.
    #[prost(bool, tag = "6")]
    pub took_over: bool,
}

/// A snapshot of a node's delivered and received messages, for transfer to a peer.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Holdings {
    /// The number of delivered messages of each member.
    #[prost(btree_map = "string, uint64", tag = "1")]
    pub clock: BTreeMap<String, u64>,
    /// The contents of the OR-sets.
    #[prost(message, repeated, tag = "2")]
    pub elements: Vec<Element>,
    /// The records of the receive log, without framing.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub log: Vec<Bytes>,
}

/// An OR-set element, with the identity (dot) of one message that added it.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Element {
    #[prost(string, tag = "1")]
    pub user: String,
    /// The mailbox that contains this mail, or `None` if the element is a mailbox.
    #[prost(string, optional, tag = "2")]
    pub mailbox: Option<String>,
    #[prost(string, tag = "3")]
    pub value: String,
    #[prost(string, tag = "4")]
    pub tag: String,
    /// The member that added the element.
    #[prost(string, tag = "5")]
    pub node: String,
    #[prost(uint64, tag = "6")]
    pub seq: u64,
    #[prost(bytes = "bytes", optional, tag = "7")]
    pub contents: Option<Bytes>,
}

/// Why a handshake message or a state snapshot is invalid for this group.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unreadable {
    /// The bytes are not valid protobuf for the message type.
    #[error("{0}")]
    Protobuf(String),
    /// A name does not belong to the group.
    #[error("{0:?} is not a member of the group")]
    Member(String),
    /// The log entry with this index is not a valid message of the group.
    #[error("entry {0} of the log is not a message of this group")]
    Entry(usize),
}

/// A state snapshot ([`Holdings`]) with its names resolved to group members.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) clock: Clock,
    pub(crate) payload: Sets,
    pub(crate) log: Vec<Entry>,
}

macro_rules! codec {
    ($($name:ident)+) => {$(
        impl $name {
            /// Encodes the message as protobuf.
            pub fn to_bytes(&self) -> Bytes {
                self.encode_to_vec().into()
            }

            /// Decodes the message from protobuf.
            ///
            /// # Errors
            /// If the bytes are not valid protobuf for this type.
            pub fn from_bytes(bytes: &Bytes) -> Result<Self, Unreadable> {
                let read = Self::decode(bytes.clone());
                read.map_err(|error| Unreadable::Protobuf(error.to_string()))
            }
        }
    )+};
}

codec!(Greeting Welcome Holdings);

impl Greeting {
    /// Returns whether the sender's directory is outdated. `met` is the sender's latest known incarnation. If it is 0,
    /// `last` supplies the highest sequence number received from the sender instead.
    pub(crate) fn is_behind(&self, met: u64, last: impl FnOnce() -> u64) -> bool {
        match met {
            0 => last() > self.given,
            _ => !self.incarnations.contains(&met),
        }
    }
}

impl State {
    /// Returns a snapshot of this node's delivered and received messages. O(size of the state).
    pub fn holdings(&self) -> Holdings {
        let group = &self.settings().group;
        let record = self.record();
        let entries = group.names().iter().zip(record.clock.entries());
        let mut elements = Vec::new();
        for (user, sets) in record.payload.users() {
            let mails = sets.mails.iter().map(|(mailbox, set)| (Some(mailbox), set));
            for (mailbox, set) in [(None, &sets.structure)].into_iter().chain(mails) {
                for (pair, dots) in set.iter() {
                    elements.extend(dots.iter().map(|(dot, contents)| Element {
                        user: user.to_string(),
                        mailbox: mailbox.map(ToString::to_string),
                        value: pair.value.to_string(),
                        tag: pair.tag.to_string(),
                        node: group.name(dot.node).to_string(),
                        seq: dot.seq,
                        contents: contents.clone(),
                    }));
                }
            }
        }
        Holdings {
            clock: from_insertions(entries.map(|(name, entry)| (name.to_string(), *entry))),
            elements,
            log: self.received().map(|entry| entry.record.clone()).collect(),
        }
    }
}

impl Holdings {
    pub(crate) fn read(&self, settings: &Settings) -> Result<Held, Unreadable> {
        let member = |name: &String| -> Result<Node, Unreadable> {
            let node = settings.group.node(name);
            node.ok_or_else(|| Unreadable::Member(name.clone()))
        };
        let mut clock = Clock::zero(settings.group.size());
        for (name, entry) in &self.clock {
            clock.set(member(name)?, *entry);
        }
        let mut users = BTreeMap::<_, UserSets>::new();
        for element in &self.elements {
            let sets = users.entry(element.user.as_str().into()).or_default();
            let set = match &element.mailbox {
                None => &mut sets.structure,
                Some(mailbox) => sets.mails.or_default(mailbox.as_str().into()),
            };
            let pair = Pair {
                value: element.value.as_str().into(),
                tag: element.tag.as_str().into(),
            };
            let dot = Dot {
                node: member(&element.node)?,
                seq: element.seq,
            };
            // A slice would keep the whole message in memory.
            let contents = element.contents.as_deref().map(Bytes::copy_from_slice);
            set.add(pair, dot, contents);
        }
        let log = self.log.iter().enumerate().map(|(at, record)| {
            let record = Bytes::copy_from_slice(record);
            let message = settings.message_of(&record);
            let message = Arc::new(message.map_err(|_| Unreadable::Entry(at))?);
            Ok(Entry { record, message })
        });
        Ok(Held {
            clock,
            payload: users.into_iter().collect(),
            log: log.collect::<Result<_, _>>()?,
        })
    }
}
