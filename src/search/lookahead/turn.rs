//! The depth-first loop, which is the only part of the lookahead that is compiled for each model. One round of it on all
//! threads is a *turn*.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Mutex, PoisonError};

use super::cursor::{Cursor, WholeStates};
use super::leaves::{AnyState, Leaf, Leaves};
use super::nodes::{Nodes, Table};
use super::recorder::Recorder;
use super::trail::Trail;
use super::watchdog::Watchdog;
use crate::audit;
use crate::defects::{Defect, has};
use crate::frontier::StateSpace;
use crate::limits::Clock;
use crate::numbers::NONE;

/// The number of state expansions between two checks of the run's limits and of the shared expansion budget.
const STRIDE: usize = 32;

/// The depth-first loop of one model.
pub struct Expander<'a>(pub(super) Box<dyn Descend + 'a>);

impl<'a> Expander<'a> {
    /// Creates the loop from a function that returns the calling thread's cursor.
    pub(crate) fn new<C: Cursor>(cursor: impl Fn() -> C + Sync + 'a) -> Self {
        Expander(Box::new(cursor))
    }

    pub(crate) fn of_states(space: impl StateSpace<State: 'static> + 'a) -> Self {
        Self::new(move || WholeStates::new(space))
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

/// A source of [cursors](Cursor) whose states are type-erased between turns.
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

impl<C: Cursor, F: Fn() -> C + Sync> Descend for F {
    fn initial_leaves(&self, open: u64) -> Vec<Leaf<AnyState>> {
        let mut cursor = self();
        let mut leaves = Vec::new();
        for (index, (fingerprint, state)) in (0..).zip(cursor.initial()) {
            leaves.push(Leaf {
                fingerprint,
                settles: cursor.evaluate(&state, open),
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
        let mut batch = Batch {
            cursor: self(),
            parents: Vec::new(),
            pending: Vec::new(),
        };
        let mut stack: Vec<Leaf<C::State>> = Vec::new();
        let mut credit = 0;
        loop {
            let first = recorder.expanded;
            let mut table = turn.nodes.with_room(0, &mut recorder.reserved);
            while batch.pending.len() < C::BATCH && recorder.expanded < first + STRIDE {
                let mut next = roots.pop();
                if next.is_none() {
                    if credit == 0 {
                        credit = turn.take_credit();
                        if credit == 0 {
                            break;
                        }
                    }
                    if stack.is_empty() && batch.pending.is_empty() {
                        next = turn.pop_leaf();
                    }
                    credit -= 1;
                }
                let Some(leaf) = next.map(Leaf::typed).or_else(|| stack.pop()) else {
                    break;
                };
                batch.expand(leaf, &table, recorder);
            }
            if recorder.reserved.len() < batch.pending.len() {
                drop(table);
                table = turn
                    .nodes
                    .with_room(batch.pending.len(), &mut recorder.reserved);
            }
            batch.look_up(&table, turn, recorder, &mut stack);
            drop(table);
            let depth = stack.last().map_or(0, |leaf| leaf.depth);
            if recorder.expanded == first || !turn.may_continue(recorder, depth) {
                break;
            }
        }
        roots.extend(stack.into_iter().map(Leaf::erased));
        roots
    }
}

/// A few expanded states, whose successors wait for their lookup in the visited set.
struct Batch<C: Cursor> {
    cursor: C,
    parents: Vec<Parent<C::State>>,
    pending: Vec<Pending<C::Candidate>>,
}

struct Parent<S> {
    leaf: Leaf<S>,
    /// The ends of its entries in [`Batch::pending`] and in [`Recorder::targets`].
    pending_end: usize,
    targets_end: usize,
}

/// A transition to a state that this thread has not seen recently.
struct Pending<C> {
    candidate: C,
    fingerprint: u64,
    /// Its index among the transitions of its source.
    index: u32,
    kind: u16,
}

impl<C: Cursor> Batch<C> {
    /// Records a state's transitions, and starts to fetch the buckets of the targets that may be new.
    #[inline(always)]
    fn expand(&mut self, leaf: Leaf<C::State>, table: &Table, recorder: &mut Recorder) {
        let repeats = audit::repeats(recorder.calls, recorder.expanded);
        let start = recorder.targets.len();
        recorder.cut += self.cursor.expand(
            &leaf.state,
            leaf.fingerprint,
            repeats,
            #[inline(always)]
            |kind, fingerprint, candidate| {
                let index = (recorder.targets.len() - start) as u32;
                if has(Defect::SkippedSuccessor) && index > 1 {
                    return;
                }
                recorder.tally[usize::from(kind)] += 1;
                let target = if fingerprint == leaf.fingerprint {
                    Some(leaf.node)
                } else {
                    recorder.recent(fingerprint)
                };
                recorder.targets.push(target.unwrap_or(NONE));
                if target.is_none() {
                    table.prefetch(fingerprint);
                    self.pending.push(Pending {
                        candidate,
                        fingerprint,
                        index,
                        kind,
                    });
                }
            },
        );
        recorder.expanded += 1;
        recorder.calls += 1 + recorder.targets.len() - start;
        self.parents.push(Parent {
            leaf,
            pending_end: self.pending.len(),
            targets_end: recorder.targets.len(),
        });
    }

    /// Looks up the pending successors, pushes the new ones onto `stack`, and records the rows of their parents.
    #[inline(always)]
    fn look_up(
        &mut self,
        table: &Table,
        turn: &Turn<'_>,
        recorder: &mut Recorder,
        stack: &mut Vec<Leaf<C::State>>,
    ) {
        let mut all = self.pending.drain(..);
        let mut pending_start = 0;
        let mut targets_start = 0;
        for parent in &self.parents {
            let source = &parent.leaf;
            let mut cut = 0;
            for pending in all.by_ref().take(parent.pending_end - pending_start) {
                let node = match table.find(pending.fingerprint) {
                    Ok(node) => node,
                    Err(vacancy) => {
                        let Some(state) = self.cursor.admit(&source.state, pending.candidate)
                        else {
                            recorder.tally[usize::from(pending.kind)] -= 1;
                            cut += 1;
                            continue;
                        };
                        // Another thread may have found the state since the lookup.
                        let (node, is_new) = vacancy.fill(&mut recorder.reserved);
                        if is_new {
                            let settles = evaluate(&mut self.cursor, &state, turn);
                            let trail = if turn.traced == 0 {
                                Trail::default()
                            } else {
                                source.trail.then(pending.index - cut)
                            };
                            recorder.add_state(settles, turn.traced, &trail);
                            stack.push(Leaf {
                                state,
                                fingerprint: pending.fingerprint,
                                settles,
                                node,
                                depth: source.depth + 1,
                                trail,
                            });
                        }
                        node
                    }
                };
                recorder.targets[targets_start + pending.index as usize] = node;
                recorder.remember(pending.fingerprint, node);
            }
            let targets = targets_start..parent.targets_end;
            recorder.add_row(source.node, source.settles, targets, cut);
            pending_start = parent.pending_end;
            targets_start = parent.targets_end;
        }
        self.parents.clear();
        recorder.targets.clear();
    }
}

/// Returns the bit mask of the undecided properties that this state decides.
#[inline]
fn evaluate<C: Cursor>(cursor: &mut C, state: &C::State, turn: &Turn<'_>) -> u64 {
    let bits = catch_unwind(AssertUnwindSafe(|| cursor.evaluate(state, turn.open)));
    let bits = bits.unwrap_or_else(|panic| resume_unwind(Box::new(PredicatePanic(panic))));
    (bits ^ turn.invariants) & turn.open
}
