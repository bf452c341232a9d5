//! Checks a history under both readings of an update that is invoked with null and completes with a `value`.
//!
//! That value is the update's argument if the client chose it late, as Jepsen's clients do. It is a result if an `add`
//! returns the new count, or a write returns "OK". The records alone cannot tell which.

use std::time::Instant;

use concord_search::readable::counted;

use super::gaps::UNRECORDED;
use super::meter::{Meter, remaining};
use super::vacuity::ShowsUpdate;
use super::{History, Limits, LogError, Operation, Outcome, Report, Stop};
use crate::conformance::reached;

/// The search states for the second reading of a history that conforms under the first, beyond twice those of the
/// first. That search decides only whether there is an omission.
const CONFIRMATION_STATES: usize = 100_000;
/// The name of the omission of a history that is known to conform under only one reading.
const AMBIGUOUS: &str = "ambiguous_value";

/// A check of one reading of a valid history.
pub(super) type Check<'a> = &'a dyn Fn(&History, &Limits) -> Result<Report, LogError>;

/// How well a reading explains a history, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// A value does not fit the model, so the reading is not plausible.
    Invalid,
    /// The reading explains the operations that were invoked before this position.
    Refuted(u64),
    /// The verdict depends on a missing field.
    Doubtful,
    Undecided,
    Unrefuted,
}

impl History {
    /// Checks the history against a built-in model.
    pub(super) fn check_readings(
        &self,
        has_sessions: bool,
        limits: &Limits,
        check: Check<'_>,
    ) -> Result<Report, LogError> {
        self.check_readings_with(&|_| true, has_sessions, limits, check)
    }

    /// Checks the history against any model, and gives the final verdict.
    pub(super) fn check_readings_with(
        &self,
        shows_update: ShowsUpdate<'_>,
        has_sessions: bool,
        limits: &Limits,
        check: Check<'_>,
    ) -> Result<Report, LogError> {
        let started = Instant::now();
        let mut report = self.best_reading(has_sessions, limits, check)?;
        if report.is_unrefuted() {
            let limits = remaining(limits, started);
            self.review_vacuity(&mut report, shows_update, has_sessions, &limits, check);
        }
        report.conclude(&self.allowed);
        Ok(report)
    }

    /// Returns the report of the reading that fits best, with a note that names it.
    fn best_reading(
        &self,
        has_sessions: bool,
        limits: &Limits,
        check: Check<'_>,
    ) -> Result<Report, LogError> {
        self.validate()?;
        let started = Instant::now();
        let (first_fit, mut first) = self.check_reading(has_sessions, limits, check);
        let mut limits = limits.clone();
        if let (Fit::Unrefuted, Ok(report)) = (first_fit, &mut first) {
            let states = CONFIRMATION_STATES + 2 * report.counts.states;
            limits.max_states = Some(limits.state_limit().min(states));
            self.excuse_unrecorded_updates(report, &remaining(&limits, started), check);
        }
        let Some(other) = self.with_values_as_results(limits.memory)? else {
            return first;
        };
        let updates = counted(self.guessed_arguments.len(), "update");
        let note =
            |chosen| format!("the value in the completion of {updates} is read as the {chosen}");
        if let (Fit::Unrefuted, Ok(report)) = (first_fit, &mut first)
            && self.rules_out(&other, &report.model)
        {
            report.notes.push(note("argument"));
            return first;
        }
        let limits = remaining(&limits, started);
        let (second_fit, second) = other.check_reading(has_sessions, &limits, check);
        let (mut report, [chosen, rejected]) = if first_fit >= second_fit {
            (first?, ["argument", "result"])
        } else {
            (second?, ["result", "argument"])
        };
        let note = note(chosen);
        match (first_fit.max(second_fit), first_fit.min(second_fit)) {
            (Fit::Unrefuted, Fit::Undecided) => report.omit(
                AMBIGUOUS,
                &format!(
                    "{note}; the search that reads it as the {rejected} was cut short. \
                 Say which it is with a mapping (--mapping)"
                ),
            ),
            (Fit::Unrefuted, Fit::Refuted(_) | Fit::Doubtful) => {
                report.omit(
                    AMBIGUOUS,
                    &format!(
                        "{note}; read as the {rejected}, it does not explain the history. \
                     Say which it is with a mapping (--mapping)"
                    ),
                );
            }
            (Fit::Refuted(_), Fit::Refuted(_)) => report.notes.push(format!(
                "{note}; read as the {rejected}, it does not explain the history either"
            )),
            _ => report.notes.push(note),
        }
        Ok(report)
    }

