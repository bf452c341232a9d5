//! Gives unequal states different fingerprints, even where `Hash` is coarser than `Eq`.
//!
//! States are kept up to a [`Quota`], and compared on every fingerprint hit. Later ones are sampled by fingerprint, so
//! both states of a collision are in the sample or neither is. Beyond the quota, a search also compares a successor
//! with its parent if their fingerprints match, because a step that changes only an unhashed field looks like that.
//!
//! A sample misses most collisions, so a user's `Hash` must also pass the [test against `Debug`](crate::evidence).
//! After a collision or a failed test, all states are kept.

use std::any::{Any, TypeId};
use std::borrow::Borrow;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fmt::Debug;
use std::hash::Hash;
use std::mem::needs_drop;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use foldhash::fast::FixedState;

use super::assurance::HashTrust;
use super::defects::{Defect, has};
use super::evidence::{Evidence, Examined};
use super::fingerprint::{Fingerprint, Hashing};
use super::invalid::refuse;
use super::size::heap_bytes;

/// The number of states up to which a search tests its assumptions on every state. Beyond it, it tests a sample.
pub const SMALL_SPACE: usize = 10_000;
/// The default quota for the states of a user's model, in bytes.
const BUDGET: usize = 64 << 20;
/// The divisor of a memory limit that gives the largest quota. A search on disk leaves at least that much headroom.
const MEMORY_SHARE: usize = 8;
/// The bytes that a kept value takes besides its own: a slot in a table that is about half full, and an allocation.
const ENTRY_BYTES: usize = 80;
/// The initial sampling interval for `==` checks: one fingerprint in this many.
const FIRST_INTERVAL: u64 = 64;
/// The number of times that the sampling interval doubles while another quota of values is stored.
const DOUBLINGS_PER_QUOTA: usize = 5;
/// The number of doublings after which no search is large enough to add to the sample.
const MAX_DOUBLINGS: usize = 32;
/// The number of separately locked parts of the table, so that threads rarely wait for each other.
const SHARDS: usize = 32;
/// One kept state in this many is compared with its `Debug` text, even if its shape is known.
const EXAMINATION_INTERVAL: usize = 8;
/// The maximum number of such examinations in each shard when the quota is spent. Later ones follow the sample.
const EXAMINATIONS_PER_SHARD: usize = 8;

/// The part of an error message that says why a collision cannot be resolved.
pub(crate) const SHARED: &str = "Checkpoints and distributed searches cannot resolve that";

/// The amount of values that an [`Identifier`] keeps before it begins to sample them.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Quota {
    /// There is no limit.
    #[default]
    All,
    /// This many values. A few suffice if concord's own code hashes them, so that they collide only by chance.
    Values(usize),
    /// States up to this estimated size. Their `Hash` is a user's, so only one that passes its test is trusted beyond.
    Bytes(usize),
    /// States up to this estimated size, beyond which their `Hash` is trusted without a test. This is the quota of the
    /// built-in models, which `.ci/run exact` searches exactly, and of tables outside a search.
    Untested(usize),
    /// No states, and no sample either, because their `Hash` is declared to be their identity.
    Nothing,
}

/// Returns the bytes of whole states that a search keeps, if it may use `memory` bytes.
pub(crate) fn budget(memory: Option<usize>) -> usize {
    memory.map_or(BUDGET, |memory| BUDGET.min(memory / MEMORY_SHARE))
}

/// A table that assigns distinct fingerprints to unequal values, by storing and comparing all or a sample of them.
#[derive(Default)]
pub struct Identifier {
    hashing: Hashing,
    quota: Quota,
    /// Whether a checkpoint or another process relies on the fingerprints. A collision is then an error, because its
    /// resolution depends on the order in which values arrive.
    is_shared: bool,
    /// The sampling mask: a fingerprint is in the sample if it has none of these bits.
    mask: AtomicU64,
    /// Held while the mask changes, so that no thread begins to sample after another has found a collision.
    mask_lock: Mutex<()>,
    /// Whether the table is bypassed; see [`Identifier::pause`].
    is_paused: AtomicBool,
    /// Allocated on first use, because most descriptions of a model identify nothing.
    table: OnceLock<Box<Table>>,
    collision: OnceLock<String>,
    evidence: OnceLock<Evidence>,
    /// Held while the kept states are examined, so that no thread begins to sample before the result is known.
    examination_lock: Mutex<()>,
    /// The reason why the states' `Hash` has failed its test.
    doubt: OnceLock<String>,
}

#[derive(Default)]
struct Table {
    shards: [Shard; SHARDS],
    /// The part of the quota that the values stored so far have used, including those later dropped from the sample.
    spent: AtomicUsize,
}

/// A part of the table, on its own cache lines. Its fixed seed makes each run examine the same states.
#[derive(Default)]
#[repr(align(128))]
struct Shard(Mutex<HashMap<Fingerprint, Stored, FixedState>>);

