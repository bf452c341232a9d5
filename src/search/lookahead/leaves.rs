//! The states that the lookahead has found but not expanded. They are the only whole states that it keeps.

use foldhash::fast::FixedState;
use indexmap::IndexMap;

/// The depth from which a descent is abandoned between turns. It may be endless, and its states may grow with it.
const MAX_RESUMED_DEPTH: u32 = 256;

/// A state that the lookahead has found but not expanded yet.
pub(super) struct Leaf<S> {
    pub(super) state: S,
    pub(super) fingerprint: u64,
    /// The bit mask of the properties that the state decides.
    pub(super) settles: u64,
    /// The length of the path on which the state was found.
    pub(super) depth: u32,
}

pub(super) type Stack<S> = Vec<(u32, Leaf<S>)>;

/// The unexpanded states by node id, the most recently found last.
pub(super) struct Leaves<S> {
    /// The initial states, and the successors of the states that were expanded on demand.
    pub(super) shallow: IndexMap<u32, Leaf<S>, FixedState>,
    /// The stacks of unfinished descents.
    pub(super) deep: IndexMap<u32, Leaf<S>, FixedState>,
}

impl<S> Leaves<S> {
    pub(super) fn new() -> Self {
        Leaves {
            shallow: IndexMap::default(),
            deep: IndexMap::default(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.shallow.is_empty() && self.deep.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.shallow.len() + self.deep.len()
    }

    pub(super) fn get(&self, node: u32) -> Option<&Leaf<S>> {
        self.shallow.get(&node).or_else(|| self.deep.get(&node))
    }

    pub(super) fn remove(&mut self, node: u32) -> Option<(u32, Leaf<S>)> {
        let shallow = self.shallow.swap_remove_entry(&node);
        shallow.or_else(|| self.deep.swap_remove_entry(&node))
    }

    /// Removes the next state to expand depth first. A descent is finished before another one starts, because each
    /// unfinished one keeps its stack in memory.
    pub(super) fn pop(&mut self) -> Option<(u32, Leaf<S>)> {
        match self.deep.last() {
            Some((_, leaf)) if leaf.depth < MAX_RESUMED_DEPTH => self.deep.pop(),
            _ => self.shallow.pop().or_else(|| self.deep.pop()),
        }
    }
}
