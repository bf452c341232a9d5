//! The synchronization primitives of the shells, the thread-safe wrappers around the cores. No other file of the
//! systems uses any directly.
//!
//! Shells import this module as `crate::sync`. The loom tests compile the same shell files against their own versions
//! of these names, called *twins* (`tests/common/loom`). The atomic numbers and [`fence`] have no twins: the
//! tests compile their real source. The results rely on these assumptions:
//!
//! - [`let_in`] allows no more interleavings than its twin.
//! - The locks provide mutual exclusion.
//! - A value loaded from [`Published`] or [`Cached`] was stored there, stays alive, and makes all earlier writes
//!   visible.

#![expect(clippy::disallowed_types, reason = "this module wraps the primitives")]

mod numbers;

use std::hint::spin_loop;
use std::ops::Deref;
use std::sync::atomic::{self, AtomicU32};
pub use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
pub use std::sync::{Arc, MutexGuard, OnceLock};
use std::sync::{PoisonError, TryLockError};
use std::time::Duration;

use arc_swap::{ArcSwap, Cache};
use crossbeam_utils::CachePadded;

pub use numbers::{Count, SeqCstU64, SingleWriterU64, fence};

/// A mutex that tracks whether any thread is waiting for it.
#[derive(Debug, Default)]
pub struct Mutex<T> {
    lock: std::sync::Mutex<T>,
    /// The number of waiting threads. It has its own cache line, so that waiters do not take the lock's line from its
    /// holder.
    waiting: CachePadded<AtomicU32>,
}

impl<T> Mutex<T> {
    /// Creates an unlocked mutex around `value`.
    pub const fn new(value: T) -> Self {
        Self {
            lock: std::sync::Mutex::new(value),
            waiting: CachePadded::new(AtomicU32::new(0)),
        }
    }
}

/// A mutex with a tenth of the size of a [`Mutex`], for numerous, uncontended locks.
#[derive(Debug, Default)]
pub struct SmallMutex<T>(std::sync::Mutex<T>);

impl<T> SmallMutex<T> {
    /// Creates an unlocked mutex around `value`.
    pub const fn new(value: T) -> Self {
        Self(std::sync::Mutex::new(value))
    }
}

/// Locks a [`SmallMutex`], ignoring poisoning like [`lock`].
pub fn lock_small<T>(mutex: &SmallMutex<T>) -> MutexGuard<'_, T> {
    mutex.0.lock().unwrap_or_else(PoisonError::into_inner)
}

// This is not in `numbers`, because loom cannot create an atomic in a constant function.
impl SeqCstU64 {
    /// Creates a number with this value.
    pub const fn new(value: u64) -> Self {
        Self(AtomicU64::new(value))
    }
}

/// A unique token that equals only its clones.
#[derive(Clone, Debug, Default)]
pub struct Identity(Arc<()>);

impl PartialEq for Identity {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// A value that is replaced as a whole and read without locks, using `arc-swap`. Readers never wait. The last reader of
/// a replaced value may be the one that frees it.
///
/// Loads acquire and stores release, and a thread never sees an older value after a newer one. The version for
/// interleaving tests guarantees no more, so a load that is not ordered after a store may miss it.
#[derive(Debug)]
pub struct Published<T>(Arc<ArcSwap<T>>);

impl<T> Published<T> {
    /// Publishes an initial value.
    pub fn new(value: T) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(value)))
    }

    /// Returns a guard that keeps the current value alive.
    #[inline]
    pub fn load(&self) -> Loaded<T> {
        Loaded(self.0.load())
    }

    /// Returns a per-thread cache for frequent loads.
    pub fn cached(&self) -> Cached<T> {
        Cached(Cache::new(Arc::clone(&self.0)))
    }

    /// Replaces the value. Only one thread at a time may call this.
    pub fn store(&self, value: T) {
        self.0.store(Arc::new(value));
    }
}

/// A guard for a value loaded from a [`Published`]. A few guards per thread cost nothing; with more, each load updates
/// a shared reference count.
#[derive(Debug)]
pub struct Loaded<T>(arc_swap::Guard<Arc<T>>);

impl<T> Deref for Loaded<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

/// A cache of a [`Published`] value, so that a load which finds no new value writes no memory. It keeps the cached
/// value alive until its next load.
#[derive(Clone, Debug)]
pub struct Cached<T>(Cache<Arc<ArcSwap<T>>, Arc<T>>);

