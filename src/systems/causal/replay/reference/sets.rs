//! The OR-sets of the reference core, whose adds have no incarnations (spec 7.2).

mod effect;
mod faulty;

use std::sync::Arc;

use concord_base::map::SortedMap;

use crate::orset::{AnyDot, Contents, Edit, Pair};
use crate::replay::{Message, Operation, Strategies};
use crate::{Clock, Name, Node};

/// An OR-set whose adds are identified by a [`Dot`].
pub type Set = crate::orset::Set<Dot>;

/// The identity of the message that added an element. Ordered by `(node, seq)`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize)]
pub struct Dot {
    pub node: Node,
    pub seq: u64,
}

impl AnyDot for Dot {
    fn rank(&self) -> (u64, Node) {
        (self.seq, self.node)
    }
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
