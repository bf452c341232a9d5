//! Connects the audit and the analysis of growth to the checks of one node.

use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};

use concord_checker::checker::{self, AuditReport, Bounds, Limits, Progress};
use serde_json::json;

use crate::audit::{self, Audit};
use crate::table::{Step, Table};
use crate::{Error, Scenario};

/// The kind of node that a message addresses.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Language {
    Rust,
    /// A program that speaks the protocol of `--node`.
    #[default]
    Any,
}

type NewTable = dyn Fn() -> Result<Arc<Table>, Error> + Send + Sync;

/// The diagnostics of the checks that share a table.
pub struct Diagnostics {
    pub(crate) table: Arc<Table>,
    pub(crate) scenario: Scenario,
    pub(crate) language: Language,
    /// Returns an empty table for the same node, which shares nothing with the search.
    pub(crate) new_table: AssertUnwindSafe<Box<NewTable>>,
    audits: Mutex<Audits>,
}

#[derive(Default)]
struct Audits {
    /// The steps of each counterexample since the last audit.
    traces: Vec<Vec<Step>>,
    last: Option<Audit>,
}

impl Diagnostics {
    /// Creates the diagnostics of a table. `new_table` starts a second process, if the node is a program.
    pub fn new(
        table: &Arc<Table>,
        scenario: &Scenario,
        language: Language,
        new_table: impl Fn() -> Result<Arc<Table>, Error> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Diagnostics {
            table: Arc::clone(table),
            scenario: scenario.clone(),
            language,
            new_table: AssertUnwindSafe(Box::new(new_table)),
            audits: Mutex::default(),
        })
    }

    /// Repeats the memoized steps within the timeout of `limits`, or 30 seconds if it has none.
    ///
    /// # Errors
    ///
    /// If an answer differs, or the node has misbehaved before. The table keeps the error.
    pub fn run_audit(&self, limits: &Limits) -> Result<Audit, Error> {
        let mut audits = self.audits.lock().unwrap_or_else(PoisonError::into_inner);
        let traces = std::mem::take(&mut audits.traces);
        let is_current = |last: &Audit| traces.is_empty() && last.covers(&self.table);
        let audit = match audits.last.take().filter(is_current) {
            Some(last) => Ok(last),
            None => audit::audit(self, traces, limits),
        };
        let audit = audit.inspect_err(|error| self.table.memo().error = Some(error.clone()))?;
        Ok(audits.last.insert(audit).clone())
    }
}

impl checker::Diagnostics for Diagnostics {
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

    fn growth(&self, _: &Bounds) -> Option<String> {
        None
    }

    fn early_growth(&self, _: &Bounds, _: &Progress) -> Option<String> {
        None
    }
}
