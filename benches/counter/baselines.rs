//! The counters that concord's are compared with.
//!
//! A hash map of `crdt-kit` counters is the fastest peer. Unlike those of `crdts`, they need one search for an increment,
//! and no big integer for a read. It does less than concord: its actors are integers, its memory is unbounded, and it has
//! no log. Each counter has at most two actors, which is its best case, because a read adds up all actors.

use std::hint::black_box;
use std::sync::Mutex;
use std::time::Duration;

use crdt_kit::{Crdt as _, PNCounter};
use foldhash::HashMap;
use support::rounds::timed;

use super::workload::Counters;

/// The limit: one number for each key, which replicates nothing.
#[derive(Default)]
pub(crate) struct BareMap(HashMap<String, u64>);

impl Counters for BareMap {
    fn increment(&mut self, key: &str) {
        match self.0.get_mut(key) {
            Some(count) => *count += 1,
            None => drop(self.0.insert(key.to_owned(), 1)),
        }
    }

    fn value(&mut self, key: &str) -> u64 {
        self.0[key]
    }

    fn merge(&mut self, keys: &[String], _: u64) -> Duration {
        timed(|| keys.iter().for_each(|key| self.increment(key)))
    }
}

/// A hash map of `crdt-kit` counters. If `RETURNS_VALUE` is set, an increment computes the new value, as `INCR` does.
#[derive(Default)]
pub(crate) struct CounterMap<const RETURNS_VALUE: bool>(pub(crate) HashMap<String, PNCounter>);

fn counter(actor: u64, total: u64) -> PNCounter {
    let mut counter = PNCounter::new(actor);
    (0..total).for_each(|_| counter.increment());
    counter
}

impl<const RETURNS_VALUE: bool> Counters for CounterMap<RETURNS_VALUE> {
    fn increment(&mut self, key: &str) {
        let Some(known) = self.0.get_mut(key) else {
            self.0.insert(key.to_owned(), counter(0, 1));
            return;
        };
        known.increment();
        if RETURNS_VALUE {
            black_box(known.value());
        }
    }

    fn value(&mut self, key: &str) -> u64 {
        self.0[key].value() as u64
    }

    fn merge(&mut self, keys: &[String], total: u64) -> Duration {
        let theirs = counter(1, total);
        let message = Vec::from_iter(keys.iter().map(|key| (key.clone(), theirs.clone())));
        timed(|| {
            for (key, theirs) in &message {
                self.0.get_mut(key).expect("it exists").merge(theirs);
            }
        })
    }
}

/// Like [`CounterMap`], but a commit returns a copy of each changed counter, which is the least that a log or a peer needs.
#[derive(Default)]
pub(crate) struct TrackedMap {
    counters: CounterMap<true>,
    /// The keys of a batch are distinct, so the list needs no search.
    changed: Vec<String>,
}

impl Counters for TrackedMap {
    fn increment(&mut self, key: &str) {
        self.counters.increment(key);
        self.changed.push(key.to_owned());
    }

    fn value(&mut self, key: &str) -> u64 {
        self.counters.value(key)
    }

    fn commit(&mut self) {
        let changes = self
            .changed
            .drain(..)
            .map(|key| (self.counters.0[&key].clone(), key));
        black_box(Vec::from_iter(changes));
    }
}

/// Counters that threads could share. Each request takes the lock, as each message does.
#[derive(Default)]
pub(crate) struct Locked<C>(pub(crate) Mutex<C>);

pub(crate) const NO_PANIC: &str = "no one panics under the lock";

impl<C: Counters> Counters for Locked<C> {
    fn increment(&mut self, key: &str) {
        self.0.lock().expect(NO_PANIC).increment(key);
    }

    fn value(&mut self, key: &str) -> u64 {
        self.0.lock().expect(NO_PANIC).value(key)
    }

    fn commit(&mut self) {
        self.0.lock().expect(NO_PANIC).commit();
    }

    fn merge(&mut self, keys: &[String], total: u64) -> Duration {
        self.0.lock().expect(NO_PANIC).merge(keys, total)
    }
}
