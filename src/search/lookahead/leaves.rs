//! The states that the lookahead has found but not expanded. They are the only whole states that it keeps.

use std::any::Any;

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::trail::Trail;

/// The depth from which a descent is abandoned between turns. It may be endless, and its states may grow with it.
const MAX_RESUMED_DEPTH: u32 = 256;

/// A state that the lookahead has found but not expanded yet.
pub(super) struct Leaf<S> {
    pub(super) state: S,
    pub(super) fingerprint: u64,
    /// The bit mask of the properties that the state decides.
    pub(super) settles: u64,
    pub(super) node: u32,
    /// The length of the path on which the state was found.
    pub(super) depth: u32,
    /// That path, if the search still needed an example then.
    pub(super) trail: Trail,
}

/// A state of the model, in the form that it has between turns.
pub(super) type AnyState = Box<dyn Any + Send>;

impl<S: Any + Send> Leaf<S> {
    fn map<T>(self, convert: impl FnOnce(S) -> T) -> Leaf<T> {
        Leaf {
            state: convert(self.state),
            fingerprint: self.fingerprint,
            settles: self.settles,
            node: self.node,
            depth: self.depth,
            trail: self.trail,
        }
    }

    pub(super) fn erased(self) -> Leaf<AnyState> {
        self.map(|state| Box::new(state) as AnyState)
    }
}

impl Leaf<AnyState> {
    pub(super) fn typed<S: Any>(self) -> Leaf<S> {
        self.map(|state| *state.downcast().expect("a search has one type of state"))
    }
}

/// The unexpanded states by node id, the most recently found last.
#[derive(Default)]
pub(super) struct Leaves {
    /// The initial states, and the successors of the states that were expanded on demand.
    pub(super) shallow: IndexMap<u32, Leaf<AnyState>, FixedState>,
    /// The stacks of unfinished descents.
    pub(super) deep: IndexMap<u32, Leaf<AnyState>, FixedState>,
}

impl Leaves {
    pub(super) fn is_empty(&self) -> bool {
        self.shallow.is_empty() && self.deep.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.shallow.len() + self.deep.len()
    }

    pub(super) fn get(&self, node: u32) -> Option<&Leaf<AnyState>> {
        self.shallow.get(&node).or_else(|| self.deep.get(&node))
    }

    pub(super) fn remove(&mut self, node: u32) -> Option<Leaf<AnyState>> {
        let shallow = self.shallow.swap_remove(&node);
        shallow.or_else(|| self.deep.swap_remove(&node))
    }

    /// Removes the next state to expand depth first. A descent is finished before another one starts, because each
    /// unfinished one keeps its stack in memory.
    pub(super) fn pop(&mut self) -> Option<Leaf<AnyState>> {
        let entry = match self.deep.last() {
            Some((_, leaf)) if leaf.depth < MAX_RESUMED_DEPTH => self.deep.pop(),
            _ => self.shallow.pop().or_else(|| self.deep.pop()),
        };
        entry.map(|(_, leaf)| leaf)
    }
}
