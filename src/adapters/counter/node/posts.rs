//! Likes, retweets, replies and views of posts, on the counters of a node.
//!
//! A node records its users' actions in its counter's file, and counts them in the same commit. So both agree
//! after a crash, and no like is counted twice. A lost store loses who liked a post (C-11), but not the count.
//!
//! The logic is the core of `docs/spec/stats.md`, sections 2 to 4. That system's own replicated store is not used,
//! because it loses counts when a disk is lost (section 6).

use std::sync::{Arc, Mutex};

use concord_systems::counter::process::Sum;
use concord_systems::counter::{DataKey, Direction};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::key::escape;
use concord_systems::stats::disk::{Change, Disk};
use concord_systems::stats::space::Layout;
use concord_systems::stats::{Failure, Input, Op, Output, Returns, Stat, State, TweetStats};
use thiserror::Error;

use super::requests::{RequestError, TracedCounter};
use crate::counter::PostIds;
use crate::error::Error;
use crate::stats::{encode_changes, load_local};
use crate::threads::locked;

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

/// The statistics of posts, and the actions of this node's users on them.
#[derive(Debug)]
pub struct Posts {
    local: Mutex<State<PostIds>>,
    recorded: TracedCounter,
}

impl Posts {
    pub(super) fn open(node: &str, recorded: TracedCounter) -> Result<Self, Error> {
        let local = recorded
            .counter
            .locked()
            .storage
            .store
            .disk
            .read(load_local)?;
        let disk = Disk {
            local,
            ..Disk::default()
        };
        Ok(Self {
            local: Mutex::new(State::new(node.into(), Layout::Documented, disk, false)),
            recorded,
        })
    }

    /// Performs a user's action, and returns once it is durable.
    ///
    /// # Errors
    /// If the action is invalid, its count would overflow, the count that it returns is lost to damage, or the
    /// store fails or has failed.
    pub fn act(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        let returned = self.stage(op)?;
        self.recorded.commit()?;
        Ok(returned)
    }

    /// Performs a user's action, and stages it for the next commit.
    pub(super) fn stage(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        let liked = match &op {
            Op::Like { tweet, .. } | Op::Unlike { tweet, .. } => Some(Arc::clone(tweet)),
            _ => None,
        };
        // A refusal must precede the step, which changes the local state.
        if let Some(tweet) = liked.as_ref().filter(|tweet| !tweet.is_empty()) {
            let readable = self
                .recorded
                .counter
                .ensure_readable(key(Stat::Likes, tweet).as_str());
            readable.map_err(RequestError::Call)?;
        }
        let mut local = locked(&self.local);
        if self.recorded.counter.staging.alerts.has_any() {
            self.admit(&local.preview(op.clone()))?;
        }
        let call = Input::Call {
            call: 0,
            op,
            read_fails: false,
        };
        let mut outputs = Vec::new();
        local.step(call, &mut outputs);
        let mut returned = Ok(Returns::Nothing);
        for output in outputs {
            match output {
                Output::Commit(changes) => self.stage_changes(&changes)?,
                Output::Returned { result, .. } => returned = result,
                _ => {}
            }
        }
        drop(local);
        match (returned, liked) {
            // Return the likes over all nodes, even for a post without local likes.
            (Ok(Returns::Count(_)) | Err(Failure::LikeNotFound), Some(tweet)) => {
                Ok(Returns::Count(self.count(Stat::Likes, &tweet)?))
            }
            (returned, _) => Ok(returned?),
        }
    }

    /// Returns one of a post's four counts over all nodes, or the local count if the store has failed (STA-20).
    ///
    /// # Errors
    /// If the id is empty, the count is lost to damage, or the store has failed and nothing was counted here.
    pub fn count(&self, stat: Stat, post: &str) -> Result<u64, PostError> {
        if post.is_empty() {
            return Err(Failure::EmptyTweetId.into());
        }
        // After damage, the node recovers the whole count at its next start.
        if self.recorded.counter.is_stopped() && !self.recorded.counter.has_found_damage() {
            return Ok(locked(&self.local).count(stat, &post.into(), true)?);
        }
        Ok(self.recorded.read(key(stat, post).as_str())?)
    }

    /// Returns all four counts of a post (STA-7).
    ///
    /// # Errors
    /// If the id is empty, or a count is lost to damage.
    pub fn stats(&self, post: &str) -> Result<TweetStats<Arc<str>>, PostError> {
        let count = |stat| match self.count(stat, post) {
            Err(PostError::Refused(failure)) if failure == stat.not_found() => Ok(0),
            counted => counted,
        };
        Ok(TweetStats {
            tweet: post.into(),
            likes: count(Stat::Likes)?,
            retweets: count(Stat::Retweets)?,
            replies: count(Stat::Replies)?,
            views: count(Stat::Views)?,
        })
    }

    /// Checks that the counter is running, and that the count of a user's action would not overflow.
    fn admit(&self, changes: &[Change<Arc<str>>]) -> Result<(), RequestError> {
        match counted(changes) {
            Some((direction, key)) => self.recorded.admit(direction, key.as_str(), 1),
            None => Ok(self.recorded.counter.locked().ensure_running()?),
        }
    }

    /// Queues the records of a user's action, and the increment or decrement that it causes, for the next commit.
    fn stage_changes(&self, changes: &[Change<Arc<str>>]) -> Result<(), RequestError> {
        let action = encode_changes(changes);
        match counted(changes) {
            Some(sum) => self.recorded.stage_admitted(sum, action),
            None => Ok(self.recorded.counter.locked().stage(None, Some(action))?),
        }
    }
}

/// Returns the sum to which a user's action adds one, if any.
fn counted(changes: &[Change<Arc<str>>]) -> Option<Sum> {
    let key = changes.iter().find_map(|change| match change {
        Change::Counter(stat, post, _) => Some(key(*stat, post)),
        _ => None,
    })?;
    let takes_back = |change: &Change<_>| {
        matches!(
            change,
            Change::Unlike(..) | Change::Unretweet(..) | Change::DeleteReply(..)
        )
    };
    let direction = if changes.iter().any(takes_back) {
        Direction::Decr
    } else {
        Direction::Incr
    };
    Some((direction, key))
}

/// Returns the key of a post's counter. Ids are escaped, since a read also sums the keys below its own (C-6).
fn key(stat: Stat, post: &str) -> DataKey {
    DataKey::new(&format!("{}/{}", stat.path(), escape(post)))
}
