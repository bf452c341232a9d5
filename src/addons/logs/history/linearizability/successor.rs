//! Computes the search node that a move leads to.

use xxhash_rust::xxh3::xxh3_128;

use super::memo::Shortage;
use super::moves::{Member, Move};
use super::plan::NONE;
use super::search::{DONE, Node, OPEN, Phase, SATISFIED, Search, Successor, Usage};
use crate::history::Sequential;

impl<S: Sequential> Search<'_, S> {
    /// Returns the root node of the search.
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

    /// Applies a search move, and returns the resulting node. The parent's operation statuses must already be copied.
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
        let mut is_chain = details.pool != NONE && !overwrites;
        for slot in 0..self.plan.slots {
            let other = self.window.pending[slot];
            if other >= node.limit() || self.status(other) != OPEN {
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

    /// Extends the current run of unknown-outcome moves by one from `pool`. Returns the run's new hash, or `None` if
    /// the run has already visited `state`.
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

    /// Linearizes an in-progress operation now if it is possible in `state` and leaves it unchanged. Returns whether it
    /// did.
    fn satisfy(&mut self, state: u32, step: u32) -> bool {
        let details = self.plan.step(step);
        let fits = details.slot != NONE && self.plan.preserves(state, step);
        if fits {
            let is_done = details.effect.is_read_only();
            self.set_status(step, if is_done { DONE } else { SATISFIED });
        }
        fits
    }

    /// Advances past the completions of linearized operations. Fails if an operation requires one of the states in
    /// `left`, which the object has just left, and that state cannot recur.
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
