//! An observed-remove set (OR-set) in which each add is identified by its message (spec 7.2).

use std::slice;

use bytes::Bytes;
use concord_base::map::SortedMap;
use concord_base::provable;

use crate::{Name, Node, framed};

/// The contents of an element, if it has any.
pub type Contents = Option<Bytes>;

/// Identifies the message that added an element to a [`Set`].
pub trait AnyDot: Copy + Ord {
    /// Returns the message's sequence number and sender. The dot with the greatest rank decides a pair's contents.
    fn rank(&self) -> (u64, Node);
}

/// An OR-set element. Ordered by value, then by tag.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
pub struct Pair {
    pub value: Name,
    pub tag: Name,
}

/// An OR-set, which maps each element to its dots: the identities of the messages that added it. Every element has at
/// least one dot. A replica changes its sets when it delivers a message.
///
/// ```
/// use concord_causal::replica::{Replica, Store};
/// use concord_causal::{FramedRequest, Group, Node, Settings};
///
/// let settings = Settings::new(Group::new(["a".into(), "b".into()])?, Node(0));
/// let mut replica = Replica::new(settings.clone().into(), Store::new(&settings), 1);
/// replica.submit(&FramedRequest::Create { user: "u".into(), mailbox: "inbox".into(), tag: "t".into() })?;
/// assert!(replica.store().set(&"u".into()).has_value("inbox"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Set<D: AnyDot> {
    pub(crate) pairs: SortedMap<Pair, SortedMap<D, Contents>>,
}

impl Pair {
    /// Creates a pair.
    pub fn new(value: &Name, tag: &Name) -> Self {
        Self {
            value: value.clone(),
            tag: tag.clone(),
        }
    }
}

provable!(
    mod causal_orset {
        impl<D: AnyDot> Set<D> {
            /// Adds `pair` on behalf of message `dot`, replacing any contents that this message gave it before.
            /// O(log n).
            pub fn add(&mut self, pair: Pair, dot: D, contents: Contents) {
                self.pairs.or_default(pair).insert(dot, contents);
            }

            /// Removes the adds of `pair` that the removing message had observed, according to `is_observed`.
            pub(super) fn remove_where(&mut self, pair: &Pair, is_observed: impl Fn(&D) -> bool) {
                let Some(dots) = self.pairs.get_mut(pair) else {
                    return;
                };
                dots.retain(|dot, _| !is_observed(dot));
                if dots.is_empty() {
                    self.pairs.remove(pair);
                }
            }
        }
    }
);

impl<D: AnyDot> Set<D> {
    pub(super) const fn new() -> Self {
        Self {
            pairs: SortedMap::new(),
        }
    }

    /// Merges two replicas of a set (spec 7.4). `ours` and `theirs` return whether that replica has delivered a
    /// message.
    pub(super) fn joined(
        &self,
        ours: &dyn Fn(&D) -> bool,
        other: &Self,
        theirs: &dyn Fn(&D) -> bool,
    ) -> Self {
        let mut joined = Self::new();
        for (set, another, has_delivered) in [(self, other, theirs), (other, self, ours)] {
            for (pair, dots) in set.iter() {
                let there = another.pairs.get(pair);
                for (dot, contents) in dots.iter() {
                    if !has_delivered(dot) || there.is_some_and(|dots| dots.contains(dot)) {
                        joined.add(pair.clone(), *dot, contents.clone());
                    }
                }
            }
        }
        joined
    }

    /// Returns whether the set has no pairs.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Returns the number of pairs.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Returns whether some pair has this value. O(log n).
    pub fn has_value(&self, value: &str) -> bool {
        self.of_value(value).next().is_some()
    }

    /// Returns whether the pair is present. O(log n).
    pub fn has_pair(&self, pair: &Pair) -> bool {
        self.pairs.contains(pair)
    }

    /// Returns the distinct values in byte order.
    pub fn values(&self) -> impl Iterator<Item = &Name> {
        let mut last = None;
        let values = self.pairs.keys().map(|pair| &pair.value);
        values.filter(move |value| last.replace(*value) != Some(*value))
    }

    /// Returns a value's pairs and their contents, ordered by tag. O(log n) to find the first.
    pub fn of_value<'a>(&'a self, value: &str) -> impl Iterator<Item = (&'a Pair, &'a Contents)> {
        let from = Pair {
            value: value.into(),
            tag: Name::default(),
        };
        let pairs = self.pairs.iter_from(&from);
        let pairs = pairs.take_while(move |(pair, _)| pair.value == from.value);
        pairs.map(|(pair, dots)| (pair, latest(dots)))
    }

    /// Returns the tags of a value's pairs that have contents, in byte order. O(log n) to find the first.
    pub fn tags_with_contents<'a>(&'a self, value: &str) -> impl Iterator<Item = &'a Name> {
        let pairs = self.of_value(value);
        let pairs = pairs.filter(|(_, contents)| contents.is_some());
        pairs.map(|(pair, _)| &pair.tag)
    }

    /// Returns the elements in order, each with the messages that added it.
    pub fn iter(&self) -> impl Iterator<Item = (&Pair, &SortedMap<D, Contents>)> {
        self.pairs.iter()
    }

    /// Returns the pairs in order, with their contents.
    pub fn with_contents(&self) -> impl Iterator<Item = (&Pair, &Contents)> {
        self.pairs.iter().map(|(pair, dots)| (pair, latest(dots)))
    }

    /// Returns the contents of `pair` from the add with the greatest `(seq, node)`, or `None` if the pair is absent.
    /// O(log n + dots).
    pub fn contents(&self, pair: &Pair) -> Option<&Contents> {
        self.pairs.get(pair).map(latest)
    }
}

/// An operation of the framed profile as removals from one mailbox, followed by at most one addition (spec 7.2).
pub(crate) struct Edit<'a> {
    pub(crate) user: &'a Name,
    pub(crate) mailbox: &'a Name,
    /// The tags to remove.
    pub(crate) removed: &'a [Name],
    /// The tag to add, with its contents.
    pub(crate) added: Option<(&'a Name, Option<&'a Bytes>)>,
}

impl<'a> Edit<'a> {
    #[inline]
    pub(crate) fn of(operation: &'a framed::Operation) -> Self {
        use framed::Operation::{Append, Create, Delete, Expunge, Store};
        let edit = |user, mailbox, removed, added| Self {
            user,
            mailbox,
            removed,
            added,
        };
        match operation {
            Create(it) => edit(&it.user, &it.mailbox, &[], Some((&it.add_tag, None))),
            Delete(it) => edit(&it.user, &it.mailbox, &it.rmv_tags, None),
            Append(it) => {
                let added = (&it.add_tag, Some(&it.add_content));
                edit(&it.user, &it.mailbox, &[], Some(added))
            }
            Expunge(it) => {
                let removed = slice::from_ref(&it.rmv_tag);
                edit(&it.user, &it.mailbox, removed, Some((&it.add_tag, None)))
            }
            Store(it) => {
                let added = (&it.add_tag, Some(&it.add_content));
                edit(
                    &it.user,
                    &it.mailbox,
                    slice::from_ref(&it.rmv_tag),
                    Some(added),
                )
            }
        }
    }
}

/// Returns an element's contents from its add with the greatest rank. The greater dot breaks ties.
fn latest<D: AnyDot>(dots: &SortedMap<D, Contents>) -> &Contents {
    let latest = dots.iter().max_by_key(|(dot, _)| dot.rank());
    latest.map_or(&None, |(_, contents)| contents)
}
