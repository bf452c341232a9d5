//! Client requests to a node, recorded in its trace if it has one.

use std::io;
use std::sync::{Arc, MutexGuard};

use concord_counter::keys::saturate;
use concord_counter::process::{self, Cursor, Page, Process, Staging};
use concord_counter::transfer::Action;
use concord_counter::{DataKey, Direction, KeyError, MAX_AMOUNT};
use concord_stats::{Op, Returns};
use serde_json::json;
use thiserror::Error;

use super::posts::{PostError, Posts};
use super::recorder::Recorder;
use crate::counter::commit::CommitError;
use crate::counter::engine::Engine;
use crate::counter::failure::CallError;
use crate::counter::shared::{Durability, SharedCounter};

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

impl From<KeyError> for RequestError {
    fn from(error: KeyError) -> Self {
        Self::Call(error.into())
    }
}

impl From<process::Error<crate::error::Error>> for RequestError {
    fn from(error: process::Error<crate::error::Error>) -> Self {
        Self::Call(error.into())
    }
}

/// A handle for one thread to count and read. With [`Durability::EachIncrement`](crate::Durability), counting waits for
/// a commit. To let several requests share one commit, [stage](Requests::stage) them and then [flush](Requests::flush).
///
/// Requests use the node's [cache](super::Options::cache), so neither their cost nor the node's memory grows with the
/// number of keys. A key must be [in normal form](DataKey::parse), or its request fails with [`CallError::Key`].
#[derive(Debug)]
pub struct Requests {
    pub(super) recorded: TracedCounter,
    /// Whether a staged request must be committed before it is acknowledged.
    pub(super) needs_commit: bool,
    /// Whether a count was staged since the last successful flush.
    pub(super) has_staged: bool,
}

impl Requests {
    /// Increments a counter by one (CTR-8).
    ///
    /// # Errors
    /// [`RequestError::Call`] if the counter has stopped or the count would overflow; nothing is counted then. Also if
    /// the increment is counted but not known to be durable, or the trace cannot be written.
    pub fn increment(&mut self, key: &str) -> Result<(), RequestError> {
        self.count(Direction::Incr, key)
    }

    /// Decrements a counter by one (CTR-8).
    ///
    /// # Errors
    /// As [`Requests::increment`].
    pub fn decrement(&mut self, key: &str) -> Result<(), RequestError> {
        self.count(Direction::Decr, key)
    }

