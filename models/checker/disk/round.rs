//! Successors that wait in memory until a pass over the known states tells which of them are new.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use super::journal::Entry;
use super::known;
use super::store::Store;
use crate::checker::edges::Edges;
use crate::checker::frontier::Steps;
use crate::checker::plan::Sought;
use crate::checker::search::Explored;
use crate::checker::seen::{Seen, UNKNOWN};
use crate::checker::threads::Team;

/// What a state in the table takes: a slot, an id, a candidate, its bits in the filter, and what allocators lose.
const BYTES: usize = 56;

/// The states that were met lately, and the expansions since the last pass.
pub(super) struct Round {
    /// Gives numbers of its own, and lasts for as many rounds as there is room.
    pub(super) table: Seen,
    /// The id for each of these numbers, up to the first candidate.
    ids: Vec<AtomicU32>,
    /// States with lower ids may be missing from the table.
    spilled: usize,
    /// The latest states of the table, in its order.
    candidates: Vec<Candidate>,
    /// Families that have ended, with those of this round.
    families: u32,
    actions: Vec<u64>,
    /// As [`Explored::found`]; what this round found is a number of the table.
    found: Vec<Option<u32>>,
    /// For liveness: the predicates of each candidate, and the steps by numbers of the table.
    graph: Option<(Vec<u64>, Edges)>,
}

