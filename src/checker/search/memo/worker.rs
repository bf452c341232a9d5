//! One thread's share of a memoized expansion. It only reads the tables; the leading thread fills in its misses.

use std::any::Any;
use std::ops::Range;

use super::digests::Digests;
use super::machine::Listing;
use super::{Asked, Decoder, Inspector, Machine, Missing, Sample};
use crate::search::defects::{Defect, has};
use crate::search::fairness::PLAIN;
use crate::search::fingerprint::{Fingerprint, hash};
use crate::search::frontier::{Detail, Steps};
use crate::search::identifier::Identifier;
use crate::search::visited::{UNKNOWN, Visited};

/// The number of rows for which a thread remembers the boundary check and the representative's fingerprint.
const REMEMBERED: usize = 1 << 15;

/// Consecutive states of a layer, with the values of their predicates.
#[derive(Default)]
pub(super) struct Piece {
    pub(super) rows: Vec<u32>,
    pub(super) bits: Vec<u64>,
}

/// Everything that the threads share.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) machine: &'a Machine,
    pub(super) decoder: &'a dyn Decoder,
    pub(super) inspector: &'a dyn Inspector,
    pub(super) identifier: &'a Identifier,
    pub(super) digests: Option<&'a Digests>,
    pub(super) width: usize,
}

/// The steps out of a piece, before the boundary applies.
#[derive(Default)]
pub(super) struct Expanded {
    pub(super) from: Piece,
    /// The steps of each state. Those of a state that had a miss come last.
    pub(super) spans: Vec<Range<usize>>,
    kinds: Vec<u16>,
    labels: Vec<u32>,
    pub(super) targets: Vec<u32>,
    /// The states that had a miss.
    pub(super) missing: Vec<usize>,
    /// The steps to unvisited states, each with its source. An initial state has none.
    pub(super) unknown: Vec<(u32, u32)>,
}

/// How far the steps of a state are looked up.
#[derive(Default)]
pub(super) struct Cursor {
    listing: Listing,
    moves: Vec<u32>,
    /// The number of moves whose targets are known, once all are listed.
    done: Option<usize>,
}

impl Cursor {
    pub(super) fn reset(&mut self) {
        (self.listing, self.done) = Default::default();
    }
}

impl Expanded {
    /// Looks up the steps out of a piece, as far as they are known.
    pub(super) fn expand(&mut self, from: Piece, machine: &Machine, width: usize) {
        self.from = from;
        self.spans.clear();
        self.truncate(0, width);
        let mut cursor = Cursor::default();
        for state in 0..self.from.bits.len() {
            let start = self.kinds.len();
            cursor.reset();
            if self.push(state, machine, width, &mut cursor).is_err() {
                self.truncate(start, width);
                self.missing.push(state);
            }
            self.spans.push(start..self.kinds.len());
        }
    }

    pub(super) fn steps(&self) -> usize {
        self.kinds.len()
    }

    fn truncate(&mut self, steps: usize, width: usize) {
        self.kinds.truncate(steps);
        self.labels.truncate(steps);
        self.targets.truncate(steps * width);
    }

    /// Appends the steps out of one state. After a miss, a call with the same `cursor` continues.
    #[inline]
    pub(super) fn push(
        &mut self,
        state: usize,
        machine: &Machine,
        width: usize,
        cursor: &mut Cursor,
    ) -> Result<(), Box<Missing>> {
        let row = &self.from.rows[state * width..][..width];
        let mut asked = Asked::about(row);
        if cursor.done.is_none() {
            machine.moves(&mut asked, &mut cursor.moves, &mut cursor.listing)?;
            if cursor.moves.len() > 2 && has(Defect::SkippedSuccessor) {
                cursor.moves.pop();
            }
        }
        let done = cursor.done.get_or_insert(0);
        for step in &cursor.moves[*done..] {
            let (step, start) = (machine.get(*step), self.targets.len());
            self.targets.extend_from_slice(row);
            if let Err(missing) = machine.apply(step, &mut asked, &mut self.targets[start..]) {
                self.targets.truncate(start);
                return Err(missing);
            }
            self.kinds.push(step.kind);
            self.labels.push(step.label);
            *done += 1;
        }
        if let Some(kind) = machine.stutter {
            self.targets.extend_from_slice(row);
            self.kinds.push(kind);
            self.labels.push(PLAIN);
        }
        Ok(())
    }

    #[inline]
    pub(super) fn target(&self, step: usize, width: usize) -> &[u32] {
        &self.targets[step * width..][..width]
    }

    /// Returns the lookups for one state, without its stuttering step.
    pub(super) fn sample(&self, state: usize, machine: &Machine, width: usize) -> Sample<'_> {
        let Range { start, end } = self.spans[state];
        let end = end - usize::from(machine.stutter.is_some());
        Sample {
            row: &self.from.rows[state * width..][..width],
            bits: self.from.bits[state],
            targets: &self.targets[start * width..end * width],
            kinds: &self.kinds[start..end],
            labels: &self.labels[start..end],
        }
    }
}

