//! Displays counters, calls and a node's local records with decoded ids.

use concord_search::readable;
use concord_stats::Stat;
use concord_stats::disk::Local;
use concord_stats::space::Small;
use serde_json::Value;

/// Names a counter of the cluster models, such as `likes of t1`.
pub(super) fn counter_text((stat, id): (Stat, u8)) -> String {
    format!("{} of t{id}", stat.segment())
}

/// Returns a node's local records.
pub(super) fn local(local: &Local<Small>) -> Value {
    let tweet = |id: &u8| format!("t{id}");
    let user = |id: &u8| format!("u{id}");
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
    let counters = local.counters.iter();
    let counters = counters.map(|(counter, count)| (counter_text(*counter), (*count).into()));
    readable::parts([
        ("likes", likes.collect()),
        ("retweets", retweets.collect()),
        ("replies", replies.collect()),
        ("counters", readable::parts(counters)),
    ])
}
