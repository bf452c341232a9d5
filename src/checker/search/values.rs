//! States kept as the values that they are: for models of which nothing else is known.

use std::collections::HashMap;
use std::vec;

use crate::checker::Checkable;
use crate::model::plan::Plan;
use crate::search::defects::{Defect, has};
use crate::search::edges::{Instance, PLAIN};
use crate::search::frontier::{Frontier, Steps};
use crate::search::limits::Clock;
use crate::search::pool::ThreadPool;
use crate::search::visited::{UNKNOWN, Visited};

/// States that each thread expands before their successors are numbered, if they are small. Large ones
/// own memory, which is cheapest for the thread that wrote it: most of a layer at once lets each keep to
/// the descendants of what it expanded.
const TURN: usize = 1024;
const TURN_OF_LARGE: usize = 1 << 15;
/// Bytes of states that are expanded together, at most. Allocators treat blocks of this size well, and
/// what their successors touch is still at hand when these are numbered.
const BLOCK: usize = 16 * 1024;
/// States that are expanded together, at most.
const PIECE: usize = 64;
/// Successors that are looked up together, if they are small: it takes longer to put a large one aside
/// than to wait for the memory where it is looked up.
const BATCH: usize = 256;
const SMALL: usize = 64;
/// Successors that are remembered: as many as stay at hand. Most steps lead where others just led.
const RECENT: usize = 1 << 15;
/// States between two looks at the clock.
const TURNS: usize = 16;

/// The layers of a search, as values.
pub(crate) struct Values<'a, 'm, M: Checkable> {
    plan: &'a Plan<'m, M>,
    pool: ThreadPool,
    layer: vec::IntoIter<Vec<M::State>>,
    next: Vec<Vec<M::State>>,
    /// Unknown successors of the last block, by thread and piece.
    unknown: Vec<Vec<Unknown<M::State>>>,
    /// Whether the search is told where every step leads, not only the new ones.
    needs_targets: bool,
    /// For each thread, fingerprints of successors that it met lately, by some of their bits; all of
    /// them were met before those that it is given next. Empty for small states where the search must
    /// know every target: the look-up that gives it costs as much.
    recent: Vec<Vec<u64>>,
    labels: HashMap<Instance, u32>,
    instances: Vec<Option<Instance>>,
}

impl<'a, 'm, M: Checkable> Values<'a, 'm, M> {
    /// If `needs_targets`, the search is told where every step leads, not only the new ones.
    pub(crate) fn new(plan: &'a Plan<'m, M>, pool: ThreadPool, needs_targets: bool) -> Self {
        let is_large = size_of::<M::State>() > SMALL;
        let recent = if needs_targets && !is_large {
            0
        } else {
            RECENT
        };
        Values {
            recent: vec![vec![0; recent]; pool.threads()],
            needs_targets,
            plan,
            pool,
            layer: Vec::new().into_iter(),
            next: Vec::new(),
            unknown: Vec::new(),
            labels: HashMap::new(),
            instances: vec![None],
        }
    }

    /// Makes these states the current layer, and forgets the next one.
    pub(crate) fn replace(&mut self, states: Vec<M::State>) {
        self.next.clear();
        for state in states {
            push(&mut self.next, state);
        }
        self.next_layer();
    }

    /// For a search that no longer knows the successors that were met.
    pub(crate) fn forget_recent(&mut self) {
        self.recent.iter_mut().for_each(|recent| recent.fill(0));
    }

    /// The label of an instance; the next one if it has none yet.
    pub(crate) fn label(&mut self, instance: Instance) -> u32 {
        *self.labels.entry(instance).or_insert_with(|| {
            self.instances.push(Some(instance));
            (self.instances.len() - 1) as u32
        })
    }

    /// Replaces the labels of a piece, which count its own instances, by those of the search.
    fn relabel(&mut self, steps: &mut Steps, instances: Vec<Instance>) {
        let mut labels = vec![PLAIN];
        labels.extend(instances.into_iter().map(|instance| self.label(instance)));
        for label in &mut steps.labels {
            *label = labels[*label as usize];
        }
    }
}

