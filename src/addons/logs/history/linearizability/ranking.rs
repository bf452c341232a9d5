//! The heuristic order in which the linearizability search tries its moves. It affects only the speed.

use std::cmp::Reverse;

use super::moves::Move;
use super::plan::NONE;
use super::search::Search;
use crate::history::{Effect, Sequential};

/// The heuristic cost of linearizing an operation with an unknown outcome; a successful one costs 1. It is high because
/// running out of such operations shows only much later.
const POOL_COST: u32 = 64;
/// The maximum length of a chain of compare-and-swaps that the heuristic follows to the state required next.
const MAX_ROUTE: usize = 4;

impl<S: Sequential> Search<'_, S> {
    /// Sorts search moves so that the most promising is last. `steps` are all updates that can be linearized now.
    pub(super) fn sort(&self, moves: &mut [Move], steps: &[u32]) {
        if moves.len() < 2 {
            return;
        }
        let (plan, due) = (&self.plan, self.due());
        let distances = self.distances(steps);
        moves.sort_by_cached_key(|&next| {
            let Move::Apply {
                step,
                state,
                in_segment,
            } = next
            else {
                return Reverse(None);
            };
            let distance = match &distances {
                _ if step == due => 0,
                Some(distances) => distance(distances, state),
                None if plan.spec.apply(plan.state(state), plan.call(due)).is_some() => 0,
                None => self.cost(step),
            };
            let cost = distance.saturating_add(self.cost(step));
            // A successful swap must be linearized anyway, and the state that it expects may not recur.
            let step = plan.step(step);
            let is_owed = step.pool == NONE && matches!(step.effect, Effect::Swap(..));
            Reverse(Some((!is_owed, cost, in_segment, step.cursor)))
        });
    }

    /// Returns the object states from which compare-and-swaps reach the state that the next completion requires, each
    /// with its least cost, sorted by state.
    fn distances(&self, steps: &[u32]) -> Option<Vec<(u32, u32)>> {
        let goal = self.plan.step(self.due()).effect.required();
        let mut distances = vec![(goal.filter(|_| self.plan.is_explicit)?, 0)];
        let swaps = steps
            .iter()
            .filter_map(|&step| match self.plan.step(step).effect {
                Effect::Swap(old, new) => Some((old, new, self.cost(step))),
                _ => None,
            });
        let swaps: Vec<_> = swaps.collect();
        for _ in 0..MAX_ROUTE {
            let mut is_changed = false;
            for &(old, new, cost) in &swaps {
                let cost = cost.saturating_add(distance(&distances, new));
                if cost < distance(&distances, old) {
                    match distances.binary_search_by_key(&old, |&(state, _)| state) {
                        Ok(index) => distances[index].1 = cost,
                        Err(index) => distances.insert(index, (old, cost)),
                    }
                    is_changed = true;
                }
            }
            if !is_changed {
                break;
            }
        }
        Some(distances)
    }

    fn cost(&self, step: u32) -> u32 {
        let step = self.plan.step(step);
        let Some(pool) = self.plan.pools.get(step.pool as usize) else {
            return 1;
        };
        // An overwrite helps in every state, so it is worth more than a swap.
        let worth = if step.effect.is_overwrite() { 3 } else { 1 };
        let left = pool.available(self.window.invoked) - self.usage[step.pool as usize].total;
        (POOL_COST * worth)
            .checked_div(left)
            .map_or(NONE, |scarcity| POOL_COST + scarcity)
    }
}

fn distance(distances: &[(u32, u32)], state: u32) -> u32 {
    let index = distances.binary_search_by_key(&state, |&(state, _)| state);
    index.map_or(NONE, |index| distances[index].1)
}
