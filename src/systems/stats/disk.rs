//! A node's durable state: the local database (spec section 2) and the replicated store.

use concord_merkle::{self as merkle, Image, SortedMap, SortedSet};
use serde::Serialize;

use super::message::Stat;
use super::space::Space;

/// A composite key of two ids.
pub type Pair<S> = (<S as Space>::Id, <S as Space>::Id);

/// A node's durable state. It survives a crash, but not the loss of the disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Disk<S: Space> {
    /// The local database.
    pub local: Local<S>,
    /// The replicated store. It stays on disk while the node runs without it.
    pub store: merkle::Disk<S>,
}

/// The local database of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Local<S: Space> {
    /// The stored likes, as (tweet, user) pairs.
    pub likes: SortedSet<Pair<S>>,
    /// The stored retweets, as pairs of the user and the id under which the retweet is stored.
    pub retweets: SortedSet<Pair<S>>,
    /// The replies, by root tweet and reply id. The value is the parent, with `ReplyParent::Stored` only.
    pub replies: SortedMap<Pair<S>, Option<S::Id>>,
    /// The local counters, by statistic and tweet. A counter that was only ever decremented has the value 0 (STA-8).
    pub counters: SortedMap<(Stat, S::Id), u64>,
}

/// One change of the local database.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Change<I> {
    /// Stores a like. The fields are the tweet and the user.
    Like(I, I),
    /// Removes a like. The fields are the tweet and the user.
    Unlike(I, I),
    /// Stores a retweet. The fields are the user and the id under which it is stored.
    Retweet(I, I),
    /// Removes a retweet. The fields are the user and the id under which it is stored.
    Unretweet(I, I),
    /// Stores a reply. The fields are the root tweet, the reply's id and optionally its parent.
    Reply(I, I, Option<I>),
    /// Removes a reply. The fields are the root tweet and the reply's id.
    DeleteReply(I, I),
    /// Sets the local counter of a tweet's statistic to a new value.
    Counter(Stat, I, u64),
}

/// One atomic durable write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Write<S: Space> {
    /// An atomic transaction on the local database (STA-8).
    Local(Vec<Change<S::Id>>),
    /// A write of the replicated store.
    Store(merkle::Write<S>),
}

impl<S: Space> Local<S> {
    /// Returns the local counter, if there is one.
    pub fn counter(&self, stat: Stat, id: &S::Id) -> Option<u64> {
        self.counters.get(&(stat, id.clone())).copied()
    }

    /// Applies one transaction.
    pub fn apply(&mut self, changes: &[Change<S::Id>]) {
        for change in changes {
            match change.clone() {
                Change::Like(tweet, user) => {
                    self.likes.insert((tweet, user), ());
                }
                Change::Unlike(tweet, user) => {
                    self.likes.remove(&(tweet, user));
                }
                Change::Retweet(user, stored) => {
                    self.retweets.insert((user, stored), ());
                }
                Change::Unretweet(user, stored) => {
                    self.retweets.remove(&(user, stored));
                }
                Change::Reply(root, id, parent) => {
                    self.replies.insert((root, id), parent);
                }
                Change::DeleteReply(root, id) => {
                    self.replies.remove(&(root, id));
                }
                Change::Counter(stat, id, value) => {
                    self.counters.insert((stat, id), value);
                }
            }
        }
    }
}

impl<S: Space> Image<Write<S>> for Disk<S> {
    fn apply(&mut self, write: &Write<S>) {
        match write {
            Write::Local(changes) => self.local.apply(changes),
            Write::Store(write) => self.store.apply(write),
        }
    }
}

impl<S: Space> From<merkle::Write<S>> for Write<S> {
    fn from(write: merkle::Write<S>) -> Self {
        Self::Store(write)
    }
}

impl<S: Space> Default for Local<S> {
    fn default() -> Self {
        Self {
            likes: SortedMap::new(),
            retweets: SortedMap::new(),
            replies: SortedMap::new(),
            counters: SortedMap::new(),
        }
    }
}

impl<S: Space> Default for Disk<S> {
    fn default() -> Self {
        Self {
            local: Local::default(),
            store: merkle::Disk::default(),
        }
    }
}
