//! Likes, retweets, replies and views of posts, on the counters of a node.
//!
//! Likes, retweets and replies are [actions](Action), so each counts once among all nodes. Views are plain increments.
//!
//! Requests and refusals are those of `docs/spec/stats.md`, section 3. That system's own replicated store is not used,
//! because it loses counts when a disk is lost (section 6). A node also refuses to add an action with an empty id,
//! which no request could take back.

use std::sync::Arc;

use concord_counter::transfer::Action;
use concord_counter::{DataKey, Direction};
use concord_merkle::key::escape;
use concord_stats::{Failure, Op, Returns, Stat, TweetStats};
use thiserror::Error;

use super::requests::{RequestError, TracedCounter};

/// An error from an action on a post.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PostError {
    /// The action is invalid.
    #[error(transparent)]
    Refused(#[from] Failure),
    /// The action is valid, but counting, committing or tracing it failed.
    #[error(transparent)]
    Request(#[from] RequestError),
}

/// The statistics of posts, and the actions of users on them.
#[derive(Debug)]
pub struct Posts {
    pub(super) recorded: TracedCounter,
}

impl Posts {
    /// Performs a user's action, and returns once it is durable.
    ///
    /// # Errors
    /// If the action is invalid, its count would overflow, the count that it returns is lost to damage, or the
    /// store fails or has failed. Also if it takes back an action that this node does not know to be live.
    pub fn act(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        let returned = self.stage(op)?;
        self.recorded.commit()?;
        Ok(returned)
    }

    /// Performs a user's action, which the next commit makes durable.
    pub(super) fn stage(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        match op {
            Op::Like { tweet, user } => return self.set_like(&tweet, &user, Direction::Incr),
            // Only counts are kept here, and the one count that a deletion changes is its author's like (T-12).
            Op::Unlike { tweet, user } | Op::DeleteTweet { tweet, user } => {
                return self.set_like(&tweet, &user, Direction::Decr);
            }
            Op::Retweet { tweet, by, .. } => {
                let by = by.ok_or(Failure::RetweetByUnknown)?;
                refuse_empty(&[&tweet, &by], Failure::EmptyTweetOrUserId)?;
                self.change(&retweet(&tweet, &by), Direction::Incr)?;
                return Ok(Returns::Stored(tweet));
            }
            Op::Unretweet { tweet, by } => {
                refuse_empty(&[&tweet, &by], Failure::EmptyTweetOrUserId)?;
                self.change(&retweet(&tweet, &by), Direction::Decr)?;
            }
            Op::Reply { root, parent, id } => {
                let parent = parent.unwrap_or_default();
                refuse_empty(&[&root], Failure::EmptyRoot)?;
                refuse_empty(&[&parent], Failure::EmptyParent)?;
                refuse_empty(&[&id], Failure::EmptyReplyIds)?;
                if id == root {
                    return Err(Failure::TweetNotReply.into());
                }
                self.change(&reply(&root, &id, &parent), Direction::Incr)?;
            }
            Op::DeleteReply { root, parent, id } => {
                refuse_empty(&[&root, &parent, &id], Failure::EmptyReplyIds)?;
                self.change(&reply(&root, &id, &parent), Direction::Decr)?;
            }
            Op::View { tweet } => {
                refuse_empty(&[&tweet], Failure::EmptyTweetId)?;
                let views = key(Stat::Views, &tweet);
                self.recorded.stage(Direction::Incr, views.as_str(), 1)?;
            }
        }
        Ok(Returns::Nothing)
    }

    /// Adds or removes a like, and returns the number of likes.
    fn set_like(
        &self,
        post: &str,
        user: &str,
        direction: Direction,
    ) -> Result<Returns<Arc<str>>, PostError> {
        refuse_empty(&[post], Failure::EmptyTweetId)?;
        refuse_empty(&[user], Failure::EmptyUserId)?;
        let like = like(post, user);
        let likes = like.counter().as_str();
        // A refusal must precede the change.
        let readable = self.recorded.counter.ensure_readable(likes);
        readable.map_err(RequestError::Call)?;
        // A client may repeat an `unlike` whose response it has missed.
        if direction == Direction::Incr || !self.recorded.is_taken_back(&like)? {
            self.change(&like, direction)?;
        }
        Ok(Returns::Count(self.recorded.read(likes)?))
    }

    /// Adds or removes an action. A removal that changes nothing fails, because the action may yet arrive from a peer.
    fn change(&self, action: &Action, direction: Direction) -> Result<(), PostError> {
        if !self.recorded.act(action, direction)? {
            return Err(Failure::NotFound.into());
        }
        Ok(())
    }

    /// Returns one of a post's four counts over all nodes.
    ///
    /// # Errors
    /// If the id is empty, the count is lost to damage, or the store cannot be read.
    pub fn count(&self, stat: Stat, post: &str) -> Result<u64, PostError> {
        refuse_empty(&[post], Failure::EmptyTweetId)?;
        Ok(self.recorded.read(key(stat, post).as_str())?)
    }

    /// Returns all four counts of a post (STA-7).
    ///
    /// # Errors
    /// As [`Posts::count`].
    pub fn stats(&self, post: &str) -> Result<TweetStats<Arc<str>>, PostError> {
        Ok(TweetStats {
            tweet: post.into(),
            likes: self.count(Stat::Likes, post)?,
            retweets: self.count(Stat::Retweets, post)?,
            replies: self.count(Stat::Replies, post)?,
            views: self.count(Stat::Views, post)?,
        })
    }
}

fn refuse_empty(ids: &[&str], failure: Failure) -> Result<(), Failure> {
    if ids.contains(&"") {
        return Err(failure);
    }
    Ok(())
}

pub(in crate::counter) fn like(post: &str, user: &str) -> Action {
    Action::new(&["like", post, user], key(Stat::Likes, post))
}

pub(in crate::counter) fn retweet(post: &str, user: &str) -> Action {
    Action::new(&["retweet", post, user], key(Stat::Retweets, post))
}

/// The parent is no part of a reply's id, so a request with another parent finds the stored one (STA-15).
pub(in crate::counter) fn reply(root: &str, id: &str, parent: &str) -> Action {
    Action::new(&["reply", root, id], key(Stat::Replies, parent))
}

/// Returns the key of a post's counter. Ids are escaped, since a read also sums the keys below its own (C-6).
fn key(stat: Stat, post: &str) -> DataKey {
    DataKey::new(&format!("{}/{}", stat.path(), escape(post)))
}
