//! Finds the timers that only a bound of the search keeps from firing.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use concord_search::omission::Omission;
use serde::{Deserialize, Serialize};

use crate::Scenario;
use crate::json::excerpt;
use crate::scenario::stem;
use crate::step::Timer;

/// The timers in the transitions of a search so far.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct TimerCoverage(Mutex<Timers>);

#[derive(Default, Serialize, Deserialize)]
struct Timers {
    /// The timers that were set and allowed to fire, by the stem of their names.
    usage: BTreeMap<String, Usage>,
    /// Whether a timer with a duration has used up its firings. The time cannot pass its next deadline.
    has_stopped_time: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Usage {
    has_duration: bool,
    has_fired: bool,
}

impl TimerCoverage {
    fn timers(&self) -> MutexGuard<'_, Timers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a timer is set, and whether it has used up its firings.
    pub(crate) fn set(&self, timer: &Timer, is_exhausted: bool) {
        let mut timers = self.timers();
        if is_exhausted {
            timers.has_stopped_time |= timer.duration.is_some();
        } else {
            let usage = timers
                .usage
                .entry(stem(&timer.name).to_owned())
                .or_default();
            usage.has_duration |= timer.duration.is_some();
        }
    }

    pub(crate) fn fire(&self, name: &Option<String>) {
        self.timers()
            .usage
            .entry(stem(name).to_owned())
            .or_default()
            .has_fired = true;
    }

    /// Adds the timers of another process of the search.
    pub(crate) fn merge(&self, other: &TimerCoverage) {
        let mut timers = self.timers();
        let other = other.timers();
        timers.has_stopped_time |= other.has_stopped_time;
        for (name, theirs) in &other.usage {
            let usage = timers.usage.entry(name.clone()).or_default();
            usage.has_duration |= theirs.has_duration;
            usage.has_fired |= theirs.has_fired;
        }
    }

    /// Returns an omission for each timer that a bound has kept from firing.
    pub(crate) fn omissions(&self, scenario: &Scenario) -> Vec<Omission> {
        let timers = self.timers();
        let mut omissions = Vec::new();
        for (name, usage) in timers.usage.iter().filter(|(_, usage)| !usage.has_fired) {
            let cause = if usage.has_duration && timers.has_stopped_time {
                "`timer_firings` stops the time before it expires; raise that bound"
            } else if !usage.has_duration || scenario.delays_timeouts() {
                "it waits for messages; raise `timer_messages`"
            } else {
                // Time passes freely, so the nodes always restart or cancel this timer in time.
                continue;
            };
            let message = format!("timer never fires: {}, because {cause}", excerpt(name));
            omissions.push(Omission::new(format!("no_timer:{name}"), message));
        }
        omissions
    }
}
