//! The baselines: foldhash maps of `crdt-kit` and `crdts` counters. Their writers are integers, and they sort nothing.

use crdt_kit::Crdt as _;
use crdts::{CmRDT as _, CvRDT as _};
use foldhash::HashMap;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(crate) type Kit = crdt_kit::PNCounter;
pub(crate) type Crdts = crdts::PNCounter<u64>;

/// One counter of a library.
pub(crate) trait Counter: Clone + Eq + Serialize + DeserializeOwned + 'static {
    const NAME: &str;
    /// The least that the library can send after a writer's increments.
    type Change: Serialize + DeserializeOwned;

    fn empty(writer: u64) -> Self;
    fn add(&mut self, writer: u64);
    fn subtract(&mut self, writer: u64);
    fn get(&self) -> i64;
    fn join(&mut self, other: &Self);
    fn change(&self, writer: u64) -> Self::Change;
    fn receive(&mut self, change: &Self::Change);
}

impl Counter for Kit {
    const NAME: &str = "map of crdt-kit 0.5.1";
    type Change = Self;

    fn empty(writer: u64) -> Self {
        Self::new(writer)
    }

    fn add(&mut self, _: u64) {
        self.increment();
    }

    fn subtract(&mut self, _: u64) {
        self.decrement();
    }

    fn get(&self) -> i64 {
        self.value()
    }

    fn join(&mut self, other: &Self) {
        self.merge(other);
    }

    fn change(&self, _: u64) -> Self {
        self.clone()
    }

    fn receive(&mut self, change: &Self) {
        self.merge(change);
    }
}

impl Counter for Crdts {
    const NAME: &str = "map of crdts 7.3.2";
    type Change = crdts::pncounter::Op<u64>;

    fn empty(_: u64) -> Self {
        Self::new()
    }

    fn add(&mut self, writer: u64) {
        self.apply(self.inc(writer));
    }

    fn subtract(&mut self, writer: u64) {
        self.apply(self.dec(writer));
    }

    fn get(&self) -> i64 {
        self.read().try_into().expect("it is small")
    }

    fn join(&mut self, other: &Self) {
        self.merge(other.clone());
    }

    fn change(&self, writer: u64) -> Self::Change {
        self.inc_many(writer, 0)
    }

    fn receive(&mut self, change: &Self::Change) {
        self.apply(change.clone());
    }
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Map<C> {
    pub(crate) counters: HashMap<String, C>,
    pub(crate) writer: u64,
}

impl<C: Counter> Map<C> {
    pub(crate) fn new(writer: u64) -> Self {
        let counters = HashMap::default();
        Self { counters, writer }
    }

    /// Changes a counter, which may be new, after one search if it is not.
    #[inline(always)]
    pub(crate) fn update<R>(&mut self, key: &str, change: impl FnOnce(&mut C, u64) -> R) -> R {
        if let Some(counter) = self.counters.get_mut(key) {
            return change(counter, self.writer);
        }
        let new = self.counters.entry(key.into());
        change(new.or_insert(C::empty(self.writer)), self.writer)
    }

    #[inline(always)]
    pub(crate) fn value(&self, key: &str) -> i64 {
        self.counters.get(key).map_or(0, C::get)
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (key, theirs) in &other.counters {
            self.update(key, |ours, _| ours.join(theirs));
        }
    }
}

/// A map that lists its changed keys, each once.
pub(crate) struct Tracked<C> {
    counters: HashMap<String, (C, bool)>,
    changed: Vec<String>,
}

impl<C: Counter> Tracked<C> {
    pub(crate) fn new(map: &Map<C>) -> Self {
        let unchanged = |(key, counter): (&String, &C)| (key.clone(), (counter.clone(), false));
        Self {
            counters: map.counters.iter().map(unchanged).collect(),
            changed: Vec::new(),
        }
    }

    pub(crate) fn update(&mut self, key: &str, change: impl FnOnce(&mut C)) {
        let (counter, is_changed) = self.counters.get_mut(key).expect("the key is known");
        change(counter);
        if !std::mem::replace(is_changed, true) {
            self.changed.push(key.into());
        }
    }

    /// Returns the changes, all of which are by `writer`.
    pub(crate) fn take(&mut self, writer: u64) -> Vec<(String, C::Change)> {
        let changes = self.changed.drain(..).map(|key| {
            let (counter, is_changed) = self.counters.get_mut(&key).expect("the key is known");
            *is_changed = false;
            (key, counter.change(writer))
        });
        changes.collect()
    }
}
