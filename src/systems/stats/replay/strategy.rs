//! The defects of upstream that a trace can show, each with its remedy.
//!
//! The key layout (T-1) is a format, not a strategy: see [`Layout`](crate::space::Layout). The loss of a disk (T-3) has no fix in this
//! design.

use concord_base::{choices, strategies};
use concord_merkle as merkle;

use crate::space::Isolation;

strategies! {
    /// A node's choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] is the best that
    /// this design allows; [`Strategies::UPSTREAM`] reproduces upstream, with retweets corrected.
    pub struct Strategies {
        /// The result of a failed store query (T-2).
        pub query_failure: QueryFailure,
        /// Whether a node's calls overlap (T-4).
        pub calls: Calls,
        /// Whether counts made without a store are visible (T-5).
        pub history: History,
        /// Whether repeated retweets and replies count again (T-7).
        pub repeats: Repeats,
        /// The result of a like or an unlike (T-8).
        pub like_result: LikeResult,
        /// The counter that a deleted reply lowers (T-9).
        pub reply_parent: ReplyParent,
        /// The id under which a retweet of the user's own tweet is stored (T-10).
        pub own_retweet: OwnRetweet,
        /// The handling of a store write that fails after the local commit (T-13).
        pub put_failure: PutFailure,
        /// Whether a counter's sum includes the entries of other ids that are nested under its key (T-18).
        pub isolation: Isolation,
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
    /// Whether counts made while the node had no store are visible.
    History {
        /// Counts made without a replicated store stay hidden until the next action on the tweet (T-5).
        Hidden,
        /// Counts made without a replicated store are visible: a local counter with no store entry is added to the sum.
        Added,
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
    /// The handling of a write to the replicated store that fails after the local commit.
    PutFailure {
        /// A failed store write fails the call, and repeating the like does not retry the write (T-13).
        FailsCall,
        /// A failed store write fails the call, and repeating the like retries the write.
        Repeatable,
    }
}

impl Strategies {
    /// The correct behaviour.
    pub const CORRECT: Self = Self {
        query_failure: QueryFailure::FallsBack,
        calls: Calls::OneAtATime,
        history: History::Added,
        repeats: Repeats::Ignored,
        like_result: LikeResult::Sum,
        reply_parent: ReplyParent::Stored,
        own_retweet: OwnRetweet::Plain,
        put_failure: PutFailure::Repeatable,
        isolation: Isolation::OwnEntries,
        store: merkle::strategy::Strategies::CORRECT,
    };

    /// The behaviour of upstream v0.5.158, with retweets and the deletion of a tweet corrected (T-6, T-12).
    pub const UPSTREAM: Self = Self {
        query_failure: QueryFailure::TakenForZero,
        calls: Calls::Overlap,
        history: History::Hidden,
        repeats: Repeats::Counted,
        like_result: LikeResult::LocalCount,
        reply_parent: ReplyParent::Given,
        own_retweet: OwnRetweet::Prefixed,
        put_failure: PutFailure::FailsCall,
        isolation: Isolation::AnyDepth,
        store: merkle::strategy::Strategies::UPSTREAM,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
