//! The partial-order reduction of the search. It preserves every verdict within the bounds.
//!
//! **Receipts are postponed.** A local step commutes with the steps of other replicas, so any execution can be
//! reordered until each replica takes its local steps just before it sends, or at the end. That keeps every history,
//! and so every value that a local invariant reads. It does not keep every combination of values, so a check with an
//! invariant on all replicas is not reduced.
//!
//! **Only one replica finishes in every order.** A divergence needs two replicas with the same operations. Dropping all
//! steps outside their causal past leaves an execution in which both have every operation. If operations are
//! deliverable, it suffices to compare each such replica with one *witness* that receives its missing operations in a
//! fixed order: if all replicas agree with their witnesses, all agree. A second replica finishes in every order where
//! that argument fails: if an operation travels only by sync, or after a delta or a reply, which depends on its
//! receiver's operations without carrying them.
//!
//! **Final local steps are not stored.** Once no replica can send, the remaining states form a tree. It is traversed
//! depth first, so that most inputs need no replay, and only a shortest path for each property becomes a transition.

use std::collections::BTreeMap;

use super::action::{Action, Kind};
use super::history::{HistoryId, Input};
use super::model::ConvergenceModel;
use super::properties::{PropertySet, decided};
use super::state::{ReplicaSet, State, Step};

/// The maximum number of states in one lookahead. A larger tree is left to the main search, which checks its limits
/// between states.
const MAX_LOOKAHEAD: usize = 4096;

/// Appends the actions that the reduced search explores from a state.
pub(super) fn actions(model: &ConvergenceModel, state: &State, actions: &mut Vec<Action>) {
    let mut lookahead = Lookahead {
        model,
        messages: &state.messages(),
        fuel: MAX_LOOKAHEAD,
        decided: decided(model, state),
        path: Vec::new(),
        found: BTreeMap::new(),
    };
    if can_send(state) || lookahead.visit(state).is_none() {
        let steps = steps(state, lookahead.messages).into_iter();
        actions.extend(steps.map(|step| state.action(step)));
        lookahead.visit_witness(state);
    }
    // A divergence comes first, because it shows two values.
    for action in lookahead.found.into_values() {
        if !actions.contains(&action) {
            actions.push(action);
        }
    }
}

fn can_send(state: &State) -> bool {
    let mut sends = Kind::ALL.into_iter().filter(|kind| !kind.is_local());
    sends.any(|kind| state.has_budget(kind))
}

/// Returns whether a state satisfies a predicate, or one of its descendants that the search does not store.
pub(super) fn reaches(
    model: &ConvergenceModel,
    state: &State,
    holds: &dyn Fn(&State) -> bool,
) -> bool {
    if holds(state) {
        return true;
    }
    if !model.is_reduced || can_send(state) {
        return false;
    }
    let messages = state.messages();
    let mut pending = vec![state.clone()];
    for _ in 0..MAX_LOOKAHEAD {
        let Some(state) = pending.pop() else { break };
        for step in steps(&state, &messages) {
            let next = model.take(&state, step);
            if holds(&next) {
                return true;
            }
            pending.push(next);
        }
    }
    false
}

fn steps(state: &State, messages: &[HistoryId]) -> Vec<Step> {
    match state.has_panicked() {
        true => Vec::new(),
        false => state.steps(messages, receivers(state, messages), state.active),
    }
}

/// Returns the replicas that the reduction allows to take a local step, such as receiving a message.
fn receivers(state: &State, messages: &[HistoryId]) -> ReplicaSet {
    let Some(last) = state.active.checked_ilog2() else {
        return !0;
    };
    let first = &state.history(last as u8).inputs;
    let has_taken = |kind: Kind| state.taken[kind as usize] > 0;
    let allows_second = || {
        // Deltas and sessions read two replicas, so both may need their receipts first.
        state.has_budget(Kind::SendDelta)
            || state.has_budget(Kind::Session)
            || first.is_closed() && (has_taken(Kind::SendDelta) || has_taken(Kind::Reply))
            || first.seen == state.issued() && !are_deliverable(state, messages)
    };
    match state.active.count_ones() {
        1 if allows_second() => !0 << last,
        _ => 1 << last,
    }
}

