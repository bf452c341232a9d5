//! Memoized search: each transition is computed once for all states that agree in the components that it reads.
//!
//! A state is split into components (*parts*), each of which is interned, as in Spin's collapse compression. The search
//! handles only *rows*, the arrays of these ids, and calls the model when a table lookup misses.

mod covering;
mod digests;
mod expanded;
mod frontier;
mod interner;
mod machine;
mod reloading;
mod sampling;
mod tables;
mod worker;

use std::any::Any;
use std::fmt::Debug;
use std::hash::Hash;

pub use covering::Budgets;
pub use frontier::Memoized;
pub use interner::Interner;
pub use machine::{Entry, MAX_PARTS, Machine, Move, NewValue};
pub use reloading::ReloadedRows;
pub use tables::{Missing, Question, RowLookup, View};

use super::fingerprint::{Fingerprint, Hashing};

/// A model adapter that fills the memoization tables ([`Machine`]) by running the model. Only the leading thread calls
/// it.
pub trait Learner {
    /// Returns the number of interned components per state, at most [`MAX_PARTS`].
    fn width(&self) -> usize;

    /// Interns the initial states, and returns their component ids, concatenated.
    fn initial(&mut self, machine: &mut Machine) -> Vec<u32>;

    /// Runs the model to compute the result that a lookup missed, and stores it in the tables.
    fn learn(&mut self, missing: &Missing, machine: &mut Machine);

    /// Restricts predicate evaluation to the predicates whose bits are set in `open`.
    fn narrow(&mut self, open: u64, machine: &mut Machine);

    /// Runs the model on the sample's state, ignoring the boundary, and describes the first difference from the
    /// memoized results. Only the predicates in the mask `open` are compared.
    fn difference(
        &mut self,
        sample: &Sample<'_>,
        open: u64,
        machine: &mut Machine,
    ) -> Option<String>;

    fn decoder(&self) -> &dyn Decoder;
}

/// Converts rows of interned component ids back into model states. Shared by all threads.
pub trait Decoder: Sync {
    /// Returns a buffer in which one thread decodes states.
    fn scratch(&self) -> Box<dyn Any + Send>;

    /// Returns the model state for a row of component ids. It is built in `scratch`, where only the components that
    /// differ from the previous row need to be replaced.
    fn decode<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any;

    /// Calls `visit` with the value that has the id `value` in the component `part`, if any. Ids count from zero per
    /// component.
    fn visit(&self, part: usize, value: u32, visit: &mut dyn FnMut(&dyn Contents));
}

/// The value of a state component in a hashable form, without ids that depend on the order of discovery.
pub trait Contents: Debug {
    fn digest(&self, hashing: Hashing) -> Fingerprint;
}

impl<T: Debug + Hash> Contents for T {
    fn digest(&self, hashing: Hashing) -> Fingerprint {
        hashing.fingerprint(self)
    }
}

/// The model's unmemoized functions, which need a whole decoded state: the boundary, some predicates, and symmetry.
pub(crate) trait Inspector: Sync {
    fn is_within_boundary(&self, state: &dyn Any) -> bool;

    /// Evaluates the predicates whose bits are set in `open`, and returns their values as a bit mask.
    fn predicates(&self, state: &dyn Any, open: u64) -> u64;

    /// Returns the fingerprint of the state's representative under symmetry reduction.
    fn representative_fingerprint(&self, state: &dyn Any) -> Fingerprint;

    /// Returns whether the representatives are too many to keep, so that they must be compared with their parents'.
    fn needs_parent_representatives(&self) -> bool;

    /// Detects whether a successor's representative collides with its parent's, whose fingerprint it has.
    fn compare_representatives(&self, parent: &dyn Any, successor: &dyn Any);
}

/// One state's memoized transitions and predicate values, to be compared with the model's own.
pub struct Sample<'a> {
    pub row: &'a [u32],
    /// The memoized values of the state's predicates, one bit each.
    bits: u64,
    /// The component ids of the state's successors, concatenated.
    targets: &'a [u32],
    kinds: &'a [u16],
    labels: &'a [u32],
}

impl Sample<'_> {
    /// Describes the first predicate in the mask `open` whose memoized value differs from the result of `holds`.
    pub fn predicate_difference<P>(
        &self,
        predicates: &[P],
        open: u64,
        holds: impl Fn(&P) -> bool,
    ) -> Option<String> {
        let mut open = (0..predicates.len()).filter(|bit| open >> bit & 1 == 1);
        let bit = open.find(|bit| holds(&predicates[*bit]) != (self.bits >> bit & 1 == 1))?;
        Some(format!("predicate {bit} has another value"))
    }

    /// Describes the first difference between the memoized transitions and the model's `steps`. `compare` returns a
    /// step's kind and fairness label if its successor equals the given row, and `None` otherwise.
    pub fn step_difference<A: Debug, S>(
        &self,
        steps: impl IntoIterator<Item = (A, S)>,
        mut compare: impl FnMut(&A, S, &[u32]) -> Option<(u16, u32)>,
    ) -> Option<String> {
        let mut targets = self.targets.chunks_exact(self.row.len()).enumerate();
        for (action, next) in steps {
            let Some((step, row)) = targets.next() else {
                return Some(format!("no process lists `{action:?}`"));
            };
            if compare(&action, next, row) != Some((self.kinds[step], self.labels[step])) {
                return Some(format!("step {step} is not `{action:?}`"));
            }
        }
        let (step, _) = targets.next()?;
        Some(format!("step {step} is not enabled"))
    }
}
