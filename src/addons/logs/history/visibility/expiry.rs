//! Decides when a pass that makes no choices can discard the clock of an operation on a register.
//!
//! Clocks take most of the memory of a long history, but few are used again. The clock of an operation is needed
//!
//! - until the next operations of its session are resolved;
//! - while a read may have the operation as a source, or a final read may have to add it to its view;
//! - while a read may have a source that was resolved earlier and has the same key. The operation can have overwritten
//!   only such a source, so for any other, an empty clock gives the right answer.

use super::execution::{Execution, Id, by_writer};
use super::table::Table;

/// The time of a pass, as the number of completions that it has resolved.
pub(super) type Tick = u32;

pub(super) const NEVER: Tick = Tick::MAX;

/// One in this many updates keeps its clock, if its key has more than [`MANY`]. A read uses those clocks to skip the
/// updates that are already ordered, and would otherwise take time linear in the number of writers.
const SAMPLING: usize = 16;
const MANY: usize = 128;

/// The operations whose clocks are still needed.
pub(super) struct Expiries {
    /// The tick from which the clock of each operation is no longer needed. It may still rise until the operation is
    /// resolved.
    expiries: Table<Tick>,
    /// The tick from which each update is no longer needed as a source.
    sources: Table<Tick>,
    /// For each key, the latest of `sources` among its resolved updates.
    keys: Table<Tick>,
    /// The resolved operations whose clocks have not been discarded.
    live: Vec<Id>,
}

/// Returns the tick by which each operation is resolved. An uncertain one may be resolved at any time.
pub(super) fn deadlines(execution: &Execution<'_>, completions: &[Id]) -> Table<Tick> {
    let mut deadlines = Table::filled(NEVER, execution.nodes.len());
    for (&id, tick) in completions.iter().zip(1..) {
        deadlines[id] = tick;
    }
    deadlines
}

impl Expiries {
    /// `sources` has the latest of the [`deadlines`] of the reads that may observe each update.
    pub(super) fn new(
        execution: &Execution<'_>,
        deadlines: &Table<Tick>,
        sources: Table<Tick>,
    ) -> Self {
        let nodes = &execution.nodes;
        let mut expiries = Table::filled(0, nodes.len());
        for id in execution.ids() {
            // An uncertain update is resolved only as a source.
            let deadline = if nodes[id].is_certain {
                deadlines[id]
            } else {
                sources[id]
            };
            let previous = &mut expiries[nodes[id].previous];
            *previous = deadline.max(*previous);
        }
        for key in execution.keys.iter() {
            let first_final = key.final_reads.iter().map(|id| nodes[*id].start()).min();
            let last_final = key.final_reads.iter().map(|id| deadlines[*id]).max();
            for run in by_writer(&key.updates) {
                for (index, stamp) in run.iter().enumerate() {
                    // A final read adds only the latest update of each writer that has happened.
                    let next = run.get(index + 1).map(|next| &nodes[next.update]);
                    if !next.is_some_and(|next| next.is_certain && Some(next.end()) < first_final) {
                        expiries[stamp.update] =
                            expiries[stamp.update].max(last_final.unwrap_or(0));
                    }
                }
            }
            if key.updates.len() > MANY {
                for stamp in key.updates.iter().step_by(SAMPLING) {
                    expiries[stamp.update] = NEVER;
                }
            }
        }
        Expiries {
            expiries,
            sources,
            keys: Table::filled(0, execution.keys.len()),
            live: Vec::new(),
        }
    }

    /// Records that an operation is resolved.
    pub(super) fn add(&mut self, execution: &Execution<'_>, id: Id) {
        let node = &execution.nodes[id];
        if node.is_update {
            self.keys[node.key] = self.keys[node.key].max(self.sources[id]);
            self.expiries[id] = self.expiries[id].max(self.keys[node.key]);
        }
        self.live.push(id);
    }

    /// Keeps the clock of a read that is the precedent of an update for as long as that may be a source.
    pub(super) fn add_precedent(&mut self, update: Id, read: Id) {
        self.expiries[read] = self.expiries[read].max(self.sources[update]);
    }

    /// Calls `discard` for each operation that has expired by a tick, and returns the others.
    pub(super) fn expire(&mut self, tick: Tick, mut discard: impl FnMut(Id)) -> &[Id] {
        for id in self.live.extract_if(.., |id| self.expiries[*id] <= tick) {
            discard(id);
        }
        &self.live
    }
}
