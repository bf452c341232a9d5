//! Convex sets of clock values, as difference bound matrices (Dill, "Timing Assumptions and Verification of Finite-State
//! Concurrent Systems", 1989).
//!
//! Invariant: the matrix is canonical, that is, each entry is the tightest bound that the entries imply. Equal sets
//! therefore have equal matrices. No bound is strict, and no zone is empty.

use serde::Serialize;

const UNBOUNDED: i64 = i64::MAX;

/// The possible values of some clocks, in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Zone {
    /// The number of clocks, plus one for the constant 0, which has index 0.
    size: usize,
    /// The entry in row `i` and column `j` is the maximum of `x[i] - x[j]`.
    bounds: Vec<i64>,
}

/// The value of a new clock.
#[derive(Clone, Copy)]
pub(crate) enum Initial {
    Zero,
    /// Any value that is not negative.
    Any,
    /// The value of the clock that had this index before the insertion.
    EqualTo(usize),
}

impl Default for Zone {
    fn default() -> Self {
        Zone::from_fn(1, |_, _| 0)
    }
}

impl Zone {
    fn from_fn(size: usize, bound: impl Fn(usize, usize) -> i64) -> Self {
        let entries = (0..size * size).map(|entry| (entry / size, entry % size));
        let bounds = entries.map(|(i, j)| if i == j { 0 } else { bound(i, j) });
        Zone {
            size,
            bounds: bounds.collect(),
        }
    }

    fn bound(&self, i: usize, j: usize) -> i64 {
        self.bounds[i * self.size + j]
    }

    /// Returns the greatest value of a clock.
    pub(crate) fn max(&self, clock: usize) -> i64 {
        self.bound(clock + 1, 0)
    }

    /// Adds a clock before the one with this index.
    pub(crate) fn insert(&mut self, clock: usize, initial: Initial) {
        let new = clock + 1;
        let source = match initial {
            Initial::EqualTo(other) => other + 1,
            Initial::Zero | Initial::Any => 0,
        };
        let old = |i| {
            if i == new {
                source
            } else {
                i - usize::from(i > new)
            }
        };
        *self = Zone::from_fn(self.size + 1, |i, j| match initial {
            Initial::Any if i == new => UNBOUNDED,
            _ => self.bound(old(i), old(j)),
        });
    }

    pub(crate) fn remove(&mut self, clock: usize) {
        let old = |i| i + usize::from(i > clock);
        *self = Zone::from_fn(self.size - 1, |i, j| self.bound(old(i), old(j)));
    }

    /// Keeps the values in which a clock has at least `min`, which must not exceed [`Zone::max`].
    pub(crate) fn require(&mut self, clock: usize, min: i64) {
        *self = Zone::from_fn(self.size, |i, j| {
            let through = sum(sum(self.bound(i, 0), -min), self.bound(clock + 1, j));
            self.bound(i, j).min(through)
        });
    }

    /// Lets any time pass in which no clock exceeds its deadline.
    pub(crate) fn elapse(&mut self, deadlines: &[i64]) {
        let max = |i| {
            let clocks = (1..).zip(deadlines);
            let limits = clocks.map(|(j, deadline)| sum(self.bound(i, j), *deadline));
            limits.min().filter(|_| i > 0).unwrap_or(0)
        };
        let maximums = Vec::from_iter((0..self.size).map(max));
        *self = Zone::from_fn(self.size, |i, j| match j {
            0 => maximums[i],
            _ => self.bound(i, j).min(maximums[i] + self.bound(0, j)),
        });
    }
}

fn sum(one: i64, other: i64) -> i64 {
    if one.max(other) == UNBOUNDED {
        UNBOUNDED
    } else {
        one + other
    }
}
