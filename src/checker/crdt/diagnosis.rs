//! Words the cause of a violation, and of an error that nondeterminism has caused.

use concord_search::model::Checkable as _;
use concord_search::readable::sorted_by_key;
use concord_search::simulator::Execution as _;

use super::action::{Action, Kind, MessageName};
use super::history::{Histories, HistoryId};
use super::invariant;
use super::live::LiveExecution;
use super::model::ConvergenceModel;
use super::properties::{Divergence, divergence};
use super::state::State;
use crate::cluster::letter;

const DETERMINISM: &str = "Derive identifiers, timestamps and random seeds from the replica's index, share no state \
    between replicas, and do not depend on the iteration order of a `HashMap`";

/// The text in place of the value of a replica that has panicked.
pub(super) const PANICKED: &str = "(panicked)";

/// The maximum length of a one-line message with both diverging values. Longer values get a line each.
const MAX_SENTENCE: usize = 96;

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
    let recurs = |execution: LiveExecution| {
        let violated = model.violated(&model.claims(), last);
        violated.iter().all(|name| execution.log().violates(name))
    };
    if LiveExecution::replay(model, actions).is_some_and(recurs) {
        return Ok(());
    }
    let steps = Vec::from_iter(actions.iter().map(Action::to_string)).join(", ");
    Err(format!(
        "the type is not deterministic: a violation does not recur on new replicas ({steps}). {DETERMINISM}"
    ))
}

/// Returns the lines that explain every violation in a state.
pub(super) fn causes(model: &ConvergenceModel, state: &State) -> Vec<String> {
    let mut causes = vec![panic(state)];
    causes.extend((0..model.specifications.len()).map(|index| mismatch(model, state, index)));
    let invariants = 0..model.invariants.len();
    causes.extend(invariants.filter_map(|index| invariant::violation(model, state, index)));
    causes.push(diverging_values(state));
    causes
        .iter()
        .flat_map(|cause| cause.lines())
        .map(str::to_owned)
        .collect()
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

/// The result of syncing all replicas after a violation, to see whether it is permanent.
pub(super) struct Healing {
    pub(super) heals: bool,
    pub(super) text: String,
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
                "{method} does not heal it: all read {value}, which violates a property or follows a failed call"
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
