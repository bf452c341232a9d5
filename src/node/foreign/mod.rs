//! Model-checks a node that runs as a child process, for `concord check --node`.
//!
//! The process is one implementation of `concord_node::Node`, and is also adapted to the CRDT API of `concord-checker`.
//! This module serves the `concord` command and has no stable API.

mod cache;
mod child;
mod crdt;
mod group;
mod pipes;
mod process;
mod protocol;
mod session;
mod side_messages;
mod specifications;
#[cfg(target_os = "linux")]
mod supervisor;
mod tree;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

pub use crate::audit::Audit;
use concord_checker::extension::CheckExtension as _;
use concord_checker::registry::{Named, model, with_former_network};
use concord_search::limits::Limits;

use child::{Connection, JsonSnapshots};
use process::Program;
use protocol::StepRequest;
use session::Sessions;

use crate::diagnostics::{Diagnostics, Language};
use crate::executor::Driver;
use crate::pairs::with_prover;
use crate::properties::{Features, check};
use crate::saved_counterexamples::simplified_check;
use crate::simulation::NodeSimulator;
use crate::table::Table;
use crate::{Error, Scenario};
#[cfg(target_os = "linux")]
pub use supervisor::enable_supervisor;

/// A running program with its scenario. Dropping it ends the program.
pub struct ForeignNode {
    interrupt: Arc<AtomicBool>,
    diagnostics: Arc<Diagnostics>,
    connection: Connection,
    sessions: Arc<Sessions>,
    table: Arc<Table>,
    scenario: Scenario,
}

impl ForeignNode {
    /// Starts a node program with its arguments. `timeout` overrides the scenario's timeout.
    ///
    /// # Errors
    ///
    /// If the program cannot be started.
    pub fn start(
        command: Vec<String>,
        scenario: Scenario,
        timeout: Option<Duration>,
        interrupt: Arc<AtomicBool>,
    ) -> Result<Self, Error> {
        let program = Program {
            command,
            timeout: timeout.unwrap_or(scenario.answer_timeout()),
            interrupt: Arc::clone(&interrupt),
        };
        let start = StepRequest::new([0, scenario.node_count()], None, std::iter::empty());
        program.refuse_bare_interpreter(start.to_line())?;
        let connection = Connection::new(program.start()?);
        let table = new_table(connection.clone());
        let sessions = Arc::new(Sessions {
            program: program.clone(),
            connection: connection.clone(),
            nodes: scenario.node_count(),
            is_audited: scenario.audit,
            stderr: Default::default(),
            support: Default::default(),
        });
        let second = move || Ok(new_table(Connection::new(program.start()?)));
        Ok(ForeignNode {
            interrupt,
            diagnostics: Diagnostics::new(&table, &scenario, Language::Any, second),
            table,
            connection,
            sessions,
            scenario,
        })
    }

    /// Returns the models of the scenario, and notes about features that the node lacks.
    ///
    /// # Errors
    ///
    /// If the program does not answer its start.
    pub fn models(&self) -> Result<(Vec<Named>, Vec<&'static str>), Error> {
        let ForeignNode {
            table, scenario, ..
        } = self;
        let features = Features::of(table, scenario)?;
        if features.has_machine {
            scenario.validate_with_machine().map_err(Error::Invalid)?;
        } else if !features.has_failed {
            scenario
                .validate_without_machine()
                .map_err(Error::Invalid)?;
        }
        let mut models = Vec::new();
        if scenario.has_cluster() {
            let real = check(table, scenario, &features).diagnostics(self.diagnostics.clone());
            let former =
                simplified_check(table, scenario, &features).diagnostics(self.diagnostics.clone());
            let simulator = NodeSimulator::new(table, self.sessions.clone(), scenario, &features);
            let real = with_prover(real, &self.diagnostics, &features).simulator(simulator);
            models.push(with_former_network(model("node/cluster", real), former));
        }
        if let Some(options) = &scenario.crdt {
            let check = crdt::check(table, &self.sessions, scenario, options, &features);
            models.push(model(
                "node/crdt",
                check.diagnostics(self.diagnostics.clone()),
            ));
        }
        let mut notes = Vec::new();
        if features.has_failed {
            return Ok((models, notes));
        }
        if !features.has_ops && scenario.listed_calls().is_none() && scenario.call_count() > 0 {
            notes.push("the node offers no `ops` and no scenario lists `calls`, so each call is the number 1");
        }
        if !features.has_view && scenario.converges && !scenario.has_cluster() {
            notes.push("the node has no `view` at its start, so convergence is not checked");
        }
        if !scenario.has_cluster()
            && features
                .predicates
                .iter()
                .any(|predicate| predicate.reads_calls)
        {
            notes.push("the scenario has no `calls`, so `history_invariants` are not checked");
        }
        Ok((models, notes))
    }

    /// Checks that the node is deterministic, by repeating its memoized steps in a second process within the timeout of
    /// `limits`, or 30 seconds if it has none.
    ///
    /// # Errors
    ///
    /// If an answer differs, or the program has misbehaved before.
    pub fn audit(&self, limits: &Limits) -> Result<Audit, Error> {
        self.diagnostics.run_audit(&Limits {
            interrupt: Some(Arc::clone(&self.interrupt)),
            ..limits.clone()
        })
    }

    /// Returns the node program's first failure, if any. After it, every search that needs a new answer is aborted.
    #[must_use]
    pub fn error(&self) -> Option<Error> {
        self.table.error()
    }

    /// Stops the node program, and returns the last part of its standard error, or of that of the last walk.
    pub fn stop(&self) -> String {
        let searched = self.connection.stop();
        let walked = self
            .sessions
            .stderr
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if walked.trim().is_empty() {
            searched
        } else {
            walked.clone()
        }
    }
}

fn new_table(connection: Connection) -> Arc<Table> {
    let driver = Driver::new(Some(Box::new(JsonSnapshots)));
    Table::new(driver, Arc::new(connection))
}

impl Drop for ForeignNode {
    fn drop(&mut self) {
        self.stop();
    }
}
