//! The waiting messages of each incarnation, by sequence number.

use std::collections::BTreeMap;
use std::collections::btree_map::{Entry, OccupiedEntry};
use std::ops::Bound::{Excluded, Unbounded};

use super::history::{MessageId, Origin};
use crate::Node;

/// An incarnation and a sequence number.
type Key = (u64, u64);

/// One queue for each incarnation. Those of a member share a tree, which is found without a search.
#[derive(Clone)]
pub(super) struct Queues<M> {
    members: Vec<BTreeMap<Key, M>>,
    len: usize,
}

/// The first message of a queue.
pub(super) struct First<'a, M> {
    entry: OccupiedEntry<'a, Key, M>,
    len: &'a mut usize,
}

impl<M> Queues<M> {
    pub(super) const fn new() -> Self {
        Self {
            members: Vec::new(),
            len: 0,
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn contains(&self, id: MessageId) -> bool {
        let tree = self.members.get(id.member.index());
        tree.is_some_and(|tree| tree.contains_key(&(id.incarnation, id.seq)))
    }

    /// Adds a message unless its id is taken, and returns whether it did.
    #[inline]
    pub(super) fn insert(&mut self, id: MessageId, message: M) -> bool {
        if self.members.len() <= id.member.index() {
            (self.members).resize_with(id.member.index() + 1, BTreeMap::new);
        }
        let tree = &mut self.members[id.member.index()];
        let Entry::Vacant(entry) = tree.entry((id.incarnation, id.seq)) else {
            return false;
        };
        entry.insert(message);
        self.len += 1;
        true
    }

    #[inline]
    pub(super) fn first(&mut self, (member, incarnation): Origin) -> Option<First<'_, M>> {
        let tree = self.members.get_mut(member.index())?;
        // Mostly, a member has only one queue.
        let entry = if tree.first_key_value()?.0.0 == incarnation {
            tree.first_entry()?
        } else {
            let mut queue = tree.range((incarnation, 0)..=(incarnation, u64::MAX));
            let key = *queue.next()?.0;
            match tree.entry(key) {
                Entry::Occupied(entry) => entry,
                Entry::Vacant(_) => return None,
            }
        };
        let len = &mut self.len;
        Some(First { entry, len })
    }

    pub(super) fn remove(&mut self, id: MessageId) -> Option<M> {
        let tree = self.members.get_mut(id.member.index())?;
        let message = tree.remove(&(id.incarnation, id.seq))?;
        self.len -= 1;
        Some(message)
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(&M) -> bool) {
        for tree in &mut self.members {
            let removed = tree.extract_if(.., |_, message| !keep(message));
            removed.for_each(|_| self.len -= 1);
        }
    }

    /// Returns the messages by member, incarnation and sequence number.
    pub(super) fn iter(&self) -> impl Iterator<Item = &M> {
        self.members.iter().flat_map(BTreeMap::values)
    }

    /// Returns the incarnations that have a queue.
    pub(super) fn origins(&self) -> Vec<Origin> {
        let members = (0..=u16::MAX).map(Node).zip(&self.members);
        let mut origins = Vec::new();
        for (member, tree) in members {
            let mut next = tree.keys().next();
            while let Some(&(incarnation, _)) = next {
                origins.push((member, incarnation));
                let mut later = tree.range((Excluded((incarnation, u64::MAX)), Unbounded));
                next = later.next().map(|(key, _)| key);
            }
        }
        origins
    }
}

impl<M> First<'_, M> {
    pub(super) fn get_mut(&mut self) -> &mut M {
        self.entry.get_mut()
    }

    #[inline]
    pub(super) fn remove(self) -> M {
        *self.len -= 1;
        self.entry.remove()
    }
}
