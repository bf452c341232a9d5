//! The addition and the union of lists of ranges (spec 4).
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod limit;

use concord_prove::{Proof, provable};

const LARGE_SETS: &str = "property tests compare bitmaps and blocks with lists";

/// Returns these proofs.
pub fn proofs() -> Vec<Proof> {
    vec![
        Proof::new::<addition::Intervals>("pullsync/add")
            .with_summary("Adding a range is set union, and keeps the list canonical.")
            .restriction("at most 9 ranges before an addition")
            .restriction(LARGE_SETS),
        Proof::new::<union::Intervals>("pullsync/merge")
            .with_summary("Merging two lists is set union, and the result is canonical.")
            .restriction("at most 5 ranges in both lists together, 3 in the second, and 2 instead of 48 in a block")
            .restriction(LARGE_SETS),
        limit::proof().restriction(LARGE_SETS),
    ]
}

#[provable]
mod specification {
    use concord_prove::prelude::*;

    pub type Range = (u64, u64);

    /// Returns whether the ranges are ascending, not inverted, and separated by gaps.
    pub fn is_canonical(ranges: &[Range]) -> bool {
        joined(|| {
            let is_apart = |pair: &[Range]| i128::from(pair[0].1) + 1 < i128::from(pair[1].0);
            ranges.iter().all(|range| range.0 <= range.1) && ranges.windows(2).all(is_apart)
        })
    }

    pub fn contains(ranges: &[Range], number: u64) -> bool {
        joined(|| {
            ranges
                .iter()
                .any(|range| joined(|| range.0 <= number && number <= range.1))
        })
    }
}

concord_pullsync::pullsync_add!(
    #[variant(end_wraps, "The number after the last one is 0, so a range up to the maximum touches nothing.",
        { to.saturating_add(1) } => { to.wrapping_add(1) })]
    #[variant(neighbours_stay_apart, "A range is not merged with one that ends just before it.",
        { from.saturating_sub(1) } => { from })]
    #[variant(search_misses_neighbour, "The binary search, which the usual addition skips, misses an adjacent range.",
        { range.0 <= number } => { range.0 < number })]
    pub mod addition {
        use concord_prove::prelude::*;

        use super::specification::{Range, contains, is_canonical};

        #[derive(Clone, Default, PartialEq)]
        pub struct Intervals(List<Range, 10>);

        #[derive(Clone, PartialEq)]
        pub enum Op {
            /// Starts from any list, so that a bug in long lists has a short counterexample.
            Load(List<Range, 9>),
            /// `probe` is any number, so that the effect holds for all.
            Add { from: u64, to: u64, probe: u64 },
        }

        impl StateMachine for Intervals {
            type Op = Op;

            fn update(&mut self, op: &Op) {
                let mut ranges = self.0.to_vec();
                match *op {
                    Op::Load(ref loaded) => ranges = loaded.to_vec(),
                    Op::Add { from, to, .. } => {
                        add(&mut ranges, from, to);
                    }
                }
                self.0 = List::new(ranges);
            }

            fn precondition(&self, op: &Op) -> bool {
                match op {
                    Op::Load(loaded) => self.0.is_empty() && is_canonical(loaded),
                    Op::Add { from, to, .. } => self.0.len() <= 9 && from <= to,
                }
            }

            fn invariant(&self) -> bool {
                ensure("canonical", is_canonical(&self.0));
                true
            }

            fn effect(&self, op: &Op, after: &Self) -> bool {
                if let Op::Add { from, to, probe } = *op {
                    let expected = contains(&self.0, probe) || contains(&[(from, to)], probe);
                    ensure("set_union", contains(&after.0, probe) == expected);
                }
                true
            }
        }
    }
);

concord_pullsync::pullsync_union!(
    #[variant(end_wraps, "A range up to the maximum is taken to end before every other.",
        { from > open.1.saturating_add(1) } => { from > open.1.wrapping_add(1) })]
    #[variant(inner_range_cuts, "A range that lies within the open one shortens it.",
        { open.1 = open.1.max(to); } => { open.1 = to; })]
    pub mod union {
        use std::hint::select_unpredictable;

        use concord_prove::prelude::*;

        use super::specification::{Range, contains, is_canonical};

        /// Small, so that short lists fill several blocks.
        const FILL: usize = 2;
        const CAPACITY: usize = FILL;

        #[derive(Clone, Default, PartialEq)]
        pub struct Intervals(List<Range, 5>);

        #[derive(Clone, PartialEq)]
        pub struct Merge {
            other: List<Range, 3>,
            /// Any number, so that the effect holds for all.
            probe: u64,
        }

        impl StateMachine for Intervals {
            type Op = Merge;

            fn update(&mut self, op: &Merge) {
                if self.0.len() + op.other.len() <= 5 {
                    let (mut blocks, last) = union(self.0.chunks(FILL), op.other.chunks(FILL));
                    blocks.push(last);
                    self.0 = List::new(blocks.concat());
                }
            }

            fn precondition(&self, op: &Merge) -> bool {
                self.0.len() + op.other.len() <= 5 && is_canonical(&op.other)
            }

            fn invariant(&self) -> bool {
                ensure("canonical", is_canonical(&self.0));
                true
            }

            fn effect(&self, op: &Merge, after: &Self) -> bool {
                let expected = contains(&self.0, op.probe) || contains(&op.other, op.probe);
                ensure("set_union", contains(&after.0, op.probe) == expected);
                true
            }
        }
    }
);
