//! The queue of the core's outputs for one task.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use super::Stopped;
use crate::sync::{Mutex, lock};

/// Wakers to call after all locks are released, because wakers run arbitrary user code.
pub(super) type Wakers = Vec<Waker>;

/// A queue from the core to one consuming task, the taker. A second task, the feeder, supplies the core's inputs, and
/// is held back while the queue is not empty.
pub(super) struct Outbox<T> {
    state: Mutex<State<T>>,
}

struct State<T> {
    queue: VecDeque<T>,
    phase: Phase,
    taker: Option<Waker>,
    feeder: Option<Waker>,
}

/// The lifecycle of an outbox. Items can be queued only while it is `Open`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    /// The final item was queued. The task that feeds the core keeps running, but its input has no effect.
    Finished,
    /// The stream's input ended, or the shell is shutting down. The consumer still receives the queued items.
    Ended,
    /// The stream was reset or its peer disconnected, so the earlier items were discarded.
    Void,
}

impl<T: PartialEq> Outbox<T> {
    pub(super) fn new() -> Self {
        let state = State {
            queue: VecDeque::new(),
            phase: Phase::Open,
            taker: None,
            feeder: None,
        };
        Self {
            state: Mutex::new(state),
        }
    }

    /// Queues an item.
    pub(super) fn file(&self, item: T, wakers: &mut Wakers) {
        self.change(Phase::Open, |queue| queue.push_back(item), wakers);
    }

    /// Queues an item, unless it equals the last one in the queue.
    pub(super) fn file_once(&self, item: T, wakers: &mut Wakers) {
        let file = |queue: &mut VecDeque<T>| {
            if queue.back() != Some(&item) {
                queue.push_back(item);
            }
        };
        self.change(Phase::Open, file, wakers);
    }

    /// Queues the final item.
    pub(super) fn finish(&self, item: T, wakers: &mut Wakers) {
        self.change(Phase::Finished, |queue| queue.push_back(item), wakers);
    }

    /// Replaces all queued items with a final one.
    pub(super) fn reset(&self, item: T, wakers: &mut Wakers) {
        let file = |queue: &mut VecDeque<T>| {
            queue.clear();
            queue.push_back(item);
        };
        self.change(Phase::Void, file, wakers);
    }

    /// Discards all items and closes the outbox, because the peer disconnected.
    pub(super) fn abandon(&self, wakers: &mut Wakers) {
        let mut state = lock(&self.state);
        state.queue.clear();
        state.phase = Phase::Void;
        wakers.extend(state.taker.take());
        wakers.extend(state.feeder.take());
    }

    fn change(&self, phase: Phase, change: impl FnOnce(&mut VecDeque<T>), wakers: &mut Wakers) {
        let mut state = lock(&self.state);
        if state.phase != Phase::Open {
            return;
        }
        change(&mut state.queue);
        state.phase = phase;
        wakers.extend(state.taker.take());
        if phase == Phase::Void {
            wakers.extend(state.feeder.take());
        }
    }

    /// Closes the outbox, keeping the queued items.
    pub(super) fn end(&self, wakers: &mut Wakers) {
        let mut state = lock(&self.state);
        if matches!(state.phase, Phase::Open | Phase::Finished) {
            state.phase = Phase::Ended;
            wakers.extend(state.taker.take());
            wakers.extend(state.feeder.take());
        }
    }

    /// Returns whether the task that feeds inputs to the core must stop.
    pub(super) fn has_ended(&self) -> bool {
        lock(&self.state).phase.stops_the_feeder()
    }

    /// Polls for the next queued item. Yields `None` once the outbox is closed and empty.
    pub(super) fn poll_next(&self, context: &Context<'_>) -> Poll<Option<T>> {
        let next = |state: &mut State<T>| match state.queue.pop_front() {
            None => (state.phase != Phase::Open).then_some((None, None)),
            item if state.queue.is_empty() => Some((item, state.feeder.take())),
            item => Some((item, None)),
        };
        let taken = self.wait_for(next, |state| &mut state.taker, context);
        taken.map(|(item, feeder)| {
            feeder.into_iter().for_each(Waker::wake);
            item
        })
    }

    /// Polls until a reset or disconnection makes the item that the consumer is processing obsolete.
    pub(super) fn poll_void(&self, context: &Context<'_>) -> Poll<()> {
        let void = |state: &mut State<T>| (state.phase == Phase::Void).then_some(());
        self.wait_for(void, |state| &mut state.taker, context)
    }

    /// Polls until the queue is empty, so that the task that feeds the core may continue. Fails if that task must stop.
    pub(super) fn poll_room(&self, context: &Context<'_>) -> Poll<Result<(), Stopped>> {
        let room = |state: &mut State<T>| {
            let stopped = state.phase.stops_the_feeder().then_some(Err(Stopped));
            stopped.or_else(|| state.queue.is_empty().then_some(Ok(())))
        };
        self.wait_for(room, |state| &mut state.feeder, context)
    }

    /// Polls until the task that feeds inputs to the core must stop.
    pub(super) fn poll_stopped(&self, context: &Context<'_>) -> Poll<()> {
        let stopped = |state: &mut State<T>| state.phase.stops_the_feeder().then_some(());
        self.wait_for(stopped, |state| &mut state.feeder, context)
    }

    /// Returns the result of `look` if it is `Some`, and otherwise stores the task's waker in `slot`.
    fn wait_for<O>(
        &self,
        look: impl FnOnce(&mut State<T>) -> Option<O>,
        slot: impl FnOnce(&mut State<T>) -> &mut Option<Waker>,
        context: &Context<'_>,
    ) -> Poll<O> {
        let mut state = lock(&self.state);
        if let Some(found) = look(&mut state) {
            return Poll::Ready(found);
        }
        let replaced = slot(&mut state).replace(context.waker().clone());
        // Dropping a waker may drop its task, and with it stream readers and writers.
        drop(state);
        drop(replaced);
        Poll::Pending
    }
}

impl Phase {
    const fn stops_the_feeder(self) -> bool {
        matches!(self, Self::Ended | Self::Void)
    }
}
