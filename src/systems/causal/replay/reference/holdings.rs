//! The snapshots that nodes of storage format 2 exchanged after a data loss, and that their traces contain (spec 6.8).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::from_insertions;
use prost::Message as _;
use thiserror::Error;

use crate::orset::Pair;
use crate::replay::reference::state::State;
use crate::replay::{Dot, Entry, Sets, Settings, UserSets};
use crate::{Clock, Node};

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

/// Why a state snapshot is invalid for this group.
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
    /// Encodes the snapshot as protobuf.
    pub fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    pub(crate) fn from_bytes(bytes: &Bytes) -> Result<Self, Unreadable> {
        Self::decode(bytes.clone()).map_err(|error| Unreadable::Protobuf(error.to_string()))
    }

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
