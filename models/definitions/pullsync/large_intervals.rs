//! Compares large interval sets, which are stored as bitmaps or in blocks, with a sorted list of ranges.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use concord_systems::pullsync::interval::faulty;
use concord_systems::pullsync::strategy::{Inside, Intervals};
use concord_systems::pullsync::{IntervalSet, Strategies};
use serde::{Deserialize, Serialize};

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::pullsync::display::{range, ranges};
use crate::registry::Precompiled;

/// Returns the model `pullsync/large_intervals`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<LargeSet>()
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Add(u64, u64),
    /// Adds 40 non-adjacent numbers starting at this one, which splits a block of ranges.
    Scatter(u64),
    /// Merges the initial set of the named setup into the set.
    Merge(String),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct LargeSet {
    strategies: Intervals,
    /// The setup and the actions so far. They determine the representation, which `IntervalSet` omits from its
    /// equality.
    history: (String, Vec<Action>),
    set: IntervalSet,
    reference: Vec<(u64, u64)>,
}

impl LargeSet {
    fn build(setup: &str, strategies: Intervals) -> Self {
        // The limit, the first range, and the number and distance of the other ranges.
        let (start, first, count, stride) = match setup {
            "flat" => (0, (0, 0), 63, 5),
            "bits" => (70, (75, 80), 70, 131),
            "bits_after_prefix" => (3, (3, 700), 70, 9),
            _ => (1, (9, 20), 150, 1000),
        };
        let history = (setup.to_owned(), Vec::new());
        let mut pair = Self {
            strategies,
            history,
            set: IntervalSet::new(start),
            reference: Vec::new(),
        };
        let others = (1..=count).map(|at| (first.1 + at * stride, first.1 + at * stride + at % 4));
        pair.add([first].into_iter().chain(others));
        pair
    }

    fn add(&mut self, ranges: impl IntoIterator<Item = (u64, u64)>) {
        for (from, to) in ranges {
            // A wrong refusal shows as a missing range.
            _ = faulty::add(&mut self.set, from, to, self.strategies);
            self.reference.push((from, to));
        }
    }

    fn normalize(&mut self) {
        let start = self.set.start();
        self.reference.retain_mut(|range| {
            range.0 = range.0.max(start);
            range.0 <= range.1
        });
        self.reference.sort_unstable();
        self.reference.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1 + 1;
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
    }

    fn observe(&self) -> Comparison {
        let Self { set, reference, .. } = self;
        // The limit turns an endless iterator into a mismatch.
        let actual = Vec::from_iter(set.ranges().take(reference.len() + 1));
        compare!(
            "the ranges around the first difference",
            actual,
            *reference,
            |all| {
                let equal = actual.iter().zip(reference).take_while(|(a, b)| a == b);
                ranges(
                    all.iter()
                        .copied()
                        .skip(equal.count().saturating_sub(1))
                        .take(3),
                )
            }
        );
        let last = reference[reference.len() - 1].1;
        compare!((set.last(), set.is_canonical()), (last, true));
        for (at, &(from, to)) in reference.iter().enumerate() {
            let edges = [from.wrapping_sub(1), from, to, to + 1];
            compare!(
                edges.map(|number| set.contains(number)),
                [false, true, true, false]
            );
            let gap = Some((to + 1, reference.get(at + 1).map(|next| next.0 - 1)));
            compare!([from, to + 1].map(|number| set.gap_from(number)), [gap; 2]);
        }
        for beyond in [last + 64, last + 128] {
            compare!(
                (set.contains(beyond), set.gap_from(beyond)),
                (false, Some((beyond, None)))
            );
        }
        let decoded = IntervalSet::decode(set.encode().as_bytes());
        compare!(decoded.as_ref(), Ok(set));
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        match decoded.is_ok_and(|decoded| hasher.hash_one(decoded) == hasher.hash_one(set)) {
            true => Ok(()),
            false => Err("equal sets have different hashes".to_owned()),
        }
    }
}

