//! Switches between correct and defective node behavior: upstream's current and former defects, and seeded bugs.
//!
//! The key layout (T-1) is a format, not a strategy: see [`Layout`](crate::space::Layout). The loss of a disk (T-3) has no fix in this
//! design.

use concord_base::{choices, strategies};
use concord_merkle as merkle;

strategies! {
    /// A node's choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] is the best that
    /// this design allows; [`Strategies::UPSTREAM`] reproduces upstream, with retweets corrected.
    pub struct Strategies {
        /// The result of a failed store query (T-2).
        pub query_failure: QueryFailure,
        /// Whether a node's calls overlap (T-4).
        pub calls: Calls,
        /// The value that a call writes to the replicated store (T-4, T-15; spec section 6, items 2 and 3).
        pub put_value: PutValue,
        /// Whether counts made without a store are visible (T-5).
        pub history: History,
        /// How a retweet raises the local counter (T-6).
        pub retweets: RetweetCounter,
        /// Whether repeated retweets and replies count again (T-7).
        pub repeats: Repeats,
        /// The result of a like or an unlike (T-8).
        pub like_result: LikeResult,
        /// The counter that a deleted reply lowers (T-9).
        pub reply_parent: ReplyParent,
        /// The id under which a retweet of the user's own tweet is stored (T-10).
        pub own_retweet: OwnRetweet,
        /// Whether deleting a tweet removes its author's like (T-12).
        pub deletion: Deletion,
        /// The handling of a store write that fails after the local commit (T-13).
        pub put_failure: PutFailure,
        /// The effect of a repeated like on the store (T-14).
        pub repeated_like: RepeatedLike,
        /// The id under which replies are counted in the store (T-17).
        pub replies_under: RepliesUnder,
        /// Whether a counter's sum includes the entries of other ids that are nested under its key (T-18).
        pub isolation: Isolation,
        /// How the list of users who like a tweet matches the tweet id (T-19).
        pub listing: Listing,
        /// Whether a local counter stops at 0 (STA-8).
        pub subtraction: Subtraction,
        /// The strategies of the replicated store.
        pub store: merkle::strategy::Strategies,
    }
}

