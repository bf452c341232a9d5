//! Searches for a linearization that keeps the order of [tied](super::ties) operations.
//!
//! This is a plain depth-first search with a cache of visited nodes (Lowe, "Testing for Linearizability", 2017), within
//! a budget.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::iter;

use concord_search::readable::sorted_by_key;
use foldhash::{HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_128;

use super::plan::{Completion, NONE, Plan, Pool, Step};
use super::ties::Ties;
use super::view::View;
use crate::history::meter::Meter;
use crate::history::{Sequential, Stop};

/// The cost of visiting a node, where examining an operation costs 1. This bounds the cache at about 2 bytes for each unit.
pub(super) const NODE_COST: usize = 16;
/// The number of visited nodes between two checks of the limits.
const LIMITS_INTERVAL: usize = 1024;

/// Searches the operations of a view, and subtracts the work from the `budget`.
pub(super) fn search<S: Sequential>(
    spec: &S,
    view: &View<'_>,
    ties: &Ties,
    budget: &mut usize,
    meter: &Meter<'_>,
) -> Result<Answer, Stop> {
    // The main search has already reported an operation that the specification rejects.
    let Ok(mut plan) = Plan::new(spec, view) else {
        return Ok(Answer::Undecided);
    };
    let mut search = Search::new(&plan.steps, &plan.completions, &plan.pools, ties);
    if plan.is_explicit {
        search.count_demands(plan.states.len());
    }
    search.run(&mut |state, step| plan.apply(state, step), budget, meter)
}

pub(super) enum Answer {
    Linearizable,
    /// No linearization gets past the completion of the operation with this index in the history.
    Refused(usize),
    Undecided,
}

/// A linearized step and the object's state after it.
#[derive(Clone, Copy)]
struct Move {
    step: u32,
    state: u32,
}

/// A node on the path of the search.
struct Frame {
    /// The step that led here, or `NONE` at the root.
    step: u32,
    /// The first completion whose step is not linearized.
    cursor: usize,
    /// The index in `Search::moves` of the node's first untried move.
    first_move: usize,
}

/// The numbers of open steps that concern one state of the object.
#[derive(Clone, Copy, Default)]
struct Demand {
    /// The steps that are possible only in this state.
    consumers: i32,
    /// Those of the `consumers` that succeeded, and so must be linearized.
    successful: i32,
    producers: i32,
}

struct Search {
    steps: Vec<Step>,
    completions: Vec<Completion>,
    /// For each step, the step that it must follow because of a tie, or `NONE`.
    previous: Vec<u32>,
    /// For each step, the last completion whose result may depend on it.
    expiries: Vec<u32>,
    /// The steps that are not linearized, and that may matter.
    open: BTreeSet<u32>,
    /// A hash of the linearized steps, whatever their order.
    hash: u128,
    /// The demand for each state. Empty unless the effects of all steps name their states, as for a register.
    demands: Vec<Demand>,
    moves: Vec<Move>,
}

fn hash(number: u64) -> u128 {
    xxh3_128(&number.to_le_bytes())
}

impl Search {
    fn new(steps: &[Step], completions: &[Completion], pools: &[Pool], ties: &Ties) -> Self {
        let numbers: HashMap<usize, u32> =
            steps.iter().map(|step| step.operation).zip(0..).collect();
        let previous = |step: &Step| {
            // The specification may have dropped an operation in between, or a weakened view its outcome.
            let earlier = iter::successors(ties.get(&step.operation), |index| ties.get(index));
            earlier
                .filter_map(|index| numbers.get(index).copied())
                .find(|earlier| steps[*earlier as usize].cursor != NONE)
                .unwrap_or(NONE)
        };
        let expiry = |step: &Step| {
            pools
                .get(step.pool as usize)
                .map_or(NONE, |pool| pool.expiry)
        };
        let matters = |step: &u32| {
            let step = &steps[*step as usize];
            step.cursor != NONE || step.pool != NONE
        };
        Search {
            steps: steps.to_vec(),
            completions: completions.to_vec(),
            previous: steps.iter().map(previous).collect(),
            expiries: steps.iter().map(expiry).collect(),
            open: (0..steps.len() as u32).filter(matters).collect(),
            hash: 0,
            demands: Vec::new(),
            moves: Vec::new(),
        }
    }

    fn count_demands(&mut self, states: usize) {
        self.demands = vec![Demand::default(); states];
        for step in self.open.clone() {
            self.add_demand(step, 1);
        }
    }

    fn add_demand(&mut self, step: u32, count: i32) {
        let Step { effect, cursor, .. } = self.steps[step as usize];
        if let Some(demand) = effect
            .required()
            .and_then(|state| self.demands.get_mut(state as usize))
        {
            demand.consumers += count;
            demand.successful += count * i32::from(cursor != NONE);
        }
        if let Some(demand) = effect
            .produced()
            .and_then(|state| self.demands.get_mut(state as usize))
        {
            demand.producers += count;
        }
    }

    /// Searches with `apply`, which returns the state after a step if that is possible.
    fn run(
        &mut self,
        apply: &mut dyn FnMut(u32, u32) -> Option<u32>,
        budget: &mut usize,
        meter: &Meter<'_>,
    ) -> Result<Answer, Stop> {
        let mut visited = HashSet::default();
        let mut path = Vec::<Frame>::new();
        let mut furthest = 0;
        let mut next = Move {
            step: NONE,
            state: 0,
        };
        loop {
            self.toggle(next.step);
            let mut cursor = path.last().map_or(0, |frame| frame.cursor);
            while self
                .completions
                .get(cursor)
                .is_some_and(|due| !self.open.contains(&due.step))
            {
                cursor += 1;
            }
            if cursor == self.completions.len() {
                return Ok(Answer::Linearizable);
            }
            furthest = furthest.max(cursor);
            path.push(Frame {
                step: next.step,
                cursor,
                first_move: self.moves.len(),
            });
            // The complement keeps the hash of a state from being that of a step.
            let state = u64::from(next.state) << 1 | u64::from(self.is_unknown(next.step));
            if visited.insert(self.hash ^ hash(!state)) {
                let work = NODE_COST + self.expand(next, cursor, apply);
                *budget = budget.saturating_sub(work);
                if *budget == 0 {
                    return Ok(Answer::Undecided);
                }
                if visited.len() % LIMITS_INTERVAL == 0 {
                    meter.check()?;
                }
            }
            while let Some(frame) = path.pop_if(|frame| frame.first_move == self.moves.len()) {
                self.toggle(frame.step);
            }
            let Some(untried) = self.moves.pop() else {
                let stuck = self.completions[furthest].step;
                return Ok(Answer::Refused(self.steps[stuck as usize].operation));
            };
            next = untried;
        }
    }

    fn is_unknown(&self, step: u32) -> bool {
        self.steps
            .get(step as usize)
            .is_some_and(|step| step.cursor == NONE)
    }

    /// Linearizes a step, or undoes that.
    fn toggle(&mut self, step: u32) {
        if step != NONE {
            self.hash ^= hash(step.into());
            if self.open.remove(&step) {
                self.add_demand(step, -1);
            } else {
                self.open.insert(step);
                self.add_demand(step, 1);
            }
        }
    }

    /// Pushes the moves that can follow `last`, the most promising last. Returns the number of examined steps.
    fn expand(
        &mut self,
        last: Move,
        cursor: usize,
        apply: &mut dyn FnMut(u32, u32) -> Option<u32>,
    ) -> usize {
        let first = self.moves.len();
        let mut examined = 0;
        let demand = |state: u32| self.demands.get(state as usize);
        let is_unused = |state: u32| demand(state).is_some_and(|demand| demand.consumers == 0);
        // An overwrite would then make a successful step impossible.
        let is_needed = demand(last.state).is_some_and(|it| it.successful > 0 && it.producers == 0);
        for &step in self.open.range(..self.completions[cursor].invoked) {
            examined += 1;
            let index = step as usize;
            if self.open.contains(&self.previous[index]) || (self.expiries[index] as usize) < cursor
            {
                continue;
            }
            // An unknown update need not happen if an overwrite hides it, and equal ones are interchangeable.
            let Step { effect, pool, .. } = self.steps[index];
            let is_equal = |other: &Move| self.steps[other.step as usize].pool == pool;
            if effect.is_overwrite() && (is_needed || self.is_unknown(last.step))
                || pool != NONE && self.moves[first..].iter().any(is_equal)
            {
                continue;
            }
            let Some(state) = apply(last.state, step) else {
                continue;
            };
            // Nothing is gained by postponing a read, or a write that replaces one unused state by another.
            if effect.is_read_only() || pool == NONE && is_unused(last.state) && is_unused(state) {
                self.moves.truncate(first);
                self.moves.push(Move { step, state });
                return examined;
            }
            self.moves.push(Move { step, state });
        }
        // Successful steps go before unknown ones, and those that complete soon go first.
        let cursor = |next: &Move| Reverse(self.steps[next.step as usize].cursor);
        let sorted = sorted_by_key(self.moves.drain(first..), cursor);
        self.moves.extend(sorted);
        examined
    }
}
