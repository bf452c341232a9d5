//! The result of a run, and the report on several runs. Their JSON form is `concord.check/1`.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use concord_search::assurance::Assurance;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::{CORRECT, Counterexample, Origin, run_name};
use concord_search::diagnostics::{AuditReport, Diagnosis};
use concord_search::limits::{Notice, Stop};
use concord_search::model::{Bounds, FairKinds, Kind, PREEMPTIONS, Verdict};
use concord_search::omission::{self, Omission};
use concord_search::readable;
use concord_search::sampling::Sampling;
use serde::{Deserialize, Serialize, Serializer};

use super::simulation::Coverage;
use super::vacuity;

/// The bounds on the faults of a cluster.
const FAULTS: [&str; 5] = [
    "crashes",
    "data_losses",
    "duplicates",
    "losses",
    "partitions",
];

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

/// A method that checks properties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "&str")]
pub enum Strategy {
    #[default]
    Search,
    Pairs,
    Induction,
    Simulation,
}

/// Returns the name in reports.
impl From<Strategy> for &str {
    fn from(strategy: Strategy) -> Self {
        match strategy {
            Strategy::Search => "bfs",
            Strategy::Pairs => "pairs",
            Strategy::Induction => "induction",
            Strategy::Simulation => "simulation",
        }
    }
}

/// The length and location of a counterexample.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Reference {
    pub length: usize,
    /// The file that the counterexample was saved to, if any.
    pub file: Option<String>,
}

/// The verdict on one property.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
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
    /// The names of the [strategies](Strategy) that have checked the property. Without one, the verdict is unknown.
    #[serde(skip)]
    pub checked_by: Vec<&'static str>,
    /// Why the property is undecided, or how the model's code failed.
    #[serde(skip)]
    pub why: Option<String>,
    /// For a `sometimes` property that random walks have checked, how many of them have reached it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub walks: Option<Frequency>,
}

/// The share of some random walks that have reached a witness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Frequency {
    pub reached: u64,
    pub total: u64,
}

/// Writes a text such as `3 of 500 walks`.
impl Display for Frequency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} of {}",
            self.reached,
            readable::counted(self.total as usize, "walk")
        )
    }
}

/// The greatest value of a quantity in the states of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Maximum {
    pub name: &'static str,
    pub value: u64,
    /// Whether the run has seen every state within the bounds. Otherwise a greater value may be possible.
    #[serde(rename = "exact")]
    pub is_exact: bool,
    /// An execution that reaches the value, unless that is 0 or a limit has ended the search for one. It is a
    /// counterexample to the invariant that the quantity stays below the value.
    #[serde(rename = "steps", serialize_with = "step_texts")]
    pub execution: Option<Saved>,
    /// The file that the execution was saved to, if any.
    pub file: Option<String>,
}

impl Display for Maximum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let extent = if self.is_exact {
            "exact within the bounds"
        } else {
            "the greatest seen, not a bound"
        };
        write!(
            f,
            "the maximum of {} is {} ({extent})",
            readable::visible(self.name),
            self.value
        )
    }
}

fn step_texts<S: Serializer>(execution: &Option<Saved>, serializer: S) -> Result<S::Ok, S::Error> {
    let steps = execution.as_ref().map(|saved| &saved.counterexample.steps);
    let texts = steps.map(|steps| Vec::from_iter(steps.iter().map(|step| &step.text)));
    texts.serialize(serializer)
}

