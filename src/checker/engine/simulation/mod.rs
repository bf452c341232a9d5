//! Random walks, for state spaces too large to search. They find violations, but prove nothing.
//!
//! A CRDT or a node runs on live replicas, in a [`campaign`]. Any other model is [walked](model_walks) state by state, and
//! so are the safety properties that live replicas cannot evaluate.

pub(crate) mod campaign;
mod coverage;
mod model_walks;
mod random_walk;
pub(crate) mod recording;
pub(crate) mod shrink;
mod shrinking;
pub(super) mod witnesses;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use concord_counterexample::explanation::Saved;
use concord_search::error::SearchError;
use concord_search::limits::{Clock, Limits, Notice, Observer, Stop};
use concord_search::model::{Description, Verdict};
use concord_search::sampling::Sampling;
use concord_search::simulator::Simulator;
use serde::Serialize;

use super::deepening::has_violation;
use super::findings::{Finding, Findings, Job, Outcome};
use super::report::Run;
use super::vacuity;
use campaign::Campaign;
use coverage::WalkCoverage;

/// The [`Run::strategy`] of random walks.
pub(super) const SIMULATION: &str = "simulation";
/// The reason for the verdict on a liveness property that live replicas cannot evaluate.
const UNCHECKED: &str =
    "it is not checked: only a search checks the liveness properties that are added to a `Check`";
/// The depth of [`Walks::mixed`] on a model that has no live replicas.
const DEFAULT_DEPTH: usize = 100;

/// The seed, number and length of a simulation's random walks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Walks {
    pub seed: u64,
    /// The maximum number of walks.
    pub count: u64,
    /// The maximum number of steps per walk. The fair steps with which a CRDT or nodes settle do not count.
    pub depth: usize,
    /// Whether each walk of a CRDT or of nodes draws its own length instead.
    has_mixed_depths: bool,
    keeps_going: bool,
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
}

/// The result of a simulation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Simulated {
    /// The simulation's report and counterexamples. The run is never marked complete. Counterexamples are shrunk until
    /// no single step can be removed, unless a limit is reached.
    pub outcome: Outcome,
    pub coverage: Coverage,
    /// The extent and the findings of the walks, if they ran on live replicas.
    pub sampled: Option<Sampling>,
    /// The counterexample of each of those findings. The outcome has only the first of each property.
    pub findings: Vec<Saved>,
}

/// The coverage of a simulation, in addition to the state and action counts of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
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

/// The parameters of a simulation, apart from the model.
pub(crate) struct Simulation<'a> {
    pub(crate) job: Job<'a>,
    pub(crate) walks: Walks,
    pub(crate) limits: &'a Limits,
    pub(crate) observer: &'a dyn Observer,
    /// The properties that the user has selected.
    pub(crate) selected: &'a [String],
    /// The names of the bounds that the command line has set.
    pub(crate) fixed: Vec<String>,
}

/// Returns whether the model has no live replicas, or a safety property that they cannot evaluate.
pub(crate) fn needs_model_walks(model: &Description<'_>) -> bool {
    let Some(simulator) = &model.schema().simulator else {
        return true;
    };
    let mut properties = model.schema().properties.iter();
    properties.any(|it| !it.kind.is_liveness() && !simulator.checks(it.doc.name))
}

