//! The per-property results of a search or a simulation, and their conversion into a report.

use concord_counterexample::explanation::Saved;
use concord_counterexample::format::{CORRECT, Counterexample, Origin};
use concord_counterexample::path::Path;
use concord_search::assurance::Assurance;
use concord_search::error::SearchError;
use concord_search::limits::{Notice, Observer, Stop};
use concord_search::model::{COMPUTABLE, Description, Kind, PropertyInfo, Verdict};
use concord_search::sampling::Sampling;

use super::report::{PropertyVerdict, Reference, Run};
use super::simulation::campaign::Sample;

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

/// The results of a search or a simulation.
pub(crate) struct Findings {
    /// The run's report, with counts but without property verdicts yet.
    pub(super) run: Run,
    pub(super) stop: Option<Stop>,
    pub(super) notices: Vec<Notice>,
    /// The settings and caveats that qualify the verdicts. `None` for a simulation or an invalid model.
    pub(super) assurance: Option<Assurance>,
    pub(super) properties: Vec<Finding>,
    /// The extent of a simulation of live replicas.
    pub(super) sampled: Option<Sampling>,
    /// Its counterexamples, which are no paths of the model.
    pub(super) simulated: Vec<Saved>,
}

/// The verdict on one property, with its supporting path.
pub(super) struct Finding {
    pub(super) property: PropertyInfo,
    pub(super) verdict: Verdict,
    /// The path that decides the property, or shows why it is undecided.
    pub(super) path: Option<Path>,
    pub(super) cycle_start: Option<usize>,
    /// Why the property is undecided, or how the model's code failed.
    pub(super) why: Option<String>,
}

impl Finding {
    pub(super) fn new(property: PropertyInfo, verdict: Verdict) -> Self {
        Finding {
            property,
            verdict,
            path: None,
            cycle_start: None,
            why: None,
        }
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
        let record = |path| {
            Counterexample::new(model, &job.origin(), &self.property, path, self.cycle_start)
        };
        self.path.as_ref().map(record)
    }
}

impl Findings {
    /// Returns the result for an invalid model: all verdicts are unknown, and `error` is a notice. For callers that
    /// cannot return an error.
    pub(super) fn invalid(model: &Description<'_>, job: Job<'_>, error: &SearchError) -> Self {
        let actions = vec![0; model.compiled.kinds];
        let properties = model.schema().properties.iter();
        Findings {
            run: Run::counted(model, &job.origin(), 1, 0, &actions, 0.0),
            stop: None,
            notices: vec![Notice::Invalid(error.to_string())],
            assurance: None,
            properties: properties
                .map(|p| Finding::new(*p, Verdict::Unknown))
                .collect(),
            sampled: None,
            simulated: Vec::new(),
        }
    }

    /// Adds the results of a simulation of live replicas.
    pub(super) fn add(&mut self, sample: &Sample) {
        for finding in &mut self.properties {
            let name = finding.property.doc.name;
            let mut groups = sample.sampling.findings.iter();
            if groups.any(|group| group.property == name) {
                *finding = Finding::new(finding.property, Verdict::Violated);
            } else if finding.verdict != Verdict::Reached && sample.reached.contains(&name) {
                *finding = Finding::new(finding.property, Verdict::Reached);
            }
        }
        if let Some(assurance) = &mut self.assurance {
            assurance.sampled = Some(sample.sampling.clone());
        }
        self.sampled = Some(sample.sampling.clone());
        self.simulated.clone_from(&sample.findings);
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
        let unlocated = Finding::new(property, Verdict::Violated).because(why);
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
        if let Some(assurance) = &self.assurance {
            observer.finished(assurance);
        }
        // A kind with a count of zero fails the run, which is wanted only if the model declares its kinds.
        self.run
            .actions
            .retain(|_, count| *count > 0 || model.schema().is_strict);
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
            strategy: "bfs".to_owned(),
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
        }
    }
}
