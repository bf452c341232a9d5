//! A frontier that stores its layers as a [`StateSpace`] returns them: as whole states, or as the rows of actors.

use std::vec;

use super::audit;
use super::defects::{Defect, has};
use super::fairness::{Instance, Labels};
use super::fingerprint::Fingerprint;
use super::frontier::{Detail, Frontier, NO_POSITION, StateSpace, Steps};
use super::limits::Clock;
use super::pool::ThreadPool;
use super::visited::{Recent, UNKNOWN, Visited};

/// The number of small states that each thread expands per batch. Batches of large states are longer, so that each
/// thread mostly expands states whose heap memory it allocated itself.
const TURN: usize = 1024;
const TURN_OF_LARGE: usize = 1 << 15;
/// The maximum size in bytes of a chunk of states that are expanded together. Allocators handle this size well, and the
/// successors are still in the CPU cache when they get their ids.
const BLOCK: usize = 16 * 1024;
/// The maximum number of states that are expanded together.
const PIECE: usize = 64;
/// The number of successors that are looked up together, so that their cache misses overlap.
const BATCH: usize = 64;
pub(crate) const SMALL: usize = 64;
/// The number of states between two checks of the clock.
const TURNS: usize = 16;

/// A frontier that stores its layers as whole states.
pub(crate) struct Values<M: StateSpace> {
    space: M,
    pool: ThreadPool,
    layer: vec::IntoIter<Vec<M::State>>,
    next: Vec<Vec<M::State>>,
    /// The possibly new successors of the last expanded batch, by thread and chunk.
    unknown: Vec<Vec<Unknown<M::State>>>,
    /// Whether the search needs the target of every transition, not only the new states.
    needs_targets: bool,
    workers: Vec<Worker>,
    pub(super) labels: Labels,
}

/// The cache and counters that one thread keeps between chunks of states.
#[derive(Clone, Default)]
struct Worker {
    /// The cache of recent successors. `None` for small states if every target is needed, when it would save nothing.
    recent: Option<Recent>,
    /// Whether the next layer will be recomputed along the spanning tree, so its states need not be stored.
    is_replayed: bool,
    expanded: usize,
    calls: usize,
}

impl<M: StateSpace> Values<M> {
    pub(crate) fn new(space: M, pool: ThreadPool, detail: Detail) -> Self {
        let needs_targets = detail == Detail::Graph;
        let is_large = size_of::<M::State>() > SMALL;
        let worker = Worker {
            recent: (is_large || !needs_targets).then(Recent::default),
            ..Worker::default()
        };
        Values {
            workers: vec![worker; pool.threads()],
            needs_targets,
            space,
            pool,
            layer: Vec::new().into_iter(),
            next: Vec::new(),
            unknown: Vec::new(),
            labels: Labels::default(),
        }
    }

    /// Makes `states` the current layer. From now on, successors are not stored, and [`Steps::positions`] is filled so
    /// that they can be recomputed.
    pub(crate) fn replace(&mut self, states: Vec<M::State>) {
        (self.workers.iter_mut()).for_each(|worker| worker.is_replayed = true);
        self.next.clear();
        for state in states {
            push(&mut self.next, state);
        }
        self.next_layer();
    }

    /// Clears the caches of recent successors, after the search has emptied its visited set.
    pub(crate) fn forget_recent(&mut self) {
        let caches = self.workers.iter_mut().flat_map(|it| &mut it.recent);
        caches.for_each(Recent::clear);
    }
}

impl<M: StateSpace> Frontier for Values<M> {
    fn begin(&mut self) -> Steps {
        let initial = self.space.initial();
        let steps = Steps::beginning(
            initial
                .iter()
                .map(|state| self.space.fingerprint(state))
                .collect(),
        );
        self.unknown = vec![vec![(0..).zip(initial).collect()]];
        steps
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next).into_iter();
    }

    fn expand(&mut self, visited: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        let threads = self.pool.threads();
        let pieces = match threads {
            1 => 1,
            _ if size_of::<M::State>() > SMALL => threads * TURN_OF_LARGE / piece_of::<M::State>(),
            _ => threads * TURN / piece_of::<M::State>(),
        };
        let (space, needs_targets) = (self.space, self.needs_targets);
        let pieces = self.layer.by_ref().take(pieces);
        let expanded = self.pool.in_runs(&mut self.workers, pieces, |worker, run| {
            let expand = |states| expand(space, visited, clock, states, worker, needs_targets);
            Vec::from_iter(run.into_iter().map(expand))
        });
        let mut block = Vec::new();
        for share in expanded {
            let mut unknown = Vec::with_capacity(share.len());
            for (mut steps, of_piece, labels) in share {
                self.labels.adopt(&labels, &mut steps.labels);
                unknown.push(of_piece);
                block.push(steps);
            }
            self.unknown.push(unknown);
        }
        block
    }

    fn keep(&mut self, mut fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        let (space, is_replayed) = (self.space, self.workers[0].is_replayed);
        let shares = self.unknown.drain(..).map(|pieces| {
            let (of_these, rest) = fresh.split_at(pieces.len());
            fresh = rest;
            pieces.into_iter().zip(of_these).collect()
        });
        let kept = self.pool.each(shares.collect(), |share: Vec<_>| {
            let mut next = Vec::new();
            let keep = |(states, fresh): (_, &Vec<_>)| {
                keep(
                    space,
                    states,
                    fresh,
                    open,
                    (!is_replayed).then_some(&mut next),
                )
            };
            let bits: Vec<_> = share.into_iter().map(keep).collect();
            (next, bits)
        });
        let mut bits = Vec::with_capacity(fresh.len());
        for (next, of_share) in kept {
            bits.extend(of_share);
            // Repack each thread's first chunk, so that small shares do not leave many small chunks.
            let mut next = next.into_iter();
            for state in next.next().into_iter().flatten() {
                push(&mut self.next, state);
            }
            self.next.extend(next);
        }
        bits
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        self.labels.instances()
    }
}

