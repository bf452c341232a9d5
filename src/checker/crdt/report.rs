//! The result of [`Convergence::run`](super::Convergence::run).

use std::fmt::{self, Debug, Display};

use concord_search::model::Verdict;
use concord_search::omission::Omission;
use concord_search::readable::{counted, visible};
use concord_search::sampling::Sampling;
use serde::Serialize;

use super::bounds::Bounds;
use super::model::ConvergenceModel;
use super::violation::Violation;
use crate::engine::checked::write_wrapped;
use crate::engine::report::caveats;

/// The verdict on a replicated type, with the executions that it covers.
#[derive(Clone)]
pub struct Report {
    pub(super) name: String,
    pub(super) bounds: Bounds,
    pub(super) exhaustive: Option<Exhaustive>,
    pub(super) sampling: Option<Sampling>,
    /// The violations of a check that has kept going, or that a walk has ended.
    pub(super) violations: Vec<Violation>,
    pub(super) restrictions: Vec<String>,
    pub(super) omissions: Vec<Omission>,
    pub(super) cuts: Vec<String>,
    pub(super) outcome: Outcome,
}

#[derive(Clone)]
pub(super) enum Outcome {
    Holds,
    Violated(Violation),
    /// The check is inconclusive for this reason: a limit has ended or cut it, or it has an omission.
    Inconclusive(String),
    /// The type or the bounds cannot be checked.
    Error(String),
}

/// The size of the largest exhaustive search that finished without a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Exhaustive {
    /// The search covered every execution with at most this number of operations.
    pub operations: usize,
    /// The number of global states that the search visited.
    pub states: usize,
    /// The number of distinct replica input sequences that the search executed. With several threads, a few are counted
    /// twice.
    pub reactions: usize,
}

/// Statistics of the random walks that followed the exhaustive search. Walks can find violations, but prove nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Sampled {
    pub walks: u64,
    /// The maximum number of operations in one walk.
    pub operations: usize,
    pub seed: u64,
}

impl Report {
    /// Creates the report of a check that has not begun.
    pub(super) fn new(model: &ConvergenceModel) -> Self {
        Report {
            name: model.name.clone(),
            bounds: model.bounds,
            exhaustive: None,
            sampling: None,
            violations: Vec::new(),
            restrictions: Vec::new(),
            omissions: Vec::new(),
            cuts: Vec::new(),
            outcome: Outcome::Holds,
        }
    }

    /// Returns whether neither the search nor a walk has found a violation, no limit has cut them short, and the
    /// [omissions](Report::omissions) are allowed.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.verdict() == Verdict::Holds
    }

    /// Asserts that the type [holds](Report::holds).
    ///
    /// # Panics
    ///
    /// If the type does not hold. The message has the whole report.
    #[track_caller]
    pub fn assert_holds(&self) {
        assert!(self.holds(), "{self}");
    }

    /// Returns `Holds` or `Violated`. Returns `Unknown` after a limit or an [error](Report::error), or if an
    /// [omission](Report::omissions) is not allowed.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self.outcome {
            Outcome::Holds => Verdict::Holds,
            Outcome::Violated(_) => Verdict::Violated,
            Outcome::Inconclusive(_) | Outcome::Error(_) => Verdict::Unknown,
        }
    }

    /// Returns the violation, if any. If the exhaustive search found it, it has the fewest possible operations.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        match &self.outcome {
            Outcome::Violated(violation) => Some(violation),
            _ => None,
        }
    }

    /// Returns one violation for each cause. Only a check that [keeps going](super::Convergence::keep_going) has several.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        match (&self.violations[..], self.violation()) {
            ([], Some(violation)) => std::slice::from_ref(violation),
            (all, _) => all,
        }
    }

    /// Returns why the type could not be checked, such as nondeterminism or unsupported bounds.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        match &self.outcome {
            Outcome::Error(why) => Some(why),
            _ => None,
        }
    }

    /// Returns the size of the largest exhaustive search that finished without a violation, if any.
    #[must_use]
    pub fn exhaustive(&self) -> Option<Exhaustive> {
        self.exhaustive
    }

    /// Returns statistics of the random walks, if there were any.
    #[must_use]
    pub fn sampled(&self) -> Option<Sampled> {
        self.sampling.as_ref().map(|sampling| Sampled {
            walks: sampling.walks,
            operations: sampling.max_operations,
            seed: sampling.seed,
        })
    }

    /// Returns the restrictions of the [exhaustive search](Report::exhaustive), such as its delivery order. A violation
    /// has none.
    #[must_use]
    pub fn restrictions(&self) -> &[String] {
        self.unless_violated(&self.restrictions)
    }

    /// Returns the things that the check has not exercised, such as concurrent updates. A violation has none.
    #[must_use]
    pub fn omissions(&self) -> &[Omission] {
        self.unless_violated(&self.omissions)
    }

    /// Returns the parts of the default extent that a limit has cut short, such as the walks. A violation has none.
    #[must_use]
    pub fn cuts(&self) -> &[String] {
        self.unless_violated(&self.cuts)
    }

    /// Writes the cuts and the omissions.
    pub(super) fn write_caveats(&self, f: &mut fmt::Formatter<'_>, indent: &str) -> fmt::Result {
        let lines = caveats(self.cuts(), self.omissions());
        (lines.iter()).try_for_each(|line| writeln!(f, "{indent}{}", visible(line)))
    }

    fn unless_violated<'a, T>(&self, caveats: &'a [T]) -> &'a [T] {
        if self.violation().is_some() {
            &[]
        } else {
            caveats
        }
    }

    /// Returns the verdict with its reason or extent, in one line.
    pub(super) fn summary(&self) -> String {
        match &self.outcome {
            Outcome::Holds => {
                let operations = self.exhaustive.map_or(0, |it| it.operations);
                format!("holds up to {}", counted(operations, "operation"))
            }
            Outcome::Violated(violation) => {
                let operations = counted(violation.operations(), "operation");
                let steps = counted(violation.counterexample().steps.len(), "step");
                let property = violation.property();
                format!("{property} is violated with {operations} in {steps}")
            }
            Outcome::Inconclusive(why) => format!("inconclusive: {why}"),
            Outcome::Error(why) => format!("error: {why}"),
        }
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} ({}): {}", self.name, self.bounds, self.summary())?;
        if let Some(exhaustive) = self.exhaustive {
            let operations = counted(exhaustive.operations, "operation");
            let states = counted(exhaustive.states, "state");
            let reactions = counted(exhaustive.reactions, "reaction");
            writeln!(
                f,
                "  exhaustive: up to {operations} ({states}, {reactions})"
            )?;
        }
        if let Some(sampling) = &self.sampling {
            write_wrapped(f, &format!("  sampled: {sampling}"))?;
        }
        if !self.restrictions().is_empty() {
            write_wrapped(
                f,
                &format!("  restrictions: {}", self.restrictions().join("; ")),
            )?;
        }
        let sampling = self
            .sampling
            .as_ref()
            .filter(|_| self.violation().is_none());
        if let Some(line) = sampling.and_then(Sampling::restrictions_line) {
            write_wrapped(f, &format!("  {line}"))?;
        }
        self.write_caveats(f, "  ")?;
        (self.violations().iter()).try_for_each(|violation| writeln!(f, "{violation}"))
    }
}

impl Debug for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
