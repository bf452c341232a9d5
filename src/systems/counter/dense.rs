//! A grow-only counter, stored as a structure of arrays.

use std::ops::Range;

use concord_base::simd::raise;
use multiversion::multiversion;

use super::saturate;

/// A grow-only counter: the largest total seen for each sub-counter id. The caller maps each node and generation to an
/// id, in any order. 32 bits suffice, since 2^32 sub-counters of one data key would take 48 GiB.
///
/// Nodes do not use this type: they merge [`Entries`](super::transfer::Entries).
///
/// Ids and totals are in separate arrays, so sums and merges of equal id sets are sequential and vectorized. Large
/// merges are limited by memory bandwidth, so ids are half the size of totals: two replicas of up to 87,000
/// sub-counters fit into a 2 MiB cache.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Totals {
    /// The ids, strictly ascending.
    ids: Vec<u32>,
    /// The total of each id.
    totals: Vec<u64>,
}

impl Totals {
    /// Creates an empty counter, without allocating.
    pub const fn new() -> Self {
        Self {
            ids: Vec::new(),
            totals: Vec::new(),
        }
    }

    /// Creates a counter from pairs of id and total. O(n).
    ///
    /// # Panics
    /// If ids do not strictly ascend.
    pub fn from_sorted(entries: impl IntoIterator<Item = (u32, u64)>) -> Self {
        let (ids, totals): (Vec<u32>, Vec<u64>) = entries.into_iter().unzip();
        let ascend = ids.is_sorted_by(|before, after| before < after);
        assert!(ascend, "ids of sub-counters must strictly ascend");
        Self { ids, totals }
    }

    /// Returns the number of sub-counters.
    pub fn len(&self) -> usize {
        self.ids.len()
    }

    /// Returns whether there are no sub-counters.
    pub fn is_empty(&self) -> bool {
        self.ids.is_empty()
    }

    /// Returns the total of `id`, or 0 if it is absent. O(log n).
    pub fn get(&self, id: u32) -> u64 {
        let at = self.ids.binary_search(&id);
        at.map_or(0, |at| self.totals[at])
    }

    /// Returns all ids with their totals, in ascending order of id.
    pub fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        self.ids.iter().copied().zip(self.totals.iter().copied())
    }

    /// Returns the sum of all totals, saturating (CTR-30). O(n).
    pub fn sum(&self) -> u64 {
        saturate(self.exact_sum())
    }

    /// Like [`Self::sum`], without saturation.
    #[doc(hidden)]
    pub fn exact_sum(&self) -> u128 {
        let exact = || self.totals.iter().copied().map(u128::from).sum();
        small_sum(&self.totals).map_or_else(exact, u128::from)
    }

    /// Raises the total of `id` to at least `total`, and returns the increase. O(log n) for a known id, otherwise O(n).
    pub fn apply(&mut self, id: u32, total: u64) -> u64 {
        match self.ids.binary_search(&id) {
            Ok(at) => {
                let before = self.totals[at];
                self.totals[at] = before.max(total);
                self.totals[at] - before
            }
            Err(at) => {
                self.ids.insert(at, id);
                self.totals.insert(at, total);
                total
            }
        }
    }

    /// Joins `other` into this counter, keeping the larger total of each sub-counter. The join is commutative,
    /// associative and idempotent. O(n) without allocation if `other` has the same ids, otherwise O(n + m).
    pub fn merge(&mut self, other: &Self) {
        if self.ids == other.ids {
            raise(&mut self.totals, &other.totals);
        } else {
            *self = self.joined(other);
        }
    }

    /// Returns the join of two counters. Each merge step depends on the previous comparison, so the lower and upper
    /// halves of the ids are joined in one interleaved loop, to overlap their latencies.
    fn joined(&self, other: &Self) -> Self {
        let [mine, theirs] = [self, other].map(|totals| Part {
            ids: &totals.ids,
            totals: &totals.totals,
        });
        let [my_low, my_high] = mine.split_at(mine.ids.len() / 2);
        let at = match my_high.ids.first() {
            Some(pivot) => theirs.ids.partition_point(|id| id < pivot),
            None => 0,
        };
        let [their_low, their_high] = theirs.split_at(at);
        let room = self.len() + other.len();
        let mut ids = vec![0; room];
        let mut totals = vec![0; room];
        let middle = my_low.ids.len() + at;
        let (low_ids, high_ids) = ids.split_at_mut(middle);
        let (low_totals, high_totals) = totals.split_at_mut(middle);
        let mut low = Join::new(my_low, their_low, low_ids, low_totals);
        let mut high = Join::new(my_high, their_high, high_ids, high_totals);
        while low.has_both() && high.has_both() {
            low.step();
            high.step();
        }
        let [low, high] = [low.finish(), high.finish()];
        close_gap(&mut ids, low, middle..middle + high);
        close_gap(&mut totals, low, middle..middle + high);
        Self { ids, totals }
    }
}

/// Returns the sum of `totals`, or `None` if they are large enough that it might not fit.
// Uses wider vectors if the processor has them, which halves the time for cached data.
#[multiversion(targets("x86_64+avx2"))]
fn small_sum(totals: &[u64]) -> Option<u64> {
    // The union of all bits is an upper bound of each total, and unlike a checked addition it vectorizes.
    let (sum, bound) = totals.iter().fold((0_u64, 0), |(sum, bound), total| {
        (sum.wrapping_add(*total), bound | total)
    });
    bound.checked_mul(totals.len() as u64).map(|_| sum)
}

/// Moves the elements in `high` directly after the first `low` elements, and drops the rest.
fn close_gap<T: Copy>(numbers: &mut Vec<T>, low: usize, high: Range<usize>) {
    let len = low + high.len();
    numbers.copy_within(high, low);
    numbers.truncate(len);
}

