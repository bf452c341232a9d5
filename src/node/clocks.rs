//! The time that has passed since each timer with a duration was set and, under a maximum delay, since each message was
//! sent.
//!
//! A cluster is a timed automaton (Alur and Dill, "A Theory of Timed Automata", 1994), and the search explores its zone
//! graph. Time cannot pass the deadline of a clock, so there are finitely many zones. Invariant: between steps, the zone
//! includes every delay that the deadlines allow. No time passes within a step.

use std::time::Duration;

use serde::Serialize;

use crate::cluster::Message;
use crate::json::Json;
use crate::step::Timer;
use crate::zone::{Initial, Zone};

pub(crate) const MILLION: u64 = 1_000_000;

/// The assumptions about time.
#[derive(Clone, Copy)]
pub(crate) struct Timing {
    /// The millionths of its duration by which a timer can fire early or late.
    pub(crate) drift_ppm: u64,
    pub(crate) max_delay: Option<Duration>,
}

impl Timing {
    /// Returns the earliest and the latest expiry of a timer, in nanoseconds.
    fn expiry(self, duration: Duration) -> [i64; 2] {
        let nanos = duration.as_nanos();
        let error = (nanos * u128::from(self.drift_ppm)).div_ceil(MILLION.into());
        [nanos - error, nanos + error].map(|bound| bound as i64)
    }

    /// Returns the greatest age of a clock, in nanoseconds.
    pub(crate) fn deadline(self, clock: &Clock) -> i64 {
        match clock {
            Clock::Timer { duration, .. } => self.expiry(*duration)[1],
            Clock::Message { .. } | Clock::Segment { .. } => {
                self.max_delay.unwrap_or_default().as_nanos() as i64
            }
        }
    }

    /// Returns the least age at which a timer fires or a message arrives, in nanoseconds.
    pub(crate) fn earliest(self, clock: &Clock) -> i64 {
        match clock {
            Clock::Timer { duration, .. } => self.expiry(*duration)[0],
            Clock::Message { .. } | Clock::Segment { .. } => 0,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Clock {
    Timer {
        node: u8,
        name: Option<String>,
        duration: Duration,
    },
    Message {
        from: u8,
        to: u8,
        body: Json,
    },
    /// A segment of a connection. No other one of its sender has this number.
    Segment {
        from: u8,
        number: u32,
    },
}

impl Clock {
    pub(crate) fn message(from: u8, to: u8, message: &Message) -> Self {
        let body = message.body.clone();
        Clock::Message { from, to, body }
    }

    /// Returns the node whose step has started the clock.
    pub(crate) fn owner(&self) -> u8 {
        match self {
            Clock::Timer { node, .. }
            | Clock::Message { from: node, .. }
            | Clock::Segment { from: node, .. } => *node,
        }
    }

    pub(crate) fn is_timer(&self, owner: u8, timer: &Option<String>) -> bool {
        matches!(self, Clock::Timer { node, name, .. } if *node == owner && name == timer)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Clocks {
    /// Sorted. Of equal messages, the oldest is first.
    clocks: Vec<Clock>,
    zone: Zone,
}

impl Clocks {
    pub(crate) fn is_empty(&self) -> bool {
        self.clocks.is_empty()
    }

    pub(crate) fn all(&self) -> &[Clock] {
        &self.clocks
    }

    /// Returns the index of a timer's clock and its earliest expiry, if it has a duration.
    fn find(&self, timing: Timing, owner: u8, timer: &Option<String>) -> Option<(usize, i64)> {
        let index = self
            .clocks
            .iter()
            .position(|clock| clock.is_timer(owner, timer))?;
        Some((index, timing.earliest(&self.clocks[index])))
    }

    /// Returns whether a timer can expire before any deadline passes.
    pub(crate) fn is_due(&self, timing: Timing, node: u8, name: &Option<String>) -> bool {
        self.find(timing, node, name)
            .is_none_or(|(index, earliest)| self.zone.max(index) >= earliest)
    }

    /// Records that a timer, which [is due](Clocks::is_due), fires now.
    pub(crate) fn fire(&mut self, timing: Timing, node: u8, name: &Option<String>) {
        if let Some((index, earliest)) = self.find(timing, node, name) {
            self.zone.require(index, earliest);
            self.remove(index);
        }
    }

    /// Records the effects of a node's step: the `timers` that it has set now, of which it has restarted `resets`, and
    /// the clocks of its messages. The first step of a node has happened at any earlier time.
    pub(crate) fn update(
        &mut self,
        owner: u8,
        timers: &[Timer],
        resets: &[Option<String>],
        sends: Vec<Clock>,
        is_first: bool,
    ) {
        let timers = Vec::from_iter(timers.iter().filter_map(|timer| {
            Some(Clock::Timer {
                node: owner,
                name: timer.name.clone(),
                duration: timer.duration?,
            })
        }));
        for index in (0..self.clocks.len()).rev() {
            if let clock @ Clock::Timer { node, name, .. } = &self.clocks[index]
                && *node == owner
                && (resets.contains(name) || !timers.contains(clock))
            {
                self.remove(index);
            }
        }
        let mut started = timers;
        started.retain(|clock| !self.clocks.contains(clock));
        started.extend(sends);
        let mut initial = if is_first {
            Initial::Any
        } else {
            Initial::Zero
        };
        for clock in started {
            let index = self.clocks.partition_point(|other| *other <= clock);
            self.clocks.insert(index, clock);
            self.zone.insert(index, initial);
            initial = Initial::EqualTo(index);
        }
    }

    /// Records that a message has left the network. `copy` is its index among the equal ones, oldest first.
    pub(crate) fn remove_message(&mut self, clock: &Clock, copy: u8) {
        let first = self.clocks.partition_point(|other| other < clock);
        self.remove(first + usize::from(copy));
    }

    /// Stops the clock of each segment that is no longer in flight.
    pub(crate) fn retain_segments(&mut self, in_flight: &[&Clock]) {
        for index in (0..self.clocks.len()).rev() {
            let clock = &self.clocks[index];
            if matches!(clock, Clock::Segment { .. }) && !in_flight.contains(&clock) {
                self.remove(index);
            }
        }
    }

    fn remove(&mut self, index: usize) {
        self.clocks.remove(index);
        self.zone.remove(index);
    }

    /// Lets time pass, up to the next deadline.
    pub(crate) fn elapse(&mut self, timing: Timing) {
        let deadlines: Vec<_> = self
            .clocks
            .iter()
            .map(|clock| timing.deadline(clock))
            .collect();
        self.zone.elapse(&deadlines);
    }
}
