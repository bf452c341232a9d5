//! The per-thread work on the successors in a memoized search: fingerprints, boundary checks and predicates.

use std::any::Any;

use super::digests::Digests;
use super::expanded::{Expanded, Piece};
use super::tables::{Batch, OPEN};
use super::{Decoder, Inspector, Machine, Question};
use crate::fingerprint::Fingerprint;
use crate::frontier::{Detail, Steps};
use crate::identifier::Identifier;
use crate::numbers::prefetch;
use crate::visited::{Recent, UNKNOWN, Visited};

/// The number of slots in a thread's cache of boundary checks and fingerprints.
const REMEMBERED: usize = 1 << 15;

/// The read-only tables and model functions that the threads of a memoized search share.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) machine: &'a Machine,
    pub(super) decoder: &'a dyn Decoder,
    pub(super) inspector: &'a dyn Inspector,
    pub(super) identifier: &'a Identifier,
    pub(super) digests: Option<&'a Digests>,
    pub(super) checks_boundary: bool,
    /// The bit mask of the unmemoized predicates that the search still needs.
    pub(super) opaque: u64,
    pub(super) width: usize,
}

/// The buffers and caches of one thread of a memoized search.
#[derive(Default)]
pub(super) struct Worker {
    pub(super) batch: Batch,
    scratch: Option<Box<dyn Any + Send>>,
    /// A direct-mapped cache of recently decoded states. `cached` has their results from [`Worker::identify`].
    cached_rows: Vec<u32>,
    cached: Vec<Option<Fingerprint>>,
    pub(super) recent: Recent,
    bytes: Vec<u8>,
    hashes: Vec<Fingerprint>,
    fingerprints: Vec<Option<Fingerprint>>,
    /// The values of unmemoized predicates that [`Worker::identify`] computed, each with the index of its state.
    evaluated: Vec<(u32, u64)>,
}

impl Context<'_> {
    fn scratch(self, scratch: &mut Option<Box<dyn Any + Send>>) -> &mut dyn Any {
        &mut **scratch.get_or_insert_with(|| self.decoder.scratch())
    }

    fn is_within_boundary(self, row: &[u32], scratch: &mut dyn Any) -> bool {
        let state = self.decoder.decode(row, scratch);
        self.inspector.is_within_boundary(state)
    }

    fn evaluate_opaque(self, row: &[u32], scratch: &mut dyn Any) -> u64 {
        let state = self.decoder.decode(row, scratch);
        self.inspector.predicates(state, self.opaque)
    }
}

