//! Times each operation of `IntervalSet` beside the sets of three crates. All sides of a row must give the same result.
//!
//! A row's time is that of a whole batch: all ranges of an input, or [`PROBES`] queries. A crate that lacks an
//! operation gets the fastest equivalent that its methods allow.

use std::cell::LazyCell;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;
use std::iter;
use std::ops::RangeInclusive;

use concord_pullsync::IntervalSet;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use range_set_blaze::{RangeSetBlaze, SortedDisjoint as _};
use roaring::RoaringTreemap;
use serde::{Serialize, de::DeserializeOwned};
use support::Times;
use support::rounds::timed;
use support::survey::{self, CONCORD, Survey};

type Range = RangeInclusive<u64>;
type RangeMap = rangemap::RangeInclusiveSet<u64>;
type Blaze = RangeSetBlaze<u64>;

const RANGEMAP: &str = "rangemap 1.10.1";
const BLAZE: &str = "range-set-blaze 0.8.0";
const ROARING: &str = "roaring 0.12.0";

const ALL: Range = 0..=u64::MAX;
const HUGE: u64 = 1 << 63;
const VALID: &str = "a set survives its own form";

/// The number of queries in a batch, which is too many for a branch predictor to learn.
const PROBES: usize = 10_000;

/// How the ranges of an input lie, and the order of their addition. Unless it is stated, that order is random.
#[derive(Clone, Copy, Debug)]
enum Shape {
    /// Up to 16 numbers each, which start 16 apart on average.
    Dense,
    /// Dense ranges above 2^63.
    DenseHuge,
    /// Dense ranges in descending order.
    DenseDescending,
    /// Dense ranges in 16 clusters that lie far apart.
    Clustered,
    /// Single numbers that lie 2 apart on average.
    DenseSingles,
    /// Single numbers that lie 1,000 apart on average.
    Sparse,
    /// Sparse numbers in ascending order.
    SparseAscending,
    /// Up to 1,000 numbers each, anywhere below 2^64.
    SparseHuge,
    /// Pages of 8 numbers, shuffled within groups of 16. One in 50 is missing.
    Pages,
}

impl Shape {
    fn ranges(self, count: u64, seed: u64) -> Vec<Range> {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut ranges = Vec::from_iter((0..count).map(|at| {
            let mut below = |end: u64| random.random_range(0..end);
            let (from, more) = match self {
                Self::Dense => (below(16 * count), below(16)),
                Self::DenseHuge | Self::DenseDescending => (HUGE + below(16 * count), below(16)),
                Self::Clustered => ((below(16) << 40) + below(count), below(16)),
                Self::DenseSingles => (below(2 * count), 0),
                Self::Sparse | Self::SparseAscending => (below(1_000 * count), 0),
                Self::SparseHuge => (below(u64::MAX - (1 << 20)), below(1_000)),
                Self::Pages => (8 * (at - at.min(u64::from(below(50) == 0))), 7),
            };
            from..=from + more
        }));
        match self {
            Self::DenseDescending => ranges.sort_by_key(|range| !range.start()),
            Self::SparseAscending => ranges.sort_by_key(|range| *range.start()),
            Self::Pages => ranges
                .chunks_mut(16)
                .for_each(|group| group.shuffle(&mut random)),
            _ => {}
        }
        ranges
    }
}

/// A result that all sides of a row must agree on.
trait Outcome {
    fn checksum(&self) -> u64;
}

/// The operations that all four sets have under different names.
trait Set: Default + Clone {
    fn put(&mut self, range: Range);
    fn listed(&self) -> impl Iterator<Item = Range>;

    fn of(ranges: &[Range]) -> Self {
        let mut set = Self::default();
        ranges.iter().for_each(|range| set.put(range.clone()));
        set
    }
}

impl Outcome for u64 {
    fn checksum(&self) -> u64 {
        *self
    }
}

impl<S: Set> Outcome for S {
    fn checksum(&self) -> u64 {
        sum(self.listed())
    }
}

impl Set for IntervalSet {
    fn put(&mut self, range: Range) {
        self.add(*range.start(), *range.end())
            .expect("it is not inverted");
    }

