//! Compares removal, the count, the tests of a range, intersection and difference with a vector of flags.

use std::ops::RangeInclusive;

use common::cases;
use concord_pullsync::IntervalSet;
use proptest::prelude::*;

const MAX: u64 = u64::MAX;
const CELLS: usize = 6_000;

/// The first and the last cell of a range, which may be reversed.
type Cells = (usize, usize);

/// Maps cells to equally many numbers each. Narrow cells make a large set a bitmap, and wide ones make it blocks.
#[derive(Clone, Copy, Debug)]
struct Grid {
    base: u64,
    width: u64,
}

impl Grid {
    fn numbers(self, (first, last): Cells) -> RangeInclusive<u64> {
        let number = |cell: usize| self.base + cell as u64 * self.width;
        number(first)..=number(last) + (self.width - 1)
    }

    /// Returns the maximal ranges of the cells in `within` that pass `test`.
    fn ranges(self, within: Cells, test: impl Fn(usize) -> bool) -> Vec<RangeInclusive<u64>> {
        let cells = Vec::from_iter((within.0..=within.1).filter(|cell| test(*cell)));
        let runs = cells.chunk_by(|a, b| a + 1 == *b);
        runs.map(|run| self.numbers((run[0], run[run.len() - 1])))
            .collect()
    }
}

fn grid() -> impl Strategy<Value = Grid> {
    let width = prop_oneof![Just(1), Just(7), Just(1_000)];
    (width, 0..3_usize).prop_map(|(width, place)| {
        let base = [0, 1 << 40, MAX - (CELLS as u64 * width - 1)][place];
        Grid { base, width }
    })
}

fn cells(longest: isize) -> impl Strategy<Value = Cells> {
    (0..CELLS, -1..longest)
        .prop_map(|(first, length)| (first, first.saturating_add_signed(length).min(CELLS - 1)))
}

/// Generates the ranges of one step: many short ones, one long one, or one up to either end.
fn changes() -> impl Strategy<Value = Vec<Cells>> {
    prop_oneof![
        4 => prop::collection::vec(cells(4), 1..600),
        2 => prop::collection::vec(cells(CELLS as isize / 2), 1),
        1 => (0..CELLS).prop_map(|last| vec![(0, last)]),
        1 => (0..CELLS).prop_map(|first| vec![(first, CELLS - 1)]),
    ]
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn methods_match_a_vector_of_flags(
        grid in grid(),
        limits in [0..CELLS / 4, 0..2_usize],
        steps in prop::collection::vec((0..2_usize, prop::bool::weighted(0.6), changes()), 1..12),
        probes in prop::collection::vec(prop_oneof![3 => cells(4), 1 => cells(900)], 40),
    ) {
        let all = (0, CELLS - 1);
        let mut sets = limits.map(|limit| IntervalSet::new(*grid.numbers((limit, limit)).start()));
        let mut twins = [vec![false; CELLS], vec![false; CELLS]];
        for (at, adds, changes) in steps {
            let (set, twin) = (&mut sets[at], &mut twins[at]);
            for (first, last) in changes {
                match adds {
                    true => set.extend([grid.numbers((first, last))]),
                    false => set.remove(grid.numbers((first, last))),
                }
                (first.max(limits[at])..=last).for_each(|cell| twin[cell] = adds);
            }
            let ranges = grid.ranges(all, |cell| twin[cell]);
            let taken = twin.iter().filter(|flag| **flag).count() as u128;
            prop_assert_eq!((set.len(), set.is_empty()), (taken * u128::from(grid.width), taken == 0));
            prop_assert_eq!(set.last(), ranges.last().map_or(0, |range| *range.end()));
            prop_assert_eq!(Vec::from_iter(set.iter()), ranges);
            prop_assert_eq!(&IntervalSet::decode(set.encode().as_bytes()).unwrap(), &*set);
            for &(first, last) in probes.iter().chain([&all]) {
                let range = grid.numbers((first, last));
                prop_assert_eq!(set.contains(*range.start()), twin[first]);
                prop_assert_eq!(set.contains_range(range.clone()), (first..=last).all(|cell| twin[cell]));
                prop_assert_eq!(set.overlaps(range.clone()), (first..=last).any(|cell| twin[cell]));
                let gaps = grid.ranges((first.max(limits[at]), last), |cell| !twin[cell]);
                prop_assert_eq!(Vec::from_iter(set.gaps(range)), gaps);
            }

            let both = grid.ranges(all, |cell| twins[0][cell] && twins[1][cell]);
            prop_assert_eq!(&Vec::from_iter(sets[0].intersection(&sets[1])), &both);
            prop_assert_eq!(&Vec::from_iter(sets[1].intersection(&sets[0])), &both);
            for (one, other) in [(0, 1), (1, 0)] {
                let only = grid.ranges(all, |cell| twins[one][cell] && !twins[other][cell]);
                prop_assert_eq!(Vec::from_iter(sets[one].difference(&sets[other])), only);
            }

            let mut merged = sets[at].clone();
            merged.merge(&sets[1 - at]);
            let either = grid.ranges((limits[at], CELLS - 1), |cell| twins[0][cell] || twins[1][cell]);
            let sizes = either.iter().map(|range| u128::from(range.end() - range.start()) + 1);
            prop_assert_eq!(merged.len(), sizes.sum::<u128>());
            prop_assert_eq!(Vec::from_iter(merged), either);
        }
    }
}

#[test]
fn length_of_the_full_range_exceeds_u64() {
    // The set that is filled is flat, a bitmap, and blocks.
    for (count, step) in [(0, 1), (100, 2), (100, 1 << 50)] {
        let mut set = IntervalSet::from_iter((0..count).map(|at| at * step));
        assert_eq!(set.len(), count.into());
        set.extend([0..=MAX]);
        assert_eq!(set.len(), 1 << 64);
        assert!(set.contains_range(0..=MAX) && set.gaps(0..=MAX).next().is_none());
        set.remove(MAX..=MAX);
        assert_eq!(set.len(), MAX.into());
        set.merge(&IntervalSet::from_iter([MAX]));
        assert_eq!(set.len(), 1 << 64);
        set.remove(0..=MAX);
        assert_eq!((set.len(), set), (0, IntervalSet::default()));
    }
}

#[test]
fn numbers_below_the_start_limit_are_neither_members_nor_gaps() {
    let mut set = IntervalSet::new(5);
    set.extend([0..=9]);
    assert_eq!(set.len(), 5);
    assert!(!set.contains_range(4..=9) && !set.overlaps(0..=4));
    assert_eq!(set.gaps(0..=9).next(), None);
    set.remove(0..=6);
    assert_eq!(
        (set.start(), Vec::from_iter(set.gaps(0..=9))),
        (5, vec![5..=6])
    );
}

#[test]
fn exhausted_range_is_empty() {
    let mut exhausted = 3..=3;
    exhausted.next();
    let mut set = IntervalSet::from_iter([3]);
    set.remove(exhausted.clone());
    assert!(set.contains(3) && !set.overlaps(exhausted.clone()));
    assert!(IntervalSet::default().contains_range(exhausted));
}