pub(super) fn are_deliverable(state: &State, messages: &[HistoryId]) -> bool {
    let deliverable = |id: &&HistoryId| state.is_deliverable_operation(**id);
    messages.iter().filter(deliverable).count() == usize::from(state.taken[Kind::Apply as usize])
}

/// A depth-first traversal of the local steps from one state, which looks for violations without storing states.
struct Lookahead<'a> {
    model: &'a ConvergenceModel,
    messages: &'a [HistoryId],
    fuel: usize,
    /// The properties that the root state already violates or, for `sometimes` properties, satisfies.
    decided: PropertySet,
    /// The steps from the root to the current state, each with the history of its replica before the step.
    path: Vec<(HistoryId, Step)>,
    /// For each property that a descendant of the root decides, by its bit, the shortest path there as one combined
    /// action.
    found: BTreeMap<u32, Action>,
}

impl Lookahead<'_> {
    /// Visits the descendants of a state. Returns `None` once more than [`MAX_LOOKAHEAD`] states were visited.
    fn visit(&mut self, state: &State) -> Option<()> {
        self.fuel = self.fuel.checked_sub(1)?;
        for step in steps(state, self.messages) {
            let next = self.take(state, step);
            let visited = self.visit(&next);
            self.path.pop();
            visited?;
        }
        self.visit_witness(state);
        Some(())
    }

    /// If exactly one replica has every operation, delivers the missing operations to a second one (the witness) to
    /// compare them. Two replicas that have every operation are compared directly.
    fn visit_witness(&mut self, state: &State) -> Option<()> {
        let (table, issued, depth) = (&*state.table, state.issued(), self.path.len());
        let is_complete = |replica: &u8| state.history(*replica).inputs.seen == issued;
        let mut complete = state.replicas().filter(is_complete);
        let replica = complete.next()?;
        if complete.next().is_some() || !are_deliverable(state, self.messages) {
            return None;
        }
        let witness = state.replicas().find(|other| *other != replica)?;
        let (mut id, mut steps) = (state.id(witness), Vec::new());
        while table[id].inputs.seen != issued && table[id].panic().is_none() {
            let step = next_operation(state, self.messages, id)?;
            steps.push(step);
            id = self.model.react(table, id, step.input);
        }
        if table[id].value != state.history(replica).value && !state.has_panicked() {
            (steps.into_iter()).fold(state.clone(), |state, step| self.take(&state, step));
            self.path.truncate(depth);
        }
        Some(())
    }

    /// Takes a step and appends it to the path. Records the path for each property that no shorter path decides.
    fn take(&mut self, state: &State, step: Step) -> State {
        self.path.push((state.id(step.replica), step));
        let next = self.model.take(state, step);
        let new = decided(self.model, &next) & !self.decided;
        let action = |(id, step): &(_, Step)| Action::new(&state.table, step.kind, *id, step.input);
        let bits = 0..PropertySet::BITS - new.leading_zeros();
        for bit in bits.filter(|bit| new >> bit & 1 == 1) {
            let followers = &self.path[1..];
            if (self.found.get(&bit)).is_none_or(|found| followers.len() < found.followers.len()) {
                let mut first = action(&self.path[0]);
                first.followers = followers.iter().map(action).collect();
                self.found.insert(bit, first);
            }
        }
        next
    }
}

/// Returns the step that delivers the first operation, in causal order, that the replica with this history lacks.
fn next_operation(state: &State, messages: &[HistoryId], id: HistoryId) -> Option<Step> {
    let (table, seen) = (&*state.table, state.table[id].inputs.seen);
    let missing = messages.iter().filter(|message| {
        let sent = &table[**message].inputs;
        matches!(sent.last, Input::Apply(_)) && seen & table.operation(sent) == 0
    });
    state.receipt(id, *missing.min_by_key(|id| table.causal_rank(**id))?)
}
