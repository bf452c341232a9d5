//! `PnCounters` and its handle.

use std::hint::black_box;

use concord_cases::{KEYS, keys, sample, sample_each};
use concord_counter::{Generation, PnCounters};

fn main() {
    concord_cases::main(&[
        ("counter/plain/increment", increment),
        ("counter/plain/handle", increment_by_handle),
        ("counter/plain/read", read),
        ("counter/plain/merge", merge),
    ]);
}

const SMALL: &str = "the totals are small";

/// Returns a replica that has counted each key once.
fn replica(node: &str) -> PnCounters {
    let mut counters = PnCounters::new(node, Generation([1; 16]));
    for key in keys() {
        counters.increment(&key, 1).expect(SMALL);
    }
    counters
}

fn increment() {
    let mut counters = replica("a");
    sample_each(&keys(), 50, |key| counters.increment(key, 1).expect(SMALL));
}

fn increment_by_handle() {
    let mut counters = replica("a");
    let mut handle = counters.handle(&keys()[0]);
    sample_each(&[1; 1_000], 100, |amount| {
        let counters = black_box(&mut counters);
        handle.increment(counters, *amount).expect(SMALL)
    });
}

fn read() {
    let counters = replica("a");
    sample_each(&keys(), 50, |key| counters.value(key));
}

/// Merges deltas that raise every key, and counts each entry as an operation.
fn merge() {
    const DELTAS: usize = 5;
    let keys = keys();
    let mut ours = replica("a");
    let mut theirs = replica("b");
    let mut next_delta = || {
        for key in &keys {
            theirs.increment(key, 1).expect(SMALL);
        }
        theirs.take_changes()
    };
    sample(
        DELTAS * KEYS,
        || [(); DELTAS].map(|()| next_delta()),
        |deltas| deltas.iter().for_each(|delta| ours.merge(delta)),
    );
}
