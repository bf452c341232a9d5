//! The methods of a [`Checkable`] model that are no public API.

use std::time::Duration;

use super::logged::{Candidates, Request};
use super::{Checkable, Deepening, Predicate, Restore, Scripted, Tabling, Wanted};
use crate::identifier::Identifier;
use crate::omission::Omission;

/// The further methods of clusters and data types, which [`Checkable::extension`] returns.
///
/// Other models have the defaults, through `()`. A method whose default needs the model takes it as an argument.
pub trait ModelExtension<M: Checkable> {
    /// Returns the action's fairness key like [`Checkable::instance_of`], but may use `keys` to avoid hash collisions.
    fn exact_instance_of(&self, model: &M, action: &M::Action, _keys: &Identifier) -> u64 {
        model.instance_of(action)
    }

    /// Returns the actions that may explain a log line, or `None` to try those from [`stateright::Model::actions`].
    fn logged_actions(
        &self,
        _state: &M::State,
        _request: &Request<'_>,
    ) -> Option<Candidates<M::Action>> {
        None
    }

    /// Applies an action like [`stateright::Model::next_state`], but also accepts those from [`ModelExtension::logged_actions`].
    fn logged_step(&self, model: &M, state: &M::State, action: M::Action) -> Option<M::State> {
        model.next_state(state, action)
    }

    /// Returns whether [`ModelExtension::logged_actions`] can return actions that exceed the named bound.
    fn lifts(&self, _bound: &str) -> bool {
        false
    }

    /// Returns why the states' `Hash` must fail its test, if the cause is not in the user's code.
    fn hash_doubt(&self) -> Option<&'static str> {
        None
    }

    /// Returns a function that restores the model's current bounds and symmetry setting. With `None`, the checker
    /// resets each changed bound by name.
    fn snapshot_bounds(&self) -> Option<Restore<M>> {
        None
    }

    /// Returns the individual steps of an action that partial-order reduction or [`ModelExtension::join`] has merged,
    /// or an empty list for a single step.
    fn split(&self, _action: &M::Action) -> Vec<M::Action> {
        Vec::new()
    }

    /// Returns one action that takes both steps, if the first only makes a choice for later ones. The counterexample
    /// of a walk then shows one step.
    fn join(&self, _first: &M::Action, _second: &M::Action) -> Option<M::Action> {
        None
    }

    /// Returns `action` with its references adjusted after counterexample shrinking has removed the earlier actions
    /// `removed`.
    fn renumbered(&self, action: &M::Action, _removed: &[M::Action]) -> M::Action {
        action.clone()
    }

    /// Lets the model verify a counterexample before it is reported. An error makes the whole check invalid.
    fn confirm(&self, _last: &M::State, _actions: &[M::Action]) -> Result<(), String> {
        Ok(())
    }

    /// Returns the model's own conditions for `Check::requires`, with their omissions.
    fn premises(&self) -> Vec<(Omission, Predicate<M>)> {
        Vec::new()
    }

    /// Returns the larger bounds under which a passing search is repeated in part. The first that applies is used.
    fn deepening(&self) -> Vec<Deepening> {
        Vec::new()
    }

    /// Returns the time of each step of a path, or nothing if the path does not depend on time.
    fn times(&self, _states: &[M::State], _actions: &[M::Action]) -> Vec<Duration> {
        Vec::new()
    }

    /// Returns the steps by which the model has reached an initial state, before the search began.
    fn script(&self, _initial: &M::State) -> Vec<Scripted> {
        Vec::new()
    }

    /// Describes the steps within an action that runs a whole exchange. Unlike those of [`ModelExtension::split`], they
    /// need not be actions of the model.
    fn inner_steps(&self, _state: &M::State, _action: &M::Action) -> Vec<String> {
        Vec::new()
    }

    /// Returns why a counterexample is no execution of the real system, if it relies on a restriction of the model.
    ///
    /// A counterexample to liveness has a `cycle_start`. The cycle has no actions if the path stays in its last state.
    fn spurious(
        &self,
        _property: &str,
        _states: &[M::State],
        _actions: &[M::Action],
        _cycle_start: Option<usize>,
    ) -> Option<String> {
        None
    }

    /// Returns the memoized form of this model, if it has one.
    fn tabling<'a>(&'a self, _wanted: Wanted<'a, M>) -> Option<Tabling<'a>> {
        None
    }
}

impl<M: Checkable> ModelExtension<M> for () {}
