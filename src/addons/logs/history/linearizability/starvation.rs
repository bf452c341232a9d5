//! Prunes the linearizability search early, when an operation requires an object state that can no longer occur.

use super::memo::Shortage;
use super::plan::NONE;
use super::search::{Node, OPEN, Phase, Search};
use crate::history::{Effect, Sequential};

/// The maximum number of future operations that are scanned for an overwrite that could make an operation possible.
const MAX_LOOKAHEAD: u32 = 256;

impl<S: Sequential> Search<'_, S> {
    /// Detects an operation that has become impossible because the object left the states `left`. Returns the index of
    /// its completion, and the pool usage under which it is impossible.
    pub(super) fn starved(
        &self,
        node: &Node,
        left: impl Iterator<Item = u32>,
    ) -> Option<(u32, Shortage)> {
        if self.plan.is_explicit {
            let is_kept = |state| state == node.state || node.phase == Phase::Segment(state);
            let mut lost = left.filter(|&state| !is_kept(state));
            lost.find_map(|state| self.starved_of(state))
        } else if node.phase == Phase::Start {
            let mut steps = self.unfinished();
            let step = steps.find(|&step| self.is_unreachable(node.state, step))?;
            Some((self.plan.step(step).cursor, Shortage::default()))
        } else {
            None
        }
    }

    /// Returns the first completion that requires `state` if no operation can produce that state in time, with the pool
    /// usage under which that holds.
    fn starved_of(&self, state: u32) -> Option<(u32, Shortage)> {
        let (plan, future) = (&self.plan, self.window.futures[state as usize]);
        let mut need = future.need;
        for step in self.unfinished() {
            let details = plan.step(step);
            if details.effect.produced() == Some(state) {
                return None;
            } else if details.effect.required() == Some(state) && self.status(step) == OPEN {
                need = need.min(details.cursor);
            }
        }
        if need == NONE || future.producer < plan.completions[need as usize].invoked {
            return None;
        }
        let mut shortage = Shortage::default();
        for &index in &self.window.pools {
            let pool = &plan.pools[index as usize];
            if plan.step(pool.steps[0]).effect.produced() == Some(state) {
                let uses = self.usage[index as usize].total;
                if uses < pool.available(self.window.invoked) {
                    return None;
                }
                shortage.add(index, uses);
            }
        }
        Some((need, shortage))
    }

    /// Returns whether the in-progress operation `goal` can become possible neither from `state` nor after any
    /// overwrite that may precede it.
    fn is_unreachable(&self, state: u32, goal: u32) -> bool {
        let (plan, window) = (&self.plan, &self.window);
        let reaches = |state| plan.spec.is_reachable(plan.state(state), plan.call(goal));
        if plan.step(goal).effect.is_total() || self.status(goal) != OPEN || reaches(state) {
            return false;
        }
        let horizon = plan.completions[plan.step(goal).cursor as usize].invoked;
        let pools = window.pools.iter();
        let pooled = pools.map(|&pool| plan.pools[pool as usize].steps[0]);
        let mut steps = (self.unfinished().chain(window.invoked..horizon)).chain(pooled);
        horizon - window.invoked <= MAX_LOOKAHEAD
            && !steps.any(
                |step| matches!(plan.step(step).effect, Effect::Overwrite(new) if reaches(new)),
            )
    }
}
