//! A frontier that keeps no layer, but computes its states again.
//!
//! Neighbours in a layer share most of their way from an initial state. So a thread keeps the way to its last state, and
//! expands each ancestor of its states once.

use std::ops::Range;

use crate::search::ancestry::Ancestry;
use crate::search::fairness::Instance;
use crate::search::frontier::{Detail, Frontier, StateSpace};
use crate::search::pool::ThreadPool;
use crate::search::values::Values;

/// A generous estimate of the heap bytes that a state owns for each byte of its `Debug` text.
const HEAP_PER_TEXT: usize = 16;

/// What the search on disk asks of a model.
pub(crate) trait Reloading {
    fn frontier(&mut self) -> &mut dyn Frontier;

    /// Returns how many ancestors were expanded again since a layer was last kept.
    fn replayed(&self) -> usize;

    /// Estimates whether this many states fit into `bytes`, from the last one that was loaded.
    fn fits(&self, states: usize, bytes: usize) -> bool;

    /// A layer begins, or goes on after a checkpoint. If it `is_kept`, all of it will be loaded, and later ways begin there.
    fn enter(&mut self, first: u32, is_kept: bool);

    /// Makes the next states of the layer those that the frontier expands. Gives the sum of their fingerprints; none if a
    /// step is no longer there.
    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64>;

    /// The table was emptied: a successor that was met before may be asked for again.
    fn spilled(&mut self);

    /// Goes on with the labels of a checkpoint.
    fn recall(&mut self, instances: &[Option<Instance>]);
}

impl dyn Reloading + '_ {
    /// Returns whether a layer of this many states should be kept: it fits into a small part of `memory`, and replays
    /// have lately cost more than loading it does.
    pub(crate) fn is_worth_keeping(&self, states: usize, memory: usize) -> bool {
        self.replayed() >= 2 * states && self.fits(states, memory / 32)
    }
}

/// The spanning tree, with its [`Ancestry::index`].
pub(crate) struct Tree<'a> {
    pub(crate) ancestry: &'a Ancestry,
    pub(crate) index: &'a [u32],
}

pub(crate) struct Replayed<M: StateSpace> {
    space: M,
    pool: ThreadPool,
    values: Values<M>,
    /// The last layer that was kept. Without it, a state of a narrow and deep space would cost its depth.
    base: Option<Layer<M::State>>,
    /// The current layer so far, if it is kept.
    kept: Option<Layer<M::State>>,
    /// Of each thread.
    ways: Vec<Way<M>>,
    replayed: usize,
    last: Option<M::State>,
}

struct Layer<S> {
    first: u32,
    states: Vec<S>,
}

/// The ancestors of a state, the parent first.
struct Way<M: StateSpace> {
    ancestors: Vec<Ancestor<M::State>>,
    expansions: usize,
}

struct Ancestor<S> {
    /// None for the parent of the initial states.
    id: Option<u32>,
    /// The number of its step on the way.
    step: u32,
    /// Each is taken once at most, since ids ascend.
    successors: Vec<Option<S>>,
}

impl<M: StateSpace> Replayed<M> {
    pub(crate) fn new(space: M, pool: ThreadPool, detail: Detail) -> Self {
        Replayed {
            space,
            pool,
            values: Values::new(space, pool, detail),
            base: None,
            kept: None,
            ways: Vec::new(),
            replayed: 0,
            last: None,
        }
    }
}

impl<M: StateSpace> Reloading for Replayed<M> {
    fn frontier(&mut self) -> &mut dyn Frontier {
        &mut self.values
    }

    fn replayed(&self) -> usize {
        self.replayed
    }

    fn fits(&self, states: usize, bytes: usize) -> bool {
        self.last.as_ref().is_some_and(|state| {
            let text = std::mem::needs_drop::<M::State>().then(|| format!("{state:?}").len());
            let each = size_of::<M::State>() + text.unwrap_or(0) * HEAP_PER_TEXT;
            states.saturating_mul(each) <= bytes
        })
    }

    fn enter(&mut self, first: u32, is_kept: bool) {
        self.base = self.kept.take().or(self.base.take());
        self.kept = is_kept.then(|| Layer {
            first,
            states: Vec::new(),
        });
        self.ways.clear();
        self.ways.resize_with(self.pool.threads(), || Way {
            ancestors: Vec::new(),
            expansions: 0,
        });
    }

    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64> {
        let (space, base) = (self.space, self.base.as_ref());
        let share = ids.len().div_ceil(self.ways.len()).max(1);
        let shares = ids.clone().step_by(share).zip(&mut self.ways);
        let loaded = self.pool.each(shares.collect(), |(first, way)| {
            let (mut states, mut sum) = (Vec::with_capacity(share), 0_u64);
            for id in (first..ids.end).take(share) {
                let state = way.to(id, space, tree, base)?;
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
        for way in &mut self.ways {
            self.replayed += std::mem::take(&mut way.expansions);
        }
        self.last = all.last().cloned().or(self.last.take());
        if let Some(kept) = &mut self.kept {
            self.replayed = 0;
            kept.states.extend_from_slice(&all);
        }
        self.values.replace(all);
        Some(sum)
    }

    fn spilled(&mut self) {
        self.values.forget_recent();
    }

    fn recall(&mut self, instances: &[Option<Instance>]) {
        for instance in instances {
            self.values.labels.label(instance.clone());
        }
    }
}

impl<M: StateSpace> Way<M> {
    /// The state with this id, which is in the same layer as the last one and behind it.
    fn to(
        &mut self,
        id: u32,
        space: M,
        tree: &Tree<'_>,
        base: Option<&Layer<M::State>>,
    ) -> Option<M::State> {
        // Up to an ancestor whose successors can be had.
        let (mut child, mut height) = (id, 0);
        loop {
            let id = tree.ancestry.parent(tree.index, child);
            let step = tree.ancestry.step(child);
            let is_expanded = self.ancestors.get(height).is_some_and(|last| last.id == id);
            if height == self.ancestors.len() {
                let successors = Vec::new();
                self.ancestors.push(Ancestor {
                    id,
                    step,
                    successors,
                });
            }
            let ancestor = &mut self.ancestors[height];
            (ancestor.id, ancestor.step) = (id, step);
            if is_expanded {
                break;
            }
            let Some(parent) = id else {
                ancestor.successors = space.initial().into_iter().map(Some).collect();
                break;
            };
            if let Some(state) =
                base.and_then(|base| base.states.get((parent - base.first) as usize))
            {
                self.expand(height, state, space);
                break;
            }
            (child, height) = (parent, height + 1);
        }
        loop {
            let ancestor = &mut self.ancestors[height];
            let state = ancestor
                .successors
                .get_mut(ancestor.step as usize)?
                .take()?;
            if height == 0 {
                return Some(state);
            }
            height -= 1;
            self.expand(height, &state, space);
        }
    }

    fn expand(&mut self, height: usize, state: &M::State, space: M) {
        let successors = &mut self.ancestors[height].successors;
        successors.clear();
        self.expansions += 1;
        space.steps(state, &mut Vec::new(), |_, next| {
            successors.push(Some(next))
        });
    }
}
