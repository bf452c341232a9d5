//! Tests the iterators of a set against a set of numbers, their laws, and the set's serialization.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use common::formats::{Format, assert_loads_as};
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
        // Their string can exceed the 4,096 bytes that a CBOR reader buffers.
        numbers in prop_oneof![Just(vec![]), prop::collection::vec(any::<u64>(), 0..600)],
    ) {
        let mut set = IntervalSet::new(start);
        set.extend(ranges);
        set.extend(numbers);
        assert_loads_as(&set, &set);

        /// Serde buffers the contents of this enum, and then reports every format as human-readable.
        #[derive(serde::Deserialize)]
        #[serde(untagged)]
        enum Buffered {
            Set(IntervalSet),
        }
        let Buffered::Set(loaded) = Format::Cbor.reload(&set).unwrap();
        prop_assert_eq!(loaded, set);
    }
}

#[test]
fn compact_form_is_stable() {
    let odd = (0..96).map(|at| (129 + 2 * at, 129 + 2 * at));
    let dense = super::set(1, &Vec::from_iter(odd.chain([(5, 127)])));
    let bitmap = "\x02\x01\x02\x7b\x01".to_owned() + &"\x2a".repeat(24) + &"\x70".repeat(8);
    for (set, string) in [(sample(), "\x01\x01\0\x02\x02\x5d\x01"), (dense, &bitmap)] {
        assert_eq!(Format::Bincode.reload::<String>(&set).unwrap(), string);
        assert_loads_as(&string, &set);
    }
}

#[test]
fn invalid_compact_form_is_refused() {
    // The low 60 bits of a number, and a word that has only its lowest bit.
    let ones = "\x7f".repeat(10);
    let word = format!("\x01{}", "\0".repeat(15));
    for (flaw, string) in [
        ("half a range", "\x01\0\0".to_owned()),
        ("a number of 65 bits", format!("\x01{ones}\x10")),
        ("a range above 2^64", format!("\x01{ones}\x0f\0\x01")),
        ("half a word", format!("\x02\0\0\0{word}\0")),
        ("a bit below the limit", format!("\x02\x01\0\0{word}")),
        ("a range below it", format!("\x02\x01\x01\x40\x01{word}")),
    ] {
        let error = Format::Bincode
            .reload::<IntervalSet>(&string)
            .expect_err(flaw);
        assert!(error.to_string().starts_with("byte "), "{flaw}: {error}");
    }
}

/// Earlier releases wrote the text in binary formats too.
#[test]
fn stored_string_loads_in_every_format() {
    let expected = IntervalSet::from_iter([1..=3, 1 << 40..=u64::MAX - 1]);
    assert_loads_as(&"0;1,3;e13wu1og,3w5e11264sgse", &expected);
    assert_loads_as(&"0", &IntervalSet::default());
}
