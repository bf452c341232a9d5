//! Connects the audit and the analysis of growth to the checks of one node.

use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use concord_search::diagnostics::{self, AuditReport};
use concord_search::invalid::abort_check;
use concord_search::limits::{Limits, Progress};
use concord_search::model::Bounds;
use concord_search::restriction::Restriction;
use serde_json::json;

use crate::audit::{self, Audit, IsRequired};
use crate::growth::{self, Hint};
use crate::table::{Step, Table};
use crate::{Error, Scenario};

/// The time after which a search without limits is probed for growth.
const LONG_SEARCH: Duration = Duration::from_secs(5);
/// The time limit of the audit during a search. The first steps of a node show most causes of nondeterminism.
const EARLY_AUDIT_TIME: Duration = Duration::from_millis(200);
/// The number of steps that it repeats while the search has time, because the start of a program may take all that time.
const EARLY_AUDIT_STEPS: usize = 64;

/// The kind of node that a message addresses.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Language {
    Rust,
    /// A program that speaks the protocol of `--node`.
    #[default]
    Any,
}

type NewTable = dyn Fn() -> Result<Arc<Table>, Error> + Send + Sync;

/// The diagnostics of the checks that share a table.
pub(crate) struct Diagnostics {
    pub(crate) table: Arc<Table>,
    pub(crate) scenario: Scenario,
    pub(crate) language: Language,
    /// Returns an empty table for the same node, which shares nothing with the search.
    pub(crate) new_table: AssertUnwindSafe<Arc<NewTable>>,
    /// The maximum number of steps, and of evaluations, that an audit repeats.
    pub(crate) max_audited: usize,
    audits: Mutex<Audits>,
    has_audited_early: AtomicBool,
    /// The last hint, with the bounds that it is for.
    hint: Mutex<Option<(Bounds, Option<Hint>)>>,
}

#[derive(Default)]
struct Audits {
    /// The steps of each counterexample since the last audit.
    traces: Vec<Vec<Step>>,
    last: Option<Audit>,
}

impl Diagnostics {
    /// Creates the diagnostics of a table. `new_table` starts a second process, if the node is a program.
    pub(crate) fn new(
        table: &Arc<Table>,
        scenario: &Scenario,
        language: Language,
        new_table: impl Fn() -> Result<Arc<Table>, Error> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Diagnostics {
            table: Arc::clone(table),
            scenario: scenario.clone(),
            language,
            new_table: AssertUnwindSafe(Arc::new(new_table)),
            max_audited: audit::MAX_STEPS,
            audits: Mutex::default(),
            has_audited_early: AtomicBool::new(false),
            hint: Mutex::default(),
        })
    }

    /// Returns the diagnostics of another table of the same node.
    pub(crate) fn of_table(&self, table: Arc<Table>, max_audited: usize) -> Self {
        Diagnostics {
            table,
            scenario: self.scenario.clone(),
            language: self.language,
            new_table: AssertUnwindSafe(Arc::clone(&self.new_table)),
            max_audited,
            audits: Mutex::default(),
            has_audited_early: AtomicBool::new(false),
            hint: Mutex::default(),
        }
    }

    /// Repeats the memoized steps within the timeout of `limits`, or 30 seconds if it has none.
    ///
    /// # Errors
    ///
    /// If an answer differs, or the node has misbehaved before. The table keeps the error.
    pub(crate) fn run_audit(&self, limits: &Limits) -> Result<Audit, Error> {
        self.audit_at_least(&|_| false, limits)
    }

    fn audit_at_least(&self, is_required: IsRequired<'_>, limits: &Limits) -> Result<Audit, Error> {
        let mut audits = self.audits.lock().unwrap_or_else(PoisonError::into_inner);
        let traces = std::mem::take(&mut audits.traces);
        let is_current = |last: &Audit| traces.is_empty() && last.covers(&self.table);
        let audit = match audits.last.take().filter(is_current) {
            Some(last) => Ok(last),
            None => audit::audit(self, traces, is_required, limits),
        };
        let audit = audit.inspect_err(|error| self.table.memo().error = Some(error.clone()))?;
        Ok(audits.last.insert(audit).clone())
    }

    fn hint(&self, bounds: &Bounds, timeout: Option<Duration>) -> Option<Hint> {
        let mut last = self.hint.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(known, _)| known != bounds);
        let (_, hint) =
            last.get_or_insert_with(|| (bounds.clone(), growth::hint(self, bounds, timeout)));
        hint.clone()
    }
}

impl diagnostics::Diagnostics for Diagnostics {
    fn restrictions(&self) -> Vec<Restriction> {
        Vec::from_iter(self.table.id_restriction())
    }

    fn export_facts(&self) -> String {
        let activity = self.table.activity();
        json!([activity, self.table.memo().timer_coverage]).to_string()
    }

    fn import_facts(&self, facts: &str) {
        let (activity, timers) = serde_json::from_str(facts).unwrap_or_else(|error| {
            abort_check(format_args!(
                "invalid facts of a checkpoint or a process: {error}"
            ))
        });
        let mut memo = self.table.memo();
        memo.activity.merge(&activity);
        memo.timer_coverage.merge(&timers);
    }

    fn trace(&self, replay: &dyn Fn()) {
        let steps = Table::trace(replay);
        let mut audits = self.audits.lock().unwrap_or_else(PoisonError::into_inner);
        audits.traces.push(steps);
    }

    fn audit(&self, limits: &Limits) -> Result<AuditReport, String> {
        let audit = self.run_audit(limits).map_err(|error| error.to_string())?;
        Ok(AuditReport {
            text: audit.to_string(),
            json: json!(audit),
        })
    }

    fn audit_early(&self, has_stopped: &(dyn Fn() -> bool + Sync)) {
        if self.has_audited_early.swap(true, Ordering::Relaxed) {
            return;
        }
        let limits = Limits {
            timeout: Some(EARLY_AUDIT_TIME),
            ..Limits::default()
        };
        let is_required = |step| step < EARLY_AUDIT_STEPS && !has_stopped();
        // The search may need no further step of the node, and so would not meet the error that the table keeps.
        if let Err(error @ Error::Invalid(_)) = self.audit_at_least(&is_required, &limits) {
            abort_check(error);
        }
    }

    fn growth(&self, bounds: &Bounds, timeout: Option<Duration>) -> Option<String> {
        Some(self.hint(bounds, timeout)?.text)
    }

    fn early_growth(&self, bounds: &Bounds, progress: &Progress) -> Option<String> {
        let hint = (progress.elapsed >= LONG_SEARCH).then(|| self.hint(bounds, None))??;
        (hint.is_endless).then(|| format!("this search may never end: {}", hint.text))
    }
}
