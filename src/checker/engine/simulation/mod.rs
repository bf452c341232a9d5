//! Random walks, for state spaces too large to search. They find violations, but prove nothing.
//!
//! A CRDT or a node runs on live replicas, in a [`campaign`]. Any other model is [walked](model_walks) state by state, and
//! so are the safety properties that live replicas cannot evaluate.

pub(crate) mod campaign;
mod model_walks;
mod random_walk;
pub(crate) mod recheck;
pub(crate) mod recording;
#[cfg(feature = "registry")]
pub(crate) mod sample;
pub(super) mod settle;
pub(crate) mod shrink;
mod shrinking;
pub(super) mod witnesses;

use concord_search::counterexample::discovery::Discovery;
use concord_search::limits::Clock;
use concord_search::model::{Description, Kind, Verdict};
use concord_search::time::{Deadline, Stopwatch};
use concord_search::walk::WalkCoverage;
use serde::Serialize;

use super::findings::{Finding, Findings};
use super::plan::{Change, Plan};
use super::report::{Frequency, Run, Strategy};
use super::vacuity;
use campaign::Campaign;

/// The depth of [`Walks::mixed`] on a model that has no live replicas.
pub(super) const DEFAULT_DEPTH: usize = 100;

/// The seed, number and length of a simulation's random walks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Walks {
    pub seed: u64,
    /// The maximum number of walks.
    pub count: u64,
    /// The maximum number of steps per walk. The fair steps with which it settles do not count.
    pub depth: usize,
    /// Whether each walk of a CRDT or of nodes draws its own length instead.
    has_mixed_depths: bool,
    pub(super) keeps_going: bool,
    weights: Option<&'static [(&'static str, u32)]>,
    /// Whether the walks replace the search of a check, so that its limit on states applies to them.
    pub(super) is_sample: bool,
}

impl Walks {
    /// Creates the parameters for `count` walks of at most `depth` steps.
    #[must_use]
    pub fn new(seed: u64, count: u64, depth: usize) -> Self {
        Walks {
            seed,
            count,
            depth,
            has_mixed_depths: false,
            keeps_going: false,
            weights: None,
            is_sample: false,
        }
    }

    /// Creates the parameters for `count` walks of the default length: 60 to 2,000 steps for a CRDT or for nodes, and
    /// 100 for any other model.
    #[must_use]
    pub fn mixed(seed: u64, count: u64) -> Self {
        Walks {
            has_mixed_depths: true,
            ..Walks::new(seed, count, DEFAULT_DEPTH)
        }
    }

    /// Takes all walks even after a violation. The findings of a CRDT or of nodes are grouped by cause.
    #[must_use]
    pub fn keep_going(mut self, enabled: bool) -> Self {
        self.keeps_going = enabled;
        self
    }

    /// Sets how often each action kind of a `Checkable` model is taken, however many of its actions are enabled. Other
    /// kinds have the weight 1.
    ///
    /// Each walk varies these weights, slows down some fair actions, and draws its length. Walks on the live replicas
    /// of a CRDT or of nodes ignore the weights.
    #[must_use]
    pub fn weighted(mut self, weights: &'static [(&'static str, u32)]) -> Self {
        self.weights = Some(weights);
        self
    }

    /// Returns the record of the first `count` walks, for a counterexample that the last of them has found.
    fn discovery(self, count: u64) -> Discovery {
        Discovery {
            seed: self.seed,
            count,
            depth: (!self.has_mixed_depths).then_some(self.depth),
        }
    }
}

/// The coverage of a simulation, in addition to the state and action counts of its run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// The number of walks taken.
    pub walks: u64,
    /// The number of distinct pairs of consecutive action kinds.
    pub pairs: usize,
    /// Whether the run's state count includes all visited states. Counting stops at ten million, and live replicas
    /// are told apart only by their views.
    pub counts_all_states: bool,
}

