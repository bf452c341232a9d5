//! Explains a counterexample: the values, the histories, the network that it needs, and whether a sync heals it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::action::{Action, Kind, MessageName};
use super::bounds::Delivery;
use super::history::{Histories, History, HistoryId, Input};
use super::model::ConvergenceModel;
use super::networks::Network;
use super::properties::{Divergence, divergence};
use super::state::{State, Step};
use crate::cluster::letter;

const DETERMINISM: &str = "Derive identifiers, timestamps and random seeds from the replica's index, share no state \
    between replicas, and do not depend on the iteration order of a `HashMap`";

/// Each round sends from every replica to every other. The second one shows that the result is stable.
const SYNC_ROUNDS: usize = 2;

/// Returns the error for a history whose replay behaved differently.
pub(super) fn nondeterminism(table: &Histories, id: HistoryId, replay: &str) -> String {
    let (replica, value) = (letter(table[id].inputs.replica), table.text(id));
    let inputs = inputs(table, id);
    format!(
        "the type is not deterministic: replica {replica} ({inputs}) read {value}, but a replay {replay}. {DETERMINISM}"
    )
}

/// Checks that a counterexample recurs without any replay. A replayed replica that draws new identifiers does not match
/// its own earlier messages, which would look like a divergence.
pub(super) fn confirm(
    model: &ConvergenceModel,
    last: &State,
    actions: &[Action],
) -> Result<(), String> {
    let verdicts = |state: &State| model.violated(state);
    let direct = model.execute_directly(actions);
    if direct.and_then(|states| states.last().map(verdicts)) == Some(verdicts(last)) {
        return Ok(());
    }
    let steps = Vec::from_iter(actions.iter().map(Action::to_string)).join(", ");
    Err(format!(
        "the type is not deterministic: a violation does not recur on new replicas ({steps}). {DETERMINISM}"
    ))
}

/// Returns the lines that explain the last state. Empty if it violates nothing.
pub(super) fn conclusion(
    model: &ConvergenceModel,
    states: &[State],
    actions: &[Action],
) -> Vec<String> {
    let (last, mut lines) = (&states[states.len() - 1], Vec::new());
    let table = &*last.table;
    for replica in last.replicas() {
        let (name, history) = (letter(replica), last.history(replica));
        if let Some(why) = history.panic() {
            lines.extend(format!("{name} panics: {why}").lines().map(str::to_owned));
        }
        for (index, why) in history.violated() {
            let (value, specification) = (last.text(replica), model.specifications[*index].0);
            lines.push(format!(
                "{name} reads {value}, which violates {specification}: {why}"
            ));
        }
    }
    match divergence(last) {
        Some(Divergence::Between(a, b)) => {
            let operations = operations(table, last.id(a));
            let (one, other) = (letter(a), letter(b));
            lines.push(format!("{one} and {other} both have {operations}, but"));
            lines.extend([a, b].map(|r| format!("  {} reads {}", letter(r), last.text(r))));
        }
        Some(Divergence::Within(replica)) => {
            let (name, inputs) = (letter(replica), &last.history(replica).inputs);
            let operations = operations(table, last.id(replica));
            lines.push(format!("{name} still has {operations}, but"));
            lines.push(format!("  {name} read  {}", table.text(inputs.parent)));
            lines.push(format!("  {name} reads {}", last.text(replica)));
        }
        None if lines.is_empty() => return lines,
        None => {}
    }
    lines.push("histories:".to_owned());
    let history = |r| format!("  {} {}", letter(r), inputs(table, last.id(r)));
    lines.extend(last.replicas().map(history));
    let network = network(states, actions);
    lines.push(format!("network needed: {network}"));
    lines.extend(heal(model, last).map(|healing| healing.text));
    lines
}

/// Returns the names of a history's operations.
fn operations(table: &Histories, id: HistoryId) -> String {
    let names = table.operations(id).into_iter();
    let mut names = Vec::from_iter(names.map(|id| MessageName::of(table, id)));
    names.sort_by_key(|name| (name.sender, name.number));
    match names.is_empty() {
        true => "no operation".to_owned(),
        false => Vec::from_iter(names.iter().map(MessageName::to_string)).join(", "),
    }
}

