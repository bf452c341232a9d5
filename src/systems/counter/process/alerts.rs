//! The reasons to check a count before it is made, which threads read without a lock.

use crate::sync::{AtomicU8, Ordering};

/// The total from which a counter checks for overflow. Below it, a sum would need 2^16 sub-counters to overflow.
pub(super) const LARGE_TOTAL: u64 = 1 << 48;

/// A failure may have left memory ahead of the disk.
const STOPPED: u8 = 1;

/// Some sub-counter has reached [`LARGE_TOTAL`], so that a sum may be near its maximum.
const LARGE: u8 = 2;

/// The alerts of a process, in one word so that counting costs one load. An alert never ends.
#[derive(Debug, Default)]
pub struct Alerts(AtomicU8);

impl Alerts {
    /// Returns whether a count might be refused.
    #[inline]
    pub fn has_any(&self) -> bool {
        self.0.load(Ordering::Relaxed) != 0
    }

    /// Returns whether the process has stopped.
    #[inline]
    pub fn is_stopped(&self) -> bool {
        self.0.load(Ordering::Relaxed) & STOPPED != 0
    }

    /// Stops the process: it refuses all further counts and writes.
    pub fn stop(&self) {
        self.0.fetch_or(STOPPED, Ordering::Relaxed);
    }

    /// Turns the overflow checks on if `total` is large.
    #[inline]
    pub(super) fn note_total(&self, total: u64) {
        if total >= LARGE_TOTAL {
            self.0.fetch_or(LARGE, Ordering::Relaxed);
        }
    }
}

impl Clone for Alerts {
    fn clone(&self) -> Self {
        Self(AtomicU8::new(self.0.load(Ordering::Relaxed)))
    }
}