/// The whole result of a search, a check, a simulation or a proof of one model.
///
/// [`Checked`](crate::Checked), [`crdt::Report`](crate::crdt::Report) and the command's reports are views of it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Run {
    /// The name of the system that the model belongs to.
    pub system: String,
    /// The name of the model.
    pub model: String,
    /// The name of the checked variant, or [`CORRECT`] for the model without seeded bugs.
    pub variant: String,
    /// The bounds of the model.
    pub bounds: Bounds,
    /// The method that the verdicts rest on.
    pub strategy: Strategy,
    /// The number of threads used.
    pub threads: usize,
    /// The number of unique states that were visited. It is 0 if a pair invariant has replaced the search, as are the
    /// transitions and the depth.
    pub states: usize,
    /// The number of transitions: the enabled actions, summed over all expanded states.
    pub transitions: u64,
    /// The maximum distance of a state from the initial states, in steps.
    pub depth: usize,
    /// Whether the whole state space was explored or covered by a proof, and every property was decided. For a
    /// sampled model, whose strategy is `simulation`, it means only that all walks of the check were taken. A large
    /// search whose properties are all `sometimes` is complete once it has reached them, and one with the bound `depth`
    /// once it has all states within that bound.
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
    /// The greatest value of each quantity.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub maxima: Vec<Maximum>,
    /// The things that the run has not exercised.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omissions: Vec<Omission>,
    /// The parts of the run that a limit has cut short, apart from its main search.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cuts: Vec<String>,
    /// The larger bounds whose search exceeds the default extent, such as `calls=4`. Walks have taken its place, so a
    /// pass is only sampled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unfinished_search: Option<String>,
    /// The settings and restrictions that qualify the verdicts. A simulation and an invalid model have none.
    #[serde(flatten)]
    pub assurance: Option<Assurance>,
    /// The part of a node's state that keeps the search from finishing, and the bound that would stop it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// The sentence that limits the meaning of every verdict on this model.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caveat: Option<&'static str>,

    /// Why the model cannot be checked. All verdicts are then unknown.
    #[serde(skip)]
    pub error: Option<String>,
    /// The limit that ended the run, if one did.
    #[serde(skip)]
    pub stop: Option<Stop>,
    /// The notices of the search that still matter once it has ended.
    #[serde(skip)]
    pub notices: Vec<Notice>,
    /// The names of the omissions that the run would have had if its incomplete search had been complete.
    #[serde(skip)]
    pub pending: Vec<String>,
    /// Whether no bound may waive an omission.
    #[serde(skip)]
    pub is_strict: bool,
    /// The first counterexample to each violated property.
    #[serde(skip)]
    pub counterexamples: Vec<Counterexample>,
    /// The explanations of those counterexamples, by property. They are costly, so a caller adds them to show them.
    #[serde(skip)]
    pub explanations: BTreeMap<String, Explanation>,
    /// The coverage of a simulation.
    #[serde(skip)]
    pub coverage: Coverage,
    /// The extent of the random walks, if they ran on live replicas, checked liveness or replaced the search.
    #[serde(skip)]
    pub sampled: Option<Sampling>,
    /// The counterexample of each of [their findings](Sampling::findings).
    #[serde(skip)]
    pub findings: Vec<Saved>,
    /// The audits that the run has passed.
    #[serde(skip)]
    pub audits: Vec<AuditReport>,
    /// The audit that the caller has deferred. It must pass before any verdict is shown.
    #[serde(skip)]
    pub deferred: Option<Diagnosis>,
}

impl Run {
    /// Creates the result of a run that has checked nothing yet.
    #[must_use]
    pub fn new(origin: &Origin<'_>) -> Self {
        Run {
            system: origin.system().to_owned(),
            model: origin.model.to_owned(),
            variant: origin.variant.to_owned(),
            ..Run::default()
        }
    }

    /// Returns whether the run checked the correct model rather than a variant.
    pub fn is_correct(&self) -> bool {
        self.variant == CORRECT
    }

    /// Returns the model's name, with the variant's if there is one: `counter/relay@no_relay`.
    pub fn name(&self) -> String {
        run_name(&self.model, &self.variant)
    }

    /// Returns whether any property has this verdict.
    pub fn has(&self, verdict: Verdict) -> bool {
        self.properties.iter().any(|it| it.verdict == verdict)
    }