/// Returns the inputs of a history, in order.
fn inputs(table: &Histories, id: HistoryId) -> String {
    let mut texts = Vec::from_iter(table.prefixes(id).map(|prefix| {
        let (parent, input) = (table[prefix].inputs.parent, table[prefix].inputs.last);
        Action::new(table, Kind::of(input), parent, input).predicate()
    }));
    texts.reverse();
    match texts.is_empty() {
        true => "has no input".to_owned(),
        false => texts.join("; "),
    }
}

/// Returns the strongest network that allows an execution.
pub(super) fn network(states: &[State], actions: &[Action]) -> Network {
    let allows = |delivery: &Delivery| {
        states.iter().zip(actions).all(|(state, action)| {
            let input = state.step(action).map(|step| step.input);
            let Some(Input::Receive(message)) = input else {
                return true;
            };
            !state.is_deliverable_operation(message)
                || state.is_in_order(*delivery, state.id(action.replica), message)
        })
    };
    let delivery = match states[0].bounds().delivery {
        Delivery::Never => Some(Delivery::Never),
        _ => [Delivery::Causal, Delivery::PerSender]
            .into_iter()
            .find(allows),
    };
    Network {
        delivery: delivery.unwrap_or(Delivery::Any),
        duplicates: actions.iter().any(|it| it.kind == Kind::Duplicate),
    }
}

/// The result of a further full sync.
pub(super) struct Healing {
    pub(super) heals: bool,
    text: String,
}

/// Syncs all replicas, unless one has panicked. Without a sync mechanism, delivers every operation again.
pub(super) fn heal(model: &ConvergenceModel, last: &State) -> Option<Healing> {
    if last.has_panicked() {
        return None;
    }
    // Nondeterminism that shows only now must not hide the counterexample.
    let synced = catch_unwind(AssertUnwindSafe(|| sync_all(model, last))).ok()?;
    let method = match last.bounds().has_sync() {
        true => "a further full sync",
        false => "delivering every operation again",
    };
    let first = synced.history(0);
    let is_healed = |it: &History| it.value == first.value && it.failure.get().is_none();
    let heals = synced.replicas().all(|r| is_healed(synced.history(r)));
    let reads = |r| format!("{} reads {}", letter(r), synced.text(r));
    let text = match heals {
        true => format!("{method} heals it: all read {}", synced.text(0)),
        false => {
            let values = Vec::from_iter(synced.replicas().map(reads)).join(", ");
            format!("{method} does not heal it: {values}")
        }
    };
    Some(Healing { heals, text })
}

fn sync_all(model: &ConvergenceModel, last: &State) -> State {
    let (bounds, table, mut state) = (last.bounds(), &*last.table, last.clone());
    // Returns the new history, which names the message that it sent.
    let give = |state: &mut State, replica: u8, input: Input| {
        let parent = state.id(replica);
        if !state.has_panicked() {
            *state = model.take(state, Step::new(replica, input));
        }
        table.child(parent, input).unwrap_or(parent)
    };
    if !bounds.has_sync() {
        let mut operations = last.messages();
        operations.sort_by_key(|id| table.causal_rank(*id));
        for id in operations {
            for to in last.replicas().filter(|to| *to != table[id].inputs.replica) {
                give(&mut state, to, Input::Receive(id));
            }
        }
        return state;
    }
    let rounds = (0..SYNC_ROUNDS).flat_map(|_| last.replicas());
    let pairs = rounds.flat_map(|from| last.replicas().map(move |to| (from, to)));
    for (from, to) in pairs.filter(|(from, to)| from != to) {
        let receiver = state.id(to);
        let input = if bounds.merges.is_some() {
            Input::SendState
        } else if bounds.deltas.is_some() {
            Input::SendDelta(receiver)
        } else if bounds.requests.is_some() {
            Input::Reply(give(&mut state, to, Input::Request))
        } else {
            Input::Session(receiver, true)
        };
        let message = give(&mut state, from, input);
        if input.sends() {
            give(&mut state, to, Input::Receive(message));
        }
    }
    state
}
