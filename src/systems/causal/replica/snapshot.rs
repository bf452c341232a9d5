//! The delivered messages and the OR-sets that result from them.

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_base::map::SortedMap;
use serde::Serialize;

use super::history::{History, MessageId, Past, Span};
use super::message::Message;
use super::wire::{self, UpdateError};
use crate::orset::{Edit, Pair, Set};
use crate::{Group, Name};

const EMPTY: &Set<MessageId> = &Set::new();

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(crate) struct Snapshot {
    pub(crate) history: History,
    /// The OR-set of each user. Empty sets are not stored.
    pub(super) sets: Sets,
}

type Sets = SortedMap<Name, Set<MessageId>>;

/// Applies a message to the sets (spec 7.2). `history` has its dependencies `past`, but not yet the message.
pub(super) fn apply(sets: &mut Sets, message: &Message, past: &Past, history: &History) {
    let Some(operation) = &message.plain.operation else {
        return;
    };
    let edit = Edit::of(operation);
    if let Some(set) = sets.get_mut(edit.user) {
        for tag in edit.removed {
            set.remove_where(&Pair::new(edit.mailbox, tag), |dot| {
                let mut observed = history.numbered(past, dot.member, dot.seq);
                observed.any(|id| id == *dot)
            });
        }
        if set.is_empty() {
            sets.remove(edit.user);
        }
    }
    if let Some((tag, contents)) = edit.added {
        let pair = Pair::new(edit.mailbox, tag);
        add(sets, edit.user, pair, message.id, contents);
    }
}

fn add(sets: &mut Sets, user: &Name, pair: Pair, id: MessageId, contents: Option<&Bytes>) {
    if !sets.contains(user) {
        sets.insert(user.clone(), Set::new());
    }
    if let Some(set) = sets.get_mut(user) {
        // A slice would keep the whole record in memory.
        set.add(pair, id, contents.map(|it| Bytes::copy_from_slice(it)));
    }
}

impl Snapshot {
    pub(super) fn set(&self, user: Option<&Name>) -> &Set<MessageId> {
        user.and_then(|user| self.sets.get(user)).unwrap_or(EMPTY)
    }

    /// Merges two snapshots into the state after delivering the messages of both (spec 7.4). Returns `None` if `other`
    /// has no new messages.
    pub(super) fn join(&self, other: &Self) -> Result<Option<Self>, UpdateError> {
        let history = self.history.union(&other.history);
        let history = history.ok_or(UpdateError::Inconsistent("incarnations"))?;
        if history.heads() == self.history.heads() {
            return Ok(None);
        }
        let others = other.sets.keys().filter(|user| !self.sets.contains(*user));
        let sets = self.sets.keys().chain(others).filter_map(|user| {
            let set = self.set(Some(user)).joined(
                &|dot| self.history.contains(*dot),
                other.set(Some(user)),
                &|dot| other.history.contains(*dot),
            );
            (!set.is_empty()).then(|| (user.clone(), set))
        });
        let sets = sets.collect();
        Ok(Some(Self { history, sets }))
    }

    pub(super) fn encode(&self, group: &Group) -> wire::Snapshot {
        let spans = self.history.spans();
        let spans = spans.map(|(origin, span)| wire::Span {
            first: wire::Id::of(group, MessageId::new(origin, span.first)),
            last: span.last,
            parents: wire::Id::all(group, span.parents),
        });
        let elements = self.dots().map(|(user, pair, id, contents)| wire::Element {
            user: user.to_string(),
            value: pair.value.to_string(),
            tag: pair.tag.to_string(),
            id: wire::Id::of(group, id),
            contents: contents.cloned(),
        });
        wire::Snapshot {
            spans: spans.collect(),
            elements: elements.collect(),
        }
    }

    /// Returns every add in the OR-sets: its user, element, adding message and contents.
    pub(crate) fn dots(&self) -> impl Iterator<Item = (&Name, &Pair, MessageId, Option<&Bytes>)> {
        self.sets.iter().flat_map(|(user, set)| {
            set.iter().flat_map(move |(pair, dots)| {
                (dots.iter()).map(move |(id, contents)| (user, pair, *id, contents.as_ref()))
            })
        })
    }

    pub(super) fn decode(group: &Group, wire: &wire::Snapshot) -> Result<Self, UpdateError> {
        let mut spans = BTreeMap::new();
        for span in &wire.spans {
            let first = span.first.read(group)?;
            let span = Span {
                first: first.seq,
                last: wire::checked_seq(span.last)?,
                parents: wire::Id::read_all(group, &span.parents)?.into(),
            };
            spans.insert(first.origin(), span);
        }
        let history = History::new(group.size(), spans);
        let mut snapshot = Self {
            history: history.ok_or(UpdateError::Inconsistent("incarnations"))?,
            sets: SortedMap::new(),
        };
        for element in &wire.elements {
            let id = element.id.read(group)?;
            if !snapshot.history.contains(id) {
                return Err(UpdateError::Inconsistent("elements"));
            }
            let [user, value, tag] = [&element.user, &element.value, &element.tag].map(Name::new);
            let pair = Pair { value, tag };
            add(
                &mut snapshot.sets,
                &user,
                pair,
                id,
                element.contents.as_ref(),
            );
        }
        Ok(snapshot)
    }
}
