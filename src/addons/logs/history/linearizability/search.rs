//! Depth-first search for a linearization of one object's operations.
//!
//! The search visits the completion events in order, and linearizes each operation (*step*) as late as it can. At each
//! completion, the completing (*due*) step must be linearized, and only moves toward that are tried:
//!
//! - A step that would not change the current state is *satisfied* without a move. So is a step that is possible in
//!   every state (*total*) when an overwrite hides its effect. A satisfied update may still be applied later instead.
//! - Steps whose effects a later overwrite hides form a *segment* that starts with an overwrite of its own. Segments
//!   are not guessed in advance. When the first step of one is due, the segment is inserted just before the latest
//!   overwrite, the *barrier*. So the moves at one completion contain at most one overwrite.
//! - Steps with unknown outcomes are never due. Equal ones form a *pool*, from which the search takes them as needed.

use xxhash_rust::xxh3::xxh3_128;

use super::Meter;
use super::memo::{Memo, Shortage};
use super::moves::Move;
use super::plan::{NONE, Plan};
use super::window::Window;
use crate::history::{Sequential, Stop};

/// The status of an in-progress operation that is not linearized yet, and of an unused status slot.
pub(super) const OPEN: u8 = 0;
/// The status of an operation that is tentatively linearized where it has no effect. It may be applied later instead.
pub(super) const SATISFIED: u8 = 1;
pub(super) const DONE: u8 = 2;

/// The kind of update that the search has linearized at the current completion event, if any.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Start,
    Updated,
    Overwritten,
    /// The search is inserting operations before the latest overwrite. The value is the object state to restore
    /// afterwards.
    Segment(u32),
}

#[derive(Clone, Copy)]
pub(super) struct Node {
    pub(super) cursor: u32,
    pub(super) state: u32,
    /// The number of operations that had been invoked when the latest overwrite was linearized.
    pub(super) barrier: u32,
    pub(super) phase: Phase,
    /// Whether the operation that completes next was linearized by the last move, or by any move of the current
    /// segment.
    pub(super) is_placed: bool,
    /// Whether the last move linearized an operation that is possible only in some states, such as a read.
    pub(super) is_productive: bool,
    /// A hash of the [`Usage::recent`] counts of all pools, for the node's fingerprint.
    pub(super) recent: u128,
    /// Identifies a run of unknown-outcome moves that changed only the object's state: a hash of those moves and of the
    /// visit that began the run, or zero outside one. A run is pruned where it repeats a state, so its cached failures
    /// hold only within that visit.
    pub(super) chain: u128,
}

/// The number of operations that the current search path has taken from one pool of unknown-outcome operations.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    pub(super) total: u32,
    /// The number of taken operations that were invoked after the overwrite `barrier`. Preferring them saves the older
    /// ones, which can also be inserted before that overwrite.
    pub(super) recent: u32,
    pub(super) barrier: u32,
}

pub(super) struct Frame {
    pub(super) node: Node,
    /// A unique id of this visit to the search node.
    pub(super) visit: usize,
    /// The index in `Search::moves` of the node's first untried move.
    first_move: usize,
    is_expanded: bool,
    /// The pool from which the move to this node took an operation, with its previous usage for backtracking.
    used: Option<(u32, Usage)>,
    pub(super) shortage: Shortage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Linearizable,
    Refused,
    /// The search used up its budget of moves without a verdict, and can be resumed.
    Undecided,
}

/// The result of a search move: a new node, a dead end, or a complete linearization.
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
    /// The statuses of the in-progress operations: one array of slots per stack frame, then one for the node being
    /// built.
    pub(super) statuses: Vec<u8>,
    pub(super) moves: Vec<Move>,
    pub(super) usage: Vec<Usage>,
    /// The index of the latest completion whose operation was found to be impossible.
    pub(super) blamed: u32,
    memo: Memo,
    /// For each completion, whether a failed search node is cached for it. If not, nodes at it need not be hashed.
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

    /// Continues the search for at most `budget` moves, and returns its verdict so far.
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

    /// Undoes the move to a failed search node, and passes the node's failure condition to its parent.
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

    /// Returns the operation that completes next, which must be linearized before the search advances.
    pub(super) fn due(&self) -> u32 {
        self.plan.completions[self.window.cursor as usize].step
    }

    /// Returns the linearization status of an in-progress operation in the newest search node.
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

    /// Returns the in-progress operations that the newest search node has not finally linearized.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = u32> {
        let statuses = &self.statuses[self.statuses.len() - self.plan.slots..];
        let slots = self.window.pending.iter().zip(statuses);
        slots.filter_map(|(&step, &status)| (step != NONE && status != DONE).then_some(step))
    }
}
