//! Gives unequal states different fingerprints, even where `Hash` is coarser than `Eq`.
//!
//! The first states are all kept, and compared on every fingerprint hit. Later ones are sampled by fingerprint, so both
//! states of a collision are in the sample or neither is. After a collision, all states are kept.

use std::any::{Any, TypeId};
use std::borrow::Borrow;
use std::collections::hash_map::Entry;
use std::fmt::Debug;
use std::hash::Hash;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{OnceLock, PoisonError, RwLock};

use foldhash::HashMap;

use super::defects::{Defect, has};
use super::drops::{DropGuard, GuardedCache};
use super::fingerprint::{Fingerprint, Hashing};
use super::invalid::refuse;

/// The number of states up to which every fingerprint match is verified by `==`. Beyond it, only a sample is.
pub const SMALL_SPACE: usize = 10_000;
/// The initial sampling interval for `==` checks: one fingerprint in this many.
const FIRST_INTERVAL: u64 = 64;
/// The number of stored states after which the sampling interval doubles.
const SAMPLES: usize = 2048;

/// The part of an error message that says why a collision cannot be resolved.
pub(crate) const SHARED: &str = "Checkpoints and distributed searches cannot resolve that";

/// A table that assigns distinct fingerprints to unequal values, by storing and comparing all or a sample of them.
#[doc(hidden)]
#[derive(Default)]
pub struct Identifier {
    hashing: Hashing,
    is_exact: bool,
    /// Whether a checkpoint or another process relies on the fingerprints. A collision is then an error, because its
    /// resolution depends on the order in which values arrive.
    is_shared: bool,
    /// The sampling mask: a fingerprint is in the sample if it has none of these bits.
    mask: AtomicU64,
    kept: GuardedCache<RwLock<HashMap<Fingerprint, Stored>>>,
    /// The number of values stored so far, including those later dropped from the sample.
    count: AtomicUsize,
    collision: OnceLock<String>,
}

type Stored = DropGuard<Box<dyn StoredValue>>;

trait StoredValue: Any + Debug + Send + Sync {
    fn copy(&self) -> Box<dyn StoredValue>;
}

impl<T: Any + Clone + Debug + Send + Sync> StoredValue for T {
    fn copy(&self) -> Box<dyn StoredValue> {
        Box::new(self.clone())
    }
}

/// A type-erased reference to a value, which can be compared with a stored value or copied into the table.
trait Probe: Debug {
    fn equals(&self, kept: &dyn Any) -> bool;
    fn keep(&self) -> Box<dyn StoredValue>;
}

impl<S: PartialEq + Debug + ToOwned<Owned: StoredValue> + ?Sized> Probe for &S {
    fn equals(&self, kept: &dyn Any) -> bool {
        kept.downcast_ref::<S::Owned>().map(Borrow::borrow) == Some(*self)
    }

    fn keep(&self) -> Box<dyn StoredValue> {
        Box::new(S::to_owned(self))
    }
}

/// The panic payload that restarts a search. After a collision, states outside the sample may have been merged.
pub(super) struct Restart;

impl Identifier {
    pub(crate) fn new(hashing: Hashing, is_exact: bool, is_shared: bool) -> Self {
        Identifier {
            hashing,
            is_exact,
            is_shared,
            ..Identifier::default()
        }
    }

    /// Returns the state's fingerprint. Must be called within [`restarting`], unless the table is exact or shared.
    #[inline(always)]
    pub fn identify<S>(&self, state: &S) -> Fingerprint
    where
        S: Hash + PartialEq + Debug + ToOwned<Owned: Any + Clone + Debug + Send + Sync> + ?Sized,
    {
        self.identify_hashed(self.hashing.fingerprint(state), state)
    }

    /// Returns the state's collision-free fingerprint like [`Identifier::identify`], given its raw hash under
    /// [`Identifier::hashing`].
    #[inline(always)]
    pub(crate) fn identify_hashed<S>(&self, mut fingerprint: Fingerprint, state: &S) -> Fingerprint
    where
        S: PartialEq + Debug + ToOwned<Owned: Any + Clone + Debug + Send + Sync> + ?Sized,
    {
        if has(Defect::MergedStates) {
            fingerprint.low <<= 56;
        } else if fingerprint.low & self.mask.load(Ordering::Relaxed) == 0 {
            return self.resolve(fingerprint, &state);
        }
        fingerprint
    }

