//! Model-checks a node that runs as a child process, for `concord check --node`.
//!
//! The node's answers are memoized, and adapted to the public cluster and CRDT APIs of `concord-checker`. This crate
//! serves the `concord` command and has no stable API.

mod audit;
mod cluster;
mod consistency;
mod crdt;
mod group;
mod json;
mod operations;
mod ordered;
mod process;
mod properties;
mod protocol;
mod scenario;
mod side_messages;
mod specifications;
mod table;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use concord_checker::check::Named;
use concord_checker::checker::Limits;
use concord_checker::model;

pub use audit::Audit;
pub use scenario::Scenario;

use process::Program;
use table::{Step, Table};

/// The reason why a node cannot be checked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The node program or the scenario is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The user interrupted the wait for an answer.
    #[error("interrupted")]
    Interrupted,
}

/// A running program with its scenario. Dropping it ends the program, but memoized answers are never freed.
pub struct ForeignNode {
    table: &'static Table,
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
            timeout: timeout.unwrap_or(scenario.timeout()),
            interrupt,
        };
        let table = Box::leak(Box::new(Table::new(program)?));
        Ok(ForeignNode { table, scenario })
    }

    /// Returns the models of the scenario, and notes about features that the node lacks.
    ///
    /// # Errors
    ///
    /// If the program does not answer its start.
    pub fn models(&self) -> Result<(Vec<Named>, Vec<&'static str>), Error> {
        let (table, scenario) = (self.table, &self.scenario);
        let mut features = properties::Features::default();
        for node in 0..scenario.nodes() {
            let mut start = Step::start(node, scenario.nodes());
            while table.try_react(&start)?.answer.choose.is_some() {
                start.input.choices.push(0);
            }
            features.add(&table.try_react(&start)?.answer);
        }
        let mut models = Vec::new();
        if scenario.has_cluster() {
            let check =
                |is_simplified| properties::check(table, scenario, &features, is_simplified);
            models.push(model("node/cluster", check(false)).former(check(true)));
        }
        if let Some(options) = &scenario.crdt {
            let check = crdt::check(table, scenario, options, &features);
            models.push(model("node/crdt", check));
        }
        let mut notes = Vec::new();
        if !features.has_ops && scenario.listed_calls().is_none() {
            notes.push("the node offers no `ops` and no scenario lists `calls`, so each call is the number 1");
        }
        if !features.has_view && scenario.converges && !scenario.has_cluster() {
            notes.push("the node has no `view` at its start, so convergence is not checked");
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
        self.error().map_or(Ok(()), Err)?;
        audit::run(self.table, &self.scenario, limits)
    }

    /// Returns the node program's first failure, if any. After it, every search that needs a new answer is aborted.
    #[must_use]
    pub fn error(&self) -> Option<Error> {
        self.table.error()
    }

    /// Stops the node program, and returns the last part of its standard error.
    pub fn stop(&self) -> String {
        self.table.stop()
    }
}

impl Drop for ForeignNode {
    fn drop(&mut self) {
        self.stop();
    }
}