    /// Counts one, and returns once that is as durable as the counter promises.
    fn count(&mut self, direction: Direction, key: &str) -> Result<(), RequestError> {
        let counter = &self.recorded.counter;
        let count = || {
            counter.stage(direction, key, 1)?;
            if counter.durability == Durability::EachIncrement {
                counter.commit()?;
            }
            Ok(())
        };
        let Some(trace) = &self.recorded.trace else {
            return count();
        };
        let admit = || counter.admit(direction, key, 1);
        trace.request(op_name(direction), json!({ "key": key }), admit, count)?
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
    /// If the amount is above [`MAX_AMOUNT`] or would overflow, the counter has stopped, or the trace cannot be
    /// written.
    pub fn stage(
        &mut self,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<(), RequestError> {
        self.recorded.stage(direction, key, amount)?;
        self.note_staged();
        Ok(())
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

    /// Returns once all staged requests are as durable as the node's [`Durability`] promises. Under every setting,
    /// they then survive a crash of the process.
    ///
    /// # Errors
    /// If a commit fails, or the counter has stopped before the staged requests were durable. Also if the trace cannot
    /// be written.
    pub fn flush(&mut self) -> Result<(), RequestError> {
        if self.needs_commit {
            self.commit()?;
        } else if self.has_staged {
            self.recorded.counter.write_staged()?;
        }
        self.needs_commit = false;
        self.has_staged = false;
        Ok(())
    }

    /// Returns the value of a counter (CTR-9).
    ///
    /// # Errors
    /// If the database cannot be read, or the trace cannot be written.
    pub fn read(&self, key: &str) -> Result<u64, RequestError> {
        self.recorded.read(key)
    }

    /// Like [`Requests::read`], but returns the signed value, or `None` for a counter without counts.
    ///
    /// # Errors
    /// As [`Requests::read`].
    pub fn get(&self, key: &str) -> Result<Option<i128>, RequestError> {
        self.recorded.get(key)
    }

    /// Like [`Requests::stage`], and returns the counter's new signed value. Changes nothing if a repair keeps it
    /// unknown.
    ///
    /// # Errors
    /// As [`Requests::stage`] and [`Requests::read`].
    pub fn stage_and_read(
        &mut self,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<i128, RequestError> {
        self.recorded.counter.ensure_readable(key)?;
        let sums = self.recorded.stage(direction, key, amount)?;
        self.note_staged();
        match sums {
            // This is the path of a Redis client, so it looks the key up only once.
            Some(sums) => Ok(difference(sums)),
            None => Ok(self.get(key)?.unwrap_or(0)),
        }
    }

    /// Takes back an amount that was staged in the [transaction](SharedCounter::atomically) in progress.
    ///
    /// # Panics
    /// If the amount was not staged, or a handle, a writer or a reader has used the key, since their counts only grow.
    pub fn unstage(&mut self, direction: Direction, key: &str, amount: u64) {
        let staging = &self.recorded.counter.staging;
        assert!(staging.is_in_transaction() && !staging.is_live(key));
        // A staged counter is never evicted, but an amount of 0 stages none.
        if let Some(cached) = staging.cache().get(key) {
            cached.unstage(direction, amount);
        }
    }

    /// Returns the position of the next request in the trace, or 0 without a trace.
    ///
    /// # Errors
    /// If the trace cannot be used.
    pub fn trace_position(&self) -> Result<u64, RequestError> {
        match &self.recorded.trace {
            Some(trace) => Ok(trace.position()?),
            None => Ok(0),
        }
    }

    /// Removes the requests of a transaction that is rolled back from the trace. `position` must have been taken during
    /// that transaction, so that no merge follows it.
    ///
    /// # Errors
    /// If the trace cannot be written.
    pub fn truncate_trace(&self, position: u64) -> Result<(), RequestError> {
        match &self.recorded.trace {
            Some(trace) => Ok(trace.truncate(position)?),
            None => Ok(()),
        }
    }

    fn note_staged(&mut self) {
        self.needs_commit |= self.recorded.counter.durability == Durability::EachIncrement;
        self.has_staged = true;
    }

    /// Returns a page of the node's counters.
    ///
    /// # Errors
    /// If the node is repairing, or the database fails or has failed before.
    pub fn list(&self, cursor: &Cursor, count: usize) -> Result<Page, RequestError> {
        Ok(self.engine_with_all_keys()?.list(cursor, count)?)
    }

    /// Returns the number of counters that have counts.
    ///
    /// # Errors
    /// As [`Requests::list`].
    pub fn count_counters(&self) -> Result<u64, RequestError> {
        Ok(self
            .engine_with_all_keys()?
            .staging
            .cache()
            .total_counters())
    }

    /// Returns whether a request for this many keys may read the disk, and the cache could keep all of them.
    pub fn should_prefetch(&self, keys: usize) -> bool {
        let cache = self.recorded.counter.staging.cache();
        !cache.has_all() && keys < cache.positions().len()
    }

    /// Loads a counter into the cache. One without counts gets a place only if `will_count` is set.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn prefetch(&self, key: &str, will_count: bool) -> Result<(), RequestError> {
        let counter = &self.recorded.counter;
        let is_cached = counter.staging.cache().get(key).is_some();
        if is_cached {
            return Ok(());
        }
        if will_count {
            // A read would give no place to a counter without counts, so this adds zero instead.
            Process::count(&**counter, Direction::Incr, key, 0)?;
        } else {
            counter.locked().sums(&DataKey::parse(key)?)?;
        }
        Ok(())
    }

    /// Locks the engine, once it knows every key.
    fn engine_with_all_keys(&self) -> Result<MutexGuard<'_, Engine>, RequestError> {
        let counter = &self.recorded.counter;
        if !counter.staging.is_in_transaction() {
            match counter.staging.used_live() {
                Some(_) => self.commit()?,
                None => counter.write_staged()?,
            }
        }
        let engine = counter.locked();
        if engine.replica.is_repairing() {
            return Err(CallError::Repairing.into());
        }
        Ok(engine)
    }
}

/// A guard that ends a transaction, even if it panics.
struct Transaction<'a> {
    staging: &'a Staging,
    is_complete: bool,
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        self.staging.end_transaction(self.is_complete);
    }
}

impl SharedCounter {
    /// Runs a transaction: no merge happens during `run`, and the counts that it stages reach the log in one record.
    ///
    /// A commit during `run` leaves all staged counts to the next one. No thread may therefore acknowledge a count
    /// meanwhile. If `run` returns `false` or panics, the counter stops, so that no part of the transaction is written.
    pub fn atomically(&self, run: &mut dyn FnMut() -> bool) {
        let _exclusive = self.signals.lock(&self.signals.transaction);
        self.staging.begin_transaction();
        let mut transaction = Transaction {
            staging: &self.staging,
            is_complete: false,
        };
        transaction.is_complete = run();
    }