/// Possibly new successors, each with its index in [`Steps::unknown`]. A state that one thread reached twice may be
/// listed once, since only its first occurrence can be new.
type Unknown<S> = Vec<(u32, S)>;

/// Returns the number of states of type `S` in a chunk that is expanded together.
fn piece_of<S>() -> usize {
    (BLOCK / size_of::<S>().max(1)).clamp(8, PIECE)
}

/// Expands a chunk of states, and returns their transitions, their possibly new successors, and their fairness labels.
fn expand<M: StateSpace>(
    space: M,
    visited: &Visited,
    clock: &Clock<'_>,
    states: Vec<M::State>,
    worker: &mut Worker,
    needs_targets: bool,
) -> (Steps, Unknown<M::State>, Labels) {
    let mut steps = Steps::default();
    let mut unknown = Vec::new();
    let mut labels = Labels::default();
    let mut actions = Vec::new();
    let (calls, expanded, recent) = (worker.calls, worker.expanded, &mut worker.recent);
    let mut batch = Batch::default();
    for (at, state) in states.into_iter().enumerate() {
        let repeats = audit::repeats(calls + at + steps.kinds.len(), expanded + at);
        // The repeats of one early state cost as much as a whole turn.
        if at % TURNS == 0 || repeats > 1 {
            steps.stop = clock.stop_growing();
            if steps.stop.is_some() {
                break;
            }
        }
        if repeats > 0 {
            space.audit(&state, repeats);
        }
        let before = steps.kinds.len();
        let mut parent = None;
        steps.cut += space.steps(&state, &mut actions, |action, next| {
            if steps.kinds.len() > before + 1 && has(Defect::SkippedSuccessor) {
                return;
            }
            let (kind, instance) = space.classify(&state, action);
            steps.kinds.push(kind);
            if needs_targets {
                steps.labels.push(labels.label(instance));
            }
            let place = steps.kinds.len() - 1;
            let fingerprint = space.fingerprint(&next);
            if space.needs_parents()
                && fingerprint == *parent.get_or_insert_with(|| space.fingerprint(&state))
            {
                space.compare_with_parent(&state, &next);
            }
            if worker.is_replayed {
                let position = action.and_then(|(_, position)| position.try_into().ok());
                steps.positions.push(position.unwrap_or(NO_POSITION));
            }
            let is_recent = recent.as_mut().is_some_and(|it| !it.insert(fingerprint));
            if is_recent && !needs_targets {
                return;
            }
            if needs_targets {
                steps.targets.push(UNKNOWN);
            }
            batch.places.push(place);
            batch.fingerprints.push(fingerprint);
            batch.states.push((!is_recent).then_some(next));
        });
        steps.counts.push((steps.kinds.len() - before) as u32);
        if batch.states.len() >= BATCH {
            batch.look_up(visited, &mut steps, &mut unknown);
        }
    }
    batch.look_up(visited, &mut steps, &mut unknown);
    worker.expanded += steps.counts.len();
    worker.calls += steps.counts.len() + steps.kinds.len();
    (steps.tally(), unknown, labels)
}

/// Adds the new states among `unknown` to the next layer, and returns their predicate values.
fn keep<M: StateSpace>(
    space: M,
    unknown: Unknown<M::State>,
    fresh: &[bool],
    open: u64,
    mut next: Option<&mut Vec<Vec<M::State>>>,
) -> Vec<u64> {
    let new = unknown.into_iter().filter_map(|(number, state)| {
        fresh.get(number as usize)?.then(|| {
            space.observe(&state);
            let bits = space.evaluate(&state, open);
            if let Some(next) = &mut next {
                push(next, state);
            }
            bits
        })
    });
    new.collect()
}

/// Appends a state to the last chunk of a layer, or to a new chunk if that one is full.
fn push<S>(pieces: &mut Vec<Vec<S>>, state: S) {
    match pieces.last_mut() {
        Some(last) if last.len() < last.capacity() => last.push(state),
        _ => {
            let mut piece = Vec::with_capacity(piece_of::<S>());
            piece.push(state);
            pieces.push(piece);
        }
    }
}

/// Successors that are buffered for a batched lookup in the visited set.
struct Batch<S> {
    /// For each successor, the index of the transition that leads to it.
    places: Vec<usize>,
    fingerprints: Vec<Fingerprint>,
    /// The successors, with `None` for a state that this thread has seen before.
    states: Vec<Option<S>>,
    ids: Vec<u32>,
}

impl<S> Default for Batch<S> {
    fn default() -> Self {
        Batch {
            places: Vec::new(),
            fingerprints: Vec::new(),
            states: Vec::new(),
            ids: Vec::new(),
        }
    }
}

impl<S> Batch<S> {
    fn look_up(&mut self, visited: &Visited, steps: &mut Steps, unknown: &mut Unknown<S>) {
        visited.find_all(&self.fingerprints, &mut self.ids);
        let found = self.places.drain(..).zip(self.ids.drain(..));
        let states = self.states.drain(..).zip(self.fingerprints.drain(..));
        for ((place, id), (state, fingerprint)) in found.zip(states) {
            if let Some(target) = steps.targets.get_mut(place) {
                *target = id;
            }
            if id == UNKNOWN {
                unknown.extend(state.map(|state| (steps.unknown.len() as u32, state)));
                steps.unknown.push(fingerprint);
                steps.places.push(place as u32);
            }
        }
    }
}
