//! The breadth-first share of a search that has discarded its graph.
//!
//! In a huge space, the lookahead may never return to a shallow violation. The sweep visits the shallowest states
//! beside it. Whole layers would outweigh the visited set, so it recomputes their states as a search on disk does.

use std::panic::resume_unwind;

use crate::bfs::{Explored, SearchContext};
use crate::disk::{Reloading, Tree};
use crate::frontier::{NO_POSITION, Steps};
use crate::limits::Stop;

/// The number of states that each thread recomputes at once.
const BATCH: usize = 64;
/// The memory limit from which the size of a cached layer is derived.
const MEMORY: usize = 256 << 20;

const LOST_STEP: &str = "the model is nondeterministic: a step cannot be taken a second time";

pub(super) struct Sweep<'a> {
    states: Box<dyn Reloading + 'a>,
    setting: &'a SearchContext<'a>,
    explored: Explored,
    /// The parts of the spanning [`Tree`] besides its ancestry.
    index: Vec<u32>,
    positions: Vec<u8>,
    /// The id of the first state after the current layer.
    layer_end: usize,
    /// Whether a visited state violates an invariant.
    pub(super) is_violated: bool,
}

impl<'a> Sweep<'a> {
    pub(super) fn new(mut states: Box<dyn Reloading + 'a>, setting: &'a SearchContext<'a>) -> Self {
        let initial = states.frontier().begin();
        let mut sweep = Sweep {
            states,
            setting,
            explored: Explored::new(setting.compiled),
            index: Vec::new(),
            positions: Vec::new(),
            layer_end: 0,
            is_violated: false,
        };
        sweep.visit(&mut [initial]);
        sweep
    }

    /// Expands at least the first `count` states, unless a successor violates an invariant.
    pub(super) fn advance(&mut self, count: usize) -> Result<(), Stop> {
        while !self.is_violated && self.explored.expanded() < count.min(self.explored.states()) {
            let first = self.explored.expanded();
            if first == self.layer_end {
                self.layer_end = self.explored.states();
                let is_kept = self.states.is_worth_keeping(self.layer_end - first, MEMORY);
                self.states.enter(first as u32, is_kept);
            }
            let end = (first + BATCH * self.setting.pool.threads()).min(self.layer_end);
            self.explored.ancestry.index(&mut self.index);
            let tree = Tree {
                ancestry: &self.explored.ancestry,
                index: &self.index,
                positions: &self.positions,
            };
            if self.states.load(first as u32..end as u32, &tree).is_none() {
                resume_unwind(Box::new(LOST_STEP));
            }
            while self.explored.expanded() < end {
                let frontier = self.states.frontier();
                let mut block = frontier.expand(&self.explored.visited, self.setting.clock);
                if let Some(stop) = block.iter().find_map(|steps| steps.stop) {
                    return Err(stop);
                }
                self.visit(&mut block);
            }
        }
        Ok(())
    }

    /// Adds the new successors to the spanning tree, and evaluates the invariants on them.
    fn visit(&mut self, block: &mut [Steps]) {
        let mut fresh = vec![Vec::new(); block.len()];
        for (steps, are_new) in block.iter_mut().zip(&mut fresh) {
            self.explored
                .number(steps, None, usize::MAX, &mut None, are_new)
                .expect("a sweep has no state limit");
            for (place, is_new) in steps.places.iter().zip(are_new) {
                if *is_new {
                    let position = steps.positions.get(*place as usize);
                    self.positions.push(*position.unwrap_or(&NO_POSITION));
                }
            }
        }
        let invariants = self.setting.compiled.invariants;
        let values = self.states.frontier().keep(&fresh, invariants);
        self.is_violated |= values.iter().flatten().any(|bits| invariants & !bits != 0);
    }
}
