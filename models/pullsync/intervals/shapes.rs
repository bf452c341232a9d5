//! Large sets from which a search starts, and the numbers at which it changes them.
//!
//! A set has up to 64 ranges in a vector. With more, it is a bitmap if a range begins every 256 numbers, and otherwise
//! has blocks of 48 to 64 ranges. It returns to a vector at 32 ranges.

use std::sync::LazyLock;

use super::naive::{Naive, Range};
use super::{MAX, Operation};

/// Evenly spaced ranges: the first number, the number of ranges, their distance, and their size.
type Comb = (u64, u64, u64, u64);

/// The description, the start limit and the ranges of each shape. Most share numbers, so that they interleave.
#[rustfmt::skip]
const COMBS: [(&str, u64, &[Comb]); 14] = [
    ("no range and a high start limit", 1_246, &[]),
    ("3 ranges", 0, &[(990, 3, 150, 140)]),
    ("12 ranges", 0, &[(1_000, 12, 20, 3)]),
    ("a full vector of close ranges", 0, &[(1_000, 64, 7, 3)]),
    ("a full vector of distant ranges", 0, &[(1_000, 64, 700, 300)]),
    ("a new bitmap that begins at the start limit", 1_001, &[(1_001, 65, 5, 2)]),
    ("a bitmap that has grown", 0, &[(1_002, 140, 9, 4)]),
    ("a bitmap after a long range", 0, &[(3, 1, 0, 5_000), (5_010, 80, 6, 2)]),
    ("a bitmap with a long range and a long gap", 0, &[(1_000, 40, 4, 2), (1_200, 1, 0, 9_000), (10_300, 40, 4, 1), (20_000, 30, 5, 3)]),
    ("a bitmap that is almost too sparse", 0, &[(1_000, 70, 250, 3)]),
    ("a bitmap that ends at the highest number", 0, &[(MAX - 396, 80, 5, 2)]),
    ("four blocks", 2, &[(900, 180, 400, 100)]),
    ("blocks of close ranges and one distant number", 0, &[(1 << 40, 1, 0, 1), (1_000, 70, 6, 2)]),
    ("blocks that end at the highest number", 0, &[(MAX - 69_099, 70, 1_000, 100)]),
];

pub(super) static SHAPES: LazyLock<[Shape; COMBS.len()]> = LazyLock::new(|| COMBS.map(Shape::new));

pub(super) struct Shape {
    pub(super) name: &'static str,
    pub(super) limit: u64,
    /// The ranges in the order of their addition, which decides the set's form.
    pub(super) ranges: Vec<Range>,
    /// The numbers around the ends of the set, of its first block, and of a word.
    pub(super) points: Vec<u64>,
    /// A number that follows a range in the second block, without touching it.
    pub(super) inner_gap: u64,
    /// The few changes that may give the set another form, and that further calls therefore follow.
    pub(super) reshapings: Vec<Operation>,
}

impl Shape {
    fn new((name, limit, combs): (&'static str, u64, &[Comb])) -> Self {
        let ranges = Vec::from_iter(combs.iter().flat_map(|&(first, count, distance, size)| {
            let starts = (0..count).map(move |index| first + index * distance);
            starts.map(move |from| (from, from + (size - 1)))
        }));
        let sorted = Naive::new(ranges.clone()).0;
        let count = sorted.len();
        let at = |index: usize| *sorted.get(index % count.max(1)).unwrap_or(&(limit, limit));
        let (first, last) = (at(0), at(count.saturating_sub(1)));
        let middle = at(count / 2).0.midpoint(at(count / 2).1);
        let below = first.0.saturating_sub(700);
        let inner_gap = at(60).1 + 2;
        let far = last.1.saturating_add(100_000);

        let mut points = vec![0, below, middle, middle | 63, (middle | 63) + 1, far, MAX];
        for (from, to) in [first, at(47), at(48), last] {
            points.extend([
                from - 1,
                from,
                to,
                to.saturating_add(1),
                to.saturating_add(2),
            ]);
        }
        points.sort_unstable();
        points.dedup();

        use Operation::*;
        let single = |number| Add(number, number);
        let mut reshapings = vec![
            single(below),
            single(inner_gap),
            single(far),
            Add(first.0, middle),
            Add(middle, MAX),
            Extend(at(count.saturating_sub(2)).1 + 2),
            Remove(0, middle),
            Remove(middle, middle),
            Remove(middle, MAX),
            Remove(at(3).0, at(44).1),
            Remove(at(1).0, at(count.saturating_sub(33)).1),
            Remove(last.0, MAX),
            ParseCompact,
        ];
        reshapings.dedup();
        Shape {
            name,
            limit,
            ranges,
            points,
            inner_gap,
            reshapings,
        }
    }
}
