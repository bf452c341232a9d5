//! The concurrent visited set of the depth-first lookahead.
//!
//! A fingerprint's high bits select a page, and its low bits the bucket at which probing within that page starts.
//! Pages are in the order of their fingerprints, so the table grows page by page and never exists twice.

use std::hint::select_unpredictable;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};
use std::thread;

use super::pages::new_page;
use crate::numbers::NONE;

/// The number of slots in a bucket, which fills one cache line.
const WAYS: usize = 8;
/// The number of buckets in a page. mimalloc adds to a large request, so a power of two would get the next size class.
const BUCKETS: usize = 63 * 8;
const SLOTS: usize = BUCKETS * WAYS;
/// The number of pages up to which the table doubles, which saves time. Later it grows by a quarter, which saves memory.
const DOUBLING_PAGES: usize = (16 << 20) / (SLOTS * size_of::<u64>());
/// The maximum average number of fingerprints in a page. A full page would exceed it by 10 standard deviations.
const MAX_LOAD: usize = SLOTS * 85 / 100;
/// The minimum number of node ids that a thread reserves at once.
const RESERVED: usize = 1 << 11;

/// A concurrent set of state fingerprints. While the lookahead records a graph, it also maps them to node ids.
///
/// Threads insert under the read lock. They take the write lock to reserve ids, which also makes room for them.
#[derive(Default)]
pub(super) struct Nodes(RwLock<Table>);

#[derive(Default)]
pub(super) struct Table {
    pages: Vec<Page>,
    omits_ids: bool,
    /// The number of reserved ids.
    end: u32,
}

struct Page {
    /// The buckets: fingerprints, followed by zeros in the free slots.
    slots: Box<[AtomicU64; SLOTS + WAYS]>,
    /// The first slot that starts a cache line. Aligned allocations would fragment the heap.
    first: usize,
    /// The node id of each slot plus one, or zero until the inserting thread has stored it.
    ids: Option<Box<[AtomicU32; SLOTS]>>,
}

/// The free slot at which the lookup of a fingerprint has ended.
pub(super) struct Vacancy<'a> {
    page: &'a Page,
    slot: usize,
    fingerprint: u64,
}

impl Nodes {
    /// Locks the set for lookups and insertions, once the thread's `reserved` range has ids for `new` states.
    #[inline]
    pub(super) fn with_room(
        &self,
        new: usize,
        reserved: &mut Range<u32>,
    ) -> RwLockReadGuard<'_, Table> {
        if reserved.len() < new.max(1) {
            let mut table = self.0.write().unwrap_or_else(PoisonError::into_inner);
            *reserved = table.reserve(new);
        }
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns an exclusive upper bound of the node ids.
    pub(super) fn end(&self) -> usize {
        self.0.read().unwrap_or_else(PoisonError::into_inner).end as usize
    }

    /// Keeps only fingerprints from now on.
    pub(super) fn forget_ids(&mut self) {
        let table = self.0.get_mut().unwrap_or_else(PoisonError::into_inner);
        table.omits_ids = true;
        for page in &mut table.pages {
            page.ids = None;
        }
    }
}

#[inline]
fn page_index(fingerprint: u64, pages: usize) -> usize {
    ((u128::from(fingerprint) * pages as u128) >> 64) as usize
}

/// Returns the bucket at which the probe for a fingerprint starts.
#[inline]
fn home(fingerprint: u64) -> usize {
    ((u64::from(fingerprint as u32) * BUCKETS as u64) >> 32) as usize
}

#[inline]
fn next_bucket(bucket: usize) -> usize {
    if bucket + 1 == BUCKETS { 0 } else { bucket + 1 }
}

impl Page {
    fn new(has_ids: bool) -> Self {
        let slots: Box<[AtomicU64; SLOTS + WAYS]> = new_page();
        Page {
            first: (slots.as_ptr().addr() / size_of::<u64>()).wrapping_neg() % WAYS,
            slots,
            ids: has_ids.then(new_page),
        }
    }

    #[inline]
    fn buckets(&self) -> &[[AtomicU64; WAYS]] {
        self.slots[self.first % WAYS..][..SLOTS].as_chunks().0
    }

