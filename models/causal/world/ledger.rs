//! The happens-before oracle: every submitted message, with its whole causal past as a plain set.

use std::iter;
use std::sync::Arc;

use bytes::Bytes;
use concord_causal::Node;
use concord_causal::orset::Contents;
use concord_causal::replica::MessageId;
use concord_model_harness::violation::braced;
use concord_model_harness::world::Violation;

use super::calls::{Call, Element, MAILBOXES, TAGS};
use super::properties::CODEC_ROUND_TRIP;
use crate::text::id_text;

pub(super) const MAX_MEMBERS: usize = 8;

/// A set of messages, with one bit for each in the order of submission.
pub(super) type Messages = u64;

pub(super) fn is_subset(part: Messages, whole: Messages) -> bool {
    part & !whole == 0
}

/// Returns the set of only the last message, if there is one.
pub(super) fn last(messages: Messages) -> Messages {
    messages.checked_ilog2().map_or(0, |index| 1 << index)
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Message {
    /// The set of only this message.
    pub(super) bit: Messages,
    pub(super) id: MessageId,
    pub(super) record: Bytes,
    /// The messages that the sender had delivered.
    pub(super) past: Messages,
    /// The messages of the same member that this one stands for as a head, including itself.
    pub(super) lineage: Messages,
    /// The adds that the message removes.
    removed: Messages,
    pub(super) contents: Contents,
    pub(super) is_opaque: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Incarnation {
    origin: (Node, u64),
    pub(super) messages: Messages,
    /// The member's heads before the first message.
    pub(super) parents: Messages,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Ledger {
    pub(super) messages: Vec<Arc<Message>>,
    pub(super) incarnations: Vec<Incarnation>,
    pub(super) by_member: [Messages; MAX_MEMBERS],
    /// The adds of each element.
    adds: [[Messages; TAGS.len()]; MAILBOXES.len()],
}

impl Ledger {
    /// Records the message of a call, and returns its bit.
    pub(super) fn push(
        &mut self,
        id: MessageId,
        record: Bytes,
        past: Messages,
        call: Call,
    ) -> Messages {
        let bit = 1 << self.messages.len();
        let origin = (id.member, id.incarnation);
        let mut previous = last(self.sent_by(origin));
        if let Some(known) = self
            .incarnations
            .iter_mut()
            .find(|known| known.origin == origin)
        {
            known.messages |= bit;
        } else {
            previous = self.heads(past) & self.by_member[id.member.index()];
            self.incarnations.push(Incarnation {
                origin,
                messages: bit,
                parents: previous,
            });
        }
        self.by_member[id.member.index()] |= bit;
        if let Some((element, _)) = call.added {
            self.adds[element.mailbox][element.tag] |= bit;
        }
        self.messages.push(Arc::new(Message {
            bit,
            id,
            record,
            past,
            lineage: self.union(previous, |message| message.lineage) | bit,
            removed: call
                .removed
                .iter()
                .fold(0, |all, element| all | self.adds_of(*element))
                & past,
            is_opaque: call.removed.is_empty() && call.added.is_none(),
            contents: call.added.and_then(|(_, contents)| contents),
        }));
        bit
    }

    /// Returns the messages of a set in the order of submission, which is a causal order.
    pub(super) fn each(&self, mut set: Messages) -> impl Iterator<Item = &Message> {
        iter::from_fn(move || {
            let message = self.messages.get(set.trailing_zeros() as usize)?;
            set &= set - 1;
            Some(&**message)
        })
    }

    pub(super) fn union(&self, set: Messages, part: impl Fn(&Message) -> Messages) -> Messages {
        self.each(set).fold(0, |all, message| all | part(message))
    }

    pub(super) fn filter(&self, set: Messages, keeps: impl Fn(&Message) -> bool) -> Messages {
        self.union(set, |message| if keeps(message) { message.bit } else { 0 })
    }

    fn sent_by(&self, origin: (Node, u64)) -> Messages {
        let found = self
            .incarnations
            .iter()
            .find(|known| known.origin == origin);
        found.map_or(0, |known| known.messages)
    }

    /// Splits a set into the nonempty parts of each incarnation.
    pub(super) fn split(&self, set: Messages) -> impl Iterator<Item = Messages> {
        let parts = self
            .incarnations
            .iter()
            .map(move |known| known.messages & set);
        parts.filter(|part| *part != 0)
    }

    /// Returns all messages of the incarnations that occur in a set.
    pub(super) fn widened(&self, set: Messages) -> Messages {
        self.split(Messages::MAX).filter(|all| all & set != 0).sum()
    }

    /// Returns the messages from which the incarnations of a set continue.
    pub(super) fn parents(&self, set: Messages) -> Messages {
        let present = self
            .incarnations
            .iter()
            .filter(|known| known.messages & set != 0);
        present.fold(0, |all, known| all | known.parents)
    }

    pub(super) fn heads(&self, delivered: Messages) -> Messages {
        self.split(delivered).map(last).sum::<Messages>() & !self.parents(delivered)
    }

    pub(super) fn clock(&self, delivered: Messages) -> [u64; MAX_MEMBERS] {
        self.by_member
            .map(|own| (own & delivered).count_ones().into())
    }

    /// Returns the vector clock of an incarnation's next message.
    pub(super) fn next_stamp(
        &self,
        member: Node,
        incarnation: u64,
        past: Messages,
    ) -> [u64; MAX_MEMBERS] {
        let mut stamp = [0; MAX_MEMBERS];
        for Message { id, .. } in self.each(past) {
            stamp[id.member.index()] = id.seq.max(stamp[id.member.index()]);
        }
        let previous = self.each(self.sent_by((member, incarnation))).last();
        stamp[member.index()] =
            1 + previous.map_or(self.clock(past)[member.index()], |message| message.id.seq);
        stamp
    }

    pub(super) fn adds_of(&self, element: Element) -> Messages {
        self.adds[element.mailbox][element.tag]
    }

    /// Returns the delivered messages that no delivered message removes.
    pub(super) fn surviving(&self, delivered: Messages) -> Messages {
        delivered & !self.union(delivered, |message| message.removed)
    }

    /// Returns the elements of a mailbox, each with the contents of its winning add.
    pub(super) fn mailbox(&self, surviving: Messages, mailbox: usize) -> Vec<(Element, &Contents)> {
        let present = Element::all_of(mailbox).filter_map(|element| {
            let adds = self.each(surviving & self.adds_of(element));
            let winner = adds.max_by_key(|add| (add.id.seq, add.id.member, add.id.incarnation))?;
            Some((element, &winner.contents))
        });
        present.collect()
    }

    /// Returns the set of these encoded messages, which must be distinct and among the `candidates`.
    pub(super) fn identify(
        &self,
        candidates: Messages,
        records: &mut dyn Iterator<Item = &Bytes>,
    ) -> Result<Messages, Violation> {
        let mut set = 0;
        for record in records {
            let Some(message) = self
                .each(candidates & !set)
                .find(|message| message.record == record)
            else {
                let text = format!("{record:?} is none of {}", self.text(candidates & !set));
                return Err(Violation::new(&CODEC_ROUND_TRIP, text));
            };
            set |= message.bit;
        }
        Ok(set)
    }

    /// Returns whether `ids` lists each message of a set once, and no other.
    pub(super) fn matches(&self, set: Messages, ids: &[MessageId]) -> bool {
        ids.len() == set.count_ones() as usize
            && self.each(set).all(|message| ids.contains(&message.id))
    }

    pub(super) fn bytes(&self, set: Messages) -> usize {
        self.each(set).map(|message| message.record.len()).sum()
    }

    pub(super) fn text(&self, set: Messages) -> String {
        ids_text(&Vec::from_iter(self.each(set).map(|message| message.id)))
    }
}

pub(super) fn ids_text(ids: &[MessageId]) -> String {
    braced(ids.iter().copied().map(id_text))
}