/// Describes the initial set of a setup.
fn setup_text(setup: &str) -> &'static str {
    match setup {
        "flat" => "a set stored as a list",
        "bits" => "a set stored as a bitmap",
        "bits_after_prefix" => "a set stored as a long first range and a bitmap",
        _ => "a set stored in blocks",
    }
}

impl Pair for LargeSet {
    type Strategies = Strategies;
    type Action = Action;

    const NAME: &str = "pullsync/large_intervals";
    const STATEMENT: &str = comparison!(
        "A large interval set has the same ranges as a sorted reference \
        list, answers queries at every range boundary correctly, and equals the result of \
        parsing its text encoding."
    );
    const WITNESS: (&str, &str) = ("many_blocks", "A set has more than 256 ranges.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "nested_range_kept",
        statement: "A range that is strictly inside another is kept as a separate entry.",
        seed: |strategies| strategies.intervals.inside = Inside::Kept,
    }];
    const SETUPS: &[&str] = &["flat", "bits", "bits_after_prefix", "blocks"];
    const KINDS: &[&str] = &["add", "scatter", "merge"];
    const STEPS: u8 = 2;

    fn new(setup: &str, strategies: Strategies) -> Self {
        Self::build(setup, strategies.intervals)
    }

    fn actions(&self) -> Vec<Action> {
        let range = |at: usize| self.reference[at.min(self.reference.len() - 1)];
        let last = range(usize::MAX).1;
        let mut actions = vec![
            Action::Add(0, range(0).0),
            Action::Add(range(0).0 + 1, range(0).0 + 2),
            Action::Add(last + 2, last + 200),
            Action::Add(last + 100_000, last + 100_000),
            Action::Scatter(range(20).1 + 2),
            Action::Scatter(last + 2),
        ];
        // These lengths are close to a 64-bit word, and the first block ends with range 47.
        actions.extend(
            [61, 62, 64].map(|length| Action::Add(range(9).1 + 1, range(9).1 + 1 + length)),
        );
        for (first, last) in [(0, 1), (47, 48), (5, 66), (10, 111), (40, 140)] {
            let from = range(first).1 + 1;
            actions.push(Action::Add(from, range(last).0.saturating_sub(1).max(from)));
        }
        actions.extend(
            Self::SETUPS
                .iter()
                .map(|&setup| Action::Merge(setup.into())),
        );
        actions.dedup();
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Add(..) => "add",
            Action::Scatter(_) => "scatter",
            Action::Merge(_) => "merge",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match &action {
            Action::Add(from, to) => self.add([(*from, *to)]),
            Action::Scatter(from) => self.add((0..40).map(|at| (from + 2 * at, from + 2 * at))),
            Action::Merge(setup) => {
                let other = Self::build(setup, self.strategies);
                faulty::merge(&mut self.set, &other.set, self.strategies);
                self.reference.extend(other.reference);
            }
        }
        self.history.1.push(action);
        self.normalize();
        self.observe()
    }

    fn describe_setup(setup: &str) -> String {
        format!("start with {}", setup_text(setup))
    }

    fn describe(action: &Action) -> String {
        match action {
            Action::Add(from, to) => format!("add {}", range((*from, *to))),
            Action::Scatter(from) => format!("add 40 non-adjacent numbers starting at {from}"),
            Action::Merge(setup) => format!("merge {}", setup_text(setup)),
        }
    }

    fn displayed(&self) -> serde_json::Value {
        // The limit guards against an endless iterator.
        let ranges = Vec::from_iter(self.set.ranges().take(2 * self.reference.len()));
        let only_in = |all: &[(u64, u64)], others: &[(u64, u64)]| {
            let extra = all.iter().filter(|it| !others.contains(it));
            extra.copied().map(range).collect()
        };
        crate::readable::parts([
            ("number of ranges", ranges.len().into()),
            ("only in the set", only_in(&ranges, &self.reference)),
            ("only in the reference", only_in(&self.reference, &ranges)),
        ])
    }

    fn is_witness(&self) -> bool {
        self.reference.len() > 256
    }
}
