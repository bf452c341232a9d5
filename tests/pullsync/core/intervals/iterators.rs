//! Tests the iterators of a set against a set of numbers, their laws, and the set's serialization.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use common::formats::assert_loads_as;
use common::{assert_refused, assert_round_trip, cases, check_law};
use concord_pullsync::IntervalSet;
use proptest::prelude::*;

/// Returns short ranges, of which some are inverted, near both ends of the numbers.
fn range() -> impl Strategy<Value = RangeInclusive<u64>> {
    let from = prop_oneof![0..40_u64, u64::MAX - 20..=u64::MAX];
    (from, -2..12_i64).prop_map(|(from, length)| from..=from.saturating_add_signed(length))
}

fn is_canonical(ranges: &[RangeInclusive<u64>]) -> bool {
    let are_apart = ranges.is_sorted_by(|a, b| a.end() + 1 < *b.start());
    are_apart && !ranges.iter().any(RangeInclusive::is_empty)
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn ranges_and_gaps_match_a_set_of_numbers(
        start in 0..5_u64,
        steps in prop::collection::vec((range(), range()), 0..12),
    ) {
        let mut set = IntervalSet::new(start);
        let mut twin = BTreeSet::new();
        for (added, within) in steps {
            set.extend([added.clone()]);
            twin.extend(added.filter(|number| *number >= start));
            prop_assert_eq!(set.is_empty(), twin.is_empty());
            prop_assert!(set.iter().flatten().eq(twin.iter().copied()));
            let gaps = Vec::from_iter(set.gaps(within.clone()));
            prop_assert!(is_canonical(&gaps) && is_canonical(&Vec::from_iter(&set)));
            let missing = within.filter(|number| *number >= start && !twin.contains(number));
            prop_assert!(gaps.into_iter().flatten().eq(missing));
        }
        assert_round_trip(&set);
    }
}

fn collected(numbers: &[u8]) -> IntervalSet {
    numbers.iter().map(|number| u64::from(*number)).collect()
}

#[test]
fn collecting_the_ranges_of_a_set_gives_that_set() {
    check_law(|numbers: Vec<u8>| collected(&numbers) == collected(&numbers).into_iter().collect());
}

#[test]
fn extending_is_merging() {
    check_law(|(ours, theirs): (Vec<u8>, Vec<u8>)| {
        let mut extended = collected(&ours);
        extended.extend(theirs.iter().map(|number| u64::from(*number)));
        let mut merged = collected(&theirs);
        merged.merge(&collected(&ours));
        extended == merged
    });
}

#[test]
fn gaps_of_the_gaps_are_the_ranges() {
    check_law(|numbers: Vec<u8>| {
        let set = collected(&numbers);
        let complement = IntervalSet::from_iter(set.gaps(0..=u64::MAX));
        complement.gaps(0..=u64::MAX).eq(&set)
    });
}

fn sample() -> IntervalSet {
    super::set(1, &[(1, 3), (7, 100)])
}

#[test]
fn stored_form_is_stable() {
    insta::assert_json_snapshot!(assert_round_trip(&sample()), @r#""1;1,3;7,2s""#);
}

#[test]
fn invalid_stored_form_is_refused() {
    assert_refused(
        &sample(),
        &[
            ["1,3", "3,1", "inverted"],
            ["1,3", "13", "no comma"],
            ["1,3", "0,3", "0 is below the start limit 1"],
            ["1,3", "1,6", "field 2: no gap after the previous range"],
            ["1,3", "1,3w5e11264sgsf", "no gap"],
            ["1,3;7,2s", "7,2s;1,3", "no gap"],
        ],
    );
}

proptest! {
    #![proptest_config(cases(50))]

    #[test]
    fn set_survives_every_format(
        start in prop_oneof![0..5_u64, any::<u64>(), Just(u64::MAX)],
        ranges in prop::collection::vec(range(), 0..4),
        // Their text can exceed the 4,096 bytes that a CBOR reader buffers.
        numbers in prop_oneof![Just(vec![]), prop::collection::vec(any::<u64>(), 0..400)],
    ) {
        let mut set = IntervalSet::new(start);
        set.extend(ranges);
        set.extend(numbers);
        assert_loads_as(&set, &set);
    }
}

/// Every release has serialized a set as one string.
#[test]
fn stored_string_loads_in_every_format() {
    let expected = IntervalSet::from_iter([1..=3, 1 << 40..=u64::MAX - 1]);
    assert_loads_as(&"0;1,3;e13wu1og,3w5e11264sgse", &expected);
    assert_loads_as(&"0", &IntervalSet::default());
}
