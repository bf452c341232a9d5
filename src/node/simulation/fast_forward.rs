//! Tells a livelock from a wait for a slow timer, for which fast ticks have left no fair steps.
//!
//! The execution is *fast-forwarded*: it goes on, but skips the time until each slow timer expires. The ticks are then
//! later than the scenario allows, so this can only withdraw a suspicion. It never shows a violation or a pass.
//!
//! A deadline that a tick only polls has no timer, and needs [a probe](super::polling) instead.

use concord_search::invalid::{abort_check, catch_mistake};
use concord_search::simulator::{Event, EventKind, Execution as _, Matching, Random};
use rand::SeedableRng as _;

use super::execution::{Cluster, MAX_TIME};
use super::schedule::IDLE_WAIT;

/// The reason and the remedy for a property that has held only after a fast-forward.
pub(super) const ADVICE: &str = "ticks have used up the fair steps before a slow timer expired (raise `settle_steps`, or tick less often)";
/// The number of fair steps that a timer must outlast to be slow.
const SLOW_STEPS: usize = 256;
/// The minimum number of timeouts between two skips.
const MIN_TIMEOUTS: usize = 4;

/// The waits for slow timers during the fair steps.
#[derive(Default)]
pub(super) struct Waits {
    /// The virtual time of the first fair step.
    start: u64,
    /// The number of the last fair step before which a slow timer had been running for long.
    last_step: usize,
}

impl Cluster {
    /// Returns the nanoseconds since the first fair step.
    pub(super) fn fair_time(&self) -> u64 {
        self.now - self.waits.start
    }

    /// Returns the nanoseconds above which a timer is slow, at the average pace of the fair steps.
    fn slow_duration(&self) -> u64 {
        self.fair_time() / (self.fair_steps / SLOW_STEPS).max(2) as u64
    }

    /// Returns whether a timer has been running for this long. A watchdog that heartbeats keep restarting never has.
    fn has_timer_of_age(&self, age: u64) -> bool {
        let mut spans = self.hosts.iter().flat_map(|host| host.clock.spans());
        spans.any(|span| span.start.saturating_add(age) <= self.now && self.now < span.end)
    }

    /// Records a wait before a fair step. The last step alone would not do: it may fall between two waits of a backoff.
    pub(super) fn record_wait(&mut self) {
        if self.fair_steps == 0 {
            self.waits.start = self.now;
        } else if self.has_timer_of_age(self.slow_duration()) {
            self.waits.last_step = self.fair_steps;
        }
    }

    /// Returns whether the second half of the fair steps may have waited for a slow timer.
    pub(super) fn awaits_slow_timer(&self) -> bool {
        self.waits.last_step > self.fair_steps / 2
    }

    /// Returns the next fair event after `steps` of them, unless `limit` cuts the schedule off.
    pub(super) fn next_event_within(
        &mut self,
        limit: usize,
        steps: usize,
        random: &mut Random,
    ) -> Option<Event> {
        let event = self.next_fair_event(random)?;
        (steps < limit || self.seems_settled()).then_some(event)
    }

    /// Fast-forwards for about `limit` steps, which leave no trace in the log. Returns the liveness properties that
    /// still do not hold.
    pub(super) fn fast_forward(&mut self, limit: usize) -> Vec<&'static str> {
        let log = self.log.clone();
        let was_starved = self.is_starved();
        let slow = self.slow_duration();
        let mut random = Random::seed_from_u64(0);
        let mut steps = 0;
        let mut skips = 0_usize;
        let mut timeouts_left = 0;
        let mut skips_all = false;
        while !self.log.has_ended {
            let Some(mut event) = self.next_event_within(limit, steps, &mut random) else {
                break;
            };
            steps += 1;
            // Timers expire in their order, unless that has brought a much slower one no closer.
            if steps == limit / 2 {
                skips_all = self.has_timer_of_age(self.fair_time() / 8);
            }
            let is_calm = self.calm_timeouts > 0 && !self.chatter.seems_endless();
            if event.kind == EventKind::Timeout && !is_calm {
                if timeouts_left == 0 {
                    self.skip_to_slow_timer(slow, skips_all);
                    skips += 1;
                    // A long backoff needs many skips, and a recovery needs many undisturbed ticks.
                    timeouts_left = MIN_TIMEOUTS << skips.trailing_zeros();
                    continue;
                }
                timeouts_left -= 1;
            }
            // A node that makes up for every skipped tick can exceed the limits of one step.
            if let Err(error) = catch_mistake(|| self.take(&mut event, Matching::Exact)) {
                abort_check(format_args!(
                    "{error}\n  this step follows a skip of the virtual time, because {ADVICE}"
                ));
            }
        }
        let mut unmet = Vec::new();
        if !self.log.has_ended && (was_starved || !self.is_starved()) {
            unmet.extend(self.unmet_goals().map(|(property, _)| property.name()));
        }
        self.log = log;
        unmet
    }

    /// Skips the time until the first timer that is longer than `slow` expires, or until all have.
    fn skip_to_slow_timer(&mut self, slow: u64, skips_all: bool) {
        let horizon = self.horizon();
        let spans = self.hosts.iter().flat_map(|host| host.clock.spans());
        let spans = spans.filter(|span| span.end - span.start > slow && span.end <= horizon);
        let ends = spans.map(|span| span.end);
        let end = if skips_all { ends.max() } else { ends.min() };
        self.skip_until(end.unwrap_or(self.now), slow);
    }

    /// Lets these nanoseconds pass, and postpones every timer by them.
    pub(super) fn pause(&mut self, nanos: u64) {
        let end = self.now + nanos.min(self.horizon().saturating_sub(self.now));
        self.skip_until(end, MAX_TIME);
    }

    /// Returns the latest end of a skip. A timer of more than a year stands for "never".
    fn horizon(&self) -> u64 {
        (self.now + IDLE_WAIT).min(MAX_TIME / 2)
    }

    /// Skips the time until `end`. Only the timers that are longer than `slow` run meanwhile.
    fn skip_until(&mut self, end: u64, slow: u64) {
        let skipped = self.now..end;
        for (node, host) in (0..).zip(&mut self.hosts) {
            host.clock.skip(&skipped, slow);
            for deadline in self.network.deadlines_mut(node) {
                *deadline = deadline.saturating_add(skipped.end - skipped.start);
            }
        }
        self.now = skipped.end;
    }
}
