//! Transitions and predicates on erased states, including stuttering, the boundary and failures of the model's code.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering;

use super::erased::AnyValue;
use super::{Action, Description, Mode, State};
use crate::search::audit;
use crate::search::edges::Instance;
use crate::search::frontier::StateSpace;
use crate::search::notes::Notes;
use crate::search::properties::Expectation;

impl Description<'_> {
    /// Returns the initial states within the boundary.
    pub(crate) fn initial(&self) -> Vec<State> {
        self.model.initial()
    }

    /// Returns the actions that a state lists. Some may be disabled.
    pub(crate) fn listed(&self, state: &State) -> Vec<Action> {
        let Some(state) = state.value() else {
            return Vec::new();
        };
        let actions = self.guard(|repeats| self.repeat_actions(state, repeats));
        let mut actions = actions.unwrap_or_else(|why| vec![Action::Fail(why)]);
        actions.extend(self.options.may_stop.then_some(Action::Stutter));
        actions
    }

    /// Returns the action's target, or `None` if the action is disabled.
    pub(crate) fn successor(&self, state: &State, action: &Action) -> Option<State> {
        let value = state.value()?;
        let next = match action {
            Action::Listed(action, _) => {
                self.guard(|repeats| self.repeat_successor(value, &**action, repeats))
            }
            Action::Stutter => Ok(Some(state.clone())),
            Action::Fail(why) => Err(why.clone()),
        };
        match next.unwrap_or_else(|why| Some(State::Failed(why))) {
            Some(State::Beyond) if !self.options.shows_beyond => {
                self.note_cut();
                None
            }
            next => next,
        }
    }

    /// Returns the enabled actions with their targets.
    pub(crate) fn enabled(&self, state: &State) -> impl Iterator<Item = (Action, State)> {
        self.listed(state).into_iter().filter_map(|action| {
            let next = self.successor(state, &action)?;
            Some((action, next))
        })
    }

    pub(crate) fn kind(&self, action: &Action) -> u16 {
        let kind = action.value().map(|action| self.model.kind(self, action));
        kind.unwrap_or(self.kinds.pseudo())
    }

    /// Returns the action's instance if a fairness constraint applies to it.
    pub(crate) fn instance(&self, action: &Action) -> Option<Instance> {
        let value = action.value().filter(|_| self.has_liveness)?;
        self.model.instance(self, self.kind(action), value)
    }

    /// Evaluates one predicate.
    pub(crate) fn holds(&self, bit: u32, state: &State) -> bool {
        let mask = 1 << bit;
        let open = if mask == self.guard_mask() { !0 } else { mask };
        self.evaluate(state, open) & mask != 0
    }

    /// Returns whether the property at this index is an invariant that the state violates.
    pub(crate) fn violates(&self, property: usize, state: &State) -> bool {
        matches!(self.compiled.claims[property], Expectation::Always(bit) if !self.holds(bit, state))
    }

    /// Returns the names of the invariants that any of the states violates.
    pub(crate) fn violated_in(&self, states: &[&State]) -> Vec<&'static str> {
        let is_violated = |at: &usize| states.iter().any(|state| self.violates(*at, state));
        let violated = (0..self.properties.len()).filter(is_violated);
        violated.map(|at| self.properties[at].doc.name).collect()
    }

    /// Returns why the state, or a predicate on it, could not be computed.
    pub(crate) fn failure(&self, state: &State) -> Option<String> {
        if let State::Failed(why) = state {
            return Some(why.clone());
        }
        let mut properties = self.properties.iter().zip(&self.compiled.claims);
        properties.find_map(|(property, compiled)| {
            let (name, state) = (property.doc.name, state.value()?);
            let value = self.catch(|| self.model.evaluate(state, compiled.mask()));
            Some(format!(
                "the predicate of {name:?} panics: {}",
                value.err()?
            ))
        })
    }

    #[inline]
    pub(super) fn note_cut(&self) {
        if !self.has_noted_cut.load(Ordering::Relaxed) {
            self.has_noted_cut.store(true, Ordering::Relaxed);
            self.notes.lock().flags |= Notes::CUT;
        }
    }

    /// Repeats the transitions of a state, and unwinds with the reason if one differs.
    pub(super) fn audit_state(&self, state: &dyn AnyValue, repeats: usize) {
        let audited = self.repeat_actions(state, repeats).and_then(|actions| {
            let mut actions = actions.iter().filter_map(Action::value);
            actions.try_for_each(|action| self.repeat_successor(state, action, repeats).map(drop))
        });
        audited.unwrap_or_else(|why| resume_unwind(Box::new(why)));
    }

    fn repeat_actions(&self, state: &dyn AnyValue, repeats: usize) -> Result<Vec<Action>, String> {
        let actions = self.model.actions(state);
        if (0..repeats).any(|_| self.model.actions(state) != actions) {
            let why = "`actions` gives other actions, or another order, when it is asked again";
            return Err(format!("{why} in {state:?}"));
        }
        Ok(actions)
    }

    fn repeat_successor(
        &self,
        state: &dyn AnyValue,
        action: &dyn AnyValue,
        repeats: usize,
    ) -> Result<Option<State>, String> {
        let next = self.model.successor(state, action);
        if (0..repeats).any(|_| self.model.successor(state, action) != next) {
            let why = "`next_state` gives another state when it is asked again";
            return Err(format!("{why} for {action:?} in {state:?}"));
        }
        // One discriminant can hide several names, as in a boxed enum.
        if repeats > 0 && self.model.declared().is_none() {
            self.name_kind(self.model.kind(self, action), action);
        }
        Ok(next)
    }

    /// Calls the model with the number of repeats that the mode asks for.
    fn guard<T>(&self, call: impl FnOnce(usize) -> Result<T, String>) -> Result<T, String> {
        let repeats = self.guard.map_or(0, |_| {
            let calls = self.calls.fetch_add(1, Ordering::Relaxed);
            audit::repeats(calls, calls).max((self.options.mode == Mode::Diagnosing).into())
        });
        let result = self.catch(|| call(repeats));
        result.map_err(|message| format!("it panics: {message}"))?
    }

    /// Turns a panic into its message, in guarded modes.
    fn catch<T>(&self, call: impl FnOnce() -> T) -> Result<T, String> {
        match self.guard {
            Some(_) => catch_unwind(AssertUnwindSafe(call)).map_err(|panic| panic_message(&*panic)),
            None => Ok(call()),
        }
    }

    fn guard_mask(&self) -> u64 {
        self.guard.map_or(0, |at| self.compiled.claims[at].mask())
    }

    /// Returns predicate values that violate the guard and decide no other property.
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
        self.model.initial()
    }

    fn steps(
        self,
        state: &State,
        _: &mut Vec<Action>,
        mut each: impl FnMut(Option<&Action>, State),
    ) {
        for (action, next) in self.enabled(state) {
            each(Some(&action), next);
        }
    }

    fn classify(self, action: Option<&Action>) -> (u16, Option<Instance>) {
        let action = action.unwrap_or(&Action::Stutter);
        (self.kind(action), self.instance(action))
    }

    fn fingerprint(self, state: &State) -> u64 {
        let value = state.value();
        let representative = value.and_then(|value| self.model.representative(self, value));
        representative.unwrap_or(state.fingerprint())
    }

    fn evaluate(self, state: &State, open: u64) -> u64 {
        match state {
            State::Within(state, _) => match self.catch(|| self.model.evaluate(&**state, open)) {
                Ok(bits) => bits | self.guard_mask(),
                Err(_) => self.failed_bits(),
            },
            // No goal is met there, so a pending one shows as a violation.
            State::Beyond => self.compiled.invariants,
            State::Failed(_) => self.failed_bits(),
        }
    }
}

pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("without a message").to_owned()
}
