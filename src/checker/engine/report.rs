//! The report of a check, in the JSON format `concord.check/1`.

use std::collections::BTreeMap;

use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::model::{Bounds, FairKinds, Kind, Verdict};
use concord_search::omission::{self, Omission};
use serde::{Deserialize, Serialize};

use super::vacuity;

/// The overall result of one run, or of all runs in a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Judgement {
    /// The correct model satisfies its properties, or the seeded bug of a variant was detected.
    Pass,
    /// The correct model violates a property or never takes one of its actions, or a variant's seeded bug was not
    /// detected.
    Fail,
    /// A limit has cut the run short, or it has an omission that is not allowed.
    Inconclusive,
}

/// A method that checks properties. [`Run::strategy`] holds its name.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strategy {
    Search,
    Pairs,
    Induction,
    Simulation,
}

impl Strategy {
    /// Returns the name in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Strategy::Search => "bfs",
            Strategy::Pairs => "pairs",
            Strategy::Induction => "induction",
            Strategy::Simulation => "simulation",
        }
    }
}

/// The length and location of a counterexample.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub length: usize,
    /// The file that the counterexample was saved to, if any.
    pub file: Option<String>,
}

/// The verdict on one property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PropertyVerdict {
    /// The property's name.
    pub name: String,
    pub kind: Kind,
    /// The fairness assumptions of a liveness property.
    pub fairness: Option<FairKinds>,
    /// The verdict that the run reached.
    pub verdict: Verdict,
    /// The verdict required for a pass. With `None`, the property does not affect the run's result.
    pub expected: Option<Verdict>,
    /// The counterexample, if the property is violated.
    pub counterexample: Option<Reference>,
}

/// The report on one checked model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Run {
    /// The name of the system that the model belongs to.
    pub system: String,
    /// The name of the model.
    pub model: String,
    /// The name of the checked variant, or [`CORRECT`] for the model without seeded bugs.
    pub variant: String,
    /// The bounds of the model.
    pub bounds: Bounds,
    /// The name of the strategy: `bfs`, `simulation`, `induction`, or `pairs` for the pair invariant of nodes.
    pub strategy: String,
    /// The number of threads used.
    pub threads: usize,
    /// The number of unique states that were visited.
    pub states: usize,
    /// The number of transitions: the enabled actions, summed over all expanded states.
    pub transitions: u64,
    /// The maximum distance of a state from the initial states, in steps.
    pub depth: usize,
    /// Whether the whole state space was explored or covered by a proof, and every property was decided. For a
    /// sampled model, whose strategy is `simulation`, it means only that all walks of the check were taken. A large
    /// search whose properties are all `sometimes` is complete once it has reached them.
    pub complete: bool,
    /// The run's duration in seconds.
    pub seconds: f64,
    /// Unique states per second.
    pub states_per_second: u64,
    /// The peak memory use of the process during the run, in bytes.
    pub peak_bytes: usize,
    /// The number of transitions per action kind, including zeros.
    pub actions: BTreeMap<String, u64>,
    /// The verdict on each property, in the model's order.
    pub properties: Vec<PropertyVerdict>,
    /// The things that the run has not exercised.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<Omission>,
    /// The parts of the run that a limit has cut short, apart from its main search.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cuts: Vec<String>,
}

impl Run {
    /// Returns whether the run checked the correct model rather than a variant.
    pub fn is_correct(&self) -> bool {
        self.variant == CORRECT
    }

    /// Returns the model's name, with the variant's if there is one: `counter/relay@no_relay`.
    pub fn name(&self) -> String {
        run_name(&self.model, &self.variant)
    }

    /// Returns whether the run has this strategy.
    #[doc(hidden)]
    #[must_use]
    pub fn is_by(&self, strategy: Strategy) -> bool {
        self.strategy == strategy.name()
    }

    pub(super) fn has_taken(&self, kind: &str) -> bool {
        self.actions.get(kind).is_some_and(|count| *count > 0)
    }

    /// Returns whether no limit has cut the run short, and all of its omissions are allowed.
    pub fn has_full_extent(&self) -> bool {
        self.cuts.is_empty() && omission::are_allowed(&self.omissions)
    }

