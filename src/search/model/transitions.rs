//! Transitions and predicates on erased states, including stuttering, the boundary and failures of the model's code.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::sync::atomic::Ordering;

use super::erased::AnyValue;
use super::{Action, BoundaryPolicy, Description, Mode, RecordedAction, State};
use crate::audit;
use crate::fairness::Instance;
use crate::fingerprint::Fingerprint;
use crate::frontier::{Listed, StateSpace};
use crate::invalid::{in_model, panic_message};
use crate::panics::catch_panic;
use crate::properties::Expectation;

impl Description<'_> {
    /// Returns the initial states within the boundary.
    pub fn initial(&self) -> Vec<State> {
        in_model("`init_states`", || self.search().initial())
    }

    /// Returns the actions from the model's `actions`, plus a stuttering step if allowed. Some may be disabled.
    pub fn listed(&self, state: &State) -> Vec<Action> {
        let Some(state) = state.value() else {
            return Vec::new();
        };
        let actions = self.guard(|repeats| self.repeat_actions(state, repeats));
        let mut actions = actions.unwrap_or_else(|why| vec![Action::Fail(why)]);
        actions.extend(self.options.may_stop.then_some(Action::Stutter));
        actions
    }

    /// Returns the [listed](Description::listed) actions, and the saved one if it joins steps that are listed in turn.
    pub(crate) fn listed_with(&self, state: &State, saved: &RecordedAction) -> Vec<Action> {
        let mut listed = self.listed(state);
        if let RecordedAction::Value(value) = saved {
            let joined = Action::listed(Rc::clone(value), 0);
            let parts = self.parts(&joined);
            let take = |state: State, part: &Action| {
                let is_listed = self.listed(&state).contains(part);
                is_listed.then(|| self.successor(&state, part))?
            };
            if !parts.is_empty() && parts.iter().try_fold(state.clone(), take).is_some() {
                listed.push(joined);
            }
        }
        listed
    }

    /// Returns the steps that an action combines, or nothing if it is a single step.
    pub(crate) fn parts(&self, action: &Action) -> Vec<Action> {
        let declared = self.model.declared().zip(action.value());
        let parts = declared.map_or_else(Vec::new, |(model, value)| model.split(value));
        Vec::from_iter(parts.into_iter().map(|part| Action::listed(part, 0)))
    }

    /// Returns one action that takes both steps, if the first only makes a choice for later ones.
    pub(crate) fn join(&self, first: &Action, second: &Action) -> Option<Action> {
        let joined = self.model.declared()?.join(first.value()?, second.value()?);
        Some(Action::listed(joined?, 0))
    }

    /// Returns the state that an action leads to, or `None` if the action is disabled.
    pub fn successor(&self, state: &State, action: &Action) -> Option<State> {
        self.target(state, action).filter(|next| !self.is_cut(next))
    }

    fn is_cut(&self, state: &State) -> bool {
        matches!(state, State::Beyond) && self.options.beyond == BoundaryPolicy::Cut
    }

    /// Returns an action's successor like [`Description::successor`], but a pseudo-state if it is outside the boundary.
    pub fn target(&self, state: &State, action: &Action) -> Option<State> {
        let value = state.value()?;
        let next = match action {
            Action::Listed(action, _) => {
                self.guard(|repeats| self.repeat_successor(value, &**action, repeats))
            }
            Action::Stutter => Ok(Some(state.clone())),
            Action::Fail(why) => Err(why.clone()),
        };
        next.unwrap_or_else(|why| Some(State::Failed(why)))
    }

    /// Returns a state's enabled actions with their successors.
    pub fn enabled(&self, state: &State) -> impl Iterator<Item = (Action, State)> {
        self.listed(state).into_iter().filter_map(|action| {
            let next = self.successor(state, &action)?;
            Some((action, next))
        })
    }

    /// Returns the index of an action's kind.
    pub fn kind(&self, action: &Action) -> u16 {
        let kind = action
            .value()
            .map(|action| self.search().kind(self, action));
        kind.unwrap_or(self.kinds.pseudo())
    }

    /// Returns the data that determines the action's fairness constraints, or `None` if none applies.
    pub fn instance(&self, state: &State, action: &Action) -> Option<Instance> {
        let value = action.value().filter(|_| self.has_liveness)?;
        in_model("a fairness closure", || {
            self.search()
                .instance(self, state.value()?, value, action.position())
        })
    }

    /// Returns the [instance](Description::instance) of an action that may be disabled. Such an action need not have a
    /// declared kind, and a fairness closure may panic on it.
    pub fn listed_instance(&self, state: &State, action: &Action) -> Option<Instance> {
        if self.schema().is_strict && self.listed_kind(action) == self.kinds.pseudo() {
            return None;
        }
        // Finding out first whether the action is enabled would cost a transition for each listed action.
        catch_panic(|| self.instance(state, action)).unwrap_or_else(|_| {
            self.successor(state, action)?;
            self.instance(state, action)
        })
    }

    /// Returns the state's representative, if symmetry reduction is on.
    pub fn representative(&self, state: &State) -> Option<State> {
        in_model("the representative", || {
            self.search().representative(self, state.value()?)
        })
    }

    /// Returns whether symmetry reduction is on.
    pub fn is_symmetric(&self) -> bool {
        let mut initial = self.initial().into_iter();
        initial.any(|state| self.representative(&state).is_some())
    }

    /// Returns whether the predicate with this bit index holds in a state.
    pub fn holds(&self, bit: u32, state: &State) -> bool {
        let mask = 1 << bit;
        let open = if mask == self.guard_mask() { !0 } else { mask };
        self.evaluate(state, open) & mask != 0
    }

    /// Returns whether the property at this index is an invariant that the state violates.
    pub fn violates(&self, property: usize, state: &State) -> bool {
        matches!(self.compiled.claims[property], Expectation::Always(bit) if !self.holds(bit, state))
    }

    /// Returns whether arriving in `state` violates a property, like [`Description::violates`]. An action property is
    /// evaluated on `step`, which is `None` for an initial state.
    pub fn violates_on_arrival(
        &self,
        property: usize,
        step: Option<(&State, &Action)>,
        state: &State,
    ) -> bool {
        if !self.properties[property].is_transition {
            return self.violates(property, state);
        }
        let bit = self.compiled.claims[property].mask().trailing_zeros();
        match (
            step.map(|(source, action)| source.value().zip(action.value())),
            state.value(),
        ) {
            (Some(None), _) | (_, None) => false,
            (step, Some(state)) => {
                self.catch(|| self.search().allows(bit, step.flatten(), state)) == Ok(false)
            }
        }
    }

    /// Returns the names of the invariants that any of the states violates.
    pub fn violated_in(&self, states: &[&State]) -> Vec<&'static str> {
        let is_violated = |at: &usize| states.iter().any(|state| self.violates(*at, state));
        let violated = (0..self.properties.len()).filter(is_violated);
        violated.map(|at| self.properties[at].doc.name).collect()
    }

    /// Returns why the state, or a predicate on it, could not be computed.
    pub fn failure(&self, state: &State) -> Option<String> {
        if let State::Failed(why) = state {
            return Some(why.clone());
        }
        if let Err(why) = self.catch(|| self.search().representative(self, state.value()?)) {
            return Some(format!("the representative panics: {why}"));
        }
        let mut properties = self.properties.iter().zip(&self.compiled.claims);
        properties.find_map(|(property, compiled)| {
            let (name, state) = (property.doc.name, state.value()?);
            let value = self.catch(|| self.search().evaluate(state, compiled.mask()));
            Some(format!(
                "the predicate of {name:?} panics: {}",
                value.err()?
            ))
        })
    }

    /// Checks determinism in the audited mode: recomputes a state's transitions `repeats` times, and unwinds with the
    /// reason if one differs.
    pub(super) fn audit_state(&self, state: &dyn AnyValue, repeats: usize) {
        if self.options.mode != Mode::Audited {
            return;
        }
        let audited = self.repeat_actions(state, repeats).and_then(|actions| {
            let mut actions = actions.iter().filter_map(Action::value);
            actions.try_for_each(|action| self.repeat_successor(state, action, repeats).map(drop))
        });
        audited.unwrap_or_else(|why| resume_unwind(Box::new(why)));
    }

    fn repeat_actions(&self, state: &dyn AnyValue, repeats: usize) -> Result<Vec<Action>, String> {
        let actions = self.search().actions(self, state);
        if (0..repeats).any(|_| self.search().actions(self, state) != actions) {
            return Err(audit::different_actions(state));
        }
        Ok(actions)
    }

    fn repeat_successor(
        &self,
        state: &dyn AnyValue,
        action: &dyn AnyValue,
        repeats: usize,
    ) -> Result<Option<State>, String> {
        let next = self.search().successor(state, action);
        if (0..repeats).any(|_| self.search().successor(state, action) != next) {
            return Err(audit::different_successor(state, action));
        }
        if repeats > 0 {
            self.confirm_kind(action);
        }
        Ok(next)
    }

    /// Names an inferred kind again, because one discriminant can hide several names, as in a boxed enum.
    pub(super) fn confirm_kind(&self, action: &dyn AnyValue) {
        if self.model.declared().is_none() {
            self.name_kind(self.search().kind(self, action), action);
        }
    }

    /// Runs `call` with the number of determinism repeats that the mode requires. In guarded modes, a panic becomes an
    /// error.
    fn guard<T>(&self, call: impl FnOnce(usize) -> Result<T, String>) -> Result<T, String> {
        let repeats = self.guard.map_or(0, |_| {
            let calls = self.calls.fetch_add(1, Ordering::Relaxed);
            audit::repeats(calls, calls).max((self.options.mode == Mode::Diagnosing).into())
        });
        let result = self.catch(|| call(repeats));
        result.map_err(|message| format!("it panics: {message}"))?
    }

    /// Runs `call`, which executes the model. In guarded modes, returns a panic's message as an error.
    fn catch<T>(&self, call: impl FnOnce() -> T) -> Result<T, String> {
        match self.guard {
            Some(_) => catch_unwind(AssertUnwindSafe(call)).map_err(|panic| panic_message(&*panic)),
            None => Ok(in_model("a transition or a predicate", call)),
        }
    }

    /// Returns the model's state, unless its representative fails. That failure shows when the state is evaluated.
    fn identifiable<'s>(&self, state: &'s State) -> Option<&'s dyn AnyValue> {
        let fails = |_| self.catch(|| self.representative(state)).is_err();
        state.value().filter(|_| !self.guard.is_some_and(fails))
    }

    fn guard_mask(&self) -> u64 {
        self.guard.map_or(0, |at| self.compiled.claims[at].mask())
    }

    /// Returns the predicate values of a pseudo-state: they violate only the built-in panic invariant, meet every
    /// liveness goal, and satisfy no `sometimes`.
    fn failed_bits(&self) -> u64 {
        let goals = self.compiled.claims.iter().map(|claim| match claim {
            Expectation::Sometimes(_) => 0,
            Expectation::LeadsTo(_, goal) => 1 << goal,
            other => other.mask(),
        });
        goals.sum::<u64>() & !self.guard_mask()
    }
}

