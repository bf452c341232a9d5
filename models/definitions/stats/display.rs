//! Displays counters, calls and a node's local records with decoded ids.

use concord_systems::stats::Stat;
use concord_systems::stats::disk::Local;
use concord_systems::stats::space::{Small, Space};
use serde_json::Value;

use crate::readable;

/// Names a counter of the cluster models, such as `likes of t1`.
pub(super) fn counter_text((stat, id): (Stat, u8)) -> String {
    format!("{} of t{id}", stat.segment())
}

/// Returns a node's local records. `tweet` and `user` turn ids into names.
pub(super) fn local<S: Space>(
    local: &Local<S>,
    tweet: impl Fn(&S::Id) -> String,
    user: impl Fn(&S::Id) -> String,
) -> Value {
    let likes = local
        .likes
        .keys()
        .map(|(id, by)| format!("{} by {}", tweet(id), user(by)));
    let retweets = local
        .retweets
        .keys()
        .map(|(by, id)| format!("{} by {}", tweet(id), user(by)));
    let replies = local.replies.iter().map(|((root, id), parent)| {
        let parent = parent
            .as_ref()
            .map_or(String::new(), |parent| format!(" to {}", tweet(parent)));
        format!("{}{parent} under {}", tweet(id), tweet(root))
    });
    let counters = local.counters.iter().map(|((stat, id), count)| {
        (
            format!("{} of {}", stat.segment(), tweet(id)),
            (*count).into(),
        )
    });
    readable::parts([
        ("likes", likes.collect()),
        ("retweets", retweets.collect()),
        ("replies", replies.collect()),
        ("counters", readable::parts(counters)),
    ])
}

/// Returns the local records of a node whose ids are numbers.
pub(super) fn small_local(records: &Local<Small>) -> Value {
    local(records, |id| format!("t{id}"), |id| format!("u{id}"))
}
