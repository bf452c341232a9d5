//! The clock of a live node, and the deadlines of its timers. All times are virtual, in nanoseconds.

use std::ops::Range;
use std::time::Duration;

use crate::clocks::MILLION;
use crate::step::{Answer, Timer};

#[derive(Default)]
pub(super) struct Clock {
    /// The deadline of each running timer that has a duration.
    deadlines: Vec<(Timer, u64)>,
    /// The millionths by which the node's timers take longer.
    drift: i32,
    /// The virtual time at which the clock showed zero.
    origin: i64,
    /// The date at which the clock showed zero.
    first_date: Duration,
    is_set: bool,
}

impl Clock {
    /// Creates the clock of a machine that starts at the virtual time `now`.
    pub(super) fn starting(now: u64, drift: i32, first_date: Duration) -> Self {
        Clock {
            deadlines: Vec::new(),
            drift,
            origin: now.try_into().unwrap_or(i64::MAX),
            first_date,
            is_set: true,
        }
    }

    /// Returns the length of a million nanoseconds of this clock.
    fn scale(&self) -> u128 {
        MILLION
            .saturating_add_signed(self.drift.into())
            .max(1)
            .into()
    }

    fn real_nanos(&self, duration: Duration) -> u64 {
        (duration.as_nanos() * self.scale()).div_ceil(MILLION.into()) as u64
    }

    /// Returns the time that the clock shows at the virtual time `now`.
    pub(super) fn read(&self, now: u64) -> Duration {
        let elapsed = u128::from(now.saturating_add_signed(-self.origin));
        let nanos = elapsed * u128::from(MILLION) / self.scale();
        Duration::from_nanos(nanos.try_into().unwrap_or(u64::MAX))
    }

    /// Returns the date that follows from this clock alone at the virtual time `now`.
    pub(super) fn free_date(&self, now: u64) -> Duration {
        self.first_date + self.read(now)
    }

    /// Makes the clock show zero at the virtual time `now`, and keeps its date.
    pub(super) fn reset(&mut self, now: u64) {
        self.first_date = self.free_date(now);
        self.origin = now.try_into().unwrap_or(i64::MAX);
    }

    /// Returns whether the drift is chosen.
    pub(super) fn is_set(&self) -> bool {
        self.is_set
    }

    /// Sets the drift, and moves the node's start back by up to `max_lead`, together with the deadlines of its timers
    /// and `messages`. Returns the actual lead. The virtual time must still be zero.
    pub(super) fn set<'a>(
        &'a mut self,
        drift: i32,
        max_lead: u64,
        messages: impl Iterator<Item = &'a mut u64>,
    ) -> u64 {
        self.is_set = true;
        self.drift = drift;
        for index in 0..self.deadlines.len() {
            let duration = self.deadlines[index].0.duration.unwrap_or_default();
            self.deadlines[index].1 = self.real_nanos(duration);
        }
        let timers = self.deadlines.iter_mut().map(|(_, deadline)| deadline);
        let deadlines: Vec<_> = timers.chain(messages).collect();
        // No deadline may move into the past.
        let lead = deadlines.iter().fold(max_lead, |lead, end| lead.min(**end));
        for deadline in deadlines {
            *deadline -= lead;
        }
        self.origin = -lead.try_into().unwrap_or(i64::MAX);
        lead
    }

    /// Returns each running timer that has a duration, with its deadline.
    pub(super) fn deadlines(&self) -> &[(Timer, u64)] {
        &self.deadlines
    }

    /// Returns the time from the start of each running timer to its deadline.
    pub(super) fn spans(&self) -> impl Iterator<Item = Range<u64>> {
        self.deadlines.iter().map(|(timer, deadline)| {
            deadline.saturating_sub(self.real_nanos(timer.duration.unwrap_or_default()))..*deadline
        })
    }

    /// Lets a time pass in which no timer fires, and in which only those that are longer than `slow` run.
    pub(super) fn skip(&mut self, skipped: &Range<u64>, slow: u64) {
        let spans = Vec::from_iter(self.spans());
        for ((_, deadline), span) in self.deadlines.iter_mut().zip(spans) {
            *deadline = if span.end - span.start > slow {
                span.end.max(skipped.end)
            } else {
                span.end.saturating_add(skipped.end - skipped.start)
            };
        }
    }

    pub(super) fn deadline_of(&self, timer: &Timer) -> Option<u64> {
        let mut deadlines = self.deadlines.iter();
        deadlines
            .find(|(set, _)| set == timer)
            .map(|(_, deadline)| *deadline)
    }

    /// Starts, restarts and cancels timers according to the answer to a step at the virtual time `now`.
    pub(super) fn update_timers(&mut self, now: u64, answer: &Answer) {
        let timers = &answer.status.timers;
        self.deadlines
            .retain(|(timer, _)| timers.contains(timer) && !answer.resets.contains(&timer.name));
        for timer in timers {
            if let Some(duration) = timer.duration
                && self.deadlines.iter().all(|(set, _)| set != timer)
            {
                let deadline = now.saturating_add(self.real_nanos(duration));
                self.deadlines.push((timer.clone(), deadline));
            }
        }
    }

    pub(super) fn stop_timer(&mut self, timer: &Timer) {
        self.deadlines.retain(|(set, _)| set != timer);
    }

    pub(super) fn stop_timers(&mut self) {
        self.deadlines.clear();
    }
}