    fn listed(&self) -> impl Iterator<Item = Range> {
        self.iter()
    }
}

impl Set for RangeMap {
    fn put(&mut self, range: Range) {
        self.insert(range);
    }

    fn listed(&self) -> impl Iterator<Item = Range> {
        self.iter().cloned()
    }
}

impl Set for Blaze {
    fn put(&mut self, range: Range) {
        self.ranges_insert(range);
    }

    fn listed(&self) -> impl Iterator<Item = Range> {
        self.ranges()
    }
}

impl Set for RoaringTreemap {
    fn put(&mut self, range: Range) {
        match range.start() == range.end() {
            true => _ = self.insert(*range.start()),
            false => _ = self.insert_range(range),
        }
    }

    /// Cuts a range at a multiple of 2^32, which no input has.
    fn listed(&self) -> impl Iterator<Item = Range> {
        self.bitmaps().flat_map(|(high, bitmap)| {
            let mut numbers = bitmap.iter();
            let widened = move |low: &u32| u64::from(high) << 32 | u64::from(*low);
            iter::from_fn(move || numbers.next_range())
                .map(move |run| widened(run.start())..=widened(run.end()))
        })
    }
}

/// Four implementations of one set of numbers.
struct Sets {
    ours: IntervalSet,
    map: RangeMap,
    blaze: Blaze,
    roaring: RoaringTreemap,
}

impl Sets {
    fn of(ranges: &[Range]) -> Self {
        Self {
            ours: Set::of(ranges),
            map: Set::of(ranges),
            blaze: Set::of(ranges),
            roaring: Set::of(ranges),
        }
    }
}

/// Consumes ranges as a `for` loop does.
fn sum(ranges: impl Iterator<Item = Range>) -> u64 {
    let mut sum = 0_u64;
    for range in ranges {
        sum = sum.wrapping_add(range.start() ^ range.end().rotate_left(7));
    }
    sum
}

fn ask<T: Into<u64>>(probes: &[Range], query: impl Fn(Range) -> T) -> u64 {
    let answers = probes.iter().map(|probe| query(probe.clone()).into());
    answers.fold(0, u64::wrapping_add)
}

/// Applies `change` to a copy of `set`, once for each item.
fn changed<S: Clone, T>(set: &S, items: &[T], change: impl Fn(&mut S, &T)) -> S {
    let mut set = set.clone();
    items.iter().for_each(|item| change(&mut set, item));
    set
}

/// Returns ranges of which about half are among `added`, and the others like them.
fn probes(added: &[Range], others: &[Range]) -> Vec<Range> {
    let mut random = ChaCha8Rng::seed_from_u64(3);
    let picks =
        (0..PROBES).filter_map(|_| [added, others][random.random_range(0..2)].choose(&mut random));
    picks.cloned().collect()
}

/// Returns the gaps in a range, by one search for each gap and each range.
fn blaze_gaps(set: &Blaze, within: Range) -> impl Iterator<Item = Range> {
    let mut next = Some(*within.start());
    let last = *within.end();
    iter::from_fn(move || {
        loop {
            let from = next?;
            let (range, is_member) = set.range_or_gap_at(from);
            next = (*range.end() < last).then(|| range.end() + 1);
            if !is_member {
                return Some(from..=last.min(*range.end()));
            }
        }
    })
}

/// Returns all gaps between ranges that end below `u64::MAX`.
fn complement(ranges: impl Iterator<Item = Range>) -> impl Iterator<Item = Range> {
    let mut next = 0;
    let bounds = ranges.map(Some).chain([None]);
    bounds.filter_map(move |range| {
        let Some(range) = range else {
            return Some(next..=u64::MAX);
        };
        let gap = (next < *range.start()).then(|| next..=range.start() - 1);
        next = range.end() + 1;
        gap
    })
}

fn reloaded<S: Serialize + DeserializeOwned>(set: &S) -> S {
    let mut bytes = Vec::new();
    bincode::serialize_into(&mut bytes, set).expect(VALID);
    bincode::deserialize(&bytes).expect(VALID)
}

