//! Searches stateright's actor systems without cloning or hashing their states.
//!
//! A state is a *row*: the ids of its nodes, messages and history, which are interned by `==`. Each handler runs once for
//! each distinct input, and its result is kept as a [move](moves). Properties read one real state for each thread, which
//! the [`System`] changes from row to row. A depth-first search mostly asks for neighbors, so little has to change.

mod moves;
mod system;

use std::panic::resume_unwind;
use std::sync::{Mutex, MutexGuard, PoisonError};

use moves::{Moves, Step};
pub use system::{
    ABSENT, Class, Configured, Effect, Message, Network, OwnEffects, Parts, Rules, System,
};

use crate::fairness::Instance;
use crate::fingerprint::{Fingerprint, scramble};
use crate::frontier::{Listed, StateSpace};
use crate::lookahead::Cursor;
use crate::model::{BoundaryPolicy, Description, State};

/// The number of slots in a thread's cache of boundary checks.
const BOUNDARY_SLOTS: usize = 1 << 16;
/// An audit costs as much as expanding many rows. After this many, only one in `AUDIT_INTERVAL` that are due takes place.
const FIRST_AUDITS: usize = 500;
const AUDIT_INTERVAL: usize = 4;

/// A state of an actor system.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    /// The [joined](Parts::to_vec) parts, or none for the pseudo-state [beyond the boundary](State::Beyond).
    ids: Vec<u32>,
    sum: u64,
    fingerprint: Fingerprint,
}

impl Row {
    fn is_beyond(&self) -> bool {
        self.ids.is_empty()
    }
}

/// An actor system as a [`StateSpace`] of rows.
pub(crate) struct Actors<'a> {
    workers: Vec<Mutex<Worker<'a>>>,
    model: &'a Description<'a>,
}

/// The tables and the real state of one thread.
pub(crate) struct Worker<'a> {
    model: &'a Description<'a>,
    moves: Moves<'a>,
    steps: Vec<Step>,
    /// Whether a fingerprint needs more than the sum, because it is wide or that of a representative.
    needs_canonical: bool,
    /// A direct-mapped cache of fingerprints. The slot implies the lowest bit, which instead says whether the state is
    /// within the boundary.
    boundary: Vec<u64>,
    audits: usize,
}

impl<'a> Actors<'a> {
    /// Creates the state space from one system for each thread.
    pub(crate) fn new(model: &'a Description<'a>, systems: Vec<Box<dyn System + 'a>>) -> Self {
        let is_symmetric = model.is_symmetric();
        let worker = |system| Worker {
            model,
            moves: Moves::new(system),
            steps: Vec::new(),
            needs_canonical: is_symmetric || model.options.hashing.is_wide,
            boundary: vec![0; BOUNDARY_SLOTS],
            audits: 0,
        };
        Actors {
            workers: systems.into_iter().map(worker).map(Mutex::new).collect(),
            model,
        }
    }

    /// Returns the calling thread's worker.
    pub(crate) fn worker(&self) -> MutexGuard<'_, Worker<'a>> {
        let index = rayon_core::current_thread_index().unwrap_or(0) % self.workers.len();
        // A handler that panics has changed no table.
        let worker = self.workers[index].lock();
        worker.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the raw fingerprint of a sum. The visited set needs more independence between states than sums have.
#[inline(always)]
fn hash_of(sum: u64) -> Fingerprint {
    Fingerprint {
        low: scramble(!sum),
        high: 0,
    }
}

impl Worker<'_> {
    #[inline(always)]
    fn parts<'r>(&self, ids: &'r [u32]) -> Parts<'r> {
        Parts::of(ids, self.moves.rules.actors)
    }

    /// Puts the transitions out of a state into `steps`.
    #[inline(always)]
    fn list(&mut self, row: &Row) {
        if row.is_beyond() {
            return self.steps.clear();
        }
        self.moves
            .list(self.parts(&row.ids), row.sum, &mut self.steps);
    }

    fn initial_row(&mut self) -> Option<Row> {
        let ids = self.moves.system.initial();
        self.row(ids, 0)
    }

    fn successor(&mut self, parent: &Row, step: Step) -> Option<Row> {
        let ids = self.moves.target(self.parts(&parent.ids), step);
        let beyond = || Row {
            ids: Vec::new(),
            sum: 0,
            fingerprint: self.model.options.hashing.fingerprint(&State::Beyond),
        };
        let beyond = (self.model.options.beyond != BoundaryPolicy::Cut).then(beyond);
        self.row(ids, step.sum).or(beyond)
    }

    /// Returns the row of a state, unless it is outside the boundary.
    fn row(&mut self, ids: Vec<u32>, sum: u64) -> Option<Row> {
        let parts = self.parts(&ids);
        let rows = &self.model.rows;
        let fingerprint = if self.needs_canonical {
            // A representative need not exist outside the boundary.
            let is_bounded = self.moves.rules.is_bounded;
            if is_bounded && !self.moves.system.is_within_boundary(parts) {
                return None;
            }
            let (hash, canonical) = self.moves.system.canonical(parts);
            rows.identify_hashed(hash, &&*canonical)
        } else {
            let fingerprint = rows.identify_hashed(hash_of(sum), &&*ids);
            self.is_within(fingerprint.low, parts)
                .then_some(fingerprint)?
        };
        Some(Row {
            ids,
            sum,
            fingerprint,
        })
    }

    /// Returns whether the state with this fingerprint is within the boundary, if that needs no call of the model.
    #[inline]
    fn known_boundary(&self, fingerprint: u64) -> Option<bool> {
        if !self.moves.rules.is_bounded {
            return Some(true);
        }
        let slot = self.boundary[fingerprint as usize % BOUNDARY_SLOTS];
        (slot != 0 && slot >> 1 == fingerprint >> 1).then_some(slot & 1 == 1)
    }

    #[inline]
    fn is_within(&mut self, fingerprint: u64, state: Parts<'_>) -> bool {
        self.known_boundary(fingerprint).unwrap_or_else(|| {
            let is_within = self.moves.system.is_within_boundary(state);
            let slot = fingerprint & !1 | u64::from(is_within);
            self.boundary[fingerprint as usize % BOUNDARY_SLOTS] = slot;
            is_within
        })
    }

    /// Compares the transitions in `steps` with the model's own, and unwinds if they differ.
    #[cold]
    fn audit(&mut self, row: &Row, repeats: usize) {
        self.audits += 1;
        if self.audits > FIRST_AUDITS && !self.audits.is_multiple_of(AUDIT_INTERVAL) {
            return;
        }
        let parts = self.parts(&row.ids);
        let expected = |step: &Step| {
            (
                self.moves.class(*step).kind,
                self.moves.target(parts, *step),
            )
        };
        let steps = Vec::from_iter(self.steps.iter().map(expected));
        for _ in 0..repeats {
            if let Some(why) = self.moves.system.difference(parts, &steps) {
                let message = format!(
                    "the model is nondeterministic, or `==` ignores a field that a handler reads: {why}"
                );
                resume_unwind(Box::new(message));
            }
        }
    }
}

