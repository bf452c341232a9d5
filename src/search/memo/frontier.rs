//! The frontier of the memoized search, which stores each state as a row of ids of its interned components.

use std::collections::VecDeque;

use super::covering::Covering;
use super::digests::Digests;
use super::expanded::{Expanded, Piece};
use super::worker::{Context, Worker};
use super::{Inspector, Learner, Machine, Missing, RowLookup};
use crate::audit;
use crate::fairness::Instance;
use crate::fingerprint::Fingerprint;
use crate::frontier::{Detail, Frontier, PIECE, Steps};
use crate::identifier::Identifier;
use crate::limits::{Clock, Stop};
use crate::pool::ThreadPool;
use crate::visited::Visited;

/// The number of chunks of states that each thread expands per batch of a multithreaded search.
const PIECES: usize = 8;

/// A frontier whose transitions come from memoization tables.
pub struct Memoized<'a> {
    pub(super) model: MemoizedModel<'a>,
    pool: ThreadPool,
    detail: Detail,
    pub(super) workers: Vec<Worker>,
    pub(super) layer: VecDeque<Piece>,
    pub(super) next: VecDeque<Piece>,
    /// The number of states that may still be added to the next layer, if limited. Further states are dropped.
    pub(super) room: Option<usize>,
    /// The transitions of the last expanded batch, one entry per chunk of states, followed by spare buffers.
    block: Vec<Expanded>,
    /// The bit mask of the memoized predicates that the search still needs.
    open: u64,
    /// The number of model calls that an unmemoized search would have made, which paces the determinism checks. `None`
    /// if the additional checks at the start of a search are off.
    calls: Option<usize>,
    /// The visited set of a reduced search, which replaces that of the caller.
    covering: Option<Covering>,
}

/// A model's memoization tables, with the adapter that runs the model to fill them on a miss.
pub(super) struct MemoizedModel<'a> {
    pub(super) machine: Machine,
    learner: Box<dyn Learner + 'a>,
    inspector: Box<dyn Inspector + 'a>,
    identifier: &'a Identifier,
    digests: Option<Digests>,
    /// The bit mask of the unmemoized predicates that the search still needs.
    opaque: u64,
    pub(super) width: usize,
}

impl MemoizedModel<'_> {
    /// Retries a table lookup until it succeeds, running the model to compute each missing result.
    pub(super) fn learn<R>(
        &mut self,
        mut look_up: impl FnMut(&Machine) -> Result<R, Box<Missing>>,
    ) -> R {
        loop {
            match look_up(&self.machine) {
                Ok(answer) => return answer,
                Err(missing) => self.learner.learn(&missing, &mut self.machine),
            }
        }
    }

    /// Completes the lookups that missed while a chunk of states was expanded, by running the model.
    fn complete(&mut self, expanded: &mut Expanded, clock: &Clock<'_>) -> Result<(), Stop> {
        while let Err(missing) = expanded.complete(&self.machine, self.width) {
            // One chunk can need thousands of steps of a slow node.
            clock.check()?;
            self.learner.learn(&missing, &mut self.machine);
        }
        Ok(())
    }

    pub(super) fn context(&mut self) -> Context<'_> {
        let decoder = self.learner.decoder();
        if let Some(digests) = &mut self.digests {
            digests.update(decoder);
        }
        Context {
            machine: &self.machine,
            decoder,
            inspector: &*self.inspector,
            identifier: self.identifier,
            digests: self.digests.as_ref(),
            checks_boundary: self.machine.is_bounded,
            opaque: self.opaque,
            width: self.width,
        }
    }
}

