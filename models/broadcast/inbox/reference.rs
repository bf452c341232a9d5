//! The naive twin of an inbox: a sequential drop-oldest queue, and what each task has done.

use std::collections::VecDeque;
use std::mem;

use concord_broadcast::call::Reason;
use concord_broadcast::{Counts, Dequeued, Receipt, Stop};
use serde::Serialize;

use super::action::{Action, Answer, EARLIER, reason_of};
use super::setups::Setup;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Reference {
    /// Each pending message, with the number of messages that were dropped or lost just before it.
    pub(super) queue: VecDeque<(u32, u64)>,
    /// The number of messages that the transport has lost since the last append.
    pub(super) lost: u64,
    pub(super) counts: Counts,
    pub(super) is_cancelled: bool,
    pub(super) tasks: Vec<Task>,
    /// The tasks that today's inbox has not woken, in the order in which it will. Only a comparison may read this.
    pub(super) asleep: VecDeque<usize>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Task {
    pub(super) is_waiting: bool,
    pub(super) reason: Option<Reason>,
}

impl Reference {
    pub(super) fn after_script(setup: &Setup) -> Self {
        let mut reference = Self {
            tasks: vec![Task::default(); setup.tasks],
            ..Self::default()
        };
        for action in setup.script() {
            reference.apply(setup, action);
        }
        reference
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = &u32> {
        self.queue.iter().map(|(message, _)| message)
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = usize> {
        (0..self.tasks.len()).filter(|task| self.tasks[*task].is_waiting)
    }

    pub(super) fn enables(&self, setup: &Setup, action: Action) -> bool {
        match action {
            Action::BlockingTake => {
                !self.queue.is_empty() || self.is_cancelled || self.callers_reason(setup).is_some()
            }
            Action::Drop(task) => self.tasks[task].is_waiting,
            Action::Signal(task) => self.tasks[task].reason != Some(reason_of(task)),
            _ => true,
        }
    }

    /// Applies an action, and returns the answer that it must have.
    pub(super) fn apply(&mut self, setup: &Setup, action: Action) -> Answer {
        match action {
            Action::Receive => _ = self.receive(setup, 1),
            Action::ReceiveDirectly => {
                return Answer::Received(self.receive(setup, 1).0, Vec::new());
            }
            Action::ReceiveDisplacing => return self.apply(setup, Action::ReceiveBatch(1)),
            Action::ReceiveBatch(count) => {
                let (receipt, displaced) = self.receive(setup, count);
                return Answer::Received(receipt, displaced);
            }
            Action::Lose => return self.apply(setup, Action::LoseMany(1)),
            Action::LoseMany(count) => self.lost = self.lost.saturating_add(count),
            Action::TryTake | Action::BlockingTake => return self.next(self.callers_reason(setup)),
            Action::TimedTake => {
                return match self.next(self.callers_reason(setup)) {
                    Answer::Nothing => Answer::Taken(Err(Stop::Caller(Reason::Expired))),
                    answer => answer,
                };
            }
            Action::TakeBatch(limit) => {
                let mut batch = vec![EARLIER];
                batch.extend((0..limit).map_while(|_| self.take()));
                return Answer::Batch(batch.len() - 1, batch);
            }
            Action::Poll(task) => {
                let answer = self.next(self.tasks[task].reason);
                let is_waiting = answer == Answer::Nothing;
                self.tasks[task].is_waiting = is_waiting;
                self.asleep.retain(|other| *other != task);
                self.asleep.extend(is_waiting.then_some(task));
                return answer;
            }
            Action::Drop(task) => {
                self.tasks[task].is_waiting = false;
                match self.asleep.iter().position(|other| *other == task) {
                    Some(place) => _ = self.asleep.remove(place),
                    None => self.wake(setup, 1),
                }
            }
            Action::Signal(task) => {
                let hears = |other: &usize| setup.signal_of(*other) == setup.signal_of(task);
                for other in (0..setup.tasks).filter(hears) {
                    self.tasks[other].reason.get_or_insert(reason_of(task));
                }
                self.asleep.retain(|other| !hears(other));
            }
            Action::Cancel => {
                self.is_cancelled = true;
                self.asleep.clear();
            }
            Action::Inspect => {}
        }
        Answer::Nothing
    }

    fn callers_reason(&self, setup: &Setup) -> Option<Reason> {
        self.tasks.first().filter(|_| setup.shares_signal)?.reason
    }

    /// Receives the next `count` messages. Returns the last receipt, and the displaced messages.
    fn receive(&mut self, setup: &Setup, count: u32) -> (Option<Receipt>, Vec<u32>) {
        let mut receipt = None;
        let mut displaced = Vec::new();
        for _ in 0..count {
            self.counts.received += 1;
            if self.is_cancelled {
                self.counts.rejected += 1;
                receipt = Some(Receipt::Rejected);
                continue;
            }
            let message = self.counts.received as u32;
            self.queue.push_back((message, mem::take(&mut self.lost)));
            receipt = Some(Receipt::Queued);
            let is_too_full = self.queue.len() as u64 > setup.capacity;
            if let Some((oldest, missed)) = self.queue.pop_front_if(|_| is_too_full) {
                self.counts.dropped += 1;
                self.queue[0].1 = self.queue[0].1.saturating_add(missed).saturating_add(1);
                displaced.push(oldest);
                receipt = Some(Receipt::DroppedOldest);
            }
        }
        self.wake(setup, count as usize);
        (receipt, displaced)
    }

    /// Wakes a task for each of `count` messages that is pending.
    fn wake(&mut self, setup: &Setup, count: usize) {
        for _ in 0..count.min(self.queue.len()) {
            let task = self.asleep.pop_front();
            if task.is_some_and(|task| setup.broken.contains(&task)) {
                self.asleep.clear();
            }
        }
    }

    fn take(&mut self) -> Option<Dequeued<u32>> {
        let (message, missed) = self.queue.pop_front()?;
        self.counts.returned += 1;
        Some(Dequeued { message, missed })
    }

    /// Prefers a message to the signal, and the signal to the end (BRC-6).
    fn next(&mut self, reason: Option<Reason>) -> Answer {
        let end = self.is_cancelled.then_some(Stop::Ended);
        let stop = reason.map(Stop::Caller).or(end);
        let result = self.take().map(Ok).or(stop.map(Err));
        result.map_or(Answer::Nothing, Answer::Taken)
    }
}