    /// Returns the first slot, from the start of this bucket on, that is free or has the fingerprint, and whether it has.
    #[inline(always)]
    fn probe(&self, fingerprint: u64, mut bucket: usize) -> (usize, bool) {
        // Fingerprints are uniform, so no page is full.
        loop {
            let slots = &self.buckets()[bucket];
            // A branch for each slot would often be mispredicted.
            let mut way = WAYS;
            for (index, slot) in slots.iter().enumerate().rev() {
                let other = slot.load(Ordering::Relaxed);
                way = select_unpredictable((other == 0) | (other == fingerprint), index, way);
            }
            if let Some(slot) = slots.get(way) {
                let is_present = slot.load(Ordering::Relaxed) == fingerprint;
                return (bucket * WAYS + way, is_present);
            }
            bucket = next_bucket(bucket);
        }
    }

    #[inline]
    fn set_id(&self, slot: usize, node: u32) {
        if let Some(ids) = &self.ids {
            ids[slot].store(node + 1, Ordering::Relaxed);
        }
    }

    #[inline]
    fn id(&self, slot: usize) -> u32 {
        let Some(ids) = &self.ids else {
            return NONE;
        };
        loop {
            match ids[slot].load(Ordering::Relaxed) {
                0 => thread::yield_now(),
                stored => return stored - 1,
            }
        }
    }
}

impl Vacancy<'_> {
    /// Inserts the fingerprint with the next `reserved` id, unless another thread has inserted it. Returns its node id,
    /// and whether it is new.
    #[inline]
    pub(super) fn fill(self, reserved: &mut Range<u32>) -> (u32, bool) {
        let mut slot = self.slot;
        let order = Ordering::Relaxed;
        while self.page.buckets()[slot / WAYS][slot % WAYS]
            .compare_exchange(0, self.fingerprint, order, order)
            .is_err()
        {
            let is_present;
            (slot, is_present) = self.page.probe(self.fingerprint, slot / WAYS);
            if is_present {
                return (self.page.id(slot), false);
            }
        }
        let node = reserved.next().expect("`with_room` has reserved an id");
        self.page.set_id(slot, node);
        (node, true)
    }
}

