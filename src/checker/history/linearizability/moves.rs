//! The moves from a search node, and their results.

use std::cmp::Reverse;

use xxhash_rust::xxh3::xxh3_128;

use super::memo::Shortage;
use super::plan::NONE;
use super::search::{DONE, Node, OPEN, Phase, SATISFIED, Search, Successor, Usage};
use crate::history::Sequential;

#[derive(Clone, Copy)]
pub(super) enum Move {
    /// Ends the segment, if there is one, and passes the completion.
    Advance,
    Apply {
        /// For a pool, its first member.
        step: u32,
        /// The resulting state.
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
    fn in_segment(&self) -> bool {
        matches!(self.phase, Phase::Segment(_))
    }

    /// Returns whether an overwrite may follow. An unproductive move before one would be wasted.
    fn may_overwrite(&self) -> bool {
        self.phase == Phase::Start || self.phase == Phase::Updated && self.is_productive
    }
}

/// Which member of a pool a move takes.
enum Member {
    /// One that was invoked after the barrier.
    Recent,
    Any,
    Exhausted,
}

impl<S: Sequential> Search<'_, S> {
    /// Returns the move that applies the due step next.
    pub(super) fn direct_move(&mut self, node: &Node) -> Option<Move> {
        let due = self.due();
        let effect = self.plan.step(due).effect;
        let is_barred = effect.is_read_only() || effect.is_overwrite() && !node.may_overwrite();
        if is_barred || self.status(due) == DONE {
            return None;
        }
        self.applying(node, due, node.in_segment())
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

    /// Pushes all moves but the direct one, the most promising last.
    pub(super) fn expand(&mut self, node: Node) {
        let first = self.moves.len();
        let due = self.due();
        let may_start_segment = node.phase == Phase::Start && due < node.barrier;
        let limit = if node.in_segment() {
            node.barrier
        } else {
            NONE
        };
        let updates = self.unfinished();
        let mut steps: Vec<_> = updates
            .filter(|&step| !self.plan.step(step).effect.is_read_only())
            .collect();
        let pools = self.window.pools.iter();
        steps.extend(pools.map(|&pool| self.plan.pools[pool as usize].steps[0]));
        for step in steps {
            if !self.plan.step(step).effect.is_overwrite() {
                if step < limit && self.is_useful_update(&node, step, limit) {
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
        moves.sort_unstable_by_key(|next| (self.class(&node, *next), cursor(next)));
        moves.dedup_by_key(|next| self.class(&node, *next));
        moves.retain(|next| {
            !matches!(*next, Move::Apply { step, in_segment, .. } if step == due && in_segment == node.in_segment())
        });
        moves.sort_by_cached_key(|next| Reverse(self.rank(*next)));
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

    fn is_useful_update(&self, node: &Node, step: u32, limit: u32) -> bool {
        let (plan, due) = (&self.plan, self.due());
        if let Some(required) = plan.step(step).effect.required() {
            return required == node.state;
        }
        let is_goal =
            |&goal: &u32| goal == due || goal < limit && !plan.step(goal).effect.is_total();
        let (state, update) = (plan.state(node.state), plan.call(step));
        let mut goals = self.unfinished().filter(is_goal);
        goals.any(|goal| plan.spec.leads_to(state, update, plan.call(goal)))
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

    /// Pushes the move that applies a step, or records that its pool has run out.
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

    fn member(&self, node: &Node, step: u32, in_segment: bool) -> Member {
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

    /// Returns a value that is equal for moves that differ only in the deadline of their step.
    fn class(&self, node: &Node, next: Move) -> Option<(u32, bool, Option<(u8, bool)>)> {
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

    /// Orders moves from the most promising. Pools come last, because a shortage shows only much later.
    fn rank(&self, next: Move) -> Option<(bool, bool, bool, u32)> {
        let Move::Apply {
            step,
            state,
            in_segment,
        } = next
        else {
            return None;
        };
        let (plan, due) = (&self.plan, self.due());
        let is_direct = step == due || plan.spec.apply(plan.state(state), plan.call(due)).is_some();
        let step = plan.step(step);
        Some((step.pool != NONE, !is_direct, in_segment, step.cursor))
    }

    /// Returns the first node.
    pub(super) fn start(&mut self) -> Successor {
        let node = Node {
            cursor: 0,
            state: 0,
            barrier: 0,
            phase: Phase::Start,
            is_placed: false,
            is_productive: false,
            recent: 0,
            chain: 0,
        };
        for step in 0..self.window.invoked {
            self.satisfy(node.state, step);
        }
        let states = 0..self.window.futures.len() as u32;
        self.settle(node, states)
    }

    /// Makes a move. The statuses of the parent have been copied for the successor.
    pub(super) fn take(&mut self, parent: Node, next: Move) -> Successor {
        let mut node = Node { chain: 0, ..parent };
        let due = self.due();
        let Move::Apply {
            step,
            state,
            in_segment,
        } = next
        else {
            if let Phase::Segment(saved) = node.phase {
                (node.state, node.phase) = (saved, Phase::Updated);
            }
            self.set_status(due, DONE);
            let unused = self.plan.step(due).effect.produced();
            return self.settle(node, unused.into_iter().chain([parent.state]));
        };
        let details = *self.plan.step(step);
        node.state = state;
        node.is_placed = step == due || parent.in_segment() && parent.is_placed;
        node.is_productive = false;
        if details.pool == NONE {
            let is_needed = !details.effect.is_total() && self.status(step) == OPEN;
            node.is_productive = is_needed || step == due && details.effect.is_overwrite();
            self.set_status(step, DONE);
        } else {
            self.draw(&mut node, step, in_segment);
        }
        let overwrites = details.effect.is_overwrite();
        node.phase = match parent.phase {
            Phase::Start if in_segment => Phase::Segment(parent.state),
            _ if overwrites => Phase::Overwritten,
            Phase::Start => Phase::Updated,
            phase => phase,
        };
        let hides = overwrites && !in_segment;
        if hides {
            (node.barrier, node.recent) = (self.window.invoked, 0);
        }
        let limit = if in_segment { node.barrier } else { NONE };
        let mut is_chain = details.pool != NONE && !overwrites;
        for slot in 0..self.plan.slots {
            let other = self.window.pending[slot];
            if other >= limit || self.status(other) != OPEN {
                continue;
            }
            let is_total = self.plan.step(other).effect.is_total();
            if hides && is_total {
                self.set_status(other, SATISFIED);
            } else if self.satisfy(state, other) {
                node.is_placed |= other == due;
                node.is_productive |= !is_total;
                is_chain = false;
            }
        }
        if is_chain {
            let Some(chain) = self.extend_chain(state, details.pool) else {
                return Successor::Failed(Shortage::default());
            };
            node.chain = chain;
        }
        self.settle(node, [parent.state].into_iter())
    }

    fn draw(&mut self, node: &mut Node, step: u32, in_segment: bool) {
        let is_recent = matches!(self.member(node, step, in_segment), Member::Recent);
        let pool = self.plan.step(step).pool;
        let usage = &mut self.usage[pool as usize];
        *usage = Usage {
            total: usage.total + 1,
            recent: usage.recent * u32::from(usage.barrier == node.barrier) + u32::from(is_recent),
            barrier: node.barrier,
        };
        if is_recent {
            node.recent = node.recent.wrapping_add(xxh3_128(&pool.to_le_bytes()));
        }
    }

    /// Returns the hash of the chain after a use of `pool`, or `None` if the chain has been in this state.
    fn extend_chain(&self, state: u32, pool: u32) -> Option<u128> {
        for frame in self.frames.iter().rev() {
            if frame.node.state == state {
                return None;
            } else if frame.node.chain == 0 {
                break;
            }
        }
        let parent = self.frames.last()?;
        let chain = match parent.node.chain {
            0 => xxh3_128(&(parent.visit as u64).to_le_bytes()),
            chain => chain,
        };
        Some(chain.wrapping_add(xxh3_128(&pool.to_le_bytes())))
    }

    /// Gives an open step a place in this state if it changes nothing there, and returns whether it did.
    fn satisfy(&mut self, state: u32, step: u32) -> bool {
        let details = self.plan.step(step);
        let fits = details.slot != NONE && self.plan.preserves(state, step);
        if fits {
            let is_done = details.effect.is_read_only();
            self.set_status(step, if is_done { DONE } else { SATISFIED });
        }
        fits
    }

    /// Passes the completions of steps that are done, and checks that no step needs a state that was `left` forever.
    fn settle(&mut self, mut node: Node, left: impl Iterator<Item = u32>) -> Successor {
        if self.status(self.due()) == DONE && !node.in_segment() {
            (node.phase, node.is_placed, node.is_productive) = (Phase::Start, false, false);
            while self.status(self.due()) == DONE {
                self.set_status(self.due(), OPEN);
                node.cursor += 1;
                if node.cursor as usize == self.plan.completions.len() {
                    return Successor::End;
                }
                let invoked = self.window.invoked;
                self.window.forward(&self.plan);
                for step in invoked..self.window.invoked {
                    self.satisfy(node.state, step);
                }
            }
        }
        match self.starved(&node, left) {
            Some((cursor, shortage)) => {
                self.blamed = self.blamed.max(cursor);
                Successor::Failed(shortage)
            }
            None => Successor::Node(node),
        }
    }
}
