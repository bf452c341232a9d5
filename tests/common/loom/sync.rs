//! A replacement for `concord_base::sync` that uses loom's primitives.
//!
//! A substitute may not be stronger than the real primitive, nor hide a path that the real one takes.
//! `docs/internals/loom.md` compares each with its original.

#[path = "../../../src/systems/base/sync/numbers.rs"]
mod numbers;

use std::cell::Cell;
use std::mem;
use std::ops::Deref;
use std::time::Duration;

use crate::primitives::atomic::{AtomicBool, AtomicUsize};
use crate::primitives::seq_cst as atomic;

pub use crate::primitives::atomic::{AtomicU8, AtomicU64, Ordering};
pub use crate::primitives::{Mutex, MutexGuard};
pub use numbers::{Count, SeqCstU64, SingleWriterU64, fence};

/// Replaces `concord_base::sync::SmallMutex`.
pub type SmallMutex<T> = Mutex<T>;

/// Replaces `concord_base::sync::lock_small`.
pub fn lock_small<T>(mutex: &SmallMutex<T>) -> MutexGuard<'_, T> {
    lock(mutex)
}

/// Like `std::sync::Arc`, but leaked once a panic has ended the execution.
#[derive(Debug)]
pub struct Arc<T>(Option<crate::primitives::Arc<T>>);

impl<T> Arc<T> {
    /// Creates the first reference to `value`.
    pub fn new(value: T) -> Self {
        Self(Some(crate::primitives::Arc::new(value)))
    }

    /// Returns the number of references.
    pub fn strong_count(this: &Self) -> usize {
        crate::primitives::Arc::strong_count(this.inner())
    }

    fn inner(&self) -> &crate::primitives::Arc<T> {
        self.0.as_ref().expect("it is there until it is dropped")
    }
}

impl<T> Clone for Arc<T> {
    fn clone(&self) -> Self {
        Self(Some(crate::primitives::Arc::clone(self.inner())))
    }
}

impl<T> Deref for Arc<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.inner()
    }
}

impl<T> Drop for Arc<T> {
    fn drop(&mut self) {
        let inner = self.0.take();
        if std::thread::panicking() {
            mem::forget(inner);
        }
    }
}

impl SeqCstU64 {
    /// Creates the atomic with an initial value.
    pub fn new(value: u64) -> Self {
        Self(atomic::AtomicU64::new(value))
    }
}

/// A deviation from the usual behavior of the primitives.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Usual,
    Weakened,
    WithoutFences,
    WithoutAtomicAdds,
    WakingSpuriously,
}

thread_local! {
    pub(crate) static MODE: Cell<Mode> = const { Cell::new(Mode::Usual) };
}

fn run_in(mode: Mode, case: impl FnOnce()) {
    struct Restore;
    impl Drop for Restore {
        fn drop(&mut self) {
            MODE.set(Mode::Usual);
        }
    }
    MODE.set(mode);
    let _restore = Restore;
    case();
}

/// Runs `case` with a seeded bug: the atomic numbers only acquire and release, and [`fence`] does nothing.
pub fn weakened(case: impl FnOnce()) {
    run_in(Mode::Weakened, case);
}

/// Runs `case` with a seeded bug: [`fence`] does nothing, while all accesses keep their orderings.
pub fn without_fences(case: impl FnOnce()) {
    run_in(Mode::WithoutFences, case);
}

/// Runs `case` with a seeded bug: an atomic number adds with a load and a separate store.
pub fn without_atomic_adds(case: impl FnOnce()) {
    run_in(Mode::WithoutAtomicAdds, case);
}

/// Runs `case` with every other wait on a [`Condvar`] returning at once, as a real one may. This is not the default,
/// because a spurious wake-up can make up for a lost one.
pub fn waking_spuriously(case: impl FnOnce()) {
    run_in(Mode::WakingSpuriously, case);
}

/// Replaces `concord_base::sync::Identity`. It does not synchronize.
#[derive(Clone, Debug, Default)]
pub struct Identity(std::sync::Arc<()>);

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        std::sync::Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Replaces `concord_base::sync::Published` with an atomic index into all values stored so far. The index has only
/// acquire and release ordering, so a thread may load a stale value unless it has synchronized with the store.
#[derive(Debug)]
pub struct Published<T>(std::sync::Arc<Stored<T>>);

#[derive(Debug)]
struct Stored<T> {
    last: AtomicUsize,
    /// Modified before every access, so that the checker tries all orders of accesses. Loom compares an access only
    /// with the previous one, so a writer's load before its store would hide earlier loads from the search.
    turn: AtomicUsize,
    values: std::sync::Mutex<Vec<std::sync::Arc<T>>>,
}

impl<T> Published<T> {
    /// Publishes an initial value.
    pub fn new(value: T) -> Self {
        Self(std::sync::Arc::new(Stored {
            last: AtomicUsize::new(0),
            turn: AtomicUsize::new(0),
            values: std::sync::Mutex::new(vec![std::sync::Arc::new(value)]),
        }))
    }

    /// Returns a guard for the current value.
    pub fn load(&self) -> Loaded<T> {
        Loaded(self.0.load())
    }