impl<M: Checkable> Frontier for Values<'_, '_, M> {
    fn begin(&mut self) -> Steps {
        let initial: Vec<_> = self.plan.initial().collect();
        let steps = Steps::beginning(
            initial
                .iter()
                .map(|state| self.plan.fingerprint(state))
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
        let (plan, needs_targets) = (self.plan, self.needs_targets);
        let mut pieces = self.layer.by_ref().take(pieces);
        // Each thread has states in a row, so that it meets successors in their order.
        let each = pieces.len().div_ceil(threads);
        let shares = self.recent.iter_mut();
        let shares = shares.map(|recent| (pieces.by_ref().take(each).collect(), recent));
        let expanded = self.pool.each(
            shares.collect(),
            |(pieces, recent): (Vec<_>, &mut Vec<_>)| {
                let pieces = pieces.into_iter();
                let expand = |states| expand(plan, visited, clock, states, recent, needs_targets);
                pieces.map(expand).collect::<Vec<_>>()
            },
        );
        let mut block = Vec::new();
        for share in expanded {
            let mut unknown = Vec::with_capacity(share.len());
            for (mut steps, of_piece, instances) in share {
                self.relabel(&mut steps, instances);
                unknown.push(of_piece);
                block.push(steps);
            }
            self.unknown.push(unknown);
        }
        block
    }

    fn keep(&mut self, mut fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        let plan = self.plan;
        let shares = self.unknown.drain(..).map(|pieces| {
            let (of_these, rest) = fresh.split_at(pieces.len());
            fresh = rest;
            pieces.into_iter().zip(of_these).collect()
        });
        let kept = self.pool.each(shares.collect(), |share: Vec<_>| {
            let mut next = Vec::new();
            let keep = |(states, fresh): (_, &Vec<_>)| keep(plan, states, fresh, open, &mut next);
            let bits: Vec<_> = share.into_iter().map(keep).collect();
            (next, bits)
        });
        let mut bits = Vec::with_capacity(fresh.len());
        for (next, of_share) in kept {
            bits.extend(of_share);
            // Only the first piece may be as small as the share.
            let mut next = next.into_iter();
            for state in next.next().into_iter().flatten() {
                push(&mut self.next, state);
            }
            self.next.extend(next);
        }
        bits
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        self.instances.clone()
    }
}

/// Unknown states, each with its number in [`Steps::unknown`]. One that a thread met twice may be there once:
/// only its first place can be new.
type Unknown<S> = Vec<(u32, S)>;

/// States that make a piece.
fn piece_of<S>() -> usize {
    (BLOCK / size_of::<S>().max(1)).clamp(8, PIECE)
}

/// The steps out of some states, the unknown states that they lead to, and what their labels stand for.
fn expand<M: Checkable>(
    plan: &Plan<'_, M>,
    visited: &Visited,
    clock: &Clock<'_>,
    states: Vec<M::State>,
    recent: &mut [u64],
    needs_targets: bool,
) -> (Steps, Unknown<M::State>, Vec<Instance>) {
    let mut steps = Steps::default();
    let mut unknown = Vec::new();
    let mut labels: HashMap<Instance, u32> = HashMap::new();
    let mut instances = Vec::new();
    let mut actions = Vec::new();
    let mut batch = Batch::default();
    for (at, state) in states.into_iter().enumerate() {
        if at % TURNS == 0 {
            steps.stop = clock.stop_growing();
            if steps.stop.is_some() {
                break;
            }
        }
        let before = steps.kinds.len();
        plan.steps(&state, &mut actions, |action, next| {
            if steps.kinds.len() > before + 1 && has(Defect::SkippedSuccessor) {
                return;
            }
            let kind = plan.kind(action);
            steps.kinds.push(kind as u16);
            if plan.has_liveness {
                let label = plan.instance(kind, action).map_or(PLAIN, |instance| {
                    *labels.entry(instance).or_insert_with(|| {
                        instances.push(instance);
                        instances.len() as u32
                    })
                });
                steps.labels.push(label);
            }
            let place = steps.kinds.len() - 1;
            let fingerprint = plan.fingerprint(&next);
            let last = recent.get_mut((fingerprint >> 20) as usize % RECENT);
            let is_recent =
                last.is_some_and(|last| std::mem::replace(last, fingerprint) == fingerprint);
            if is_recent && !needs_targets {
                return;
            }
            if size_of::<M::State>() > SMALL {
                let target = visited.find(fingerprint);
                if needs_targets {
                    steps.targets.push(target);
                }
                if target == UNKNOWN {
                    if !is_recent {
                        unknown.push((steps.unknown.len() as u32, next));
                    }
                    steps.unknown.push(fingerprint);
                    steps.places.push(place as u32);
                }
                return;
            }
            if needs_targets {
                steps.targets.push(UNKNOWN);
            }
            batch.places.push(place);
            batch.fingerprints.push(fingerprint);
            batch.states.push(next);
        });
        steps.counts.push((steps.kinds.len() - before) as u32);
        if batch.states.len() >= BATCH {
            batch.look_up(visited, &mut steps, &mut unknown);
        }
    }
    batch.look_up(visited, &mut steps, &mut unknown);
    (steps.tally(), unknown, instances)
}

/// Puts the new ones of some states into the next layer, and gives the values of their predicates.
fn keep<M: Checkable>(
    plan: &Plan<'_, M>,
    unknown: Unknown<M::State>,
    fresh: &[bool],
    open: u64,
    next: &mut Vec<Vec<M::State>>,
) -> Vec<u64> {
    let new = unknown.into_iter().filter_map(|(number, state)| {
        fresh.get(number as usize)?.then(|| {
            let bits = plan.evaluate(&state, open);
            push(next, state);
            bits
        })
    });
    new.collect()
}

/// Adds a state to the last piece, or to a new one if that is full.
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

/// Successors that are yet to be looked up.
struct Batch<S> {
    /// Where the steps to them stand.
    places: Vec<usize>,
    fingerprints: Vec<u64>,
    states: Vec<S>,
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
                unknown.push((steps.unknown.len() as u32, state));
                steps.unknown.push(fingerprint);
                steps.places.push(place as u32);
            }
        }
    }
}
