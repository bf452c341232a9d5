//! The faults and the dates of programs that simulate a whole machine, as `docs/spec/machines.md` specifies.
//!
//! A program reads its date at its start, so that start cannot be moved into the past afterwards, as that of another
//! node is. The first start of a machine is therefore an event, of the kind [`EventKind::Clock`].

use std::time::Duration;

use concord_search::restriction::Restriction;
use concord_search::simulator::{Event, EventKind, MAX_CRASH_POINT, Random, SEED, Scope};
use rand::RngExt as _;
use serde::Serialize;

use super::execution::Cluster;
use super::schedule::SHORT_PERIOD;
use crate::Scenario;
use crate::connections::{Move, MoveKind};
use crate::json::stable_hash;

/// The bound that marks the counterexample of a machine, and holds its maximum lateness.
const MAX_LATENESS: &str = "max_lateness_ms";
const DEFAULT_LATENESS_MS: u64 = 4;
/// The bound that is 1 in a counterexample whose crashes could be power losses. Earlier releases had none by default.
const POWER_LOSS: &str = "power_loss";

/// The maximums up to which a walk draws the crash points of one kind of event. Within a walk, all those points are
/// equally likely, so that the early ones do not spend the budget before a late one strikes.
const MAX_CRASH_POINTS: [u32; 8] = [4, 8, 8, 16, 32, 128, 256, MAX_CRASH_POINT];
/// The step from which a walk draws crash points, if it does. An early start spends a small budget early.
const FIRST_CRASH_STEPS: [u32; 8] = [0, 0, 0, 0, 30, 100, u32::MAX, u32::MAX];
/// The rates of crashes for one kind of event. After `n` further steps, a point strikes with a probability of about
/// `rate / 2n`, so that a short walk has some crashes, and a long one still makes progress.
const CRASH_RATES: [u32; 5] = [0, 0, 1, 4, 16];

/// The parameters that a program gets at its start.
#[derive(Clone, Copy, Hash, Serialize)]
pub(crate) struct Machine {
    /// The milliseconds by which the program may delay a timer.
    max_lateness: u64,
    power_loss: bool,
}

impl Machine {
    /// Returns the machine of a scope, unless the scope is that of a counterexample that was found without one.
    pub(super) fn of(
        scenario: &Scenario,
        scope: &Scope,
        is_default_drift: bool,
        has_crashes: bool,
    ) -> Option<Self> {
        let is_saved = scope.is_fixed(SEED);
        let max_lateness = if is_saved {
            scope.bound(MAX_LATENESS)?
        } else if is_default_drift {
            DEFAULT_LATENESS_MS
        } else {
            0
        };
        let default_power_loss = if is_saved {
            scope.bound(POWER_LOSS) == Some(1)
        } else {
            has_crashes
        };
        Some(Machine {
            max_lateness,
            power_loss: scenario.power_loss.unwrap_or(default_power_loss),
        })
    }

    pub(super) fn recorded_bounds(self) -> Vec<(&'static str, u64)> {
        vec![
            (MAX_LATENESS, self.max_lateness),
            (POWER_LOSS, self.power_loss.into()),
        ]
    }

    pub(super) fn restrictions(self, scenario: &Scenario, has_crashes: bool) -> Vec<Restriction> {
        let skew = scenario.max_skew();
        let mut restrictions = vec![
            format!("dates differ by at most {skew:?} (clock_skew), and never go back").into(),
        ];
        if self.max_lateness > 0 {
            let millis = self.max_lateness;
            restrictions.push(format!("a due timer runs at most {millis}ms late").into());
        }
        if has_crashes && !self.power_loss {
            restrictions.push("no crash loses unsynced writes (power_loss)".into());
        }
        restrictions
    }
}

impl Cluster {
    /// Returns whether some node awaits its first start. No other event can happen then, and no property is checked.
    pub(super) fn is_booting(&self) -> bool {
        self.plan.machine.is_some() && self.hosts.iter().any(|host| host.starts == 0)
    }

    /// Returns the dates that the nodes would show if nothing kept them together.
    fn free_dates(&self) -> impl Iterator<Item = Duration> {
        let started = self.hosts.iter().filter(|host| host.starts > 0);
        started.map(|host| host.clock.free_date(self.now))
    }

