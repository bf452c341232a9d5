//! Client requests to a node, recorded in its trace if it has one.

use std::io;
use std::sync::Arc;

use concord_systems::counter::{DataKey, Direction, MAX_AMOUNT};
use concord_systems::stats::{Op, Returns};
use serde_json::{Value, json};
use thiserror::Error;

use super::NodeCounter;
use super::posts::{PostError, Posts};
use super::recorder::Recorder;
use crate::counter::archive::{ExtraWrite, Store};
use crate::counter::commit::CommitError;
use crate::counter::failure::CallError;
use crate::counter::shared::Durability;
use crate::counter::writer::SharedWriter;

/// An error from a request to a node.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    #[error(transparent)]
    Commit(#[from] CommitError),
    #[error(transparent)]
    Call(#[from] CallError),
    /// The request could not be recorded in the trace.
    #[error(
        "the trace cannot be written: {0}; restart and read to find out whether the request was applied"
    )]
    Trace(#[from] io::Error),
    /// The amount is above [`MAX_AMOUNT`].
    #[error("amount {0} is above the maximum of {MAX_AMOUNT}; nothing was changed")]
    Amount(u64),
}

/// A handle for one thread to count and read. With [`Durability::EachIncrement`](crate::Durability), counting waits for
/// a commit. To let several requests share one commit, [stage](Requests::stage) them and then [flush](Requests::flush).
#[derive(Debug)]
pub struct Requests {
    pub(super) writer: SharedWriter<Store>,
    pub(super) recorded: TracedCounter,
    /// Whether a staged request must be committed before it is acknowledged.
    pub(super) needs_commit: bool,
}

impl Requests {
    /// Increments a counter by one (CTR-8).
    ///
    /// # Errors
    /// If the increment is counted but not known to be durable, or the trace cannot be written.
    pub fn increment(&mut self, key: &str) -> Result<(), RequestError> {
        self.recorded.request(
            "increment",
            || json!({ "key": key }),
            || self.writer.increment(key),
        )
    }

    /// Decrements a counter by one (CTR-8).
    ///
    /// # Errors
    /// As [`Requests::increment`].
    pub fn decrement(&mut self, key: &str) -> Result<(), RequestError> {
        self.recorded.request(
            "decrement",
            || json!({ "key": key }),
            || self.writer.decrement(key),
        )
    }

    /// Returns once everything that was counted is durable.
    ///
    /// # Errors
    /// As [`Requests::increment`].
    pub fn commit(&self) -> Result<(), RequestError> {
        self.recorded.commit()
    }

    /// Adds `amount` to one direction of a counter, without waiting for a commit. Reads see it at once. Call
    /// [`Requests::flush`] before acknowledging it.
    ///
    /// # Errors
    /// If the amount is above [`MAX_AMOUNT`], or the trace cannot be written.
    pub fn stage(
        &mut self,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<(), RequestError> {
        if amount > MAX_AMOUNT {
            return Err(RequestError::Amount(amount));
        }
        self.needs_commit |= self.recorded.counter.durability == Durability::EachIncrement;
        if amount != 1 {
            return self.recorded.stage(direction, key, amount, None);
        }
        self.recorded.count(direction, key, 1, || match direction {
            Direction::Incr => self.writer.writer.increment(key),
            Direction::Decr => self.writer.writer.decrement(key),
        })
    }

    /// Like [`Posts::act`], without waiting for the commit. Call [`Requests::flush`] before acknowledging it.
    ///
    /// # Errors
    /// As [`Posts::act`].
    pub fn stage_action(
        &mut self,
        posts: &Posts,
        op: Op<Arc<str>>,
    ) -> Result<Returns<Arc<str>>, PostError> {
        self.needs_commit = true;
        posts.stage(op)
    }

    /// Returns once all staged requests are as durable as the node's [`Durability`] promises.
    ///
    /// # Errors
    /// As [`Requests::increment`].
    pub fn flush(&mut self) -> Result<(), RequestError> {
        if self.needs_commit {
            self.commit()?;
            self.needs_commit = false;
        }
        Ok(())
    }

    /// Returns the value of a counter (CTR-9).
    ///
    /// # Errors
    /// If the database cannot be read, or the trace cannot be written.
    pub fn read(&self, key: &str) -> Result<u64, RequestError> {
        self.recorded.read(key)
    }
}

/// A counter, and the trace of its node if there is one.
#[derive(Clone, Debug)]
pub(super) struct TracedCounter {
    pub(super) counter: Arc<NodeCounter>,
    pub(super) trace: Option<Arc<Recorder>>,
}

impl TracedCounter {
    /// Runs a request that has no return value, and records it in the trace, if there is one.
    fn request<E>(
        &self,
        op: &str,
        args: impl FnOnce() -> Value,
        run: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), RequestError>
    where
        RequestError: From<E>,
    {
        match &self.trace {
            Some(trace) => Ok(trace.request(op, args(), run)??),
            None => Ok(run()?),
        }
    }

    /// Runs `count`, and traces it as an increment or decrement that becomes durable only at a later commit.
    fn count(
        &self,
        direction: Direction,
        key: &str,
        amount: u64,
        count: impl FnOnce(),
    ) -> Result<(), RequestError> {
        let op = match direction {
            Direction::Incr => "increment",
            Direction::Decr => "decrement",
        };
        let args = || json!({"key": key, "by": amount, "deferred": true});
        self.request(op, args, || {
            count();
            Ok::<_, RequestError>(())
        })
    }

    /// Adds `amount` to a counter without committing, and queues `write` to become durable in the same commit.
    pub(super) fn stage(
        &self,
        direction: Direction,
        key: &str,
        amount: u64,
        write: Option<ExtraWrite>,
    ) -> Result<(), RequestError> {
        let count = ((direction, DataKey::new(key)), amount);
        self.count(direction, key, amount, || {
            self.counter.locked().stage(Some(count), write)
        })
    }

    pub(super) fn commit(&self) -> Result<(), RequestError> {
        self.request("commit", || json!({}), || self.counter.commit())
    }

    pub(super) fn read(&self, key: &str) -> Result<u64, RequestError> {
        match &self.trace {
            Some(trace) => Ok(trace.read(key, || self.counter.try_read(key))??),
            None => Ok(self.counter.try_read(key)?),
        }
    }
}
