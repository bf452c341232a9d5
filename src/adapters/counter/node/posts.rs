//! Likes, retweets, replies and views of posts, on the counters of a node.
//!
//! Claim: who did what is remembered by the node where it was done, in the file of its counter, and counted there in
//! the same transaction; so after a crash both agree, and no like is counted twice. A lost store forgets who liked
//! (C-11), not how many.
//!
//! Source: `docs/spec/stats.md` sections 2 to 4, whose core decides here; its own replicated store is not used, as it
//! loses counts with a disk (section 6).

use std::sync::{Arc, Mutex};

use concord_systems::counter::{DataKey, Direction};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::key::escape;
use concord_systems::stats::{
    Change, Disk, Failure, Input, Layout, Op, Output, Returns, Stat, State, TweetStats,
};
use thiserror::Error;

use super::requests::{Recorded, RequestError};
use crate::counter::archive::ExtraWrite;
use crate::counter::network::Ids;
use crate::error::Error;
use crate::stats::{load_local, write_local};
use crate::threads::locked;

/// Why something done to a post was not counted.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PostError {
    /// It cannot be done.
    #[error(transparent)]
    Refused(#[from] Failure),
    /// It can, and was not.
    #[error(transparent)]
    Request(#[from] RequestError),
}

/// Posts, and what users of this node did to them.
#[derive(Debug)]
pub struct Posts {
    local: Mutex<State<Ids>>,
    recorded: Recorded,
}

impl Posts {
    pub(super) fn open(node: &str, recorded: Recorded) -> Result<Self, Error> {
        let local = recorded.counter.locked().storage.disk.read(load_local)?;
        let disk = Disk {
            local,
            ..Disk::default()
        };
        Ok(Self {
            local: Mutex::new(State::new(node.into(), Layout::Documented, disk, false)),
            recorded,
        })
    }

    /// Does what a user asks for, once it is durable.
    ///
    /// # Errors
    /// If it is refused, or the store fails.
    pub fn act(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        let returned = self.stage(op)?;
        self.recorded.commit()?;
        Ok(returned)
    }

    /// Does what a user asks for, and leaves it to the next commit.
    pub(super) fn stage(&self, op: Op<Arc<str>>) -> Result<Returns<Arc<str>>, PostError> {
        let liked = match &op {
            Op::Like { tweet, .. } | Op::Unlike { tweet, .. } => Some(Arc::clone(tweet)),
            _ => None,
        };
        let mut local = locked(&self.local);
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
                Output::Commit(changes) => self.stage_changes(changes)?,
                Output::Returned { result, .. } => returned = result,
                _ => {}
            }
        }
        drop(local);
        match (returned, liked) {
            // Likes are told as all nodes together have them, also of a post that nobody liked here.
            (Ok(Returns::Count(_)) | Err(Failure::LikeNotFound), Some(tweet)) => {
                Ok(Returns::Count(self.count(Stat::Likes, &tweet)?))
            }
            (returned, _) => Ok(returned?),
        }
    }

    /// One of the four counts, over all nodes; if the store has failed, that of this node (STA-20).
    ///
    /// # Errors
    /// If the id is empty, or the store has failed and nothing was counted here.
    pub fn count(&self, stat: Stat, post: &str) -> Result<u64, PostError> {
        if post.is_empty() {
            return Err(Failure::EmptyTweetId.into());
        }
        if self.recorded.counter.is_stopped() {
            return Ok(locked(&self.local).count(stat, &post.into(), true)?);
        }
        Ok(self.recorded.read(key(stat, post).as_str())?)
    }

    /// All four counts (STA-7).
    ///
    /// # Errors
    /// If the id is empty.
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

    /// Stages changes together with the unit that they count.
    fn stage_changes(&self, changes: Vec<Change<Arc<str>>>) -> Result<(), RequestError> {
        let counted = changes.iter().find_map(|change| match change {
            Change::Counter(stat, post, _) => Some(key(*stat, post)),
            _ => None,
        });
        let takes_back = |change: &Change<_>| {
            matches!(
                change,
                Change::Unlike(..) | Change::Unretweet(..) | Change::DeleteReply(..)
            )
        };
        let direction = match changes.iter().any(takes_back) {
            true => Direction::Decr,
            false => Direction::Incr,
        };
        let write: Option<ExtraWrite> = Some(Box::new(move |to| write_local::<Ids>(to, &changes)));
        match counted {
            Some(key) => self.recorded.stage(direction, key.as_str(), 1, write)?,
            None => self.recorded.counter.locked().stage(None, write),
        }
        Ok(())
    }
}

/// The counter of a post. One below the other would be counted with it (C-6), so ids are escaped.
fn key(stat: Stat, post: &str) -> DataKey {
    DataKey::new(&format!("{}/{}", stat.path(), escape(post)))
}
