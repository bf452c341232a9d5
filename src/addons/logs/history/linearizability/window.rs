//! The operations that are in progress at one completion event. The window slides in both directions, so that a search
//! node does not have to store it.

use std::collections::BTreeSet;

use super::plan::{NONE, Plan};
use crate::history::Sequential;

/// The next operations that produce and that require one object state, among those not yet invoked.
#[derive(Clone, Copy)]
pub(super) struct Future {
    /// The index of the first future operation that produces the object state.
    pub(super) producer: u32,
    /// The index of the first completion whose operation is not yet invoked and requires the object state.
    pub(super) need: u32,
}

pub(super) struct Window {
    pub(super) cursor: u32,
    pub(super) invoked: u32,
    /// For each status slot, the successful operation that is in progress, or `NONE`.
    pub(super) pending: Vec<u32>,
    /// The pools of unknown-outcome operations that have an invoked member and can still affect a result.
    pub(super) pools: BTreeSet<u32>,
    /// For each object state, the next operations that produce and require it. Empty unless all effects name their
    /// states.
    pub(super) futures: Vec<Future>,
    /// For each operation, the entries of `futures` that hold on the other side of its invocation. Sliding the window
    /// past the invocation, in either direction, swaps them in.
    crossings: Vec<Future>,
    /// Sorted pairs of a completion index and a pool that can affect no result after that completion.
    expiries: Vec<(u32, u32)>,
    expired: usize,
}

impl Window {
    /// Returns the window at the first completion, which must exist.
    pub(super) fn new<S: Sequential>(plan: &Plan<'_, S>) -> Self {
        let nothing = Future {
            producer: NONE,
            need: NONE,
        };
        let expiries = plan.pools.iter().map(|pool| pool.expiry);
        let mut window = Window {
            cursor: 0,
            invoked: 0,
            pending: vec![NONE; plan.slots],
            pools: BTreeSet::new(),
            futures: Vec::new(),
            crossings: Vec::new(),
            expiries: expiries.zip(0..).collect(),
            expired: 0,
        };
        window.expiries.sort_unstable();
        if plan.is_explicit {
            window.futures = vec![nothing; plan.states.len()];
            window.crossings = vec![nothing; plan.steps.len()];
            for (index, step) in plan.steps.iter().enumerate().rev() {
                let required = step.effect.required();
                let later = required.map_or(NONE, |state| window.futures[state as usize].need);
                window.crossings[index] = Future {
                    producer: index as u32,
                    need: later.min(step.cursor),
                };
                window.cross(plan, index as u32);
            }
        }
        window.invoke(plan);
        window
    }

    pub(super) fn forward<S: Sequential>(&mut self, plan: &Plan<'_, S>) {
        let completed = plan.completions[self.cursor as usize].step;
        self.pending[plan.step(completed).slot as usize] = NONE;
        while let Some(&(cursor, pool)) = self.expiries.get(self.expired)
            && cursor == self.cursor
        {
            self.pools.remove(&pool);
            self.expired += 1;
        }
        self.cursor += 1;
        self.invoke(plan);
    }

    pub(super) fn rewind<S: Sequential>(&mut self, plan: &Plan<'_, S>, cursor: u32) {
        while self.cursor > cursor {
            self.cursor -= 1;
            let completion = plan.completions[self.cursor as usize];
            while self.invoked > completion.invoked {
                self.invoked -= 1;
                self.cross(plan, self.invoked);
                let step = plan.step(self.invoked);
                if step.slot != NONE {
                    self.pending[step.slot as usize] = NONE;
                } else if opens_pool(plan, self.invoked) {
                    self.pools.remove(&step.pool);
                }
            }
            self.pending[plan.step(completion.step).slot as usize] = completion.step;
            while let Some(&(cursor, pool)) = self.expiries[..self.expired].last()
                && cursor == self.cursor
            {
                self.pools.insert(pool);
                self.expired -= 1;
            }
        }
    }

    fn invoke<S: Sequential>(&mut self, plan: &Plan<'_, S>) {
        while self.invoked < plan.completions[self.cursor as usize].invoked {
            self.cross(plan, self.invoked);
            let step = plan.step(self.invoked);
            if step.slot != NONE {
                self.pending[step.slot as usize] = self.invoked;
            } else if opens_pool(plan, self.invoked) {
                self.pools.insert(step.pool);
            }
            self.invoked += 1;
        }
    }

    fn cross<S: Sequential>(&mut self, plan: &Plan<'_, S>, step: u32) {
        let Some(other) = self.crossings.get_mut(step as usize) else {
            return;
        };
        let effect = plan.step(step).effect;
        if let Some(state) = effect.produced() {
            let future = &mut self.futures[state as usize];
            std::mem::swap(&mut future.producer, &mut other.producer);
        }
        if let Some(state) = effect.required() {
            std::mem::swap(&mut self.futures[state as usize].need, &mut other.need);
        }
    }
}

fn opens_pool<S: Sequential>(plan: &Plan<'_, S>, step: u32) -> bool {
    let pool = plan.pools.get(plan.step(step).pool as usize);
    pool.is_some_and(|pool| pool.steps[0] == step)
}
