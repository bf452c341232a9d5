//! Drops the values of the checked code, whose destructors may panic.
//!
//! Rust aborts the process if a destructor panics during unwinding, so a list of two such values suffices for an abort.
//! With these wrappers, the first panic ends the check with an error, and the remaining values are leaked.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::mem::{forget, needs_drop, take};
use std::ops::{Deref, DerefMut};
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use super::invalid::{panic_message, refuse};

/// The number of destructors that have panicked. It is global, because the unwinding continues on other threads.
static PANICS: AtomicUsize = AtomicUsize::new(0);

const PRESENT: &str = "only the wrapper's end removes its value";

/// A value whose destructor, if it panics, ends the check with an error.
#[derive(Clone, PartialEq, Eq)]
pub struct DropGuard<T>(Option<T>);

/// A list that drops each element as a [`DropGuard`] would.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct GuardedVec<T>(pub Vec<T>);

/// A collection of guarded values that outlives the verdict or belongs to a thread. Nothing could report an error at
/// its end, so its destructor never unwinds.
pub struct GuardedCache<T> {
    value: Option<T>,
    /// The value of [`PANICS`] at the creation.
    earlier_panics: usize,
}

/// Empties a slot with `clear`, and leaks the rest of it after a panic.
#[inline(always)]
fn release<S: Default>(slot: &mut S, clear: impl FnOnce(&mut S)) {
    // Catching is not enough here: a value with two parts that panic aborts within its own destructor.
    if PANICS.load(Ordering::Relaxed) > 0 && thread::panicking() {
        forget(take(slot));
    } else if let Err(panic) = catch_unwind(AssertUnwindSafe(|| clear(slot))) {
        forget(take(slot));
        report(panic);
    }
}

/// Drops a copy of a new value on its own. If its destructor panics, the check thus ends before any state has two such
/// values, which no guard could drop.
pub fn try_drop<T: Clone>(value: &T) {
    #[inline(never)]
    fn guard(drop_copy: &dyn Fn()) {
        catch_unwind(AssertUnwindSafe(drop_copy)).unwrap_or_else(report);
    }
    if const { needs_drop::<T>() } {
        guard(&|| drop(value.clone()));
    }
}

/// Returns whether Rust aborts the process after this panic, because a destructor has panicked during unwinding.
pub fn is_fatal_drop(panic: &PanicHookInfo<'_>) -> bool {
    // `PanicHookInfo::can_unwind` is unstable.
    panic.payload_as_str() == Some("panic in a destructor during cleanup")
}

#[cold]
fn report(panic: Box<dyn std::any::Any + Send>) {
    PANICS.fetch_add(1, Ordering::Relaxed);
    if !thread::panicking() {
        let message = panic_message(&*panic);
        refuse(format_args!(
            "a destructor panicked: {message}\n  a check drops values in any state, so `Drop` must not panic"
        ));
    }
}

impl<T> DropGuard<T> {
    /// Guards a value.
    #[inline(always)]
    pub fn new(value: T) -> Self {
        DropGuard(Some(value))
    }

    /// Returns the value without its guard.
    pub fn into_inner(mut self) -> T {
        self.0.take().expect(PRESENT)
    }
}

impl<T> Drop for DropGuard<T> {
    #[inline]
    fn drop(&mut self) {
        if const { needs_drop::<T>() } {
            release(&mut self.0, |slot| *slot = None);
        }
    }
}

impl<T> Deref for DropGuard<T> {
    type Target = T;

    #[inline(always)]
    fn deref(&self) -> &T {
        self.0.as_ref().expect(PRESENT)
    }
}

impl<T> DerefMut for DropGuard<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect(PRESENT)
    }
}

impl<T: Hash> Hash for DropGuard<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        T::hash(self, hasher);
    }
}

impl<T: Debug> Debug for DropGuard<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}

impl<T> Drop for GuardedVec<T> {
    fn drop(&mut self) {
        if const { needs_drop::<T>() } {
            release(&mut self.0, |list| {
                while let Some(element) = list.pop() {
                    drop(element);
                }
            });
        }
    }
}

impl<T> Deref for GuardedVec<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> GuardedCache<T> {
    /// Guards a collection.
    pub fn new(value: T) -> Self {
        GuardedCache {
            value: Some(value),
            earlier_panics: PANICS.load(Ordering::Relaxed),
        }
    }
}

impl<T: Default> Default for GuardedCache<T> {
    fn default() -> Self {
        GuardedCache::new(T::default())
    }
}

impl<T> Drop for GuardedCache<T> {
    fn drop(&mut self) {
        if PANICS.load(Ordering::Relaxed) == self.earlier_panics {
            // The panic hook has printed the message.
            let _ = catch_unwind(AssertUnwindSafe(|| self.value = None));
        } else {
            forget(self.value.take());
        }
    }
}

impl<T> Deref for GuardedCache<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value.as_ref().expect(PRESENT)
    }
}

impl<T> DerefMut for GuardedCache<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.value.as_mut().expect(PRESENT)
    }
}
