//! Tests of the internal representation of large interval sets. Integration tests cover their public behavior.

use proptest::prelude::*;

use super::bits::Bits;
use super::blocks::JOINED;
use super::*;

impl IntervalSet {
    /// Returns whether the set's counts, index and summaries are right, and its form suits its size.
    fn is_consistent(&self) -> bool {
        let ranges = Vec::from_iter(self.ranges());
        let is_many = ranges.len() > JOINED;
        let is_suited = match &self.form {
            Form::Flat(ranges) => ranges.len() <= CAPACITY,
            Form::Dense(bits) => is_many && bits.is_marked() && !bits.is_sparse(),
            Form::Blocked(blocks) => is_many && blocks.is_balanced(),
        };
        let counts = (ranges.len(), list::total(&ranges));
        is_suited && self.is_canonical() && counts == (self.range_count(), self.size)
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
    #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(24, 256)))]

    #[test]
    fn large_sets_keep_their_invariants_and_match_the_list(
        // Covers both dense and sparse ranges, and a long first one.
        spread in prop_oneof![Just(1_u64), Just(5), Just(1_000)],
        offset in prop_oneof![Just(0_u64), Just(1 << 40)],
        has_prefix in any::<bool>(),
        limits in [0..200_u64, 0..200_u64],
        changes in prop::collection::vec(
            (0..9, 0..20_000_u64, prop_oneof![40 => 0..3_u64, 1 => 0..3_000_u64]),
            1..1_500,
        ),
    ) {
        let prefix = has_prefix.then_some((0, offset));
        let mut sets = limits.map(|limit| set(limit, prefix));
        let mut lists = sets.each_ref().map(|set| Vec::from_iter(set.ranges()));
        for (kind, from, length) in changes {
            let at = usize::from(kind % 3 == 0);
            let (from, to) = (offset + from * spread, offset + (from + length) * spread);
            if kind < 6 {
                sets[at].insert(from, to);
                if to >= limits[at] {
                    add(&mut lists[at], from.max(limits[at]), to);
                }
            } else {
                sets[at].remove(from..=to);
                list::remove(&mut lists[at], from, to);
            }
            prop_assert!(sets[at].is_consistent());
        }
        let ([mut set, other], [mut listed, others]) = (sets, lists);
        set.merge(&other);
        for (from, to) in others.into_iter().filter(|range| range.1 >= limits[0]) {
            add(&mut listed, from.max(limits[0]), to);
        }
        prop_assert!(set.is_consistent());
        prop_assert!(set.ranges().eq(listed.iter().copied()));

        let string = compact::encode(&set);
        let loaded = compact::decode(&string).unwrap();
        prop_assert!(loaded.is_consistent() && loaded == set);
        set.replace(Form::listed(listed));
        prop_assert_eq!(compact::encode(&set), string, "the form in memory has changed the string");
    }
}

#[test]
fn every_change_of_a_short_list_matches_a_bitmap() {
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
                let mask: u32 = (2 << to) - (1 << from);
                let (mut more, mut fewer) = (ranges_of(bits), ranges_of(bits));
                let added = add(&mut more, base + from, base + to);
                let removed = list::remove(&mut fewer, base + from, base + to);
                assert_eq!(
                    [(more, added), (fewer, removed)],
                    [bits | mask, bits & !mask]
                        .map(|new| (ranges_of(new), u64::from((new ^ bits).count_ones()))),
                    "bits {from}..={to} of {bits:#b}"
                );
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
        set.range_count()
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
            form: Form::Flat(large.ranges().collect()),
            ..large.clone()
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
        set(0, singles(FAR, 2, 200)),
        set(0, singles(FAR + 6_400, 3, 200)),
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
        assert!(merged.is_consistent(), "{one:?}, {other:?}");
        assert_eq!(one == other, one.encode() == other.encode());
    }
}

#[test]
fn list_changes_representation_only_beyond_its_capacity() {
    for (count, forms) in [(64, ['f', 'f']), (65, ['d', 'b'])] {
        assert_eq!(
            [2, 1_000].map(|step| set(0, singles(0, step, count)).form()),
            forms
        );
    }
}

#[test]
fn bitmap_window_starts_at_four_words_per_range_and_ends_past_eight() {
    let around = |words: u64| Bits::around(0, (0, 0), 64 * words - 1, 10);
    assert_eq!([40, 41].map(|words| around(words).is_some()), [true, false]);

    let close = set(0, singles(1, 2, 100));
    let Form::Dense(bits) = &close.form else {
        panic!("{close:?} is no window");
    };
    for (words, fits) in [(800, true), (801, false)] {
        let (mut bits, end) = (bits.clone(), 64 * words - 1);
        // This extends the last range, so the number of ranges stays.
        assert_eq!(bits.add(200, end).is_some(), fits);
        assert_eq!((bits.last() == Some(end), bits.is_sparse()), (fits, false));
    }
    let mut wide = close.clone();
    wide.insert(200, 64 * 793 - 1);
    assert_eq!(wide.form(), 'd');
    wide.insert(2, 2);
    assert_eq!((wide.form(), wide.range_count()), ('b', 99));
}

