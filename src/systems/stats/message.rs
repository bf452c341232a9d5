//! The actions of users, and their results.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A statistic of a tweet (STA-1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stat {
    /// The number of users who like the tweet.
    Likes,
    Retweets,
    /// The number of replies to the tweet.
    Replies,
    /// The number of views of the tweet.
    Views,
}

impl Stat {
    /// All statistics.
    pub const ALL: [Self; 4] = [Self::Likes, Self::Retweets, Self::Replies, Self::Views];

    /// Returns the statistic's segment in the documented key layout (STA-2), which is also its name in traces.
    pub const fn segment(self) -> &'static str {
        match self {
            Self::Likes => "likes",
            Self::Retweets => "retweets",
            Self::Replies => "replies",
            Self::Views => "views",
        }
    }

    /// Returns the statistic's fixed path in the key layout that upstream shipped (STA-2).
    pub const fn path(self) -> &'static str {
        match self {
            Self::Likes => "/LIKES/INCR",
            Self::Retweets => "/TWEETS/RETWEETSCOUNT",
            Self::Replies => "/REPLY/REPLIESCOUNT",
            Self::Views => "/TWEETS/VIEWS",
        }
    }

    /// Returns the error for reading this statistic on a node without a replicated store or a local counter (STA-20).
    pub const fn not_found(self) -> Failure {
        match self {
            Self::Likes => Failure::LikeNotFound,
            Self::Retweets => Failure::TweetNotFound,
            Self::Replies => Failure::ReplyNotFound,
            Self::Views => Failure::ViewsNotFound,
        }
    }
}

/// A user's action on a tweet (spec section 3).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Op<I> {
    /// A user likes a tweet (STA-10).
    Like {
        /// The liked tweet.
        tweet: I,
        /// The user who likes it.
        user: I,
    },
    /// A user removes a like (STA-11).
    Unlike {
        /// The tweet whose like is removed.
        tweet: I,
        /// The user who liked it.
        user: I,
    },
    /// A user retweets a tweet (STA-12).
    Retweet {
        /// The retweeted tweet.
        tweet: I,
        /// The tweet's author.
        author: I,
        /// The user who retweets it.
        by: Option<I>,
    },
    /// A user removes a retweet (STA-13).
    Unretweet {
        /// The id under which the retweet was stored.
        tweet: I,
        /// The user who retweeted it.
        by: I,
    },
    /// A user replies to a tweet (STA-14).
    Reply {
        /// The first tweet of the conversation.
        root: I,
        /// The tweet that is replied to.
        parent: Option<I>,
        id: I,
    },
    /// A user deletes a reply (STA-15).
    DeleteReply {
        /// The first tweet of the conversation.
        root: I,
        /// The reply's parent, according to the caller.
        parent: I,
        id: I,
    },
    /// A user views a tweet (STA-16).
    View {
        /// The viewed tweet.
        tweet: I,
    },
    /// The author deletes a tweet, which removes the author's like of it (T-12). Traces do not have this action.
    DeleteTweet {
        /// The deleted tweet.
        tweet: I,
        user: I,
    },
}

/// A read-only request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Query<I> {
    /// Reads one statistic of a tweet, as users see it (STA-17, STA-20).
    Count(Stat, I),
    /// Reads all four statistics of a tweet (STA-7).
    TweetStats(I),
    /// Reads the sum of all nodes' entries in the replicated store, without the local fallback (STA-5).
    Aggregate(Stat, I),
}

/// The result of a successful call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Returns<I> {
    /// Success without a value.
    Nothing,
    Count(u64),
    /// The id under which a retweet was stored.
    Stored(I),
    /// The tweet's counts of likes, retweets, replies and views.
    Stats(TweetStats<I>),
}

/// The statistics of a tweet (STA-7); a count that is not found is 0.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TweetStats<I> {
    pub tweet: I,
    pub likes: u64,
    pub retweets: u64,
    pub replies: u64,
    pub views: u64,
}

/// The reason why a call failed, which also says whether it changed anything.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, Error)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// The tweet id is empty (STA-10, 11, 16, 17).
    #[error("the tweet id is empty; nothing was changed")]
    EmptyTweetId,
    /// The user id is empty (STA-10, 11).
    #[error("the user id is empty; nothing was changed")]
    EmptyUserId,
    /// A retweet names no retweeting user (STA-12).
    #[error("the id of the retweeting user is missing; nothing was changed")]
    RetweetByUnknown,
    /// The tweet id or the user id of an unretweet is empty (STA-13).
    #[error("the tweet id or the user id is empty; nothing was changed")]
    EmptyTweetOrUserId,
    /// The root id of a reply is empty (STA-14).
    #[error("the root id is empty; nothing was changed")]
    EmptyRoot,
    /// The parent of a reply is absent or empty (STA-14).
    #[error("the parent is absent or empty; nothing was changed")]
    EmptyParent,
    /// A reply is its own root (STA-14).
    #[error("a reply cannot be its own root; nothing was changed")]
    TweetNotReply,
    /// An id of the reply to delete is empty (STA-15).
    #[error("one of the ids of the reply is empty; nothing was changed")]
    EmptyReplyIds,
    /// The retweet or reply to remove is not stored (STA-13, 15).
    #[error("there is no stored entry to remove; nothing was changed")]
    NotFound,
    /// The node has no counter for the tweet's likes (STA-20).
    #[error("likes of the tweet were never counted here; nothing was changed")]
    LikeNotFound,
    /// The node has no counter for the tweet's retweets (STA-20).
    #[error("retweets of the tweet were never counted here; nothing was changed")]
    TweetNotFound,
    /// The node has no counter for the tweet's replies (STA-20).
    #[error("replies to the tweet were never counted here; nothing was changed")]
    ReplyNotFound,
    /// The node has no counter for the tweet's views (STA-20).
    #[error("views of the tweet were never counted here; nothing was changed")]
    ViewsNotFound,
    /// The call needs a replicated store, but the node runs without one.
    #[error("the node runs without a replicated store; nothing was changed")]
    NoCrdt,
    /// The replicated store could not save the block with the counter's new value (CTR-17 step 2).
    #[error("the replicated store rejected the write; any local change is kept")]
    WriteFailed,
    /// The block with the counter's new value was stored, but could not be announced to peers (CTR-17 step 6).
    #[error("applied here but not announced; peers learn of it by re-announcement")]
    PublishFailed,
    /// The store could not be queried (`QueryFailure::FallsBack` only).
    #[error("the store could not be queried; nothing was changed")]
    QueryFailed,
}

impl Failure {
    /// Returns the error code used in traces.
    pub const fn code(self) -> &'static str {
        match self {
            Self::EmptyTweetId => "empty_tweet_id",
            Self::EmptyUserId => "empty_user_id",
            Self::RetweetByUnknown => "retweet_by_unknown",
            Self::EmptyTweetOrUserId => "empty_tweet_or_user_id",
            Self::EmptyRoot => "empty_root",
            Self::EmptyParent => "empty_parent",
            Self::TweetNotReply => "tweet_not_reply",
            Self::EmptyReplyIds => "empty_reply_ids",
            Self::NotFound => "not_found",
            Self::LikeNotFound => "like_not_found",
            Self::TweetNotFound => "tweet_not_found",
            Self::ReplyNotFound => "reply_not_found",
            Self::ViewsNotFound => "views_not_found",
            Self::NoCrdt => "no_crdt",
            Self::WriteFailed => "write_failed",
            Self::PublishFailed => "publish_failed",
            Self::QueryFailed => "query_failed",
        }
    }
}
