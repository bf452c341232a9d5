//! The state that threads share: the queue, its flags and its counts.

use std::collections::VecDeque;
use std::mem;
use std::num::NonZeroU64;

use serde::Serialize;

use super::message::{Abort, Choice, Counts, Dequeued, Receipt};

/// A bounded queue that behaves like a Go channel, with a mutex and a cancellable parent context (BRC-2). Each method
/// is one atomic operation; calls ([`Receive`](crate::call::Receive), [`Next`](crate::call::Next)) are sequences of them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Channel<M> {
    /// The maximum number of pending messages; at least one.
    capacity: u64,
    /// The pending messages, oldest first; never more than `capacity` (BRC-S2).
    pending: VecDeque<M>,
    /// Whether the queue is closed. Never reset (BRC-S8), and set only after `cancelled` (BRC-S10).
    closed: bool,
    /// Whether the broadcaster's parent context is cancelled. Never reset.
    cancelled: bool,
    /// Whether some call holds the mutex.
    locked: bool,
    counts: Counts,
    /// The number of dropped messages that have been reported to consumers.
    told: u64,
    /// The losses of the transport that have not been reported, oldest first; at most one more than `capacity`.
    #[serde(skip_serializing_if = "VecDeque::is_empty")]
    gaps: VecDeque<Gap>,
}

/// Messages that the transport has lost at one place of the stream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
struct Gap {
    /// The number of messages that were appended before the loss.
    after: u64,
    lost: u64,
}

/// A set of ready cases, of which a call takes one, as in Go's `select`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct Choices(u8);

impl Choices {
    /// All `select` cases, in the order of [`Choices::iter`].
    const ALL: [Choice; 5] = [
        Choice::Queue,
        Choice::Reject,
        Choice::Data,
        Choice::Caller,
        Choice::Parent,
    ];

    /// Returns the set with `choice` added if `possible` is true.
    #[must_use]
    pub const fn with(self, choice: Choice, possible: bool) -> Self {
        Self(self.0 | ((possible as u8) << choice as u8))
    }

    /// Returns whether `choice` is among the ready cases.
    pub const fn contains(self, choice: Choice) -> bool {
        self.0 & (1 << choice as u8) != 0
    }

    /// Returns whether no case is ready.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the ready cases.
    pub fn iter(self) -> impl Iterator<Item = Choice> {
        let all = Self::ALL.into_iter();
        all.filter(move |choice| self.contains(*choice))
    }

    /// Returns the ready case, if there is exactly one.
    pub fn only(self) -> Option<Choice> {
        let mut choices = self.iter();
        choices.next().filter(|_| choices.next().is_none())
    }
}

impl<M> Channel<M> {
    /// Creates an empty, open channel, without allocating.
    pub const fn with_capacity(capacity: NonZeroU64) -> Self {
        Self {
            capacity: capacity.get(),
            pending: VecDeque::new(),
            closed: false,
            cancelled: false,
            locked: false,
            counts: Counts {
                received: 0,
                returned: 0,
                dropped: 0,
                rejected: 0,
            },
            told: 0,
            gaps: VecDeque::new(),
        }
    }

    /// Returns the messages not yet taken, oldest first.
    pub fn pending(&self) -> impl ExactSizeIterator<Item = &M> {
        self.pending.iter()
    }

    /// Returns the number of pending messages.
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    /// Returns whether no message is pending.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the maximum number of pending messages (BRC-S2).
    pub const fn capacity(&self) -> u64 {
        self.capacity
    }

    /// Returns whether the queue was closed (BRC-7).
    pub const fn is_closed(&self) -> bool {
        self.closed
    }

    /// Returns whether the parent context was cancelled.
    pub const fn is_cancelled(&self) -> bool {
        self.cancelled
    }

    /// Returns whether any call holds the mutex.
    pub const fn is_locked(&self) -> bool {
        self.locked
    }

    /// Returns the message counts so far.
    pub const fn counts(&self) -> Counts {
        self.counts
    }

    /// Cancels the parent context (step X of the spec). Every parked Next call must then be woken.
    pub fn cancel(&mut self) {
        self.cancelled = true;
    }

    /// Records that the transport has lost `count` messages (BRC-10). They count as missed before the next message that
    /// is appended.
    pub fn record_loss(&mut self, count: u64) {
        // Joining the gaps before the oldest message bounds their number while no consumer takes any.
        let departed = self.departed();
        let lost = self.take_gaps_before(departed + 1);
        if lost > 0 {
            let after = departed;
            self.gaps.push_front(Gap { after, lost });
        }
        let after = departed + self.pending.len() as u64;
        match self.gaps.back_mut() {
            Some(gap) if gap.after == after => gap.lost = gap.lost.saturating_add(count),
            _ => self.gaps.push_back(Gap { after, lost: count }),
        }
    }

