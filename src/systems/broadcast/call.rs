//! The broadcaster's calls as sequences of atomic steps (spec section 3). A Receive queues an incoming message in steps
//! R1 to R6, and a Next takes a message in steps N1 to N4.
//!
//! A call is a value owned by the calling thread. [`Receive::advance`] and [`Next::advance`] take one step on the
//! shared [`Channel`], and a driver decides how steps interleave. The model allows every interleaving; the shell yields
//! only where the order can matter.

use serde::{Deserialize, Serialize};

use super::channel::Channel;
pub use super::channel::Choices;
pub use super::message::{Abort, Choice, Reason};
use super::message::{Dequeued, Receipt, Stop};

/// The outcome of one step of a call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Progress<M, T> {
    /// The call has more steps to take.
    More,
    /// A Receive call found the queue full, and will remove the oldest message in its next step (R4).
    Full,
    /// A Receive call removed the oldest message to make room (R4).
    Removed(M),
    /// A message was appended to the queue, so a parked Next call must be woken.
    Appended,
    /// A Next call found nothing to do, and waits until it is woken.
    Parked,
    /// The call must wait for another call; nothing was changed.
    Blocked,
    /// The step must select a ready case, but none or an impossible one was chosen. Nothing was changed.
    Undecided,
    /// The step appended to a closed queue, which aborts the process.
    Aborted(Abort),
    /// The call returns with this result.
    Done(T),
}

/// A call in progress that hands an arriving message to the queue (BRC-5).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Receive<M> {
    /// The message, until it is appended. A discarded one is dropped with the call, because its destructor is user code
    /// and must not run under a shell's lock.
    message: Option<M>,
    at: ReceiveStep,
    receipt: Receipt,
}

/// The next atomic step of a Receive call, which queues an incoming message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReceiveStep {
    /// Acquire the mutex (R1).
    Lock,
    /// Reject the message if the queue is closed (R2).
    TestClosed,
    /// Append the message, reject it, or find the queue full (R3).
    Decide,
    /// Remove the oldest message (R4).
    Remove,
    /// Append the new message after the oldest was removed (R5).
    Append,
    /// Release the mutex and return (R6).
    Unlock,
}

impl<M> Receive<M> {
    /// Starts a call that queues `message`.
    pub const fn new(message: M) -> Self {
        Self {
            message: Some(message),
            at: ReceiveStep::Lock,
            receipt: Receipt::Queued,
        }
    }

    /// Returns the call's next step.
    pub const fn at(&self) -> ReceiveStep {
        self.at
    }

    /// Returns whether the call, which has not returned yet, holds the mutex.
    pub fn holds_mutex(&self) -> bool {
        self.at != ReceiveStep::Lock
    }

    /// Returns the ready `select` cases among which the call's next step chooses; empty if it makes no choice.
    pub fn choices(&self, channel: &Channel<M>) -> Choices {
        match self.at {
            ReceiveStep::Decide => channel.intake(),
            _ => Choices::default(),
        }
    }

    /// Returns whether the next step is blocked.
    pub fn is_blocked(&self, channel: &Channel<M>) -> bool {
        self.at == ReceiveStep::Lock && channel.is_locked()
    }

