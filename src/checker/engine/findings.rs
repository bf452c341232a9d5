//! The results of a run while its stages work on them, and their completion to a [`Run`].

use std::sync::atomic::Ordering::Relaxed;

use concord_search::counterexample::discovery::Discovery;
use concord_search::counterexample::format::{CORRECT, Counterexample, Origin};
use concord_search::counterexample::path::Path;
use concord_search::error::SearchError;
use concord_search::invalid::is_endless;
use concord_search::limits::Stop;
use concord_search::model::{
    Bounds, COMPUTABLE, Description, Kind, NO_DEADLOCK, PREEMPTIONS, PropertyInfo, Quantity,
    Verdict,
};
use concord_search::proof::Proof;
use concord_search::simulator::Activity;

use super::plan::Change;
use super::report::{Frequency, Maximum, PropertyVerdict, Reference, Run, Strategy};
use super::vacuity::{self, COMPARED};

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

/// A [`Run`] that further stages may change. Its paths hold the states and actions of the model, so it cannot leave its
/// thread.
pub(crate) struct Findings {
    /// The result so far. It gets its verdicts and counterexamples from [`Findings::finish`].
    pub(crate) run: Run,
    /// Whether the depth of `run` is that of the model. A large pass may not know it.
    pub(super) has_depth: bool,
    /// Whether the counts of `run` are those of a short search that has only found the witnesses of a proof.
    pub(super) has_partial_counts: bool,
    /// The bounds in which the model of the paths differs from the user's.
    pub(crate) changes: Vec<Change>,
    /// The limit that has ended a second search before its own maximum, and the bound of that search.
    pub(super) partial_search: Option<(Option<Stop>, Change)>,
    /// The larger bounds under which the search has been repeated, and has not finished.
    pub(super) unfinished: Vec<Change>,
    pub(crate) properties: Vec<Finding>,
    /// The largest search that has finished without a violation.
    pub(crate) exhausted: Option<Extent>,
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
    pub(super) walks: Option<Frequency>,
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
            walks: None,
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
    pub(super) fn record(&self, model: &Description<'_>, job: Job<'_>) -> Option<Counterexample> {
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
            has_partial_counts: false,
            changes: Vec::new(),
            partial_search: None,
            unfinished: Vec::new(),
            properties,
            exhausted: None,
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

    /// Returns the result for an invalid model: all verdicts are unknown. For callers that cannot return an error.
    ///
    /// An endless loop in the set-up is a bug of the checked code, so it is a violation, although it has no path.
    pub(super) fn invalid(model: &Description<'_>, job: Job<'_>, error: &SearchError) -> Self {
        let mut findings = Findings::unknown(model, job, &model.schema().properties);
        let why = error.to_string();
        if is_endless(&why) {
            let property = PropertyInfo::new(COMPUTABLE, Kind::Always);
            let finding = Finding::new(property, Verdict::Violated).by(Strategy::Search);
            findings.properties.push(finding.because(why));
        } else {
            findings.run.error = Some(why);
        }
        findings
    }

    /// Returns why the model cannot be checked.
    pub(crate) fn error(&self) -> Option<&str> {
        self.run.error.as_deref()
    }

    pub(super) fn is_aborted(&self) -> bool {
        self.error().is_some() || self.run.stop == Some(Stop::Interrupt)
    }

    pub(super) fn has_violation(&self) -> bool {
        let mut properties = self.properties.iter();
        properties.any(|it| it.verdict == Verdict::Violated)
    }

    /// Returns whether the check has ended with a violation, an error or an interrupt, which nothing later overrides.
    pub(super) fn is_final(&self) -> bool {
        self.has_violation() || self.is_aborted()
    }

    pub(super) fn proof(&self) -> Option<&Proof> {
        self.run.assurance.as_ref()?.proof.as_ref()
    }

    /// Returns the number of walks that have ended.
    pub(super) fn walks(&self) -> u64 {
        self.run.coverage.walks
    }

    /// Returns the number of states from which the growth of a check is estimated.
    pub(super) fn size(&self) -> usize {
        self.proof()
            .map_or(self.run.states, |proof| proof.local_states)
    }

    /// Adds the findings of random walks, which can only violate or reach a property. The counts stay as they are.
    pub(super) fn merge(&mut self, mut walked: Findings) {
        self.take_audits(&mut walked);
        // Only the walks on live replicas have findings, so those through the states must not replace them.
        let replaces_walks = walked.run.has_live_walks()
            || walked.run.sampled.is_some() && !self.run.has_live_walks();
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
            let walks = known
                .walks
                .into_iter()
                .chain(new.walks)
                .max_by_key(|it| it.total);
            if new.verdict != Verdict::Unknown && new.verdict != known.verdict {
                *known = new;
            }
            known.checked_by = checked_by;
            known.walks = walks;
        }
        if self.run.stop.is_none() || walked.run.stop == Some(Stop::Interrupt) {
            self.run.stop = walked.run.stop;
        }
        self.activity.merge(&walked.activity);
        self.met.extend(walked.met);
        self.run.omissions.extend(walked.run.omissions);
        if replaces_walks {
            self.run.sampled = walked.run.sampled;
            self.run.findings = walked.run.findings;
        }
    }

    /// Takes over the passed and the deferred audits of earlier walks.
    pub(super) fn take_audits(&mut self, earlier: &mut Findings) {
        self.run.audits.splice(..0, earlier.run.audits.drain(..));
        if self.run.deferred.is_none() {
            self.run.deferred = earlier.run.deferred.take();
        }
    }