    /// Returns the number of messages that have left the queue.
    const fn departed(&self) -> u64 {
        self.counts.returned + self.counts.dropped
    }

    /// Removes the gaps before the message with this number, counted from 1, and returns their sum.
    #[cold]
    fn take_gaps_before(&mut self, number: u64) -> u64 {
        let count = self.gaps.partition_point(|gap| gap.after < number);
        let gaps = self.gaps.drain(..count);
        gaps.fold(0, |sum, gap| sum.saturating_add(gap.lost))
    }

    /// Takes the mutex if it is free.
    pub fn try_lock(&mut self) -> bool {
        !mem::replace(&mut self.locked, true)
    }

    /// Releases the mutex.
    pub fn unlock(&mut self) {
        self.locked = false;
    }

    /// Returns whether an incoming message can take the fast path: the channel is open, not cancelled and unlocked.
    #[inline(always)]
    pub fn is_ordinary(&self) -> bool {
        !self.closed && !self.cancelled && !self.locked
    }

    /// Returns whether the queue is below its capacity.
    pub fn has_room(&self) -> bool {
        (self.pending.len() as u64) < self.capacity
    }

    /// Returns the ready cases for an incoming message: queue or reject (R3).
    pub(super) fn intake(&self) -> Choices {
        let choices = Choices::default().with(Choice::Queue, self.has_room());
        choices.with(Choice::Reject, self.cancelled)
    }

    /// Returns the ready cases for a consumer, apart from its own signal: a message or cancellation (N1).
    pub(super) fn offer(&self) -> Choices {
        let choices = Choices::default().with(Choice::Data, !self.pending.is_empty());
        choices.with(Choice::Parent, self.cancelled)
    }

    pub(super) fn count_received(&mut self) {
        self.counts.received += 1;
    }

    pub(super) fn count_rejected(&mut self) {
        self.counts.rejected += 1;
    }

    pub(super) fn append(&mut self, message: M) -> Result<(), Abort> {
        if self.closed {
            return Err(Abort);
        }
        self.pending.push_back(message);
        Ok(())
    }

    /// Runs a Receive call for each message of `batch`, all in one step, and leaves in `batch` the messages that they
    /// drop or reject. Returns the receipt of the last call, or `None`, and changes nothing, if the mutex is held.
    #[inline]
    pub fn receive_batch(&mut self, batch: &mut Vec<M>) -> Option<Receipt> {
        if self.locked {
            return None;
        }
        let count = batch.len() as u64;
        self.counts.received += count;
        if self.cancelled {
            self.counts.rejected += count;
            return Some(Receipt::Rejected);
        }
        let room = self.capacity - self.pending.len() as u64;
        self.pending.extend(batch.drain(..count.min(room) as usize));
        if batch.is_empty() {
            return Some(Receipt::Queued);
        }
        // The queue is full, so each further message changes places with the oldest.
        for message in batch {
            let oldest = self.remove_oldest().expect("the capacity is not zero");
            self.pending.push_back(mem::replace(message, oldest));
        }
        Some(Receipt::DroppedOldest)
    }

    /// Removes the oldest message, and counts it as dropped (R4).
    pub fn remove_oldest(&mut self) -> Option<M> {
        let oldest = self.pending.pop_front()?;
        self.counts.dropped += 1;
        Some(oldest)
    }

    /// Takes the oldest message, and returns it with the number dropped since the last one was taken.
    #[inline]
    pub fn take(&mut self) -> Option<Dequeued<M>> {
        let message = self.pending.pop_front()?;
        self.counts.returned += 1;
        let missed = self.tell();
        Some(Dequeued { message, missed })
    }

    /// Appends to `batch` the results of up to `limit` calls of [`Channel::take`], and returns their number.
    #[inline]
    pub fn take_batch(&mut self, batch: &mut Vec<Dequeued<M>>, limit: usize) -> usize {
        let count = self.len().min(limit);
        let mut rest = count;
        while rest > 0 && (self.told < self.counts.dropped || !self.gaps.is_empty()) {
            batch.extend(self.take());
            rest -= 1;
        }
        // No drop or loss is left to report, so the other messages move at once.
        self.counts.returned += rest as u64;
        let messages = self.pending.drain(..rest);
        batch.extend(messages.map(|message| Dequeued { message, missed: 0 }));
        count
    }

    /// Returns the number of dropped or lost messages before the one just taken, and marks them as reported.
    fn tell(&mut self) -> u64 {
        let missed = self.counts.dropped - self.told;
        self.told = self.counts.dropped;
        if self.gaps.is_empty() {
            return missed;
        }
        missed.saturating_add(self.take_gaps_before(self.departed()))
    }

    /// Closes the queue, unless it is closed already (N3).
    pub(super) fn close(&mut self) {
        self.closed = true;
    }
}