impl Worker {
    /// Returns the fingerprint of each state in `rows`, or `None` for a state outside the model's boundary. In a reduced
    /// search, it is the fingerprint of the state's [base](super::covering).
    ///
    /// A state in `visited` is known to be within the boundary. Any other is decoded for the boundary check, and its
    /// unmemoized predicates are evaluated at the same time.
    pub(super) fn identify(
        &mut self,
        rows: &[u32],
        visited: Option<&Visited>,
        context: Context<'_>,
    ) -> &[Option<Fingerprint>] {
        let (identifier, inspector, width) = (context.identifier, context.inspector, context.width);
        let is_symmetric = context.machine.is_symmetric;
        self.bytes.clear();
        match context.digests {
            Some(digests) => digests.encode(rows, &mut self.bytes),
            None => (self.bytes).extend(rows.iter().flat_map(|number| number.to_le_bytes())),
        }
        if context.machine.is_reduced {
            let (parts, _) = self.bytes.as_chunks_mut();
            for last in parts.iter_mut().skip(width - 1).step_by(width) {
                let budgets = context.machine.budgets[u32::from_le_bytes(*last) as usize];
                *last = budgets.base.to_le_bytes();
            }
        }
        let size = self.bytes.len().checked_div(rows.len() / width);
        let (encoded, hashing) = (
            self.bytes.chunks_exact(size.unwrap_or(1)),
            identifier.hashing(),
        );
        self.hashes.clear();
        (self.hashes).extend(encoded.clone().map(|bytes| hashing.of_bytes(bytes)));
        let hashed = self.hashes.iter().copied().zip(encoded);
        self.fingerprints.clear();
        if !is_symmetric && !context.checks_boundary {
            let identify =
                |(hash, bytes): (_, &[u8])| Some(identifier.identify_hashed(hash, &bytes));
            self.fingerprints.extend(hashed.map(identify));
            return &self.fingerprints;
        }
        self.cached_rows.resize(REMEMBERED * width, OPEN);
        self.cached.resize(REMEMBERED, None);
        prefetch(
            self.hashes.iter().map(slot).map(|slot| {
                self.cached_rows[slot * width] ^ u32::from(self.cached[slot].is_some())
            }),
        );
        let visited = visited.filter(|_| !is_symmetric);
        visited.inspect(|visited| visited.fetch(&self.hashes));
        let scratch = context.scratch(&mut self.scratch);
        for (at, (row, (hash, bytes))) in (0..).zip(rows.chunks_exact(width).zip(hashed)) {
            if visited.is_some_and(|visited| visited.find(hash) != UNKNOWN)
                && identifier.identify_hashed(hash, &bytes) == hash
            {
                self.fingerprints.push(Some(hash));
                continue;
            }
            let cached_row = &mut self.cached_rows[slot(&hash) * width..][..width];
            let cached = &mut self.cached[slot(&hash)];
            if cached_row != row {
                let is_within =
                    !context.checks_boundary || context.is_within_boundary(row, scratch);
                *cached = is_within.then(|| match is_symmetric {
                    true => {
                        inspector.representative_fingerprint(context.decoder.decode(row, scratch))
                    }
                    false => identifier.identify_hashed(hash, &bytes),
                });
                if visited.is_some() && cached.is_some() && context.opaque != 0 {
                    self.evaluated
                        .push((at, context.evaluate_opaque(row, scratch)));
                }
                cached_row.copy_from_slice(row);
            }
            self.fingerprints.push(*cached);
        }
        &self.fingerprints
    }

    /// Fingerprints a chunk's successors, drops those outside the model's boundary, and returns the remaining
    /// transitions.
    pub(super) fn steps(
        &mut self,
        expanded: &mut Expanded,
        visited: &Visited,
        detail: Detail,
        context: Context<'_>,
    ) -> Steps {
        self.identify(&expanded.targets, Some(visited), context);
        if context.machine.is_symmetric && context.inspector.needs_parent_representatives() {
            self.compare_with_parents(expanded, context);
        }
        let fingerprints = &self.fingerprints;
        let mut steps = Steps::with_capacity(expanded.spans.len(), fingerprints.len());
        expanded.unknown.clear();
        for (state, span) in (0..).zip(&expanded.spans) {
            let first = steps.kinds.len();
            for step in span.clone() {
                let Some(fingerprint) = fingerprints[step] else {
                    steps.cut += 1;
                    continue;
                };
                steps.unknown.push(fingerprint);
                steps.kinds.push(expanded.kinds[step]);
                expanded.unknown.push((step as u32, state));
            }
            steps.counts.push((steps.kinds.len() - first) as u32);
        }
        expanded.evaluated = std::mem::take(&mut self.evaluated);
        steps.places.extend(0..steps.unknown.len() as u32);
        let mut may_be_new = Vec::new();
        if detail == Detail::Graph || context.machine.is_reduced {
            let label = |(step, _): &(u32, u32)| expanded.labels[*step as usize];
            steps.labels = expanded.unknown.iter().map(label).collect();
            visited.find_all(&steps.unknown, &mut steps.targets);
            if context.machine.is_reduced {
                // A state with a known base may still be new.
                return steps.tally();
            }
            may_be_new.extend(steps.targets.iter().map(|id| *id == UNKNOWN));
        } else {
            // Filter only by the cache: the search looks up the remaining successors when it inserts them.
            may_be_new.extend(steps.unknown.iter().map(|it| self.recent.insert(*it)));
        }
        retain(&mut steps.unknown, &may_be_new);
        retain(&mut steps.places, &may_be_new);
        retain(&mut expanded.unknown, &may_be_new);
        steps.tally()
    }