    /// Takes the call's next atomic step. `choose` selects between queueing and rejecting (R3), and is called only if
    /// at least one is possible.
    #[inline]
    pub fn advance(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Receipt> {
        match self.at {
            ReceiveStep::Lock => self.lock(channel),
            ReceiveStep::TestClosed => self.test_closed(channel),
            ReceiveStep::Decide => self.decide(channel, choose),
            ReceiveStep::Remove => {
                let mut removed = None;
                let progress = self.remove(channel, &mut removed);
                removed.map_or(progress, Progress::Removed)
            }
            ReceiveStep::Append => self.append(channel),
            ReceiveStep::Unlock => self.leave(channel),
        }
    }

    /// Runs the call from its first step (R1) until it returns or cannot go on, as on a full queue. Equivalent to
    /// repeated [`Receive::advance`], but unrolled for speed.
    #[inline(always)]
    pub fn run(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Receipt> {
        let mut progress = self.lock(channel);
        if let Progress::More = progress {
            progress = self.test_closed(channel);
            if self.at == ReceiveStep::Decide {
                progress = self.decide(channel, choose);
            }
        }
        self.leave_if_done(channel, progress)
    }

    /// Continues a call that found the queue full (R4): to its end if there is room by now, otherwise up to the append
    /// (R5). The removed message is written directly to `removed`, since copying a message costs more than queueing it.
    #[inline(always)]
    pub fn run_from_removal(
        &mut self,
        channel: &mut Channel<M>,
        removed: &mut Option<M>,
    ) -> Progress<M, Receipt> {
        match self.remove(channel, removed) {
            Progress::Appended => self.leave(channel),
            stopped => stopped,
        }
    }

    /// Runs a call from its append step (R5) to its end.
    #[inline(always)]
    pub fn run_from_append(&mut self, channel: &mut Channel<M>) -> Progress<M, Receipt> {
        let progress = self.append(channel);
        self.leave_if_done(channel, progress)
    }

    /// Runs the call like [`Receive::run`], but also handles a full queue, without letting other calls interleave.
    #[inline(always)]
    pub fn run_through(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
        removed: &mut Option<M>,
    ) -> Progress<M, Receipt> {
        match self.run(channel, choose) {
            Progress::Full => match self.run_from_removal(channel, removed) {
                Progress::More => self.run_from_append(channel),
                progress => progress,
            },
            progress => progress,
        }
    }

    /// Releases the mutex and ends the call (R6), unless `progress` shows that it cannot finish yet.
    #[inline(always)]
    fn leave_if_done(
        &mut self,
        channel: &mut Channel<M>,
        progress: Progress<M, Receipt>,
    ) -> Progress<M, Receipt> {
        match progress {
            Progress::More | Progress::Appended => self.leave(channel),
            stopped => stopped,
        }
    }

    /// Acquires the mutex (R1).
    #[inline(always)]
    fn lock(&mut self, channel: &mut Channel<M>) -> Progress<M, Receipt> {
        if !channel.try_lock() {
            return Progress::Blocked;
        }
        channel.count_received();
        self.at = ReceiveStep::TestClosed;
        Progress::More
    }

    /// Rejects the message if the queue is closed (R2).
    #[inline(always)]
    fn test_closed(&mut self, channel: &mut Channel<M>) -> Progress<M, Receipt> {
        if channel.is_closed() {
            self.reject(channel);
        } else {
            self.at = ReceiveStep::Decide;
        }
        Progress::More
    }

    /// Releases the mutex and returns (R6).
    #[inline(always)]
    fn leave(&mut self, channel: &mut Channel<M>) -> Progress<M, Receipt> {
        channel.unlock();
        Progress::Done(self.receipt)
    }

    fn reject(&mut self, channel: &mut Channel<M>) {
        channel.count_rejected();
        self.receipt = Receipt::Rejected;
        self.at = ReceiveStep::Unlock;
    }

    /// Appends the message, rejects it, or finds the queue full (R3).
    #[inline(always)]
    fn decide(
        &mut self,
        channel: &mut Channel<M>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Receipt> {
        let cases = channel.intake();
        if cases.is_empty() {
            self.at = ReceiveStep::Remove;
            return Progress::Full;
        }
        match choose(cases).filter(|choice| cases.contains(*choice)) {
            Some(Choice::Queue) => self.append(channel),
            Some(Choice::Reject) => {
                self.reject(channel);
                Progress::More
            }
            _ => Progress::Undecided,
        }
    }

    /// Makes room by removing the oldest message (R4), unless there is room by now.
    #[inline(always)]
    fn remove(
        &mut self,
        channel: &mut Channel<M>,
        removed: &mut Option<M>,
    ) -> Progress<M, Receipt> {
        // A consumer needs no mutex, and may have taken a message since the queue was found full.
        if channel.has_room() {
            return self.append(channel);
        }
        *removed = channel.remove_oldest();
        self.receipt = Receipt::DroppedOldest;
        self.at = ReceiveStep::Append;
        Progress::More
    }

    /// Appends the message to the queue (step R5, or part of R3).
    #[inline(always)]
    fn append(&mut self, channel: &mut Channel<M>) -> Progress<M, Receipt> {
        let message = self.message.take();
        match channel.append(message.expect("a message is appended once")) {
            Err(abort) => Progress::Aborted(abort),
            Ok(()) => {
                self.at = ReceiveStep::Unlock;
                Progress::Appended
            }
        }
    }
}

/// A call in progress that takes the next message from the queue (BRC-6).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Next {
    at: NextStep,
}

/// The next atomic step of a Next call, which takes a message from the queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NextStep {
    /// Select a ready case: a pending message, the caller's signal or cancellation (N1).
    Choose,
    /// Wait until woken (N1).
    Parked,
    /// Acquire the mutex, in order to close the queue (N2).
    Lock,
    /// Close the queue (N3).
    Close,
    /// Release the mutex, and return a remaining message or else the end (N4).
    Unlock,
}

impl Next {
    /// Starts a call that takes the next message.
    pub const fn new() -> Self {
        Self {
            at: NextStep::Choose,
        }
    }

