//! The depth-first loop, which is the only part of the lookahead that is compiled for each model. One round of it on all
//! threads is a *turn*.

use std::any::Any;
use std::cell::OnceCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Mutex, PoisonError};

use super::leaves::{AnyState, Leaf, Leaves};
use super::nodes::Nodes;
use super::recorder::Recorder;
use super::trail::Trail;
use super::watchdog::Watchdog;
use crate::audit;
use crate::defects::{Defect, has};
use crate::frontier::StateSpace;
use crate::limits::Clock;
use crate::numbers::NONE;
use crate::successor::Origin;

/// The number of successors that are looked up together, so that their cache misses overlap. Large states come in
/// smaller batches, which stay in the first-level cache with their heap memory.
const fn batch<S>() -> usize {
    match size_of::<S>() {
        ..=48 => 24,
        49..=128 => 12,
        _ => 4,
    }
}

/// The number of state expansions between two checks of the run's limits and of the shared expansion budget.
const STRIDE: usize = 32;

/// The depth-first loop of one model.
pub struct Expander<'a>(pub(super) Box<dyn Descend + 'a>);

impl<'a> Expander<'a> {
    pub(crate) fn new(space: impl StateSpace<State: 'static> + 'a) -> Self {
        Expander(Box::new(space))
    }
}

/// The payload that marks the panic of a predicate.
pub(super) struct PredicatePanic(pub(super) Box<dyn Any + Send>);

/// The data that the threads share during one turn.
pub(super) struct Turn<'a> {
    pub(super) clock: &'a Clock<'a>,
    pub(super) nodes: &'a Nodes,
    pub(super) leaves: Mutex<&'a mut Leaves>,
    /// The number of speculative expansions left in this turn. Expanding the roots does not count against it.
    pub(super) budget: AtomicIsize,
    pub(super) invariants: u64,
    pub(super) open: u64,
    /// The bits of the properties that still need an example. While there are any, each state has a [`Trail`].
    pub(super) traced: u64,
    /// Present only in speculative turns, which have no roots.
    pub(super) watchdog: Option<&'a Watchdog>,
}

impl Turn<'_> {
    /// Takes the next expansions from the budget, and returns their number.
    fn take_credit(&self) -> usize {
        let left = self.budget.fetch_sub(STRIDE as isize, Ordering::Relaxed);
        if left > 0 { STRIDE } else { 0 }
    }

    fn pop_leaf(&self) -> Option<Leaf<AnyState>> {
        let mut leaves = self.leaves.lock().unwrap_or_else(PoisonError::into_inner);
        leaves.pop()
    }

    /// Returns whether a thread goes on with a state at this depth. If a limit prevents that, notes it in `recorder`.
    fn may_continue(&self, recorder: &mut Recorder, depth: u32) -> bool {
        let is_due = recorder.expanded >= recorder.next_check;
        // A state can double in each step, so a new depth does not wait for the next check.
        if let Some(watchdog) = self.watchdog
            && (is_due || depth > recorder.max_depth)
        {
            recorder.max_depth = recorder.max_depth.max(depth);
            if watchdog.is_runaway() {
                return false;
            }
        }
        if is_due {
            recorder.next_check = recorder.expanded + STRIDE;
            recorder.stop = self.clock.stop_growing();
        }
        recorder.stop.is_none()
    }
}

/// A [`StateSpace`] whose states are type-erased between turns.
pub(super) trait Descend: Sync {
    /// Returns the initial states, whose `settles` are still the values of the predicates in `open`.
    fn initial_leaves(&self, open: u64) -> Vec<Leaf<AnyState>>;

    /// Expands `roots` from the last to the first, and then continues depth first while the budget lasts. Returns the
    /// states that remain unexpanded.
    fn descend(
        &self,
        turn: &Turn<'_>,
        roots: Vec<Leaf<AnyState>>,
        recorder: &mut Recorder,
    ) -> Vec<Leaf<AnyState>>;
}

