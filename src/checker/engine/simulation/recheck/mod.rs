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

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::follow::Guesses;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Reproduction, Rerun, RerunVerdict};
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Clock, Limits};
use concord_search::model::{Description, Verdict};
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

/// The result of seeking a saved bug again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recheck {
    /// The replay, a complete search or a proof shows that the bug is gone.
    Fixed,
    /// This part of the executions, which covers the saved run, does not violate the property.
    NotFound(String),
    /// Other steps violate the property.
    Violated,
    /// The bug may still be there, for this reason.
    Inconclusive(String),
}

impl Recheck {
    /// Returns the verdict on the property.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Recheck::Fixed | Recheck::NotFound(_) => Verdict::Holds,
            Recheck::Violated => Verdict::Violated,
            Recheck::Inconclusive(_) => Verdict::Unknown,
        }
    }

    fn after_walks(walks: u64) -> Self {
        Recheck::NotFound(counted(walks as usize, "new walk"))
    }

    fn too_few_walks(walks: u64, required: u64) -> Self {
        Recheck::Inconclusive(format!(
            "a limit has ended it after {walks} of {required} walks"
        ))
    }

    fn never_handled(origin: &str) -> Self {
        Recheck::Inconclusive(format!("no execution has handled the exception {origin}"))
    }

    fn hidden_by(property: &str) -> Self {
        Recheck::Inconclusive(format!("a violation of `{property}` may hide the bug"))
    }
}

/// A counterexample whose steps no longer violate its property.
#[derive(Clone, Copy)]
pub struct Suspect<'a> {
    pub recorded: &'a Counterexample,
    /// Whether all saved steps could be taken.
    pub has_replayed: bool,
    /// The time of the last step of a search's path, if the file has it.
    time: Option<Duration>,
}

impl<'a> Suspect<'a> {
    /// Returns `None` if the replay has failed, or has found a violation.
    #[must_use]
    pub fn of(
        recorded: &'a Counterexample,
        explanation: Option<&Explanation>,
        replay: &Reproduction,
    ) -> Option<Self> {
        let time = explanation.and_then(|it| it.steps.iter().filter_map(|step| step.time).max());
        (replay.verdict() == RerunVerdict::NotReproduced).then_some(Suspect {
            recorded,
            has_replayed: matches!(replay, Reproduction::NotViolated { .. }),
            time: time.map(Duration::from_nanos),
        })
    }

    /// Returns the result of a replay, which counts as not reproduced only if `recheck` agrees.
    pub fn rerun(
        recorded: &'a Counterexample,
        replay: Reproduction,
        recheck: &mut dyn FnMut(&[Suspect<'_>]) -> Vec<Recheck>,
    ) -> Rerun {
        let Some(suspect) = Suspect::of(recorded, None, &replay) else {
            return replay.into();
        };
        match catch_mistake(|| recheck(&[suspect]).remove(0)) {
            Ok(Recheck::Fixed | Recheck::NotFound(_)) => replay.into(),
            Ok(Recheck::Violated) => Reproduction::OtherPath.into(),
            Ok(Recheck::Inconclusive(why)) => Rerun::unusable(format!(
                "the search for other steps was inconclusive: {why}"
            )),
            Err(error) => Rerun::unusable(error.to_string()),
        }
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

    /// Returns the result for each counterexample of one saved run. Unwinds if the model cannot be checked.
    pub(crate) fn run(&self, model: &Description<'_>, suspects: &[Suspect<'_>]) -> Vec<Recheck> {
        let cases = suspects.iter().map(|suspect| Case {
            suspect: *suspect,
            result: Recheck::Fixed,
            activity: Activity::default(),
        });
        let mut cases = Vec::from_iter(cases);
        match model.schema().simulator.as_deref() {
            Some(simulator) if suspects[0].recorded.is_simulated() => {
                live::recheck(self, model, simulator, &mut cases)
            }
            _ => states::recheck(self, model, &mut cases),
        }
        cases.into_iter().map(|case| case.result).collect()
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

/// A counterexample with its result so far.
struct Case<'a> {
    suspect: Suspect<'a>,
    result: Recheck,
    /// The facts of all live executions so far.
    activity: Activity,
}

impl Case<'_> {
    fn is_open(&self) -> bool {
        self.result != Recheck::Violated
    }

    /// Records a result. A violation is final, and only a violation ends a doubt.
    fn update(&mut self, result: Recheck) {
        if self.result.verdict() == Verdict::Holds || result == Recheck::Violated {
            self.result = result;
        }
    }
}

/// Runs the attempt with this number, which determines its guesses.
fn with_guesses<T>(attempt: u64, follow: impl FnOnce(&mut Guesses<'_>) -> T) -> T {
    let mut generator = Random::seed_from_u64(attempt);
    follow(&mut Guesses {
        attempt,
        random: &mut || generator.random(),
    })
}
