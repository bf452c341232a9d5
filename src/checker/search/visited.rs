//! The set of states seen, by fingerprint.

use std::hash::{BuildHasher, Hash};
use std::sync::atomic::{AtomicBool, Ordering};

use foldhash::quality::FixedState;

use super::defects::{Defect, has};
use super::numbers::{First, NONE, Numbers};
use super::pool::ThreadPool;

/// Ids are `u32` with one value to spare.
pub(crate) const MAX_STATES: usize = u32::MAX as usize - 1;

/// No id.
pub(crate) const UNKNOWN: u32 = NONE;

/// 64 bits that stand for a state. Two of n states share one with probability below n²/2⁶⁵: for
/// ten million states, three in a million.
pub(crate) fn fingerprint<S: Hash>(state: &S) -> u64 {
    let fingerprint = FixedState::with_seed(0x636f_6e63_6f72_6421).hash_one(state);
    if has(Defect::MergedStates) {
        return fingerprint << 56;
    }
    fingerprint
}

/// Ids of states in the order in which they were found, by fingerprint. The states are not kept.
///
/// The set is divided by the low bits of the fingerprints, so that it grows part by part: what it
/// takes is never much more than what it holds.
pub(crate) struct Visited {
    parts: Vec<Numbers>,
    len: usize,
}

const PARTS: usize = 64;

/// Of a hundred slots so many are taken at most.
const FULL: usize = 85;

/// States that are looked for together: their loads do not wait for each other.
const AT_ONCE: usize = 16;

impl Default for Visited {
    fn default() -> Self {
        Visited {
            parts: (0..PARTS).map(|_| Numbers::default()).collect(),
            len: 0,
        }
    }
}

impl Visited {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Writes the id of each state, or [`UNKNOWN`].
    pub(crate) fn find_all(&self, fingerprints: &[u64], ids: &mut Vec<u32>) {
        for few in fingerprints.chunks(AT_ONCE) {
            let mut first = [First::NOTHING; AT_ONCE];
            for (first, fingerprint) in first.iter_mut().zip(few) {
                *first = self.part(*fingerprint).first(*fingerprint);
            }
            ids.extend(few.iter().zip(first).map(|(fingerprint, first)| {
                let settled = first.get(*fingerprint);
                settled.unwrap_or_else(|| self.find(*fingerprint))
            }));
        }
    }

    /// Has the memory at hand where these states are or belong: it is loaded all at once, while who
    /// inserts one after the other would wait for each.
    pub(crate) fn fetch(&self, fingerprints: &[u64]) {
        let first = |fingerprint: &u64| self.part(*fingerprint).first(*fingerprint).number();
        let numbers = fingerprints.iter().map(first);
        std::hint::black_box(numbers.fold(0, |all, number| all ^ number));
    }

    /// The id of a state, and whether it is new: then it has the next one.
    pub(crate) fn insert(&mut self, fingerprint: u64) -> (u32, bool) {
        debug_assert!(self.len <= MAX_STATES);
        let next = self.len as u32;
        let part = &mut self.parts[fingerprint as usize % PARTS];
        let id = part.get_or_insert(fingerprint, next, FULL);
        self.len += usize::from(id == next);
        (id, id == next)
    }

    /// Inserts many states at once, each thread those of some parts, and says of each whether it is new:
    /// of equal ones the first. They get any ids. There is room for all of them.
    pub(crate) fn insert_all(&mut self, pool: ThreadPool, lists: &[&[u64]]) -> Vec<Vec<bool>> {
        let news = |list: &&[u64]| list.iter().map(|_| AtomicBool::new(false)).collect();
        let news: Vec<Vec<AtomicBool>> = lists.iter().map(news).collect();
        let each = PARTS.div_ceil(pool.threads());
        let first = self.len as u32;
        let shares: Vec<_> = self.parts.chunks_mut(each).enumerate().collect();
        let inserted = pool.each(shares, |(share, parts)| {
            // The part among those of this thread, or a number beyond them.
            let part = |key: u64| (key as usize % PARTS).wrapping_sub(share * each);
            let mut next = first;
            let mut own = Vec::new();
            for (list, news) in lists.iter().zip(&news) {
                // Where a state is one of this thread is as good as random: no branch could foresee it.
                own.resize(own.len().max(list.len()), 0);
                let mut count = 0;
                for (at, key) in list.iter().enumerate() {
                    own[count] = at;
                    count += usize::from(part(*key) < parts.len());
                }
                let own = &own[..count];
                // As in `fetch`.
                let numbers = own.iter().map(|at| {
                    let key = list[*at];
                    parts[part(key)].first(key).number()
                });
                std::hint::black_box(numbers.fold(0, |all, number| all ^ number));
                for at in own {
                    let key = list[*at];
                    if parts[part(key)].get_or_insert(key, next, FULL) == next {
                        news[*at].store(true, Ordering::Relaxed);
                        next += 1;
                    }
                }
            }
            (next - first) as usize
        });
        self.len += inserted.into_iter().sum::<usize>();
        let settled =
            |news: Vec<AtomicBool>| news.into_iter().map(AtomicBool::into_inner).collect();
        news.into_iter().map(settled).collect()
    }

    /// The id of a state, or [`UNKNOWN`].
    pub(crate) fn find(&self, fingerprint: u64) -> u32 {
        self.part(fingerprint).get(fingerprint)
    }

    fn part(&self, fingerprint: u64) -> &Numbers {
        &self.parts[fingerprint as usize % PARTS]
    }
}