type Stored = Arc<dyn StoredValue>;

pub(crate) trait StoredValue: Any + Examined + Send + Sync {
    fn copy(&self) -> Stored;

    fn has_new_shape(&self, evidence: &Evidence) -> bool;
}

impl<T: Any + Clone + Debug + Hash + Send + Sync> StoredValue for T {
    fn copy(&self) -> Stored {
        Arc::new(self.clone())
    }

    fn has_new_shape(&self, evidence: &Evidence) -> bool {
        evidence.has_new_shape(self)
    }
}

/// A type-erased reference to a value, which can be compared with a stored value or put into the table.
pub(crate) trait Probe: Examined {
    fn equals(&self, kept: &dyn Any) -> bool;

    fn keep(&self) -> Stored;

    /// Estimates the size of the kept value.
    fn bytes(&self) -> usize;
}

impl<S: Hash + PartialEq + Debug + ToOwned<Owned: StoredValue> + ?Sized> Probe for &S {
    fn equals(&self, kept: &dyn Any) -> bool {
        kept.downcast_ref::<S::Owned>().map(Borrow::borrow) == Some(*self)
    }

    fn keep(&self) -> Stored {
        Arc::new(S::to_owned(self))
    }

    fn bytes(&self) -> usize {
        if const { needs_drop::<S::Owned>() } {
            size_of::<S::Owned>() + heap_bytes::<S>(self)
        } else {
            size_of::<S::Owned>()
        }
    }
}

/// The table shares such a value with the search, instead of copying it.
impl<S: Hash + PartialEq + Clone + StoredValue> Probe for Arc<S> {
    fn equals(&self, kept: &dyn Any) -> bool {
        Probe::equals(&&**self, kept)
    }

    fn keep(&self) -> Stored {
        Arc::<S>::clone(self)
    }

    fn bytes(&self) -> usize {
        Probe::bytes(&&**self)
    }
}

/// The panic payload that restarts a search. After a collision, states outside the sample may have been merged.
pub(super) struct Restart;

impl Identifier {
    pub(crate) fn new(hashing: Hashing, quota: Quota, is_shared: bool) -> Self {
        let identifier = Identifier {
            hashing,
            quota,
            is_shared,
            ..Identifier::default()
        };
        // No single run or process need spend its quota, although the whole search exceeds it.
        if is_shared && matches!(quota, Quota::Bytes(_)) {
            identifier.evidence.get_or_init(Evidence::default);
        }
        identifier.clear();
        identifier
    }

    /// Returns the state's fingerprint. Must be called within [`restarting`], unless the table is exact or shared.
    #[inline(always)]
    pub fn identify<S>(&self, state: &S) -> Fingerprint
    where
        S: Any + Clone + Debug + Hash + PartialEq + Send + Sync,
    {
        self.identify_hashed(self.hashing.fingerprint(state), &state)
    }

    /// Returns the state's collision-free fingerprint like [`Identifier::identify`], given its raw hash under
    /// [`Identifier::hashing`].
    #[inline(always)]
    pub(crate) fn identify_hashed(
        &self,
        mut fingerprint: Fingerprint,
        state: &dyn Probe,
    ) -> Fingerprint {
        if has(Defect::MergedStates) {
            fingerprint.low <<= 56;
        } else if self.compares(fingerprint) {
            return self.resolve(fingerprint, state);
        }
        fingerprint
    }

    /// Returns whether a value with this raw hash is compared by `==`. Otherwise, the hash is its fingerprint.
    #[inline(always)]
    pub(crate) fn compares(&self, fingerprint: Fingerprint) -> bool {
        fingerprint.low & self.mask.load(Ordering::Relaxed) == 0 || has(Defect::MergedStates)
    }

    /// Tests the `Hash` of a new state if it has a new shape. A search must call this for each state that it finds.
    #[inline(always)]
    pub(crate) fn observe<S: Debug + Hash>(&self, state: &S) {
        if let Some(evidence) = self.evidence.get()
            && (self.is_sampling() || self.is_shared)
            && evidence.has_new_shape(state)
        {
            self.examine(evidence, state);
        }
    }

    /// Returns whether a search must [compare](Identifier::compare) a successor that it has just identified with its
    /// parent, if their fingerprints match.
    #[inline(always)]
    pub(crate) fn needs_parents(&self) -> bool {
        matches!(self.quota, Quota::Bytes(_) | Quota::Untested(_)) && self.is_sampling()
    }

    /// Compares two states that have one fingerprint, and handles their collision if they are unequal.
    pub(crate) fn compare<S: PartialEq + Debug>(&self, one: &S, other: &S) {
        if one != other {
            self.collide(one, other);
        }
    }

