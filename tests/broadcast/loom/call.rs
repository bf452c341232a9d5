//! The core's calls as the shell sees them under loom: unchanged, unless a test seeds a [`Bug`] between their steps.
//!
//! The bugs show that the tests can fail. They live here so that neither the core nor the shell needs a switch.

use std::cell::Cell;
use std::mem;

use concord_broadcast::call as real;
pub use concord_broadcast::call::{Choice, Choices, Progress, Reason};
use concord_broadcast::call::{NextStep, ReceiveStep};
use concord_broadcast::{Channel, Dequeued, Receipt, Stop};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Bug {
    /// A Receive that finds the queue full releases the mutex before it makes room.
    UnlocksEarly,
    /// A Receive that has found the queue full drops a message even if there is room by then (B-3).
    DropsWithRoom,
    /// A Receive that finds the queue full discards its own message (B-H2).
    DiscardsNewest,
    /// A Receive that has found the queue full waits for a message to drop (B-H4).
    RemovalBlocks,
    /// A Next closes the queue while a Receive holds the mutex (B-H3, B-H5).
    ClosesUnlocked,
    /// A Next that has closed the queue reports the end, even if a message is left.
    EndsEarly,
    /// A Next that has waited once waits again without looking at the queue.
    WaitsUnchecked,
    /// A Broadcast holds the lock while it publishes (B-H6).
    PublishesLocked,
}

thread_local! {
    /// Thread-local, because loom runs all threads of a case on one OS thread.
    static SEEDED: Cell<Option<Bug>> = const { Cell::new(None) };
}

impl Bug {
    /// Runs `test` with this bug.
    pub(super) fn seeded<T>(self, test: impl FnOnce() -> T) -> T {
        struct Restore;
        impl Drop for Restore {
            fn drop(&mut self) {
                SEEDED.set(None);
            }
        }
        SEEDED.set(Some(self));
        let _restore = Restore;
        test()
    }

    pub(super) fn is_seeded(self) -> bool {
        SEEDED.get() == Some(self)
    }
}

pub struct Receive<M> {
    call: real::Receive<M>,
    /// Whether a bug has dropped a message behind the back of the real call.
    has_dropped: bool,
}

impl<M> Receive<M> {
    pub const fn new(message: M) -> Self {
        Self {
            call: real::Receive::new(message),
            has_dropped: false,
        }
    }

    pub fn run_through(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
        removed: &mut Option<M>,
    ) -> Progress<M, Receipt> {
        self.call.run_through(channel, choose, removed)
    }

    pub fn advance(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Receipt> {
        match (SEEDED.get(), self.call.at()) {
            (Some(Bug::UnlocksEarly), ReceiveStep::Remove) => channel.unlock(),
            (Some(Bug::DropsWithRoom), ReceiveStep::Remove) if !self.has_dropped => {
                if let Some(oldest) = channel.remove_oldest() {
                    self.has_dropped = true;
                    return Progress::Removed(oldest);
                }
            }
            (Some(Bug::DiscardsNewest), ReceiveStep::Remove) => {
                channel.unlock();
                return Progress::Done(Receipt::Rejected);
            }
            (Some(Bug::RemovalBlocks), ReceiveStep::Remove) if channel.is_empty() => {
                return Progress::Blocked;
            }
            _ => {}
        }
        match self.call.advance(channel, choose) {
            Progress::Done(_) if self.has_dropped => Progress::Done(Receipt::DroppedOldest),
            progress => progress,
        }
    }
}

pub struct Next {
    call: real::Next,
    has_waited: bool,
}

impl Next {
    pub const fn new() -> Self {
        Self {
            call: real::Next::new(),
            has_waited: false,
        }
    }

    pub fn wake(&mut self) {
        self.has_waited = self.call.is_parked();
        self.call.wake();
    }

    pub fn choices<M>(&self, channel: &Channel<M>, caller: Option<Reason>) -> Choices {
        self.call.choices(channel, caller)
    }

    pub fn advance<M>(
        &mut self,
        channel: &mut Channel<M>,
        caller: Option<Reason>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Result<Dequeued<M>, Stop>> {
        match (SEEDED.get(), self.call.at()) {
            (Some(Bug::ClosesUnlocked), NextStep::Lock) => channel.unlock(),
            (Some(Bug::EndsEarly), NextStep::Unlock) => {
                channel.unlock();
                return Progress::Done(Err(Stop::Ended));
            }
            (Some(Bug::WaitsUnchecked), _) if mem::take(&mut self.has_waited) => {
                return Progress::Parked;
            }
            _ => {}
        }
        self.call.advance(channel, caller, choose)
    }
}
