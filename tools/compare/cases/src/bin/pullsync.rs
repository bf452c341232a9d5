//! The work for each received chunk: recording its position, and checking its hashes.

use std::hint::black_box;

use concord_cases::{sample, sample_each, scattered};
use concord_pullsync::IntervalSet;
use concord_pullsync::chunk::{self, Kind};

fn main() {
    concord_cases::main(&[
        ("pullsync/addition", add_ranges),
        ("pullsync/validation", validate),
    ]);
}

/// Builds interval sets from ranges that often touch each other.
fn add_ranges() {
    const RANGES: u64 = 1_000;
    const SETS: usize = 10;
    let range = |number| {
        let from = scattered(number) % (16 * RANGES) + 1;
        (from, from + number % 16)
    };
    let ranges: Vec<(u64, u64)> = (0..RANGES).map(range).collect();
    let fill = |mut set: IntervalSet| {
        for (from, to) in black_box(&ranges) {
            set.add(*from, *to).expect("it is not inverted");
        }
        black_box(set);
    };
    sample(
        SETS * ranges.len(),
        || [1; SETS].map(IntervalSet::new),
        |sets| sets.into_iter().for_each(fill),
    );
}

fn validate() {
    let chunk = chunk::new(&[7; 4096]).expect("a payload");
    sample_each(&[chunk], 10, |(address, data)| {
        assert_eq!(chunk::kind(&address.0, data), Kind::Cac);
    });
}