    /// Turns the omission of updates without an argument into a note, if the history also conforms when they all
    /// fail. Their arguments then cannot change the verdict.
    fn excuse_unrecorded_updates(&self, report: &mut Report, limits: &Limits, check: Check<'_>) {
        let unrecorded = self.unrecorded_updates();
        if unrecorded.is_empty() {
            return;
        }
        // Last reads that have not converged are only an omission, so a new omission counts as a violation.
        if let Some(other) = self.check_without(&unrecorded, limits, check)
            && other.is_unrefuted()
            && other.unfinished_keys == 0
            && (other.omissions.iter()).all(|omission| report.has_omission(&omission.name))
        {
            let excused = report.omissions.extract_if(.., |it| it.name == UNRECORDED);
            report.notes.extend(excused.map(|it| it.message));
        }
    }

    /// Returns the report on a copy in which the operations with these indices fail, if it can be checked.
    pub(super) fn check_without(
        &self,
        indices: &[usize],
        limits: &Limits,
        check: Check<'_>,
    ) -> Option<Report> {
        let mut operations = self.copy_operations(&Meter::new(limits)).ok()?;
        for index in indices {
            operations[*index].outcome = Outcome::Fail;
        }
        check(&self.with_operations(operations), limits).ok()
    }

    fn check_reading(
        &self,
        has_sessions: bool,
        limits: &Limits,
        check: Check<'_>,
    ) -> (Fit, Result<Report, LogError>) {
        let report = match check(self, limits) {
            Ok(report) => self.without_gaps(report, has_sessions),
            Err(error) => return (Fit::Invalid, Err(error)),
        };
        let fit = match &report {
            Err(_) => Fit::Doubtful,
            Ok(Report {
                violation: Some(violation),
                ..
            }) => Fit::Refuted(violation.operations[violation.culprit].invoked.position),
            Ok(report) if report.limit.is_some() || report.unfinished_keys > 0 => Fit::Undecided,
            Ok(_) => Fit::Unrefuted,
        };
        (fit, report)
    }

    /// Returns the second reading, in which every update keeps the argument of its invocation, if it differs. Fails if
    /// it does not fit into `max_memory` or the limits of the system.
    pub(super) fn with_values_as_results(
        &self,
        max_memory: Option<usize>,
    ) -> Result<Option<History>, LogError> {
        if self.guessed_arguments.is_empty() {
            return Ok(None);
        }
        let limits = Limits {
            memory: max_memory,
            ..Limits::default()
        };
        let mut operations = self.copy_operations(&Meter::new(&limits)).map_err(|stop| {
            let why = format!(
                "{} by a second reading, which a mapping (--mapping) would avoid",
                reached(stop)
            );
            LogError::new(self.name(), why)
        })?;
        for (index, argument) in &self.guessed_arguments {
            operations[*index].argument = argument.clone();
        }
        Ok(Some(self.with_operations(operations)))
    }

    /// Returns a copy with these operations, whose arguments are not in doubt.
    fn with_operations(&self, operations: Vec<Operation>) -> History {
        History {
            operations,
            files: self.files.clone(),
            torn: self.torn.clone(),
            initial: self.initial.clone(),
            gaps: self.gaps_without_late_arguments(),
            notes: self.notes.clone(),
            omissions: self.omissions.clone(),
            allowed: self.allowed.clone(),
            guessed_arguments: Vec::new(),
            null_amounts: self.null_amounts.clone(),
            advice: self.advice.clone(),
            ..*self
        }
    }

    fn copy_operations(&self, meter: &Meter<'_>) -> Result<Vec<Operation>, Stop> {
        meter.reserve(size_of_val(&self.operations[..]))?;
        let mut operations = Vec::with_capacity(self.operations.len());
        for operation in &self.operations {
            meter.check()?;
            operations.push(operation.clone());
        }
        Ok(operations)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::super::{Conformance, Model};
    use super::*;

    #[test]
    fn unfinished_search_of_the_second_reading_is_an_omission() {
        // Both readings conform, so only the limit can cause an omission.
        let log = "0 :invoke :add nil\n0 :ok :add 1\n1 :invoke :read nil\n1 :ok :read 1\n";
        let history = History::parse("log", log.as_bytes()).expect("the log is valid");
        let is_second = Cell::new(false);
        let check = |reading: &History, limits: &Limits| {
            let mut report = reading.check(Model::Counter, limits)?;
            report.assert_conforms();
            report.limit = is_second.replace(true).then_some(Stop::States);
            Ok(report)
        };
        let report = history.check_readings(false, &Limits::default(), &check);
        let report = report.expect("the first reading conforms");
        assert_eq!(report.verdict, Conformance::Inconclusive);
        assert!(report.has_omission(AMBIGUOUS), "{report}");
    }
}
