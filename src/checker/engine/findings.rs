//! The per-property results of a search or a simulation, and their conversion into a report.

use std::collections::BTreeMap;

use concord_search::assurance::Assurance;
use concord_search::counterexample::discovery::Discovery;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::{CORRECT, Counterexample, Origin};
use concord_search::counterexample::path::Path;
use concord_search::error::SearchError;
use concord_search::invalid::is_endless;
use concord_search::limits::{Notice, Observer, Stop};
use concord_search::model::{Bounds, COMPUTABLE, Description, Kind, PropertyInfo, Verdict};
use concord_search::proof::Proof;
use concord_search::sampling::Sampling;
use concord_search::simulator::Activity;

use super::plan::Change;
use super::report::{PropertyVerdict, Reference, Run, Strategy};
use super::simulation::Coverage;
use super::vacuity::{self, COMPARED};

/// The result of a run: its report, its counterexamples, and the limit that ended it.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub run: Run,
    /// A counterexample for each violated property.
    pub counterexamples: Vec<Counterexample>,
    /// The limit that ended the run, if one did.
    pub stop: Option<Stop>,
}

/// The model and variant that a run checks.
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// The name of the model, in the form `system/model`.
    pub model: &'a str,
    /// The variant's name and the properties that it must violate, or `None` for the correct model.
    pub variant: Option<(&'a str, &'a [&'a str])>,
}

impl<'a> Job<'a> {
    /// Returns the verdict that a property must get for the run to pass, or `None` if any verdict is acceptable.
    pub(super) fn expected(self, property: &PropertyInfo) -> Option<Verdict> {
        let name = &property.doc.name;
        match (self.variant, property.kind) {
            (Some((_, violates)), _) => violates.contains(name).then_some(Verdict::Violated),
            (None, Kind::Sometimes) => Some(Verdict::Reached),
            (None, _) => Some(Verdict::Holds),
        }
    }

    pub(crate) fn origin(self) -> Origin<'a> {
        Origin {
            model: self.model,
            variant: self.variant.map_or(CORRECT, |(name, _)| name),
        }
    }
}

/// The results of a stage, or of a whole plan.
pub(crate) struct Findings {
    /// The run's report, with counts but without property verdicts yet.
    pub(crate) run: Run,
    /// Whether the depth of `run` is that of the model. A large pass may not know it.
    pub(super) has_depth: bool,
    /// The bounds in which the model of the paths differs from the user's.
    pub(crate) changes: Vec<Change>,
    pub(crate) stop: Option<Stop>,
    /// The limit that has ended a second search before its own maximum, and the bound of that search.
    pub(super) partial_search: Option<(Option<Stop>, Change)>,
    pub(super) notices: Vec<Notice>,
    /// The settings and caveats that qualify the verdicts. `None` for a simulation or an invalid model.
    pub(crate) assurance: Option<Assurance>,
    pub(crate) properties: Vec<Finding>,
    /// The largest search that has finished without a violation.
    pub(crate) exhausted: Option<Extent>,
    pub(super) coverage: Option<Coverage>,
    /// The extent of a simulation of live replicas.
    pub(crate) sampled: Option<Sampling>,
    /// Its counterexamples, which are no paths of the model.
    pub(crate) simulated: Vec<Saved>,
    /// The attempts and the successes of the walks and of the proof.
    pub(super) activity: Activity,
    /// The messages of the premises that the walks have met.
    pub(super) met: Vec<&'static str>,
}

/// The size of a search that has finished without a violation.
pub(crate) struct Extent {
    pub(crate) bounds: Bounds,
    pub(crate) states: usize,
}

impl Extent {
    pub(super) fn of(findings: &Findings) -> Option<Self> {
        (findings.run.complete && !findings.has_violation()).then(|| Extent {
            bounds: findings.run.bounds.clone(),
            states: findings.run.states,
        })
    }
}

/// The verdict on one property, with its supporting path.
pub(crate) struct Finding {
    pub(super) property: PropertyInfo,
    pub(crate) verdict: Verdict,
    /// The methods that have checked the property, in order. Without one, the verdict is unknown.
    pub(super) checked_by: Vec<Strategy>,
    /// The path that decides the property, or shows why it is undecided.
    pub(super) path: Option<Path>,
    pub(super) cycle_start: Option<usize>,
    /// The walks that have found the path, unless a search has.
    pub(super) discovery: Option<Discovery>,
    /// Whether the path exists only because of a restriction of the search.
    pub(super) is_spurious: bool,
    /// Why the property is undecided, or how the model's code failed.
    pub(crate) why: Option<String>,
}

impl Finding {
    pub(super) fn new(property: PropertyInfo, verdict: Verdict) -> Self {
        Finding {
            property,
            verdict,
            checked_by: Vec::new(),
            path: None,
            cycle_start: None,
            discovery: None,
            is_spurious: false,
            why: None,
        }
    }

    pub(super) fn by(mut self, strategy: Strategy) -> Self {
        self.checked_by.push(strategy);
        self
    }

