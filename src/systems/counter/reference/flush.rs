//! Grouped commits: increments and decrements (*bumps*) raise totals in memory, and a flush makes all of them durable
//! together.
//!
//! Bumps that a completed flush covers survive a crash, and the entries equal those of writing each bump separately. A
//! failed or interrupted flush loses only in-memory counts. A flush writes absolute totals as one group of puts with
//! one sync. Only then is it announced, and only then do the waiting calls return. The driver decides when to flush.
//! Models: `counter/grouped`, `counter/deferred`.

use super::faulty;
use super::message::{CallId, Failure, Output};
use super::state::{Flush, Pending, State, Writer};
use super::step::returned;
use super::strategy::{Acknowledged, Commit, FlushedTotal};
use crate::{Direction, Space};

/// The direction and counter name that identify one of this generation's sub-counters.
type SubCounter<S> = (Direction, <S as Space>::DataKey);

impl<S: Space> State<S> {
    /// Returns this generation's total of a counter, flushed or not. O(log n).
    pub fn counted(&self, direction: Direction, key: &S::DataKey) -> u64 {
        let counted = self.counted.get(&(direction, key.clone())).copied();
        counted.unwrap_or_else(|| self.total(direction, key))
    }

    /// Returns this generation's durable total of a counter, as of the last completed flush. O(log n).
    pub fn flushed(&self, direction: Direction, key: &S::DataKey) -> u64 {
        self.total(direction, key)
    }

    /// Returns whether any count is not yet covered by a completed flush.
    pub fn has_unflushed(&self) -> bool {
        !self.counted.is_empty()
    }

    /// Returns whether a flush is writing. New counts are then left to the next flush.
    pub fn is_flushing(&self) -> bool {
        self.flush_under_way().is_some()
    }

    /// Returns the calls that wait for the flush in progress, and those that wait for the next one.
    pub fn flush_callers(&self) -> [&[CallId]; 2] {
        let flush = self.flush_under_way();
        let now = flush.map_or(&[][..], |flush| &flush.callers);
        [now, &self.callers]
    }

    /// Returns the value of a counter, including unflushed counts. It equals [`State::value`] unless commits are
    /// grouped.
    ///
    /// # Errors
    /// As [`State::value`].
    pub fn live_value(&self, key: &S::DataKey) -> Result<u64, Failure> {
        let [incr, decr] = [Direction::Incr, Direction::Decr].map(|direction| {
            let sum = self.sum(direction, key);
            sum.wrapping_add(self.unwritten(direction, key))
        });
        self.difference(key, incr, decr)
    }

    /// Returns the sum of one direction of a counter, including unflushed counts. Unlike [`State::sum`], it does not
    /// wrap (CTR-30).
    pub fn exact_sum(&self, direction: Direction, key: &S::DataKey) -> u128 {
        let stored = self.exact_sum_of_first(direction, key, usize::MAX);
        if self.strategies.commit == Commit::EachBump {
            return stored;
        }
        let counted = u128::from(self.counted(direction, key));
        (stored + counted).saturating_sub(self.written(direction, key).into())
    }

    /// Returns the difference of a counter's [exact sums](State::exact_sum), clamped to the range of `u64` (CTR-30).
    pub fn exact_value(&self, key: &S::DataKey) -> u64 {
        let incr = self.exact_sum(Direction::Incr, key);
        crate::saturate(incr.saturating_sub(self.exact_sum(Direction::Decr, key)))
    }

    /// Returns the counted total minus this generation's stored entry, modulo 2^64.
    fn unwritten(&self, direction: Direction, key: &S::DataKey) -> u64 {
        if self.strategies.commit == Commit::EachBump {
            return 0;
        }
        let written = self.written(direction, key);
        self.counted(direction, key).wrapping_sub(written)
    }

    fn flush_under_way(&self) -> Option<&Flush<S>> {
        match &self.holder {
            Some(Writer {
                write: Pending::Flush(flush),
                ..
            }) => Some(flush),
            _ => None,
        }
    }

    pub(super) fn count_bump(
        &mut self,
        call: CallId,
        own: SubCounter<S>,
        acknowledged: Acknowledged,
        outputs: &mut Vec<Output<S>>,
    ) {
        if self.closed {
            return outputs.push(returned(call, Err(Failure::Closed)));
        }
        let total = self.counted(own.0, &own.1).wrapping_add(1);
        self.counted.insert(own, total);
        match acknowledged {
            Acknowledged::Counted => outputs.push(returned(call, Ok(None))),
            Acknowledged::Flushed => self.callers.push(call),
            Acknowledged::AnyFlush => faulty::join_any_flush(self, call),
        }
    }

    pub(super) fn count(&mut self, own: SubCounter<S>, total: u64) {
        assert_ne!(
            self.strategies.commit,
            Commit::EachBump,
            "totals are counted outside only where commits are grouped"
        );
        // Compared as serial numbers (RFC 1982), since a total wraps.
        let ahead = total
            .wrapping_sub(self.counted(own.0, &own.1))
            .cast_signed();
        if ahead > 0 && !self.closed {
            self.counted.insert(own, total);
        }
    }

    pub(super) fn flush(&mut self, call: CallId, outputs: &mut Vec<Output<S>>) {
        if self.closed {
            return outputs.push(returned(call, Err(Failure::Closed)));
        }
        self.callers.push(call);
        let is_flush = |writer: &Writer<S>| matches!(writer.write, Pending::Flush(_));
        if !self.waiting.iter().any(is_flush) {
            let write = Pending::Flush(Flush {
                totals: Vec::new(),
                callers: Vec::new(),
            });
            self.enqueue(Writer { call, write }, outputs);
        }
    }

    /// Begins a flush that has just acquired the write mutex, covering all current counts and waiting calls. Returns
    /// the keys and values to write, if any.
    pub(super) fn begin(&mut self, flush: &mut Flush<S>) -> Option<Vec<(S::Key, S::Value)>> {
        flush.callers = std::mem::take(&mut self.callers);
        let counted = self.counted.iter();
        flush.totals = counted.map(|(own, total)| (own.clone(), *total)).collect();
        let mut writes = Vec::with_capacity(flush.totals.len());
        for ((direction, key), counted) in &flush.totals {
            self.events += 1;
            let total = match self.strategies.flushed {
                FlushedTotal::Counted => *counted,
                _ => faulty::flushed(self, *direction, key, *counted),
            };
            writes.push((self.own_key(*direction, key), S::encode(total)));
        }
        (!writes.is_empty()).then_some(writes)
    }

    /// Records that a flush is durable. Counts made during it remain unflushed.
    pub(super) fn flushed_now(&mut self, flush: &Flush<S>) {
        for (own, total) in &flush.totals {
            if self.counted.get(own) == Some(total) {
                self.counted.remove(own);
            }
            self.totals.insert(own.clone(), *total);
        }
    }
}

impl<S: Space> Pending<S> {
    /// Outputs `result` to every call that waits for this write: all callers of a flush, or otherwise `call`.
    pub(super) fn end(
        &self,
        call: CallId,
        result: Result<Option<u64>, Failure>,
        outputs: &mut Vec<Output<S>>,
    ) {
        match self {
            Self::Flush(flush) => {
                let callers = flush.callers.iter();
                outputs.extend(callers.map(|call| returned(*call, result)));
            }
            Self::Bump { .. } | Self::Raw { .. } => outputs.push(returned(call, result)),
        }
    }
}
