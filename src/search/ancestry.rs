//! The spanning tree of a breadth-first search, in ten bits per state.

use std::collections::HashMap;

/// The parent of each state, stored as the sizes of *families*, the children of one state. A breadth-first search
/// numbers each family consecutively and in parent order, so these sizes determine every parent.
#[derive(Default)]
pub struct Ancestry {
    /// A bit string with, for each expanded state, a zero per child and then a one. The initial states form the first
    /// family.
    families: Vec<u64>,
    bits: usize,
    /// For each state, the index of the transition that reached it, among its parent's transitions.
    steps: Vec<u8>,
    /// The transition indices that do not fit into a byte, by state id.
    large: HashMap<u32, u32>,
}

/// The marker for a step index that is stored in [`Ancestry::large`].
const LARGE: u8 = u8::MAX;

impl Ancestry {
    /// Records a new state as a child of the current parent, reached by the parent's transition with index `step`.
    pub(crate) fn child(&mut self, step: u32) {
        let short = u8::try_from(step).unwrap_or(LARGE);
        if short == LARGE {
            self.large.insert(self.steps.len() as u32, step);
        }
        self.steps.push(short);
        self.push(0);
    }

    /// Returns the number of recorded states.
    pub(crate) fn states(&self) -> usize {
        self.steps.len()
    }

    /// Returns the number of parents whose children are all recorded. The initial states count as one parent's
    /// children.
    pub fn families(&self) -> u32 {
        (self.bits - self.steps.len()) as u32
    }

    /// Reserves capacity for `states` states, so that growing does not copy the tree.
    pub(crate) fn reserve(&mut self, states: usize) {
        // If reserving fails, the vectors grow as usual.
        let _ = self.steps.try_reserve_exact(states);
        let _ = self.families.try_reserve_exact(states / 32);
    }

    /// Marks the current parent's children as complete, and moves to the next parent.
    pub(crate) fn end_family(&mut self) {
        self.push(1);
    }

    fn push(&mut self, bit: u64) {
        if self.bits.is_multiple_of(64) {
            self.families.push(0);
        }
        let last = self.families.len() - 1;
        self.families[last] |= bit << (self.bits % 64);
        self.bits += 1;
    }

    /// Returns the index of the transition that reached a state, among its parent's transitions.
    pub(crate) fn step(&self, state: u32) -> u32 {
        match self.steps[state as usize] {
            LARGE => self.large[&state],
            step => step.into(),
        }
    }

    /// Returns a shortest path to `state` as (transition index, state id) pairs. The first pair has the index of the
    /// initial state.
    pub fn path_to(&self, state: u32) -> Vec<(u32, u32)> {
        let mut before = Vec::new();
        self.index(&mut before);
        let mut path = vec![(self.step(state), state)];
        let mut at = state;
        while let Some(parent) = self.parent(&before, at) {
            path.push((self.step(parent), parent));
            at = parent;
        }
        path.reverse();
        path
    }

    /// Extends the rank index `before`, which holds the number of states recorded before each word of the bit string.
    pub fn index(&self, before: &mut Vec<u32>) {
        for word in before.len()..self.families.len() {
            let last = word.checked_sub(1);
            before.push(last.map_or(0, |last| before[last] + self.families[last].count_zeros()));
        }
    }

    /// Returns a state's parent, or `None` for an initial state. `before` is the [`Ancestry::index`].
    pub(crate) fn parent(&self, before: &[u32], child: u32) -> Option<u32> {
        let word = before.partition_point(|children| *children <= child) - 1;
        let mut zeros = !self.families[word];
        for _ in before[word]..child {
            zeros &= zeros - 1;
        }
        let position = word as u64 * 64 + u64::from(zeros.trailing_zeros());
        // Of the bits before this child, those that are not children end families.
        let ended = (position - u64::from(child)) as u32;
        ended.checked_sub(1)
    }
}
