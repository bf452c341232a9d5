//! The state of a node.

use std::collections::VecDeque;

use concord_base::map::FlatMap;
use concord_merkle::driver::Host;
use concord_merkle::{self as merkle, Store};
use serde::Serialize;

use super::message::{CallId, Input, Output};
use super::strategy::{History, LikeResult, QueryFailure, Strategies};
use crate::disk::{Disk, Local};
use crate::message::{Failure, Op, Query, Returns, Stat, TweetStats};
use crate::space::{Format, Isolation, Layout, Space};

/// A running node. Only its disk image survives a crash.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct State<S: Space> {
    pub(super) node: S::Node,
    pub(super) layout: Layout,
    pub(super) strategies: Strategies,
    /// The disk image with all writes so far applied.
    pub(super) disk: Disk<S>,
    /// The replicated store, if the node was started with one. It holds a copy of the store's image in `disk`.
    pub(super) store: Option<Store<S>>,
    /// The pending store writes of locally committed calls; empty without a replicated store.
    pub(super) committed: FlatMap<CallId, Put<S>>,
    /// The store write that holds the write lock, which it keeps until its block has been announced (STA-4).
    pub(super) holder: Option<Holder<S>>,
    /// The store writes that wait for the write lock, oldest first; empty while it is free.
    pub(super) puts: VecDeque<(CallId, Put<S>)>,
    /// Queries that wait for the write lock, oldest first; empty while it is free (STA-5).
    pub(super) queries: VecDeque<(CallId, Question<S::Id>)>,
    /// Calls that have not begun, oldest first (`Calls::OneAtATime` only).
    pub(super) calls: VecDeque<(CallId, Op<S::Id>, bool)>,
}

/// A pending write of a counter's value to the replicated store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Put<S: Space> {
    pub(super) key: S::Key,
    pub(super) value: u64,
    /// The call's result once the write is done.
    pub(super) result: Promise<S::Id>,
}

/// The call whose write currently holds the replicated store's write lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Holder<S: Space> {
    pub(super) call: CallId,
    pub(super) result: Promise<S::Id>,
    /// The address of the written block, once it is stored and awaits its announcement.
    pub(super) block: Option<S::Address>,
}

/// The result that a call will return if its store write succeeds: a known value, or a query still to run.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Promise<I> {
    Known(Returns<I>),
    /// The result of a query that runs as the call's last step.
    Asked(Question<I>),
}

/// A query, and whether its reads of the replicated store are made to fail.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Question<I> {
    pub(super) query: Query<I>,
    pub(super) fails: bool,
}

impl<S: Space> State<S> {
    /// Starts a node from its disk. `crdt` says whether it runs with its replicated store.
    pub fn new(node: S::Node, layout: Layout, disk: Disk<S>, crdt: bool) -> Self {
        Self::open(node, layout, disk, crdt, Strategies::CORRECT)
    }

    /// Starts a node like [`State::new`], with the defects that `strategies` selects.
    pub fn open(
        node: S::Node,
        layout: Layout,
        disk: Disk<S>,
        crdt: bool,
        strategies: Strategies,
    ) -> Self {
        let store = crdt.then(|| disk.store.clone());
        Self::on(node, layout, disk, store, strategies)
    }

    /// Starts a node like [`State::open`]. `store` is a second copy of the replicated store's image, or `None` to run
    /// without one.
    pub(super) fn on(
        node: S::Node,
        layout: Layout,
        disk: Disk<S>,
        store: Option<merkle::Disk<S>>,
        strategies: Strategies,
    ) -> Self {
        Self {
            node,
            layout,
            strategies,
            disk,
            store: store.map(|image| Store::open(image, strategies.store)),
            committed: FlatMap::new(),
            holder: None,
            puts: VecDeque::new(),
            queries: VecDeque::new(),
            calls: VecDeque::new(),
        }
    }

    /// Returns the node's name.
    pub fn node(&self) -> &S::Node {
        &self.node
    }

    /// Renames a node that has written nothing, so that models can compare such nodes.
    pub fn rename(&mut self, node: S::Node) {
        self.node = node;
    }

    /// Returns the disk image with all writes so far applied.
    pub fn disk(&self) -> &Disk<S> {
        &self.disk
    }

    /// Returns the local database.
    pub fn local(&self) -> &Local<S> {
        &self.disk.local
    }

    /// Returns the replicated store, if the node was started with one.
    pub fn store(&self) -> Option<&Store<S>> {
        self.store.as_ref()
    }

    /// Returns the committed calls whose store writes are pending, with the keys and values to write.
    pub fn committed(&self) -> impl Iterator<Item = (CallId, &S::Key, u64)> {
        let committed = self.committed.iter();
        committed.map(|(call, put)| (*call, &put.key, put.value))
    }

    /// Returns whether this call is committed locally, and its store write waits for [`Input::Flush`].
    pub fn is_committed(&self, call: CallId) -> bool {
        self.committed.contains(&call)
    }

    /// Returns the call and the block whose announcement to peers is in progress, if any.
    pub fn publication(&self) -> Option<(CallId, S::Address)> {
        let holder = self.holder.as_ref()?;
        Some((holder.call, holder.block?))
    }