    /// Returns the methods that have checked each property.
    pub fn checked_by(&self) -> BTreeMap<String, Vec<&'static str>> {
        let entry = |it: &PropertyVerdict| (it.name.clone(), it.checked_by.clone());
        self.properties.iter().map(entry).collect()
    }

    /// Returns a line for each reason of a verdict that no step of a counterexample states.
    pub fn reasons(&self) -> impl Iterator<Item = String> {
        self.properties.iter().filter_map(|property| {
            let why = property.why.as_ref()?;
            let steps = property.counterexample.as_ref().map_or(0, |it| it.length);
            (steps == 0).then(|| format!("{}: {why}", property.name))
        })
    }

    /// Returns the [`Assurance::proof_lines`] that belong beside the verdict. Why the pair invariant did not apply
    /// matters only if nothing else has decided the check, or to a reader who asks for details.
    pub fn method_lines(&self, with_reason: bool) -> Option<String> {
        let assurance = self.assurance.as_ref()?;
        let is_relevant = with_reason || assurance.proof.is_some() || assurance.induction.is_some();
        // Walks exceed the bounds of a proof, so they can fail in spite of one.
        let is_refuted = assurance.proof.is_some() && !self.findings.is_empty();
        assurance
            .proof_lines()
            .filter(|_| is_relevant && !is_refuted)
    }

    /// Returns the bounds that limit the verdict, as `crashes=1 replicas=3`.
    pub fn bounds_text(&self) -> String {
        let assurance = match &self.assurance {
            Some(assurance) => assurance,
            // Walks on live replicas exceed the bounds, and report their own extent.
            None if self.has_live_walks() => return String::new(),
            None => return readable::bounds(&self.bounds),
        };
        let mut bounds = self.bounds.clone();
        if let Some(proof) = &assurance.proof {
            // A pair invariant also covers every order, and any number of messages of a timer.
            bounds.retain(|name, _| {
                !proof.unbounded.contains(&name.as_str())
                    && name != "timer_messages"
                    && name != PREEMPTIONS
            });
        }
        if assurance.induction.is_some() {
            bounds.clear();
        }
        let mut text = readable::bounds(&bounds);
        // The text omits zeros, from which a reader cannot tell that the model has these faults at all.
        let is_zero = |name: &&str| bounds.get(*name).is_some_and(|count| *count == 0);
        if FAULTS.iter().all(is_zero) {
            text += "; no crashes, losses, duplicates or partitions";
        }
        text
    }

    /// Returns the [states of an unfinished search under a larger bound](Assurance::partial_states).
    pub fn partial_states(&self) -> Option<usize> {
        self.assurance.as_ref()?.partial_states
    }

    /// Returns the [number of steps that the verdicts cover](Assurance::within_steps), if the model has longer paths.
    pub fn within_steps(&self) -> Option<usize> {
        self.assurance.as_ref()?.within_steps
    }

    /// Returns whether random walks have taken the place of a search, so that a pass proves nothing about it.
    pub fn is_sampled(&self) -> bool {
        self.strategy == Strategy::Simulation || self.unfinished_search.is_some()
    }

    /// Returns the line that says why a run with a complete search is [sampled](Run::is_sampled).
    pub fn unfinished_line(&self) -> Option<String> {
        let bounds = self.unfinished_search.as_ref()?;
        let remedy = if bounds.starts_with(PREEMPTIONS) {
            "; set that bound, or choose the method `search` for every order"
        } else {
            ""
        };
        Some(format!(
            "only sampled beyond that: a search with {bounds} exceeds the default extent{remedy}"
        ))
    }

    /// Returns whether the run has taken walks on the live replicas of a CRDT or of nodes.
    pub fn has_live_walks(&self) -> bool {
        self.sampled.as_ref().is_some_and(|it| it.max_nodes > 0)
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
        let mut lines = Vec::new();
        if self.has(Verdict::Violated) {
            return lines;
        }
        if !self.cuts.is_empty() {
            lines.push(format!("cut short: {}", self.cuts.join("; ")));
            lines.push("  Raise or remove the limit, or set a smaller workload.".to_owned());
        }
        for omission in &self.omissions {
            lines.extend(omission.to_string().lines().map(str::to_owned));
        }
        lines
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
        let mut failures = Vec::from_iter(self.error.clone());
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

/// The report on all runs of one invocation.
#[derive(Clone, Debug, Serialize)]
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
