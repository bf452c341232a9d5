//! Displays counters, calls and a node's local records with decoded ids.

use concord_search::readable;
use concord_stats::Stat;
use concord_stats::disk::Local;
use concord_stats::space::Small;
use serde_json::Value;

/// Names a tweet as the keys of its entries do: `t1`, or `t1/Likes/2` for a nested id.
pub(super) fn tweet_text(id: u8) -> String {
    match id >> 4 & 7 {
        0 => format!("t{id}"),
        nested => format!("t{}/Likes/{nested}", id & 0x8f),
    }
}

/// Names a counter of the cluster models, such as `likes of tweet t1`.
pub(super) fn counter_text((stat, id): (Stat, u8)) -> String {
    format!("{} of tweet {}", stat.segment(), tweet_text(id))
}

/// Returns a node's local records.
pub(super) fn local(local: &Local<Small>) -> Value {
    let tweet = |id: &u8| tweet_text(*id);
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