    /// Returns a number that uniquely identifies a key and its type. The table must be in exact mode.
    pub fn number<K>(&self, key: &K) -> u64
    where
        K: Hash + PartialEq + Clone + Any + Debug + Send + Sync,
    {
        let fingerprint = self.hashing.fingerprint(&(TypeId::of::<K>(), key));
        self.resolve(fingerprint, &key).low
    }

    /// Empties the table and renews its quota, before another search. A collision or a doubt is remembered.
    pub fn clear(&self) {
        if let Some(table) = self.table.get() {
            for shard in &table.shards {
                *lock(&shard.0) = HashMap::default();
            }
            table.spent.store(0, Ordering::Relaxed);
        }
        let mask = if self.quota == Quota::Nothing { !0 } else { 0 };
        self.mask.store(mask, Ordering::Relaxed);
        self.pause(false);
    }

    /// Bypasses the table or uses it again, unless it is exact. A side search on which no pass relies must not spend
    /// the quota, because its extent depends on the threads.
    pub(crate) fn pause(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Relaxed);
    }

    /// Returns the `Debug` text of the first two unequal values that had the same fingerprint, if any.
    pub fn collision(&self) -> Option<&str> {
        self.collision.get().map(String::as_str)
    }

    /// Returns why the states' `Hash` is not trusted, if it has failed its test.
    pub fn doubt(&self) -> Option<&str> {
        self.doubt.get().map(String::as_str)
    }

    /// Stops trusting the states' `Hash`. If any state may have been merged, the search restarts. One whose
    /// fingerprints are shared cannot, so its caller must compare all states afterwards.
    #[cold]
    pub fn distrust(&self, why: String) {
        self.doubt.get_or_init(|| why);
        if !self.is_shared {
            self.stop_sampling();
        }
    }

    /// Returns why a search relies on the states' `Hash`, or refuses to. Within the quota, the question does not arise.
    pub(crate) fn trust(&self) -> Option<HashTrust> {
        match self.quota {
            _ if self.doubt().is_some() => Some(HashTrust::Doubted),
            _ if !self.is_sampling() => None,
            Quota::Bytes(_) => Some(HashTrust::Tested),
            Quota::Untested(_) | Quota::Nothing => Some(HashTrust::Declared),
            Quota::All | Quota::Values(_) => None,
        }
    }

    pub(super) fn hashing(&self) -> Hashing {
        self.hashing
    }

    /// Returns whether other runs or processes rely on the fingerprints.
    pub(super) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Returns whether all states are compared by equality, however many there are.
    pub fn is_exact(&self) -> bool {
        self.quota == Quota::All
            || self.collision().is_some()
            || self.doubt().is_some() && !self.is_sampling()
    }

    /// Returns whether the values have exceeded the quota, so that only a sample of them is compared.
    #[inline(always)]
    pub fn is_sampling(&self) -> bool {
        self.mask.load(Ordering::Relaxed) != 0
    }

    /// Returns whether the table has identified any state by the model's own `Hash`.
    pub fn has_users_states(&self) -> bool {
        matches!(self.quota, Quota::Bytes(_) | Quota::Untested(_)) && self.table.get().is_some()
    }

    /// Returns the value's unique fingerprint, by probing linearly from `fingerprint` for one that is free or belongs
    /// to an equal value.
    #[inline(never)]
    fn resolve(&self, mut fingerprint: Fingerprint, value: &dyn Probe) -> Fingerprint {
        let is_paused = self.is_paused.load(Ordering::Relaxed) && !self.is_exact();
        if is_paused || self.quota == Quota::Nothing {
            return fingerprint;
        }
        let table = self.table.get_or_init(Box::default);
        loop {
            // The mask tests the lower bits.
            let mut shard = lock(&table.shards[(fingerprint.low >> 48) as usize % SHARDS].0);
            match shard.entry(fingerprint) {
                Entry::Occupied(kept) if value.equals(&**kept.get()) => return fingerprint,
                Entry::Occupied(kept) => self.collide(kept.get(), value),
                Entry::Vacant(entry) => {
                    entry.insert(value.keep());
                    break;
                }
            }
            // The step is odd, so the probe repeats no fingerprint before it has tried them all.
            fingerprint.low = fingerprint.low.wrapping_add(0x9e37_79b9_7f4a_7c15);
        }
        // These bits select neither the sample nor the shard.
        if let Some(evidence) = self.evidence.get()
            && self.is_sampling()
            && ((fingerprint.low >> 56) as usize).is_multiple_of(EXAMINATION_INTERVAL)
        {
            self.examine(evidence, value);
        }
        self.charge(table, value);
        fingerprint
    }

    /// Counts a new value against the quota, and narrows the sample if that is spent.
    fn charge(&self, table: &Table, value: &dyn Probe) {
        let (cost, quota) = match self.quota {
            Quota::All | Quota::Nothing => return,
            _ if self.is_exact() => return,
            Quota::Values(quota) if self.is_sampling() => ((quota / SMALL_SPACE).max(1), quota),
            Quota::Values(quota) => (1, quota),
            // Even a sample of tiny states stays small enough for the CPU's cache.
            Quota::Bytes(quota) | Quota::Untested(quota) if self.is_sampling() => {
                (value.bytes().max(quota / SMALL_SPACE), quota)
            }
            Quota::Bytes(quota) | Quota::Untested(quota) => (ENTRY_BYTES + value.bytes(), quota),
        };
        let spent = table.spent.fetch_add(cost, Ordering::Relaxed) + cost;
        if spent <= quota {
            return;
        }
        let _guard = lock(&self.examination_lock);
        if matches!(self.quota, Quota::Bytes(_))
            && !self.is_sampling()
            && !self.is_exact()
            && let Err(why) = self.examine_kept(table)
        {
            return self.distrust(why);
        }
        let doublings = (spent - quota) / (quota / DOUBLINGS_PER_QUOTA).max(1);
        self.narrow(table, (FIRST_INTERVAL << doublings.min(MAX_DOUBLINGS)) - 1);
    }

    /// Tests the `Hash` on the states that fill the quota. A smaller search never pays for the test.
    fn examine_kept(&self, table: &Table) -> Result<(), String> {
        let evidence = self.evidence.get_or_init(Evidence::default);
        for shard in &table.shards {
            for (index, state) in lock(&shard.0).values().enumerate() {
                let is_due = index.is_multiple_of(EXAMINATION_INTERVAL)
                    && index / EXAMINATION_INTERVAL < EXAMINATIONS_PER_SHARD;
                if (**state).has_new_shape(evidence) || is_due {
                    evidence.examine(&**state)?;
                }
            }
        }
        Ok(())
    }

    #[cold]
    fn examine(&self, evidence: &Evidence, state: &dyn Examined) {
        if self.doubt().is_none()
            && let Err(why) = evidence.examine(state)
        {
            self.distrust(why);
        }
    }

    /// Adds bits to the mask, and drops the values that are then outside the sample.
    fn narrow(&self, table: &Table, mask: u64) {
        let guard = lock(&self.mask_lock);
        if self.is_exact() {
            return;
        }
        // The mask only gains bits, so a fingerprint that is in the sample has been in it from the start.
        let earlier = self.mask.fetch_or(mask, Ordering::Relaxed);
        // A thread that finds a collision holds a shard while it waits for this lock.
        drop(guard);
        if earlier >= mask {
            return;
        }
        for shard in &table.shards {
            let mut shard = lock(&shard.0);
            if earlier == 0 {
                // Left in place, the remaining values would keep the allocator from reusing the pages of the others.
                let sample = shard.iter().filter(|(it, _)| it.low & mask == 0);
                *shard = sample.map(|(it, value)| (*it, (**value).copy())).collect();
            } else {
                shard.retain(|it, _| it.low & mask == 0);
            }
        }
    }

    /// Records a collision between two unequal values, and switches from sampling to comparing all values.
    #[cold]
    pub(crate) fn collide(&self, one: &dyn Debug, other: &dyn Debug) {
        let both = self
            .collision
            .get_or_init(|| format!("  {one:?}\n  {other:?}"));
        if self.is_shared {
            refuse_collision(both);
        }
        self.stop_sampling();
    }

    fn stop_sampling(&self) {
        let _guard = lock(&self.mask_lock);
        // Without a mask, every state so far was compared and none was merged, so the search can go on.
        if self.mask.swap(0, Ordering::Relaxed) != 0 {
            // Unlike `panic!`, this does not run the panic hook, so it prints nothing.
            resume_unwind(Box::new(Restart));
        }
    }
}

/// Locks a mutex, although a restart or a panic of the model has unwound through it.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Aborts the search with an error about a fingerprint collision, which a checkpoint or a distributed search cannot
/// resolve. `both` is the text of the two values.
pub(super) fn refuse_collision(both: &str) -> ! {
    refuse(format_args!(
        "two unequal values have one fingerprint:\n{both}\n{SHARED}: make `Hash` cover all that `==` compares or, if \
         it does, change the fingerprint seed"
    ))
}

/// Runs `search`, or returns `None` if it ends with a [`Restart`].
pub fn catch_restart<T>(search: impl FnOnce() -> T) -> Option<T> {
    match catch_unwind(AssertUnwindSafe(search)) {
        Ok(result) => Some(result),
        Err(panic) if panic.is::<Restart>() => None,
        Err(panic) => resume_unwind(panic),
    }
}

/// Runs `search`, and runs it again after a [`Restart`].
pub fn restarting<T>(search: impl Fn() -> T) -> T {
    loop {
        if let Some(result) = catch_restart(&search) {
            return result;
        }
    }
}