/// Uses roaring's own format, which its support for serde would copy once more.
fn reloaded_natively(set: &RoaringTreemap) -> RoaringTreemap {
    let mut bytes = Vec::new();
    set.serialize_into(&mut bytes).expect(VALID);
    RoaringTreemap::deserialize_from(&bytes[..]).expect(VALID)
}

/// Records a row, after it has compared the results of its sides.
macro_rules! row {
    ($survey:ident, $name:literal, $input:ident; $($side:ident => $work:expr,)+) => {
        $survey.row(&format!("{}, {}", $name, $input), |rounds| {
            let checksums = [$($work.checksum()),+];
            assert!(checksums.iter().all(|sum| *sum == checksums[0]), "{}, {}: {checksums:?}", $name, $input);
            $(rounds.add($side, || $work);)+
        })
    };
}

/// Measures additions, lookups, gaps and the binary form, and with `is_whole` all others too.
fn measure(survey: &mut Survey, shape: Shape, count: u64, is_whole: bool) {
    let input = format!("{count} {shape:?}");
    let [added, others] = &[1, 2].map(|seed| shape.ranges(count, seed));
    let probes = &probes(added, others);
    let a = &Sets::of(added);
    let a = || black_box(a);

    row!(survey, "add", input;
        CONCORD => IntervalSet::of(black_box(added)),
        RANGEMAP => RangeMap::of(black_box(added)),
        BLAZE => Blaze::of(black_box(added)),
        ROARING => RoaringTreemap::of(black_box(added)),
    );
    measure_lookups(survey, &input, || (a(), probes));
    let window = |probe: Range| *probe.start()..=probe.start() + 200;
    row!(survey, "gaps of 200 numbers", input;
        CONCORD => ask(probes, |probe| sum(a().ours.gaps(window(probe)))),
        RANGEMAP => ask(probes, |probe| sum(a().map.gaps(&window(probe)))),
        BLAZE => ask(probes, |probe| sum(blaze_gaps(&a().blaze, window(probe)))),
    );
    row!(survey, "write and read bincode", input;
        CONCORD => reloaded(&a().ours),
        RANGEMAP => reloaded(&a().map),
        ROARING => reloaded_natively(&a().roaring),
    );
    if is_whole {
        measure_queries(survey, &input, a(), probes);
        measure_pairs(survey, &input, a(), others);
        measure_values(survey, &input, a(), added);
    }
}

/// `data` is a function so that sets which are built on demand are not built unless one of these rows is selected.
fn measure_lookups<'a>(
    survey: &mut Survey,
    input: &str,
    data: impl Fn() -> (&'a Sets, &'a [Range]),
) {
    fn look((sets, probes): (&Sets, &[Range]), contains: impl Fn(&Sets, u64) -> bool) -> u64 {
        ask(probes, |probe| contains(black_box(sets), *probe.end()))
    }
    let a = || black_box(data().0);
    row!(survey, "contains", input;
        CONCORD => look(data(), |a, number| a.ours.contains(number)),
        RANGEMAP => look(data(), |a, number| a.map.contains(&number)),
        BLAZE => look(data(), |a, number| a.blaze.contains(number)),
        ROARING => look(data(), |a, number| a.roaring.contains(number)),
    );
    row!(survey, "gaps of the whole set", input;
        CONCORD => sum(a().ours.gaps(ALL)),
        RANGEMAP => sum(a().map.gaps(&ALL)),
        BLAZE => sum(a().blaze.ranges().complement()),
        ROARING => sum(complement(a().roaring.listed())),
    );
}

