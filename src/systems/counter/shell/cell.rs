//! The in-memory counts of one counter (data key), and their lock-free read.

use crossbeam_utils::CachePadded;

use super::counts::{Counts, Owner};
use super::single::{Arena, Link, Single, Singles};
use crate::keys::saturate;
use crate::sync::{Arc, OnceLock, SeqCstU64, SmallMutex, fence, lock_small};
use crate::{DataKey, Direction};

/// The maximum number of per-handle slots for a counter's increments or decrements. Further handles share them.
const STRIPES: u64 = 16;

/// The in-memory increment and decrement counts of one counter.
#[derive(Debug)]
pub(super) struct Cell {
    pub(super) key: DataKey,
    /// This cell's index in the table of all counters.
    place: usize,
    /// The registry to which new per-thread counts are added, so that flushes find them.
    counts: Arc<Counts>,
    incr: Side,
    decr: Side,
    /// Set once the sums of the other sub-counters have been loaded from a store.
    pub(super) loaded: OnceLock<()>,
}

impl Cell {
    pub(super) fn new(key: DataKey, place: usize, counts: Arc<Counts>) -> Self {
        Self {
            key,
            place,
            counts,
            incr: Side::new(),
            decr: Side::new(),
            loaded: OnceLock::new(),
        }
    }

    fn owner(&self, direction: Direction) -> Owner {
        let place = self.place;
        Owner { direction, place }
    }

    /// Returns the atomic slot in which a new handle counts. It is unshared unless all slots are taken.
    pub(super) fn hand_out(&self, direction: Direction) -> Arc<PaddedSlot> {
        let tell = |slot: &_| self.counts.tell_slot(self.owner(direction), slot);
        self.side(direction).hand_out(tell)
    }

    /// Returns a single-writer count that the calling thread owns until [`Link::leave`]. Reuses a released count, or
    /// allocates one in `arena`.
    pub(super) fn take_single(&self, direction: Direction, arena: &mut Arena) -> Arc<Link> {
        let make = || {
            let (count, block) = arena.make(self.owner(direction));
            if let Some(block) = block {
                self.counts.tell_block(block);
            }
            count
        };
        self.side(direction).take_single(make)
    }

    pub(super) fn side(&self, direction: Direction) -> &Side {
        match direction {
            Direction::Incr => &self.incr,
            Direction::Decr => &self.decr,
        }
    }

    /// Returns increments minus decrements, clamped to the range of `u64` (CTR-9, CTR-10, CTR-30).
    ///
    /// It reads the decrements, the increments, and the decrements again. Sums only grow, so if both reads of the
    /// decrements agree, the difference was the value when the increments were read. It retries only after a concurrent
    /// decrement or merge, so it is lock-free, unless the sum of the increments has reached [`CAP`].
    #[inline]
    pub(super) fn value(&self) -> u64 {
        // Single-writer counts are not sequentially consistent. The fence orders this thread's own counts before its
        // reads.
        if self.incr.has_singles() || self.decr.has_singles() {
            fence();
        }
        let mut decr = self.decr.sum();
        loop {
            let incr = self.incr.sum();
            if incr >= CAP {
                return saturate(self.difference().max(0).cast_unsigned());
            }
            let again = self.decr.sum();
            if again == decr {
                return incr.saturating_sub(decr);
            }
            decr = again;
        }
    }

    /// Like [`Self::value`], without the clamp.
    pub(super) fn signed_value(&self) -> i128 {
        // The fence of `value` also covers the exact sums.
        match self.value() {
            0 | u64::MAX => self.difference(),
            value => value.into(),
        }
    }

    /// Like [`Self::value`], without the clamp and with exact sums: subtracting from a capped sum would give too low a
    /// value.
    #[cold]
    fn difference(&self) -> i128 {
        loop {
            let decr = self.decr.exact_sum();
            let incr = self.incr.exact_sum();
            if self.decr.exact_sum() == decr {
                return incr.cast_signed() - decr.cast_signed();
            }
        }
    }
}

/// The value from which a lock-free sum may be too low. Adding this process's counts to it cannot overflow, so reads need
/// no checked arithmetic.
const CAP: u64 = 1 << 63;

/// The increments or the decrements of one counter: this process's per-thread counts, and the sum of all other
/// sub-counters.
#[derive(Debug)]
pub(super) struct Side {
    /// The sum of all sub-counters except this generation's, or [`CAP`] if that is less.
    others: SeqCstU64,
    /// The number of slots that a read must sum, packed with the number of single-writer counts from bit [`SINGLES`]
    /// up. Each number is raised before a new slot or count is used.
    visited: SeqCstU64,
    /// The head of the linked list of atomic count slots.
    first: OnceLock<Arc<PaddedSlot>>,
    singles: Singles,
    admin: SmallMutex<SideState>,
}

/// The bit offset at which `Side::visited` stores the number of single-writer counts.
const SINGLES: u32 = 8;

