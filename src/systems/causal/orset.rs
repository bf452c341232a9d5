//! The OR-set whose adds are identified by the message that made them (7.2).

mod effect;
mod faulty;

use std::sync::Arc;

use bytes::Bytes;

use super::Name;
use super::clock::{Clock, Node};
use super::message::{Message, Operation};
use super::strategy::Strategies;
use crate::map::SortedMap;

pub(super) use effect::Edit;

/// The contents of an element, if it has any.
pub type Contents = Option<Bytes>;

/// The message that added: ordered by (node, seq).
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

/// Value and tag, in this order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
pub struct Pair {
    pub value: Name,
    pub tag: Name,
}

/// Pairs with their dots; no pair is without.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Set<D: AnyDot = Dot> {
    pairs: SortedMap<Pair, SortedMap<D, Contents>>,
}

/// What a user has. Sets of `mails` live independently of visibility; empty ones are not kept.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize)]
pub struct UserSets {
    pub structure: Set,
    /// Text profile: mail file names by mailbox.
    pub mails: SortedMap<Name, Set>,
}

/// The payload state. Users without any element are not kept.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, serde::Serialize)]
pub struct Sets {
    users: SortedMap<Name, UserSets>,
}

impl Pair {
    /// A pair of these names.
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
    /// No pair.
    pub const EMPTY: &Self = &Self::new();

    /// `remove(value, tag)` by a message stamped `stamp`: drops the dots it had seen. O(log n) for
    /// each of them.
    pub fn remove(&mut self, pair: &Pair, stamp: &Clock) {
        self.remove_where(pair, |dot| has_seen(stamp, dot));
    }

    /// Drops every dot that a message stamped `stamp` had seen. O(n).
    pub fn remove_seen(&mut self, stamp: &Clock) {
        self.pairs.retain(|_, dots| {
            dots.retain(|dot, _| !has_seen(stamp, dot));
            !dots.is_empty()
        });
    }
}

impl<D: AnyDot> Set<D> {
    pub(super) const fn new() -> Self {
        Self {
            pairs: SortedMap::new(),
        }
    }

    /// `add(value, tag, contents)` by the message `dot`. Contents that the same message gave the
    /// pair before are replaced. O(log n).
    pub fn add(&mut self, pair: Pair, dot: D, contents: Contents) {
        self.pairs.or_default(pair).insert(dot, contents);
    }

    /// Drops the dots of a pair that the removing message had observed.
    pub(super) fn remove_where(&mut self, pair: &Pair, is_observed: impl Fn(&D) -> bool) {
        let Some(dots) = self.pairs.get_mut(pair) else {
            return;
        };
        dots.retain(|dot, _| !is_observed(dot));
        if dots.is_empty() {
            self.pairs.remove(pair);
        }
    }

    /// Joins two sets (spec 7.4). Each predicate returns whether its side has delivered a message.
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

    /// Whether no pair is left.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Number of pairs.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Whether some pair has this value. O(log n).
    pub fn has_value(&self, value: &str) -> bool {
        self.of_value(value).next().is_some()
    }

    /// Whether the pair is present. O(log n).
    pub fn has_pair(&self, pair: &Pair) -> bool {
        self.pairs.contains(pair)
    }

    /// The distinct values in byte order.
    pub fn values(&self) -> impl Iterator<Item = &Name> {
        let mut last = None;
        let values = self.pairs.keys().map(|pair| &pair.value);
        values.filter(move |value| last.replace(*value) != Some(*value))
    }

    /// The pairs of a value in the order of their tags, with their contents. O(log n) to the first.
    pub fn of_value<'a>(&'a self, value: &str) -> impl Iterator<Item = (&'a Pair, &'a Contents)> {
        let from = Pair {
            value: value.into(),
            tag: Name::default(),
        };
        let pairs = self.pairs.iter_from(&from);
        let pairs = pairs.take_while(move |(pair, _)| pair.value == from.value);
        pairs.map(|(pair, dots)| (pair, latest(dots)))
    }

    /// The tags of a value whose pairs have contents, in byte order. O(log n) to the first.
    pub fn tags_with_contents<'a>(&'a self, value: &str) -> impl Iterator<Item = &'a Name> {
        let pairs = self.of_value(value);
        let pairs = pairs.filter(|(_, contents)| contents.is_some());
        pairs.map(|(pair, _)| &pair.tag)
    }

    /// Pairs in order with their dots.
    pub fn iter(&self) -> impl Iterator<Item = (&Pair, &SortedMap<D, Contents>)> {
        self.pairs.iter()
    }

    /// Pairs in order with their contents.
    pub fn with_contents(&self) -> impl Iterator<Item = (&Pair, &Contents)> {
        self.pairs.iter().map(|(pair, dots)| (pair, latest(dots)))
    }

    /// Contents of a pair: those of its dot with the greatest (seq, node); none if the pair is
    /// absent. O(log n) and the number of its dots.
    pub fn contents(&self, pair: &Pair) -> Option<&Contents> {
        self.pairs.get(pair).map(latest)
    }
}

impl UserSets {
    /// The mails of a mailbox, if there are any. O(log n).
    pub fn mails_of(&self, mailbox: &Name) -> Option<&Set> {
        self.mails.get(mailbox)
    }

    /// Whether a mailbox is visible: its name is present in `structure`. O(log n).
    pub fn is_visible(&self, mailbox: &str) -> bool {
        self.structure.has_value(mailbox)
    }

    /// Whether there is no element.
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
    /// Of users that are all different. Those without any element are not kept.
    fn from_iter<T: IntoIterator<Item = (Name, UserSets)>>(users: T) -> Self {
        let users = users.into_iter().filter(|(_, sets)| !sets.is_empty());
        Self {
            users: users.collect(),
        }
    }
}

impl Sets {
    /// What a user has; nothing if it has no element. O(log n).
    pub fn user(&self, user: &Name) -> Option<&UserSets> {
        self.users.get(user)
    }

    /// Users with any element, in byte order.
    pub fn users(&self) -> impl Iterator<Item = (&Name, &UserSets)> {
        self.users.iter()
    }

    /// The sets that the messages up to either clock leave, `self` being those of `clock` and `other` those of
    /// `reached`: an element that one side lacks though it delivered its message was removed there.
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

    /// The effect of a delivered or submitted message (7.2); an opaque one has none. False, and
    /// nothing changes, if a faulty strategy makes it fatal.
    ///
    /// Copies the sets first if somebody else holds them, too.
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

/// Returns the contents of the dot with the greatest rank; among equal ranks, of the greatest dot.
fn latest<D: AnyDot>(dots: &SortedMap<D, Contents>) -> &Contents {
    let latest = dots.iter().max_by_key(|(dot, _)| dot.rank());
    latest.map_or(&None, |(_, contents)| contents)
}