/// Starts to load a slot into the CPU cache, without waiting for it where the processor allows that.
#[inline(always)]
fn prefetch<T>(value: &T) {
    #[cfg(target_arch = "x86_64")]
    #[expect(unsafe_code, reason = "the standard library has no safe prefetch")]
    // SAFETY: Every x86-64 processor has SSE, and a prefetch changes no memory.
    unsafe {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        _mm_prefetch::<_MM_HINT_T0>(std::ptr::from_ref(value).cast());
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = value;
}

impl Table {
    #[inline(always)]
    fn page(&self, fingerprint: u64) -> &Page {
        &self.pages[page_index(fingerprint, self.pages.len())]
    }

    /// Starts to load the cache lines that most lookups of this fingerprint read.
    #[inline(always)]
    pub(super) fn prefetch(&self, fingerprint: u64) {
        let page = self.page(fingerprint);
        let home = home(fingerprint);
        prefetch(&page.buckets()[home][0]);
        prefetch(&page.buckets()[next_bucket(home)][0]);
        if let Some(ids) = &page.ids {
            prefetch(&ids[home * WAYS]);
        }
    }

    /// Returns the node id of a fingerprint, which is [`NONE`] if it is forgotten, or else the place to insert it.
    #[inline(always)]
    pub(super) fn find(&self, fingerprint: u64) -> Result<u32, Vacancy<'_>> {
        // Zero marks a free slot.
        let fingerprint = fingerprint.max(1);
        let page = self.page(fingerprint);
        let (slot, is_present) = page.probe(fingerprint, home(fingerprint));
        if is_present {
            return Ok(page.id(slot));
        }
        Err(Vacancy {
            page,
            slot,
            fingerprint,
        })
    }

    /// Reserves ids for at least `new` states, and makes room for them.
    #[cold]
    fn reserve(&mut self, new: usize) -> Range<u32> {
        let first = self.end;
        // A thread gives up its ids once they are fewer than a batch's lookups, so it gets many more than that.
        let count = u32::try_from(new + (8 * new).clamp(RESERVED, 32 * RESERVED)).ok();
        let end = count.and_then(|count| first.checked_add(count));
        self.end = end.expect("a search in memory has fewer than 2^32 states");
        let min_pages = (self.end as usize).div_ceil(MAX_LOAD);
        if self.pages.len() < min_pages {
            let doubled = DOUBLING_PAGES.min(2 * min_pages);
            self.grow(doubled.max(min_pages + min_pages / 4));
        }
        first..self.end
    }

    /// Distributes the fingerprints over `len` new pages.
    fn grow(&mut self, len: usize) {
        let old_pages = std::mem::take(&mut self.pages);
        let old_len = old_pages.len();
        let has_ids = !self.omits_ids;
        let empty = || Page::new(has_ids);
        let mut lengths = vec![[0_u8; BUCKETS]; len];
        let mut entries = vec![(0, 0); SLOTS];
        for (index, old) in old_pages.into_iter().enumerate() {
            // Each new page is allocated as late as possible, so that it takes the place of an old one.
            let needed = ((index as u64 + 1) * len as u64).div_ceil(old_len as u64);
            self.pages.resize_with(needed as usize, empty);
            // A branch on whether a slot is free would often be mispredicted, so the used ones are gathered first.
            let mut count = 0;
            for (source, slot) in old.buckets().as_flattened().iter().enumerate() {
                let fingerprint = slot.load(Ordering::Relaxed);
                entries[count] = (source, fingerprint);
                count += usize::from(fingerprint != 0);
            }
            for &(source, fingerprint) in &entries[..count] {
                let target = page_index(fingerprint, len);
                let lengths = &mut lengths[target];
                let mut bucket = home(fingerprint);
                while usize::from(lengths[bucket]) >= WAYS {
                    bucket = next_bucket(bucket);
                }
                let way = usize::from(lengths[bucket]);
                lengths[bucket] += 1;
                let page = &self.pages[target];
                page.buckets()[bucket][way].store(fingerprint, Ordering::Relaxed);
                page.set_id(bucket * WAYS + way, old.id(source));
            }
        }
        self.pages.resize_with(len, empty);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::fingerprint::hash;

    /// Returns the node id of each fingerprint, and the number of new ones.
    fn insert_all(nodes: &Nodes, fingerprints: &[u64]) -> (Vec<u32>, usize) {
        let mut reserved = 0..0;
        let mut new = 0;
        let insert = |fingerprint: &u64| {
            let table = nodes.with_room(1, &mut reserved);
            table.find(*fingerprint).unwrap_or_else(|vacancy| {
                let (node, is_new) = vacancy.fill(&mut reserved);
                new += usize::from(is_new);
                node
            })
        };
        (fingerprints.iter().map(insert).collect(), new)
    }

    #[test]
    fn concurrent_insertions_agree_on_ids_while_the_table_grows() {
        // The fingerprints of a pair compete for one slot.
        let pairs = (0..2 * SLOTS).flat_map(|n| [hash(&n), hash(&n) ^ (1 << 32)]);
        let fingerprints = Vec::from_iter(pairs.chain([0]));
        let nodes = Nodes::default();
        let insert = || insert_all(&nodes, &fingerprints);
        let (first, second) = thread::scope(|scope| {
            let other = scope.spawn(insert);
            (insert(), other.join().unwrap())
        });
        assert_eq!(first.0, second.0);
        assert_eq!(first.1 + second.1, fingerprints.len());
        assert_eq!(BTreeSet::from_iter(&first.0).len(), fingerprints.len());
        assert_eq!(insert(), (first.0, 0));
    }

    #[test]
    fn table_without_ids_keeps_its_fingerprints_while_it_grows() {
        let mut nodes = Nodes::default();
        let count_new = |nodes: &Nodes, len: usize| {
            let fingerprints = Vec::from_iter((0..len).map(|n| hash(&n)));
            insert_all(nodes, &fingerprints).1
        };
        assert_eq!(count_new(&nodes, SLOTS), SLOTS);
        nodes.forget_ids();
        assert_eq!(count_new(&nodes, 10 * SLOTS), 9 * SLOTS);
        assert_eq!(count_new(&nodes, 10 * SLOTS), 0);
    }
}
