//! Converts a model's states and actions to the JSON form that log lines are compared with.

use std::io::Write as _;

use concord_search::counterexample::path::Path;
use concord_search::model::declared::Declared;
use concord_search::model::{Action, Description, State};
use concord_search::readable;
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use serde_json::Value;

use super::pattern::View;

/// A path as indices: that of its initial state, then that of each action among the enabled actions of its state.
pub(super) type IndexPath = Vec<u32>;

/// A path as an initial state and a list of actions. It may have actions that a log line constructed, and that the
/// model does not list as enabled.
pub(super) struct ActionPath {
    /// The index of the initial state.
    pub(super) initial: u32,
    pub(super) actions: Vec<Action>,
}

/// The `expect` message for replaying a path that was found before.
pub(super) const DETERMINISTIC: &str = "actions and next_state give the same steps at every call";

/// An action in the form that log lines are compared with: its kind, its arguments and its description.
pub(super) struct Label {
    pub(super) kind: String,
    pub(super) args: View,
    pub(super) text: String,
    action: Action,
}

impl Label {
    pub(super) fn new(model: &Description<'_>, action: &Action) -> Self {
        let declared = vocabulary(model).zip(action.value());
        let (kind, args) = match declared {
            Some((declared, value)) => declared.logged_action(value),
            None => split_variant(readable::data(&action.value().unwrap_or(&()))),
        };
        let source = action.clone();
        let debug = move || format!("{:?}", source.value().unwrap_or(&()));
        Label {
            kind,
            args: View::new(args, declared.map(|_| &[][..]), debug),
            text: model.describe(action),
            action: action.clone(),
        }
    }
}

/// An interner that assigns an id to each distinct action.
#[derive(Default)]
pub(super) struct Labels {
    pub(super) all: IndexMap<Vec<u8>, Label, FixedState>,
    identity: Vec<u8>,
}

impl Labels {
    pub(super) fn number(&mut self, model: &Description<'_>, action: &Action) -> u32 {
        let (value, identity) = (action.value().unwrap_or(&()), &mut self.identity);
        let vocabulary = action.value().and(vocabulary(model));
        identity.clear();
        match vocabulary {
            Some(declared) => declared.write_identity(value, identity),
            None => write!(identity, "{value:?}").expect("writing to a vector does not fail"),
        }
        // Unequal actions may have one text, and coverage must count each.
        while let Some((number, _, known)) = self.all.get_full(identity) {
            if known.action == *action {
                return number as u32;
            }
            identity.push(0);
        }
        self.all
            .insert_full(identity.clone(), Label::new(model, action))
            .0 as u32
    }
}

/// Splits an action into its variant name and its fields. An action without a name is its own kind.
fn split_variant(mut action: Value) -> (String, Value) {
    let fields = action.as_object_mut();
    let name = fields.and_then(|fields| fields.remove(readable::NAME));
    (readable::compact(name.as_ref().unwrap_or(&action)), action)
}

/// Converts a model state to the JSON form that log lines are compared with.
pub(super) fn view(model: &Description<'_>, state: &State) -> View {
    let (value, counters) = match vocabulary(model).zip(state.value()) {
        Some((declared, state)) => (
            declared.logged_state(state),
            Some(declared.logged_counters()),
        ),
        None => (readable::data(state), None),
    };
    let state = state.clone();
    View::new(value, counters, move || format!("{state:?}"))
}

/// Returns the state after an action that the search has executed before.
pub(super) fn retake(model: &Description<'_>, state: &State, action: &Action) -> State {
    model.line_successor(state, action).expect(DETERMINISTIC).0
}

/// Converts a path of action indices to a path of actions.
pub(super) fn trail(model: &Description<'_>, numbers: &IndexPath) -> ActionPath {
    ActionPath {
        initial: numbers[0],
        actions: Path::of_listed(model, numbers)
            .expect(DETERMINISTIC)
            .actions,
    }
}

/// Returns an error if the model declares its action kinds, and `kind` is not among them under any bounds.
pub(super) fn check_kind(model: &Description<'_>, kind: &str) -> Result<(), String> {
    if vocabulary(model).is_none_or(|declared| declared.may_log(kind)) {
        return Ok(());
    }
    let kinds = model.kinds.declared.join(", ");
    Err(format!(
        "the model has no action of the kind {kind:?}, only {kinds}"
    ))
}

/// Returns the model's declared names for logs, or `None` if logs use its `Debug` names. A model that was passed to
/// `Check::new` always uses those, even if it is a cluster.
fn vocabulary<'a>(model: &'a Description<'_>) -> Option<&'a dyn Declared> {
    model.model.declared().filter(|_| model.schema().is_strict)
}