fn measure_queries(survey: &mut Survey, input: &str, a: &Sets, probes: &[Range]) {
    let a = || black_box(a);
    let onwards = |probe: Range| *probe.start()..=u64::MAX;
    let first_gap = |probe: Range| {
        let gap = a().ours.gap_from(*probe.start());
        gap.map(|(from, to)| from..=to.unwrap_or(u64::MAX))
    };
    row!(survey, "gap_from", input;
        CONCORD => ask(probes, |probe| sum(first_gap(probe).into_iter())),
        RANGEMAP => ask(probes, |probe| sum(a().map.gaps(&onwards(probe)).take(1))),
        BLAZE => ask(probes, |probe| sum(blaze_gaps(&a().blaze, onwards(probe)).take(1))),
    );
    row!(survey, "contains_range", input;
        CONCORD => ask(probes, |probe| a().ours.contains_range(probe)),
        RANGEMAP => ask(probes, |probe| a().map.get(probe.start()).is_some_and(|it| it.end() >= probe.end())),
        BLAZE => ask(probes, |probe| a().blaze.range_at(*probe.start()).is_some_and(|it| it.end() >= probe.end())),
        ROARING => ask(probes, |probe| a().roaring.contains_range(probe)),
    );
    row!(survey, "overlaps", input;
        CONCORD => ask(probes, |probe| a().ours.overlaps(probe)),
        RANGEMAP => ask(probes, |probe| a().map.overlaps(&probe)),
        BLAZE => ask(probes, |probe| blaze_gaps(&a().blaze, probe.clone()).next() != Some(probe)),
        ROARING => ask(probes, |probe| a().roaring.range_cardinality(probe) > 0),
    );
}

fn measure_pairs(survey: &mut Survey, input: &str, a: &Sets, others: &[Range]) {
    let b = &Sets::of(others);
    let few = &Sets::of(&others[..3]);
    let a = || black_box(a);
    row!(survey, "remove from a copy", input;
        CONCORD => changed(&a().ours, others, |set, range| set.remove(range.clone())),
        RANGEMAP => changed(&a().map, others, |set, range| set.remove(range.clone())),
        ROARING => changed(&a().roaring, others, |set, range| _ = set.remove_range(range.clone())),
    );
    for (input, b) in [
        (input.to_owned(), b),
        (format!("{input} and 3 ranges"), few),
    ] {
        row!(survey, "intersection", input;
            CONCORD => sum(a().ours.intersection(&b.ours)),
            RANGEMAP => sum(a().map.intersection(&b.map)),
            BLAZE => sum(a().blaze.ranges() & b.blaze.ranges()),
            ROARING => (&a().roaring & &b.roaring).checksum(),
        );
        row!(survey, "difference", input;
            CONCORD => sum(a().ours.difference(&b.ours)),
            BLAZE => sum(a().blaze.ranges() - b.blaze.ranges()),
            ROARING => (&a().roaring - &b.roaring).checksum(),
        );
    }
    row!(survey, "merge into a copy", input;
        CONCORD => changed(&a().ours, &[&b.ours], |set, other| set.merge(other)),
        RANGEMAP => &a().map | &b.map,
        BLAZE => &a().blaze | &b.blaze,
        ROARING => &a().roaring | &b.roaring,
    );
    row!(survey, "merge into 3 ranges", input;
        CONCORD => changed(&few.ours, &[&a().ours], |set, other| set.merge(other)),
        BLAZE => &few.blaze | &a().blaze,
        ROARING => &few.roaring | &a().roaring,
    );
    survey.row(&format!("merge of 3 ranges, {input}"), |rounds| {
        let (mut ours, mut blaze, mut roaring) =
            (a().ours.clone(), a().blaze.clone(), a().roaring.clone());
        rounds.add(CONCORD, move || ours.merge(black_box(&few.ours)));
        rounds.add(BLAZE, move || blaze |= black_box(&few.blaze));
        rounds.add(ROARING, move || roaring |= black_box(&few.roaring));
    });
}

