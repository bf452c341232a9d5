//! The code paths of defective nodes, kept separate from the correct code.

use super::disk::Change;
use super::message::{Failure, Op, Returns, Stat};
use super::space::Space;
use super::state::{Promise, State};
use super::step::Plan;

/// Plans a call like [`State::plan`], but writes the node's stored entry plus or minus one instead of the local
/// counter, treating a failed read as 0 (T-4).
pub(super) fn plan<S: Space>(
    state: &State<S>,
    op: Op<S::Id>,
    read_fails: bool,
) -> Result<Plan<S>, Failure> {
    let raises = match op {
        Op::Like { .. } | Op::Retweet { .. } | Op::Reply { .. } | Op::View { .. } => true,
        Op::Unlike { .. }
        | Op::Unretweet { .. }
        | Op::DeleteReply { .. }
        | Op::DeleteTweet { .. } => false,
    };
    let mut plan = state.plan(op, read_fails)?;
    // A put without a local change repeats the failed put of an earlier call.
    if !plan.changes.is_empty()
        && let Some((key, value)) = &mut plan.put
    {
        let own = state.entry(key).filter(|_| !read_fails).unwrap_or(0);
        *value = match raises {
            true => own.wrapping_add(1),
            false => own.saturating_sub(1),
        };
    }
    Ok(plan)
}

/// Returns the store write for a repeated like: the node's stored entry plus one (defect T-14).
pub(super) fn raise_entry<S: Space>(state: &State<S>, tweet: &S::Id) -> Option<(S::Key, u64)> {
    let entry = state.own_entry(Stat::Likes, tweet).unwrap_or(0);
    state.publish(Stat::Likes, tweet, entry.wrapping_add(1))
}

/// Returns the tweet's local retweet counter plus two, or 1 if it does not exist (defect T-6).
pub(super) fn up_twice<S: Space>(state: &State<S>, tweet: &S::Id) -> u64 {
    let count = state.disk.local.counter(Stat::Retweets, tweet);
    count.map_or(1, |count| count.wrapping_add(2))
}

/// Plans a retweet that raises the tweet's counter only if it exists, and publishes it under the user's id (T-6).
pub(super) fn retweet_if_counted<S: Space>(
    state: &State<S>,
    tweet: S::Id,
    by: S::Id,
    stored: S::Id,
) -> Plan<S> {
    let count = state.disk.local.counter(Stat::Retweets, &tweet);
    let count = count.map(|count| count.wrapping_add(1));
    let put = state.publish(Stat::Retweets, &by, count.unwrap_or(0));
    let result = Promise::Known(Returns::Stored(stored.clone()));
    let mut changes = vec![Change::Retweet(by, stored)];
    changes.extend(count.map(|count| Change::Counter(Stat::Retweets, tweet, count)));
    Plan {
        changes,
        put,
        result,
    }
}
