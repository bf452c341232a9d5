//! Tests of the internal representation of large interval sets. Integration tests cover their public behavior.

use proptest::prelude::*;

use super::*;

impl IntervalSet {
    fn held(&self) -> Result<(), String> {
        match &self.form {
            Form::Flat(ranges) if ranges.len() > CAPACITY => Err("flat and large".into()),
            Form::Flat(_) => Ok(()),
            Form::Dense(bits) => bits.held(),
            Form::Blocked(blocks) => blocks.held(),
        }
    }

    fn form(&self) -> char {
        match &self.form {
            Form::Flat(_) => 'f',
            Form::Dense(_) => 'd',
            Form::Blocked(_) => 'b',
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(fuzzer::full(24, 256)))]

    #[test]
    fn large_sets_keep_their_invariants_and_match_the_proved_list(
        // Covers both dense and sparse ranges.
        spread in prop_oneof![Just(1_u64), Just(5), Just(1_000)],
        limits in [0..200_u64, 0..200_u64],
        adds in prop::collection::vec((0..20_000_u64, prop_oneof![4 => 0..3_u64, 1 => 0..3_000_u64]), 1..1_500),
    ) {
        let [mut set, mut other] = limits.map(IntervalSet::new);
        let mut listed = Vec::new();
        for (at, (from, length)) in adds.into_iter().enumerate() {
            let target = if at % 3 == 0 { &mut other } else { &mut set };
            let from = from * spread;
            target.add(from, from + length).expect("it is not inverted");
            let first = from.max(target.start).max(limits[0]);
            if first <= from + length {
                add(&mut listed, first, from + length);
            }
            prop_assert_eq!(target.held(), Ok(()));
            prop_assert!(target.is_canonical());
        }
        set.merge(&other);
        prop_assert_eq!(set.held(), Ok(()));
        prop_assert!(set.is_canonical());
        prop_assert!(set.ranges().eq(listed));
    }
}

#[test]
fn every_addition_to_a_short_list_matches_a_bitmap() {
    const WIDTH: u64 = 7;
    // Each bit of `later` is a further range. They move the addition across the limit of the linear search.
    for (base, later) in [(0, 0), (u64::MAX - (WIDTH - 1), 0), (0, 0x555), (0, 0x5555)] {
        let ranges_of = |bits: u32| {
            let numbers = |bits: u32| {
                let ones = (0..32).filter(move |bit| bits >> bit & 1 == 1);
                ones.map(|bit: u64| base + bit)
            };
            Vec::from_iter(numbers(bits & !(bits << 1)).zip(numbers(bits & !(bits >> 1))))
        };
        for bits in (0..1 << WIDTH).map(|bits| bits | later << WIDTH) {
            for (from, to) in (0..WIDTH).flat_map(|to| (0..=to).map(move |from| (from, to))) {
                let mut ranges = ranges_of(bits);
                add(&mut ranges, base + from, base + to);
                let expected = ranges_of(bits | ((2 << to) - (1 << from)));
                assert_eq!(ranges, expected, "bits {from}..={to} into {bits:#b}");
            }
        }
    }
}

/// Returns a set of 1,000 single-number ranges, `step` apart.
fn every(step: u64) -> IntervalSet {
    let mut set = IntervalSet::new(0);
    for number in 0..1_000 {
        set.add(step * number, step * number)
            .expect("it is not inverted");
    }
    set
}

#[test]
fn set_converts_between_all_representations() {
    let mut set = IntervalSet::new(0);
    let mut forms = String::new();
    let mut add = |from, to| {
        set.add(from, to).expect("it is not inverted");
        if !forms.ends_with(set.form()) {
            forms.push(set.form());
        }
        set.count()
    };
    (0..200).for_each(|number| _ = add(1_000 * number, 1_000 * number));
    (0..10_000).for_each(|number| _ = add(20 * number, 20 * number));
    assert_eq!(add(100_000_000, 100_000_000), 10_001);
    assert_eq!(add(1, 99_999_999), 1);
    (0..1_000).for_each(|number| _ = add(100_000_002 + 3 * number, 100_000_002 + 3 * number));
    assert_eq!(add(1, 200_000_000), 1);
    assert_eq!(forms, "fbdbfdf");
}

#[test]
fn set_equality_is_independent_of_representation() {
    let hash = |set: &IntervalSet| {
        let mut hasher = std::hash::DefaultHasher::new();
        set.hash(&mut hasher);
        hasher.finish()
    };
    for (step, form) in [(3, 'd'), (1_000, 'b')] {
        let large = every(step);
        let flat = IntervalSet {
            start: 0,
            form: Form::Flat(large.ranges().collect()),
        };
        assert_eq!((flat.form(), large.form()), ('f', form));
        assert_eq!(flat, large);
        assert_eq!(hash(&flat), hash(&large));
        assert_eq!(format!("{flat:?}"), format!("{large:?}"));
        assert_eq!(
            serde_json::to_string(&flat).unwrap(),
            serde_json::to_string(&large).unwrap()
        );
    }
}

/// Returns a set with the start limit `start` and these ranges, added in order.
fn set(start: u64, ranges: impl IntoIterator<Item = Range>) -> IntervalSet {
    let mut set = IntervalSet::new(start);
    ranges
        .into_iter()
        .for_each(|(from, to)| set.insert(from, to));
    set
}

/// Returns `count` single-number ranges, `step` apart, starting at `first`.
fn singles(first: u64, step: u64, count: u64) -> impl Iterator<Item = Range> {
    (0..count).map(move |at| (first + at * step, first + at * step))
}