/// A contiguous range of the ids and totals of a [`Totals`].
#[derive(Clone, Copy)]
struct Part<'a> {
    ids: &'a [u32],
    totals: &'a [u64],
}

impl Part<'_> {
    fn split_at(self, at: usize) -> [Self; 2] {
        let (low_ids, high_ids) = self.ids.split_at(at);
        let (low_totals, high_totals) = self.totals.split_at(at);
        [(low_ids, low_totals), (high_ids, high_totals)].map(|(ids, totals)| Self { ids, totals })
    }
}

/// A merge in progress of two sorted ranges of sub-counters into an output buffer.
struct Join<'a> {
    mine: Part<'a>,
    theirs: Part<'a>,
    /// The number of sub-counters consumed from `mine`; `their_done` counts those from `theirs`.
    my_done: usize,
    their_done: usize,
    /// The output ids, with room for all sub-counters of both inputs.
    ids: &'a mut [u32],
    totals: &'a mut [u64],
    len: usize,
}

// Without inlining, the positions stay in memory and a join takes 1.4 times as long.
impl<'a> Join<'a> {
    fn new(mine: Part<'a>, theirs: Part<'a>, ids: &'a mut [u32], totals: &'a mut [u64]) -> Self {
        Self {
            mine,
            theirs,
            my_done: 0,
            their_done: 0,
            ids,
            totals,
            len: 0,
        }
    }

    #[inline(always)]
    fn has_both(&self) -> bool {
        self.my_done < self.mine.ids.len() && self.their_done < self.theirs.ids.len()
    }

    /// Writes the smallest remaining id and its larger total to the output. It does not branch, since the order of ids
    /// is unpredictable.
    #[inline(always)]
    fn step(&mut self) {
        let (mine, theirs) = (
            self.mine.ids[self.my_done],
            self.theirs.ids[self.their_done],
        );
        let (takes_mine, takes_theirs) = (mine <= theirs, theirs <= mine);
        let my_total = self.mine.totals[self.my_done] & u64::from(takes_mine).wrapping_neg();
        let their_total =
            self.theirs.totals[self.their_done] & u64::from(takes_theirs).wrapping_neg();
        self.ids[self.len] = mine.min(theirs);
        self.totals[self.len] = my_total.max(their_total);
        self.len += 1;
        self.my_done += usize::from(takes_mine);
        self.their_done += usize::from(takes_theirs);
    }

    /// Merges the remaining sub-counters, and returns the length of the output.
    fn finish(mut self) -> usize {
        while self.has_both() {
            self.step();
        }
        let rests = [(self.mine, self.my_done), (self.theirs, self.their_done)];
        for (part, done) in rests {
            let end = self.len + part.ids.len() - done;
            self.ids[self.len..end].copy_from_slice(&part.ids[done..]);
            self.totals[self.len..end].copy_from_slice(&part.totals[done..]);
            self.len = end;
        }
        self.len
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    type Entries = BTreeMap<u32, u64>;

    /// Generates sub-counters with few ids, so that sets overlap, and with totals of any size, so that sums saturate.
    fn entries() -> impl Strategy<Value = Entries> {
        let total = prop_oneof![0..9_u64, any::<u64>()];
        prop::collection::btree_map(0..40_u32, total, 0..40)
    }

    fn totals(entries: &Entries) -> Totals {
        Totals::from_sorted(entries.iter().map(|(id, total)| (*id, *total)))
    }

    fn raise(entries: &mut Entries, id: u32, total: u64) {
        let known = entries.entry(id).or_insert(total);
        *known = total.max(*known);
    }

    fn agree(totals: &Totals, entries: &Entries) -> Result<(), TestCaseError> {
        prop_assert!(
            totals
                .iter()
                .eq(entries.iter().map(|(id, total)| (*id, *total)))
        );
        let sum = entries
            .values()
            .fold(0_u64, |sum, total| sum.saturating_add(*total));
        prop_assert_eq!(totals.sum(), sum);
        prop_assert_eq!(totals.len(), entries.len());
        for id in 0..41 {
            prop_assert_eq!(totals.get(id), entries.get(&id).copied().unwrap_or(0));
        }
        Ok(())
    }

    proptest! {
        #[test]
        fn merges_take_the_larger_total(mine in entries(), theirs in entries(), same in any::<bool>()) {
            let theirs = if same {
                let all = mine.keys().zip(theirs.values().chain([&7]).cycle());
                all.map(|(id, total)| (*id, *total)).collect()
            } else {
                theirs
            };
            let mut joined = totals(&mine);
            joined.merge(&totals(&theirs));
            let mut expected = mine.clone();
            for (id, total) in &theirs {
                raise(&mut expected, *id, *total);
            }
            agree(&joined, &expected)?;
            let mut other_way = totals(&theirs);
            other_way.merge(&totals(&mine));
            prop_assert_eq!(&other_way, &joined);
            other_way.merge(&joined);
            prop_assert_eq!(other_way, joined);
        }

        #[test]
        fn apply_returns_the_increase_of_the_sum(
            start in entries(),
            ops in prop::collection::vec((0..40_u32, prop_oneof![0..9_u64, any::<u64>()]), 0..40),
        ) {
            let mut dense = totals(&start);
            let mut expected = start;
            let mut sum = dense.sum();
            for (id, total) in ops {
                sum = sum.saturating_add(dense.apply(id, total));
                raise(&mut expected, id, total);
                agree(&dense, &expected)?;
                prop_assert_eq!(dense.sum(), sum);
            }
        }
    }

    #[test]
    #[should_panic(expected = "must strictly ascend")]
    fn unsorted_ids_panic() {
        Totals::from_sorted([(1, 1), (1, 2)]);
    }
}
