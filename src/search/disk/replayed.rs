//! A frontier that saves memory by recomputing each layer's states along the spanning tree instead of storing them.
//!
//! Adjacent states of a layer share most of their path from an initial state. Each thread therefore caches the path to
//! its last state, and expands each ancestor once.

use std::ops::Range;

use crate::ancestry::Ancestry;
use crate::fairness::Instance;
use crate::frontier::{Detail, Frontier, NO_POSITION, StateSpace};
use crate::pool::ThreadPool;
use crate::values::Values;

/// A generous estimate of the heap bytes that a state owns for each byte of its `Debug` text.
const HEAP_PER_TEXT: usize = 16;

/// A frontier that can recompute a layer's states from their ids. The disk and distributed searches need one.
pub trait Reloading {
    fn frontier(&mut self) -> &mut dyn Frontier;

    /// Returns whether to cache a layer of `states` states in memory, to shorten later replays.
    fn is_worth_keeping(&self, states: usize, memory: usize) -> bool;

    /// Begins the layer whose next state has the id `first`. If `is_kept`, the whole layer will be loaded and cached,
    /// and later replays start from it.
    fn enter(&mut self, first: u32, is_kept: bool);

    /// Recomputes the states with these ids, for the frontier to expand next. Returns the sum of their fingerprints, or
    /// `None` if a recorded transition no longer exists.
    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64>;

    /// Tells the frontier which successors since the last call proved new, and the id of the first new one. It may keep
    /// up to `bytes` bytes of them in memory instead of recomputing them.
    fn retain(&mut self, _first: u32, _are_new: &[bool], _bytes: usize) {}

    /// Returns the known memory use of the frontier's retained states and memoization tables, in bytes.
    fn retained_bytes(&self) -> usize {
        0
    }

    /// Tells the frontier that the visited set was spilled to disk, so it must clear its caches of seen successors.
    fn spilled(&mut self) {}

    /// Restores the numbering of fairness labels from a checkpoint.
    fn recall(&mut self, instances: &[Option<Instance>]);
}

/// The search's spanning tree, with the [`Ancestry::index`] for parent lookups.
pub struct Tree<'a> {
    pub ancestry: &'a Ancestry,
    pub index: &'a [u32],
    /// For each state id, the index of the action that led to it in its parent's action list, if known. It saves a
    /// replay from computing the state's siblings.
    pub positions: &'a [u8],
}

/// The cached states from which other states are recomputed.
pub struct Replay<S> {
    /// The last cached layer, from which replays start. Without it, recomputing a state would take time linear in its
    /// depth.
    base: Option<Layer<S>>,
    /// The states of the current layer that are loaded so far, if that layer is being cached.
    kept: Option<Layer<S>>,
    /// One cached ancestor path per thread.
    ways: Vec<AncestorPath<S>>,
    /// The number of ancestors expanded since a layer was last cached.
    replayed: usize,
}

pub(crate) struct Layer<S> {
    first: u32,
    states: Vec<S>,
}

/// The cached ancestors of the last recomputed state, its parent first.
pub(crate) struct AncestorPath<S> {
    ancestors: Vec<Ancestor<S>>,
    expansions: usize,
}

struct Ancestor<S> {
    /// The ancestor's state id, or `None` for the virtual parent of the initial states.
    id: Option<u32>,
    /// The id of the ancestor's child on the cached path.
    child: u32,
    /// The ancestor's state, or `None` for the parent of the initial states and for a state in [`Replay::base`].
    state: Option<S>,
    /// The ancestor's successors, computed on first use. Each is moved out at most once, since ids ascend.
    successors: Vec<Option<S>>,
}

impl<S> Replay<S> {
    pub(crate) fn new(threads: usize) -> Self {
        let way = |_| AncestorPath {
            ancestors: Vec::new(),
            expansions: 0,
        };
        Replay {
            base: None,
            kept: None,
            ways: (0..threads).map(way).collect(),
            replayed: 0,
        }
    }

    /// Returns whether to cache a layer: recent replays cost more than loading it would, and it fits into a small share
    /// of `memory`.
    pub(crate) fn is_worth_keeping(
        &self,
        states: usize,
        memory: usize,
        bytes_per_state: impl FnOnce() -> usize,
    ) -> bool {
        self.replayed >= 2 * states && states.saturating_mul(bytes_per_state()) <= memory / 32
    }

    /// Begins a layer, and starts caching it if `is_kept`; see [`Reloading::enter`].
    pub(crate) fn enter(&mut self, first: u32, is_kept: bool) {
        self.base = self.kept.take().or(self.base.take());
        self.kept = is_kept.then(|| Layer {
            first,
            states: Vec::new(),
        });
        self.ways.iter_mut().for_each(|way| way.ancestors.clear());
    }

    pub(crate) fn ways(&mut self) -> (&mut [AncestorPath<S>], Option<&Layer<S>>) {
        (&mut self.ways, self.base.as_ref())
    }

    /// Adds just-loaded states to the cached layer, if there is one, and updates the replay cost.
    pub(crate) fn loaded(&mut self, states: impl Iterator<Item = S>) {
        for way in &mut self.ways {
            self.replayed += std::mem::take(&mut way.expansions);
        }
        if let Some(kept) = &mut self.kept {
            self.replayed = 0;
            kept.states.extend(states);
        }
    }
}