/// The buffers and caches of one thread.
#[derive(Default)]
pub(super) struct Worker {
    scratch: Option<Box<dyn Any + Send>>,
    /// A direct-mapped cache of [`Worker::admit`].
    rows: Vec<u32>,
    admitted: Vec<Option<Fingerprint>>,
    words: Vec<u64>,
    fingerprints: Vec<Fingerprint>,
    ids: Vec<u32>,
}

impl Worker {
    fn decode(&mut self, row: &[u32], context: Context<'_>) -> &dyn Any {
        let scratch = self
            .scratch
            .get_or_insert_with(|| context.decoder.scratch());
        context.decoder.decode(row, &mut **scratch)
    }

    /// Returns the fingerprint of a row, ignoring symmetry.
    #[inline]
    fn identify(&mut self, row: &[u32], context: Context<'_>) -> Fingerprint {
        let Some(digests) = context.digests else {
            return context.identifier.identify(row);
        };
        digests.of(row, &mut self.words);
        context.identifier.identify(&*self.words)
    }

    /// Returns the fingerprint of a state within the boundary.
    pub(super) fn fingerprint(&mut self, row: &[u32], context: Context<'_>) -> Fingerprint {
        match context.machine.is_symmetric {
            true => (context.inspector).representative_fingerprint(self.decode(row, context)),
            false => self.identify(row, context),
        }
    }

    /// Returns the fingerprint of a state, or `None` if the state is outside the boundary.
    pub(super) fn admit(&mut self, row: &[u32], context: Context<'_>) -> Option<Fingerprint> {
        if self.rows.is_empty() {
            self.rows = vec![u32::MAX; REMEMBERED * row.len()];
            self.admitted = vec![None; REMEMBERED];
        }
        let slot = hash(row) as usize % REMEMBERED;
        if self.rows[slot * row.len()..][..row.len()] != *row {
            let is_within = !context.machine.is_bounded
                || (context.inspector).is_within_boundary(self.decode(row, context));
            self.admitted[slot] = is_within.then(|| self.fingerprint(row, context));
            self.rows[slot * row.len()..][..row.len()].copy_from_slice(row);
        }
        self.admitted[slot]
    }

    /// Applies the boundary to the steps of a piece, and finds their targets among the visited states.
    pub(super) fn look_up(
        &mut self,
        expanded: &mut Expanded,
        visited: &Visited,
        detail: Detail,
        context: Context<'_>,
    ) -> Steps {
        const CUT: Fingerprint = Fingerprint { low: 0, high: 0 };
        let (machine, width) = (context.machine, context.width);
        self.fingerprints.clear();
        for row in expanded.targets.chunks_exact(width) {
            let fingerprint = match machine.is_symmetric {
                true => self.admit(row, context).unwrap_or(CUT),
                false => self.identify(row, context),
            };
            self.fingerprints.push(fingerprint);
        }
        self.ids.clear();
        visited.find_all(&self.fingerprints, &mut self.ids);
        let mut steps = Steps::with_capacity(expanded.spans.len(), expanded.steps());
        expanded.unknown.clear();
        for (state, span) in (0..).zip(&expanded.spans) {
            let first = steps.kinds.len();
            for step in span.clone() {
                let id = self.ids[step];
                if id == UNKNOWN {
                    // Visited states are within the boundary.
                    let row = &expanded.targets[step * width..][..width];
                    if machine.is_bounded && self.admit(row, context).is_none() {
                        steps.cut += 1;
                        continue;
                    }
                    steps.unknown.push(self.fingerprints[step]);
                    steps.places.push(steps.kinds.len() as u32);
                    expanded.unknown.push((step as u32, state));
                }
                steps.kinds.push(expanded.kinds[step]);
                if detail == Detail::Graph {
                    steps.labels.push(expanded.labels[step]);
                    steps.targets.push(id);
                }
            }
            steps.counts.push((steps.kinds.len() - first) as u32);
        }
        steps.tally()
    }

    /// Returns the new successors of a piece. Those whose memoized predicates had a miss are noted in
    /// [`Expanded::missing`], and have only the values of the `opaque` ones.
    pub(super) fn keep(
        &mut self,
        expanded: &mut Expanded,
        fresh: &[bool],
        opaque: u64,
        context: Context<'_>,
    ) -> Piece {
        let (width, count) = (context.width, fresh.iter().filter(|new| **new).count());
        let mut piece = Piece {
            rows: Vec::with_capacity(count * width),
            bits: Vec::with_capacity(count),
        };
        for (&(step, source), _) in expanded.unknown.iter().zip(fresh).filter(|(_, new)| **new) {
            let (row, source) = (expanded.target(step as usize, width), source as usize);
            piece.rows.extend_from_slice(row);
            let from = expanded.from.bits.get(source);
            let from = from.map(|bits| (&expanded.from.rows[source * width..][..width], *bits));
            let memoized = context.machine.evaluate(row, from);
            let mut bits = memoized.as_ref().map_or(0, |bits| *bits);
            if opaque != 0 {
                bits |= (context.inspector).predicates(self.decode(row, context), opaque);
            }
            (expanded.missing).extend(memoized.is_err().then_some(piece.bits.len()));
            piece.bits.push(bits);
        }
        piece
    }
}