    pub(super) fn because(mut self, why: impl Into<String>) -> Self {
        self.why = Some(why.into());
        self
    }

    pub(super) fn with_path(mut self, model: &Description<'_>, path: Option<Path>) -> Self {
        if let (COMPUTABLE, Some(path)) = (self.property.doc.name, &path) {
            self.why = model.failure(path.last());
        }
        if let (Verdict::Violated, Some(path)) = (self.verdict, &path) {
            model.confirm(&path.states, &path.actions);
        }
        self.path = path;
        self
    }

    /// Returns the property's path in the saved counterexample format, or `None` if it has no path.
    pub(crate) fn record(&self, model: &Description<'_>, job: Job<'_>) -> Option<Counterexample> {
        let path = self.path.as_ref()?;
        let mut found = job
            .origin()
            .counterexample(model, &self.property, path, self.cycle_start);
        if let Some(discovery) = self.discovery {
            discovery.record(&mut found);
        }
        Some(found)
    }
}

impl Findings {
    pub(super) fn new(run: Run, properties: Vec<Finding>) -> Self {
        Findings {
            run,
            has_depth: true,
            changes: Vec::new(),
            stop: None,
            partial_search: None,
            notices: Vec::new(),
            assurance: None,
            properties,
            exhausted: None,
            coverage: None,
            sampled: None,
            simulated: Vec::new(),
            activity: Activity::default(),
            met: Vec::new(),
        }
    }

    /// Returns the findings of a run that has checked none of these properties.
    pub(super) fn unknown(
        model: &Description<'_>,
        job: Job<'_>,
        properties: &[PropertyInfo],
    ) -> Self {
        let actions = vec![0; model.compiled.kinds];
        let unknown = |property: &PropertyInfo| Finding::new(*property, Verdict::Unknown);
        let run = Run::counted(model, &job.origin(), 1, 0, &actions, 0.0);
        Findings::new(run, properties.iter().map(unknown).collect())
    }

    /// Returns the result for an invalid model: all verdicts are unknown, and `error` is a notice. For callers that
    /// cannot return an error.
    ///
    /// An endless loop in the set-up is a bug of the checked code, so it is a violation, although it has no path.
    pub(super) fn invalid(model: &Description<'_>, job: Job<'_>, error: &SearchError) -> Self {
        if is_endless(&error.to_string()) {
            let property = PropertyInfo::new(COMPUTABLE, Kind::Always);
            let finding = Finding::new(property, Verdict::Violated).by(Strategy::Search);
            let mut findings = Findings::unknown(model, job, &model.schema().properties);
            findings.properties.push(finding.because(error.to_string()));
            return findings;
        }
        Findings {
            notices: vec![Notice::Invalid(error.to_string())],
            ..Findings::unknown(model, job, &model.schema().properties)
        }
    }

    /// Returns why the model cannot be checked.
    pub(crate) fn error(&self) -> Option<&str> {
        match self.notices.last()? {
            Notice::Invalid(why) => Some(why),
            _ => None,
        }
    }

    pub(super) fn is_aborted(&self) -> bool {
        self.error().is_some() || self.stop == Some(Stop::Interrupt)
    }

    pub(super) fn has_violation(&self) -> bool {
        let mut properties = self.properties.iter();
        properties.any(|it| it.verdict == Verdict::Violated)
    }

    pub(super) fn proof(&self) -> Option<&Proof> {
        self.assurance.as_ref()?.proof.as_ref()
    }

    /// Returns the number of walks that have ended.
    pub(super) fn walks(&self) -> u64 {
        self.coverage.map_or(0, |it| it.walks)
    }

    /// Returns the number of states from which the growth of a check is estimated.
    pub(super) fn size(&self) -> usize {
        self.proof()
            .map_or(self.run.states, |proof| proof.local_states)
    }