fn sizes(set: &IntervalSet) -> Vec<usize> {
    set.slices()
        .map(<[_]>::len)
        .filter(|size| *size > 0)
        .collect()
}

#[test]
fn merge_of_any_two_forms_gives_the_union_in_bounded_memory() {
    const FAR: u64 = 1 << 50;
    let after_prefix = |start, end| {
        set(
            start,
            [(start, end)].into_iter().chain(singles(end + 2, 3, 100)),
        )
    };
    let all = [
        set(0, singles(5, 7, 10)),
        set(0, singles(0, 2, 200)),
        set(1, singles(1, 2, 200)),
        set(0, singles(0, 1_000, 200)),
        set(0, singles(0, 250, 1_000)),
        after_prefix(0, 250_000),
        after_prefix(70, 640),
        after_prefix(130, 6_400),
        after_prefix(0, FAR),
        after_prefix(FAR, FAR + 100),
    ];
    for (one, other) in all
        .iter()
        .flat_map(|one| all.iter().map(move |other| (one, other)))
    {
        let mut expected = Vec::from_iter(one.ranges());
        for (from, to) in other.ranges().filter(|(_, to)| *to >= one.start) {
            list::add(&mut expected, from.max(one.start), to);
        }
        let mut merged = one.clone();
        merged.merge(other);
        assert_eq!(
            Vec::from_iter(merged.ranges()),
            expected,
            "{one:?}, {other:?}"
        );
        assert_eq!(merged.held(), Ok(()), "{one:?}, {other:?}");
    }
}

#[test]
fn list_changes_representation_only_beyond_its_capacity() {
    for (count, forms) in [(64, ['f', 'f']), (65, ['d', 'b'])] {
        let of = |step| IntervalSet {
            start: 0,
            form: Form::of(0, singles(0, step, count).collect()),
        };
        assert_eq!([2, 1_000].map(|step| of(step).form()), forms);
        assert_eq!(
            [2, 1_000].map(|step| set(0, singles(0, step, count)).form()),
            forms
        );
    }
}

#[test]
fn bitmap_window_starts_at_four_words_per_range_and_ends_past_eight() {
    let around = |words: u64| Bits::around(0, [(1, 1), (64 * words - 1, 64 * words - 1)], 10);
    assert_eq!([40, 41].map(|words| around(words).is_some()), [true, false]);

    let close = set(0, singles(1, 2, 100));
    let Form::Dense(bits) = &close.form else {
        panic!("{close:?} is no window");
    };
    for (words, fits) in [(800, true), (801, false)] {
        let (mut bits, end) = (bits.clone(), 64 * words - 1);
        // This extends the last range, so the number of ranges stays.
        assert_eq!(bits.add(200, end), fits);
        assert_eq!((bits.last() == end, bits.is_sparse()), (fits, false));
    }
    let mut wide = close.clone();
    wide.insert(200, 64 * 793 - 1);
    assert_eq!(wide.form(), 'd');
    wide.insert(2, 2);
    assert_eq!((wide.form(), wide.count()), ('b', 99));
}

#[test]
fn windows_merge_in_place_unless_they_are_far_apart() {
    let window = |start: u64| match set(start, singles(start, 2, 100)).form {
        Form::Dense(bits) => bits,
        _ => panic!("close ranges make a window"),
    };
    for (own, other, is_merged) in [(0, 640, true), (0, 1 << 30, false), (1 << 30, 0, true)] {
        assert_eq!(
            window(own).merge(&window(other)),
            is_merged,
            "{own}, {other}"
        );
    }
    let mut bits = match set(0, [(0, 999)].into_iter().chain(singles(1_001, 2, 100))).form {
        Form::Dense(bits) => bits,
        _ => panic!("close ranges make a window"),
    };
    assert!(
        bits.add(3, 5),
        "a range before the window is in the set already"
    );
}

#[test]
fn blocks_that_interleave_closely_become_a_window() {
    let mut merged = set(0, singles(0, 400, 200));
    assert_eq!(merged.form(), 'b');
    merged.merge(&set(0, singles(200, 400, 200)));
    assert_eq!(merged.form(), 'd');
}

#[test]
fn ascending_inserts_fill_blocks_and_other_inserts_split_them() {
    let mut blocked = set(0, singles(0, 1_000, 48 + 2 * 64 + 1));
    assert_eq!(sizes(&blocked), [48, 64, 64, 1]);
    blocked.insert(120_500, 120_500);
    assert_eq!(sizes(&blocked), [48, 64, 32, 33, 1]);
}

#[test]
fn neighbouring_blocks_are_joined_at_half_the_capacity() {
    for (left, expected) in [(17, vec![17, 16, 48]), (16, vec![32, 48])] {
        let ranges = Vec::from_iter(singles(0, 1_000, 3 * 48));
        let mut blocks = Blocks::cut(&ranges);
        blocks.add(ranges[48].0, ranges[48 + 32].0);
        blocks.add(0, ranges[48 - left].0);
        assert_eq!(
            Vec::from_iter(blocks.slices().iter().map(Vec::len)),
            expected
        );
    }
}

#[test]
fn density_is_examined_whenever_the_blocks_have_grown_by_a_quarter() {
    let mut ranges = singles(0, 1_000, 40 * 64);
    let mut blocks = Blocks::cut(&Vec::from_iter(ranges.by_ref().take(65)));
    let examined = ranges.filter_map(|(from, to)| {
        blocks.add(from, to);
        blocks.has_grown().then(|| blocks.slices().len())
    });
    assert_eq!(
        Vec::from_iter(examined),
        [3, 4, 6, 8, 11, 14, 18, 23, 29, 37]
    );
}
