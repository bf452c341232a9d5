//! An interval set beside its reference, and the comparisons of their methods.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use concord_model_harness::world::{Violation, require};
use concord_pullsync::{Gap, IntervalSet};

use super::naive::{Naive, Range};
use super::{EXACT, GROW, MAX, NORMAL};

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Checked {
    pub(super) set: IntervalSet,
    pub(super) limit: u64,
    /// The numbers that the set must contain.
    pub(super) held: Naive,
}

impl Checked {
    pub(super) fn new(limit: u64, ranges: &[Range]) -> Self {
        let mut set = IntervalSet::new(limit);
        set.extend(ranges.iter().map(|&(from, to)| from..=to));
        let held = Naive::new(ranges.iter().copied()).within(limit, MAX);
        Checked { set, limit, held }
    }

    /// Expects further numbers from the set's limit on.
    pub(super) fn expect(&mut self, added: &Naive) {
        self.held = self.held.union(&added.within(self.limit, MAX));
    }

    /// Returns the gaps. Numbers below the set's limit never count as missing.
    pub(super) fn missing(&self) -> Naive {
        self.held.complement().within(self.limit, MAX)
    }

    /// Requires that each of these methods has had the right result.
    fn check_results<const N: usize>(
        &self,
        results: [(&str, bool); N],
        arguments: impl Fn() -> String,
    ) -> Result<(), Violation> {
        for (method, is_exact) in results {
            require!(
                EXACT,
                is_exact,
                "`{method}` of the set {:?} has a wrong result{}",
                self.set,
                arguments()
            );
        }
        Ok(())
    }

    pub(super) fn check_contents(&self) -> Result<(), Violation> {
        let Checked { set, held, .. } = self;
        if !set.ranges().eq(held.0.iter().copied()) {
            let actual = Naive::new(set.ranges());
            let lost = held.without(&actual).0;
            require!(
                GROW,
                lost.is_empty(),
                "the set {set:?} lacks {}..={}, which were added",
                lost[0].0,
                lost[0].1
            );
            require!(
                NORMAL,
                actual.0.iter().copied().eq(set.ranges()),
                "the ranges of the set {set:?} are not ascending, disjoint and merged"
            );
            let (from, to) = actual.without(held).0[0];
            let text = format!("the set {set:?} must not contain {from}..={to}");
            return Err(Violation::new(&EXACT, text));
        }
        let results = [
            ("start", set.start() == self.limit),
            ("len", set.len() == held.len()),
            ("is_empty", set.is_empty() == held.0.is_empty()),
            ("last", set.last() == held.0.last().map_or(0, |it| it.1)),
            ("is_canonical", set.is_canonical()),
        ];
        self.check_results(results, String::new)
    }

    /// Checks the indexes and counters that a large set keeps beside its ranges, by the methods that read them.
    pub(super) fn check_form(&self) -> Result<(), Violation> {
        let set = &self.set;
        let missing = self.missing();
        for (index, &(from, to)) in missing.0.iter().enumerate() {
            let gap = Some((from, (to < MAX).then_some(to)));
            let after_last = index.checked_sub(1).map_or(0, |last| missing.0[last].1 + 1);
            let results = [
                ("contains", !set.contains(from) && !set.contains(to)),
                (
                    "gap_from",
                    [after_last, from].map(|it| set.gap_from(it)) == [gap; 2],
                ),
            ];
            self.check_results(results, || format!(" at the gap {from}..={to}"))?;
        }
        for &(from, to) in &self.held.0 {
            let results = [("contains", set.contains(from) && set.contains(to))];
            self.check_results(results, || format!(" at the range {from}..={to}"))?;
        }
        self.check_twin(&self.reloaded()?)
    }

    /// Returns the set after a round trip through a binary format, in which it has its compact form.
    pub(super) fn reloaded(&self) -> Result<IntervalSet, Violation> {
        bincode::deserialize(&compact(&self.set)).map_err(|error| {
            let text = format!("the compact form of {:?} is refused: {error}", self.set);
            Violation::new(&NORMAL, text)
        })
    }

    /// Checks a set that has the same numbers, but may have another form.
    fn check_twin(&self, twin: &IntervalSet) -> Result<(), Violation> {
        let set = &self.set;
        require!(
            NORMAL,
            twin.start() == self.limit && twin.iter().eq(self.held.iter()),
            "the set {set:?} becomes {twin:?} when it is parsed or built again"
        );
        let hash = |set| BuildHasherDefault::<DefaultHasher>::new().hash_one(set);
        let results = [
            ("eq", [set == twin, twin == set] == [true; 2]),
            ("hash", hash(set) == hash(twin)),
            ("serialize", compact(set) == compact(twin)),
        ];
        self.check_results(results, || " beside an equal set".to_owned())
    }

