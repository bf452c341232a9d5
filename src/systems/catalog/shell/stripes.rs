//! Counts of accesses, one array for each stripe.

use crossbeam_utils::CachePadded;

use crate::sync::{AtomicU64, Count, Ordering, fence};

use super::faulty;

/// Counts in a block. Blocks do not share lines, so stripes do not either, however few counts they have.
const BLOCK: usize = 8;

/// Within a crossing of the threshold, stripes may count this part of it before one of them looks.
const LATE: u64 = 8;

/// How accesses are counted. [`Strategies::CORRECT`] is what users run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Strategies {
    pub counting: Counting,
    /// The load of a route.
    pub collect: Collect,
}

impl Strategies {
    /// Loses nothing, and sees nothing that was not.
    pub const CORRECT: Self = Self {
        counting: Counting::Add,
        collect: Collect::Double,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}

/// How an access is counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Counting {
    /// So that nothing can come between.
    Add,
    /// By reading the count and writing it back, in a stripe that others share (C1). A defect of our own.
    ReadAndWrite,
}

/// How counts that change meanwhile make a load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Collect {
    /// Until nothing was taken while they were added up.
    Double,
    /// Once: what is returned may never have been. A defect of our own.
    Once,
}

/// Where an accessor counts: in the stripe that it shares with others, or in one of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Stripe(usize);

impl Stripe {
    pub(super) const SHARED: Self = Self(0);

    /// So many stripes that are not shared.
    pub(super) fn own(stripes: usize) -> impl DoubleEndedIterator<Item = Self> {
        (1..=stripes).map(Self)
    }
}

/// The counts of some slots, stripe by stripe; behind them what refused splits took from each slot.
#[derive(Debug)]
pub(super) struct Stripes {
    blocks: Vec<CachePadded<[Counted; BLOCK]>>,
    /// Blocks of a stripe.
    stride: usize,
    /// With the shared one; 0 if nothing is counted.
    stripes: usize,
    slots: usize,
}

/// What one stripe counted in one slot.
#[derive(Debug, Default)]
struct Counted {
    count: Count,
    /// The count at which the stripe next looks at the load. What other threads see of it does not matter.
    look: AtomicU64,
}

/// Accesses after which a route is split.
#[derive(Clone, Copy, Debug)]
pub(super) struct Threshold(pub(super) u64);

impl Stripes {
    /// Zeros. O(stripes slots).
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
    fn at(&self, stripe: usize, slot: usize) -> &Counted {
        &self.blocks[stripe * self.stride + slot / BLOCK][slot % BLOCK]
    }

    fn taken(&self, slot: usize) -> &Count {
        &self.at(self.stripes, slot).count
    }

    /// Counts an access, and returns the load if it is time to look at it.
    ///
    /// Below 16 accesses for each stripe it always is, as it is if one stripe alone counts, once the threshold is
    /// reached. Otherwise a stripe looks again once it counted its part of what is missing. Of two stripes that look, the
    /// later one sees what the other had counted by then, so nobody sees of the others at most what they allowed
    /// themselves since: all together less than an eighth of the threshold.
    #[inline]
    pub(super) fn count(
        &self,
        stripe: Stripe,
        slot: usize,
        threshold: Threshold,
        how: Strategies,
    ) -> Option<u64> {
        if self.stripes == 0 {
            return None;
        }
        let Counted { count, look } = self.at(stripe.0, slot);
        let counted = match how.counting {
            _ if stripe != Stripe::SHARED => count.add_alone(1),
            Counting::Add => count.add(1),
            Counting::ReadAndWrite => faulty::read_and_write(count),
        };
        if threshold.0 == 0 {
            return None;
        }
        let parts = LATE * self.stripes as u64;
        if threshold.0 / parts < 2 {
            return Some(self.load(slot, how.collect));
        }
        if counted < look.load(Ordering::Relaxed) {
            return None;
        }
        let load = self.load(slot, how.collect);
        let part = threshold.0.saturating_sub(load) / parts;
        look.store(counted.saturating_add(part), Ordering::Relaxed);
        Some(load)
    }

    /// The load of a slot at some instant of the call: counts grow by ones, so their sum passes every number between
    /// what it was and what it became. Of two threads that count and then call this, the one or the other sees both.
    /// O(stripes).
    pub(super) fn load(&self, slot: usize, collect: Collect) -> u64 {
        if self.stripes == 0 {
            return 0;
        }
        fence();
        let taken = self.taken(slot);
        let mut before = taken.load();
        loop {
            let counts = (0..self.stripes).map(|stripe| self.at(stripe, slot).count.load());
            let sum = counts.fold(0, u64::wrapping_add);
            let after = match collect {
                Collect::Double => taken.load(),
                Collect::Once => before,
            };
            if after == before {
                return sum.wrapping_sub(after);
            }
            before = after;
        }
    }

    /// Takes so much from the load of a slot. Only one thread at a time may do so.
    pub(super) fn take(&self, slot: usize, load: u64) {
        self.taken(slot).add_alone(load);
    }
}
