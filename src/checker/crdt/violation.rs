//! A counterexample of a replicated type, as text, diagram, saved file or test.

use std::fmt::{self, Debug, Display};

use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::sequence::Sequence;
use concord_search::counterexample::text::{States, tell};
use concord_search::counterexample::walk::explain_found;
use concord_search::model::Description;
use concord_search::readable::visible;
use concord_search::simulator::run::Run;
use concord_search::simulator::{Execution as _, Matching, Purpose, Scope, Setup, summarize};
use serde::Deserialize as _;

use super::action::Action;
use super::live::{LiveExecution, LiveSimulator};
use super::model::ConvergenceModel;
use super::networks::Network;
use super::test_code::TestCode;
use crate::engine::simulation::recording;

/// An execution that violates a property.
///
/// It displays as the violating values, the steps, each replica's history, and whether a full sync heals it.
#[derive(Clone)]
pub struct Violation(Box<Details>);

#[derive(Clone)]
struct Details {
    counterexample: Counterexample,
    explanation: Explanation,
    values: Vec<String>,
    operations: usize,
    network: Network,
    heals: Option<bool>,
    test: TestCode,
}

impl Violation {
    /// Builds the violation by replaying a counterexample. Returns `None` if one of its steps is not enabled.
    pub(super) fn new(
        model: &ConvergenceModel,
        description: &Description<'_>,
        counterexample: Counterexample,
    ) -> Option<Self> {
        let steps = counterexample.steps.iter();
        let actions = steps.map(|step| Action::deserialize(&step.action).ok());
        let actions: Vec<_> = actions.collect::<Option<_>>()?;
        let mut explanation = explain_found(description, &counterexample)?;
        let mut documented = description.schema().documented.iter();
        let property = documented.find(|doc| doc.name == counterexample.property)?;
        property.statement.clone_into(&mut explanation.statement);
        let execution = LiveExecution::replay(model, &actions)?;
        Some(Violation::of(execution, counterexample, explanation))
    }

    /// Builds the violation by replaying the counterexample of a walk. Returns `None` if that is invalid.
    pub(super) fn simulated(simulator: &LiveSimulator, scope: Scope, saved: Saved) -> Option<Self> {
        let counterexample = saved.counterexample;
        let (scope, script) = recording::read(scope, &counterexample).ok()?;
        let setup = Setup {
            scope: &scope,
            nodes: script.nodes,
            seed: script.seed,
            purpose: Purpose::Recording,
        };
        let mut run = Run::new(&script, Box::new(simulator.execution(setup)));
        for event in &script.events {
            run.take(event.clone(), Matching::Exact);
        }
        run.execution.check(true);
        Some(Violation::of(
            *run.execution,
            counterexample,
            saved.explanation?,
        ))
    }

    fn of(
        mut execution: LiveExecution,
        counterexample: Counterexample,
        explanation: Explanation,
    ) -> Self {
        Violation(Box::new(Details {
            explanation,
            values: execution.values(),
            operations: execution.log().operations,
            network: execution.network(),
            test: execution.test_code(&counterexample.property),
            // Healing changes the replicas, so it comes last.
            heals: execution.heal().map(|healing| healing.heals),
            counterexample,
        }))
    }

    /// Returns the property and, for a panic, the part of its message by which walks group their findings.
    pub(super) fn cause(&self) -> (&str, Option<String>) {
        let panic = self.0.explanation.cause.split_once(" panics: ");
        (self.property(), panic.map(|(_, panic)| summarize(panic)))
    }

    /// Returns the name of the violated property: `converges`, `no_panic`, or that of a specification or an invariant.
    #[must_use]
    pub fn property(&self) -> &str {
        &self.0.counterexample.property
    }

    /// Returns the number of operations in the execution.
    #[must_use]
    pub fn operations(&self) -> usize {
        self.0.operations
    }

    /// Returns the `Debug` text of each replica's final value.
    #[must_use]
    pub fn values(&self) -> &[String] {
        &self.0.values
    }

    /// Returns the strongest network assumption under which this execution is possible.
    #[must_use]
    pub fn network(&self) -> Network {
        self.0.network
    }

    /// Returns whether all replicas read one correct value after a further full sync, or `None` after a panic.
    ///
    /// The sync uses the first mechanism that the type has among merges, deltas, requests and sessions. Without any,
    /// every operation is delivered again.
    #[must_use]
    pub fn heals(&self) -> Option<bool> {
        self.0.heals
    }

    /// Returns the counterexample, which [`Convergence::rerun`](super::Convergence::rerun) can replay.
    #[must_use]
    pub fn counterexample(&self) -> &Counterexample {
        &self.0.counterexample
    }

    /// Returns the counterexample in the form that `concord check --out` saves as JSON.
    #[must_use]
    pub fn saved(&self) -> Saved {
        Saved {
            counterexample: self.0.counterexample.clone(),
            explanation: Some(self.0.explanation.clone()),
        }
    }

    /// Returns the sequence diagram, which renders as SVG or Mermaid.
    #[must_use]
    pub fn diagram(&self) -> Sequence<'_> {
        Sequence::of(&self.0.counterexample, &self.0.explanation)
    }

    /// Returns a `#[test]` that makes the same calls without the checker, and fails until the type is fixed.
    ///
    /// `constructor` is Rust code for the argument of [`Convergence::new`](super::Convergence::new), such as
    /// `"MySet::new"`. If the execution needs other callbacks, the test calls them as the functions `state`, `delta`,
    /// `request`, `reply`, `session`, `reload`, `begin`, `commit`, `batch` and `collect`.
    #[must_use]
    pub fn to_test(&self, constructor: &str) -> String {
        self.0.test.render(constructor)
    }
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (found, explanation) = (&self.0.counterexample, &self.0.explanation);
        for line in explanation.cause.lines() {
            writeln!(f, "  {}", visible(line))?;
        }
        write!(f, "  {}: {}", found.property, explanation.statement)?;
        let mut lines = tell(found, Some(explanation), States::Changes).into_iter();
        lines.try_for_each(|line| write!(f, "\n{line}"))
    }
}

impl Debug for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl std::error::Error for Violation {}