fn measure_values(survey: &mut Survey, input: &str, a: &Sets, added: &[Range]) {
    let same = &Sets::of(&Vec::from_iter(added.iter().rev().cloned()));
    let a = || black_box(a);
    row!(survey, "collect", input;
        CONCORD => IntervalSet::from_iter(black_box(added).iter().cloned()),
        BLAZE => Blaze::from_iter(black_box(added)),
        ROARING => RoaringTreemap::of(black_box(added)),
    );
    row!(survey, "iter", input;
        CONCORD => a().ours.checksum(),
        RANGEMAP => a().map.checksum(),
        BLAZE => a().blaze.checksum(),
        ROARING => a().roaring.checksum(),
    );
    row!(survey, "clone", input;
        CONCORD => a().ours.clone(),
        RANGEMAP => a().map.clone(),
        BLAZE => a().blaze.clone(),
        ROARING => a().roaring.clone(),
    );
    row!(survey, "==", input;
        CONCORD => u64::from(a().ours == same.ours),
        RANGEMAP => u64::from(a().map == same.map),
        BLAZE => u64::from(a().blaze == same.blaze),
        ROARING => u64::from(a().roaring == same.roaring),
    );
    survey.row(&format!("hash, {input}"), |rounds| {
        let hasher = BuildHasherDefault::<DefaultHasher>::new;
        rounds.add(CONCORD, move || hasher().hash_one(&a().ours));
        rounds.add(RANGEMAP, move || hasher().hash_one(&a().map));
        rounds.add(BLAZE, move || hasher().hash_one(&a().blaze));
    });

    survey.row(&format!("write JSON, {input}"), |rounds| {
        rounds.add(CONCORD, || serde_json::to_vec(&a().ours));
        rounds.add(RANGEMAP, || serde_json::to_vec(&a().map));
        rounds.add(ROARING, || serde_json::to_vec(&a().roaring));
    });
    let texts = [
        serde_json::to_string(&a().ours),
        serde_json::to_string(&a().map),
        serde_json::to_string(&a().roaring),
    ];
    let [ours, map, roaring] = &texts.map(|text| text.expect(VALID));
    row!(survey, "read JSON", input;
        CONCORD => serde_json::from_str::<IntervalSet>(ours).expect(VALID),
        RANGEMAP => serde_json::from_str::<RangeMap>(map).expect(VALID),
        ROARING => serde_json::from_str::<RoaringTreemap>(roaring).expect(VALID),
    );
    // The specification fixes the stored text, whereas roaring copies its memory.
    survey.row(&format!("encode and decode, {input}"), |rounds| {
        rounds.add(CONCORD, || {
            IntervalSet::decode(a().ours.encode().as_bytes()).expect(VALID)
        });
        rounds.add(ROARING, || reloaded_natively(&a().roaring));
    });
}

/// Measures sets that exceed the caches. Building them takes so long that each run does it once, and only on demand.
fn measure_million(survey: &mut Survey, shape: Shape) {
    const COUNT: u64 = 1_000_000;
    let input = format!("{COUNT} {shape:?}");
    let built = LazyCell::new(|| {
        let [added, others] = &[1, 2].map(|seed| shape.ranges(COUNT, seed));
        let mut sets = Sets::of(&[]);
        let times = [
            (CONCORD, timed(|| sets.ours = Set::of(added))),
            (RANGEMAP, timed(|| sets.map = Set::of(added))),
            (BLAZE, timed(|| sets.blaze = Set::of(added))),
            (ROARING, timed(|| sets.roaring = Set::of(added))),
        ];
        (sets, probes(added, others), times)
    });
    survey.row_measured(&format!("add, {input}"), || {
        Times::from(built.2.map(|(name, time)| (name, time.as_nanos() as f64)))
    });
    measure_lookups(survey, &input, || (&built.0, &built.1));
}

fn main() {
    survey::run("pullsync_operations", |survey| {
        for (shape, count, is_whole) in [
            (Shape::Dense, 10, true),
            (Shape::SparseHuge, 50, false),
            (Shape::Dense, 1_000, false),
            (Shape::SparseHuge, 1_000, true),
            (Shape::DenseHuge, 100_000, true),
            (Shape::DenseDescending, 50_000, false),
            (Shape::DenseSingles, 100_000, false),
            (Shape::Clustered, 50_000, false),
            (Shape::Sparse, 50_000, true),
            (Shape::SparseAscending, 50_000, false),
            (Shape::SparseHuge, 50_000, false),
            (Shape::Pages, 50_000, false),
        ] {
            measure(survey, shape, count, is_whole);
        }
        for shape in [Shape::Dense, Shape::Sparse] {
            measure_million(survey, shape);
        }
    });
}
