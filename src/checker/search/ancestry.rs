//! How each state was first reached, in ten bits a state.

use std::collections::HashMap;

/// A breadth-first search numbers the children of one state in a row, and families in the order of
/// their parents. So the sizes of the families tell every parent.
#[derive(Default)]
pub(crate) struct Ancestry {
    /// For each state that was expanded, a zero for every child and a one. Initial states are the
    /// children of nobody, who comes first.
    families: Vec<u64>,
    bits: usize,
    /// Of each state, the number of the step that led to it among those of its parent.
    steps: Vec<u8>,
    /// The numbers that do not fit.
    large: HashMap<u32, u32>,
}

/// Stands for a number in [`Ancestry::large`].
const LARGE: u8 = u8::MAX;

impl Ancestry {
    /// Notes the next state: the step of the current parent that leads to it.
    pub(crate) fn child(&mut self, step: u32) {
        let short = u8::try_from(step).unwrap_or(LARGE);
        if short == LARGE {
            self.large.insert(self.steps.len() as u32, step);
        }
        self.steps.push(short);
        self.push(0);
    }

    /// States that were noted.
    pub(crate) fn states(&self) -> usize {
        self.steps.len()
    }

    /// Families that have ended, that of the initial states included.
    pub(crate) fn families(&self) -> u32 {
        (self.bits - self.steps.len()) as u32
    }

    /// Asks for addresses, so that it need not be copied while it grows to so many states.
    pub(crate) fn reserve(&mut self, states: usize) {
        // Without them it grows as ever.
        let _ = self.steps.try_reserve_exact(states);
        let _ = self.families.try_reserve_exact(states / 32);
    }

    /// Goes on to the next parent.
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

    /// The number of the step that led to a state.
    pub(crate) fn step(&self, state: u32) -> u32 {
        match self.steps[state as usize] {
            LARGE => self.large[&state],
            step => step.into(),
        }
    }

    /// A shortest path to `state`: its initial state, and every step from there on with the state
    /// that it leads to. Steps are numbered among those of a state, initial states among each other.
    pub(crate) fn path_to(&self, state: u32) -> Vec<(u32, u32)> {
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

    /// Brings up to date how many children there are before each word.
    pub(crate) fn index(&self, before: &mut Vec<u32>) {
        for word in before.len()..self.families.len() {
            let last = word.checked_sub(1);
            before.push(last.map_or(0, |last| before[last] + self.families[last].count_zeros()));
        }
    }

    /// None for an initial state. `before` is the [`Ancestry::index`].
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