impl Coverage {
    fn of(covered: &WalkCoverage) -> Self {
        Coverage {
            walks: covered.walks,
            pairs: covered.pairs(),
            counts_all_states: covered.counts_all_states(),
        }
    }
}

/// One stage of random walks. Its methods unwind if the model is invalid.
pub(super) struct Simulation<'a> {
    pub(super) plan: &'a Plan<'a>,
    pub(super) stopwatch: &'a dyn Stopwatch,
    /// The end of the walks. Shrinking may go on until the user's timeout.
    pub(super) deadline: Option<Deadline<'a>>,
    /// Whether no search has preceded the walks.
    pub(super) is_alone: bool,
    /// The bound in which the walks on live replicas differ from the model.
    pub(super) change: Option<Change>,
    /// The number of steps after which no further walk on live replicas counts.
    pub(super) max_steps: Option<u64>,
}

impl Simulation<'_> {
    pub(super) fn walk_states(&self, model: &Description<'_>) -> Findings {
        vacuity::validate(model, self.plan.search.job);
        model_walks::run(self, model)
    }

    pub(super) fn walk_live(&self, model: &Description<'_>) -> Findings {
        if self.is_alone {
            vacuity::validate(model, self.plan.search.job);
        }
        let simulator = model.schema().simulator.as_deref();
        let campaign = Campaign {
            simulation: self,
            model,
            simulator: simulator.expect("the plan has live walks"),
        };
        let clock = self.clock();
        let sample = campaign.run(&clock);
        let actions = vec![0; model.compiled.kinds];
        let mut findings = self.findings(model, &sample.covered, &actions, &clock);
        for (index, property) in model.properties.iter().enumerate() {
            let name = property.doc.name;
            let mut finding = Finding::new(*property, Verdict::Unknown);
            if sample
                .sampling
                .findings
                .iter()
                .any(|group| group.property == name)
            {
                finding.verdict = Verdict::Violated;
            } else if sample.reached.contains_key(name) {
                finding.verdict = Verdict::Reached;
            }
            let is_decided = finding.verdict != Verdict::Unknown
                || sample.sampling.walks > 0 && !sample.undecided.contains(&name);
            if is_decided && campaign.simulator.checks(name) {
                finding = finding.by(Strategy::Simulation);
                finding.walks = (property.kind == Kind::Sometimes).then(|| Frequency {
                    reached: sample.reached.get(name).copied().unwrap_or(0),
                    total: sample.sampling.walks,
                });
            }
            findings
                .properties
                .extend((model.guard != Some(index)).then_some(finding));
        }
        // After a search, its own audit is the one to report.
        if self.is_alone {
            findings.run.audits.extend(sample.audit);
        }
        findings.run.stop = sample.stop;
        findings.activity = sample.activity;
        findings.met = sample.reached.into_keys().collect();
        findings.run.omissions = sample.omissions;
        findings.run.transitions = sample.sampling.steps;
        findings.run.actions = sample.actions;
        findings.run.coverage.counts_all_states = false;
        findings.run.sampled = Some(sample.sampling);
        findings.run.findings = sample.findings;
        findings
    }

    fn clock(&self) -> Clock<'_> {
        Clock::until(self.plan.search.limits, self.deadline).for_search()
    }

    /// Returns the result of walks with this coverage, without verdicts.
    fn findings(
        &self,
        model: &Description<'_>,
        covered: &WalkCoverage,
        actions: &[u64],
        clock: &Clock<'_>,
    ) -> Findings {
        let origin = self.plan.search.job.origin();
        let seconds = clock.elapsed().as_secs_f64();
        let threads = self.plan.search.limits.threads;
        let run = Run {
            strategy: Strategy::Simulation,
            coverage: Coverage::of(covered),
            depth: covered.longest,
            peak_bytes: clock.memory().look(),
            ..Run::counted(model, &origin, threads, covered.states(), actions, seconds)
        };
        Findings::new(run, Vec::new())
    }
}