/// The lock-protected part of a `Side`, which only merges and the creation of handles use.
#[derive(Debug, Default)]
struct SideState {
    /// The exact sum of the other generations' sub-counters, from which `Side::others` is derived.
    sum: u128,
    /// The index of the slot that the next handle shares, once all slots are taken.
    next: u64,
    /// The number of allocated slots, as also packed into `Side::visited`.
    slots: u64,
    singles: u64,
}

/// A thread's atomic count, padded to its own cache line.
pub(super) type PaddedSlot = CachePadded<Slot>;

/// A list link with the atomic count of one handle, or of several that share it.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) count: SeqCstU64,
    next: OnceLock<Arc<PaddedSlot>>,
}

impl Side {
    fn new() -> Self {
        Self {
            others: SeqCstU64::new(0),
            visited: SeqCstU64::new(0),
            first: OnceLock::new(),
            singles: Singles::new(),
            admin: SmallMutex::new(SideState::default()),
        }
    }

    /// Returns this generation's total at some instant during the call. Slots grow by ones, so the total passes every
    /// number between its old and its new value, and the result is one of them. O(slots).
    #[inline]
    pub(super) fn own(&self) -> u64 {
        let visited = self.visited.load();
        let mut slot = &self.first;
        let mut sum = 0_u64;
        for _ in 0..visited % (1 << SINGLES) {
            let at = slot.get().expect("slots are counted once they are there");
            sum = sum.wrapping_add(at.count.load());
            slot = &at.next;
        }
        sum.wrapping_add(self.singles.sum(visited >> SINGLES))
    }

    #[inline]
    fn has_singles(&self) -> bool {
        self.visited.load() >> SINGLES != 0
    }

    /// Returns the sum of all sub-counters in this direction at some instant during the call. Merges raise it by more
    /// than one, so it retries after a concurrent merge; see [`Self::own`]. Exact only below [`CAP`].
    #[inline]
    fn sum(&self) -> u64 {
        let mut others = self.others.load();
        loop {
            let own = self.own();
            let again = self.others.load();
            if again == others {
                return others.wrapping_add(own);
            }
            others = again;
        }
    }

    /// Like [`Self::sum`], but exact up to `u64::MAX`.
    pub(super) fn saturating_sum(&self) -> u64 {
        match self.sum() {
            CAP.. => saturate(self.exact_sum()),
            sum => sum,
        }
    }

    /// Like [`Self::sum`], but exact. Takes the lock.
    fn exact_sum(&self) -> u128 {
        let admin = lock_small(&self.admin);
        admin.sum + u128::from(self.own())
    }

    /// Returns the atomic slot in which a new handle counts. It is unshared unless all slots are taken. Calls `tell` if
    /// the slot is newly allocated.
    fn hand_out(&self, tell: impl FnOnce(&Arc<PaddedSlot>)) -> Arc<PaddedSlot> {
        let mut admin = lock_small(&self.admin);
        let mut slot = &self.first;
        while let Some(at) = slot.get() {
            // The list holds one reference, and the flushes hold another.
            if Arc::strong_count(at) == 2 {
                return Arc::clone(at);
            }
            slot = &at.next;
        }
        if admin.slots < STRIPES {
            let new = self.append(&mut admin, slot);
            tell(&new);
            return new;
        }
        let shared = self.nth(admin.next);
        admin.next = (admin.next + 1) % STRIPES;
        shared
    }

    fn take_single(&self, make: impl FnOnce() -> Single) -> Arc<Link> {
        let mut admin = lock_small(&self.admin);
        self.singles.take().unwrap_or_else(|| {
            let link = self.singles.append(make());
            admin.singles += 1;
            self.visit(&admin);
            link
        })
    }

    fn visit(&self, admin: &SideState) {
        self.visited.store(admin.slots + (admin.singles << SINGLES));
    }

    fn append(&self, admin: &mut SideState, end: &OnceLock<Arc<PaddedSlot>>) -> Arc<PaddedSlot> {
        let slot = Arc::new(CachePadded::new(Slot {
            count: SeqCstU64::new(0),
            next: OnceLock::new(),
        }));
        let set = end.set(Arc::clone(&slot));
        assert!(set.is_ok(), "slots are appended under the lock");
        admin.slots += 1;
        self.visit(admin);
        slot
    }

    fn nth(&self, nth: u64) -> Arc<PaddedSlot> {
        let first = self.first.get();
        let mut slot = first.expect("there are as many slots as there may be");
        for _ in 0..nth {
            let next = slot.next.get();
            slot = next.expect("there are as many slots as there may be");
        }
        Arc::clone(slot)
    }

    /// Sets the sum of the other generations' sub-counters.
    pub(super) fn merged(&self, sum: u128) {
        self.tell(&mut lock_small(&self.admin), sum);
    }

    /// Adds `amount` to the sum of the other generations' sub-counters.
    pub(super) fn raise(&self, amount: u64) {
        let mut admin = lock_small(&self.admin);
        let sum = admin.sum + u128::from(amount);
        self.tell(&mut admin, sum);
    }

    fn tell(&self, admin: &mut SideState, sum: u128) {
        if admin.sum != sum {
            admin.sum = sum;
            self.others.store(saturate(sum).min(CAP));
        }
    }
}
