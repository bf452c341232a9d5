//! Successors that wait in memory until a pass over the known states tells which of them are new.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use super::expansion::Expansion;
use super::journal::Entry;
use super::store::Store;
use crate::search::bfs::Explored;
use crate::search::pool::ThreadPool;
use crate::search::visited::UNKNOWN;

/// What a state in the table takes: a slot, an id, a candidate, its bits in the filter, and what allocators lose.
const BYTES: usize = 72;

/// The expansions since the last pass.
pub(super) struct Round {
    pub(super) expansion: Expansion,
    /// The id for each number of its table, up to the first candidate.
    ids: Vec<AtomicU32>,
    /// States with lower ids may be missing from the table.
    spilled: usize,
}

impl Round {
    /// With an empty table, which is to take so many bytes at most.
    pub(super) fn after(explored: &Explored, bytes: usize) -> Self {
        let (mut ids, mut candidates) = (Vec::new(), Vec::new());
        // What is never written takes no memory, while a vector that grows is there twice. It may still have to.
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
        // Steps are there once more, and longer, when they are added to the graph.
        let graph = graph.map_or(0, |(bits, rows)| {
            2 * size_of_val(&**bits) + 4 * rows.bytes()
        });
        self.expansion.table.len() * BYTES + graph
    }

    /// Finds the candidates that are known, and returns for each whether it is new.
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

    /// After [`Round::look_up`]: adds all to what is explored, and begins the next round. Gives the sum of the new
    /// fingerprints.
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

    /// Gives the new candidates their ids and their places in the tree, and drops the others.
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
