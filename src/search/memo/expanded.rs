//! Computes the successors of a chunk of states from the memoization tables.
//!
//! Any thread can do the lookups. Those that miss are deferred, and the leading thread completes them by running the
//! model.

use std::ops::Range;

use super::machine::Listing;
use super::tables::{Batch, OPEN};
use super::{Machine, Missing, NewValue, Question, RowLookup, Sample};
use crate::defects::{Defect, has};
use crate::fairness::PLAIN;

/// A chunk of consecutive states of a breadth-first layer, as rows of interned ids, with their predicate values.
#[derive(Default)]
pub(super) struct Piece {
    pub(super) rows: Vec<u32>,
    pub(super) bits: Vec<u64>,
}

/// The transitions out of a chunk of states, before successors outside the model's boundary are dropped.
#[derive(Default)]
pub(super) struct Expanded {
    pub(super) from: Piece,
    /// The index range of each source state's transitions. Those of states whose action lookup missed come last.
    pub(super) spans: Vec<Range<usize>>,
    pub(super) kinds: Vec<u16>,
    pub(super) labels: Vec<u32>,
    pub(super) targets: Vec<u32>,
    /// The transitions that may lead to new states, as (transition index, source index). Initial states have no source.
    pub(super) unknown: Vec<(u32, u32)>,
    /// The already computed values of unmemoized predicates in successors, as (transition index, predicate bits).
    pub(super) evaluated: Vec<(u32, u64)>,
    /// The source states whose enabled actions were not in the tables. `listing` is the progress on the last one.
    unlisted: Vec<usize>,
    listing: Listing,
    moves: Vec<u32>,
    /// The deferred lookups of successors' components that can complete in any order, unlike those in `ordered`.
    answers: Vec<Pending>,
    ordered: Vec<(Pending, NewValue)>,
    done: usize,
}

/// A deferred table lookup for the value of one component of a successor state.
#[derive(Clone, Copy)]
struct Pending {
    question: Question,
    source: u32,
    /// The index in [`Expanded::targets`] that receives the result.
    place: u32,
}

impl Expanded {
    /// Looks up the transitions out of the states in `from`, and defers the lookups that miss.
    pub(super) fn expand(
        &mut self,
        from: Piece,
        machine: &Machine,
        width: usize,
        batch: &mut Batch,
    ) {
        self.from = from;
        self.spans.clear();
        self.kinds.clear();
        self.labels.clear();
        self.targets.clear();
        let states = self.from.bits.len();
        (machine.tables).answer_each(&machine.first, batch, &self.from.rows, width);
        machine.fetch(&batch.answers);
        for state in 0..states {
            self.spans.push(0..0);
            let known = |list: usize| batch.answers[list * states + state];
            if self.push(state, known, machine, width).is_err() {
                self.listing = Listing::default();
                self.unlisted.push(state);
            }
        }
        self.unlisted.reverse();
        let lookups = self.answers.iter().map(|it| (it.question, it.source));
        (machine.tables).answer_all(lookups, batch, &self.from.rows, width);
        let mut answers = batch.answers.iter();
        self.answers.retain(|pending| {
            let answer = answers.next().copied().unwrap_or(OPEN);
            self.targets[pending.place as usize] = answer;
            answer == OPEN
        });
        let mut ordered = std::mem::take(&mut self.ordered);
        let mut blocked = None;
        ordered.retain(|(pending, becomes)| {
            let step = pending.place as usize / width;
            let is_ready = blocked != Some(step) && !self.target(step, width).contains(&OPEN);
            let stays = !is_ready || self.change(*pending, *becomes, machine, width).is_err();
            blocked = stays.then_some(step);
            stays
        });
        self.ordered = ordered;
    }

    /// Retries the deferred lookups. Returns the next miss as an error, for the caller to compute before it calls
    /// again.
    pub(super) fn complete(&mut self, machine: &Machine, width: usize) -> Result<(), Box<Missing>> {
        while let Some(state) = self.unlisted.last() {
            self.push(*state, |_| OPEN, machine, width)?;
            self.unlisted.pop();
        }
        while let Some(pending) = self.answers.last() {
            self.change(*pending, NewValue::Answer(pending.question), machine, width)?;
            self.answers.pop();
        }
        while let Some((pending, becomes)) = self.ordered.get(self.done) {
            self.change(*pending, *becomes, machine, width)?;
            self.done += 1;
        }
        self.ordered.clear();
        self.done = 0;
        Ok(())
    }

    /// Appends one state's transitions. Each successor starts as a copy of the state, with its table lookups deferred.
    #[inline]
    fn push(
        &mut self,
        state: usize,
        known: impl Fn(usize) -> u32,
        machine: &Machine,
        width: usize,
    ) -> Result<(), Box<Missing>> {
        let row = &self.from.rows[state * width..][..width];
        machine.moves(row, known, &mut self.moves, &mut self.listing)?;
        self.listing = Listing::default();
        if self.moves.len() > 2 && has(Defect::SkippedSuccessor) {
            self.moves.pop();
        }
        let first = self.kinds.len();
        for step in &self.moves {
            let (step, start) = (machine.get(*step), self.targets.len());
            self.targets.extend_from_slice(row);
            self.kinds.push(step.kind);
            self.labels.push(step.label);
            let mut is_ordered = false;
            for (part, becomes) in step.changes() {
                let pending = |question| Pending {
                    question,
                    source: state as u32,
                    place: (start + part) as u32,
                };
                match becomes {
                    NewValue::Value(value) if !is_ordered => self.targets[start + part] = value,
                    NewValue::Answer(question) if !is_ordered => {
                        self.answers.push(pending(question))
                    }
                    _ => {
                        is_ordered = true;
                        self.ordered.push((pending(OPEN), becomes));
                    }
                }
            }
        }
        if let Some(kind) = machine.stutter {
            self.targets.extend_from_slice(row);
            self.kinds.push(kind);
            self.labels.push(PLAIN);
        }
        self.spans[state] = first..self.kinds.len();
        Ok(())
    }

    fn change(
        &mut self,
        pending: Pending,
        becomes: NewValue,
        machine: &Machine,
        width: usize,
    ) -> Result<(), Box<Missing>> {
        let answer = |question, row| machine.tables.answer(question, &mut RowLookup::about(row));
        let place = pending.place as usize;
        self.targets[place] = match becomes {
            NewValue::Value(value) => value,
            NewValue::Answer(question) => {
                answer(question, self.source(pending.source as usize, width))?
            }
            NewValue::Then(question) => answer(question, self.target(place / width, width))?,
        };
        Ok(())
    }

    #[inline]
    pub(super) fn source(&self, state: usize, width: usize) -> &[u32] {
        &self.from.rows[state * width..][..width]
    }

    #[inline]
    pub(super) fn target(&self, step: usize, width: usize) -> &[u32] {
        &self.targets[step * width..][..width]
    }

    /// Returns one state's memoized transitions, except stuttering, and its predicate values, to compare with the
    /// model.
    pub(super) fn sample(&self, state: usize, machine: &Machine, width: usize) -> Sample<'_> {
        let Range { start, end } = self.spans[state];
        let end = end - usize::from(machine.stutter.is_some());
        Sample {
            row: self.source(state, width),
            bits: self.from.bits[state],
            targets: &self.targets[start * width..end * width],
            kinds: &self.kinds[start..end],
            labels: &self.labels[start..end],
        }
    }
}
