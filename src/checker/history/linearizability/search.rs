//! Depth-first search for a linearization of one object's operations.
//!
//! The search passes the completions in order and decides as late as it can. At each completion the *due* step must
//! have a place in the linearization, and only moves that give it one are tried:
//!
//! - A step that would not change the current state is *satisfied* without a move, and so is a total step when an
//!   overwrite hides it. A satisfied update may still be applied later instead.
//! - Steps that a later overwrite hides form a *segment* that starts with an overwrite of its own. Segments are not
//!   guessed in advance. When the first step of one is due, it is inserted just before the latest overwrite, the
//!   *barrier*. So the moves at one completion contain at most one overwrite.
//! - Steps with unknown outcomes are never due. They are drawn from pools.

use xxhash_rust::xxh3::xxh3_128;

use super::Meter;
use super::memo::{Memo, Shortage};
use super::moves::Move;
use super::plan::{NONE, Plan};
use super::window::Window;
use crate::history::{Sequential, Stop};

/// The status of a pending step that is not linearized yet, and of a vacant slot.
pub(super) const OPEN: u8 = 0;
/// The status of a step that is linearized where it changes nothing, but may still be applied later instead.
pub(super) const SATISFIED: u8 = 1;
pub(super) const DONE: u8 = 2;

/// The kind of update that was applied at the current completion, if any.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Start,
    Updated,
    Overwritten,
    /// The moves are building a segment before the barrier. The value is the state to return to.
    Segment(u32),
}

#[derive(Clone, Copy)]
pub(super) struct Node {
    pub(super) cursor: u32,
    pub(super) state: u32,
    /// The number of steps that were invoked when the latest overwrite was applied.
    pub(super) barrier: u32,
    pub(super) phase: Phase,
    /// Whether the last move, or any move of the segment, linearized the step that completes next.
    pub(super) is_placed: bool,
    /// Whether the last move linearized a step that is not possible in every state.
    pub(super) is_productive: bool,
    /// A hash of the uses in [`Usage::recent`].
    pub(super) recent: u128,
    /// Nonzero after pool moves that changed only the state: a hash of those moves and of the visit that began them.
    /// Such a chain is pruned where it repeats a state, so its failures hold only within that visit.
    pub(super) chain: u128,
}

/// How often a pool has been used on the current path.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    pub(super) total: u32,
    /// The number of used members that were invoked after `barrier`. Using them saves the older members for segments.
    pub(super) recent: u32,
    pub(super) barrier: u32,
}

pub(super) struct Frame {
    pub(super) node: Node,
    /// A unique number for this visit of the node.
    pub(super) visit: usize,
    /// The index in `Search::moves` of the node's first untried move.
    first_move: usize,
    is_expanded: bool,
    /// The pool that the move to this node used, and its usage before.
    used: Option<(u32, Usage)>,
    pub(super) shortage: Shortage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Linearizable,
    Refused,
    /// The budget of moves is spent. The search can be resumed.
    Undecided,
}

/// The result of a move.
pub(super) enum Successor {
    Node(Node),
    Failed(Shortage),
    /// Every successful operation is linearized.
    End,
}

pub(super) struct Search<'a, S: Sequential> {
    pub(super) plan: Plan<'a, S>,
    pub(super) window: Window,
    pub(super) frames: Vec<Frame>,
    /// The status of each slot: for each frame, and then for the node that is being built.
    pub(super) statuses: Vec<u8>,
    pub(super) moves: Vec<Move>,
    pub(super) usage: Vec<Usage>,
    /// The index of the latest completion whose operation was found to be impossible.
    pub(super) blamed: u32,
    memo: Memo,
    /// For each completion, whether the memo has a failed node for it. A search that does not backtrack hashes nothing.
    has_failed: Vec<bool>,
    key: Vec<u8>,
    answer: Answer,
}

impl<'a, S: Sequential> Search<'a, S> {
    /// Creates a search, or returns `None` if no operation succeeded, which is trivially linearizable.
    pub(super) fn new(plan: Plan<'a, S>) -> Option<Self> {
        plan.completions.first()?;
        let mut search = Search {
            window: Window::new(&plan),
            frames: Vec::with_capacity(plan.completions.len()),
            statuses: vec![OPEN; plan.slots],
            moves: Vec::new(),
            usage: vec![Usage::default(); plan.pools.len()],
            blamed: 0,
            memo: Memo::default(),
            has_failed: vec![false; plan.completions.len()],
            key: Vec::new(),
            answer: Answer::Undecided,
            plan,
        };
        match search.start() {
            Successor::Node(node) => search.push(node, None, 0),
            Successor::Failed(_) => search.answer = Answer::Refused,
            Successor::End => search.answer = Answer::Linearizable,
        }
        Some(search)
    }

    /// Returns the index in the history of the latest operation that was found to be impossible.
    pub(super) fn suspect(&self) -> usize {
        let step = self.plan.completions[self.blamed as usize].step;
        self.plan.step(step).operation
    }

    /// Returns whether the search has not advanced past the latest operation that was found to be impossible.
    pub(super) fn is_stuck(&self) -> bool {
        self.window.cursor <= self.blamed
    }

