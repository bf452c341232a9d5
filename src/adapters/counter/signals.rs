//! The state of a shared counter that threads read without its lock.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use super::node::Traffic;
use crate::threads::locked;

/// The pause between two slices of background work, in which other threads get the engine's lock. A fair lock would not
/// do: a pipeline takes the lock for each uncached key, and would wait for a slice each time.
pub(super) const SLICE_PAUSE: Duration = Duration::from_millis(1);

/// The signals that threads use without holding the shared counter's lock.
#[derive(Default)]
pub(super) struct Signals {
    /// A condition variable that is notified when there may be a new message for a peer, or a peer has replied.
    pub(super) changed: Condvar,
    /// Whether the replica is repairing, so that a read must ask it first. Only set before the node starts.
    pub(super) is_repairing: AtomicBool,
    /// Held during a transaction, and by whatever must not happen during one. It is taken before all other locks.
    pub(super) transaction: Mutex<()>,
    pub(super) traffic: Arc<Traffic>,
    /// The number of threads that are blocked in [`Signals::lock`].
    waiters: AtomicUsize,
}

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

    /// Waits for the transaction in progress, and keeps others from beginning.
    pub(super) fn exclude_transactions(&self) -> MutexGuard<'_, ()> {
        locked(&self.transaction)
    }
}