choices! {
    /// The result of a failed store query.
    QueryFailure {
        /// A failed store query returns 0 without an error (T-2).
        TakenForZero,
        /// A failed store query returns an error, and a count falls back to the local counter (STA-20).
        FallsBack,
    }
    /// Whether calls of one node overlap.
    Calls {
        /// Calls overlap, so their writes can reach the replicated store out of commit order (T-4).
        Overlap,
        /// A call begins only after the previous call's write to the replicated store has ended.
        OneAtATime,
    }
    /// The value that a call writes to the replicated store.
    PutValue {
        /// A call writes the local counter's new value to the replicated store.
        LocalCounter,
        /// A call writes the node's stored entry, as read at the commit, plus or minus one. A failed read counts as 0
        /// (upstream 2e2a521b, e212f5b4; spec section 6, items 2 and 3).
        ReadModifyWrite,
        /// A call queries the sum while it holds the write lock, which deadlocks (T-15, upstream 542dfa89).
        SumUnderLock,
    }
    /// Whether counts made while the node had no store are visible.
    History {
        /// Counts made without a replicated store stay hidden until the next action on the tweet (T-5).
        Hidden,
        /// Counts made without a replicated store are visible: a local counter with no store entry is added to the sum.
        Added,
    }
    /// How a retweet raises the local counter.
    RetweetCounter {
        /// A retweet creates the counter or raises it by one, and publishes it under the tweet's id (STA-12).
        Counted,
        /// A retweet raises the counter only if it exists, and publishes it under the user's id (T-6, v0.5.158).
        OnlyIfExists,
        /// A retweet creates the counter or raises it by two: 1, 3, 5, … (T-6, d4c6023b and v0.5.165 to v0.6.146).
        Twice,
    }
    /// The effect of a user's second retweet, and of a repeated reply id.
    Repeats {
        /// A repeated retweet or reply is counted again (T-7).
        Counted,
        /// A repeated retweet or reply changes nothing.
        Ignored,
    }
    /// The result of a like or an unlike that changed something.
    LikeResult {
        /// A like or unlike returns the local counter, but the sum over all nodes if it changed nothing (STA-19, T-8).
        LocalCount,
        /// A like or unlike always returns the sum over all nodes, as upstream's README promises.
        Sum,
    }
    /// Which counter a deleted reply lowers.
    ReplyParent {
        /// Deleting a reply lowers the counter of the parent that the caller names, even a wrong one (T-9).
        Given,
        /// Deleting a reply lowers the counter of the parent that was stored with it.
        Stored,
    }
    /// The id under which a retweet of the user's own tweet is stored.
    OwnRetweet {
        /// A retweet of the user's own tweet is stored under `RT:` plus the id, where an unretweet misses it (T-10).
        Prefixed,
        /// A retweet of the user's own tweet is stored under the tweet's id, like any other retweet.
        Plain,
    }
    /// How deleting a tweet removes its author's like.
    Deletion {
        /// Deleting a tweet calls unlike with tweet and user swapped, so the author's like stays (T-12).
        Swapped,
        /// Deleting a tweet removes the author's like, as an ordinary unlike does.
        Straight,
    }
    /// The handling of a write to the replicated store that fails after the local commit.
    PutFailure {
        /// A failed store write fails the call, and repeating the like does not retry the write (T-13).
        FailsCall,
        /// A failed store write is only logged and the call succeeds, as in later upstream releases (C-10).
        Logged,
        /// A failed store write fails the call, and repeating the like retries the write.
        Repeatable,
    }
    /// The effect on the store of a like by a user who already likes the tweet.
    RepeatedLike {
        /// A repeated like leaves the replicated store unchanged.
        Idle,
        /// A repeated like raises the node's entry in the replicated store by one (T-14, d4c6023b).
        RaisesEntry,
    }
    /// The id under which replies are counted in the replicated store.
    RepliesUnder {
        /// The replicated store counts a reply under its parent's id, as the local database does.
        Parent,
        /// The replicated store counts a reply under the conversation's root tweet (T-17, d4c6023b and 2e2a521b).
        Root,
    }
    /// Which entries under the read prefix a sum includes, and whether ids are escaped.
    Isolation {
        /// A sum includes entries at any depth below its prefix, even those of other ids; ids are not escaped (T-18).
        AnyDepth,
        /// A sum includes only entries exactly one segment below its key prefix; ids are escaped.
        OwnEntries,
    }
    /// How the list of users who like a tweet matches the tweet id.
    Listing {
        /// Tweet ids are matched by prefix, so the likes listed for `t1` include those of `t10` (T-19).
        StringPrefix,
        /// Tweet ids are matched exactly, so only the likes of that tweet are listed.
        Exact,
    }
    /// The result of decrementing a local counter of 0.
    Subtraction {
        /// Decrementing a local counter of 0 leaves it at 0 (STA-8).
        StopsAtZero,
        /// Decrementing a local counter of 0 wraps it to 2^64 - 1. A seeded bug.
        Wraps,
    }
}

impl Strategies {
    /// The correct behaviour.
    pub const CORRECT: Self = Self {
        query_failure: QueryFailure::FallsBack,
        calls: Calls::OneAtATime,
        put_value: PutValue::LocalCounter,
        history: History::Added,
        retweets: RetweetCounter::Counted,
        repeats: Repeats::Ignored,
        like_result: LikeResult::Sum,
        reply_parent: ReplyParent::Stored,
        own_retweet: OwnRetweet::Plain,
        deletion: Deletion::Straight,
        put_failure: PutFailure::Repeatable,
        repeated_like: RepeatedLike::Idle,
        replies_under: RepliesUnder::Parent,
        isolation: Isolation::OwnEntries,
        listing: Listing::Exact,
        subtraction: Subtraction::StopsAtZero,
        store: merkle::strategy::Strategies::CORRECT,
    };

    /// The behaviour of upstream v0.5.158, with retweets corrected (T-6).
    pub const UPSTREAM: Self = Self {
        query_failure: QueryFailure::TakenForZero,
        calls: Calls::Overlap,
        put_value: PutValue::LocalCounter,
        history: History::Hidden,
        retweets: RetweetCounter::Counted,
        repeats: Repeats::Counted,
        like_result: LikeResult::LocalCount,
        reply_parent: ReplyParent::Given,
        own_retweet: OwnRetweet::Prefixed,
        deletion: Deletion::Swapped,
        put_failure: PutFailure::FailsCall,
        repeated_like: RepeatedLike::Idle,
        replies_under: RepliesUnder::Parent,
        isolation: Isolation::AnyDepth,
        listing: Listing::StringPrefix,
        subtraction: Subtraction::StopsAtZero,
        store: merkle::strategy::Strategies::UPSTREAM,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
