//! A frontier that keeps no layer, but computes its states again along the spanning tree.
//!
//! Neighbours in a layer share most of their path from an initial state. A thread therefore keeps the path to its last
//! state, and expands each ancestor of its states once.

use std::ops::Range;

use crate::search::ancestry::Ancestry;
use crate::search::fairness::Instance;
use crate::search::frontier::{Detail, Frontier, NO_POSITION, StateSpace};
use crate::search::pool::ThreadPool;
use crate::search::values::Values;

/// A generous estimate of the heap bytes that a state owns for each byte of its `Debug` text.
const HEAP_PER_TEXT: usize = 16;

/// A frontier whose layers can be loaded by id, as the search on disk and across processes needs.
pub(crate) trait Reloading {
    fn frontier(&mut self) -> &mut dyn Frontier;

    /// Returns whether a layer of this many states should be kept, given the memory limit.
    fn is_worth_keeping(&self, states: usize, memory: usize) -> bool;

    /// Begins a layer, or continues it after a checkpoint. If it `is_kept`, all of it will be loaded, and later replays
    /// start there.
    fn enter(&mut self, first: u32, is_kept: bool);

    /// Makes the next states of the layer those that the frontier expands. Returns the sum of their fingerprints, or
    /// `None` if a step no longer exists.
    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64>;

    /// Reports which of the candidates since the last call are new, and the id of the first new one. The frontier may
    /// use `bytes` to retain states until they are loaded.
    fn retain(&mut self, _first: u32, _are_new: &[bool], _bytes: usize) {}

    /// Returns the size of the retained states and of any tables, as far as it is known.
    fn retained_bytes(&self) -> usize {
        0
    }

    /// Reports that the visited table was spilled, so a successor that was seen before may be unknown again.
    fn spilled(&mut self) {}

    /// Continues with the labels of a checkpoint.
    fn recall(&mut self, instances: &[Option<Instance>]);
}

/// The spanning tree, with its [`Ancestry::index`].
pub(crate) struct Tree<'a> {
    pub(crate) ancestry: &'a Ancestry,
    pub(crate) index: &'a [u32],
    /// By id, the position of the action that led to a state, as far as it is known. With it, a replay need not compute
    /// the state's siblings.
    pub(crate) positions: &'a [u8],
}

/// The cached states from which other states are recomputed.
pub(crate) struct Replay<S> {
    /// The last layer that was kept. Without it, a state of a narrow and deep space would cost its depth.
    base: Option<Layer<S>>,
    /// The loaded part of the current layer, if that layer is kept.
    kept: Option<Layer<S>>,
    /// One cached ancestor path per thread.
    ways: Vec<AncestorPath<S>>,
    /// The number of ancestors expanded since a layer was last kept.
    replayed: usize,
}

pub(crate) struct Layer<S> {
    first: u32,
    states: Vec<S>,
}

/// The ancestors of a state, the parent first.
pub(crate) struct AncestorPath<S> {
    ancestors: Vec<Ancestor<S>>,
    expansions: usize,
}

struct Ancestor<S> {
    /// `None` for the parent of the initial states.
    id: Option<u32>,
    /// The ancestor's child on the path.
    child: u32,
    /// The ancestor's state, or `None` for the parent of the initial states and for a state in [`Replay::base`].
    state: Option<S>,
    /// The successors, computed when a child first needs them. Each is taken at most once, since ids ascend.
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

    /// Returns whether replays have lately cost more than loading a layer does, and the layer fits into a small part of
    /// `memory`.
    pub(crate) fn is_worth_keeping(
        &self,
        states: usize,
        memory: usize,
        bytes_per_state: impl FnOnce() -> usize,
    ) -> bool {
        self.replayed >= 2 * states && states.saturating_mul(bytes_per_state()) <= memory / 32
    }

    /// See [`Reloading::enter`].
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

    /// Records the next states of the layer.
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
    /// Returns the state with this id, which comes after the last one in the same layer.
    ///
    /// `expand` lists the successors of a state or, without one, the initial states. `successor` takes the action at a
    /// position.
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

/// A frontier of values that are computed again.
pub(crate) struct Replayed<M: StateSpace> {
    space: M,
    pool: ThreadPool,
    values: Values<M>,
    replay: Replay<M::State>,
    /// The last state that was loaded, as a sample of their size.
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
