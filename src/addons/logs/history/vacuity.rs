//! Recognizes histories that conform only because they exercise nothing.

use super::convergence::{FinalReads, NO_FINAL_READ};
use super::operation::ANONYMOUS;
use super::readings::Check;
use super::values::{Function, is_mismatch, is_query, is_relevant};
use super::{History, Limits, Operation, Outcome, Report};

/// The maximum number of operations that are taken for a deliberate race if they all begin at one time and end later.
/// Beyond it, the recorder has more likely left the time of invocation unset.
const MAX_RACE: usize = 8;

/// Returns whether an operation whose function is not built in is an update, or shows the effect of one.
pub(super) type ShowsUpdate<'a> = &'a dyn Fn(&Operation) -> bool;

impl History {
    /// Adds the reasons why the absence of a violation proves little about this history.
    pub(super) fn review_vacuity(
        &self,
        report: &mut Report,
        shows_update: ShowsUpdate<'_>,
        has_sessions: bool,
        limits: &Limits,
        check: Check<'_>,
    ) {
        if report.counts.constraining == 0 {
            let missing = if report.counts.ok == 0 {
                "operation"
            } else {
                "read"
            };
            let message =
                format!("no {missing} succeeded, so no result was compared; let the clients read");
            report.omit("no_read", &message);
            return;
        }
        if self.lacks_successful_final_read() {
            report.omit(
                NO_FINAL_READ,
                "no read that is marked as final succeeded; heal the faults before the final reads",
            );
        }
        if self.lacks_successful_update(shows_update, limits, check) {
            report.omit(
                "no_update",
                "updates were attempted, but none is known to have succeeded, so only the initial value was read; \
                 repair the client, or inject fewer faults",
            );
        }
        // Sessions order their operations without times.
        if !has_sessions && self.lacks_order(shows_update) {
            report.omit(
                "no_order",
                "all operations are invoked at the same time, so a stale read cannot be detected; \
                 record the times with a running clock",
            );
        }
        if !has_sessions && report.omissions.is_empty() && self.reads_only_initial_values(report) {
            report.omit(
                "no_read",
                "no read follows or overlaps an update of its key, so only initial values were compared; \
                 read a key after its update",
            );
        }
    }

    /// Returns whether only reads have constrained the verdict, each of which has ended before its key was updated.
    fn reads_only_initial_values(&self, report: &Report) -> bool {
        let mut reads = 0;
        for indices in &FinalReads::new(self, true).keys {
            let operations = indices.iter().map(|index| &self.operations[*index]);
            let (queries, updates): (Vec<_>, Vec<_>) = operations
                .filter(|operation| is_relevant(operation))
                .partition(|operation| is_query(operation));
            let first_update = updates.iter().map(|it| it.invoked.position).min();
            if first_update.is_some_and(|start| queries.iter().any(|read| read.end() >= start)) {
                return false;
            }
            reads += queries.len();
        }
        report.counts.constraining <= reads
    }

    /// Returns whether reads are marked as final, but none of them succeeded.
    fn lacks_successful_final_read(&self) -> bool {
        let mut reads = self.operations.iter().filter(|operation| {
            operation.is_final && (is_query(operation) || Function::of(operation).is_none())
        });
        reads.clone().next().is_some() && !reads.any(|read| read.outcome == Outcome::Ok)
    }

    /// Returns whether this conforming history has updates, but no evidence that any took effect.
    fn lacks_successful_update(
        &self,
        shows_update: ShowsUpdate<'_>,
        limits: &Limits,
        check: Check<'_>,
    ) -> bool {
        let mut attempts = Vec::new();
        let mut custom_queries = Vec::new();
        for (index, operation) in self.operations.iter().enumerate() {
            match Function::of(operation) {
                _ if is_query(operation) => {}
                _ if operation.outcome != Outcome::Ok => attempts.push(index),
                Some(Function::Cas) if is_mismatch(operation) => attempts.push(index),
                None if !shows_update(operation) => {
                    if !custom_queries.contains(&&operation.function) {
                        custom_queries.push(&operation.function);
                    }
                }
                _ => return false,
            }
        }
        if attempts
            .iter()
            .all(|index| custom_queries.contains(&&self.operations[*index].function))
        {
            return false;
        }
        // An update with an unknown outcome has succeeded if a read cannot be explained without it.
        attempts.retain(|index| self.operations[*index].outcome == Outcome::Info);
        attempts.is_empty()
            || self
                .check_without(&attempts, limits, check)
                .is_none_or(|report| report.violation.is_none())
    }

    /// Returns whether the times order no operations, although the order of some matters.
    fn lacks_order(&self, shows_update: ShowsUpdate<'_>) -> bool {
        let mut time = None;
        let mut count = 0;
        let mut is_instant = true;
        for operation in self
            .operations
            .iter()
            .filter(|operation| is_relevant(operation))
        {
            let start = operation.invoked.position;
            if *time.get_or_insert(start) != start {
                return false;
            }
            count += 1;
            is_instant &= operation.deadline().is_none_or(|end| end == start);
        }
        if !is_instant && count <= MAX_RACE {
            return false;
        }
        FinalReads::new(self, true).keys.iter().any(|indices| {
            let mut previous = None;
            let mut has_update = false;
            let mut is_ordered = true;
            for operation in indices.iter().map(|index| &self.operations[*index]) {
                if !is_relevant(operation) {
                    continue;
                }
                has_update |= !is_query(operation)
                    && (Function::of(operation).is_some() || shows_update(operation));
                if let Some(process) = previous.replace(&operation.process) {
                    // At equal times, the operations of one process are checked in the order of their records.
                    is_ordered &=
                        is_instant && *process == operation.process && process != ANONYMOUS;
                }
            }
            has_update && !is_ordered
        })
    }
}
