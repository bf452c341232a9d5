//! The checks of a model that memoizes other code, which the search cannot see behind its table.

use std::cell::Cell;
use std::io::{self, Write as _};
use std::sync::Arc;

use serde_json::Value;

use super::findings::{Findings, Job};
use crate::counterexample::path::Path;
use crate::model::{Bounds, Description, Verdict};
use crate::search::backend::{Backend, SearchError};
use crate::search::invalid::catch_mistake;
use crate::search::limits::{Limits, Notice, Observer, Progress};
use crate::search::progress::Estimate;

/// Audits the code behind a model before any verdict, and explains why its search does not finish.
#[doc(hidden)]
pub trait Diagnostics: Send + Sync {
    /// Calls `replay`, which takes the steps of a counterexample, so that the next audit covers them.
    fn trace(&self, replay: &dyn Fn());

    /// Repeats the memoized steps.
    ///
    /// # Errors
    ///
    /// If a step gives another result, or the code has failed before.
    fn audit(&self, limits: &Limits) -> Result<AuditReport, String>;

    /// Returns a hint for a search under these bounds that a limit has ended.
    fn growth(&self, bounds: &Bounds) -> Option<String>;

    /// Returns a hint if a running search has become large and seems endless.
    fn early_growth(&self, bounds: &Bounds, progress: &Progress) -> Option<String>;
}

/// The coverage of a passed audit.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditReport {
    /// A one-line summary.
    pub text: String,
    /// The value of the JSON field `audit`.
    pub json: Value,
}

/// The audit that a run still needs, and the hint if it has not finished.
#[doc(hidden)]
#[derive(Default)]
pub struct Diagnosis {
    /// The distinct diagnostics of the run's models. A deeper search may have built a second model.
    sources: Vec<Arc<dyn Diagnostics>>,
    /// The bounds of the run, if a limit has ended it.
    unfinished: Option<Bounds>,
}

impl Diagnosis {
    /// Returns a [`Notice::Audit`] for each audit.
    ///
    /// # Errors
    ///
    /// If an audit fails. The run then has no verdict.
    pub fn audit(&self, limits: &Limits) -> Result<Vec<Notice>, SearchError> {
        let audits = self.sources.iter().map(|source| source.audit(limits));
        let notices = audits.map(|audit| audit.map(Notice::Audit).map_err(SearchError::invalid));
        notices.collect()
    }

    /// Returns a [`Notice::Growth`] if the run has not finished.
    #[must_use]
    pub fn growth(&self) -> Option<Notice> {
        let hint = self.sources.last()?.growth(self.unfinished.as_ref()?);
        hint.map(Notice::Growth)
    }

    pub(crate) fn of<'a, 'm: 'a>(models: impl IntoIterator<Item = &'a Description<'m>>) -> Self {
        let mut diagnosis = Diagnosis::default();
        models.into_iter().for_each(|model| diagnosis.add(model));
        diagnosis
    }

    pub(crate) fn add(&mut self, model: &Description<'_>) {
        if let Some(source) = &model.schema().diagnostics
            && !self.sources.iter().any(|known| Arc::ptr_eq(known, source))
        {
            self.sources.push(Arc::clone(source));
        }
    }

    /// Also asks for a hint, because a limit has ended the run.
    pub(super) fn mark_unfinished(&mut self, findings: &Findings) {
        self.unfinished = Some(findings.run.bounds.clone());
    }

    /// Adds the notices to the findings, or replaces them after a failed audit, unless the observer takes that over.
    pub(super) fn apply(
        self,
        model: &Description<'_>,
        job: Job<'_>,
        mut findings: Findings,
        limits: &Limits,
        observer: &dyn Observer,
        backend: &Backend,
    ) -> Result<Findings, SearchError> {
        let Some(source) = &model.schema().diagnostics else {
            return Ok(findings);
        };
        let violated = (findings.properties.iter()).filter(|it| it.verdict == Verdict::Violated);
        for path in violated.filter_map(|finding| finding.path.as_ref()) {
            // The audit reports an error of these steps.
            let _ = catch_mistake(|| source.trace(&|| retake(model, path)));
        }
        let is_invalid = matches!(findings.notices.last(), Some(Notice::Invalid(_)));
        let diagnosis = observer.defer(self).unwrap_or_default();
        let mut audits = diagnosis.audit(limits);
        if backend.any(audits.is_err())? && audits.is_ok() {
            let why = "no verdict: the audit has failed in another process";
            audits = Err(SearchError::invalid(why));
        }
        match audits {
            Err(error) => findings = Findings::invalid(model, job, &error),
            Ok(_) if is_invalid => {}
            Ok(mut notices) => {
                notices.extend(diagnosis.growth());
                notices.iter().for_each(|notice| observer.notice(notice));
                // The last notice says why the search has ended.
                findings.notices.splice(..0, notices);
            }
        }
        Ok(findings)
    }
}

/// Computes the states of a path again.
fn retake(model: &Description<'_>, path: &Path) {
    model.model.initial();
    for (state, action) in path.states.iter().zip(&path.actions) {
        if let Some((state, action)) = state.value().zip(action.value()) {
            model.model.successor(state, action);
        }
    }
}

/// An observer that also gives the hint of [`Diagnostics::early_growth`], once.
pub(super) struct GrowthWatch<'a> {
    pub(super) observer: &'a dyn Observer,
    pub(super) bounds: &'a Bounds,
    /// `None` if no hint is wanted any more.
    pub(super) diagnostics: Cell<Option<&'a dyn Diagnostics>>,
    /// Whether the hint goes to standard error, because the caller would never get a result to read it in.
    pub(super) prints: bool,
}

impl GrowthWatch<'_> {
    fn watch(&self, progress: &Progress) {
        let diagnostics = self.diagnostics.get();
        let Some(hint) = diagnostics.and_then(|it| it.early_growth(self.bounds, progress)) else {
            return;
        };
        self.diagnostics.set(None);
        let notice = Notice::Hint(hint);
        if self.prints {
            // A test harness would hold back the output of `eprintln` until the test ends.
            let _ = writeln!(io::stderr(), "{notice}");
        }
        self.observer.notice(&notice);
    }
}

impl Observer for GrowthWatch<'_> {
    fn progress(&self, progress: &Progress) {
        self.observer.progress(progress);
        self.watch(progress);
    }

    fn estimated(&self, progress: &Progress, estimate: &Estimate) {
        self.observer.estimated(progress, estimate);
        self.watch(progress);
    }

    fn notice(&self, notice: &Notice) {
        self.observer.notice(notice);
    }

    fn violated(&self, property: &str, steps: &[String]) {
        self.observer.violated(property, steps);
    }
}
