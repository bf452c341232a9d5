//! What nodes tell each other before a transfer (6.8), in protobuf.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use thiserror::Error;

use crate::causal::clock::{Clock, Node};
use crate::causal::message::Entry;
use crate::causal::orset::{Dot, Pair, Sets, UserSets};
use crate::causal::state::{Settings, State};

/// What a node says first on a connection that it opened.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Greeting {
    /// Its name.
    #[prost(string, tag = "1")]
    pub node: String,
    /// Its incarnations that its directory knows of, the present one last.
    #[prost(uint64, repeated, tag = "2")]
    pub incarnations: Vec<u64>,
    /// The last incarnation that it met of the node it greets; 0 if none.
    #[prost(uint64, tag = "3")]
    pub met: u64,
    /// Whether it is behind and asks for what others hold.
    #[prost(bool, tag = "4")]
    pub asks: bool,
    /// What it holds, for a node that can get it in no other way.
    #[prost(message, optional, tag = "5")]
    pub holdings: Option<Holdings>,
    /// The highest own message that anybody can have of it, as far as its directory knows.
    #[prost(uint64, tag = "6")]
    pub given: u64,
}

/// The answer to a [`Greeting`].
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Welcome {
    /// The present incarnation of the node that answers.
    #[prost(uint64, tag = "1")]
    pub incarnation: u64,
    /// The incarnation of the greeting node that it met before; 0 if none.
    #[prost(uint64, tag = "2")]
    pub met: u64,
    /// Whether the directory of the greeting node is older than that.
    #[prost(bool, tag = "3")]
    pub behind: bool,
    /// Whether the node that answers is behind itself and has nothing to hand over.
    #[prost(bool, tag = "4")]
    pub empty_handed: bool,
    /// What it holds, for a node that is behind.
    #[prost(message, optional, tag = "5")]
    pub holdings: Option<Holdings>,
    /// Whether it took over the holdings that came with the greeting.
    #[prost(bool, tag = "6")]
    pub took_over: bool,
}

/// All that a node has of its group's messages.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Holdings {
    /// What it delivered.
    #[prost(btree_map = "string, uint64", tag = "1")]
    pub clock: BTreeMap<String, u64>,
    /// What that left.
    #[prost(message, repeated, tag = "2")]
    pub elements: Vec<Element>,
    /// Records of its receive log, without framing.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub log: Vec<Bytes>,
}

/// One dot of an element.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct Element {
    #[prost(string, tag = "1")]
    pub user: String,
    /// The mailbox whose mail it is; none if it is a mailbox.
    #[prost(string, optional, tag = "2")]
    pub mailbox: Option<String>,
    #[prost(string, tag = "3")]
    pub value: String,
    #[prost(string, tag = "4")]
    pub tag: String,
    /// Who added it.
    #[prost(string, tag = "5")]
    pub node: String,
    #[prost(uint64, tag = "6")]
    pub seq: u64,
    #[prost(bytes = "bytes", optional, tag = "7")]
    pub contents: Option<Bytes>,
}

/// Why something is no greeting, welcome or holdings of this group.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Unreadable {
    /// No protobuf of this form.
    #[error("{0}")]
    Protobuf(String),
    /// A name of nobody in the group.
    #[error("{0:?} is no member of the group")]
    Member(String),
    /// An entry of a log is no message of the group.
    #[error("entry {0} of the log is no message of the group")]
    Entry(usize),
}

/// Holdings whose names are looked up.
#[derive(Clone, Debug)]
pub(in crate::causal) struct Held {
    pub(in crate::causal) clock: Clock,
    pub(in crate::causal) payload: Sets,
    pub(in crate::causal) log: Vec<Entry>,
}

macro_rules! codec {
    ($($name:ident)+) => {$(
        impl $name {
            /// As it travels.
            pub fn to_bytes(&self) -> Bytes {
                self.encode_to_vec().into()
            }

            /// Reads what travelled.
            ///
            /// # Errors
            /// If it is no protobuf of this form.
            pub fn from_bytes(bytes: &Bytes) -> Result<Self, Unreadable> {
                let read = Self::decode(bytes.clone());
                read.map_err(|error| Unreadable::Protobuf(error.to_string()))
            }
        }
    )+};
}

codec!(Greeting Welcome Holdings);

impl Greeting {
    /// Returns whether the sender's directory is outdated. `met` is its last known incarnation. If that is 0, `last`
    /// returns its highest message from before it had incarnations.
    pub(in crate::causal) fn is_behind(&self, met: u64, last: impl FnOnce() -> u64) -> bool {
        match met {
            0 => last() > self.given,
            _ => !self.incarnations.contains(&met),
        }
    }
}

impl State {
    /// All that this node has of its group's messages. O(size of the state).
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
            clock: entries
                .map(|(name, entry)| (name.to_string(), *entry))
                .collect(),
            elements,
            log: self.received().map(|entry| entry.record.clone()).collect(),
        }
    }
}

impl Holdings {
    pub(in crate::causal) fn read(&self, settings: &Settings) -> Result<Held, Unreadable> {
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
            // Copied, lest each keep the whole message in memory.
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
