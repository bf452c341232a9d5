//! An observed-remove set (OR-set) in which each add is identified by its message (spec 7.2).

mod effect;
mod faulty;

use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::SortedMap;
use concord_base::provable;
pub(super) use effect::Edit;

use super::Name;
use super::clock::{Clock, Node};
use super::message::{Message, Operation};
use super::strategy::Strategies;

/// The contents of an element, if it has any.
pub type Contents = Option<Bytes>;

/// The identity of the message that added an element. Ordered by `(node, seq)`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
pub struct Dot {
    pub node: Node,
    pub seq: u64,
}

/// Identifies the message that added an element to a [`Set`].
pub trait AnyDot: Copy + Ord {
    /// Returns the message's sequence number and sender. The dot with the greatest rank decides a pair's contents.
    fn rank(&self) -> (u64, Node);
}

impl AnyDot for Dot {
    fn rank(&self) -> (u64, Node) {
        (self.seq, self.node)
    }
}

/// An OR-set element. Ordered by value, then by tag.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
pub struct Pair {
    pub value: Name,
    pub tag: Name,
}

/// An OR-set, which maps each element to its dots: the identities of the messages that added it. Every element has at
/// least one dot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Set<D: AnyDot = Dot> {
    pairs: SortedMap<Pair, SortedMap<D, Contents>>,
}

/// A user's OR-sets. A set in `mails` can exist while its mailbox is invisible. Empty sets are dropped.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize)]
pub struct UserSets {
    pub structure: Set,
    /// The set of mail file names of each mailbox. Used only by the text profile.
    pub mails: SortedMap<Name, Set>,
}

/// The OR-sets of all users. Users without elements are dropped.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize)]
pub struct Sets {
    users: SortedMap<Name, UserSets>,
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

// Not generic, so that `Set::default()` needs no type annotation.
impl Default for Set {
    fn default() -> Self {
        Self::new()
    }
}

impl Set {
    /// The empty set.
    pub const EMPTY: &Self = &Self::new();

    /// Removes the adds of `pair` that happened before the message with vector clock `stamp`. O(log n) per add.
    pub fn remove(&mut self, pair: &Pair, stamp: &Clock) {
        self.remove_where(pair, |dot| has_seen(stamp, dot));
    }

    /// Removes all adds, of any element, that happened before the message with vector clock `stamp`. O(n).
    pub fn remove_seen(&mut self, stamp: &Clock) {
        self.pairs.retain(|_, dots| {
            dots.retain(|dot, _| !has_seen(stamp, dot));
            !dots.is_empty()
        });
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

impl UserSets {
    /// Returns the mails of a mailbox, if there are any. O(log n).
    pub fn mails_of(&self, mailbox: &Name) -> Option<&Set> {
        self.mails.get(mailbox)
    }

    /// Returns whether a mailbox is visible: its name is present in `structure`. O(log n).
    pub fn is_visible(&self, mailbox: &str) -> bool {
        self.structure.has_value(mailbox)
    }

    /// Returns whether the user has no elements.
    pub fn is_empty(&self) -> bool {
        self.structure.is_empty() && self.mails.is_empty()
    }

    fn joined(&self, clock: &Clock, other: &Self, reached: &Clock) -> Self {
        let (ours, theirs) = (&|dot: &Dot| has_seen(clock, dot), &|dot: &Dot| {
            has_seen(reached, dot)
        });
        let mut mails = SortedMap::new();
        let others = other.mails.keys();
        let others = others.filter(|mailbox| !self.mails.contains(mailbox));
        for mailbox in self.mails.keys().chain(others) {
            let mine = self.mails.get(mailbox).unwrap_or(Set::EMPTY);
            let another = other.mails.get(mailbox).unwrap_or(Set::EMPTY);
            let set = mine.joined(ours, another, theirs);
            if !set.is_empty() {
                mails.insert(mailbox.clone(), set);
            }
        }
        Self {
            structure: self.structure.joined(ours, &other.structure, theirs),
            mails,
        }
    }
}

impl FromIterator<(Name, UserSets)> for Sets {
    /// Collects the sets of distinct users, dropping users without elements.
    fn from_iter<T: IntoIterator<Item = (Name, UserSets)>>(users: T) -> Self {
        let users = users.into_iter().filter(|(_, sets)| !sets.is_empty());
        Self {
            users: users.collect(),
        }
    }
}

impl Sets {
    /// Returns a user's sets, or `None` if the user has no elements. O(log n).
    pub fn user(&self, user: &Name) -> Option<&UserSets> {
        self.users.get(user)
    }

    /// Returns the users that have elements, in byte order.
    pub fn users(&self) -> impl Iterator<Item = (&Name, &UserSets)> {
        self.users.iter()
    }

    /// Merges these sets, whose replica is at `clock`, with `other`, whose replica is at `reached`. An element counts
    /// as removed if one replica lacks it despite having delivered the message that added it.
    pub fn joined(&self, clock: &Clock, other: &Self, reached: &Clock) -> Self {
        let nothing = UserSets::default();
        let others = other.users.keys().filter(|user| !self.users.contains(user));
        let users = self.users.keys().chain(others).map(|user| {
            let mine = self.users.get(user).unwrap_or(&nothing);
            let theirs = other.users.get(user).unwrap_or(&nothing);
            (user.clone(), mine.joined(clock, theirs, reached))
        });
        users.collect()
    }

    /// Applies a delivered or submitted message (spec 7.2). Opaque messages have no effect. Returns false, and changes
    /// nothing, if a faulty strategy makes the message fatal.
    ///
    /// Clones the sets first if they are shared.
    pub fn apply(self: &mut Arc<Self>, message: &Message, strategies: &Strategies) -> bool {
        let Some(operation) = &message.operation else {
            return true;
        };
        let user = match operation {
            Operation::Text(operation) => &operation.user,
            Operation::Framed(operation) => Edit::of(operation).user,
        };
        if faulty::is_fatal(self.user(user), operation, strategies) {
            return false;
        }
        let sets = Arc::make_mut(self);
        let of_user = sets.users.or_default(user.clone());
        effect::apply(of_user, message, operation, strategies);
        if of_user.is_empty() {
            sets.users.remove(user);
        }
        true
    }
}

fn has_seen(stamp: &Clock, dot: &Dot) -> bool {
    dot.seq <= stamp.get(dot.node)
}

/// Returns an element's contents from its add with the greatest rank. The greater dot breaks ties.
fn latest<D: AnyDot>(dots: &SortedMap<D, Contents>) -> &Contents {
    let latest = dots.iter().max_by_key(|(dot, _)| dot.rank());
    latest.map_or(&None, |(_, contents)| contents)
}
