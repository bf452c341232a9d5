//! The checks of a model that memoizes other code, which the search cannot see behind its table.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use super::error::SearchError;
use super::limits::{Limits, Progress};
use super::model::Description;
use crate::restriction::Restriction;

type Bounds = serde_json::Map<String, Value>;

/// Audits the code behind a model before any verdict, and explains why its search does not finish.
pub trait Diagnostics: Send + Sync {
    /// Calls `replay`, which takes the steps of a counterexample, so that the next audit covers them.
    fn trace(&self, replay: &dyn Fn());

    /// Repeats the memoized steps.
    ///
    /// # Errors
    ///
    /// If a step gives another result, or the code has failed before.
    fn audit(&self, limits: &Limits) -> Result<AuditReport, String>;

    /// Repeats some of the steps so far while a search is running. If one gives another result, aborts the check
    /// with that error. `has_stopped` returns whether a limit has ended the search.
    fn audit_early(&self, has_stopped: &(dyn Fn() -> bool + Sync));

    /// Returns a hint for a search under these bounds that a limit has ended. It takes a fraction of the timeout.
    fn growth(&self, bounds: &Bounds, timeout: Option<Duration>) -> Option<String>;

    /// Returns a hint if a running search has become large and seems endless.
    fn early_growth(&self, bounds: &Bounds, progress: &Progress) -> Option<String>;

    /// Returns the restrictions that only the steps so far reveal.
    fn restrictions(&self) -> Vec<Restriction> {
        Vec::new()
    }

    /// Serializes the facts about the steps so far from which omissions follow, for a checkpoint or another process.
    fn export_facts(&self) -> String {
        String::new()
    }

    /// Adds the facts that an earlier or another process of the search has exported.
    fn import_facts(&self, _facts: &str) {}
}

/// The coverage of a passed audit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditReport {
    /// A one-line summary.
    pub text: String,
    /// The value of the JSON field `audit`.
    pub json: Value,
}

/// The audit that a run still needs, and the hint if it has not finished.
#[derive(Clone, Default)]
pub struct Diagnosis {
    /// The distinct diagnostics of the run's models. A deeper search may have built a second model.
    pub sources: Vec<Arc<dyn Diagnostics>>,
    /// The bounds of the run, if a limit has ended it.
    pub unfinished: Option<Bounds>,
    /// The timeout of the run.
    pub timeout: Option<Duration>,
    /// Whether a pass rests on the audit, so that a short timeout must not cut it.
    pub is_required: bool,
}

// The results of checks have room for a diagnosis, and tests use them across `catch_unwind`. An audit reports any
// earlier failure of the code, so a panic cannot leave it wrong.
impl UnwindSafe for Diagnosis {}
impl RefUnwindSafe for Diagnosis {}

impl fmt::Debug for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Diagnosis").finish_non_exhaustive()
    }
}

/// The time of an audit, unless the user has set a timeout.
pub const AUDIT_TIME: Duration = Duration::from_secs(30);

impl Diagnosis {
    /// Collects the diagnostics of these models.
    pub fn of<'a, 'm: 'a>(models: impl IntoIterator<Item = &'a Description<'m>>) -> Self {
        let mut diagnosis = Diagnosis::default();
        models.into_iter().for_each(|model| diagnosis.add(model));
        diagnosis
    }

    /// Adds the diagnostics of a model, unless they are known.
    pub fn add(&mut self, model: &Description<'_>) {
        if let Some(source) = &model.schema().diagnostics
            && !self.sources.iter().any(|known| Arc::ptr_eq(known, source))
        {
            self.sources.push(Arc::clone(source));
        }
    }

    /// Runs the audits, and returns their reports.
    ///
    /// # Errors
    ///
    /// If an audit fails. The run then has no verdict.
    pub fn audit(&self, limits: &Limits) -> Result<Vec<AuditReport>, SearchError> {
        let mut limits = limits.clone();
        limits
            .timeout
            .take_if(|timeout| self.is_required && *timeout < AUDIT_TIME);
        let audits = self.sources.iter().map(|source| source.audit(&limits));
        audits
            .collect::<Result<_, _>>()
            .map_err(SearchError::invalid)
    }

    /// Returns the part of a node's state that has kept the run from finishing, and the bound that would stop it.
    #[must_use]
    pub fn growth(&self) -> Option<String> {
        let source = self.sources.last()?;
        source.growth(self.unfinished.as_ref()?, self.timeout)
    }
}
