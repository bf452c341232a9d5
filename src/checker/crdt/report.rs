//! The result of [`Convergence::run`](super::Convergence::run).

use std::fmt::{self, Debug, Display};

use concord_search::counterexample::format::{CORRECT, Origin};
use concord_search::limits::Stop;
use concord_search::model::Verdict;
use concord_search::omission::Omission;
use concord_search::readable::{counted, visible};
use concord_search::sampling::Sampling;
use serde::Serialize;

use super::bounds::Bounds;
use super::model::ConvergenceModel;
use super::violation::Violation;
use crate::engine::checked::write_wrapped;
use crate::engine::report::Run;

/// The verdict on a replicated type, with the executions that it covers.
#[derive(Clone)]
pub struct Report {
    pub(super) run: Run,
    pub(super) bounds: Bounds,
    pub(super) exhaustive: Option<Exhaustive>,
    /// The number of operations of the last search, which a limit may have ended.
    pub(super) operations: usize,
    pub(super) violations: Vec<Violation>,
    /// The texts of the run's restrictions.
    pub(super) restrictions: Vec<String>,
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
            run: Run::new(&Origin {
                model: &model.name,
                variant: CORRECT,
            }),
            bounds: model.bounds,
            exhaustive: None,
            operations: 0,
            violations: Vec::new(),
            restrictions: Vec::new(),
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
        let run = &self.run;
        if self.violation().is_some() {
            Verdict::Violated
        } else if run.error.is_none() && run.stop.is_none() && run.has_full_extent() {
            Verdict::Holds
        } else {
            Verdict::Unknown
        }
    }

    /// Returns the violation, if any. If the exhaustive search found it, it has the fewest possible operations.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.violations.first()
    }

    /// Returns one violation for each cause. Only a check that [keeps going](super::Convergence::keep_going) has several.
    #[must_use]
    pub fn violations(&self) -> &[Violation] {
        &self.violations
    }

    /// Returns why the type could not be checked, such as nondeterminism or unsupported bounds.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.run.error.as_deref()
    }

    /// Returns the size of the largest exhaustive search that finished without a violation, if any.
    #[must_use]
    pub fn exhaustive(&self) -> Option<Exhaustive> {
        self.exhaustive
    }

    /// Returns statistics of the random walks, if there were any.
    #[must_use]
    pub fn sampled(&self) -> Option<Sampled> {
        self.sampling().map(|sampling| Sampled {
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
        self.unless_violated(&self.run.omissions)
    }

    /// Returns the parts of the default extent that a limit has cut short, such as the walks. A violation has none.
    #[must_use]
    pub fn cuts(&self) -> &[String] {
        self.unless_violated(&self.run.cuts)
    }

    /// Writes the cuts and the omissions.
    pub(super) fn write_caveats(&self, f: &mut fmt::Formatter<'_>, indent: &str) -> fmt::Result {
        let lines = self.run.caveats();
        let mut lines = self.unless_violated(&lines).iter();
        lines.try_for_each(|line| writeln!(f, "{indent}{}", visible(line)))
    }

    pub(super) fn sampling(&self) -> Option<&Sampling> {
        self.run.sampled.as_ref().filter(|it| it.walks > 0)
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
        if let Some(violation) = self.violation() {
            let operations = counted(violation.operations(), "operation");
            let steps = counted(violation.counterexample().steps.len(), "step");
            let property = violation.property();
            format!("{property} is violated with {operations} in {steps}")
        } else if let Some(why) = self.error() {
            format!("error: {why}")
        } else if let Some(stop) = self.run.stop {
            let limit = match stop {
                Stop::States => "the state limit",
                Stop::Time => "the timeout",
                Stop::Memory => "the memory limit",
                Stop::Interrupt => "an interrupt",
            };
            let operations = counted(self.operations, "operation");
            format!("inconclusive: {limit} ended the search with {operations}")
        } else if !self.run.cuts.is_empty() {
            "inconclusive: a limit has cut the check short".to_owned()
        } else if !self.run.has_full_extent() {
            "inconclusive: the check has exercised too little".to_owned()
        } else {
            let operations = self.exhaustive.map_or(0, |it| it.operations);
            let operations = counted(operations, "operation");
            if self.run.is_sampled() {
                format!("holds up to {operations}, and is sampled beyond")
            } else {
                format!("holds up to {operations}")
            }
        }
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} ({}): {}",
            self.run.model,
            self.bounds,
            self.summary()
        )?;
        if let Some(exhaustive) = self.exhaustive {
            let operations = counted(exhaustive.operations, "operation");
            let states = counted(exhaustive.states, "state");
            let reactions = counted(exhaustive.reactions, "reaction");
            writeln!(
                f,
                "  exhaustive: up to {operations} ({states}, {reactions})"
            )?;
        }
        if let Some(sampling) = self.sampling() {
            write_wrapped(f, &format!("  sampled: {sampling}"))?;
        }
        if !self.restrictions().is_empty() {
            write_wrapped(
                f,
                &format!("  restrictions: {}", self.restrictions().join("; ")),
            )?;
        }
        let sampling = self.sampling().filter(|_| self.violation().is_none());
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