    /// Checks the conversions, and each query at these numbers and between any two of them.
    pub(super) fn check_queries(&self, points: &[u64]) -> Result<(), Violation> {
        let Checked { set, held, limit } = self;
        let text = set.encode();
        let (Ok(decoded), Some(read)) = (IntervalSet::decode(text.as_bytes()), deserialized(&text))
        else {
            let text = format!("the text {text:?} of the set {set:?} is refused");
            return Err(Violation::new(&NORMAL, text));
        };
        let descending = Vec::from_iter(held.0.iter().rev().copied().chain([(1, 0)]));
        let descending = Checked::new(*limit, &descending).set;
        for twin in [&decoded, &read, &descending] {
            self.check_twin(twin)?;
        }
        self.check_form()?;
        let collected = IntervalSet::from_iter(points.iter().copied());
        let singles = Naive::new(points.iter().map(|point| (*point, *point)));
        let unlimited = IntervalSet::from_iter(held.iter());
        let results = [
            ("encode", text == held.text(*limit)),
            (
                "serialize",
                serde_json::to_value(set).is_ok_and(|it| it == text),
            ),
            ("fmt", format!("{set:?}") == format!("{descending:?}")),
            ("into_iter", set.into_iter().eq(held.iter())),
            ("into_iter", set.clone().into_iter().eq(held.iter())),
            ("from_iter", collected.iter().eq(singles.iter())),
            ("eq", (*set == unlimited) == (*limit == 0)),
            ("default", IntervalSet::default() == IntervalSet::new(0)),
        ];
        self.check_results(results, String::new)?;

        let missing = self.missing();
        for ceiling in points.iter().copied().map(Some).chain([None]) {
            let gap = set.next(ceiling);
            let reported = gap.start.filter(|_| !gap.empty);
            require!(
                GROW,
                reported.is_none_or(|from| !held.overlaps(from, gap.end.unwrap_or(MAX))),
                "the set {set:?} reports {gap:?} as missing, although some of these numbers were added"
            );
            let results = [("next", gap == below(first_gap(&missing, 0), ceiling))];
            self.check_results(results, || format!(" for the ceiling {ceiling:?}"))?;
        }
        for &from in points {
            let results = [
                ("contains", set.contains(from) == held.overlaps(from, from)),
                ("gap_from", set.gap_from(from) == first_gap(&missing, from)),
            ];
            self.check_results(results, || format!(" for {from}"))?;
            for &to in points {
                self.check_range(from, to, &missing)?;
            }
        }
        Ok(())
    }

    /// Checks each method that takes the range `from..=to`, which may be inverted.
    fn check_range(&self, from: u64, to: u64, missing: &Naive) -> Result<(), Violation> {
        let set = &self.set;
        let range = Naive::new([(from, to)]);
        let inside = self.held.within(from, to);
        let mut rest = self.clone();
        rest.remove(from, to);

        // Moving one number keeps the size of a set, and often its ends.
        let mut moved = set.clone();
        let can_move = self.held.overlaps(from, from) && missing.overlaps(to, to);
        if can_move {
            moved.remove(from..=from);
            moved.extend([to]);
        }
        let results = [
            (
                "contains_range",
                set.contains_range(from..=to) == (inside == range),
            ),
            ("overlaps", set.overlaps(from..=to) != inside.0.is_empty()),
            (
                "gaps",
                set.gaps(from..=to).eq(missing.within(from, to).iter()),
            ),
            ("remove", rest.check_contents().is_ok()),
            ("eq", [*set != moved, moved != *set] == [can_move; 2]),
        ];
        self.check_results(results, || format!(" for {from}..={to}"))?;
        if from <= to {
            self.check_pair(&Checked::new(0, &[(from, to)]))?;
        }
        Ok(())
    }

    /// Checks the methods that take another set, in both directions.
    pub(super) fn check_pair(&self, other: &Self) -> Result<(), Violation> {
        for (one, other) in [(self, other), (other, self)] {
            let only = one.held.without(&other.held);
            let both = one.held.without(&only);
            let are_equal = (one.limit, &one.held) == (other.limit, &other.held);
            let results = [
                (
                    "intersection",
                    one.set.intersection(&other.set).eq(both.iter()),
                ),
                ("difference", one.set.difference(&other.set).eq(only.iter())),
                ("eq", (one.set == other.set) == are_equal),
            ];
            one.check_results(results, || format!(" for the set {:?}", other.set))?;
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, from: u64, to: u64) {
        self.set.remove(from..=to);
        self.held = self.held.without(&Naive::new([(from, to)]));
    }
}

fn compact(set: &IntervalSet) -> Vec<u8> {
    bincode::serialize(set).expect("a string can be written to memory")
}

/// Returns the set that serde reads from a string.
pub(super) fn deserialized(text: &str) -> Option<IntervalSet> {
    serde_json::from_value(text.into()).ok()
}

/// Returns the start of the first gap at or after `from`, and its end if it has one.
fn first_gap(missing: &Naive, from: u64) -> Option<(u64, Option<u64>)> {
    let &(start, end) = missing.0.iter().find(|gap| gap.1 >= from)?;
    Some((start.max(from), (end < MAX).then_some(end)))
}

/// Returns the answer of `next`, given the first gap (spec 4).
fn below(gap: Option<(u64, Option<u64>)>, ceiling: Option<u64>) -> Gap {
    let (start, end, empty) = match (gap, ceiling) {
        (None, None | Some(0)) => (None, None, true),
        (Some((start, end)), None | Some(0)) => (Some(start), end, false),
        (Some((start, end)), Some(top)) if start <= top => {
            (Some(start), Some(end.unwrap_or(top).min(top)), false)
        }
        (_, Some(top)) => (Some(top), Some(top), true),
    };
    Gap { start, end, empty }
}