    /// Keeps an omission from failing the run, as an unreached `sometimes` property or a declared action would.
    pub fn excuse(&mut self, omission: &Omission) {
        self.actions
            .retain(|kind, _| vacuity::untaken_action(kind).name != omission.name);
        for property in &mut self.properties {
            if vacuity::unreached(&property.name).name == omission.name {
                property.expected = None;
            }
        }
    }

    /// Returns the lines about the cuts and the omissions. A violation makes them irrelevant.
    pub fn caveats(&self) -> Vec<String> {
        let mut verdicts = self.properties.iter().map(|property| property.verdict);
        if verdicts.any(|verdict| verdict == Verdict::Violated) {
            return Vec::new();
        }
        caveats(&self.cuts, &self.omissions)
    }

    /// Returns the run's overall result. A variant with a seeded bug passes if it violates the expected properties.
    pub fn judgement(&self) -> Judgement {
        if !self.failures().is_empty() {
            return Judgement::Fail;
        }
        let mut expecting = self.properties.iter().filter(|p| p.expected.is_some());
        let is_as_expected = expecting.all(|p| p.expected == Some(p.verdict));
        if is_as_expected && self.has_full_extent() && (self.complete || !self.is_correct()) {
            Judgement::Pass
        } else {
            Judgement::Inconclusive
        }
    }

    /// Returns the reasons why the run fails, one line each, or an empty list if it does not fail.
    pub fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        if !self.is_correct() && self.properties.iter().all(|p| p.expected.is_none()) {
            failures.push("the variant is expected to violate nothing".to_owned());
        }
        for property in &self.properties {
            let name = &property.name;
            match (property.expected, property.verdict) {
                (Some(Verdict::Holds), Verdict::Violated) => {
                    failures.push(format!("{name} is violated"));
                }
                (Some(Verdict::Reached), Verdict::Unreached) => {
                    failures.push(format!("{name} is never reached"));
                }
                (Some(Verdict::Violated), Verdict::Holds) if self.cuts.is_empty() => {
                    failures.push(format!("{name} holds: the variant was not caught"));
                }
                _ => {}
            }
        }
        if self.is_correct() && self.complete {
            let silent = self.actions.iter().filter(|(_, count)| **count == 0);
            failures.extend(silent.map(|(kind, _)| format!("action {kind} never fired")));
        }
        failures
    }
}

/// Returns the lines that say what a check has left out, and how to get it.
pub(crate) fn caveats(cuts: &[String], omissions: &[Omission]) -> Vec<String> {
    let mut lines = Vec::new();
    if !cuts.is_empty() {
        lines.push(format!("cut short: {}", cuts.join("; ")));
        lines.push("  Raise or remove the limit, or set a smaller workload.".to_owned());
    }
    for omission in omissions {
        lines.extend(omission.to_string().lines().map(str::to_owned));
    }
    lines
}

/// The report on all runs of one invocation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// The format identifier, `concord.check/1`.
    pub schema: String,
    /// The combined result of all runs.
    pub verdict: Judgement,
    /// The total duration in seconds.
    pub seconds: f64,
    pub runs: Vec<Run>,
}

impl Report {
    /// Combines `runs` into a report. It fails if any run fails, and otherwise is inconclusive if any run is.
    pub fn new(runs: Vec<Run>, seconds: f64) -> Self {
        let is_any = |judgement| runs.iter().any(|run| run.judgement() == judgement);
        let verdict = if is_any(Judgement::Fail) {
            Judgement::Fail
        } else if is_any(Judgement::Inconclusive) {
            Judgement::Inconclusive
        } else {
            Judgement::Pass
        };
        Report {
            schema: "concord.check/1".to_owned(),
            verdict,
            seconds,
            runs,
        }
    }

    /// Returns the process exit code: 0 for a pass, 1 for a failure, 3 if inconclusive.
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            Judgement::Pass => 0,
            Judgement::Fail => 1,
            Judgement::Inconclusive => 3,
        }
    }
}
