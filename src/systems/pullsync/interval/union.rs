//! The union of two sorted lists of ranges.

use std::hint::select_unpredictable;

use concord_base::provable;

use super::blocks::{CAPACITY, FILL};
use super::list::Range;

provable!(
    mod pullsync_union {
        /// Returns the canonical union of two sorted lists, each given as slices: the full blocks, and the last block.
        pub(super) fn union<'a>(
            left: impl Iterator<Item = &'a [Range]>,
            right: impl Iterator<Item = &'a [Range]>,
        ) -> (Vec<Vec<Range>>, Vec<Range>) {
            let mut left = left.filter(|ranges| !ranges.is_empty());
            let mut right = right.filter(|ranges| !ranges.is_empty());
            let mut next = [
                left.next().unwrap_or_default(),
                right.next().unwrap_or_default(),
            ];
            let Some(first) = next.into_iter().filter_map(<[_]>::first).min() else {
                return (Vec::new(), Vec::new());
            };
            let mut collector = Collector::new(*first);
            loop {
                next = collector.take(next);
                match next {
                    [[], _] => match left.next() {
                        Some(more) => next[0] = more,
                        None => break,
                    },
                    _ => match right.next() {
                        Some(more) => next[1] = more,
                        None => break,
                    },
                }
            }
            let rest = next.into_iter().chain(left).chain(right);
            rest.flatten().for_each(|range| collector.push(*range));
            let mut last = collector.block();
            last.push(collector.open);
            (collector.full, last)
        }

        /// A builder that takes ranges sorted by start, and merges those that touch.
        struct Collector {
            full: Vec<Vec<Range>>,
            buffer: [Range; FILL],
            /// The number of ranges in the buffer.
            length: usize,
            /// The last range, which may still grow.
            open: Range,
        }

        impl Collector {
            fn new(first: Range) -> Self {
                Self {
                    full: Vec::new(),
                    buffer: [(0, 0); FILL],
                    length: 0,
                    open: first,
                }
            }

            /// Merges two sorted lists until one is empty, and returns the remainders. Branch-free, because order and overlap
            /// are unpredictable.
            fn take<'a>(&mut self, [left, right]: [&'a [Range]; 2]) -> [&'a [Range]; 2] {
                let (mut i, mut j) = (0, 0);
                while i < left.len() && j < right.len() {
                    self.make_room();
                    let (mut open, mut length) = (self.open, self.length);
                    while i < left.len() && j < right.len() && length < FILL {
                        let (one, other) = (left[i], right[j]);
                        let is_one = one.0 <= other.0;
                        i += usize::from(is_one);
                        j += usize::from(!is_one);
                        let from = one.0.min(other.0);
                        let to = select_unpredictable(is_one, one.1, other.1);
                        let is_apart = from > open.1.saturating_add(1);
                        self.buffer[length] = open;
                        length += usize::from(is_apart);
                        open.0 = select_unpredictable(is_apart, from, open.0);
                        open.1 = open.1.max(to);
                    }
                    (self.open, self.length) = (open, length);
                }
                [&left[i..], &right[j..]]
            }

            /// Adds a range that does not start before any earlier one.
            fn push(&mut self, range: Range) {
                if range.0 > self.open.1.saturating_add(1) {
                    self.make_room();
                    self.buffer[self.length] = self.open;
                    self.length += 1;
                    self.open = range;
                } else {
                    self.open.1 = self.open.1.max(range.1);
                }
            }

            fn make_room(&mut self) {
                if self.length == FILL {
                    self.full.push(self.block());
                    self.length = 0;
                }
            }

            fn block(&self) -> Vec<Range> {
                let mut block = Vec::with_capacity(CAPACITY + 1);
                block.extend_from_slice(&self.buffer[..self.length]);
                block
            }
        }
    }
);
