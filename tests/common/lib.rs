//! Helpers shared by the integration tests.

pub mod alterations;
pub mod damage;
pub mod decoders;
pub mod members;
pub mod notation;
pub mod process;
pub mod proxy;
pub mod resp;
pub mod served;

use std::fmt::Debug;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use proptest::test_runner::{Config, FileFailurePersistence, RngSeed};

pub use fuzzer::{full, seed, sized, soak};

/// Returns a proptest configuration with `count` cases from [`seed`] in the full suite. The default suite has a tenth
/// of them, and a soak a hundred times as many.
pub fn cases(count: u32) -> Config {
    Config {
        cases: sized(count.div_ceil(10), count, 100 * count),
        failure_persistence: Some(Box::new(FileFailurePersistence::WithSource("regressions"))),
        rng_seed: RngSeed::Fixed(seed()),
        ..Config::default()
    }
}

/// Asserts that each value equals its clone, and differs from every other one by both `==` and `Hash`.
///
/// A search misses states that `==` confuses, and a checkpoint refuses states that `Hash` confuses.
#[track_caller]
pub fn assert_distinct<T: Clone + Eq + Hash + Debug>(values: &[T]) {
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let clones = values.to_vec();
    for (i, one) in values.iter().enumerate() {
        for (j, other) in clones.iter().enumerate() {
            let found = [one == other, hasher.hash_one(one) == hasher.hash_one(other)];
            assert_eq!(found, [i == j; 2], "{one:?}\n{other:?}");
        }
    }
}