    /// Returns the earliest date that is within the skew of all others.
    fn min_date(&self) -> Duration {
        let latest = self.free_dates().max().unwrap_or_default();
        latest.saturating_sub(self.plan.scenario.max_skew())
    }

    /// Returns a node's date. The fastest clock pulls the others along: if they held it back instead, its node would
    /// see a sleep end early.
    pub(super) fn date(&self, node: u8) -> Duration {
        let free = self.host(node).clock.free_date(self.now);
        free.max(self.min_date())
    }

    /// Returns the date of a first start, which is as far ahead as its event asks and the other dates allow.
    pub(super) fn first_date(&self, event: &Event) -> Duration {
        let min = self.min_date();
        let wanted = Duration::from_nanos(self.now.saturating_add(event.skew));
        let earliest = self.free_dates().min().unwrap_or(wanted).max(min);
        wanted.clamp(min, earliest + self.plan.scenario.max_skew())
    }

    /// Returns whether a crash may be a power loss.
    pub(super) fn may_lose_power(&self) -> bool {
        self.plan.machine.is_some_and(|machine| machine.power_loss)
    }

    /// Returns whether an event may crash its node in the middle of its step.
    pub(super) fn may_crash_during(&self, event: &Event) -> bool {
        let is_start = matches!(event.kind, EventKind::Start | EventKind::Clock);
        self.plan.machine.is_some()
            && (is_start || super::schedule::is_input(event.kind))
            && self.is_faulty(1 << event.node)
            && self.budgets.left(EventKind::Crash) != Some(0)
    }

    /// Returns whether this walk lets the data of a crashed process arrive, followed by a hang-up. A kernel usually
    /// does that, and only then does a peer see half a record. Drops and resets would make it rare.
    pub(super) fn has_orderly_crashes(&self) -> bool {
        self.plan.machine.is_some() && self.parameter(EventKind::Hangup, &[0, 1]) == 1
    }

    /// Returns whether the end of a move learns of a break by silence. That takes a fault.
    pub(super) fn times_out(&self, event: &Event, taken: &Move) -> bool {
        // A router may answer with a reset where the peer cannot, so the seed decides.
        self.plan.machine.is_some()
            && event.seed % 2 == 1
            && taken.is_unanswered_reset()
            && (taken.kind == MoveKind::Break
                || self.network.is_cut(taken.from, taken.to)
                || self.network.is_cut(taken.to, taken.from)
                || self.host(taken.from).has_lost_power
                || self.network.streams.is_severed(taken))
    }

    /// Draws the fields of an event that only machines have.
    pub(super) fn draw_machine_fields(&self, event: &mut Event, random: &mut Random) {
        if event.kind == EventKind::Clock {
            let max = self.plan.scenario.max_skew().as_nanos() as u64;
            let skews = [0, 0, max, max, random.random_range(0..=max)];
            event.skew = skews[random.random_range(0..skews.len())];
            let soon = self.now + SHORT_PERIOD.as_nanos() as u64;
            event.time = if self.is_new || random.random_ratio(1, 4) {
                self.now
            } else {
                random.random_range(self.now..=self.deadline().unwrap_or(soon))
            };
        }
        let first = self.parameter(EventKind::Crash, &FIRST_CRASH_STEPS);
        let max = self.parameter(event.kind, &MAX_CRASH_POINTS);
        // A step with fewer points than the drawn one does not crash, so a higher maximum needs more draws.
        let span = self.parameter(event.kind, &CRASH_RATES) * max / 2;
        if let Some(steps) = self.step.checked_sub(first)
            && self.may_crash_during(event)
            && random.random_ratio(span, span + steps + 1)
        {
            event.crash_point = random.random_range(1..=max);
        }
        event.is_power_loss = self.may_lose_power() && random.random_ratio(2, 3);
    }

    /// Returns one of `options`, which is the same for a kind of event throughout a walk. Lists of different lengths
    /// are independent.
    fn parameter(&self, kind: EventKind, options: &[u32]) -> u32 {
        let hash = stable_hash(&[u64::from(self.seed), kind as u64, options.len() as u64]);
        options[(hash % options.len() as u64) as usize]
    }
}