    /// Returns a number that uniquely identifies a key and its type. The table must be in exact mode.
    pub fn number<K>(&self, key: &K) -> u64
    where
        K: Hash + PartialEq + Clone + Any + Debug + Send + Sync,
    {
        let fingerprint = self.hashing.fingerprint(&(TypeId::of::<K>(), key));
        self.resolve(fingerprint, &key).low
    }

    /// Empties the sample, before a search with another fingerprint function. A collision is remembered.
    pub fn clear(&self) {
        let mut table = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        table.clear();
        self.count.store(0, Ordering::Relaxed);
        self.mask.store(0, Ordering::Relaxed);
    }

    /// Returns the `Debug` text of the first two unequal values that had the same fingerprint, if any.
    pub fn collision(&self) -> Option<&str> {
        self.collision.get().map(String::as_str)
    }

    pub(super) fn hashing(&self) -> Hashing {
        self.hashing
    }

    /// Returns whether other runs or processes rely on the fingerprints.
    pub(super) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Returns whether all states are compared by equality, and not only a sample.
    pub fn is_exact(&self) -> bool {
        self.is_exact || self.collision().is_some()
    }

    /// Returns the value's unique fingerprint, by probing linearly from `fingerprint` for one that is free or belongs
    /// to an equal value.
    #[cold]
    fn resolve(&self, mut fingerprint: Fingerprint, value: &dyn Probe) -> Fingerprint {
        loop {
            let table = self.kept.read().unwrap_or_else(PoisonError::into_inner);
            while let Some(kept) = table.get(&fingerprint) {
                if value.equals(&***kept) {
                    return fingerprint;
                }
                self.collide(kept, value);
                // The step is odd, so the probe repeats no fingerprint before it has tried them all.
                fingerprint.low = fingerprint.low.wrapping_add(0x9e37_79b9_7f4a_7c15);
            }
            // `insert` needs the write lock. If another thread takes the fingerprint in between, the next round
            // compares with that thread's value.
            drop(table);
            if self.insert(fingerprint, DropGuard::new(value.keep())) {
                return fingerprint;
            }
        }
    }

    /// Stores a value under a fingerprint. Returns false if another thread took the fingerprint first.
    fn insert(&self, fingerprint: Fingerprint, value: Stored) -> bool {
        let mut table = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        let Entry::Vacant(entry) = table.entry(fingerprint) else {
            return false;
        };
        entry.insert(value);
        let count = self.count.fetch_add(1, Ordering::Relaxed) + 1;
        if count > SMALL_SPACE && !self.is_exact() {
            // The mask only gains bits, so a fingerprint that is in the sample has been in it from the start.
            let mask = (FIRST_INTERVAL << ((count - SMALL_SPACE) / SAMPLES)) - 1;
            let earlier = self.mask.swap(mask, Ordering::Relaxed);
            if earlier == 0 {
                // Left in place, the remaining values would keep the allocator from reusing the pages of the others.
                let sample = table.iter().filter(|(it, _)| it.low & mask == 0);
                *table = sample
                    .map(|(it, value)| (*it, DropGuard::new((***value).copy())))
                    .collect();
            } else if earlier != mask {
                table.retain(|it, _| it.low & mask == 0);
            }
        }
        true
    }

    /// Records a collision between two unequal values, and switches from sampling to comparing all values.
    fn collide(&self, one: &dyn Debug, other: &dyn Debug) {
        let both = self
            .collision
            .get_or_init(|| format!("  {one:?}\n  {other:?}"));
        if self.is_shared {
            refuse_collision(both);
        }
        // Without a mask, every state so far was compared and none was merged, so the search can go on.
        if self.mask.swap(0, Ordering::Relaxed) != 0 {
            // Unlike `panic!`, this does not run the panic hook, so it prints nothing.
            resume_unwind(Box::new(Restart));
        }
    }
}

/// Aborts the search with an error about a fingerprint collision, which a checkpoint or a distributed search cannot
/// resolve. `both` is the text of the two values.
pub(super) fn refuse_collision(both: &str) -> ! {
    refuse(format_args!(
        "two unequal values have one fingerprint:\n{both}\n{SHARED}: make `Hash` cover all that `==` compares or, if \
         it does, change the fingerprint seed"
    ))
}

/// Runs `search`, and runs it again after a [`Restart`].
pub fn restarting<T>(search: impl Fn() -> T) -> T {
    loop {
        match catch_unwind(AssertUnwindSafe(&search)) {
            Ok(result) => return result,
            Err(panic) if panic.is::<Restart>() => {}
            Err(panic) => resume_unwind(panic),
        }
    }
}
