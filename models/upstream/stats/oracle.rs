//! The oracle for counts: recomputes them from the users' operations, independently of counters, entries and keys.

use std::collections::{BTreeMap, BTreeSet};

use concord_merkle::Disk;
use concord_stats::space::Small;
use concord_stats::{Op, Returns, Stat};
use serde::Serialize;

/// An operation that a user performed at one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Done<I> {
    pub op: Op<I>,
    /// The operation's result, if it is known.
    pub returned: Option<Returns<I>>,
}

/// The likes, retweets, replies and views that remain after a node's history.
struct Remaining<'a, I> {
    /// The current likes, as (tweet, user) pairs.
    likes: BTreeSet<(&'a I, &'a I)>,
    /// The retweeted tweet, by user and stored id.
    retweets: BTreeMap<(&'a I, &'a I), &'a I>,
    /// The parent of each reply, by root and reply id.
    replies: BTreeMap<(&'a I, &'a I), &'a I>,
    views: Vec<&'a I>,
}

fn remaining<I: Ord>(history: &[Done<I>]) -> Remaining<'_, I> {
    let mut remaining = Remaining {
        likes: BTreeSet::new(),
        retweets: BTreeMap::new(),
        replies: BTreeMap::new(),
        views: Vec::new(),
    };
    for done in history {
        match &done.op {
            Op::Like { tweet, user } => {
                remaining.likes.insert((tweet, user));
            }
            Op::Unlike { tweet, user } | Op::DeleteTweet { tweet, user } => {
                remaining.likes.remove(&(tweet, user));
            }
            Op::Retweet { tweet, by, .. } => {
                let stored = match &done.returned {
                    Some(Returns::Stored(stored)) => stored,
                    _ => tweet,
                };
                if let Some(by) = by {
                    remaining.retweets.insert((by, stored), tweet);
                }
            }
            Op::Unretweet { tweet, by } => {
                remaining.retweets.remove(&(by, tweet));
            }
            Op::Reply { root, parent, id } => {
                if let Some(parent) = parent {
                    remaining.replies.entry((root, id)).or_insert(parent);
                }
            }
            Op::DeleteReply { root, id, .. } => {
                remaining.replies.remove(&(root, id));
            }
            Op::View { tweet } => remaining.views.push(tweet),
        }
    }
    remaining
}

/// Returns one node's expected contribution to a statistic of a tweet.
pub(super) fn count<I: Ord>(history: &[Done<I>], stat: Stat, tweet: &I) -> u64 {
    let remaining = remaining(history);
    let count = match stat {
        Stat::Likes => likers(history, tweet).len(),
        Stat::Retweets => remaining.retweets.values().filter(|t| **t == tweet).count(),
        Stat::Replies => remaining.replies.values().filter(|t| **t == tweet).count(),
        Stat::Views => remaining.views.iter().filter(|t| **t == tweet).count(),
    };
    count as u64
}

/// Returns the users who like a tweet.
pub(super) fn likers<'a, I: Ord>(history: &'a [Done<I>], tweet: &I) -> Vec<&'a I> {
    let likes = remaining(history).likes.into_iter();
    let likes = likes.filter(|(liked, _)| *liked == tweet);
    likes.map(|(_, user)| user).collect()
}

/// Returns the number of users who ever liked a tweet.
pub(super) fn ever_liked<I: Ord>(history: &[Done<I>], tweet: &I) -> u64 {
    let likes = history.iter().filter_map(|done| match &done.op {
        Op::Like { tweet: liked, user } if liked == tweet => Some(user),
        _ => None,
    });
    likes.collect::<BTreeSet<_>>().len() as u64
}

/// Returns the counter that `op` changes after `history`. Deleting a reply changes the counter of its stored parent.
pub(super) fn counter<'a, I: Ord>(history: &'a [Done<I>], op: &'a Op<I>) -> Option<(Stat, &'a I)> {
    match op {
        Op::Like { tweet, .. } | Op::Unlike { tweet, .. } | Op::DeleteTweet { tweet, .. } => {
            Some((Stat::Likes, tweet))
        }
        Op::Retweet { tweet, .. } | Op::Unretweet { tweet, .. } => Some((Stat::Retweets, tweet)),
        Op::Reply { parent, .. } => Some((Stat::Replies, parent.as_ref()?)),
        Op::DeleteReply { root, parent, id } => {
            let replies = remaining(history).replies;
            let stored = replies.get(&(root, id)).copied();
            Some((Stat::Replies, stored.unwrap_or(parent)))
        }
        Op::View { tweet } => Some((Stat::Views, tweet)),
    }
}

/// Returns whether any operation undid a contribution to the counter, as an unlike or a deletion does.
pub(super) fn took_back<I: Ord>(history: &[Done<I>], stat: Stat, tweet: &I) -> bool {
    history.iter().enumerate().any(|(index, done)| {
        let takes_back = match done.op {
            Op::Unlike { .. }
            | Op::DeleteTweet { .. }
            | Op::Unretweet { .. }
            | Op::DeleteReply { .. } => true,
            Op::Like { .. } | Op::Retweet { .. } | Op::Reply { .. } | Op::View { .. } => false,
        };
        takes_back && counter(&history[..index], &done.op) == Some((stat, tweet))
    })
}

/// Returns the sum of exactly one counter's entries.
pub(super) fn sum(disk: &Disk<Small>, stat: Stat, id: u8) -> u64 {
    let (tweet, nested) = (id & 0x8f, id >> 4 & 7);
    let own = disk
        .entries
        .iter()
        .filter(|(key, _)| key.tweet == tweet && key.nested == nested && key.stat == stat);
    own.fold(0, |sum: u64, (_, entry)| sum.wrapping_add(entry.value))
}