impl StateSpace for &Description<'_> {
    type State = State;
    type Action = Action;

    fn initial(self) -> Vec<State> {
        Description::initial(self)
    }

    fn steps(
        self,
        state: &State,
        _: &mut Vec<Action>,
        mut each: impl FnMut(Listed<'_, Action>, State),
    ) -> u64 {
        let mut cut = 0;
        for action in self.listed(state) {
            match self.target(state, &action) {
                Some(next) if !self.is_cut(&next) => each(Some((&action, action.position())), next),
                next => {
                    cut += u64::from(next.is_some());
                    // This records an inferred kind, so that reports can say that it was never taken.
                    if self.guard.is_none() && self.model.declared().is_none() {
                        self.kind(&action);
                    }
                }
            }
        }
        cut
    }

    fn successor(self, state: &State, _: &mut Vec<Action>, position: u32) -> Option<State> {
        let mut actions = self.listed(state).into_iter();
        self.target(state, &actions.find(|it| it.position() == position)?)
    }

    fn classify(self, state: &State, action: Listed<'_, Action>) -> (u16, Option<Instance>) {
        let action = action.map_or(&Action::Stutter, |(action, _)| action);
        (self.kind(action), self.instance(state, action))
    }

    fn fingerprint(self, state: &State) -> Fingerprint {
        match state {
            State::Within(value, hash) if self.identifiable(state).is_some() => {
                self.search().fingerprint(self, value, *hash)
            }
            _ => self.options.hashing.fingerprint(state),
        }
    }

    fn observe(self, state: &State) {
        if let Some(value) = state.value() {
            self.search().observe(self, value);
        }
    }

    fn needs_parents(self) -> bool {
        self.states.needs_parents()
    }

    fn compare_with_parent(self, parent: &State, successor: &State) {
        if let Some(parent) = self.identifiable(parent)
            && let Some(successor) = self.identifiable(successor)
        {
            self.search().compare_with_parent(self, parent, successor);
        }
    }

    fn evaluate(self, state: &State, open: u64) -> u64 {
        match state {
            State::Within(value, _) => {
                let bits = self.catch(|| {
                    if open & self.guard_mask() != 0 {
                        self.representative(state);
                    }
                    self.search().evaluate(&**value, open) | self.guard_mask()
                });
                bits.unwrap_or_else(|_| self.failed_bits())
            }
            State::Beyond if self.options.beyond == BoundaryPolicy::Pessimistic => {
                self.compiled.invariants
            }
            State::Beyond | State::Failed(_) => self.failed_bits(),
        }
    }

    fn audit(self, state: &State, repeats: usize) {
        if let Some(state) = state.value() {
            self.audit_state(state, repeats);
        }
    }
}