    /// Continues for at most `budget` moves.
    pub(super) fn run(&mut self, budget: usize, meter: &mut Meter<'_>) -> Result<Answer, Stop> {
        let end = meter.states.saturating_add(budget);
        while self.answer == Answer::Undecided && meter.states < end {
            let Some(frame) = self.frames.last_mut() else {
                self.answer = Answer::Refused;
                break;
            };
            let node = frame.node;
            self.window.rewind(&self.plan, node.cursor);
            if self.moves.len() > frame.first_move
                && let Some(next) = self.moves.pop()
            {
                meter.count()?;
                self.descend(node, next, meter.states);
            } else if !std::mem::replace(&mut frame.is_expanded, true) {
                self.expand(node);
            } else {
                meter.reserve(self.memo.growth())?;
                self.backtrack();
            }
        }
        Ok(self.answer)
    }

    fn descend(&mut self, parent: Node, next: Move, visit: usize) {
        let length = self.statuses.len();
        self.statuses.extend_from_within(length - self.plan.slots..);
        let pool = next.step().map(|step| self.plan.step(step).pool);
        let used = pool.and_then(|pool| Some((pool, *self.usage.get(pool as usize)?)));
        match self.take(parent, next) {
            Successor::End => self.answer = Answer::Linearizable,
            Successor::Failed(shortage) => self.discard(used, &shortage),
            Successor::Node(node) => match self.known_failure(&node) {
                Some(shortage) => self.discard(used, &shortage),
                None => self.push(node, used, visit),
            },
        }
    }

    fn push(&mut self, node: Node, used: Option<(u32, Usage)>, visit: usize) {
        self.frames.push(Frame {
            node,
            visit,
            first_move: self.moves.len(),
            is_expanded: false,
            used,
            shortage: Shortage::default(),
        });
        // This move usually succeeds, so the others are generated only if it fails.
        let direct = self.direct_move(&node);
        self.moves.extend(direct);
    }

    fn backtrack(&mut self) {
        let Some(frame) = self.frames.pop() else {
            return;
        };
        let key = self.fingerprint(&frame.node);
        match frame.node.chain {
            0 => self.memo.insert(key, &frame.shortage),
            // The start of the chain inherits the shortage now, and need not inherit it again.
            _ => self.memo.insert(key, &Shortage::default()),
        }
        self.has_failed[frame.node.cursor as usize] = true;
        self.blamed = self.blamed.max(frame.node.cursor);
        self.discard(frame.used, &frame.shortage);
    }

    /// Undoes the move to a node that failed.
    fn discard(&mut self, used: Option<(u32, Usage)>, shortage: &Shortage) {
        self.statuses.truncate(self.frames.len() * self.plan.slots);
        if let Some((pool, usage)) = used {
            self.usage[pool as usize] = usage;
        }
        if let Some(parent) = self.frames.last_mut() {
            let pool = used.map(|(pool, _)| pool);
            parent.shortage.inherit(shortage, pool);
        }
    }

    fn known_failure(&mut self, node: &Node) -> Option<Shortage> {
        if !self.has_failed[node.cursor as usize] {
            return None;
        }
        let key = self.fingerprint(node);
        self.memo.get(key, |pool| self.usage[pool as usize].total)
    }

    fn fingerprint(&mut self, node: &Node) -> [u64; 2] {
        // The barrier matters only while a step that was invoked before it is pending.
        let mut pending = self.window.pending.iter();
        let (barrier, recent) = match pending.any(|&step| step < node.barrier) {
            true => (node.barrier, node.recent),
            false => (0, 0),
        };
        let (phase, saved) = match node.phase {
            Phase::Start => (0, NONE),
            Phase::Updated => (1, NONE),
            Phase::Overwritten => (2, NONE),
            Phase::Segment(saved) => (3, saved),
        };
        let flags = phase << 2 | u32::from(node.is_placed) << 1 | u32::from(node.is_productive);
        let words = [node.cursor, node.state, barrier, saved, flags].map(u32::to_le_bytes);
        let statuses = &self.statuses[self.statuses.len() - self.plan.slots..];
        self.key.clear();
        self.key.extend_from_slice(words.as_flattened());
        self.key.extend_from_slice(&recent.to_le_bytes());
        self.key.extend_from_slice(&node.chain.to_le_bytes());
        self.key.extend_from_slice(statuses);
        let hash = xxh3_128(&self.key);
        [hash as u64, (hash >> 64) as u64]
    }

    /// Returns the step that completes next, which must be linearized before the search advances.
    pub(super) fn due(&self) -> u32 {
        self.plan.completions[self.window.cursor as usize].step
    }

    /// Returns the status of a pending step in the newest node.
    pub(super) fn status(&self, step: u32) -> u8 {
        self.statuses[self.status_index(step)]
    }

    pub(super) fn set_status(&mut self, step: u32, status: u8) {
        let index = self.status_index(step);
        self.statuses[index] = status;
    }

    fn status_index(&self, step: u32) -> usize {
        self.statuses.len() - self.plan.slots + self.plan.step(step).slot as usize
    }

    /// Returns the pending steps of the newest node that are not done.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = u32> {
        let statuses = &self.statuses[self.statuses.len() - self.plan.slots..];
        let slots = self.window.pending.iter().zip(statuses);
        slots.filter_map(|(&step, &status)| (step != NONE && status != DONE).then_some(step))
    }
}