impl<T> Cached<T> {
    /// Returns the current value.
    #[inline]
    pub fn load(&mut self) -> &T {
        self.0.load()
    }
}

/// A condition variable for use with a [`Mutex`].
#[derive(Debug, Default)]
pub struct Condvar(std::sync::Condvar);

impl Condvar {
    /// Creates a condition variable.
    pub const fn new() -> Self {
        Self(std::sync::Condvar::new())
    }

    /// Releases the lock, waits for a notification and reacquires the lock. Wake-ups may be spurious.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        self.0.wait(guard).unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the lock, and waits for notifications while `condition` holds, but at most for `timeout` in all. It checks
    /// the condition first and after every wake-up, and keeps the lock from the last check on.
    ///
    /// The standard library measures the time, and the shell sees only that the wait has ended.
    pub fn wait_timeout_while<'a, T>(
        &self,
        mutex: &'a Mutex<T>,
        timeout: Duration,
        condition: impl FnMut(&mut T) -> bool,
    ) -> MutexGuard<'a, T> {
        let waited = self.0.wait_timeout_while(lock(mutex), timeout, condition);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    /// Wakes at least one waiting thread, if there is any.
    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    /// Wakes all waiting threads.
    pub fn notify_all(&self) {
        self.0.notify_all();
    }
}

/// A notification for spinning threads, which is faster than waking them from sleep. It is only an optimization: hints
/// can be missed or spurious, so waiters must check their condition. Interleaving tests send none.
#[derive(Debug, Default)]
pub struct Hint(CachePadded<AtomicU32>);

impl Hint {
    /// The maximum number of spins while waiting for a hint.
    const TURNS: u32 = 200;

    /// Notifies spinning threads of a change. It works best after the lock is released.
    pub fn give(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Releases the lock, spins briefly or until a hint arrives, and reacquires the lock.
    pub fn wait<'a, T>(&self, mutex: &'a Mutex<T>, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        let before = self.0.load(Ordering::Relaxed);
        drop(guard);
        for _ in 0..Self::TURNS {
            if self.0.load(Ordering::Relaxed) != before {
                break;
            }
            spin_loop();
        }
        lock(mutex)
    }
}

/// The number of backoffs from a held lock before sleeping, and the spins per backoff. Retrying immediately would take
/// the lock's cache line from a holder that is about to finish. Backing off makes two threads on one queue four times
/// as fast.
const STANDS_BACK: (u32, u32) = (3, 200);

/// Locks the mutex, ignoring poisoning: the guarded data changes only in whole steps.
#[inline]
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    try_lock(mutex).unwrap_or_else(|| wait(mutex))
}

#[inline]
fn try_lock<T>(mutex: &Mutex<T>) -> Option<MutexGuard<'_, T>> {
    match mutex.lock.try_lock() {
        Ok(guard) => Some(guard),
        Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
        Err(TryLockError::WouldBlock) => None,
    }
}

#[cold]
fn wait<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    let (times, turns) = STANDS_BACK;
    for _ in 0..times {
        (0..turns).for_each(|_| spin_loop());
        if let Some(guard) = try_lock(mutex) {
            return guard;
        }
    }
    mutex.waiting.fetch_add(1, Ordering::Relaxed);
    let guard = mutex.lock.lock().unwrap_or_else(PoisonError::into_inner);
    mutex.waiting.fetch_sub(1, Ordering::Relaxed);
    guard
}

/// Returns whether any thread waits for the lock, so that [`let_in`] would release it.
#[inline]
pub fn is_awaited<T>(mutex: &Mutex<T>) -> bool {
    mutex.waiting.load(Ordering::Relaxed) > 0
}

/// Releases the lock to waiting threads, and reacquires it. Without waiters it keeps the lock, at the cost of one load.
#[inline]
pub fn let_in<'a, T>(mutex: &'a Mutex<T>, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
    if !is_awaited(mutex) {
        return guard;
    }
    drop(guard);
    lock(mutex)
}

/// Runs `act`, a destructor's effect on shared state. In interleaving tests it is skipped once the execution has
/// failed, since the locks no longer exist.
#[inline]
pub fn on_drop(act: impl FnOnce()) {
    act();
}