/// A state that the table did not have.
struct Candidate {
    fingerprint: u64,
    /// The family that it would belong to; once it does, its id.
    place: u32,
    step: u32,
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
            table: Seen::default(),
            ids,
            spilled: explored.states(),
            candidates,
            families: explored.ancestry.families(),
            actions: explored.actions.clone(),
            found: explored.found.clone(),
            graph: explored.edges.as_ref().map(|_| (Vec::new(), Edges::new())),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let graph = self.graph.as_ref();
        // Steps are there once more, and longer, when they are added to the graph.
        let graph = graph.map_or(0, |(bits, rows)| {
            2 * size_of_val(&**bits) + 4 * rows.bytes()
        });
        self.table.len() * BYTES + graph
    }

    /// The id of the next state to expand.
    pub(super) fn expanded(&self) -> u32 {
        self.families - 1
    }

    pub(super) fn transitions(&self) -> u64 {
        self.actions.iter().sum()
    }

    /// The bits that still matter.
    pub(super) fn open(&self, sought: &Sought) -> u64 {
        sought.open(&self.found)
    }

    /// Takes the steps of the next states, and says of each unknown successor whether it is a candidate.
    pub(super) fn take(&mut self, mut steps: Steps) -> Vec<bool> {
        self.table.fetch(&steps.unknown);
        let mut fresh = Vec::with_capacity(steps.unknown.len());
        let mut unknown = steps.unknown.iter().zip(&steps.places).peekable();
        let mut begun = 0;
        for count in steps.counts {
            let end = begun + count;
            while let Some((&fingerprint, &at)) = unknown.next_if(|(_, at)| **at < end) {
                let (number, is_candidate) = self.table.insert(fingerprint);
                if let Some(target) = steps.targets.get_mut(at as usize) {
                    *target = number;
                }
                fresh.push(is_candidate);
                if is_candidate {
                    self.candidates.push(Candidate {
                        fingerprint,
                        place: self.families,
                        step: at - begun,
                    });
                }
            }
            if let (Some((_, rows)), false) = (&mut self.graph, steps.is_beginning) {
                let row = begun as usize..end as usize;
                rows.push_row(&steps.targets[row.clone()], &steps.labels[row]);
            }
            self.families += 1;
            begun = end;
        }
        for (all, of_these) in self.actions.iter_mut().zip(steps.tally) {
            *all += of_these;
        }
        fresh
    }

    /// Takes the predicates of the latest candidates. One that settles an open claim is new: else it had done so before.
    pub(super) fn judge(&mut self, sought: &Sought, bits: &[u64]) {
        let (first, open) = ((self.table.len() - bits.len()) as u32, self.open(sought));
        for (number, bits) in (first..).zip(bits) {
            sought.settle(&mut self.found, number, *bits, open);
        }
        if let Some((all, _)) = &mut self.graph {
            all.extend(bits);
            assert_eq!(all.len(), self.candidates.len(), "each candidate is judged");
        }
    }

    /// Finds the candidates that are known, and says how many others there are.
    pub(super) fn look_up(&mut self, store: &mut Store<'_>, team: Team) -> io::Result<usize> {
        let first = self.ids.len();
        self.ids
            .resize_with(self.table.len(), || AtomicU32::new(UNKNOWN));
        let wanted = self
            .candidates
            .iter()
            .map(|candidate| candidate.fingerprint);
        known::pass(
            &mut store.known,
            self.spilled,
            wanted,
            team,
            |fingerprints, ids| {
                let mut numbers = Vec::with_capacity(ids.len());
                self.table.find_all(fingerprints, &mut numbers);
                for (number, id) in numbers.into_iter().zip(ids) {
                    if number != UNKNOWN {
                        self.ids[number as usize].store(*id, Ordering::Relaxed);
                    }
                }
            },
        )?;
        let ids = self.ids[first..].iter();
        Ok(ids
            .filter(|id| id.load(Ordering::Relaxed) == UNKNOWN)
            .count())
    }

    /// After [`Round::look_up`]: adds all to what is explored, and begins the next round. Gives the sum of the new
    /// fingerprints.
    pub(super) fn commit(
        &mut self,
        store: &mut Store<'_>,
        explored: &mut Explored,
        team: Team,
    ) -> u64 {
        self.number(store, explored);
        let id = |number: u32| self.ids[number as usize].load(Ordering::Relaxed);
        if let Some((bits, rows)) = &mut self.graph {
            for row in 0..rows.rows() {
                let steps = rows.row(row).map(|edge| (id(edge.target), edge.label));
                let (targets, labels): &(Vec<_>, Vec<_>) = &steps.unzip();
                store.add(Entry::Row { targets, labels }, explored);
            }
            (*bits, *rows) = (Vec::new(), Edges::new());
        }
        for (before, now) in explored.found.iter_mut().zip(&self.found) {
            *before = before.or_else(|| now.map(id));
        }
        explored.actions.clone_from(&self.actions);
        explored.transitions = self.transitions();

        let share = self.candidates.len().div_ceil(team.threads()).max(1);
        team.each(self.candidates.chunks_mut(share).collect(), |run| {
            run.sort_unstable_by_key(|new| new.fingerprint);
        });
        self.candidates.drain(..).fold(0, |sum, new| {
            store.add_known(new.fingerprint, new.place);
            sum.wrapping_add(new.fingerprint)
        })
    }

    /// Gives the new candidates their ids and their places in the tree, and drops the others.
    fn number(&mut self, store: &mut Store<'_>, explored: &mut Explored) {
        let end_families = |store: &mut Store<'_>, explored: &mut Explored, families| {
            for _ in explored.ancestry.families()..families {
                store.add(Entry::EndOfFamily, explored);
            }
        };
        let first = self.ids.len() - self.candidates.len();
        let mut ids = self.ids[first..]
            .iter_mut()
            .map(AtomicU32::get_mut)
            .enumerate();
        self.candidates.retain_mut(|candidate| {
            let Some((at, id @ &mut UNKNOWN)) = ids.next() else {
                return false;
            };
            end_families(store, explored, candidate.place);
            *id = explored.states() as u32;
            candidate.place = *id;
            store.add(Entry::Child(candidate.step), explored);
            if let Some((bits, _)) = &self.graph {
                store.add(Entry::Bits(bits[at]), explored);
            }
            true
        });
        end_families(store, explored, self.families);
    }
}
