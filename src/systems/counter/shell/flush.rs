//! Flushes: collecting the changed totals, so that a driver can make them durable.

use super::cell::Cell;
use super::counts::{CountList, Owner};
use super::live::Live;
use crate::sync::{Arc, MutexGuard};
use crate::{DataKey, Direction};

/// This process's total for one direction of one counter, as ((direction, key), total).
pub type Counted = ((Direction, DataKey), u64);

/// The state kept between flushes: the totals known to be durable, and the counts that changed since.
#[derive(Debug, Default)]
pub(super) struct Flushed {
    /// The cells of all counters known at the last flush, in table order.
    cells: Vec<Arc<Cell>>,
    /// The durable increment and decrement totals of each counter in `cells`.
    durable: Vec<[u64; 2]>,
    counts: CountList,
    /// The counters and directions that changed since they were last durable, possibly with duplicates.
    changed: Vec<Owner>,
}

/// A flush in progress. Only one runs at a time, so later flushes take totals that are at least as large.
///
/// If it is dropped without [`Self::done`], as after a failed write, nothing changes: the next flush takes the same
/// totals or larger ones.
#[derive(Debug)]
pub struct Flush<'a> {
    live: &'a Live,
    flushed: MutexGuard<'a, Flushed>,
    /// The changed totals that this flush has collected, which `done` marks as durable.
    taken: Vec<(Owner, u64)>,
}

impl<'a> Flush<'a> {
    pub(super) fn new(live: &'a Live, flushed: MutexGuard<'a, Flushed>) -> Self {
        let taken = Vec::new();
        Self {
            live,
            flushed,
            taken,
        }
    }

    /// Appends to `out` this incarnation's totals that changed since the last completed flush, sorted by direction and
    /// key. They are absolute, so they supersede earlier ones, and never exceed the real count. O(changed log changed),
    /// plus one sequential pass over all counts.
    pub fn counted(&mut self, out: &mut Vec<Counted>) {
        let from = out.len();
        let Flushed {
            cells,
            durable,
            counts,
            changed,
        } = &mut *self.flushed;
        counts.changed(self.live.counts(), changed);
        changed.sort_unstable();
        changed.dedup();
        // This follows the scan of the counts: a cell is in the table before anything is counted in it.
        self.live.with_table(|table| {
            let known = cells.len();
            cells.extend_from_slice(&table.cells[known..]);
        });
        durable.resize(cells.len(), [0; 2]);
        self.taken.clear();
        for owner in changed {
            let total = cells[owner.place].side(owner.direction).own();
            if total != durable[owner.place][owner.direction as usize] {
                self.taken.push((*owner, total));
            }
        }
        out.extend(self.taken.iter().map(|(owner, total)| {
            let key = cells[owner.place].key.clone();
            ((owner.direction, key), *total)
        }));
        out[from..].sort_unstable();
    }

    /// Ends the flush, marking the totals from the last call of `counted` as durable.
    pub fn done(mut self) {
        for (owner, total) in self.taken.drain(..) {
            self.flushed.durable[owner.place][owner.direction as usize] = total;
        }
        self.flushed.changed.clear();
    }
}
