//! The counts of one data key, and how they are read without a lock.

use crossbeam_utils::CachePadded;

use crate::counter::{DataKey, Direction, Totals};
use crate::sync::{Arc, OnceLock, SeqCstU64, SmallMutex, fence, lock_small};

use super::counts::{Counts, Owner};
use super::single::{Arena, Node, Single, Singles};

/// Most slots of one side: threads beyond share them.
const STRIPES: u64 = 16;

/// How a read collects counts that change meanwhile.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Collect {
    /// Until two collects agree. What is returned was the value at some instant of the call (CTR-S9).
    Double,
    /// Once. The value returned may never have been (C-3). A defect of our own.
    Once,
}

/// The counts of one data key.
#[derive(Debug)]
pub(super) struct Cell {
    pub(super) key: DataKey,
    /// In the table.
    place: usize,
    /// Where new counts are told.
    counts: Arc<Counts>,
    incr: Side,
    decr: Side,
    /// Whether the sums of others are those of a store.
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

    /// A slot that no other handle has, as long as the bound allows it.
    pub(super) fn hand_out(&self, direction: Direction) -> Arc<PaddedSlot> {
        let tell = |slot: &_| self.counts.tell_slot(self.owner(direction), slot);
        self.side(direction).hand_out(tell)
    }

    /// A count that one thread has to itself, until [`Node::leave`]. It is made in `arena` if there is none left behind.
    pub(super) fn take_single(&self, direction: Direction, arena: &mut Arena) -> Arc<Node> {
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

    /// The clamped difference (CTR-9, CTR-10). Two equal sums of decrements with one of increments
    /// between them: sums only grow, so the decrements stood still from one to the other, and the
    /// difference was the value at the instant at which the increments had their sum. Repeats only
    /// if a decrement or merge came between: lock-free.
    #[inline]
    pub(super) fn value(&self) -> u64 {
        // Who counts alone has not told anybody. With that of others, a thread sees what it counted itself.
        if self.incr.has_singles() || self.decr.has_singles() {
            fence();
        }
        let mut decr = self.decr.sum();
        loop {
            let incr = self.incr.sum();
            let again = self.decr.sum();
            if again == decr {
                return incr.saturating_sub(decr);
            }
            decr = again;
        }
    }
}

/// One direction of a data key.
#[derive(Debug)]
pub(super) struct Side {
    /// Sum of all sub-counters but the own one.
    pub(super) others: SeqCstU64,
    /// How many slots reads must visit, and above [`SINGLES`] how many counts of single writers; raised before the
    /// newest of them counts anything.
    visited: SeqCstU64,
    /// Begins the list of slots.
    first: OnceLock<Arc<PaddedSlot>>,
    singles: Singles,
    admin: SmallMutex<Admin>,
}

/// The bits below the number of single writers.
const SINGLES: u32 = 8;

/// What only merges and new handles touch.
#[derive(Debug, Default)]
struct Admin {
    /// The sub-counters behind `others`, as far as this side was told them one by one.
    totals: Option<Box<Totals>>,
    /// What `others` holds.
    sum: u64,
    /// The slot shared next, once there are as many as there may be.
    next: u64,
    /// What `visited` holds, in parts.
    slots: u64,
    singles: u64,
}

/// Away from the memory that other threads write.
pub(super) type PaddedSlot = CachePadded<Slot>;

/// What one thread counted, or several that share the slot.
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
            admin: SmallMutex::new(Admin::default()),
        }
    }

    /// The own total: a value that it had at some instant of the call. Slots grow by ones, so from
    /// the first load to the last the total passes every number between what it was and what it
    /// became, and what is returned is one of these. O(slots).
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

    /// The sum of this direction: a value that it had at some instant of the call. Merges raise it
    /// by more than one, so the argument of [`Self::own`] needs that none came between.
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

    /// A slot that no other handle has, as long as the bound allows it. New ones are told.
    fn hand_out(&self, tell: impl FnOnce(&Arc<PaddedSlot>)) -> Arc<PaddedSlot> {
        let mut admin = lock_small(&self.admin);
        let mut slot = &self.first;
        while let Some(at) = slot.get() {
            // The list holds one, and so do the flushes.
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

    fn take_single(&self, make: impl FnOnce() -> Single) -> Arc<Node> {
        let mut admin = lock_small(&self.admin);
        self.singles.take().unwrap_or_else(|| {
            let node = self.singles.append(make());
            admin.singles += 1;
            self.visit(&admin);
            node
        })
    }

    fn visit(&self, admin: &Admin) {
        self.visited.store(admin.slots + (admin.singles << SINGLES));
    }

    fn append(&self, admin: &mut Admin, end: &OnceLock<Arc<PaddedSlot>>) -> Arc<PaddedSlot> {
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

    /// The sum of all other sub-counters is now `sum`.
    pub(super) fn merged(&self, sum: u64) {
        self.tell(&mut lock_small(&self.admin), sum);
    }

    /// Adds to the sum of all other sub-counters.
    pub(super) fn raise(&self, amount: u64) {
        let mut admin = lock_small(&self.admin);
        let sum = admin.sum.wrapping_add(amount);
        self.tell(&mut admin, sum);
    }

    /// Merges sub-counters other than the own one.
    pub(super) fn merge(&self, totals: &Totals) {
        let mut admin = lock_small(&self.admin);
        let known = admin.totals.get_or_insert_default();
        known.merge(totals);
        let sum = known.sum();
        self.tell(&mut admin, sum);
    }

    /// Merges one sub-counter other than the own one.
    pub(super) fn apply(&self, id: u32, total: u64) {
        let mut admin = lock_small(&self.admin);
        let known = admin.totals.get_or_insert_default();
        let raised = known.apply(id, total);
        let sum = admin.sum.wrapping_add(raised);
        self.tell(&mut admin, sum);
    }

    fn tell(&self, admin: &mut Admin, sum: u64) {
        if admin.sum != sum {
            admin.sum = sum;
            self.others.store(sum);
        }
    }
}
