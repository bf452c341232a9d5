//! Single-writer counts, which are incremented with a load and a store.

use crossbeam_utils::CachePadded;

use super::counts::Owner;
use crate::Direction;
use crate::sync::{Arc, AtomicU64, OnceLock, Ordering, SingleWriterU64};

/// The number of counts in a pair of cache lines, which processors fetch together.
const LINE: usize = 16;

/// The maximum size of a `Block`, in padded lines of `LINE` counts.
const MOST_LINES: usize = 64;

/// An array of counts that only one thread at a time writes. A flush scans a million counts at about memory speed.
#[derive(Debug)]
pub(super) struct Block {
    lines: Box<[CachePadded<[SingleWriterU64; LINE]>]>,
    /// The counter and direction ([`Owner`]) of each count, packed into one number.
    owners: Box<[AtomicU64]>,
    /// The number of counts handed out, starting from the first.
    used: AtomicU64,
}

impl Block {
    fn new(lines: usize) -> Self {
        Self {
            lines: (0..lines).map(|_| CachePadded::default()).collect(),
            owners: (0..lines * LINE).map(|_| AtomicU64::new(0)).collect(),
            used: AtomicU64::new(0),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.owners.len()
    }

    /// Returns the values of all counts that were handed out.
    pub(super) fn counts(&self) -> impl Iterator<Item = u64> {
        let used = self.used.load(Ordering::Acquire);
        let used = usize::try_from(used).expect("a number in memory");
        let counts = self.lines.iter().flat_map(|line| line.iter());
        counts.take(used).map(SingleWriterU64::load)
    }

    /// Returns the counter and direction that the count at index `at` belongs to.
    pub(super) fn owner(&self, at: usize) -> Owner {
        let packed = self.owners[at].load(Ordering::Relaxed);
        let direction = match packed % 2 {
            0 => Direction::Incr,
            _ => Direction::Decr,
        };
        let place = usize::try_from(packed / 2).expect("a place in memory");
        Owner { direction, place }
    }

    fn give(&self, at: usize, owner: Owner) {
        let packed = 2 * owner.place as u64 + owner.direction as u64;
        self.owners[at].store(packed, Ordering::Relaxed);
        self.used.store(at as u64 + 1, Ordering::Release);
    }
}

/// One count of a [`Block`]. Any thread may load it; the code that hands it out must ensure a single writer.
#[derive(Clone, Debug)]
pub(super) struct Single {
    block: Arc<Block>,
    at: usize,
}

impl Single {
    #[inline]
    fn count(&self) -> &SingleWriterU64 {
        &self.block.lines[self.at / LINE][self.at % LINE]
    }

    #[inline]
    pub(super) fn add_one(&self) {
        self.count().add_one();
    }

    #[inline]
    pub(super) fn load(&self) -> u64 {
        self.count().load()
    }
}

/// An allocator for one thread's counts, in blocks of growing size.
#[derive(Debug, Default)]
pub(super) struct Arena {
    block: Option<Arc<Block>>,
    used: usize,
}

impl Arena {
    /// Allocates a single-writer count for `owner`. Also returns the block that holds it, if that block is new.
    pub(super) fn make(&mut self, owner: Owner) -> (Single, Option<Arc<Block>>) {
        let full = self.block.as_ref().filter(|block| self.used < block.len());
        let (block, new) = match full {
            Some(block) => (Arc::clone(block), None),
            None => {
                let before = self.block.as_ref().map_or(0, |block| block.lines.len());
                let block = Arc::new(Block::new((2 * before).clamp(1, MOST_LINES)));
                self.block = Some(Arc::clone(&block));
                self.used = 0;
                (Arc::clone(&block), Some(block))
            }
        };
        let at = self.used;
        self.used += 1;
        block.give(at, owner);
        (Single { block, at }, new)
    }
}

/// An append-only list of the single-writer counts for one direction of a data key.
#[derive(Debug)]
pub(super) struct Singles {
    first: OnceLock<Arc<Link>>,
}

#[derive(Debug)]
pub(super) struct Link {
    count: Single,
    /// Whether a thread owns this count: 0 or 1.
    taken: AtomicU64,
    next: OnceLock<Arc<Link>>,
}

impl Singles {
    pub(super) fn new() -> Self {
        Self {
            first: OnceLock::new(),
        }
    }

    /// Returns the sum of the first `counts` single-writer counts in the list. A thread appends a count before it
    /// raises that number, which the caller has read. Like an atomic addition, the sum wraps.
    #[inline]
    pub(super) fn sum(&self, counts: u64) -> u64 {
        let mut link = &self.first;
        let mut sum = 0_u64;
        for _ in 0..counts {
            let at = link
                .get()
                .expect("a count is appended before it is counted");
            sum = sum.wrapping_add(at.count.load());
            link = &at.next;
        }
        sum
    }

    /// Reserves and returns a count that its previous thread has released, if any. Only one thread at a time may call
    /// this.
    pub(super) fn take(&self) -> Option<Arc<Link>> {
        let left = self.links().find(|link| !link.is_taken())?;
        left.taken.store(1, Ordering::Relaxed);
        Some(Arc::clone(left))
    }

    /// Appends a count to the list, reserved for the calling thread. Only one thread at a time may call this.
    pub(super) fn append(&self, count: Single) -> Arc<Link> {
        let link = Arc::new(Link {
            count,
            taken: AtomicU64::new(1),
            next: OnceLock::new(),
        });
        let last = self.links().last();
        let end = last.map_or(&self.first, |last| &last.next);
        let set = end.set(Arc::clone(&link));
        assert!(set.is_ok(), "one thread at a time appends");
        link
    }

    fn links(&self) -> impl Iterator<Item = &Arc<Link>> {
        std::iter::successors(self.first.get(), |link| link.next.get())
    }
}

impl Link {
    #[inline]
    pub(super) fn count(&self) -> &Single {
        &self.count
    }

    /// Returns whether a thread owns the count. If not, the previous owner's additions are visible.
    fn is_taken(&self) -> bool {
        self.taken.load(Ordering::Acquire) == 1
    }

    /// Releases the count for another thread to take.
    pub(super) fn leave(&self) {
        self.taken.store(0, Ordering::Release);
    }
}
