//! One process's partition of the visited set: recent fingerprints in a hash table and, with a disk, all in a file.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use concord_search::disk::Store;
use concord_search::fingerprint::Fingerprint;
use concord_search::pool::ThreadPool;
use concord_search::visited::{UNKNOWN, Visited};

/// The number of fingerprints whose slots are prefetched together.
const AT_ONCE: usize = 2048;

pub(super) struct OwnedFingerprints {
    table: Visited,
    /// The state id for each table index. Ids from earlier rounds are kept only for liveness checking.
    ids: Vec<AtomicU32>,
    keeps_ids: bool,
    /// The number of records at the start of the file that may be missing from the in-memory table.
    spilled: usize,
    /// The fingerprints that this round added to the table, in insertion order. They are new unless they are on disk.
    candidates: Vec<Fingerprint>,
    /// For each process, the table indices of the fingerprints that it queried in this round.
    asked: Vec<Vec<u32>>,
}

impl OwnedFingerprints {
    /// Creates a partition with an empty in-memory table. All earlier fingerprints are in `store`.
    pub(super) fn after(store: Option<&Store<'_>>, keeps_ids: bool) -> Self {
        OwnedFingerprints {
            table: Visited::default(),
            ids: Vec::new(),
            keeps_ids,
            spilled: store.map_or(0, Store::known_states),
            candidates: Vec::new(),
            asked: Vec::new(),
        }
    }

    pub(super) fn in_memory(&self) -> usize {
        self.table.len()
    }

    pub(super) fn spilled(&self) -> usize {
        self.spilled
    }

    /// Begins a round by inserting the fingerprints that each process has queried.
    pub(super) fn insert(&mut self, questions: Vec<Vec<Fingerprint>>) {
        self.candidates.clear();
        self.asked.clear();
        for fingerprints in questions {
            let mut numbers = Vec::with_capacity(fingerprints.len());
            for few in fingerprints.chunks(AT_ONCE) {
                self.table.fetch(few);
                for fingerprint in few {
                    let (number, is_candidate) = self.table.insert(*fingerprint);
                    numbers.push(number);
                    self.candidates.extend(is_candidate.then_some(*fingerprint));
                }
            }
            self.asked.push(numbers);
        }
        if !self.keeps_ids {
            self.ids.clear();
        }
        let unknown = self.candidates.iter().map(|_| AtomicU32::new(UNKNOWN));
        self.ids.extend(unknown);
    }

    /// Looks up this round's fingerprints in the file, and records the ids of those found. Fails if the file is
    /// incomplete or unreadable.
    pub(super) fn look_up(&self, store: &mut Store<'_>, pool: ThreadPool) -> io::Result<()> {
        store.written()?;
        let wanted = self.candidates.iter().map(|candidate| candidate.low);
        store.find_known(self.spilled, &self.table, wanted, pool, |number, id| {
            if let Some(slot) = self.id(number) {
                slot.store(id, Ordering::Relaxed);
            }
        })
    }

    /// Returns, for each queried fingerprint, whether it is the first query for a new state.
    pub(super) fn are_new(&self) -> Vec<Vec<bool>> {
        let mut next = (self.table.len() - self.candidates.len()) as u32;
        self.answers(|number| {
            let is_first = number == next;
            next += u32::from(is_first);
            is_first && self.known_id(number) == UNKNOWN
        })
    }

    /// Assigns these ids to the new states, in order, and appends them to the file.
    pub(super) fn commit(&mut self, ids: Vec<u32>, store: Option<&mut Store<'_>>) {
        let first = self.ids.len() - self.candidates.len();
        let slots = self.ids[first..].iter_mut().map(AtomicU32::get_mut);
        let new = slots
            .zip(&self.candidates)
            .filter(|(id, _)| **id == UNKNOWN);
        let mut run = Vec::new();
        for ((slot, fingerprint), id) in new.zip(ids) {
            *slot = id;
            run.extend(store.is_some().then_some((*fingerprint, id)));
        }
        if let Some(store) = store {
            run.sort_unstable_by_key(|(fingerprint, _)| fingerprint.low);
            for (fingerprint, id) in run {
                store.add_known(fingerprint, id);
            }
        }
    }

    /// Returns the state id of each queried fingerprint, for liveness checking. Call [`OwnedFingerprints::commit`]
    /// first.
    pub(super) fn ids(&self) -> Vec<Vec<u32>> {
        self.answers(|number| self.known_id(number))
    }

    fn answers<T>(&self, mut answer: impl FnMut(u32) -> T) -> Vec<Vec<T>> {
        let each = |numbers: &Vec<u32>| numbers.iter().copied().map(&mut answer).collect();
        self.asked.iter().map(each).collect()
    }

    fn known_id(&self, number: u32) -> u32 {
        let id = self.id(number).expect("ids are kept while they are needed");
        id.load(Ordering::Relaxed)
    }

    fn id(&self, number: u32) -> Option<&AtomicU32> {
        let at = (number as usize).checked_sub(self.table.len() - self.ids.len())?;
        self.ids.get(at)
    }
}
