//! Helpers shared by the integration tests.

pub mod alterations;
pub mod damage;
pub mod decoders;
pub mod formats;
pub mod members;
pub mod notation;
pub mod process;
pub mod proxy;
pub mod resp;
pub mod saved;
pub mod served;

use std::fmt::Debug;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use proptest::test_runner::{Config, FileFailurePersistence, RngSeed};
use quickcheck::{Arbitrary, Gen, QuickCheck};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use fuzzer::{seed, sized};

/// Returns a proptest configuration with `count` cases from [`seed`] in the full suite. The default suite has a tenth
/// of them.
pub fn cases(count: u32) -> Config {
    Config {
        cases: sized(count.div_ceil(10), count),
        failure_persistence: Some(Box::new(FileFailurePersistence::WithSource("regressions"))),
        rng_seed: RngSeed::Fixed(seed()),
        ..Config::default()
    }
}

/// Tests a law with quickcheck, on values from [`seed`].
pub fn check_law<T: Arbitrary + Debug>(law: fn(T) -> bool) {
    println!("CONCORD_SEED={}", seed());
    let values = Gen::from_size_and_seed(30, seed());
    let tests = cases(300).cases.into();
    let mut checker = QuickCheck::new().rng(values).tests(tests).max_tests(tests);
    checker.quickcheck(law);
}

/// Returns `value` after a round trip through JSON, which must change neither `==`, nor `Hash`, nor `Debug`.
#[track_caller]
pub fn assert_round_trip<T: Serialize + DeserializeOwned + Eq + Hash + Debug>(value: &T) -> T {
    let stored = serde_json::to_string(value).expect("it serializes");
    let decoded: T = serde_json::from_str(&stored).expect("its own form is valid");
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    let forms = |it: &T| (hasher.hash_one(it), format!("{it:?}"));
    assert_eq!(&decoded, value);
    assert_eq!(forms(&decoded), forms(value));
    decoded
}

/// Asserts that each edit makes the JSON of `value` invalid. An edit is a text, its replacement, and a part of the error.
#[track_caller]
pub fn assert_refused<T: Serialize + DeserializeOwned + Debug>(value: &T, edits: &[[&str; 3]]) {
    let stored = serde_json::to_string(value).expect("it serializes");
    for [old, new, reason] in edits {
        let edited = stored.replacen(old, new, 1);
        let error = serde_json::from_str::<T>(&edited).expect_err(&edited);
        assert!(error.to_string().contains(reason), "{edited}: {error}");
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
