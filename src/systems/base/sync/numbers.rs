//! Atomic numbers with fixed orderings. The loom tests compile this file over their own atomics, so they test these
//! very orderings.

use super::atomic::{self, AtomicU64, Ordering};

/// A wrapping atomic number whose accesses are all sequentially consistent. On x86-64 that costs additions and loads
/// nothing extra.
#[derive(Debug, Default)]
pub struct SeqCstU64(pub(super) AtomicU64);

impl SeqCstU64 {
    /// Returns the current value.
    #[inline]
    pub fn load(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }

    /// Adds 1.
    #[inline]
    pub fn add_one(&self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }

    /// Adds 1, and returns the new value.
    #[inline]
    pub fn increment(&self) -> u64 {
        self.0.fetch_add(1, Ordering::SeqCst).wrapping_add(1)
    }

    /// Sets the value. Only one thread at a time may call this.
    #[inline]
    pub fn store(&self, value: u64) {
        self.0.store(value, Ordering::SeqCst);
    }
}

/// A wrapping atomic number with a single writer, so that an addition needs no locked instruction. Loads are
/// sequentially consistent with [`SeqCstU64`]; an addition enters that order when its thread passes a [`fence`].
#[derive(Debug, Default)]
pub struct SingleWriterU64(AtomicU64);

impl SingleWriterU64 {
    /// Returns the current value.
    #[inline]
    pub fn load(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }

    /// Adds 1. Only one thread at a time may call this: concurrent additions can be lost, and panic in interleaving
    /// tests.
    #[inline]
    pub fn add_one(&self) {
        let sum = self.0.load(Ordering::Relaxed).wrapping_add(1);
        self.0.store(sum, Ordering::Release);
    }
}

/// A wrapping atomic number with acquire loads and release writes. Any stronger ordering needs a [`fence`].
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    /// Returns the current value.
    #[inline]
    pub fn load(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }

    /// Adds `number`, and returns the new value.
    #[inline]
    pub fn add(&self, number: u64) -> u64 {
        let before = self.0.fetch_add(number, Ordering::AcqRel);
        before.wrapping_add(number)
    }

    /// Like [`Self::add`], but several times faster, for a single writer: a load and a store. Concurrent additions can
    /// be lost, and panic in interleaving tests.
    #[inline]
    pub fn add_alone(&self, number: u64) -> u64 {
        let sum = self.0.load(Ordering::Relaxed).wrapping_add(number);
        self.0.store(sum, Ordering::Release);
        sum
    }
}

/// Issues a sequentially consistent fence. If two threads each change a [`Count`], call this and load the other's
/// count, at least one sees the other's change.
#[inline]
pub fn fence() {
    atomic::fence(Ordering::SeqCst);
}
