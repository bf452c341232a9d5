//! Explains a counterexample: the values, the histories, the network that it needs, and whether a sync heals it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use concord_search::model::Checkable as _;
use concord_search::readable::sorted_by_key;

use super::action::{Action, Kind, MessageName};
use super::bounds::Delivery;
use super::history::{Histories, HistoryId, Input};
use super::model::ConvergenceModel;
use super::networks::Network;
use super::properties::{Divergence, divergence};
use super::state::{State, Step};
use crate::cluster::letter;

const DETERMINISM: &str = "Derive identifiers, timestamps and random seeds from the replica's index, share no state \
    between replicas, and do not depend on the iteration order of a `HashMap`";

/// The text in place of the value of a replica that has panicked.
pub(super) const PANICKED: &str = "(panicked)";

/// The maximum length of a one-line message with both diverging values. Longer values get a line each.
const MAX_SENTENCE: usize = 96;

/// The number of rounds of a full sync, in each of which every replica sends to every other. The second round shows
/// that the result is stable.
pub(super) const SYNC_ROUNDS: usize = 2;

/// Returns the error message for a replica that behaved differently when its inputs were replayed.
pub(super) fn nondeterminism(table: &Histories, id: HistoryId, replay: &str) -> String {
    let (replica, value) = (letter(table[id].inputs.replica), table.text(id));
    let inputs = inputs(table, id);
    format!(
        "the type is not deterministic: replica {replica} ({inputs}) read {value}, but a replay {replay}. {DETERMINISM}"
    )
}

/// Checks that a violation recurs on new replicas that are never replayed. A replayed replica that draws new
/// identifiers does not match its own earlier messages, which would look like a divergence.
pub(super) fn confirm(
    model: &ConvergenceModel,
    last: &State,
    actions: &[Action],
) -> Result<(), String> {
    let verdicts = |state: &State| model.violated(&model.claims(), state);
    let direct = model.execute_directly(actions);
    if direct.and_then(|states| states.last().map(verdicts)) == Some(verdicts(last)) {
        return Ok(());
    }
    let steps = Vec::from_iter(actions.iter().map(Action::to_string)).join(", ");
    Err(format!(
        "the type is not deterministic: a violation does not recur on new replicas ({steps}). {DETERMINISM}"
    ))
}

/// Returns the lines that explain the violation in a counterexample's last state, or none if it violates no property.
pub(super) fn conclusion(
    model: &ConvergenceModel,
    states: &[State],
    actions: &[Action],
) -> Vec<String> {
    let (last, mut lines) = (&states[states.len() - 1], Vec::new());
    let table = &*last.table;
    let specifications = (0..model.specifications.len()).map(|it| mismatch(model, last, it));
    let causes = [panic(last)].into_iter().chain(specifications);
    for cause in causes.chain([diverging_values(last)]) {
        lines.extend(cause.lines().map(str::to_owned));
    }
    if lines.is_empty() {
        return lines;
    }
    lines.extend(unsent_operation(states, actions));
    let histories = Vec::from_iter(last.replicas().map(|r| inputs(table, last.id(r))));
    lines.extend(epilogue(
        &histories,
        network(states, actions),
        heal(model, last),
    ));
    lines
}

/// Returns the lines on each replica's history, the network, and the result of a full sync.
pub(super) fn epilogue(
    histories: &[String],
    network: Network,
    healing: Option<Healing>,
) -> Vec<String> {
    let mut lines = vec!["histories:".to_owned()];
    let histories = (0..).zip(histories);
    lines.extend(histories.map(|(replica, history)| format!("  {} {history}", letter(replica))));
    lines.push(format!("network needed: {network}"));
    lines.extend(healing.map(|healing| healing.text));
    lines
}

/// Names an operation that was delivered as an empty message, if a sync could have carried it under other bounds.
fn unsent_operation(states: &[State], actions: &[Action]) -> Option<String> {
    let is_unsent = |(state, action): &(&State, &Action)| {
        let input = state.step(action).map(|step| step.input);
        state.bounds().has_sync_callback()
            && matches!(input, Some(Input::Receive(id)) if !state.table[id].has_message)
    };
    let name = states.iter().zip(actions).find(is_unsent)?.1.receives?;
    Some(format!(
        "{name} sent no message, and the bounds allow no sync that could carry it"
    ))
}

/// Returns the cause of a violation of `no_panic`, or an empty string.
pub(super) fn panic(state: &State) -> String {
    let panics = state.replicas().filter_map(|replica| {
        let why = state.history(replica).panic()?;
        Some(format!("{} panics: {why}", letter(replica)))
    });
    Vec::from_iter(panics).join("\n")
}

/// Returns the cause of a violation of the specification with this index, or an empty string.
pub(super) fn mismatch(model: &ConvergenceModel, state: &State, index: usize) -> String {
    let specification = model.specifications[index].name;
    let mut lines = Vec::new();
    for replica in state.replicas() {
        for (violated, why) in state.history(replica).violated() {
            if *violated == index {
                lines.push(mismatch_text(
                    replica,
                    state.text(replica),
                    specification,
                    why,
                ));
            }
        }
    }
    lines.join("\n")
}

