//! A `Msg` with its identity and dependencies.

use std::borrow::Cow;
use std::fmt;

use bytes::Bytes;
use prost::Message as _;
use serde::Serialize;

use super::canonical;
use super::cursor::Cursor;
use super::history::{History, MessageId, Past};
use super::waiting::Queued;
use super::wire::{self, UpdateError};
use crate::{Clock, Group, Node, Settings, framed};

/// A message without its incarnation and dependencies.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct PlainMessage {
    pub sender: Node,
    /// The highest sequence number of each member in the message's causal past, including the message.
    pub stamp: Clock,
    /// The payload, or `None` if the message is opaque: its payload is not a well-formed operation.
    pub operation: Option<framed::Operation>,
}

impl PlainMessage {
    /// Decodes one of the [messages of an update](super::Update::messages).
    ///
    /// # Errors
    /// If the record is no message of this group.
    pub fn decode(group: &Group, record: &Bytes) -> Result<Self, UpdateError> {
        let msg = framed::Msg::decode(record)?;
        let sender = wire::member(group, &msg.replica)?;
        let mut stamp = Clock::zero(group.size());
        for (name, seq) in &msg.vclock {
            stamp.set(wire::member(group, name)?, (*seq).into());
        }
        wire::checked_seq(stamp.get(sender))?;
        Ok(Self {
            sender,
            stamp,
            operation: msg.operation(),
        })
    }

    /// Returns the sequence number: the sender's entry in the stamp.
    pub fn seq(&self) -> u64 {
        self.stamp.get(self.sender)
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub(super) struct Message {
    pub(super) id: MessageId,
    /// The message's direct dependencies, or `None` if a node of storage format 1 or 2 submitted it with only a vector
    /// clock. Such messages still wait in migrated directories, and are relayed.
    pub(super) past: Option<Vec<MessageId>>,
    /// Boxed, because it is large and queues move their messages.
    pub(super) plain: Box<PlainMessage>,
    pub(super) record: Bytes,
    #[serde(skip)]
    pub(super) cursor: Cursor,
}

// Omits `cursor`, because equal states must have equal `Debug` texts.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Message")
            .field("id", &self.id)
            .field("past", &self.past)
            .field("plain", &self.plain)
            .field("record", &self.record)
            .finish()
    }
}

impl Message {
    /// Builds message `id` from a payload and its dependencies `past`. All sequence numbers must fit in 32 bits.
    pub(super) fn new(
        settings: &Settings,
        id: MessageId,
        past: &[MessageId],
        mut payload: framed::Msg,
    ) -> Self {
        let group = &settings.group;
        let mut stamp = Clock::zero(group.size());
        // Heads are sorted, so the highest number of each member is set last.
        for head in past.iter().chain([&id]) {
            stamp.set(head.member, head.seq);
        }
        payload.replica = group.name(id.member).clone();
        payload.vclock = (group.names().iter().cloned())
            .zip(stamp.entries().iter().map(|seq| *seq as u32))
            .collect();
        let identity = Some(wire::Identity {
            incarnation: id.incarnation,
            past: wire::Id::all(group, past),
        });
        let mut record = Vec::from(payload.encode());
        record.extend(wire::Extension { identity }.encode_to_vec());
        Self {
            id,
            past: Some(past.to_vec()),
            plain: Box::new(PlainMessage {
                sender: id.member,
                stamp,
                operation: payload.operation(),
            }),
            record: record.into(),
            cursor: Cursor::default(),
        }
    }

    /// Decodes a record and copies it, because a slice would keep the whole update in memory.
    pub(super) fn decode(settings: &Settings, record: &[u8]) -> Result<Self, UpdateError> {
        match canonical::decode(settings, record) {
            Some(message) => Ok(message),
            None => Self::decode_any(settings, record),
        }
    }

    /// Decodes a record in any layout that protobuf allows.
    pub(super) fn decode_any(settings: &Settings, record: &[u8]) -> Result<Self, UpdateError> {
        let record = Bytes::copy_from_slice(record);
        let plain = Box::new(PlainMessage::decode(&settings.group, &record)?);
        let (incarnation, past) = match wire::decode::<wire::Extension>(&record)?.identity {
            Some(identity) => {
                let past = wire::Id::read_all(&settings.group, &identity.past)?;
                (identity.incarnation, Some(past))
            }
            None => (0, None),
        };
        Ok(Self {
            id: MessageId::new((plain.sender, incarnation), plain.seq()),
            past,
            plain,
            record,
            cursor: Cursor::default(),
        })
    }

    /// Derives the message's dependencies from its vector clock. Returns `None` if one is not found in `history`.
    fn resolve_stamp(&self, history: &History) -> Option<Vec<MessageId>> {
        let entries = (0..).map(Node).zip(self.plain.stamp.entries());
        let past = entries.filter_map(|(member, &seq)| match member == self.id.member {
            true => (seq > 1).then(|| Some(MessageId::new(self.id.origin(), seq - 1))),
            false => (seq > 0).then(|| {
                history
                    .numbered(history.heads_of(member), member, seq)
                    .next()
            }),
        });
        past.collect()
    }
}

impl Queued for Message {
    fn id(&self) -> MessageId {
        self.id
    }

    fn awaited(&mut self, history: &History) -> Option<MessageId> {
        let past = self.past.as_deref().unwrap_or_default();
        self.cursor.awaited(self.id, past, history)
    }

    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>> {
        let past = match &self.past {
            Some(past) => Cow::Borrowed(&past[..]),
            None => Cow::Owned(self.resolve_stamp(history)?),
        };
        self.cursor.admits(self.id, &past, history).then_some(past)
    }
}
