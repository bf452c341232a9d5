//! Finds the final reads of a history: those that are taken after the replicas had time to converge.

use std::collections::HashSet;
use std::fmt::{self, Display};

use concord_search::readable::counted;
use indexmap::IndexMap;
use serde::Serialize;

use super::values::{Function, is_query};
use super::{History, Operation, Outcome, Report};

/// The name of the omission of a history in which a lost update would go unnoticed.
pub(super) const NO_FINAL_READ: &str = "no_final_read";

/// The coverage of a convergence check: the final reads that the history has, and the keys that lack one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Convergence {
    /// The number of final reads.
    pub final_reads: usize,
    /// Whether the final reads were inferred: no read is marked, so the last read of each process counts as final.
    pub inferred: bool,
    /// The number of updated keys without a final read after their last update, or with only membership tests that miss
    /// an element.
    pub unchecked_keys: usize,
}

impl Display for Convergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reads = self.final_reads;
        let keys = self.unchecked_keys;
        if reads == 0 {
            return f.write_str("convergence was not checked: the history has no final reads");
        }
        f.write_str(&counted(reads, "final read"))?;
        if self.inferred {
            f.write_str(" (none is marked, so each process's last read after all updates counts)")?;
        }
        if keys > 0 {
            write!(
                f,
                "; convergence was not checked for {}",
                counted(keys, "key")
            )?;
        }
        Ok(())
    }
}

impl Report {
    /// Adds an omission if no violation was found, but a lost update would not have been one.
    pub(super) fn require_final_reads(&mut self) {
        let keys = self.convergence.map_or(0, |it| it.unchecked_keys);
        if keys > 0 && self.is_unrefuted() {
            let message = format!(
                "no final read covers the updates of {}, so a lost update would go unnoticed; \
                 end the run with a read of each key, or pass --only-marked-final",
                counted(keys, "key")
            );
            self.omit(NO_FINAL_READ, &message);
        }
    }
}

/// The final reads of a history.
pub(super) struct FinalReads {
    /// Whether each operation is a successful final read that overlaps no update of its key.
    pub(super) is_final: Vec<bool>,
    /// The indices of each key's operations, with updates ordered by invocation and reads by completion. A read follows
    /// every update that it can see. The updates of one process are in its own order, and so are its reads.
    pub(super) keys: Vec<Vec<usize>>,
    pub(super) convergence: Convergence,
}

impl FinalReads {
    /// Finds the marked final reads. If there is none, infers them, unless `only_marked` is set.
    pub(super) fn new(history: &History, only_marked: bool) -> Self {
        let operations = history.operations();
        let is_read = Vec::from_iter(operations.iter().map(is_query));
        let marks = operations.iter().zip(&is_read);
        let mut is_final =
            Vec::from_iter(marks.map(|(operation, is_read)| *is_read && operation.is_final));
        let mut convergence = Convergence {
            inferred: !only_marked && !is_final.contains(&true),
            ..Convergence::default()
        };
        let mut keys = IndexMap::<_, Vec<_>, foldhash::fast::RandomState>::default();
        let mut all_updates_end = None;
        for (index, operation) in operations.iter().enumerate() {
            keys.entry(&operation.key).or_default().push(index);
            if !is_read[index] && operation.outcome != Outcome::Fail {
                all_updates_end = all_updates_end.max(Some(operation.end()));
            }
        }
        for indices in keys.values_mut() {
            indices.sort_by_cached_key(|&index| {
                let operation = &operations[index];
                let start = operation.invoked.position;
                let end = operation.end();
                if is_read[index] {
                    (end, true, start)
                } else {
                    (start, false, end)
                }
            });
            if convergence.inferred {
                let last_reads = indices.iter().rev().take_while(|index| is_read[**index]);
                infer(operations, last_reads, all_updates_end, &mut is_final);
            }
            let mut updates_end = None;
            for &index in &*indices {
                let operation = &operations[index];
                is_final[index] &= operation.outcome == Outcome::Ok
                    && updates_end < Some(operation.invoked.position);
                if !is_read[index] && operation.outcome != Outcome::Fail {
                    updates_end = updates_end.max(Some(operation.end()));
                }
            }
            convergence.unchecked_keys += usize::from(!is_checked(operations, indices, &is_final));
        }
        convergence.final_reads = is_final.iter().filter(|is_final| **is_final).count();
        FinalReads {
            is_final,
            keys: keys.into_values().collect(),
            convergence,
        }
    }
}

/// Returns whether the final reads after a key's last update cover all its updates. A membership test covers only those
/// of its element.
fn is_checked(operations: &[Operation], indices: &[usize], is_final: &[bool]) -> bool {
    let mut tested = HashSet::new();
    let mut has_passed_update = false;
    for &index in indices.iter().rev() {
        let operation = &operations[index];
        if is_final[index] && !has_passed_update {
            if Function::of(operation) != Some(Function::Contains) {
                return true;
            }
            tested.insert(&operation.argument);
        } else if !is_query(operation) && operation.outcome != Outcome::Fail {
            if !tested.contains(&operation.argument) {
                return false;
            }
            has_passed_update = true;
        }
    }
    true
}

/// Marks a read as final if it began after `updates_end` and no later read of its process covers the same data.
/// `last_reads` are the reads that follow a key's last update, latest first.
fn infer<'a>(
    operations: &[Operation],
    last_reads: impl Iterator<Item = &'a usize>,
    updates_end: Option<u64>,
    is_final: &mut [bool],
) {
    let mut later = HashSet::new();
    for &index in last_reads {
        let read = &operations[index];
        let element = (Function::of(read) == Some(Function::Contains)).then_some(&read.argument);
        let is_last =
            !later.contains(&(&read.process, None)) && later.insert((&read.process, element));
        is_final[index] = is_last && updates_end < Some(read.invoked.position);
    }
}
