//! The choices in which the correct node differs from upstream's current and former versions, and from seeded bugs.
//!
//! The key layout (T-1) is a format, not a strategy: see [`super::Layout`]. The loss of a disk (T-3) has no fix in this
//! design.

use serde::Serialize;

use crate::choices::choices;
use crate::merkle;

/// A node's choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] is the best that
/// this design allows; [`Strategies::UPSTREAM`] reproduces upstream, with retweets corrected.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// The result of a failed store query (T-2).
    pub query_failure: QueryFailure,
    /// Whether a node's calls overlap (T-4).
    pub calls: Calls,
    /// The value that a call puts (T-4, T-15; spec section 6, items 2 and 3).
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
    /// The handling of a put that fails after the commit (T-13).
    pub put_failure: PutFailure,
    /// The effect of a repeated like on the store (T-14).
    pub repeated_like: RepeatedLike,
    /// The id under which replies are counted in the store (T-17).
    pub replies_under: RepliesUnder,
    /// Whether a sum includes the entries of nested ids (T-18).
    pub isolation: Isolation,
    /// How a listing of likers matches the tweet id (T-19).
    pub listing: Listing,
    /// Whether a local counter stops at 0 (STA-8).
    pub subtraction: Subtraction,
    /// The strategies of the replicated store.
    pub store: merkle::Strategies,
}

choices! {
    /// The result of a failed store query.
    QueryFailure {
        /// The query returns 0 without an error (T-2).
        TakenForZero,
        /// The query fails, and a count falls back to the local counter (STA-20).
        FallsBack,
    }
    /// Whether calls of one node overlap.
    Calls {
        /// Calls overlap, so puts can reach the store in a different order than their commits (T-4).
        Overlap,
        /// A call begins when the previous call's put has ended.
        OneAtATime,
    }
    /// Which value a call puts.
    PutValue {
        /// The local counter after the change.
        LocalCounter,
        /// The node's stored entry at the commit, plus or minus one; a failed read counts as 0 (upstream 2e2a521b,
        /// e212f5b4; spec section 6, items 2 and 3).
        ReadModifyWrite,
        /// A sum that is queried under the write lock, which deadlocks (T-15, upstream 542dfa89).
        SumUnderLock,
    }
    /// Whether counts made while the node had no store are visible.
    History {
        /// They are hidden until the next action on the tweet (T-5).
        Hidden,
        /// A local counter without an entry of this node is added to the sum.
        Added,
    }
    /// How a retweet raises the local counter.
    RetweetCounter {
        /// By one, creating it, and published under the tweet (STA-12).
        Counted,
        /// By one only if it exists, and published under the retweeter (T-6, v0.5.158).
        OnlyIfExists,
        /// By two if it exists, and otherwise to 1: 1, 3, 5, … (T-6, d4c6023b and v0.5.165 to v0.6.146).
        Twice,
    }
    /// The effect of a user's second retweet, and of a repeated reply id.
    Repeats {
        /// Repeats count again (T-7).
        Counted,
        /// Repeats change nothing.
        Ignored,
    }
    /// The result of a like or an unlike that changed something.
    LikeResult {
        /// The local counter, although a call that changed nothing returns the sum (STA-19, T-8).
        LocalCount,
        /// Always the count over all nodes, as upstream's README promises.
        Sum,
    }
    /// Which counter a deleted reply lowers.
    ReplyParent {
        /// The counter of the parent that the caller names (T-9).
        Given,
        /// The counter of the parent stored with the reply.
        Stored,
    }
    /// The id under which a retweet of the user's own tweet is stored.
    OwnRetweet {
        /// The id prefixed with `RT:`, which an unretweet of the tweet does not find (T-10).
        Prefixed,
        /// The plain id, as for any other retweet.
        Plain,
    }
    /// How deleting a tweet removes its author's like.
    Deletion {
        /// With tweet and user swapped, so the like stays (T-12).
        Swapped,
        /// As an unlike of the tweet by the user.
        Straight,
    }
    /// The handling of a put that fails after the commit.
    PutFailure {
        /// The call fails, and repeating a like changes nothing (T-13).
        FailsCall,
        /// The failure is only logged, as in later upstream releases (C-10).
        Logged,
        /// The call fails, and repeating a like retries the put.
        Repeatable,
    }
    /// The effect on the store of a like by a user who already likes the tweet.
    RepeatedLike {
        /// The store is unchanged.
        Idle,
        /// The node's entry is raised by one (T-14, d4c6023b).
        RaisesEntry,
    }
    /// Under which id replies are counted in the store.
    RepliesUnder {
        /// The parent's id, as in the local database.
        Parent,
        /// The root's id (T-17, d4c6023b and 2e2a521b).
        Root,
    }
    /// Which entries under the read prefix a sum includes, and whether ids are escaped.
    Isolation {
        /// Entries at any depth, including those of other ids; ids are not escaped (T-18).
        AnyDepth,
        /// Only entries exactly one segment below the prefix; ids are escaped.
        OwnEntries,
    }
    /// How a listing of a tweet's likers matches the tweet id.
    Listing {
        /// By string prefix, so it includes the likes of other tweets (T-19).
        StringPrefix,
        Exact,
    }
    /// The result of decrementing a local counter of 0.
    Subtraction {
        /// The counter stays 0 (STA-8).
        StopsAtZero,
        /// The counter wraps to 2^64 - 1. A seeded bug.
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
        store: merkle::Strategies::CORRECT,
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
        store: merkle::Strategies::UPSTREAM,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
