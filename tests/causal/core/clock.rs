//! Compares vector clocks with their entrywise definition, also at the lengths that use SIMD.

use std::cmp::Ordering;

use concord_causal::Clock;
use proptest::prelude::*;

/// Generates the entries of two clocks. Few entries differ, because long random clocks are rarely comparable.
fn entry_pairs() -> impl Strategy<Value = Vec<(u64, u64)>> {
    let equal = any::<u64>().prop_map(|entry| (entry, entry));
    prop::collection::vec(prop_oneof![15 => equal, 1 => any::<(u64, u64)>()], 1..40)
}

proptest! {
    #![proptest_config(common::cases(1_000))]

    #[test]
    fn clocks_compare_and_merge_entry_by_entry(pairs in entry_pairs()) {
        let mut one = Clock::from_entries(pairs.iter().map(|pair| pair.0));
        let other = Clock::from_entries(pairs.iter().map(|pair| pair.1));
        let has_lower = pairs.iter().any(|(one, other)| one < other);
        let has_higher = pairs.iter().any(|(one, other)| one > other);
        let order = match (has_lower, has_higher) {
            (false, false) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Less),
            (false, true) => Some(Ordering::Greater),
            (true, true) => None,
        };
        prop_assert_eq!(one.partial_cmp(&other), order);

        one.merge(&other);
        prop_assert_eq!(one, Clock::from_entries(pairs.iter().map(|(one, other)| *one.max(other))));
    }
}

#[test]
fn clocks_of_different_lengths_merge_but_are_not_comparable() {
    let mut short = Clock::from_entries([2]);
    let long = Clock::from_entries([1, 3]);
    assert_eq!(short.partial_cmp(&long), None);
    short.merge(&long);
    assert_eq!(short.entries(), [2, 3]);
}
