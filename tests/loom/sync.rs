//! A replacement for `concord_base::sync` that uses the primitives of loom or shuttle, as the crate's root
//! selects.

use std::mem;
use std::ops::Deref;

use crate::primitives::Cell;
use crate::primitives::atomic::{AtomicBool, AtomicUsize};

pub use crate::primitives::atomic::{AtomicU8, AtomicU64, Ordering};
pub use crate::primitives::{Mutex, MutexGuard};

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

/// Replaces `concord_base::sync::SeqCstU64`. Loom treats `SeqCst` accesses as acquire and release but supports
/// fences, so a fence after every access puts exactly these accesses in one total order.
#[derive(Debug, Default)]
pub struct SeqCstU64(AtomicU64);

impl SeqCstU64 {
    /// Creates the atomic with an initial value.
    pub fn new(value: u64) -> Self {
        Self(AtomicU64::new(value))
    }

    /// Returns the value.
    pub fn load(&self) -> u64 {
        ordered(self.0.load(Ordering::Acquire))
    }

    /// Adds 1.
    pub fn add_one(&self) {
        ordered(self.0.fetch_add(1, Ordering::AcqRel));
    }

    /// Adds 1 and returns the new value.
    pub fn increment(&self) -> u64 {
        ordered(self.0.fetch_add(1, Ordering::AcqRel)) + 1
    }

    /// Sets the value.
    pub fn store(&self, value: u64) {
        self.0.store(value, Ordering::Release);
        ordered(());
    }
}

/// Replaces `concord_base::sync::SingleWriterU64`.
#[derive(Debug)]
pub struct SingleWriterU64 {
    number: AtomicU64,
    /// The writer's copy of the value, as in [`Count`].
    alone: Cell<u64>,
}

impl Default for SingleWriterU64 {
    fn default() -> Self {
        Self {
            number: AtomicU64::new(0),
            alone: Cell::new(0),
        }
    }
}

impl SingleWriterU64 {
    /// Returns the value.
    pub fn load(&self) -> u64 {
        ordered(self.number.load(Ordering::Acquire))
    }

    /// Adds 1. Only the single writer may call this.
    pub fn add_one(&self) {
        let sum = self.alone.get() + 1;
        self.alone.set(sum);
        self.number.store(sum, Ordering::Release);
    }
}

/// Replaces `concord_base::sync::Count`.
#[derive(Debug)]
pub struct Count {
    number: AtomicU64,
    /// The single writer's copy of the value, which saves it a load. Loom compares an access only with the previous
    /// one, so that load would hide earlier loads from the search. Loom fails the case if two threads use this cell
    /// without synchronization.
    alone: Cell<u64>,
}

impl Default for Count {
    fn default() -> Self {
        Self {
            number: AtomicU64::new(0),
            alone: Cell::new(0),
        }
    }
}

impl Count {
    /// Returns the value.
    pub fn load(&self) -> u64 {
        self.number.load(Ordering::Acquire)
    }

    /// Adds `number` and returns the new value.
    pub fn add(&self, number: u64) -> u64 {
        self.number.fetch_add(number, Ordering::AcqRel) + number
    }

    /// Like [`Self::add`], for a single writer.
    pub fn add_alone(&self, number: u64) -> u64 {
        let sum = self.alone.get() + number;
        self.alone.set(sum);
        self.number.store(sum, Ordering::Release);
        sum
    }

    /// Sets the value.
    pub fn store(&self, value: u64) {
        self.number.store(value, Ordering::Release);
    }
}

/// Replaces `concord_base::sync::fence`.
pub fn fence() {
    ordered(());
}

fn ordered<T>(accessed: T) -> T {
    if !WEAKENED.get() {
        crate::primitives::atomic::fence(Ordering::SeqCst);
    }
    accessed
}

thread_local! {
    static WEAKENED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Runs `case` with a seeded bug in the primitives: [`SeqCstU64`] and [`fence`] give no total order, only acquire and
/// release.
pub fn weakened(case: impl FnOnce()) {
    struct Restore;
    impl Drop for Restore {
        fn drop(&mut self) {
            WEAKENED.set(false);
        }
    }
    WEAKENED.set(true);
    let _restore = Restore;
    case();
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
pub struct Condvar(crate::primitives::Condvar);

impl Condvar {
    /// Creates a condition variable.
    pub fn new() -> Self {
        Self(crate::primitives::Condvar::new())
    }

    /// Releases the lock, waits for a notification and reacquires the lock.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        self.0.wait(guard).expect("a panic ends the execution")
    }

    /// Wakes all waiting threads.
    pub fn notify_all(&self) {
        self.0.notify_all();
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

/// Returns true, because any thread may be about to request the lock.
pub fn is_awaited<T>(_: &Mutex<T>) -> bool {
    true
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
