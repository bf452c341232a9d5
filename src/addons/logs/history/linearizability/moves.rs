//! Generates the moves of the linearizability search: the operations that can be linearized next.

use super::plan::NONE;
use super::search::{DONE, Node, Phase, SATISFIED, Search};
use crate::history::{Effect, Sequential};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    /// Moves past the current completion event, and ends any segment of operations being inserted before an overwrite.
    Advance,
    Apply {
        /// The index of the operation to linearize. The first member of a pool stands for any of its members.
        step: u32,
        /// The id of the object's state after the operation.
        state: u32,
        in_segment: bool,
    },
}

impl Move {
    pub(super) fn step(self) -> Option<u32> {
        match self {
            Move::Advance => None,
            Move::Apply { step, .. } => Some(step),
        }
    }
}

impl Node {
    pub(super) fn in_segment(&self) -> bool {
        matches!(self.phase, Phase::Segment(_))
    }

    /// Returns the exclusive upper bound of the indices of the operations that were invoked early enough to be
    /// linearized next.
    pub(super) fn limit(&self) -> u32 {
        if self.in_segment() {
            self.barrier
        } else {
            NONE
        }
    }

    /// Returns whether an overwrite may be linearized next. It is pruned if it would erase an update that nothing
    /// observed.
    fn may_overwrite(&self) -> bool {
        self.phase == Phase::Start || self.phase == Phase::Updated && self.is_productive
    }
}

/// Which operation a move takes from a pool of equal operations with unknown outcomes.
pub(super) enum Member {
    /// An operation that was invoked after the latest overwrite was linearized.
    Recent,
    Any,
    Exhausted,
}

