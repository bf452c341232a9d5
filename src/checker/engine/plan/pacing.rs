//! Shares the time of a search with the model's [`Prover`]. The search pauses whenever the prover has had less than its
//! share of the time that this search will take.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use concord_search::limits::{Clock, Limits, Notice, Observer, Progress, Stop};
use concord_search::model::{Description, Kind};
use concord_search::progress::Estimate;
use concord_search::proof::{Attempt, Method, Prover};
use concord_search::simulator::Work;
use concord_search::time::{Deadline, share};

use crate::engine::report::Run;
use crate::engine::run::Search;

/// The prover's share of the time that the whole search will take.
pub(super) const SHARE: f64 = 0.15;
/// The maximum ratio of the prover's time to the search's time so far, because the search may find a violation early.
const MAX_LEAD: f64 = 8.0;
/// The interval at which the limits are checked while the prover runs.
const POLL: Duration = Duration::from_millis(50);

/// Grants time to a prover.
pub(in crate::engine) struct Pacer<'a> {
    prover: &'a dyn Prover,
    /// The properties to prove.
    pub(super) properties: Vec<&'static str>,
    limits: &'a Limits,
    pub(super) clock: Clock<'a>,
    /// The prover's maximum time. Unless it is the only method, it leaves half of each limit to the search.
    max_time: Option<Duration>,
    max_iterations: u64,
    pub(super) is_forced: bool,
    /// Whether a violation ends the search, so that its size says nothing about its duration.
    ends_early: bool,
    has_violation: AtomicBool,
}

impl<'a> Pacer<'a> {
    pub(super) fn new(
        prover: &'a dyn Prover,
        model: &Description<'_>,
        search: &Search<'a>,
        work: Option<Work>,
    ) -> Self {
        let is_forced = model.options.method == Method::Pairs;
        let properties = model.properties.iter();
        let properties = properties.filter(|property| property.kind != Kind::Sometimes);
        let time = search
            .deadline
            .filter(|_| !is_forced)
            .map(Deadline::remaining);
        Pacer {
            prover,
            properties: properties.map(|property| property.doc.name).collect(),
            limits: search.limits,
            clock: Clock::until(search.limits, search.deadline).for_search(),
            max_time: time.map(|time| time / 2),
            max_iterations: work.map_or(u64::MAX, |work| work.proof_iterations),
            is_forced,
            ends_early: model.options.fails_fast,
            has_violation: AtomicBool::new(false),
        }
    }

    pub(super) fn status(&self) -> Attempt {
        self.prover.advance(
            &self.properties,
            Duration::ZERO,
            self.max_iterations,
            self.limits,
        )
    }

    /// Runs the prover until it is decided, has taken `total` time, or reaches a limit.
    pub(super) fn advance(&self, total: Duration) -> Attempt {
        let total = self.max_time.map_or(total, |max| total.min(max));
        let mut attempt = self.status();
        while let Attempt::Paused(spent) = attempt
            && spent < total
        {
            let is_short = match self.clock.stop_growing() {
                Some(Stop::Memory) => true,
                Some(_) => break,
                None => !self.is_forced && self.clock.memory().is_half_spent(),
            };
            if is_short {
                self.prover.abandon(&self.shortage("memory"));
            }
            attempt = self.prover.advance(
                &self.properties,
                total.min(spent + POLL),
                self.max_iterations,
                self.limits,
            );
        }
        attempt
    }

    /// Returns the reason why an attempt has no proof.
    pub(super) fn reason(&self, attempt: Attempt) -> Option<String> {
        match attempt {
            Attempt::Paused(_) => Some(self.shortage("time")),
            Attempt::Proved(..) => None,
            Attempt::Failed(why) => Some(why),
        }
    }

    fn shortage(&self, resource: &str) -> String {
        if self.is_forced {
            format!("it needs more {resource}")
        } else {
            format!(
                "it needs more than its share of the {resource}; the method `pairs` gives it all"
            )
        }
    }

    /// Includes the prover's time and memory in a report.
    pub(super) fn account(&self, run: &mut Run) {
        run.seconds = self.clock.elapsed().as_secs_f64();
        run.states_per_second = (run.states as f64 / run.seconds.max(1e-6)) as u64;
        run.peak_bytes = run.peak_bytes.max(self.clock.memory().peak_bytes);
    }
}

/// The observer of a search on its leading thread, which pauses the search for the prover, and ends it after a proof.
pub(in crate::engine) struct Paced<'a> {
    pub(in crate::engine) observer: &'a dyn Observer,
    pub(in crate::engine) pacer: Option<&'a Pacer<'a>>,
    pub(in crate::engine) clock: &'a Clock<'a>,
    /// The time for which the search has paused.
    pub(in crate::engine) paused: Cell<Duration>,
}

impl Paced<'_> {
    /// Returns the progress without the pauses, which would make the search look endless.
    fn own(&self, progress: &Progress) -> Progress {
        Progress {
            elapsed: progress.elapsed.saturating_sub(self.paused.get()),
            ..*progress
        }
    }

    fn pace(&self, progress: &Progress) {
        let pacer = self
            .pacer
            .filter(|pacer| !pacer.has_violation.load(Ordering::Relaxed));
        let Some(pacer) = pacer else {
            return;
        };
        let expanded = progress.states.saturating_sub(progress.queue).max(1);
        // A search whose queue multiplies its states in this way will do so for several more layers.
        let growth = (progress.states as f64 / expanded as f64).powi(3);
        let ratio = SHARE * if pacer.ends_early { 1.0 } else { growth };
        let started = Instant::now();
        if let Attempt::Proved(..) = pacer.advance(share(progress.elapsed, ratio.min(MAX_LEAD))) {
            self.clock.expire();
        }
        self.paused.update(|paused| paused + started.elapsed());
    }
}

impl Observer for Paced<'_> {
    fn progress(&self, progress: &Progress) {
        let progress = &self.own(progress);
        self.observer.progress(progress);
        self.pace(progress);
    }

    fn estimated(&self, progress: &Progress, estimate: &Estimate) {
        let progress = &self.own(progress);
        self.observer.estimated(progress, estimate);
        self.pace(progress);
    }

    fn notice(&self, notice: &Notice) {
        self.observer.notice(notice);
    }

    fn violated(&self, property: &str, steps: &[String]) {
        if let Some(pacer) = self.pacer {
            pacer.has_violation.store(true, Ordering::Relaxed);
        }
        self.observer.violated(property, steps);
    }
}