#[test]
fn dense_ranges_are_a_bitmap_wherever_they_lie() {
    for first in [0, 1 << 40, u64::MAX - 1_998] {
        let ascending = set(0, singles(first, 2, 1_000));
        let after_prefix = set(0, [(0, first)].into_iter().chain(ascending.ranges()));
        let mut holed = set(0, [(first, first + 1_998)]);
        singles(first + 1, 2, 999).for_each(|(from, to)| holed.remove(from..=to));
        let sets = [&ascending, &after_prefix, &holed];
        assert_eq!(
            sets.map(|set| (set.form(), set.is_consistent())),
            [('d', true); 3]
        );
        assert_eq!(holed, ascending);
    }
}

#[test]
fn bitmaps_with_different_windows_are_equal_only_if_their_numbers_are() {
    let mut wide = set(0, singles(0, 2, 10_000));
    wide.remove(0..=9_999);
    wide.remove(15_000..=u64::MAX);
    let narrow = set(0, singles(10_000, 2, 2_500));
    assert_eq!([wide.form(), narrow.form()], ['d'; 2]);
    assert_eq!(wide, narrow);
    // Each move keeps the size: into a gap, and beyond either end of the narrow window.
    for (old, new) in [(12_000, 12_001), (10_000, 0), (14_998, 19_000)] {
        let (mut wide, mut narrow) = (wide.clone(), narrow.clone());
        wide.insert(new, new);
        wide.remove(old..=old);
        assert_ne!(wide, narrow);
        narrow.remove(old..=old);
        narrow.insert(new, new);
        assert_eq!(narrow, wide);
    }
}

#[test]
fn blocks_with_different_cuts_are_equal_only_if_their_ranges_are() {
    let ascending = every(1_000);
    let descending = set(0, Vec::from_iter(ascending.ranges()).into_iter().rev());
    assert_ne!(sizes(&ascending), sizes(&descending));
    assert_eq!(ascending, descending);
    for number in ascending.iter().flatten().step_by(37) {
        let mut moved = descending.clone();
        moved.remove(number..=number);
        moved.extend([number + 1]);
        assert_ne!(ascending, moved);
        assert_ne!(moved, ascending);
    }
}

#[test]
fn conversions_are_amortized() {
    const COUNT: u64 = 20_000;
    let conversions = |mut set: IntervalSet, change: fn(&mut IntervalSet, u64)| {
        let changes_form = |step: &u64| {
            let form = set.form();
            change(&mut set, *step);
            form != set.form()
        };
        (0..COUNT).filter(changes_form).count()
    };
    let descending = conversions(set(0, []), |set, step| set.extend([(1 << 40) - 2 * step]));
    assert_eq!(descending, 1);
    let from_the_prefix = conversions(set(0, [(0, 1 << 40)]), |set, step| {
        set.remove((1 << 40) - 2 * step..=(1 << 40) - 2 * step);
    });
    let outlier = conversions(every(2), |set, _| match set.contains(u64::MAX) {
        true => set.remove(u64::MAX..=u64::MAX),
        false => set.extend([u64::MAX]),
    });
    assert!(from_the_prefix < 60, "{from_the_prefix}");
    assert_eq!(outlier, 1);

    // Either number is close enough for a bitmap, but no window has room for both.
    const MIDDLE: u64 = 1 << 40;
    let mut swinging = set(0, singles(MIDDLE, 2, 1_000));
    for number in [MIDDLE - 250_000, MIDDLE + 250_000].repeat(2) {
        swinging.extend([number]);
        swinging.remove(number..=number);
    }
    assert_eq!(swinging.form(), 'b');
}

#[test]
fn blocks_grow_with_their_index() {
    let large = set(0, singles(0, 1_000, 300_000));
    assert!(sizes(&large).iter().any(|size| *size > CAPACITY));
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
        let mut blocked = IntervalSet::default();
        blocked.replace(Form::listed(ranges.clone()));
        blocked.insert(ranges[48].0, ranges[48 + 32].0);
        blocked.insert(0, ranges[48 - left].0);
        assert_eq!(sizes(&blocked), expected);
    }
}

#[test]
fn compact_decoder_returns_only_consistent_sets() {
    let samples = [
        set(3, [(5, 900), (u64::MAX - 1, u64::MAX)]),
        set(0, singles(0, 1_000, 70)),
        set(70, singles(70, 9, 70)),
        set(1, singles(1 << 40, 2, 70).chain([(9, 1 << 40)])),
        set(0, singles(u64::MAX - 138, 2, 70)),
    ];
    fuzzer::Fuzzer::new(samples.iter().map(compact::encode)).run_text(|string| {
        let loaded = compact::decode(string).inspect(|set| {
            assert!(set.is_consistent());
            assert_eq!(compact::decode(&compact::encode(set)).unwrap(), *set);
        });
        loaded.is_ok()
    });
}
