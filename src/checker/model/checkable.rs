//! The trait for models that declare their bounds, action kinds and properties.

use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stateright::Model;

use super::declared::SERIALIZABLE;
use super::logged::{Candidates, Request};
use super::mark::mark_of;
use super::{Bound, Bounds, Claim, Lane, Mark, Restore, Tabling, Wanted};
use crate::readable;
use crate::search::identifier::Identifier;

/// Why a model without a symmetry refuses symmetry reduction.
pub(crate) const NO_SYMMETRY: &str = "it declares no interchangeable nodes";

/// A [`Model`] that declares what stateright's `Property` cannot: liveness goals under fairness,
/// the kinds of its actions, and its bounds. Check it with [`Check::declared`](crate::Check::declared).
///
/// An action is enabled where `next_state` gives a state within the boundary. A step to the same
/// state is a step: it is enabled, it is taken, and it can be gone round for ever. A state without
/// enabled actions is where a path ends for good. The claims of one model have at most 64 predicates.
pub trait Checkable:
    Model<
        State: Clone + Eq + Hash + Debug + Serialize + Send + Sync,
        Action: Clone + Eq + Debug + Serialize + DeserializeOwned + Send + Sync,
    > + Send
    + Sync
    + Sized
    + 'static
{
    /// Every bound of this model, under the name that reports print.
    fn bounds(&self) -> Bounds;

    /// Every kind of action that this model declares under its bounds, in the order of reports.
    fn kinds(&self) -> Vec<&'static str>;

    /// The kind of `action`, one of [`Checkable::kinds`].
    fn kind_of(&self, action: &Self::Action) -> &'static str;

    /// Whether some bounds of this model, not necessarily these, have actions of this kind. Fairness
    /// may be owed to such a kind even where it cannot occur.
    fn knows(&self, kind: &str) -> bool {
        self.kinds().contains(&kind)
    }

    /// Returns whether a declared kind may never occur, without a warning or a failure. Reports then omit it.
    fn is_optional(&self, _kind: &str) -> bool {
        false
    }

    /// Tells apart actions of one kind to which fairness is owed separately: delivering one
    /// message does not discharge the obligation to deliver another.
    ///
    /// By default, all actions of a kind are one instance, so taking any of them satisfies fairness.
    fn instance_of(&self, _action: &Self::Action) -> u64 {
        0
    }

    /// As [`Checkable::instance_of`], with a table that numbers values by `==`.
    #[doc(hidden)]
    fn exact_instance_of(&self, action: &Self::Action, _keys: &Identifier) -> u64 {
        self.instance_of(action)
    }

    /// Returns whether the system may end in this state, so that it is no deadlock if no action is enabled.
    fn may_terminate(&self, _state: &Self::State) -> bool {
        false
    }

    /// One line for people, for example `deliver {B1} a->b`.
    fn describe(&self, action: &Self::Action) -> String;

    /// What this model claims.
    fn claims(&self) -> Vec<Claim<Self>>;

    /// A state for people, as a [`readable`] value: what steps changed is shown part by part.
    fn readable(&self, state: &Self::State) -> Value {
        readable::of(state)
    }

    /// Returns a state as counterexamples display it. Override it to decode values without changing
    /// [`Checkable::logged_state`].
    fn displayed(&self, state: &Self::State) -> Value {
        readable::lossless(|| self.readable(state))
    }

    /// Returns each replica's name with the value that its clients see. The page compares them side by side.
    fn views(&self, _state: &Self::State) -> Vec<(String, String)> {
        Vec::new()
    }

    /// A state as the lines of a log are compared with it. Equal states give the same.
    fn logged_state(&self, state: &Self::State) -> Value {
        self.readable(state)
    }

    /// The kind and the arguments of an action, likewise: as a rule, its JSON form without the name of its variant.
    fn logged_action(&self, action: &Self::Action) -> (String, Value) {
        let json = serde_json::to_value(action).expect(SERIALIZABLE);
        (self.kind_of(action).to_owned(), arguments(json))
    }

    /// Returns the names of the maps in [`Checkable::logged_state`] whose missing keys have the value 0.
    fn logged_counters(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the actions to try for a log line, or `None` if the listed ones apply.
    #[doc(hidden)]
    fn logged_actions(
        &self,
        _state: &Self::State,
        _request: &Request<'_>,
    ) -> Option<Candidates<Self::Action>> {
        None
    }

    /// As [`Model::next_state`], and also for the actions of [`Checkable::logged_actions`].
    #[doc(hidden)]
    fn logged_step(&self, state: &Self::State, action: Self::Action) -> Option<Self::State> {
        self.next_state(state, action)
    }

    /// Returns whether [`Checkable::logged_actions`] can go beyond this bound.
    #[doc(hidden)]
    fn lifts(&self, _bound: &str) -> bool {
        false
    }

    /// Whether [`Checkable::logged_action`] may give this kind.
    fn may_log(&self, kind: &str) -> bool {
        self.kinds().contains(&kind) || self.knows(kind)
    }

    /// What a drawing of many states says of one; unless the model says something, how it differs from the
    /// initial state.
    fn label(&self, _state: &Self::State) -> Option<String> {
        None
    }

    /// Who takes part, in the order of a sequence diagram. Others follow as they first act.
    fn lanes(&self, _initial: &Self::State) -> Vec<Lane> {
        Vec::new()
    }

    /// What a sequence diagram shows of an action; as a rule, what its fields such as `node` or `from` say.
    fn mark(&self, action: &Self::Action) -> Option<Mark> {
        mark_of(&readable::of(action), str::to_owned)
    }

    /// What a sequence diagram shows of each action of a path, whose states are one more.
    fn marks(&self, _states: &[Self::State], actions: &[Self::Action]) -> Vec<Vec<Mark>> {
        let marks = actions.iter().map(|action| self.mark(action));
        marks.map(Vec::from_iter).collect()
    }

    /// Returns lines that explain what is wrong at the end of a counterexample. They are shown and saved with it.
    fn conclusion(&self, _states: &[Self::State], _actions: &[Self::Action]) -> Vec<String> {
        Vec::new()
    }

    /// The state that stands for this one and all that differ from it only in which of interchangeable nodes is which.
    /// The search then expands one of them. Steps and claims must treat them alike, and no claim may be about liveness.
    fn representative(&self, _state: &Self::State) -> Option<Self::State> {
        None
    }

    /// Has [`Checkable::representative`] give representatives from now on.
    ///
    /// # Errors
    ///
    /// Why it has no interchangeable nodes.
    fn use_symmetry(&mut self) -> Result<(), String> {
        Err(NO_SYMMETRY.to_owned())
    }

    /// The bounds that can be changed by their name.
    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        Vec::new()
    }

    /// Whether the goal of the `eventually` at this index has to hold for good from some time on.
    #[doc(hidden)]
    fn is_for_good(&self, _claim: usize) -> bool {
        false
    }

    /// Returns a function that undoes later changes of bounds and symmetry. Without one, each changed bound is set
    /// back to its earlier value.
    #[doc(hidden)]
    fn snapshot_bounds(&self) -> Option<Restore<Self>> {
        None
    }

    /// Heap bytes owned by `state`.
    #[deprecated(note = "the checker asks the system what the process has")]
    fn heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }

    /// Lists every action of a model whose [`Model::actions`] applies a partial-order reduction. Only searches use the
    /// reduction; random walks, replay and log validation use this list.
    #[doc(hidden)]
    fn unreduced_actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        self.actions(state, actions);
    }

    /// Returns the single steps of an action that the reduction lists, or none if it is one itself.
    #[doc(hidden)]
    fn split(&self, _action: &Self::Action) -> Vec<Self::Action> {
        Vec::new()
    }

    /// Returns the form that an action takes after shrinking has removed some earlier ones.
    #[doc(hidden)]
    fn renumbered(&self, action: &Self::Action, _removed: &[Self::Action]) -> Self::Action {
        action.clone()
    }

    /// Checks a counterexample before it is reported. An error invalidates the check.
    #[doc(hidden)]
    fn confirm(&self, _last: &Self::State, _actions: &[Self::Action]) -> Result<(), String> {
        Ok(())
    }

    /// Returns the memoized form of this model, if it has one.
    #[doc(hidden)]
    fn tabling<'a>(&'a self, _wanted: Wanted<'a, Self>) -> Option<Tabling<'a>> {
        None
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
