//! Adds a read of null for each key that a scan omits. The keys are known only once all files are read.

use concord_search::limits::Clock;
use concord_search::readable::sorted_by_key;
use serde_json::Value;

use crate::conformance::{OrderedKey, ScannedRange};
use crate::history::values::{is_query, is_relevant};
use crate::history::{Operation, Stop};

/// A successful read of a range of keys.
pub(super) struct Scan {
    /// The index of the scan's read of one key.
    pub(super) read: usize,
    pub(super) range: ScannedRange,
}

/// The period in which the recorded operations use a key.
struct KeyUse {
    key: OrderedKey,
    /// The index of one of these operations.
    operation: usize,
    start: u64,
    end: u64,
    /// Whether a read of null was added that begins after `end`.
    is_read_afterwards: bool,
}

/// Adds the reads of the omitted keys, within the limits of a clock.
///
/// If keys are short-lived, nearly every scan omits nearly every key. So two kinds of read are left out, which cannot
/// make a history nonlinearizable: those before a key's first use, and all but the earliest after its last use.
pub(super) fn add_omitted_keys(
    scans: &[Scan],
    operations: &mut Vec<Operation>,
    clock: &Clock<'_>,
) -> Result<(), Stop> {
    if scans.is_empty() {
        return Ok(());
    }
    let mut uses = key_uses(operations);
    let updates = operations
        .iter()
        .filter(|operation| is_relevant(operation) && !is_query(operation));
    let updates_end = updates.map(Operation::end).max();
    for Scan { read, range } in sorted_by_key(scans, |scan| operations[scan.read].end()) {
        let mut read = operations[*read].clone();
        read.result = Value::Null;
        // A check of convergence needs the last reads of every process.
        let may_be_final = read.is_final || updates_end < Some(read.invoked.position);
        let first = uses.partition_point(|used| used.key < range.start);
        for used in &mut uses[first..] {
            if range.end.as_ref().is_some_and(|end| used.key >= *end) {
                break;
            }
            let is_afterwards = used.end < read.invoked.position;
            let is_redundant = read.end() < used.start || is_afterwards && used.is_read_afterwards;
            if is_redundant && !may_be_final || range.keys.binary_search(&used.key).is_ok() {
                continue;
            }
            used.is_read_afterwards |= is_afterwards;
            read.key.clone_from(&operations[used.operation].key);
            clock.reserve(operations, 1)?;
            operations.push(read.clone());
        }
        clock.stop_growing().map_or(Ok(()), Err)?;
    }
    Ok(())
}

/// Returns the use of each key that a range can contain, in ascending order of keys.
fn key_uses(operations: &[Operation]) -> Vec<KeyUse> {
    let key_of = |index: &usize| operations[*index].key.as_ref().and_then(OrderedKey::of);
    let mut uses: Vec<KeyUse> = Vec::new();
    for index in sorted_by_key(0..operations.len(), key_of) {
        let Some(key) = key_of(&index) else {
            continue;
        };
        let start = operations[index].invoked.position;
        let end = operations[index].end();
        match uses.last_mut() {
            Some(used) if used.key == key => {
                used.start = used.start.min(start);
                used.end = used.end.max(end);
            }
            _ => uses.push(KeyUse {
                key,
                operation: index,
                start,
                end,
                is_read_afterwards: false,
            }),
        }
    }
    uses
}
