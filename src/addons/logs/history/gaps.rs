//! The missing fields of a history that only some verdicts need.

use std::collections::BTreeSet;

use concord_search::readable::counted;

use super::values::{is_query, is_unit_step};
use super::{History, LogError, Model, Operation, Report, Violation};

/// The name of the omission of [`History::unrecorded_updates`].
pub(super) const UNRECORDED: &str = "no_argument";

/// The reason why a violation is reported as an error.
const DEPENDS: &str = "the history would be refused, but that depends on this field";

/// The part of a check that needs a field.
#[derive(Clone, Copy, Debug)]
pub(super) enum Need {
    /// Session guarantees and causality, which need each operation's process.
    Sessions,
    /// The inference of final reads, which needs each read's process.
    InferredFinalReads,
    /// Any check of convergence.
    FinalMarks,
    /// The model of a set, whose updates need an argument.
    Elements,
    /// Any built-in model, whose operations have one key each.
    SingleKeys,
    /// A violation that depends on the operation with this index.
    Violation(usize),
    /// A violation that depends on the update with this index, whose argument only a completion would have recorded.
    LateArgument(usize),
}

/// A field that is missing or not understood.
#[derive(Clone, Debug)]
pub(super) struct Gap {
    need: Need,
    error: LogError,
}

impl History {
    pub(super) fn add_gap(&mut self, need: Need, error: LogError) {
        self.gaps.push(Gap { need, error });
    }

    /// Returns the gaps that remain if no update gets its argument at completion.
    pub(super) fn gaps_without_late_arguments(&self) -> Vec<Gap> {
        let mut gaps = self.gaps.clone();
        gaps.retain(|gap| !matches!(gap.need, Need::LateArgument(_)));
        gaps
    }

    /// Returns the report of a check, or an error if the check needed a missing field.
    pub(super) fn without_gaps(
        &self,
        mut report: Report,
        has_sessions: bool,
    ) -> Result<Report, LogError> {
        for gap in &self.gaps {
            let (is_needed, why) = match gap.need {
                Need::Sessions => (
                    has_sessions,
                    "the order of each process's operations is checked",
                ),
                Need::InferredFinalReads => (
                    report
                        .convergence
                        .is_some_and(|convergence| convergence.inferred),
                    "no read is marked as final, so the last read of each process is",
                ),
                Need::FinalMarks => (
                    report.convergence.is_some(),
                    "convergence is checked on final reads",
                ),
                Need::Elements => (
                    report.model == Model::Set.name(),
                    "an update of a set needs an element",
                ),
                Need::SingleKeys if Model::ALL.iter().any(|model| model.name() == report.model) => {
                    return Err(gap.error.clone());
                }
                Need::SingleKeys => continue,
                Need::Violation(index) | Need::LateArgument(index) => (
                    (report.violation.as_ref())
                        .is_some_and(|violation| depends_on(violation, &self.operations[index])),
                    DEPENDS,
                ),
            };
            if is_needed {
                let why = format_args!("{} ({why})", gap.error.why);
                return Err(self.advice.add_to(LogError::new(&gap.error.place, why)));
            }
        }
        if report.model == Model::Counter.name() {
            self.review_unknown_amounts(&mut report)?;
        }
        let unrecorded = self.unrecorded_updates().len();
        report.omit_operations(UNRECORDED, unrecorded, "update", |updates| {
            format!("the value of {updates} with an unknown outcome is not recorded; record it at the invocation")
        });
        Ok(report)
    }

    /// Fails if the violation of a counter depends on an unknown amount, and otherwise adds a note about them.
    fn review_unknown_amounts(&self, report: &mut Report) -> Result<(), LogError> {
        let unknown = self.unknown_amounts();
        if let Some(violation) = &report.violation
            && let Some(update) = unknown.iter().find(|update| depends_on(violation, update))
        {
            return Err(update.error(format_args!(
                "the amount is null, but other updates have one ({DEPENDS})"
            )));
        }
        if let Some(first) = unknown.first() {
            report.notes.push(format!(
                "the amount of {} is null, and counts as 1, first at {}",
                counted(unknown.len(), "update"),
                first.place()
            ));
        }
        Ok(())
    }

    /// Returns the updates of a counter whose amount is null in this reading, although others have one.
    fn unknown_amounts(&self) -> Vec<&Operation> {
        let nulls = self
            .null_amounts
            .iter()
            .map(|&index| &self.operations[index]);
        let mut nulls = Vec::from_iter(nulls.filter(|update| update.argument.is_null()));
        if nulls.is_empty() {
            return nulls;
        }
        let updates = self.operations.iter().filter(|it| !is_query(it));
        let with_amount = updates.filter(|update| update.argument.is_number());
        let functions = BTreeSet::from_iter(with_amount.map(|update| &update.function));
        // Jepsen writes null for an increment that takes no amount, even beside adds that do.
        nulls.retain(|update| {
            functions.contains(&update.function) || !functions.is_empty() && !is_unit_step(update)
        });
        nulls
    }

    /// Returns the indices of the updates with an unknown outcome that never got their argument.
    pub(super) fn unrecorded_updates(&self) -> Vec<usize> {
        let indices = self.gaps.iter().filter_map(|gap| match gap.need {
            Need::LateArgument(index) if self.operations[index].argument.is_null() => Some(index),
            _ => None,
        });
        indices.collect()
    }
}

/// Returns whether another value in `operation` might remove the violation. An update might explain any read of its key
/// that had not completed before it.
fn depends_on(violation: &Violation, operation: &Operation) -> bool {
    let is_update = !is_query(operation);
    let last_end = violation.operations.iter().map(Operation::end).max();
    if last_end < Some(operation.invoked.position) {
        return false;
    }
    violation.operations.iter().any(|part| {
        part.key == operation.key
            && (is_update || (part.invoked == operation.invoked && part.file == operation.file))
    })
}
