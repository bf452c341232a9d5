//! Striped access counters: each thread counts in its own array, a *stripe*, and a route's load is the sum over all
//! stripes.

use crossbeam_utils::CachePadded;

use crate::sync::{AtomicU64, Count, Ordering, fence};

/// The number of counts per block. Blocks are cache-padded, so stripes never share a cache line.
const BLOCK: usize = 8;

/// The divisor that bounds how late a split can be: reaching the threshold is noticed within `threshold / LATE` further
/// accesses.
const LATE: u64 = 8;

/// The index of the counter array (stripe) that a thread counts in: 0 for the shared one, or the thread's own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Stripe(usize);

impl Stripe {
    pub(super) const SHARED: Self = Self(0);

    /// Returns the indices of the `stripes` stripes that a thread can own exclusively.
    pub(super) fn own(stripes: usize) -> impl DoubleEndedIterator<Item = Self> {
        (1..=stripes).map(Self)
    }
}

/// Access counters, with one row per stripe and one column (slot) per route. An extra row holds the load that was
/// subtracted from each slot when its route could not be split.
#[derive(Debug)]
pub(super) struct Stripes {
    blocks: Vec<CachePadded<[StripeCount; BLOCK]>>,
    /// The number of cache-padded blocks in each stripe's row of counters.
    stride: usize,
    /// The number of stripes, including the shared one; 0 if nothing is counted.
    stripes: usize,
    slots: usize,
}

/// One stripe's access counter for one route.
#[derive(Debug, Default)]
struct StripeCount {
    count: Count,
    /// The count at which this stripe next compares the total load with the threshold. Other threads may see a stale
    /// value.
    look: AtomicU64,
}

/// The number of accesses after which a route is split.
#[derive(Clone, Copy, Debug)]
pub(super) struct Threshold(pub(super) u64);

impl Stripes {
    /// Creates `stripes` rows of `slots` counters, all 0. O(stripes × slots).
    pub(super) fn new(stripes: usize, slots: usize) -> Self {
        let stride = slots.div_ceil(BLOCK);
        let blocks = match stripes {
            0 => 0,
            _ => (stripes + 1) * stride,
        };
        Self {
            blocks: (0..blocks).map(|_| CachePadded::default()).collect(),
            stride,
            stripes,
            slots,
        }
    }

    pub(super) fn slots(&self) -> usize {
        self.slots
    }

    #[inline]
    fn at(&self, stripe: usize, slot: usize) -> &StripeCount {
        &self.blocks[stripe * self.stride + slot / BLOCK][slot % BLOCK]
    }

    fn taken(&self, slot: usize) -> &Count {
        &self.at(self.stripes, slot).count
    }

    /// Counts an access in `stripe`, and returns the slot's total load if it is time to compare it with the threshold.
    ///
    /// The check is exact for thresholds below 16 per stripe, and if only one stripe counts. Otherwise a stripe checks
    /// again after counting its share of the remaining distance. Of two checks, the later one sees the other stripe's
    /// count at the earlier one, so the unseen counts are at most those shares: together less than an eighth of the
    /// threshold.
    #[inline]
    pub(super) fn count(&self, stripe: Stripe, slot: usize, threshold: Threshold) -> Option<u64> {
        if self.stripes == 0 {
            return None;
        }
        let StripeCount { count, look } = self.at(stripe.0, slot);
        let counted = if stripe == Stripe::SHARED {
            count.add(1)
        } else {
            count.add_alone(1)
        };
        if threshold.0 == 0 {
            return None;
        }
        let parts = LATE * self.stripes as u64;
        if threshold.0 / parts < 2 {
            return Some(self.load(slot));
        }
        if counted < look.load(Ordering::Relaxed) {
            return None;
        }
        let load = self.load(slot);
        let part = threshold.0.saturating_sub(load) / parts;
        look.store(counted.saturating_add(part), Ordering::Relaxed);
        Some(load)
    }

    /// Returns a slot's total count over all stripes at some instant during the call: counts grow by ones, so their sum
    /// passes every intermediate value. Of two threads that count and then call this, at least one sees both counts.
    /// O(stripes).
    pub(super) fn load(&self, slot: usize) -> u64 {
        if self.stripes == 0 {
            return 0;
        }
        fence();
        let taken = self.taken(slot);
        let mut before = taken.load();
        loop {
            let counts = (0..self.stripes).map(|stripe| self.at(stripe, slot).count.load());
            let sum = counts.fold(0, u64::wrapping_add);
            // A reset in between would make the difference a load that never occurred.
            let after = taken.load();
            if after == before {
                return sum.wrapping_sub(after);
            }
            before = after;
        }
    }

    /// Subtracts `load` from a slot's load. Only one thread at a time may call this.
    pub(super) fn take(&self, slot: usize, load: u64) {
        self.taken(slot).add_alone(load);
    }
}