    /// Adds an amount to a counter for the next commit. Returns the new sums if the cache alone knows them.
    #[inline(always)]
    fn stage(
        &self,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<Option<[u128; 2]>, RequestError> {
        let receipt = Process::count(self, direction, key, amount)?;
        if receipt.needs_commit {
            self.write_staged()?;
        }
        Ok(receipt.sums)
    }

    /// Fails if [`Self::stage`] would refuse this count. A trace must know that before it records the request, because a
    /// recorded request that fails ends the trace.
    fn admit(&self, direction: Direction, key: &str, amount: u64) -> Result<(), RequestError> {
        let key = DataKey::parse(key)?;
        // Without an alert nothing is refused, and the lock could wait for the disk.
        if self.staging.alerts.has_any() {
            self.locked().admit(direction, &key, amount)?;
        }
        Ok(())
    }

    /// Returns the signed value of a counter, or `None` if it has no counts. Unlike `try_read`, it does not pin the key
    /// in memory.
    #[inline(always)]
    fn get(&self, key: &str) -> Result<Option<i128>, RequestError> {
        self.ensure_readable(key)?;
        if self.staging.is_live(key) {
            let reader = self.know(key)?;
            let value = reader.difference();
            return Ok((value != 0 || reader.sum(Direction::Decr) > 0).then_some(value));
        }
        let sums = match self.staging.try_read(key) {
            Some(sums) => sums,
            None => self.locked().sums(&DataKey::parse(key)?)?,
        };
        Ok((sums != [0; 2]).then(|| difference(sums)))
    }
}

/// A counter, and the trace of its node if there is one.
#[derive(Clone, Debug)]
pub(super) struct TracedCounter {
    pub(super) counter: Arc<SharedCounter>,
    pub(super) trace: Option<Arc<Recorder>>,
}

impl TracedCounter {
    /// Stages a count, and traces it as one that becomes durable only at a later commit. Returns the new sums if they
    /// can replace a read, which a trace would have to record.
    #[inline(always)]
    pub(super) fn stage(
        &self,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<Option<[u128; 2]>, RequestError> {
        if amount > MAX_AMOUNT {
            return Err(RequestError::Amount(amount));
        }
        let Some(trace) = &self.trace else {
            return self.counter.stage(direction, key, amount);
        };
        std::hint::cold_path();
        let args = json!({"key": key, "by": amount, "deferred": true});
        let admit = || self.counter.admit(direction, key, amount);
        let stage = || self.counter.stage(direction, key, amount).map(drop);
        trace.request(op_name(direction), args, admit, stage)??;
        Ok(None)
    }

    /// Adds or removes an action, and traces its entries as a merge. Returns `false` if there was nothing to remove.
    pub(super) fn act(&self, action: &Action, direction: Direction) -> Result<bool, RequestError> {
        let mut has_changed = false;
        let _between_transactions = self.counter.signals.exclude_transactions();
        Recorder::merge(self.trace.as_deref(), || {
            let mut engine = self.counter.locked();
            if direction == Direction::Decr {
                admit_removal(&engine, action)?;
            }
            let changed = engine.act(action, direction)?;
            drop(engine);
            has_changed = !changed.is_empty();
            // A replay expects every recorded merge to survive a crash.
            if self.trace.is_some() && has_changed {
                self.counter.sync_log()?;
            }
            Ok::<_, CallError>(changed)
        })?;
        Ok(has_changed)
    }

    /// Returns whether an action has been taken back. A node that has yet to catch up cannot tell, because it may have
    /// started from a backup that lacks a later addition.
    pub(super) fn is_taken_back(&self, action: &Action) -> Result<bool, RequestError> {
        let engine = self.counter.locked();
        Ok(has_caught_up(&engine) && engine.check(action.is_taken_back(&engine.storage))?)
    }

    pub(super) fn commit(&self) -> Result<(), RequestError> {
        let commit = || Ok(self.counter.commit()?);
        match &self.trace {
            Some(trace) => trace.request("commit", json!({}), || Ok(()), commit)?,
            None => commit(),
        }
    }

    pub(super) fn read(&self, key: &str) -> Result<u64, RequestError> {
        Ok(clamped(self.get(key)?))
    }

    #[inline(always)]
    fn get(&self, key: &str) -> Result<Option<i128>, RequestError> {
        match &self.trace {
            Some(trace) => trace.read(key, || self.counter.get(key))?,
            None => self.counter.get(key),
        }
    }
}

/// Returns whether the node has been complete since its start.
fn has_caught_up(engine: &Engine) -> bool {
    engine.has_caught_up || engine.replica.is_complete()
}

/// Fails if a removal could miss a lost tag, or take back an action that only an outdated backup still has.
fn admit_removal(engine: &Engine, action: &Action) -> Result<(), CallError> {
    if engine.replica.refuses_removal(action) {
        return Err(CallError::Repairing);
    }
    if !has_caught_up(engine) && engine.check(action.may_be_outdated(&engine.storage))? {
        return Err(CallError::CatchingUp);
    }
    Ok(())
}

#[inline]
fn difference([incr, decr]: [u128; 2]) -> i128 {
    incr.cast_signed() - decr.cast_signed()
}

/// Returns the result of `read` for a counter with this signed value, or without counts (CTR-9).
#[inline]
pub(super) fn clamped(value: Option<i128>) -> u64 {
    saturate(value.unwrap_or(0).max(0).cast_unsigned())
}

fn op_name(direction: Direction) -> &'static str {
    match direction {
        Direction::Incr => "increment",
        Direction::Decr => "decrement",
    }
}
