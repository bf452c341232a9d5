//! Applies a model's [`Diagnostics`] to a run.

use std::cell::Cell;
use std::io::{self, Write as _};

use concord_counterexample::path::Path;
use concord_search::diagnostics::{Diagnosis, Diagnostics};
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Limits, Notice, Observer, Progress};
use concord_search::model::{Bounds, Description, Verdict};
use concord_search::progress::Estimate;

use super::backend::Backend;
use super::findings::{Findings, Job};

/// The number of steps for which an audit follows the cycle of a counterexample.
const CYCLE_STEPS: usize = 256;

/// Adds the notices of a diagnosis to the findings, or replaces them after a failed audit, unless the observer takes that over.
pub(super) fn apply_diagnosis(
    diagnosis: Diagnosis,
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
    let violated =
        (findings.properties.iter()).filter(|finding| finding.verdict == Verdict::Violated);
    for finding in violated {
        if let Some(path) = &finding.path {
            let replay = || retake(model, path, finding.cycle_start);
            // The audit reports an error of these steps.
            let _ = catch_mistake(|| source.trace(&replay));
        }
    }
    let is_invalid = matches!(findings.notices.last(), Some(Notice::Invalid(_)));
    let diagnosis = observer.defer(diagnosis).unwrap_or_default();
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

/// Computes the states of a path again. Its cycle is repeated, which shows a counter that the states leave out.
fn retake(model: &Description<'_>, path: &Path, cycle_start: Option<usize>) {
    model.search().initial();
    let steps = path.states.iter().zip(&path.actions);
    let cycle = steps
        .clone()
        .skip(cycle_start.unwrap_or(path.actions.len()));
    for (state, action) in steps.chain(cycle.cycle().take(CYCLE_STEPS)) {
        if let Some((state, action)) = state.value().zip(action.value()) {
            model.search().successor(state, action);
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
        let Some(hint) = diagnostics.and_then(|source| source.early_growth(self.bounds, progress))
        else {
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
