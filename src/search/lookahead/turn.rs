//! One round (*turn*) of parallel depth-first expansions, between two batches of the breadth-first search.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Mutex, PoisonError};

use super::Speculation;
use super::leaves::{Leaf, Leaves, Stack};
use super::nodes::Nodes;
use super::recorder::Recorder;
use super::watchdog::Watchdog;
use crate::audit;
use crate::defects::{Defect, has};
use crate::frontier::StateSpace;
use crate::limits::{Clock, Stop};
use crate::numbers::NONE;

/// The number of successors that are looked up together, so that their cache misses overlap. Large states come in
/// smaller batches, which stay in the first-level cache with their heap memory.
const fn batch<S>() -> usize {
    if size_of::<S>() > 128 { 4 } else { 12 }
}

/// The number of state expansions between two checks of the run's limits and of the shared expansion budget.
const STRIDE: usize = 32;

/// The data that the threads share during one round of depth-first expansions.
pub(super) struct Turn<'a, M: StateSpace> {
    pub(super) space: M,
    pub(super) speculation: &'a Speculation,
    pub(super) clock: &'a Clock<'a>,
    pub(super) nodes: &'a Nodes,
    pub(super) leaves: Mutex<&'a mut Leaves<M::State>>,
    /// The number of speculative expansions left in this round. Expanding the roots does not count against it.
    pub(super) budget: AtomicIsize,
    pub(super) invariants: u64,
    pub(super) open: u64,
    /// Present only in the speculative turns of an optimistic search, which have no roots.
    pub(super) watchdog: Option<&'a Watchdog>,
}

impl<M: StateSpace> Turn<'_, M> {
    /// Expands `roots` on this thread, then continues depth first while the budget lasts. Returns the unexpanded states
    /// on its stack, and any limit that was reached.
    pub(super) fn run(
        &self,
        mut roots: Stack<M::State>,
        recorder: &mut Recorder,
    ) -> (Stack<M::State>, Option<Stop>) {
        let (mut stack, mut actions, mut successors, mut new) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let (mut credit, mut checked) = (0, recorder.expanded);
        let mut max_depth = 0;
        loop {
            let first = recorder.expanded;
            while successors.len() < batch::<M::State>() && recorder.expanded < first + STRIDE {
                let source = if roots.is_empty() {
                    if credit == 0 {
                        if self.budget.fetch_sub(STRIDE as isize, Ordering::Relaxed) <= 0 {
                            break;
                        }
                        credit = STRIDE;
                    }
                    credit -= 1;
                    if stack.is_empty() && successors.is_empty() {
                        let mut leaves = self.leaves.lock().unwrap_or_else(PoisonError::into_inner);
                        stack.extend(leaves.pop());
                    }
                    &mut stack
                } else {
                    &mut roots
                };
                // A state can be large, so it is expanded and dropped where it is.
                let Some((node, leaf)) = source.last() else {
                    break;
                };
                self.expand(leaf, recorder, &mut actions, &mut successors);
                recorder.end_state(*node, leaf.settles, leaf.depth);
                source.truncate(source.len() - 1);
            }
            recorder.look_up(self.nodes, &mut new);
            recorder.end_batch();
            // Going backwards, a removal moves only a successor that is done.
            for (index, node) in new.iter().enumerate().rev() {
                if *node == NONE {
                    successors.swap_remove(index);
                } else {
                    let (id, leaf) = &mut successors[index];
                    *id = *node;
                    leaf.settles = self.evaluate(&leaf.state);
                    recorder.settled |= leaf.settles;
                }
            }
            // The first successor is expanded first, which was measured to be a little faster.
            stack.extend(successors.drain(..).rev());
            // A state can double in each step, so a new depth does not wait for the next check.
            if let Some(watchdog) = self.watchdog
                && let Some((_, leaf)) = stack.last()
                && (leaf.depth > max_depth || recorder.expanded >= checked)
            {
                max_depth = max_depth.max(leaf.depth);
                if watchdog.is_runaway(leaf.depth) {
                    self.speculation.keep_graph();
                    return (stack, None);
                }
            }
            if recorder.expanded == first {
                return (stack, None);
            }
            if recorder.expanded >= checked {
                checked = recorder.expanded + STRIDE;
                if let Some(stop) = self.clock.stop_growing() {
                    return (stack, Some(stop));
                }
            }
        }
    }

    /// Computes a state's successors, records them, and appends those that may be new to `successors`.
    #[inline]
    fn expand(
        &self,
        parent: &Leaf<M::State>,
        recorder: &mut Recorder,
        actions: &mut Vec<M::Action>,
        successors: &mut Stack<M::State>,
    ) {
        let repeats = audit::repeats(recorder.calls, recorder.expanded);
        let before = recorder.calls;
        recorder.cut += self.space.audited_steps(
            &parent.state,
            actions,
            repeats,
            #[inline(always)]
            |kind, next| {
                if recorder.calls > before + 1 && has(Defect::SkippedSuccessor) {
                    return;
                }
                recorder.tally[usize::from(kind)] += 1;
                let fingerprint = self.space.transient_fingerprint(&next);
                if fingerprint == parent.fingerprint {
                    self.space.compare_with_parent(&parent.state, &next);
                }
                if recorder.push(fingerprint) {
                    let leaf = Leaf {
                        state: next,
                        fingerprint,
                        settles: 0,
                        depth: parent.depth + 1,
                    };
                    successors.push((NONE, leaf));
                }
            },
        );
    }

    /// Returns the bit mask of the undecided properties that this state decides.
    fn evaluate(&self, state: &M::State) -> u64 {
        let bits = catch_unwind(AssertUnwindSafe(|| self.space.evaluate(state, self.open)));
        // A breadth-first search may decide the property earlier, and never evaluate it in this state.
        let bits = bits.unwrap_or_else(|panic| self.speculation.fail(panic));
        (bits ^ self.invariants) & self.open
    }
}