impl<'a> Memoized<'a> {
    pub(crate) fn new(
        learner: Box<dyn Learner + 'a>,
        machine: Machine,
        inspector: Box<dyn Inspector + 'a>,
        identifier: &'a Identifier,
        pool: ThreadPool,
        detail: Detail,
        is_audited: bool,
    ) -> Self {
        let width = learner.width();
        // The fingerprint of a representative is computed from its contents anyway.
        let needs_digests = identifier.is_shared() && !machine.is_symmetric;
        let covering = machine.is_reduced.then(Covering::default);
        let model = MemoizedModel {
            digests: needs_digests.then(|| Digests::new(identifier.hashing(), width)),
            machine,
            learner,
            inspector,
            identifier,
            opaque: 0,
            width,
        };
        Memoized {
            model,
            pool,
            detail,
            workers: (0..pool.threads()).map(|_| Worker::default()).collect(),
            layer: VecDeque::new(),
            next: VecDeque::new(),
            room: None,
            block: Vec::new(),
            open: 0,
            calls: is_audited.then_some(0),
            covering,
        }
    }

    /// Returns the transitions out of one state. Given `None`, returns the initial states as the targets.
    pub(super) fn expand_one(&mut self, row: Option<&[u32]>) -> Expanded {
        let (model, mut expanded) = (&mut self.model, Expanded::default());
        if let Some(row) = row {
            let (rows, bits) = (row.to_vec(), vec![0]);
            let batch = &mut self.workers[0].batch;
            expanded.expand(Piece { rows, bits }, &model.machine, model.width, batch);
            let width = model.width;
            model.learn(|machine| expanded.complete(machine, width));
        } else {
            expanded.targets = model.learner.initial(&mut model.machine);
        }
        expanded
    }

    /// Returns the concatenated rows of the targets of [`Memoized::expand_one`] that are within the model's boundary.
    pub(super) fn successors(&mut self, row: Option<&[u32]>) -> Vec<u32> {
        let (expanded, model) = (self.expand_one(row), &self.model);
        if !model.machine.is_bounded {
            return expanded.targets;
        }
        let rows = expanded.targets.chunks_exact(model.width);
        let within = rows.zip(self.fingerprints(&expanded.targets));
        let within = within.filter(|(_, fingerprint)| fingerprint.is_some());
        within.flat_map(|(row, _)| row).copied().collect()
    }

    /// Returns the fingerprint of each state in `rows`, or `None` for a state outside the model's boundary.
    pub(super) fn fingerprints(&mut self, rows: &[u32]) -> &[Option<Fingerprint>] {
        self.workers[0].identify(rows, None, self.model.context())
    }

    /// Returns the sum of the fingerprints of the current layer.
    pub(super) fn checksum(&mut self) -> u64 {
        let mut context = self.model.context();
        context.checks_boundary = false;
        let sums = self
            .pool
            .in_turn(&mut self.workers, self.layer.iter(), |worker, piece| {
                let all = worker.identify(&piece.rows, None, context).iter().flatten();
                all.fold(0_u64, |sum, it| sum.wrapping_add(it.low))
            });
        sums.into_iter().fold(0, u64::wrapping_add)
    }

    /// In a reduced search, decides which successors of the last batch are new.
    fn omit_covered(&mut self, mut block: Vec<Steps>) -> Vec<Steps> {
        if let Some(covering) = &mut self.covering {
            let budgets = &self.model.machine.budgets;
            for (steps, expanded) in block.iter_mut().zip(&mut self.block) {
                covering.number(steps, expanded, budgets, self.model.width);
            }
        }
        block
    }

    /// Compares memoized transitions with the model's own, and panics if they differ. Checks at least one state of the
    /// chunk with index `piece`, and more at the start of an audited search.
    fn audit(&mut self, piece: usize) {
        let (expanded, model) = (&self.block[piece], &mut self.model);
        let mut verify = |state| {
            let sample = expanded.sample(state, &model.machine, model.width);
            if let Some(why) = (model.learner).difference(&sample, self.open, &mut model.machine) {
                panic!("the model is nondeterministic, or a memoized result is stale: {why}");
            }
        };
        // The sampled state varies from chunk to chunk.
        verify(expanded.kinds.len() % expanded.spans.len());
        for (state, steps) in expanded.spans.iter().enumerate() {
            let repeats @ 1.. = self.calls.map_or(0, audit::initial_repeats) else {
                break;
            };
            (0..repeats).for_each(|_| verify(state));
            self.calls = self.calls.map(|calls| calls + 1 + steps.len());
        }
    }
}