impl StateSpace for &Actors<'_> {
    type State = Row;
    type Action = Class;

    fn initial(self) -> Vec<Row> {
        Vec::from_iter(self.worker().initial_row())
    }

    fn steps(
        self,
        row: &Row,
        _: &mut Vec<Class>,
        mut each: impl FnMut(Listed<'_, Class>, Row),
    ) -> u64 {
        let mut worker = self.worker();
        worker.list(row);
        let mut cut = 0;
        for position in 0..worker.steps.len() {
            let step = worker.steps[position];
            match worker.successor(row, step) {
                Some(next) => each(Some((worker.moves.class(step), position as u32)), next),
                None => cut += 1,
            }
        }
        if self.model.options.may_stop && !row.is_beyond() {
            each(None, row.clone());
        }
        cut
    }

    fn successor(self, row: &Row, _: &mut Vec<Class>, position: u32) -> Option<Row> {
        let mut worker = self.worker();
        worker.list(row);
        let step = *worker.steps.get(position as usize)?;
        worker.successor(row, step)
    }

    fn classify(self, _: &Row, action: Listed<'_, Class>) -> (u16, Option<Instance>) {
        match action {
            Some((class, _)) => (class.kind, class.instance.as_deref().cloned()),
            None => (self.model.kinds.pseudo(), None),
        }
    }

    fn fingerprint(self, row: &Row) -> Fingerprint {
        row.fingerprint
    }

    // No user's `Hash` decides whether two rows are equal, so there is none to test.
    fn observe(self, _: &Row) {}

    fn needs_parents(self) -> bool {
        false
    }

    fn compare_with_parent(self, _: &Row, _: &Row) {}

    fn evaluate(self, row: &Row, open: u64) -> u64 {
        if row.is_beyond() {
            return self.model.evaluate(&State::Beyond, open);
        }
        self.worker().evaluate(row, open)
    }

    fn audit(self, row: &Row, repeats: usize) {
        if !row.is_beyond() {
            let mut worker = self.worker();
            worker.list(row);
            worker.audit(row, repeats);
        }
    }
}

impl Cursor for MutexGuard<'_, Worker<'_>> {
    type State = Row;
    /// A transition with its target's fingerprint, or `None` for stuttering.
    type Candidate = Option<(Step, Fingerprint)>;

    const BATCH: usize = 6;

    fn initial(&mut self) -> Vec<(u64, Row)> {
        Vec::from_iter(self.initial_row().map(|row| (row.fingerprint.low, row)))
    }

    #[inline(always)]
    fn expand(
        &mut self,
        row: &Row,
        own: u64,
        repeats: usize,
        mut each: impl FnMut(u16, u64, Self::Candidate),
    ) -> u64 {
        self.list(row);
        if repeats > 0 {
            self.audit(row, repeats);
        }
        let rows = &self.model.rows;
        for step in &self.steps {
            let mut fingerprint = hash_of(step.sum);
            if rows.compares(fingerprint) {
                let ids = self.moves.target(self.parts(&row.ids), *step);
                fingerprint = rows.identify_hashed(fingerprint, &&*ids);
            }
            let kind = self.moves.class(*step).kind;
            each(kind, fingerprint.low, Some((*step, fingerprint)));
        }
        if self.model.options.may_stop {
            each(self.model.kinds.pseudo(), own, None);
        }
        // Only a new state is built, and so tested against the boundary.
        0
    }

    #[inline]
    fn admit(&mut self, parent: &Row, candidate: Self::Candidate) -> Option<Row> {
        let (step, fingerprint) = candidate.expect("a self-loop leads to no new state");
        if self.known_boundary(fingerprint.low) == Some(false) {
            return None;
        }
        let ids = self.moves.target(self.parts(&parent.ids), step);
        let parts = self.parts(&ids);
        self.is_within(fingerprint.low, parts).then_some(Row {
            ids,
            sum: step.sum,
            fingerprint,
        })
    }

    #[inline]
    fn evaluate(&mut self, row: &Row, open: u64) -> u64 {
        let parts = self.parts(&row.ids);
        self.moves.system.evaluate(parts, open)
    }
}