impl<S: Sequential> Search<'_, S> {
    /// Returns the move to try first: a pending compare-and-swap that the current state enables, or else the operation
    /// that completes next or an overwrite that it needs.
    pub(super) fn direct_move(&mut self, node: &Node) -> Option<Move> {
        let due = self.due();
        if self.status(due) == DONE {
            return None;
        }
        let effect = self.plan.step(due).effect;
        let needed = effect.required().filter(|&state| state != node.state);
        let candidates = self.unfinished().filter_map(|step| {
            let details = self.plan.step(step);
            match details.effect {
                Effect::Swap(old, _) if old == node.state && step < node.limit() => {
                    Some((0, details.cursor, step))
                }
                Effect::Overwrite(new) if Some(new) == needed => Some((1, details.cursor, step)),
                _ => None,
            }
        });
        let step = match candidates.min() {
            Some((.., step)) => step,
            None if effect.is_read_only() => return None,
            None => due,
        };
        if self.plan.step(step).effect.is_overwrite() && !node.may_overwrite() {
            return None;
        }
        self.applying(node, step, node.in_segment())
    }

    fn applying(&mut self, node: &Node, step: u32, in_segment: bool) -> Option<Move> {
        let state = self.plan.apply(node.state, step)?;
        let matters = state != node.state || self.plan.step(step).effect.is_overwrite();
        matters.then_some(Move::Apply {
            step,
            state,
            in_segment,
        })
    }

    /// Pushes all moves from a search node except [`Self::direct_move`] onto the move stack, the most promising last.
    pub(super) fn expand(&mut self, node: Node) {
        let first = self.moves.len();
        let due = self.due();
        let may_start_segment = node.phase == Phase::Start && due < node.barrier;
        let updates = self.unfinished();
        let mut steps: Vec<_> = updates
            .filter(|&step| !self.plan.step(step).effect.is_read_only())
            .collect();
        let pools = self.window.pools.iter();
        steps.extend(pools.map(|&pool| self.plan.pools[pool as usize].steps[0]));
        for &step in &steps {
            if !self.plan.step(step).effect.is_overwrite() {
                if step < node.limit() && self.is_useful_update(&node, step) {
                    self.offer(&node, step, node.in_segment());
                }
            } else if node.may_overwrite() && self.is_useful_overwrite(&node, step) {
                self.offer(&node, step, false);
                if may_start_segment && step < node.barrier {
                    self.offer(&node, step, true);
                }
            }
        }
        let mut moves = self.moves.split_off(first);
        // Of interchangeable steps, the one that is due first loses the least by being applied now.
        let cursor = |next: &Move| next.step().map(|step| self.plan.step(step).cursor);
        moves.sort_by_cached_key(|next| (self.class(&node, *next), cursor(next)));
        moves.dedup_by_key(|next| self.class(&node, *next));
        let direct = self.direct_move(&node);
        moves.retain(|&next| Some(next) != direct);
        self.sort(&mut moves, &steps);
        self.moves.append(&mut moves);
        let may_advance = match node.phase {
            // A segment of the overwrite alone does all that advancing would.
            Phase::Start if may_start_segment && self.plan.step(due).effect.is_overwrite() => false,
            Phase::Start => self.status(due) == SATISFIED,
            Phase::Segment(_) => node.is_placed && node.is_productive,
            Phase::Updated | Phase::Overwritten => node.is_placed,
        };
        self.moves.extend(may_advance.then_some(Move::Advance));
    }

    fn is_useful_update(&self, node: &Node, step: u32) -> bool {
        let (plan, due) = (&self.plan, self.due());
        if let Some(required) = plan.step(step).effect.required() {
            return required == node.state;
        }
        let is_goal =
            |&goal: &u32| goal == due || goal < node.limit() && !plan.step(goal).effect.is_total();
        let (state, update) = (plan.state(node.state), plan.call(step));
        let mut goals = self.unfinished().filter(is_goal);
        step == due || goals.any(|goal| plan.spec.leads_to(state, update, plan.call(goal)))
    }

    fn is_useful_overwrite(&self, node: &Node, step: u32) -> bool {
        let (plan, due) = (&self.plan, self.due());
        let goal = plan.step(due).effect;
        match plan.step(step).effect.produced() {
            _ if goal.is_overwrite() => step == due,
            Some(state) if plan.is_explicit => {
                goal.required() == Some(state) || plan.is_swapped[state as usize]
            }
            _ => (plan.spec).leads_to(plan.state(node.state), plan.call(step), plan.call(due)),
        }
    }

    /// Pushes the move that linearizes an operation, or records in the node's failure condition that its pool is used
    /// up.
    fn offer(&mut self, node: &Node, step: u32, in_segment: bool) {
        let Some(next) = self.applying(node, step, in_segment) else {
            return;
        };
        let pool = self.plan.step(step).pool;
        if pool == NONE || !matches!(self.member(node, step, in_segment), Member::Exhausted) {
            self.moves.push(next);
        } else if let Some(frame) = self.frames.last_mut() {
            frame.shortage.add(pool, self.usage[pool as usize].total);
        }
    }

    pub(super) fn member(&self, node: &Node, step: u32, in_segment: bool) -> Member {
        let step = self.plan.step(step);
        let pool = &self.plan.pools[step.pool as usize];
        let usage = self.usage[step.pool as usize];
        let recent = usage.recent * u32::from(usage.barrier == node.barrier);
        let (old, all) = (
            pool.available(node.barrier),
            pool.available(self.window.invoked),
        );
        let has_any = if in_segment {
            usage.total - recent < old
        } else if old > 0 && recent < all - old && !step.effect.is_overwrite() {
            return Member::Recent;
        } else {
            usage.total < all
        };
        if has_any {
            Member::Any
        } else {
            Member::Exhausted
        }
    }

    /// Returns a deduplication key that is equal for moves that differ only in their operation's completion time.
    fn class(&self, node: &Node, next: Move) -> impl Ord + use<S> {
        let Move::Apply {
            step, in_segment, ..
        } = next
        else {
            return None;
        };
        let details = self.plan.step(step);
        let standing = match details.pool {
            NONE if details.effect.is_overwrite() => Some((SATISFIED, true)),
            NONE => Some((self.status(step), step < node.barrier)),
            _ => None,
        };
        Some((details.call, in_segment, standing))
    }
}
