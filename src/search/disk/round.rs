//! One round of delayed duplicate detection: successors stay in memory until a scan of the known states shows which are
//! new.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use super::expansion::Expansion;
use super::journal::Entry;
use super::store::Store;
use crate::bfs::Explored;
use crate::pool::ThreadPool;
use crate::visited::UNKNOWN;

/// The estimated memory per in-memory state of a round, in bytes: its table slot, id, candidate record, Bloom filter
/// bits and allocator overhead.
const BYTES: usize = 72;

/// The successors generated since the last scan of the file of visited states.
pub(super) struct Round {
    pub(super) expansion: Expansion,
    /// The state id for each index of the in-memory table, except for this round's unchecked successors.
    ids: Vec<AtomicU32>,
    /// The number of states at the last spill. States with lower ids may be only on disk.
    spilled: usize,
}

impl Round {
    /// Creates a round with an empty table of at most `bytes` bytes.
    pub(super) fn after(explored: &Explored, bytes: usize) -> Self {
        let (mut ids, mut candidates) = (Vec::new(), Vec::new());
        // Untouched capacity uses no memory, whereas growing a vector briefly doubles it. It may still have to grow.
        let most = bytes / BYTES / 8 * 9;
        let _ = ids.try_reserve_exact(most);
        let _ = candidates.try_reserve_exact(most);
        Round {
            expansion: Expansion {
                candidates,
                ..Expansion::after(explored)
            },
            ids,
            spilled: explored.states(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let graph = self.expansion.graph.as_ref();
        // Adding the steps to the graph copies them, in a longer encoding.
        let graph = graph.map_or(0, |(bits, rows)| {
            2 * size_of_val(&**bits) + 4 * rows.bytes()
        });
        self.expansion.table.len() * BYTES + graph
    }

    /// Checks this round's successors against the file of visited states, and returns for each whether it is new.
    pub(super) fn look_up(
        &mut self,
        store: &mut Store<'_>,
        pool: ThreadPool,
    ) -> io::Result<Vec<bool>> {
        let first = self.ids.len();
        self.ids
            .resize_with(self.expansion.table.len(), || AtomicU32::new(UNKNOWN));
        let wanted = self
            .expansion
            .candidates
            .iter()
            .map(|candidate| candidate.fingerprint.low);
        let found = |number, id| self.ids[number as usize].store(id, Ordering::Relaxed);
        store.find_known(self.spilled, &self.expansion.table, wanted, pool, found)?;
        let ids = self.ids[first..].iter();
        Ok(ids
            .map(|id| id.load(Ordering::Relaxed) == UNKNOWN)
            .collect())
    }

    /// Adds the round's results to `explored` after [`Round::look_up`], and begins the next round. Returns the sum of
    /// the new fingerprints.
    pub(super) fn commit(
        &mut self,
        store: &mut Store<'_>,
        explored: &mut Explored,
        pool: ThreadPool,
    ) -> u64 {
        self.number(store, explored);
        let id = |number: u32| self.ids[number as usize].load(Ordering::Relaxed);
        if let Some((_, rows)) = self.expansion.take_graph() {
            for row in 0..rows.rows() {
                let steps = rows.row(row).map(|edge| (id(edge.target), edge.label));
                let (targets, labels): &(Vec<_>, Vec<_>) = &steps.unzip();
                store.add(Entry::Row { targets, labels }, explored);
            }
        }
        for (before, now) in explored.found.iter_mut().zip(&self.expansion.found) {
            *before = before.or_else(|| now.map(id));
        }
        explored.actions.clone_from(&self.expansion.actions);
        explored.cut = self.expansion.cut;
        explored.transitions = explored.actions.iter().sum();

        let share = self
            .expansion
            .candidates
            .len()
            .div_ceil(pool.threads())
            .max(1);
        pool.each(
            self.expansion.candidates.chunks_mut(share).collect(),
            |run| {
                run.sort_unstable_by_key(|new| new.fingerprint.low);
            },
        );
        self.expansion.candidates.drain(..).fold(0, |sum, new| {
            store.add_known(new.fingerprint, new.place);
            sum.wrapping_add(new.fingerprint.low)
        })
    }

    /// Assigns ids to the successors that proved new and adds them to the spanning tree. Drops the duplicates.
    fn number(&mut self, store: &mut Store<'_>, explored: &mut Explored) {
        let end_families = |store: &mut Store<'_>, explored: &mut Explored, families| {
            for _ in explored.ancestry.families()..families {
                store.add(Entry::EndOfFamily, explored);
            }
        };
        let first = self.ids.len() - self.expansion.candidates.len();
        let mut ids = self.ids[first..]
            .iter_mut()
            .map(AtomicU32::get_mut)
            .enumerate();
        self.expansion.candidates.retain_mut(|candidate| {
            let Some((at, id @ &mut UNKNOWN)) = ids.next() else {
                return false;
            };
            end_families(store, explored, candidate.place);
            *id = explored.states() as u32;
            candidate.place = *id;
            store.add(Entry::Child(candidate.step), explored);
            if let Some((bits, _)) = &self.expansion.graph {
                store.add(Entry::Bits(bits[at]), explored);
            }
            true
        });
        end_families(store, explored, self.expansion.families);
    }
}
