//! Records which parts of a state a computation depends on.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::search::memo::MAX_PARTS;

/// Marks an unmodified copy of one part in one recording. Values with equal tags are equal.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Tag(u64);

/// The parts that a computation read.
#[derive(Clone, Copy)]
pub(super) struct Reads {
    /// One bit for each part.
    pub(super) set: u64,
    order: [u8; MAX_PARTS],
}

/// A recording in progress on this thread.
pub(super) struct Recording(u64);

struct Log {
    /// The recording's number. Tags of earlier recordings remain in interned values, and are ignored.
    epoch: u64,
    reads: Reads,
    /// The parts with a copy that may have ended up anywhere, one bit each.
    copied: u64,
}

thread_local! {
    static LOG: RefCell<Log> = const { RefCell::new(Log::new(0)) };
}

impl Log {
    const fn new(epoch: u64) -> Self {
        Log {
            epoch,
            reads: Reads::NONE,
            copied: 0,
        }
    }
}

impl Reads {
    pub(super) const NONE: Reads = Reads {
        set: 0,
        order: [0; MAX_PARTS],
    };

    /// Returns the parts in the order of their first reads.
    pub(super) fn order(&self) -> &[u8] {
        &self.order[..self.set.count_ones() as usize]
    }

    pub(super) fn add(&mut self, part: u8) {
        if self.set >> part & 1 == 0 {
            self.order[self.set.count_ones() as usize] = part;
            self.set |= 1 << part;
        }
    }
}

impl Tag {
    /// The tag of every part outside a memoized search.
    pub(super) const NONE: Tag = Tag(0);

    #[inline]
    pub(super) fn read(self) {
        if self != Tag::NONE {
            self.log(|log, part| log.reads.add(part));
        }
    }

    /// Records a copy. Only one copy of a part is tracked, so a second one counts as a read.
    #[inline]
    pub(super) fn copy(self) {
        if self != Tag::NONE {
            self.log(|log, part| match log.copied >> part & 1 {
                0 => log.copied |= 1 << part,
                _ => log.reads.add(part),
            });
        }
    }

    /// Records that a copy was overwritten, or stayed in its place.
    #[inline]
    pub(super) fn account(self) {
        if self != Tag::NONE {
            self.log(|log, part| log.copied &= !(1 << part));
        }
    }

    #[cold]
    #[inline(never)]
    fn log(self, update: impl FnOnce(&mut Log, u8)) {
        LOG.with_borrow_mut(|log| {
            if self.0 / MAX_PARTS as u64 == log.epoch {
                update(log, (self.0 % MAX_PARTS as u64) as u8);
            }
        });
    }
}

impl Recording {
    pub(super) fn start() -> Self {
        static EPOCH: AtomicU64 = AtomicU64::new(1);
        let epoch = EPOCH.fetch_add(1, Ordering::Relaxed);
        LOG.set(Log::new(epoch));
        Recording(epoch)
    }

    pub(super) fn tag(&self, part: usize) -> Tag {
        Tag(self.0 * MAX_PARTS as u64 + part as u64)
    }

    pub(super) fn has_read(&self, part: usize) -> bool {
        LOG.with_borrow(|log| log.reads.set >> part & 1 == 1)
    }

    /// Counts every part with a copy that is unaccounted for as read, because a result may contain that copy.
    pub(super) fn read_copies(&self) {
        LOG.with_borrow_mut(|log| {
            while log.copied != 0 {
                log.reads.add(log.copied.trailing_zeros() as u8);
                log.copied &= log.copied - 1;
            }
        });
    }

    /// Ignores the copies made so far, which no result contains.
    pub(super) fn forget_copies(&self) {
        LOG.with_borrow_mut(|log| log.copied = 0);
    }

    /// Returns the reads since the last call.
    pub(super) fn take_reads(&self) -> Reads {
        LOG.with_borrow_mut(|log| {
            assert_eq!(log.epoch, self.0, "memoized searches must not be nested");
            std::mem::replace(&mut log.reads, Reads::NONE)
        })
    }
}