    /// Returns the names of the methods that have checked each property.
    pub(super) fn checked_by(&self) -> BTreeMap<String, Vec<&'static str>> {
        let entry = |finding: &Finding| {
            let names = finding.checked_by.iter().map(|strategy| strategy.name());
            (finding.property.doc.name.to_owned(), names.collect())
        };
        self.properties.iter().map(entry).collect()
    }

    /// Adds the findings of random walks, which can only violate or reach a property. The counts stay as they are.
    pub(super) fn merge(&mut self, walked: Findings) {
        for mut new in walked.properties {
            let name = new.property.doc.name;
            let Some(known) = self
                .properties
                .iter_mut()
                .find(|it| it.property.doc.name == name)
            else {
                self.properties
                    .extend((new.verdict != Verdict::Unknown).then_some(new));
                continue;
            };
            let mut checked_by = std::mem::take(&mut known.checked_by);
            checked_by.append(&mut new.checked_by);
            checked_by.sort_unstable();
            checked_by.dedup();
            if new.verdict != Verdict::Unknown && new.verdict != known.verdict {
                *known = new;
            }
            known.checked_by = checked_by;
        }
        self.stop = self
            .stop
            .filter(|_| walked.stop != Some(Stop::Interrupt))
            .or(walked.stop);
        self.activity.merge(&walked.activity);
        self.met.extend(walked.met);
        self.run.omissions.extend(walked.run.omissions);
        if walked.sampled.is_some() {
            self.sampled = walked.sampled;
            self.simulated = walked.simulated;
        }
    }

    /// Records which methods have checked each property, in the parts that reports show.
    pub(super) fn credit_methods(&mut self) {
        if let Some(sampled) = self.sampled.as_mut().filter(|it| it.walks > 0) {
            let names = self
                .properties
                .iter()
                .filter(|it| !it.checked_by.contains(&Strategy::Simulation));
            let names = names.map(|it| it.property.doc.name);
            sampled.unchecked = names.map(str::to_owned).collect();
        }
        let checked_by = self.checked_by();
        if let Some(assurance) = &mut self.assurance {
            assurance.checked_by = checked_by;
            assurance.sampled.clone_from(&self.sampled);
        }
    }

    /// Records that the model panicked or was nondeterministic, and makes every verdict that needs a complete search
    /// unknown.
    pub(super) fn fail(&mut self, why: String) {
        let guard = self
            .properties
            .pop_if(|p| p.property.doc.name == COMPUTABLE);
        for finding in &mut self.properties {
            if matches!(finding.verdict, Verdict::Holds | Verdict::Unreached) {
                finding.verdict = Verdict::Unknown;
            }
        }
        let property = PropertyInfo::new(COMPUTABLE, Kind::Always);
        let unlocated = Finding::new(property, Verdict::Violated)
            .by(Strategy::Search)
            .because(why);
        let located = guard.filter(|guard| guard.verdict == Verdict::Violated);
        self.properties.push(located.unwrap_or(unlocated));
        self.run.complete = false;
    }

    /// Converts the results into a report. Explanations that the report has no field for go to the observer.
    pub(crate) fn outcome(
        mut self,
        model: &Description<'_>,
        job: Job<'_>,
        observer: &dyn Observer,
    ) -> Outcome {
        let mut counterexamples = Vec::new();
        for finding in self.properties {
            let (property, name) = (&finding.property, finding.property.doc.name);
            let mut simulated = self.simulated.iter().map(|saved| &saved.counterexample);
            let simulated = simulated.find(|found| found.property == name);
            let mut found = finding.record(model, job).or(simulated.cloned());
            found.take_if(|_| finding.verdict != Verdict::Violated);
            match (found.as_mut().and_then(|f| f.steps.last_mut()), finding.why) {
                (Some(last), Some(why)) => last.text = format!("{} ({why})", last.text),
                (None, Some(why)) => observer.notice(&Notice::Reason {
                    property: name.to_owned(),
                    why,
                }),
                (_, None) => {}
            }
            self.run.properties.push(PropertyVerdict {
                name: name.to_owned(),
                kind: property.kind,
                fairness: model.fair_kinds(property),
                verdict: finding.verdict,
                expected: job.expected(property),
                counterexample: found.as_ref().map(|found| Reference {
                    length: found.steps.len(),
                    file: None,
                }),
            });
            counterexamples.extend(found);
        }
        if let Some(notice @ Notice::Invalid(why)) = self.notices.last() {
            observer.notice(notice);
            // A caller without an observer must see the reason too.
            self.run.properties.push(PropertyVerdict {
                name: format!("validity ({why})"),
                kind: Kind::Always,
                fairness: None,
                verdict: Verdict::Violated,
                expected: Some(Verdict::Holds),
                counterexample: None,
            });
        }
        if let Some(assurance) = &mut self.assurance {
            assurance.is_strict = model.options.is_strict;
            observer.finished(assurance);
        }
        // A kind with a count of zero fails the run, which is wanted only if the model declares its kinds.
        self.run
            .actions
            .retain(|_, count| *count > 0 || model.schema().is_strict);
        // A data type that was never compared is not wrong, so it is inconclusive, as in `Convergence::run`.
        let uncompared = vacuity::unreached(COMPARED).name;
        for omission in self.run.omissions.clone() {
            if omission.is_allowed || omission.name == uncompared {
                self.run.excuse(&omission);
            }
        }
        Outcome {
            run: self.run,
            counterexamples,
            stop: self.stop,
        }
    }
}

impl Run {
    /// Creates the report of an incomplete run with these counts and no property verdicts.
    pub(super) fn counted(
        model: &Description<'_>,
        origin: &Origin<'_>,
        threads: usize,
        states: usize,
        actions: &[u64],
        seconds: f64,
    ) -> Self {
        Run {
            system: origin.system().to_owned(),
            model: origin.model.to_owned(),
            variant: origin.variant.to_owned(),
            bounds: model.schema().bounds.clone(),
            strategy: Strategy::Search.name().to_owned(),
            threads,
            states,
            transitions: actions.iter().sum(),
            depth: 0,
            complete: false,
            seconds,
            states_per_second: (states as f64 / seconds.max(1e-6)) as u64,
            peak_bytes: 0,
            actions: model.coverage(actions),
            properties: Vec::new(),
            omissions: Vec::new(),
            cuts: Vec::new(),
        }
    }
}