    /// Returns the call's next step.
    pub const fn at(&self) -> NextStep {
        self.at
    }

    /// Returns whether the call waits to be woken.
    pub fn is_parked(&self) -> bool {
        self.at == NextStep::Parked
    }

    /// Returns whether the call holds the mutex, in order to close the queue.
    pub fn is_closing(&self) -> bool {
        matches!(self.at, NextStep::Close | NextStep::Unlock)
    }

    /// Wakes the call, if it is parked.
    pub fn wake(&mut self) {
        if self.is_parked() {
            self.at = NextStep::Choose;
        }
    }

    /// Returns the ready `select` cases among which the call's next step chooses; empty if it makes no choice.
    pub fn choices<M>(&self, channel: &Channel<M>, caller: Option<Reason>) -> Choices {
        match self.at {
            NextStep::Choose => channel.offer().with(Choice::Caller, caller.is_some()),
            _ => Choices::default(),
        }
    }

    /// Returns whether the next step is blocked.
    pub fn is_blocked<M>(&self, channel: &Channel<M>) -> bool {
        self.is_parked() || self.at == NextStep::Lock && channel.is_locked()
    }

    /// Takes the call's next atomic step. `choose` selects among the ready cases (N1), and is called only if there are
    /// any. `caller` is the reason why the caller gave up, if it has.
    #[inline]
    pub fn advance<M>(
        &mut self,
        channel: &mut Channel<M>,
        caller: Option<Reason>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Result<Dequeued<M>, Stop>> {
        match self.at {
            NextStep::Choose => return self.choose(channel, caller, choose),
            NextStep::Parked => return Progress::Parked,
            NextStep::Lock if !channel.try_lock() => return Progress::Blocked,
            NextStep::Lock => self.at = NextStep::Close,
            NextStep::Close => {
                channel.close();
                self.at = NextStep::Unlock;
            }
            NextStep::Unlock => {
                channel.unlock();
                // The Receive call that held the mutex before may have appended a message since this call chose.
                return Progress::Done(channel.take().ok_or(Stop::Ended));
            }
        }
        Progress::More
    }

    /// Selects a ready case (message, caller's signal or cancellation), or parks the call if there is none (N1).
    #[inline(always)]
    fn choose<M>(
        &mut self,
        channel: &mut Channel<M>,
        caller: Option<Reason>,
        choose: impl FnOnce(Choices) -> Option<Choice>,
    ) -> Progress<M, Result<Dequeued<M>, Stop>> {
        let cases = self.choices(channel, caller);
        if cases.is_empty() {
            self.at = NextStep::Parked;
            return Progress::Parked;
        }
        match (
            choose(cases).filter(|choice| cases.contains(*choice)),
            caller,
        ) {
            (Some(Choice::Data), _) => {
                Progress::Done(Ok(channel.take().expect("the case is ready")))
            }
            (Some(Choice::Caller), Some(reason)) => Progress::Done(Err(Stop::Caller(reason))),
            (Some(Choice::Parent), _) => {
                self.at = NextStep::Lock;
                Progress::More
            }
            _ => Progress::Undecided,
        }
    }
}

impl Default for Next {
    fn default() -> Self {
        Self::new()
    }
}
