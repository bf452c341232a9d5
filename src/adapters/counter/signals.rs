//! The state of a shared counter that threads read without its lock.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use crate::threads::locked;

/// The pause between two slices of background work, in which other threads get the engine's lock. A fair lock would not
/// do: a pipeline takes the lock for each uncached key, and would wait for a slice each time.
pub(super) const SLICE_PAUSE: Duration = Duration::from_millis(1);

/// The total from which a counter checks for overflow. Below it, a sum would need 2^16 sub-counters to overflow.
pub(super) const LARGE_TOTAL: u64 = 1 << 48;

/// The signals that threads use without holding the shared counter's lock.
#[derive(Default)]
pub(super) struct Signals {
    /// A condition variable that is notified when there may be a new message for a peer, or a peer has replied.
    pub(super) changed: Condvar,
    /// Whether the replica is repairing, so that a read must ask it first. Only set before the node starts.
    pub(super) is_repairing: AtomicBool,
    /// The reasons to check a count before it is made, in one word so that counting costs one load. Bits are only set.
    alerts: AtomicU8,
    /// The number of threads that are blocked in [`Signals::lock`].
    waiters: AtomicUsize,
}

/// The alert that a failure may have left memory ahead of the disk.
const STOPPED: u8 = 1;

/// The alert that some sub-counter has reached [`LARGE_TOTAL`], so that a sum may be near its maximum.
const LARGE: u8 = 2;

impl Signals {
    /// Takes a lock that background work holds during a slice, and makes that work pause after the slice.
    pub(super) fn lock<'a, T>(&self, mutex: &'a Mutex<T>) -> MutexGuard<'a, T> {
        if let Ok(guard) = mutex.try_lock() {
            return guard;
        }
        self.waiters.fetch_add(1, Ordering::Relaxed);
        let guard = locked(mutex);
        self.waiters.fetch_sub(1, Ordering::Relaxed);
        guard
    }

    /// Pauses if another thread waits for a lock. Call it between two slices of background work.
    pub(super) fn yield_to_waiters(&self) {
        if self.waiters.load(Ordering::Relaxed) > 0 {
            thread::sleep(SLICE_PAUSE);
        }
    }

    /// Returns whether a count might be refused.
    #[inline]
    pub(super) fn has_alert(&self) -> bool {
        self.alerts.load(Ordering::Relaxed) != 0
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.alerts.load(Ordering::Relaxed) & STOPPED != 0
    }

    /// Stops the counter: it refuses all further counts and writes.
    pub(super) fn stop(&self) {
        self.alerts.fetch_or(STOPPED, Ordering::Relaxed);
    }

    /// Turns the overflow checks on if `total` is large.
    pub(super) fn note_total(&self, total: u64) {
        if total >= LARGE_TOTAL {
            self.alerts.fetch_or(LARGE, Ordering::Relaxed);
        }
    }
}
