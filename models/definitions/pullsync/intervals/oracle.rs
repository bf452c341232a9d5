//! A reference interval set, with one bit per span of numbers.

use serde::Serialize;

/// Ascending spans that partition all numbers. A set of the model contains each span wholly or not at all.
pub(super) type Spans = &'static [(u64, u64)];

/// A reference interval set: one bit for each span that it contains, starting with the lowest bit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Held(u16);

impl Held {
    /// Returns whether the set contains the span with this index.
    pub(super) fn has(self, span: usize) -> bool {
        self.0 & (1 << span) != 0
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns the set with the spans `from..=to` added, except those below `limit`.
    pub(super) fn with(mut self, from: usize, to: usize, limit: usize) -> Self {
        for span in from.max(limit)..=to {
            self.0 |= 1 << span;
        }
        self
    }

    /// Returns the set with the spans of `other` added, except those below `limit`.
    pub(super) fn and(mut self, other: Self, limit: usize) -> Self {
        self.0 |= other.0 >> limit << limit;
        self
    }

    /// Returns the start of the first gap at or after span `from`, and its end if it has one.
    pub(super) fn missing(self, spans: Spans, from: usize) -> Option<(u64, Option<u64>)> {
        let first = (from..spans.len()).find(|span| !self.has(*span))?;
        let behind = (first..spans.len()).find(|span| self.has(*span));
        Some((spans[first].0, behind.map(|behind| spans[behind - 1].1)))
    }

    /// Returns whether the set contains any number in `from..=to`.
    pub(super) fn has_some(self, spans: Spans, from: u64, to: u64) -> bool {
        let mut spans = spans.iter().enumerate();
        spans.any(|(at, span)| self.has(at) && from <= span.1 && span.0 <= to)
    }

    /// Returns the largest number in the set, or 0 if it is empty.
    pub(super) fn last(self, spans: Spans) -> u64 {
        let last = (0..spans.len()).rev().find(|span| self.has(*span));
        last.map_or(0, |last| spans[last].1)
    }
}
