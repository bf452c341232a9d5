//! The trait for models that declare their bounds, action kinds and properties.

use std::fmt::Debug;
use std::hash::Hash;

use crate::omission::Omission;
use crate::restriction::Restriction;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stateright::Model;

use super::declared::SERIALIZABLE;
use super::mark::mark_of;
use super::{Bound, Bounds, Claim, Lane, Mark, ModelExtension};
use crate::digest::to_json;
use crate::readable;

/// The error for symmetry reduction on a model that declares no symmetry.
pub const NO_SYMMETRY: &str = "it declares no interchangeable nodes";

/// A [`Model`] that also declares liveness properties with fairness, its action kinds, and its bounds. Check it with
/// `Check::declared`.
///
/// For a plain [`Model`], a report counts the transitions of each case of the action enum, but cannot list a case that
/// was never taken. Declare the kinds of actions here to detect such a case.
///
/// An action is enabled if `next_state` returns a state within the boundary. A self-loop is an ordinary step, and can
/// repeat forever. A state without enabled actions is terminal: paths end there. The properties of one model can have
/// at most 64 predicates.
pub trait Checkable:
    Model<
        State: Clone + Eq + Hash + Debug + Serialize + Send + Sync,
        Action: Clone + Eq + Debug + Serialize + DeserializeOwned + Send + Sync,
    > + Send
    + Sync
    + Sized
    + 'static
{
    /// Returns every bound of this model, under its name in reports.
    fn bounds(&self) -> Bounds;

    /// Returns the action kinds that this model declares under its bounds, in the order of reports.
    fn kinds(&self) -> Vec<&'static str>;

    /// Returns the kind of `action`, which must be one of [`Checkable::kinds`].
    fn kind_of(&self, action: &Self::Action) -> &'static str;

    /// Returns whether the model has actions of this kind under any bounds. A property may assume fairness for such a
    /// kind even if it cannot occur under the current bounds.
    fn knows(&self, kind: &str) -> bool {
        self.kinds().contains(&kind)
    }

    /// Returns whether a declared action kind may go untaken without being an omission or a failure. Reports omit it if it
    /// does.
    fn is_optional(&self, _kind: &str) -> bool {
        false
    }

    /// Returns the key that distinguishes the fairness constraints within an action kind, so that delivering one
    /// message does not satisfy fairness for another.
    ///
    /// By default, all actions of a kind are one instance, so taking any of them satisfies fairness.
    fn instance_of(&self, _action: &Self::Action) -> u64 {
        0
    }

    /// Returns whether the system may terminate in this state, which then does not count as a deadlock.
    fn may_terminate(&self, _state: &Self::State) -> bool {
        false
    }

    /// Returns a one-line description of an action, for example `deliver {B1} a->b`.
    fn describe(&self, action: &Self::Action) -> String;

    /// Returns a description that needs the state in which the action is taken, for example to name its arguments.
    /// Counterexamples prefer it to [`Checkable::describe`].
    fn describe_step(&self, _state: &Self::State, _action: &Self::Action) -> Option<String> {
        None
    }

    /// Returns the model's properties.
    fn claims(&self) -> Vec<Claim<Self>>;

    /// Returns a state as a [`readable`] value, from which the changes of each step are computed.
    fn readable(&self, state: &Self::State) -> Value {
        readable::of(state)
    }

    /// Returns a state as counterexamples display it. Override it to decode values without changing
    /// [`Checkable::logged_state`].
    fn displayed(&self, state: &Self::State) -> Value {
        readable::lossless(|| self.readable(state))
    }

    /// Returns each replica's name with the value that its clients see. `concord explore` shows them side by side.
    fn views(&self, _state: &Self::State) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Returns the form of a state that log lines are compared with. Equal states must return equal values.
    fn logged_state(&self, state: &Self::State) -> Value {
        self.readable(state)
    }

    /// Returns the kind and the arguments of an action, which log lines are compared with. By default, the arguments
    /// are the action's JSON form without the variant name.
    fn logged_action(&self, action: &Self::Action) -> (String, Value) {
        let json = to_json(action).expect(SERIALIZABLE);
        (self.kind_of(action).to_owned(), arguments(json))
    }

    /// Returns the names of the maps in [`Checkable::logged_state`] whose missing keys have the value 0.
    fn logged_counters(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns whether [`Checkable::logged_action`] can return this kind.
    fn may_log(&self, kind: &str) -> bool {
        self.kinds().contains(&kind) || self.knows(kind)
    }

    /// Returns a state's label in drawings of the state space. With `None`, the label is the difference from the
    /// initial state.
    fn label(&self, _state: &Self::State) -> Option<String> {
        None
    }

    /// Returns the participants of a sequence diagram, in order. Others are appended when they first act.
    fn lanes(&self, _initial: &Self::State) -> Vec<Lane> {
        Vec::new()
    }

    /// Returns the sequence diagram's event for an action. By default, it is inferred from fields such as `node` or
    /// `from`.
    fn mark(&self, action: &Self::Action) -> Option<Mark> {
        mark_of(&readable::of(action), str::to_owned)
    }

    /// Returns the sequence diagram's events for each action of a path. The path has one more state than actions.
    fn marks(&self, _states: &[Self::State], actions: &[Self::Action]) -> Vec<Vec<Mark>> {
        let marks = actions.iter().map(|action| self.mark(action));
        marks.map(Vec::from_iter).collect()
    }

    /// Returns lines that explain what is wrong at the end of a counterexample. They are shown and saved with it.
    fn conclusion(&self, _states: &[Self::State], _actions: &[Self::Action]) -> Vec<String> {
        Vec::new()
    }

    /// Returns the state's representative for symmetry reduction, which expands one state per equivalence class.
    /// Transitions and properties must treat equivalent states alike, and liveness properties are not allowed.
    fn representative(&self, _state: &Self::State) -> Option<Self::State> {
        None
    }

    /// Enables symmetry reduction, after which [`Checkable::representative`] returns representatives.
    ///
    /// # Errors
    ///
    /// If the model has no interchangeable nodes. The error is the reason.
    fn use_symmetry(&mut self) -> Result<(), String> {
        Err(NO_SYMMETRY.to_owned())
    }

    /// Returns the bounds that can be set by name.
    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        Vec::new()
    }

    /// Lists every action of a model whose [`Model::actions`] applies a partial-order reduction. Only searches use the
    /// reduction; random walks, replay and log validation use this list.
    fn unreduced_actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        self.actions(state, actions);
    }

    /// Returns the ways in which the model is smaller than the real system, which are printed with the verdict.
    /// `occurred` tells whether an action kind was taken.
    fn restrictions(&self, _occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        Vec::new()
    }

    /// Returns the name of each nonzero fault bound, with the action kinds that inject the fault. It is an omission if a
    /// complete search takes none of them.
    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        Vec::new()
    }

    /// Returns the omissions of a complete search that only the model can know.
    fn omissions(&self) -> Vec<Omission> {
        Vec::new()
    }

    /// Returns the further methods that only the checker's own models have.
    #[doc(hidden)]
    fn extension(&self) -> &impl ModelExtension<Self> {
        &()
    }
}

/// Strips the variant name from the JSON form of an action.
fn arguments(action: Value) -> Value {
    match action {
        Value::Object(tagged) if tagged.len() == 1 => {
            tagged.into_values().next().unwrap_or_default()
        }
        other => other,
    }
}