    /// Returns whether no call is in progress (STA-S2).
    pub fn is_idle(&self) -> bool {
        self.committed.is_empty() && self.holder.is_none() && self.calls.is_empty()
    }

    /// Returns the key under which this node writes a statistic.
    pub fn own_key(&self, stat: Stat, id: &S::Id) -> S::Key {
        S::key(self.format(), stat, id, &self.node)
    }

    /// Returns the count in this node's entry of a counter, if it has a store and such an entry.
    pub fn own_entry(&self, stat: Stat, id: &S::Id) -> Option<u64> {
        self.entry(&self.own_key(stat, id))
    }

    /// Returns the sum of all entries of a counter (STA-5). Linear in the entries under its prefix.
    ///
    /// # Errors
    /// [`Failure::NoCrdt`] without a store; [`Failure::QueryFailed`] if `fails`, with
    /// `QueryFailure::FallsBack` only.
    pub fn aggregate(&self, stat: Stat, id: &S::Id, fails: bool) -> Result<u64, Failure> {
        let store = self.store.as_ref().ok_or(Failure::NoCrdt)?;
        if fails {
            return match self.strategies.query_failure {
                QueryFailure::TakenForZero => Ok(0),
                QueryFailure::FallsBack => Err(Failure::QueryFailed),
            };
        }
        let view = S::view(self.format(), stat, id);
        let mut sum = 0_u64;
        for (key, entry) in store.disk().entries.iter_from(&S::floor(&view)) {
            match S::depth(&view, key) {
                0 => break,
                2.. if self.strategies.isolation == Isolation::OwnEntries => {}
                _ => sum = sum.wrapping_add(S::decode(&entry.value)),
            }
        }
        Ok(sum)
    }

    /// Returns a count as users see it (STA-17, STA-20). Linear in the entries under its prefix.
    ///
    /// # Errors
    /// If the id is empty, or if the node has neither store nor local counter.
    pub fn count(&self, stat: Stat, id: &S::Id, fails: bool) -> Result<u64, Failure> {
        if S::is_empty(id) {
            return Err(Failure::EmptyTweetId);
        }
        let local = self.disk.local.counter(stat, id);
        let Ok(sum) = self.aggregate(stat, id, fails) else {
            return local.ok_or(stat.not_found());
        };
        let adds = self.strategies.history == History::Added && !fails;
        if adds && self.own_entry(stat, id).is_none() {
            return Ok(sum.wrapping_add(local.unwrap_or(0)));
        }
        Ok(sum)
    }

    /// Returns the statistics of a tweet (STA-7).
    ///
    /// # Errors
    /// If the id is empty.
    pub fn tweet_stats(&self, tweet: &S::Id, fails: bool) -> Result<TweetStats<S::Id>, Failure> {
        if S::is_empty(tweet) {
            return Err(Failure::EmptyTweetId);
        }
        let count = |stat| self.count(stat, tweet, fails).unwrap_or(0);
        Ok(TweetStats {
            tweet: tweet.clone(),
            likes: count(Stat::Likes),
            retweets: count(Stat::Retweets),
            replies: count(Stat::Replies),
            views: count(Stat::Views),
        })
    }

    pub(super) fn entry(&self, key: &S::Key) -> Option<u64> {
        let entry = self.store.as_ref()?.disk().entries.get(key)?;
        Some(S::decode(&entry.value))
    }

    pub(super) fn answer(&self, question: &Question<S::Id>) -> Result<Returns<S::Id>, Failure> {
        let fails = question.fails;
        match &question.query {
            Query::Count(stat, tweet) => self.count(*stat, tweet, fails).map(Returns::Count),
            Query::TweetStats(tweet) => self.tweet_stats(tweet, fails).map(Returns::Stats),
            Query::Aggregate(stat, tweet) => {
                self.aggregate(*stat, tweet, fails).map(Returns::Count)
            }
        }
    }

    /// Returns the result of a like or unlike of `tweet` that left its local counter at `count`.
    pub(super) fn like_result(&self, tweet: S::Id, count: u64, fails: bool) -> Promise<S::Id> {
        match self.strategies.like_result {
            LikeResult::LocalCount => Promise::Known(Returns::Count(count)),
            LikeResult::Sum => Promise::likes_of(tweet, fails),
        }
    }

    fn format(&self) -> Format {
        Format {
            layout: self.layout,
            isolation: self.strategies.isolation,
        }
    }
}

impl<I> Promise<I> {
    pub(super) fn likes_of(tweet: I, fails: bool) -> Self {
        let query = Query::Count(Stat::Likes, tweet);
        Self::Asked(Question { query, fails })
    }
}

impl<S: Space> Host for State<S> {
    type Ids = S;

    fn store(&self) -> Option<&Store<S>> {
        self.store.as_ref()
    }

    fn wrap(input: merkle::Input<S>) -> Input<S> {
        Input::Store(input)
    }

    fn unwrap(output: Output<S>) -> Result<merkle::Output<S>, Output<S>> {
        match output {
            Output::Store(output) => Ok(output),
            output => Err(output),
        }
    }
}
