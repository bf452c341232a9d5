//! The clipping of ranges at a set's start limit (spec 4).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<clipping::Merges>("pullsync/limit")
        .with_summary("A merge adds exactly the numbers from the start limit on, and keeps the set canonical.")
        .restriction("at most 3 ranges in both sets together, and 1 instead of 48 in a block")
        .restriction("retyped: lists stand for bitmaps and blocks, bitmaps and large sets are not merged in bulk, and a set does not change its form by density")
}

concord_pullsync::pullsync_limit!(concord_pullsync::pullsync_union;
    #[variant(straddling_range_dropped, "A range that begins below the start limit is ignored as a whole.",
        { if to < self.start } => { if from < self.start })]
    mod clipping {
        use std::hint::select_unpredictable;
        use std::iter;

        use concord_prove::prelude::*;

        use crate::addition::add;
        use crate::specification::{Range, contains, is_canonical};

        /// Small, so that three ranges fill several blocks.
        const FILL: usize = 1;
        const CAPACITY: usize = 2;

        pub struct IntervalSet {
            start: u64,
            size: u64,
            form: Form,
        }

        enum Form {
            Flat(Vec<Range>),
            Dense(Bits),
            Blocked(Box<Blocks>),
        }

        struct Bits(Vec<Range>);

        struct Blocks(Vec<Range>);

        impl Blocks {
            fn of(blocks: Vec<Vec<Range>>) -> Self {
                Self(blocks.concat())
            }
        }

        impl IntervalSet {
            fn new(start: u64, (ranges, is_dense): &Stored) -> Self {
                let form = if *is_dense {
                    Form::Dense(Bits(ranges.to_vec()))
                } else {
                    Form::Flat(ranges.to_vec())
                };
                Self { start, size: 0, form }
            }

            fn list(&self) -> &[Range] {
                match &self.form {
                    Form::Flat(ranges) | Form::Dense(Bits(ranges)) => ranges,
                    Form::Blocked(blocks) => &blocks.0,
                }
            }

            fn ranges(&self) -> impl Iterator<Item = Range> {
                self.list().iter().copied()
            }

            /// A bitmap has no slices.
            fn slices(&self) -> impl Iterator<Item = &[Range]> {
                iter::once(self.list()).filter(|_| !matches!(self.form, Form::Dense(_)))
            }

            fn range_count(&self) -> usize {
                self.list().len()
            }

            fn insert_into_many(&mut self, from: u64, to: u64) {
                match &mut self.form {
                    Form::Flat(ranges) | Form::Dense(Bits(ranges)) => add(ranges, from, to),
                    Form::Blocked(blocks) => add(&mut blocks.0, from, to),
                };
            }

            fn merge_in_bulk(&mut self, _: &Self) -> bool {
                false
            }

            fn replace(&mut self, form: Form) {
                self.form = form;
            }

            fn choose_form(&mut self) {
                self.form = Form::Blocked(Box::new(Blocks(self.list().to_vec())));
            }
        }

        /// The ranges of a set, and whether it is a bitmap.
        type Stored = (List<Range, 3>, bool);

        #[derive(Clone, PartialEq)]
        pub struct Merge {
            start: u64,
            ours: Stored,
            theirs: Stored,
            /// Any number, so that the properties hold for all.
            probe: u64,
        }

        impl Merge {
            fn is_small(&self) -> bool {
                self.ours.0.len() + self.theirs.0.len() <= 3
            }

            fn is_valid(&self, ranges: &[Range]) -> bool {
                joined(|| {
                    is_canonical(ranges) && ranges.first().is_none_or(|first| first.0 >= self.start)
                })
            }
        }

        /// Each operation is about any two sets, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Merges;

        impl StateMachine for Merges {
            type Op = Merge;

            fn update(&mut self, op: &Merge) {
                // The precondition saves no paths, because `update` is explored without it.
                if !op.is_small() {
                    return;
                }
                let mut set = IntervalSet::new(op.start, &op.ours);
                set.merge(&IntervalSet::new(0, &op.theirs));
                ensure("canonical", op.is_valid(set.list()));
                let expected = || {
                    contains(&op.ours.0, op.probe)
                        || op.probe >= op.start && contains(&op.theirs.0, op.probe)
                };
                ensure(
                    "clipped_union",
                    joined(|| contains(set.list(), op.probe) == expected()),
                );
            }

            fn precondition(&self, op: &Merge) -> bool {
                op.is_small() && op.is_valid(&op.ours.0) && is_canonical(&op.theirs.0)
            }
        }
    }
);