    /// Compares each of the successors that were just identified with its parent, if their fingerprints match. Only
    /// symmetry needs that, because it replaces the hash of a row by the model's own.
    fn compare_with_parents(&mut self, expanded: &Expanded, mut context: Context<'_>) {
        let successors = std::mem::take(&mut self.fingerprints);
        context.checks_boundary = false;
        self.identify(&expanded.from.rows, None, context);
        let parents = std::mem::replace(&mut self.fingerprints, successors);
        let mut parent_scratch = None;
        for (source, (span, fingerprint)) in expanded.spans.iter().zip(parents).enumerate() {
            let parent = expanded.source(source, context.width);
            for step in span.clone() {
                let successor = expanded.target(step, context.width);
                if self.fingerprints[step] == fingerprint && successor != parent {
                    let decoder = context.decoder;
                    context.inspector.compare_representatives(
                        decoder.decode(parent, context.scratch(&mut parent_scratch)),
                        decoder.decode(successor, context.scratch(&mut self.scratch)),
                    );
                }
            }
        }
    }

    /// Evaluates the still needed predicates that are not memoized, on the decoded state.
    #[inline]
    pub(super) fn evaluate_opaque(&mut self, row: &[u32], context: Context<'_>) -> u64 {
        match context.opaque {
            0 => 0,
            _ => context.evaluate_opaque(row, context.scratch(&mut self.scratch)),
        }
    }

    /// Returns a chunk's new successors with their predicate values, and the predicate lookups that missed.
    pub(super) fn keep(
        &mut self,
        expanded: &Expanded,
        fresh: &[bool],
        context: Context<'_>,
    ) -> (Piece, Vec<(Question, u32)>) {
        let (machine, width) = (context.machine, context.width);
        let mut new = expanded.unknown.clone();
        retain(&mut new, fresh);
        let mut piece = Piece {
            rows: Vec::with_capacity(new.len() * width),
            bits: Vec::with_capacity(new.len()),
        };
        let mut lookups = Vec::with_capacity(new.len() * machine.groups().len());
        let mut evaluated = expanded.evaluated.iter().peekable();
        for (state, (step, source)) in (0..).zip(new) {
            let row = expanded.target(step as usize, width);
            while evaluated.next_if(|(other, _)| *other < step).is_some() {}
            let mut bits = match evaluated.next_if(|(other, _)| *other == step) {
                Some((_, bits)) => *bits,
                None => self.evaluate_opaque(row, context),
            };
            piece.rows.extend_from_slice(row);
            // A predicate keeps its value unless a part that it reads has changed.
            let known = expanded.from.bits.get(source as usize);
            let known = known.filter(|_| !machine.groups().is_empty()).map(|known| {
                let parts = row
                    .iter()
                    .zip(expanded.source(source as usize, width))
                    .zip(0..);
                let changed = parts.map(|((to, from), part)| u64::from(to != from) << part);
                (changed.sum::<u64>(), known)
            });
            for group in machine.groups() {
                match known {
                    Some((changed, known)) if group.parts & changed == 0 => {
                        bits |= known & group.bits
                    }
                    _ => lookups.push((group.question, state)),
                }
            }
            piece.bits.push(bits);
        }
        machine
            .tables
            .answer_all(lookups.iter().copied(), &mut self.batch, &piece.rows, width);
        let mut answers = self.batch.answers.iter();
        lookups.retain(|(_, state)| {
            let answer = answers.next().filter(|answer| **answer != OPEN);
            piece.bits[*state as usize] |= answer.map_or(0, |answer| machine.values(*answer));
            answer.is_none()
        });
        (piece, lookups)
    }
}

fn slot(fingerprint: &Fingerprint) -> usize {
    (fingerprint.low >> 32) as usize % REMEMBERED
}

/// Keeps the items whose flag is set. The flags are unpredictable, so there is no branch on them.
pub(super) fn retain<T: Copy>(items: &mut Vec<T>, flags: &[bool]) {
    let mut len = 0;
    for (at, flag) in flags.iter().enumerate() {
        items[len] = items[at];
        len += usize::from(*flag);
    }
    items.truncate(len);
}