impl<S> AncestorPath<S> {
    /// Recomputes the state with this id, which must come after the previously requested one in the same layer.
    ///
    /// `expand` lists the successors of a state or, given `None`, the initial states. `successor` applies the action
    /// with a given index in a state's action list.
    pub(crate) fn to(
        &mut self,
        id: u32,
        tree: &Tree<'_>,
        base: Option<&Layer<S>>,
        mut expand: impl FnMut(Option<&S>, &mut Vec<Option<S>>),
        mut successor: impl FnMut(&S, u32) -> Option<S>,
    ) -> Option<S> {
        let in_base = |id: u32| base.and_then(|base| base.states.get((id - base.first) as usize));
        // Climb to the nearest ancestor that is cached.
        let (mut child, mut height) = (id, 0);
        loop {
            let id = tree.ancestry.parent(tree.index, child);
            if let Some(ancestor) = self.ancestors.get_mut(height).filter(|it| it.id == id) {
                ancestor.child = child;
                break;
            }
            self.expansions += 1;
            let ancestor = Ancestor {
                id,
                child,
                state: None,
                successors: Vec::new(),
            };
            match self.ancestors.get_mut(height) {
                Some(last) => *last = ancestor,
                None => self.ancestors.push(ancestor),
            }
            match id.filter(|id| in_base(*id).is_none()) {
                Some(parent) => (child, height) = (parent, height + 1),
                None => break,
            }
        }
        loop {
            let ancestor = &mut self.ancestors[height];
            let parent = (ancestor.state.as_ref()).or_else(|| in_base(ancestor.id?));
            let position = tree.positions.get(ancestor.child as usize).copied();
            let state = match parent.zip(position.filter(|it| *it != NO_POSITION)) {
                Some((parent, position)) => successor(parent, position.into())?,
                None => {
                    if ancestor.successors.is_empty() {
                        expand(parent, &mut ancestor.successors);
                    }
                    let step = tree.ancestry.step(ancestor.child) as usize;
                    ancestor.successors.get_mut(step)?.take()?
                }
            };
            if height == 0 {
                return Some(state);
            }
            height -= 1;
            self.ancestors[height].state = Some(state);
        }
    }
}

/// A frontier of whole states that recomputes each layer along the spanning tree instead of storing it.
pub struct Replayed<M: StateSpace> {
    space: M,
    pool: ThreadPool,
    values: Values<M>,
    replay: Replay<M::State>,
    /// The last loaded state, from which the memory use per state is estimated.
    last: Option<M::State>,
}

impl<M: StateSpace> Replayed<M> {
    pub(crate) fn new(space: M, pool: ThreadPool, detail: Detail) -> Self {
        Replayed {
            space,
            pool,
            values: Values::new(space, pool, detail),
            replay: Replay::new(pool.threads()),
            last: None,
        }
    }
}

impl<M: StateSpace> Reloading for Replayed<M> {
    fn frontier(&mut self) -> &mut dyn Frontier {
        &mut self.values
    }

    fn is_worth_keeping(&self, states: usize, memory: usize) -> bool {
        self.last.as_ref().is_some_and(|state| {
            self.replay.is_worth_keeping(states, memory, || {
                let text = std::mem::needs_drop::<M::State>().then(|| format!("{state:?}").len());
                size_of::<M::State>() + text.unwrap_or(0) * HEAP_PER_TEXT
            })
        })
    }

    fn enter(&mut self, first: u32, is_kept: bool) {
        self.replay.enter(first, is_kept);
    }

    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64> {
        let (space, (ways, base)) = (self.space, self.replay.ways());
        let expand = |state: Option<&M::State>, successors: &mut Vec<_>| match state {
            None => successors.extend(space.initial().into_iter().map(Some)),
            Some(state) => {
                space.steps(state, &mut Vec::new(), |_, next| {
                    successors.push(Some(next));
                });
            }
        };
        let share = ids.len().div_ceil(ways.len()).max(1);
        let shares = ids.clone().step_by(share).zip(ways);
        let loaded = self.pool.each(shares.collect(), |(first, way)| {
            let (mut states, mut sum) = (Vec::with_capacity(share), 0_u64);
            let mut actions = Vec::new();
            for id in (first..ids.end).take(share) {
                let state = way.to(id, tree, base, expand, |state, at| {
                    space.successor(state, &mut actions, at)
                })?;
                sum = sum.wrapping_add(space.fingerprint(&state).low);
                states.push(state);
            }
            Some((states, sum))
        });
        let (mut all, mut sum) = (Vec::with_capacity(ids.len()), 0_u64);
        for share in loaded {
            let (mut states, of_these) = share?;
            all.append(&mut states);
            sum = sum.wrapping_add(of_these);
        }
        self.last = all.last().cloned().or(self.last.take());
        self.replay.loaded(all.iter().cloned());
        self.values.replace(all);
        Some(sum)
    }

    fn spilled(&mut self) {
        self.values.forget_recent();
    }

    fn recall(&mut self, instances: &[Option<Instance>]) {
        self.values.labels.recall(instances);
    }
}