impl Simulation<'_> {
    /// Runs the walks, and returns their verdicts and coverage; see [`crate::checker::simulate`].
    pub(crate) fn outcome(&self, model: &Description<'_>) -> Simulated {
        let (findings, coverage) = self.run(model);
        Simulated {
            coverage,
            sampled: findings.sampled.clone(),
            findings: findings.simulated.clone(),
            outcome: findings.outcome(model, self.job, self.observer),
        }
    }

    pub(super) fn run(&self, model: &Description<'_>) -> (Findings, Coverage) {
        let run = || {
            vacuity::validate(model, self.job);
            match model.schema().simulator.as_deref() {
                Some(simulator) if needs_model_walks(model) => self.run_both(model, simulator),
                Some(simulator) => self.run_live(model, simulator),
                None => model_walks::run(self, model),
            }
        };
        catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
            let error = SearchError::of_panic(&*panic).unwrap_or_else(|| resume_unwind(panic));
            let findings = Findings::invalid(model, self.job, &error);
            (findings, WalkCoverage::new(0).coverage())
        })
    }

    /// Walks through the model's states, and then runs live replicas, which also check liveness.
    fn run_both(&self, model: &Description<'_>, simulator: &dyn Simulator) -> (Findings, Coverage) {
        let clock = Clock::start(self.limits);
        let within = |timeout| Limits {
            timeout,
            ..self.limits.clone()
        };
        let simulation = |limits| Simulation {
            limits,
            fixed: self.fixed.clone(),
            ..*self
        };

        let half = within(self.limits.timeout.map(|timeout| timeout / 2));
        let (walked, coverage) = model_walks::run(&simulation(&half), model);
        let is_invalid = matches!(walked.notices.last(), Some(Notice::Invalid(_)));
        if is_invalid
            || walked.stop == Some(Stop::Interrupt)
            || has_violation(&walked) && !self.walks.keeps_going
        {
            return (walked, coverage);
        }

        let rest = within(
            self.limits
                .timeout
                .map(|timeout| timeout.saturating_sub(clock.elapsed())),
        );
        let (mut findings, coverage) = simulation(&rest).run_live(model, simulator);
        for decided in walked
            .properties
            .into_iter()
            .filter(|it| it.verdict != Verdict::Unknown)
        {
            let name = decided.property.doc.name;
            match findings
                .properties
                .iter_mut()
                .find(|it| it.property.doc.name == name)
            {
                Some(live) if live.verdict == Verdict::Unknown => *live = decided,
                Some(_) => {}
                None => findings.properties.push(decided),
            }
        }
        findings.stop = findings.stop.or(walked.stop);
        findings.run.seconds = clock.elapsed().as_secs_f64();
        (findings, coverage)
    }

    fn run_live(&self, model: &Description<'_>, simulator: &dyn Simulator) -> (Findings, Coverage) {
        let clock = Clock::start(self.limits);
        let campaign = Campaign {
            model,
            simulator,
            job: self.job,
            walks: self.walks,
            selected: self.selected,
            fixed: self.fixed.clone(),
            timeout: self.limits.timeout,
        };
        let sample = campaign.run(self.limits, self.observer);
        let mut findings = self.findings(
            model,
            &sample.covered,
            &vec![0; model.compiled.kinds],
            &clock,
        );
        let properties = model.properties.iter().enumerate();
        let properties = properties.filter(|(index, _)| model.guard != Some(*index));
        findings.properties = properties
            .map(|(_, it)| Finding::new(*it, Verdict::Unknown))
            .collect();
        for finding in &mut findings.properties {
            if finding.property.kind.is_liveness() && !simulator.checks(finding.property.doc.name) {
                finding.why = Some(UNCHECKED.to_owned());
            }
        }
        findings.add(&sample);
        findings.stop = sample.stop;
        findings.run.transitions = sample.sampling.steps;
        findings.run.actions = sample.actions;
        findings.notices.extend(sample.audit.map(Notice::Audit));
        (findings.notices.iter()).for_each(|notice| self.observer.notice(notice));
        let coverage = Coverage {
            counts_all_states: false,
            ..sample.covered.coverage()
        };
        (findings, coverage)
    }

    /// Returns the result of walks with this coverage, without verdicts.
    fn findings(
        &self,
        model: &Description<'_>,
        covered: &WalkCoverage,
        actions: &[u64],
        clock: &Clock<'_>,
    ) -> Findings {
        let origin = self.job.origin();
        let seconds = clock.elapsed().as_secs_f64();
        let threads = self.limits.threads;
        Findings {
            run: Run {
                strategy: SIMULATION.to_owned(),
                depth: covered.longest,
                peak_bytes: clock.memory().look(),
                ..Run::counted(model, &origin, threads, covered.states(), actions, seconds)
            },
            stop: None,
            notices: Vec::new(),
            assurance: None,
            properties: Vec::new(),
            sampled: None,
            simulated: Vec::new(),
        }
    }
}