impl<M: StateSpace<State: 'static>> Descend for M {
    fn initial_leaves(&self, open: u64) -> Vec<Leaf<AnyState>> {
        let mut leaves = Vec::new();
        for (index, state) in (0..).zip(self.initial()) {
            leaves.push(Leaf {
                fingerprint: self.transient_fingerprint(&state, None),
                settles: self.evaluate(&state, open),
                node: NONE,
                depth: 0,
                trail: Trail::default().then(index),
                state: Box::new(state) as AnyState,
            });
        }
        leaves
    }

    fn descend(
        &self,
        turn: &Turn<'_>,
        mut roots: Vec<Leaf<AnyState>>,
        recorder: &mut Recorder,
    ) -> Vec<Leaf<AnyState>> {
        let mut stack: Vec<Leaf<M::State>> = Vec::new();
        let mut successors = Vec::new();
        let mut actions = Vec::new();
        let mut credit = 0;
        loop {
            let first = recorder.expanded;
            while successors.len() < batch::<M::State>() && recorder.expanded < first + STRIDE {
                let mut next = roots.pop();
                if next.is_none() {
                    if credit == 0 {
                        credit = turn.take_credit();
                        if credit == 0 {
                            break;
                        }
                    }
                    if stack.is_empty() && successors.is_empty() {
                        next = turn.pop_leaf();
                    }
                    credit -= 1;
                }
                if let Some(leaf) = next {
                    stack.push(leaf.typed());
                }
                // A state can be large, so it is expanded and dropped where it is.
                let Some(leaf) = stack.last() else {
                    break;
                };
                expand(*self, leaf, turn, recorder, &mut actions, &mut successors);
                recorder.end_state(leaf.node, leaf.settles);
                stack.truncate(stack.len() - 1);
            }
            recorder.end_batch(turn.nodes);
            // The first successor is expanded first, which was measured to be a little faster.
            while let Some(node) = recorder.new.pop() {
                let last = successors.len() - 1;
                if node == NONE {
                    successors.truncate(last);
                    continue;
                }
                let leaf = &mut successors[last];
                leaf.node = node;
                leaf.settles = evaluate(*self, &leaf.state, turn);
                recorder.settle(leaf.settles, turn.traced, &leaf.trail);
                if let Some(leaf) = successors.pop() {
                    stack.push(leaf);
                }
            }
            let depth = stack.last().map_or(0, |leaf| leaf.depth);
            if recorder.expanded == first || !turn.may_continue(recorder, depth) {
                break;
            }
        }
        for leaf in stack {
            roots.push(leaf.erased());
        }
        roots
    }
}

/// Computes a state's successors, records them, and appends those that may be new to `successors`.
#[inline]
fn expand<M: StateSpace>(
    space: M,
    parent: &Leaf<M::State>,
    turn: &Turn<'_>,
    recorder: &mut Recorder,
    actions: &mut Vec<M::Action>,
    successors: &mut Vec<Leaf<M::State>>,
) {
    let repeats = audit::repeats(recorder.calls, recorder.expanded);
    let before = recorder.calls;
    let copy = OnceCell::new();
    recorder.cut += space.audited_steps(
        &parent.state,
        actions,
        repeats,
        #[inline(always)]
        |kind, position, next| {
            if has(Defect::SkippedSuccessor) && recorder.calls > before + 1 {
                return;
            }
            recorder.tally[usize::from(kind)] += 1;
            let index = (recorder.calls - before) as u32;
            let origin = Origin {
                parent: &parent.state,
                copy: &copy,
                position,
            };
            let fingerprint = space.transient_fingerprint(&next, Some(origin));
            if fingerprint == parent.fingerprint {
                space.compare_with_parent(&parent.state, &next);
                recorder.push_self_loop(parent.node);
            } else if recorder.push(fingerprint) {
                let trail = if turn.traced == 0 {
                    Trail::default()
                } else {
                    parent.trail.then(index)
                };
                successors.push(Leaf {
                    state: next,
                    fingerprint,
                    settles: 0,
                    node: NONE,
                    depth: parent.depth + 1,
                    trail,
                });
            }
        },
    );
}

/// Returns the bit mask of the undecided properties that this state decides.
#[inline]
fn evaluate<M: StateSpace>(space: M, state: &M::State, turn: &Turn<'_>) -> u64 {
    let bits = catch_unwind(AssertUnwindSafe(|| space.evaluate(state, turn.open)));
    let bits = bits.unwrap_or_else(|panic| resume_unwind(Box::new(PredicatePanic(panic))));
    (bits ^ turn.invariants) & turn.open
}
