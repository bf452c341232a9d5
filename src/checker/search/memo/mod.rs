//! Memoized search: each step is computed once for all states that agree in the parts that it reads.
//!
//! A state is a row of numbers, one for each interned part, as in Spin's collapse compression. The search handles rows
//! only, and calls the model when a lookup misses.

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

pub(crate) use frontier::Memoized;
pub(crate) use interner::Interner;
pub(crate) use machine::{Entry, MAX_PARTS, Machine, Move, NewValue};
pub(crate) use reloading::ReloadedRows;
pub(crate) use tables::{Missing, Question, RowLookup, View};

use super::fingerprint::{Fingerprint, Hashing};

/// Fills the tables of a [`Machine`] by executing a model. Only the leading thread calls it.
pub(crate) trait Learner {
    /// Returns the number of parts of a state, at most [`MAX_PARTS`].
    fn width(&self) -> usize;

    /// Returns the rows of the initial states, concatenated.
    fn initial(&mut self, machine: &mut Machine) -> Vec<u32>;

    /// Computes a missing result, and stores it in the tables.
    fn learn(&mut self, missing: &Missing, machine: &mut Machine);

    /// Restricts the memoized predicates to those with these bits.
    fn narrow(&mut self, open: u64, machine: &mut Machine);

    /// Executes every step out of a state, ignoring the boundary, and describes the first difference from the lookup.
    /// Only the predicates that are `open` are compared.
    fn difference(
        &mut self,
        sample: &Sample<'_>,
        open: u64,
        machine: &mut Machine,
    ) -> Option<String>;

    fn decoder(&self) -> &dyn Decoder;
}

/// Read access to the interned parts, for all threads.
pub(crate) trait Decoder: Sync {
    /// Returns a buffer in which one thread decodes states.
    fn scratch(&self) -> Box<dyn Any + Send>;

    /// Returns the model's state for a row. Only the parts that differ from the last row need to be replaced.
    fn decode<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any;

    /// Like [`Decoder::decode`], but parts that the boundary cannot read may be those of another row.
    fn decode_for_boundary<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any {
        self.decode(row, scratch)
    }

    /// Calls `visit` with the contents of a part's value, if it exists. Each part numbers its values from zero.
    fn visit(&self, part: usize, value: u32, visit: &mut dyn FnMut(&dyn Contents));
}

/// The value of a part, free of numbers that depend on the order of discovery.
pub(crate) trait Contents: Debug {
    fn digest(&self, hashing: Hashing) -> Fingerprint;
}

impl<T: Debug + Hash> Contents for T {
    fn digest(&self, hashing: Hashing) -> Fingerprint {
        hashing.fingerprint(self)
    }
}

/// The functions of a model that need a whole state, as a [`Decoder`] returns it.
pub(crate) trait Inspector: Sync {
    fn is_within_boundary(&self, state: &dyn Any) -> bool;

    /// Evaluates the predicates whose bits are set in `open`.
    fn predicates(&self, state: &dyn Any, open: u64) -> u64;

    /// Returns the fingerprint of the state's representative.
    fn representative_fingerprint(&self, state: &dyn Any) -> Fingerprint;
}

/// The memoized results for one state, which an audit compares with the model.
pub(crate) struct Sample<'a> {
    pub(crate) row: &'a [u32],
    /// The values of the state's predicates.
    bits: u64,
    /// The rows of the state's successors, concatenated.
    targets: &'a [u32],
    kinds: &'a [u16],
    labels: &'a [u32],
}

impl Sample<'_> {
    /// Describes the first `open` predicate that `holds` evaluates differently.
    pub(crate) fn predicate_difference<P>(
        &self,
        predicates: &[P],
        open: u64,
        holds: impl Fn(&P) -> bool,
    ) -> Option<String> {
        let mut open = (0..predicates.len()).filter(|bit| open >> bit & 1 == 1);
        let bit = open.find(|bit| holds(&predicates[*bit]) != (self.bits >> bit & 1 == 1))?;
        Some(format!("predicate {bit} has another value"))
    }

    /// Describes the first difference from the model's enabled steps. `compare` returns a step's kind and label, if its
    /// target is that of a row.
    pub(crate) fn step_difference<A: Debug, S>(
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
