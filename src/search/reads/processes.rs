//! Records which parts of the state of shared-memory processes a computation depends on.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Reads;
use crate::memo::MAX_PARTS;

/// A marker on a `Part` that says which part it is an unmodified copy of, in which recording. Equal tags imply equal
/// values.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub struct Tag(u64);

/// A handle to this thread's active recording of which parts of a state are read.
pub struct Recording(u64);

struct Log {
    /// The id of the active recording. Tags from earlier recordings remain in interned values, and are ignored.
    epoch: u64,
    reads: Reads,
    /// The bit mask of the parts that were cloned, and whose clone is not yet known to be overwritten or left in place.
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

impl Tag {
    /// The tag of a part whose reads are not recorded, as is every part outside a memoized search.
    pub const NONE: Tag = Tag(0);

    /// Records a read of the tagged part.
    #[inline]
    pub fn read(self) {
        if self != Tag::NONE {
            self.log(|log, part| log.reads.add(part));
        }
    }

    /// Records that the tagged part was cloned. Only one clone per part is tracked, so a second one counts as a read.
    #[inline]
    pub fn copy(self) {
        if self != Tag::NONE {
            self.log(|log, part| match log.copied >> part & 1 {
                0 => log.copied |= 1 << part,
                _ => log.reads.add(part),
            });
        }
    }

    /// Records that the tagged part's clone was overwritten or kept its place in the successor, so it is not a read.
    #[inline]
    pub fn account(self) {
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
    /// Starts recording the reads on this thread, and discards the earlier recording.
    pub fn start() -> Self {
        static EPOCH: AtomicU64 = AtomicU64::new(1);
        let epoch = EPOCH.fetch_add(1, Ordering::Relaxed);
        LOG.set(Log::new(epoch));
        Recording(epoch)
    }

    /// Returns the tag with which `part` reports its reads to this recording.
    pub fn tag(&self, part: usize) -> Tag {
        Tag(self.0 * MAX_PARTS as u64 + part as u64)
    }

    /// Returns whether `part` has been read.
    pub fn has_read(&self, part: usize) -> bool {
        LOG.with_borrow(|log| log.reads.set >> part & 1 == 1)
    }

    /// Marks as read every part whose clone was neither overwritten nor left in place, because a result may contain it.
    pub fn read_copies(&self) {
        LOG.with_borrow_mut(|log| {
            while log.copied != 0 {
                log.reads.add(log.copied.trailing_zeros() as u8);
                log.copied &= log.copied - 1;
            }
        });
    }

    /// Discards the pending clones of parts without counting them as reads, because no result contains them.
    pub fn forget_copies(&self) {
        LOG.with_borrow_mut(|log| log.copied = 0);
    }

    /// Returns the parts that were read since the last call, and clears the record.
    pub fn take_reads(&self) -> Reads {
        LOG.with_borrow_mut(|log| {
            assert_eq!(log.epoch, self.0, "memoized searches must not be nested");
            std::mem::replace(&mut log.reads, Reads::NONE)
        })
    }
}