    /// Returns a handle for frequent loads.
    pub fn cached(&self) -> Cached<T> {
        Cached {
            of: std::sync::Arc::clone(&self.0),
            held: None,
        }
    }

    /// Replaces the value.
    pub fn store(&self, value: T) {
        self.0.turn.fetch_add(1, Ordering::Relaxed);
        let last = {
            let mut values = self.0.values.lock().expect("nobody panics with it");
            values.push(std::sync::Arc::new(value));
            values.len() - 1
        };
        self.0.last.store(last, Ordering::Release);
    }
}

impl<T> Stored<T> {
    fn load(&self) -> std::sync::Arc<T> {
        self.turn.fetch_add(1, Ordering::Relaxed);
        let last = self.last.load(Ordering::Acquire);
        let values = self.values.lock().expect("nobody panics with it");
        std::sync::Arc::clone(&values[last])
    }
}

impl<T> Drop for Stored<T> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let values = self.values.get_mut().expect("nobody panics with it");
            mem::forget(mem::take(values));
        }
    }
}

/// Replaces `concord_base::sync::Cached`.
#[derive(Debug)]
pub struct Cached<T> {
    of: std::sync::Arc<Stored<T>>,
    held: Option<std::sync::Arc<T>>,
}

impl<T> Cached<T> {
    /// Returns the current value.
    pub fn load(&mut self) -> &T {
        self.held.insert(self.of.load())
    }
}

/// A value loaded from a [`Published`].
#[derive(Debug)]
pub struct Loaded<T>(std::sync::Arc<T>);

impl<T> Deref for Loaded<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// Replaces `std::sync::OnceLock`.
#[derive(Debug)]
pub struct OnceLock<T> {
    full: AtomicBool,
    value: std::sync::OnceLock<T>,
}

impl<T> OnceLock<T> {
    /// Creates an empty cell.
    pub fn new() -> Self {
        Self {
            full: AtomicBool::new(false),
            value: std::sync::OnceLock::new(),
        }
    }

    /// Returns the value, if it is visible to this thread.
    pub fn get(&self) -> Option<&T> {
        let full = self.full.load(Ordering::Acquire);
        full.then(|| self.value.get().expect("it was set before"))
    }

    /// Sets the value if there is none.
    pub fn set(&self, value: T) -> Result<(), T> {
        self.value.set(value)?;
        self.full.store(true, Ordering::Release);
        Ok(())
    }
}

/// Replaces `concord_base::sync::Condvar`.
#[derive(Debug)]
pub struct Condvar {
    inner: crate::primitives::Condvar,
    /// Whether the last wait returned spuriously.
    was_spurious: std::sync::atomic::AtomicBool,
}

impl Condvar {
    /// Creates a condition variable.
    pub fn new() -> Self {
        Self {
            inner: crate::primitives::Condvar::new(),
            was_spurious: false.into(),
        }
    }

    /// Releases the lock, waits for a notification and reacquires the lock.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        if MODE.get() == Mode::WakingSpuriously && !self.was_spurious.fetch_not(Ordering::Relaxed) {
            return guard;
        }
        self.inner.wait(guard).expect("a panic ends the execution")
    }

    /// Takes the lock, and waits while `condition` holds. Each wait ends by the timeout in one search, and only by a
    /// notification in another, where a lost one is a deadlock.
    pub fn wait_timeout_while<'a, T>(
        &self,
        mutex: &'a Mutex<T>,
        _: Duration,
        mut condition: impl FnMut(&mut T) -> bool,
    ) -> MutexGuard<'a, T> {
        let mut guard = lock(mutex);
        let mut has_expired = false;
        while condition(&mut guard) && !has_expired {
            has_expired = crate::primitives::either();
            guard = if has_expired {
                let_in(mutex, guard)
            } else {
                self.wait(guard)
            };
        }
        guard
    }

    /// Wakes the thread that has waited longest.
    pub fn notify_one(&self) {
        self.inner.notify_one();
    }

    /// Wakes all waiting threads.
    pub fn notify_all(&self) {
        self.inner.notify_all();
    }
}

/// Replaces `concord_base::sync::Hint`, but never signals. A waiter may rely only on other threads being able to
/// take the lock during the wait.
#[derive(Debug, Default)]
pub struct Hint(());

impl Hint {
    /// Does nothing.
    pub fn give(&self) {}

    /// Releases and reacquires the lock.
    pub fn wait<'a, T>(&self, mutex: &'a Mutex<T>, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        let_in(mutex, guard)
    }
}

/// Takes the lock.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("a panic ends the execution")
}

/// Returns either answer: the real one overlooks a waiter that still spins, and any thread may be about to wait.
pub fn is_awaited<T>(_: &Mutex<T>) -> bool {
    crate::primitives::either()
}

/// Releases and reacquires the lock, so that any thread may take it in between.
pub fn let_in<'a, T>(mutex: &'a Mutex<T>, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
    drop(guard);
    lock(mutex)
}

/// Runs a destructor's action, unless a panic has ended the execution.
pub fn on_drop(act: impl FnOnce()) {
    if !std::thread::panicking() {
        act();
    }
}
