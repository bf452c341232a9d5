//! The missing fields of a history that only some verdicts need.

use super::values::is_query;
use super::{History, LogError, Model, Operation, Report, Violation};

/// The end of the warning about [`History::unrecorded_updates`].
pub(super) const UNRECORDED: &str = "with an unknown outcome is not recorded";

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
                    "the history would be refused, but that depends on this field",
                ),
            };
            if is_needed {
                let why = format_args!("{} ({why})", gap.error.why);
                return Err(self.advice.add_to(LogError::new(&gap.error.place, why)));
            }
        }
        report.omit(self.unrecorded_updates().len(), "update", |updates| {
            format!("the value of {updates} {UNRECORDED}")
        });
        Ok(report)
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