/// Returns the result of an expansion that a limit has prevented.
fn stopped(stop: Stop) -> Vec<Steps> {
    vec![Steps {
        stop: Some(stop),
        ..Steps::default()
    }]
}

/// Appends states and their predicate values to a queue of fixed-size chunks, filling the last chunk first.
pub(super) fn push(pieces: &mut VecDeque<Piece>, mut rows: &[u32], mut bits: &[u64], width: usize) {
    while !bits.is_empty() {
        let last = pieces.pop_back_if(|last| last.bits.len() < PIECE);
        let mut last = last.unwrap_or_else(|| Piece {
            rows: Vec::with_capacity(PIECE * width),
            bits: Vec::with_capacity(PIECE),
        });
        let count = bits.len().min(PIECE - last.bits.len());
        last.bits.extend_from_slice(&bits[..count]);
        last.rows.extend_from_slice(&rows[..count * width]);
        (rows, bits) = (&rows[count * width..], &bits[count..]);
        pieces.push_back(last);
    }
}

impl Frontier for Memoized<'_> {
    fn begin(&mut self) -> Steps {
        let mut expanded = Expanded::default();
        expanded.targets = self.successors(None);
        let steps = Steps::beginning(
            self.fingerprints(&expanded.targets)
                .iter()
                .flatten()
                .copied()
                .collect(),
        );
        expanded.unknown = steps.places.iter().map(|step| (*step, 0)).collect();
        self.block = vec![expanded];
        self.omit_covered(vec![steps]).remove(0)
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next);
        if let Some(covering) = &mut self.covering {
            covering.keeps_covered = self.model.machine.ends_covering & !self.open != 0;
        }
    }

    fn expand(&mut self, visited: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        if let Some(stop) = clock.stop() {
            return stopped(stop);
        }
        let count = match self.pool.threads() {
            1 => 1,
            threads => self.layer.len().min(threads * PIECES),
        };
        let spare = self.block.len().max(count);
        self.block.resize_with(spare, Expanded::default);
        let (machine, width) = (&self.model.machine, self.model.width);
        let pieces = self.block.iter_mut().zip(self.layer.drain(..count));
        self.pool
            .in_turn(&mut self.workers, pieces, |worker, (into, piece)| {
                into.expand(piece, machine, width, &mut worker.batch);
            });
        for piece in 0..count {
            if let Err(stop) = self.model.complete(&mut self.block[piece], clock) {
                self.block.clear();
                return stopped(stop);
            }
            self.audit(piece);
        }
        let (context, detail) = (self.model.context(), self.detail);
        let pieces = self.block[..count].iter_mut();
        let visited = self.covering.as_ref().map_or(visited, |it| &it.bases);
        let block = self
            .pool
            .in_turn(&mut self.workers, pieces, |worker, expanded| {
                worker.steps(expanded, visited, detail, context)
            });
        self.omit_covered(block)
    }

    fn keep(&mut self, fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        let width = self.model.width;
        self.narrow(open);
        let (context, pieces) = (self.model.context(), self.block.iter().zip(fresh));
        let kept = self
            .pool
            .in_turn(&mut self.workers, pieces, |worker, (from, fresh)| {
                worker.keep(from, fresh, context)
            });
        let mut bits = Vec::with_capacity(kept.len());
        for (mut piece, missed) in kept {
            for (question, state) in missed {
                let row = &piece.rows[state as usize * width..][..width];
                let answer =
                    (self.model).learn(|it| it.tables.answer(question, &mut RowLookup::about(row)));
                piece.bits[state as usize] |= self.model.machine.values(answer);
            }
            let count = piece.bits.len().min(self.room.unwrap_or(usize::MAX));
            self.room = self.room.map(|room| room - count);
            push(&mut self.next, &piece.rows, &piece.bits[..count], width);
            bits.push(piece.bits);
        }
        bits
    }

    fn narrow(&mut self, open: u64) {
        let model = &mut self.model;
        model.opaque = open & model.machine.opaque;
        let open = open & !model.machine.opaque;
        if std::mem::replace(&mut self.open, open) != open {
            model.learner.narrow(open, &mut model.machine);
        }
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        self.model.machine.labels.instances()
    }
}