pub(super) fn mismatch_text(replica: u8, value: &str, specification: &str, why: &str) -> String {
    let name = letter(replica);
    format!("{name} reads {value}, which violates {specification}: {why}")
}

/// Returns the cause of a violation of `converges`, or an empty string.
pub(super) fn diverging_values(state: &State) -> String {
    let table = &*state.table;
    let (first, second) = match divergence(state) {
        Some(Divergence::Between(a, b)) => ((a, state.id(a)), b),
        Some(Divergence::Within(replica)) => {
            ((replica, state.history(replica).inputs.parent), replica)
        }
        None => return String::new(),
    };
    let values = [first, (second, state.id(second))];
    let values = values.map(|(replica, id)| (replica, table.text(id).to_owned()));
    divergence_text(&operations(table, state.id(second)), values)
}

/// Describes an earlier and a later value that have the same operations. Long values are aligned on separate lines.
pub(super) fn divergence_text(operations: &str, values: [(u8, String); 2]) -> String {
    let [(one, first), (other, second)] = values.map(|(replica, value)| (letter(replica), value));
    let (subject, verb) = if one == other {
        (format!("{one} still has"), "read")
    } else {
        (format!("{one} and {other} both have"), "reads")
    };
    let start = format!("{subject} {operations}, but");
    let first = format!("{one} {verb} {first}");
    let second = format!("{other} reads {second}");
    let sentence = format!("{start} {first} and {second}");
    if sentence.chars().count() <= MAX_SENTENCE {
        sentence
    } else {
        format!("{start}\n  {first}\n  {second}")
    }
}

/// Returns the names of the operations in a replica's history, as text.
fn operations(table: &Histories, id: HistoryId) -> String {
    let names = table.operations(id).into_iter();
    let names = names.map(|id| MessageName::of(table, id));
    let names = sorted_by_key(names, |name| (name.sender, name.number));
    operations_text(names.iter().map(MessageName::to_string))
}

pub(super) fn operations_text(names: impl Iterator<Item = String>) -> String {
    let text = Vec::from_iter(names).join(", ");
    if text.is_empty() {
        "no operation".to_owned()
    } else {
        text
    }
}

/// Returns the inputs of a replica's history in order, as text.
fn inputs(table: &Histories, id: HistoryId) -> String {
    let mut texts = Vec::from_iter(table.prefixes(id).map(|prefix| {
        let (parent, input) = (table[prefix].inputs.parent, table[prefix].inputs.last);
        Action::new(table, Kind::of(input), parent, input).predicate()
    }));
    texts.reverse();
    inputs_text(&texts)
}

pub(super) fn inputs_text(texts: &[String]) -> String {
    if texts.is_empty() {
        "has no input".to_owned()
    } else {
        texts.join("; ")
    }
}

/// Returns the strongest network assumption under which an execution is possible.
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

/// The result of syncing all replicas after a violation, to see whether it is permanent.
pub(super) struct Healing {
    pub(super) heals: bool,
    text: String,
}

/// Tests whether a full sync repairs a violation. Without a sync mechanism, delivers every operation again. Returns
/// `None` if a replica has panicked.
pub(super) fn heal(model: &ConvergenceModel, last: &State) -> Option<Healing> {
    if last.has_panicked() {
        return None;
    }
    // Nondeterminism that shows only now must not hide the counterexample.
    let synced = catch_unwind(AssertUnwindSafe(|| sync_all(model, last))).ok()?;
    let histories = || synced.replicas().map(|r| synced.history(r));
    Some(Healing::new(
        last.bounds().has_sync_callback(),
        &Vec::from_iter(synced.replicas().map(|r| synced.text(r).to_owned())),
        histories().all(|it| it.value == synced.history(0).value),
        histories().any(|it| it.failure.get().is_some()),
    ))
}

impl Healing {
    /// Describes the replicas' values after a full sync or, without a sync mechanism, after repeated deliveries.
    pub(super) fn new(
        has_sync: bool,
        values: &[String],
        are_equal: bool,
        has_failure: bool,
    ) -> Self {
        let method = if has_sync {
            "a further full sync"
        } else {
            "delivering every operation again"
        };
        let value = &values[0];
        let text = match (are_equal, has_failure) {
            (true, false) => format!("{method} heals it: all read {value}"),
            (true, true) => format!(
                "{method} does not heal it: all read {value}, but a call fails or a specification is violated"
            ),
            (false, _) => {
                let reads = (0..)
                    .zip(values)
                    .map(|(r, value)| format!("{} reads {value}", letter(r)));
                format!(
                    "{method} does not heal it: {}",
                    Vec::from_iter(reads).join(", ")
                )
            }
        };
        let heals = are_equal && !has_failure;
        Healing { heals, text }
    }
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
    if !bounds.has_sync_callback() {
        for id in sorted_by_key(last.messages(), |id| table.causal_rank(*id)) {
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