    /// Records the properties that the walks have not checked.
    pub(super) fn list_unchecked(&mut self) {
        if let Some(sampled) = self.run.sampled.as_mut().filter(|it| it.walks > 0) {
            let names = self
                .properties
                .iter()
                .filter(|it| !it.checked_by.contains(&Strategy::Simulation));
            let names = names.map(|it| it.property.doc.name);
            sampled.unchecked = names.map(str::to_owned).collect();
        }
    }

    /// Records that the model panicked or was nondeterministic, and makes every verdict that needs a complete search
    /// unknown.
    pub(super) fn fail(&mut self, why: String) {
        let guard = self
            .properties
            .pop_if(|p| p.property.doc.name == COMPUTABLE);
        self.retract_exhaustive_verdicts();
        let property = PropertyInfo::new(COMPUTABLE, Kind::Always);
        let unlocated = Finding::new(property, Verdict::Violated)
            .by(Strategy::Search)
            .because(why);
        let located = guard.filter(|guard| guard.verdict == Verdict::Violated);
        self.properties.push(located.unwrap_or(unlocated));
        self.run.complete = false;
    }

    /// Retracts the verdicts that need all executions, if a failure such as a node's exception has ended some of them.
    pub(super) fn retract_conditional_verdicts(&mut self) {
        // A deadlock is required only so that a selection keeps it. No step could have followed it.
        let ends_executions =
            |property: &PropertyInfo| property.is_required && property.doc.name != NO_DEADLOCK;
        let mut violated = self
            .properties
            .iter()
            .filter(|it| it.verdict == Verdict::Violated);
        if violated.any(|it| ends_executions(&it.property)) {
            self.retract_exhaustive_verdicts();
        }
    }

    fn retract_exhaustive_verdicts(&mut self) {
        for finding in &mut self.properties {
            if matches!(finding.verdict, Verdict::Holds | Verdict::Unreached) {
                finding.verdict = Verdict::Unknown;
            }
        }
    }

    /// Records the verdicts and the counterexamples, and returns the result.
    pub(crate) fn finish(self, model: &Description<'_>, job: Job<'_>) -> Run {
        let mut run = self.run;
        for finding in self.properties {
            let property = &finding.property;
            let name = property.doc.name;
            if let Some(quantity) = measured(model, name) {
                let is_exact = finding.verdict == Verdict::Holds && run.unfinished_search.is_none();
                run.maxima.extend((run.states > 0).then(|| Maximum {
                    name,
                    value: quantity.greatest.load(Relaxed),
                    is_exact,
                    execution: None,
                    file: None,
                }));
                continue;
            }
            let mut found = None;
            if finding.verdict == Verdict::Violated {
                let mut walked = run.findings.iter().map(|saved| &saved.counterexample);
                let walked = walked.find(|found| found.property == name);
                found = finding.record(model, job).or_else(|| walked.cloned());
            }
            let last = found.as_mut().and_then(|found| found.steps.last_mut());
            if let (Some(last), Some(why)) = (last, &finding.why) {
                last.text = format!("{} ({why})", last.text);
            }
            run.properties.push(PropertyVerdict {
                name: name.to_owned(),
                kind: property.kind,
                fairness: model.fair_kinds(property),
                verdict: finding.verdict,
                expected: job.expected(property),
                counterexample: found.as_ref().map(|found| Reference {
                    length: found.steps.len(),
                    file: None,
                }),
                checked_by: finding.checked_by.into_iter().map(Into::into).collect(),
                why: finding.why,
                walks: finding.walks,
            });
            run.counterexamples.extend(found);
        }
        if self.has_partial_counts {
            run.states = 0;
            run.transitions = 0;
            run.depth = 0;
            run.states_per_second = 0;
        }
        let checked_by = run.checked_by();
        if let Some(assurance) = &mut run.assurance {
            assurance.checked_by = checked_by;
            assurance.sampled.clone_from(&run.sampled);
        }
        run.is_strict = model.options.is_strict;
        // A kind with a count of zero fails the run, which is wanted only if the model declares its kinds.
        run.actions
            .retain(|_, count| *count > 0 || model.schema().is_strict);
        // A data type that was never compared is not wrong, so it is inconclusive, as in `Convergence::run`.
        let uncompared = vacuity::unreached(COMPARED).name;
        // If the check has chosen the bound, a witness may only need more preemptions.
        let is_narrowed = self.changes.iter().any(|(name, _)| *name == PREEMPTIONS);
        for omission in run.omissions.clone() {
            if omission.is_allowed || omission.name == uncompared || is_narrowed {
                run.excuse(&omission);
            }
        }
        run
    }
}

/// Returns the quantity with this name, unless a bound has made it an invariant.
pub(super) fn measured<'a>(model: &'a Description<'_>, name: &str) -> Option<&'a Quantity> {
    let mut quantities = model.schema().quantities.iter();
    quantities.find(|it| it.name == name && it.limit.load(Relaxed) == 0)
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
            bounds: model.schema().bounds.clone(),
            threads,
            states,
            transitions: actions.iter().sum(),
            seconds,
            states_per_second: (states as f64 / seconds.max(1e-6)) as u64,
            actions: model.coverage(actions),
            ..Run::new(origin)
        }
    }
}
