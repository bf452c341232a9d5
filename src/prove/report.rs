//! The result of a proof.

use std::fmt::{self, Debug, Display};

use concord_search::assurance::Assurance;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::text::{States, tell};
use concord_search::limits::Stop;
use concord_search::omission::Omission;
use concord_search::proof::Induction;
use concord_search::readable::{MAX_COLUMNS, visible, wrap_list};

use crate::proof::Proof;
use crate::property::{NO_OVERFLOW, NO_PANIC, Property};
use crate::symbolic::term::IndexSet;

/// The result of a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verdict {
    /// Every property holds in every execution.
    Proved,
    /// An execution from the initial state violates a property. It was replayed natively.
    Violated,
    /// A step violates a property in states that satisfy the hints. Either the hints are too weak, or the violation
    /// needs a long execution.
    NotInductive,
    /// There is neither a proof nor a counterexample, because of a limit, an [error](Report::error), an
    /// [omission](Report::omissions) that is not allowed, or a warning of a [strict](Proof::strict) proof.
    Unknown,
}

/// The verdict on a provable type, with its evidence.
#[derive(Clone)]
pub struct Report {
    name: String,
    verdict: Verdict,
    pub(crate) induction: Induction,
    pub(crate) properties: IndexSet<Property>,
    pub(crate) violation: Option<Saved>,
    pub(crate) error: Option<String>,
    pub(crate) stop: Option<Stop>,
    pub(crate) restrictions: Vec<String>,
    pub(crate) omissions: Vec<Omission>,
    pub(crate) warnings: Vec<String>,
    /// The settings, the number of transitions and the depth of the bounded search.
    pub(crate) assurance: Option<Assurance>,
    pub(crate) transitions: u64,
    pub(crate) depth: usize,
}

impl Report {
    pub(crate) fn new(proof: &Proof) -> Self {
        let mut induction = Induction::default();
        induction.seed = proof.seed;
        Self {
            name: proof.name(),
            verdict: Verdict::Unknown,
            induction,
            properties: IndexSet::from_iter([NO_PANIC, NO_OVERFLOW]),
            violation: None,
            error: None,
            stop: None,
            restrictions: proof.restrictions.clone(),
            omissions: Vec::new(),
            warnings: Vec::new(),
            assurance: None,
            transitions: 0,
            depth: 0,
        }
    }

    pub(crate) fn conclude(&mut self, verdict: Verdict, reason: impl Into<String>) {
        self.verdict = verdict;
        self.induction.reason = reason.into();
        self.induction.states.clear();
        self.induction.verdict = match verdict {
            Verdict::Proved => "proved",
            Verdict::Violated => "violated",
            Verdict::NotInductive => "not inductive",
            Verdict::Unknown => "unknown",
        };
    }

    /// Returns the verdict.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// Asserts that the type is proved.
    ///
    /// # Panics
    ///
    /// If it is not. The message has the whole report.
    #[track_caller]
    pub fn assert_proved(&self) {
        assert!(self.verdict == Verdict::Proved, "{self}");
    }

    /// Returns the counterexample, in the form that `concord prove --out` saves.
    #[must_use]
    pub fn violation(&self) -> Option<&Saved> {
        self.violation.as_ref()
    }

    /// Returns the reason for the verdict, the states of a counterexample to induction, and the effort.
    #[must_use]
    pub fn details(&self) -> &Induction {
        &self.induction
    }

    /// Returns why the proof could not be attempted, such as a missing solver or a contradictory precondition.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    /// Returns what a proof assumes, and the functions of the type's module that it does not cover.
    #[must_use]
    pub fn restrictions(&self) -> &[String] {
        &self.restrictions
    }

    /// Returns what the proof has not exercised, such as an operation that no known execution allows. Unless each
    /// omission is [allowed](Proof::allow), the verdict is `unknown`.
    #[must_use]
    pub fn omissions(&self) -> &[Omission] {
        &self.omissions
    }

    /// Returns the warnings, such as an allowed build without overflow checks, or a difference between the two forms.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(why) = &self.error {
            return writeln!(f, "{}: error: {why}", self.name);
        }
        writeln!(f, "{}: {}", self.name, self.induction)?;
        if self.verdict == Verdict::Proved && !self.restrictions.is_empty() {
            let line = format!("  restrictions: {}", self.restrictions.join("; "));
            writeln!(f, "{}", wrap_list(&line, MAX_COLUMNS))?;
        }
        for omission in &self.omissions {
            writeln!(f, "  {}", omission.to_string().replace('\n', "\n  "))?;
        }
        for warning in &self.warnings {
            writeln!(f, "  warning: {warning}")?;
        }
        let Some(saved) = &self.violation else {
            return Ok(());
        };
        let explanation = saved.explanation.as_ref();
        if let Some(it) = explanation {
            writeln!(f, "  {}", visible(&it.cause))?;
            writeln!(f, "  {}: {}", saved.counterexample.property, it.statement)?;
        }
        let lines = tell(&saved.counterexample, explanation, States::Changes);
        lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

impl Debug for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
