//! Decides whether a bug is fixed, once the steps of its counterexample no longer violate its property.
//!
//! A step that cannot be taken is no evidence. So the saved steps are followed as far as they apply, and the model is
//! checked again as it was when the bug was found. The *required* part of that work covers what the saved run needed,
//! and a limit that ends it makes the result inconclusive. The *optional* part gets only spare time, so that it cannot
//! fail a real fix.

pub(crate) mod check;
mod live;
mod states;

use std::time::Duration;

use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::follow::Guesses;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Rerun, RerunKind, RerunVerdict};
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Clock, Limits};
use concord_search::model::Description;
use concord_search::readable::counted;
use concord_search::simulator::{Activity, Random};
use rand::{RngExt as _, SeedableRng as _};

use crate::engine::simulation::Walks;

/// The maximum time of each kind of optional work, for all counterexamples of a model together.
const SPARE_TIME: Duration = Duration::from_secs(5);
/// The number of attempts to follow a counterexample.
const ATTEMPTS: u64 = 64;
/// The minimum number of new walks.
const MIN_WALKS: u64 = 200;
/// The factor by which the optional walks exceed the saved ones, because the saved run may have been lucky.
const WALK_FACTOR: u64 = 4;

/// Seeks the bug of each file whose replay has found no violation, and amends the results of the replays. `seek` may
/// reorder its cases.
///
/// # Errors
///
/// If the model cannot be checked.
pub fn recheck(
    files: &[&Saved],
    reruns: &mut [Rerun],
    seek: &mut dyn FnMut(&mut [Case<'_>]),
) -> Result<(), SearchError> {
    let mut cases = Vec::new();
    for (index, (saved, rerun)) in files.iter().zip(&*reruns).enumerate() {
        if rerun.verdict == RerunVerdict::NotReproduced {
            cases.push(Case::new(index, saved, rerun.clone()));
        }
    }
    if !cases.is_empty() {
        catch_mistake(|| seek(&mut cases))?;
    }
    for case in cases {
        reruns[case.index] = case.rerun;
    }
    Ok(())
}

/// A counterexample whose steps no longer violate its property, with its result so far.
///
/// A violation is final, and only a violation ends a doubt.
#[derive(Clone)]
pub struct Case<'a> {
    pub recorded: &'a Counterexample,
    /// Whether all saved steps could be taken.
    pub has_replayed: bool,
    /// The position of its file among all files.
    index: usize,
    /// The time of the last step of a search's path, if the file has it.
    time: Option<Duration>,
    rerun: Rerun,
    /// The facts of all live executions so far.
    activity: Activity,
}

impl<'a> Case<'a> {
    fn new(index: usize, saved: &'a Saved, rerun: Rerun) -> Self {
        let steps = saved.explanation.iter().flat_map(|it| &it.steps);
        let time = steps.filter_map(|step| step.time).max();
        Case {
            recorded: &saved.counterexample,
            has_replayed: rerun.kind == RerunKind::NotViolated,
            index,
            time: time.map(Duration::from_nanos),
            rerun,
            activity: Activity::default(),
        }
    }

    /// Returns whether no violation has been found yet.
    pub(crate) fn is_open(&self) -> bool {
        self.rerun.verdict == RerunVerdict::NotReproduced
    }

    fn seems_fixed(&self) -> bool {
        self.is_open() && self.rerun.inconclusive.is_none()
    }

    /// Records that other steps violate the property.
    pub fn violated(&mut self) {
        self.rerun = Rerun::other_path();
    }

    /// Records why the bug may still be there.
    pub fn doubt(&mut self, why: impl Into<String>) {
        if self.seems_fixed() {
            self.rerun.inconclusive = Some(why.into());
            self.rerun.extent = None;
        }
    }

    /// Records that the violation of another property leaves this one undecided.
    pub fn hidden_by(&mut self, property: &str) {
        self.doubt(format!("a violation of `{property}` may hide the bug"));
    }

    /// Records that these executions, which cover the saved run, do not violate the property.
    pub fn not_found_in(&mut self, extent: impl Into<String>) {
        if self.seems_fixed() {
            self.rerun.extent = Some(extent.into());
        }
    }

    /// Records that a complete search has found no violation.
    fn fixed(&mut self) {
        self.rerun.extent = None;
    }

    fn not_found_in_walks(&mut self, walks: u64) {
        self.not_found_in(counted(walks as usize, "new walk"));
    }

    fn too_few_walks(&mut self, walks: u64, required: u64) {
        self.doubt(format!(
            "a limit has ended it after {walks} of {required} walks"
        ));
    }
}

/// The limits that the rechecks of one model share.
pub(crate) struct Rechecker<'a> {
    limits: &'a Limits,
    clock: Clock<'a>,
    /// The number of runs that share the spare time.
    runs: u32,
    /// The walks that replace the search, if the model is sampled.
    pub(crate) sample: Option<Walks>,
}

impl<'a> Rechecker<'a> {
    pub(crate) fn new(limits: &'a Limits, runs: usize) -> Self {
        Rechecker {
            limits,
            clock: Clock::start(limits),
            runs: runs.max(1) as u32,
            sample: None,
        }
    }

    /// Seeks the bugs of one saved run. Unwinds if the model cannot be checked.
    pub(crate) fn run(&self, model: &Description<'_>, cases: &mut [Case<'_>]) {
        match model.schema().simulator.as_deref() {
            Some(simulator) if cases[0].recorded.is_simulated() => {
                live::recheck(self, model, simulator, cases);
            }
            _ => states::recheck(self, model, cases),
        }
    }

    /// Returns the limits of required work.
    pub(crate) fn required(&self) -> Limits {
        let timeout = self
            .limits
            .timeout
            .map(|it| it.saturating_sub(self.clock.elapsed()));
        Limits {
            timeout,
            ..self.limits.clone()
        }
    }

    /// Returns the limits of one of `parts` pieces of optional work. They leave most of the time to later required work.
    pub(crate) fn optional(&self, parts: usize) -> Limits {
        let mut limits = self.required();
        let spare = limits
            .timeout
            .map_or(SPARE_TIME, |left| SPARE_TIME.min(left / 6));
        limits.timeout = Some(spare / self.runs / parts as u32);
        limits
    }
}

/// Returns whether a search has found these counterexamples, and one of them has not recurred yet.
pub(crate) fn has_search_left(cases: &[Case<'_>]) -> bool {
    !cases[0].recorded.is_simulated() && cases.iter().any(Case::is_open)
}

/// Runs the attempt with this number, which determines its guesses.
fn with_guesses<T>(attempt: u64, follow: impl FnOnce(&mut Guesses<'_>) -> T) -> T {
    let mut generator = Random::seed_from_u64(attempt);
    follow(&mut Guesses {
        attempt,
        random: &mut || generator.random(),
    })
}
