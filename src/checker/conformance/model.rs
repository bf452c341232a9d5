//! Any model without its types, and its actions as logs know them.

use std::any::Any;

use foldhash::fast::FixedState;
use indexmap::IndexMap;
use serde_json::Value;

use crate::checker::{
    self, Checkable, Counterexample, Goal, Kind, Origin, Path, Saved, fingerprint,
};

pub(super) struct State {
    value: Box<dyn Any>,
    pub(super) fingerprint: u64,
}

pub(super) struct Action(Box<dyn Any>);

/// A path by numbers: that of its initial state, then those of its actions among all that their states list.
pub(super) type Numbers = Vec<u32>;

/// A `sometimes` by its name.
pub(super) type Witness<'a> = (&'static str, Box<dyn Fn(&State) -> bool + 'a>);

pub(super) trait Behaviours {
    fn initial(&self) -> Vec<State>;
    /// Some may lead nowhere.
    fn listed(&self, state: &State) -> Vec<Action>;
    fn successor(&self, state: &State, action: &Action) -> Option<State>;
    fn view(&self, state: &State) -> Value;
    /// Writes what tells an action from all others.
    fn identify(&self, action: &Action, out: &mut Vec<u8>);
    fn name(&self, action: &Action) -> Label;
    /// Fails if the model declares its kinds, and has no such one within any bounds.
    fn check_kind(&self, kind: &str) -> Result<(), String>;
    fn witnesses(&self) -> Vec<Witness<'_>>;
    fn saved(&self, origin: &Origin<'_>, property: &str, path: &[u32]) -> Saved;
}

/// An action as logs know it.
pub(super) struct Label {
    pub(super) kind: String,
    pub(super) args: Value,
    pub(super) text: String,
}

/// The actions that were met, by number.
#[derive(Default)]
pub(super) struct Labels {
    pub(super) all: IndexMap<Vec<u8>, Label, FixedState>,
    identity: Vec<u8>,
}

impl Labels {
    pub(super) fn number(&mut self, model: &dyn Behaviours, action: &Action) -> u32 {
        self.identity.clear();
        model.identify(action, &mut self.identity);
        let known = self.all.get_index_of(&self.identity);
        known.unwrap_or_else(|| {
            self.all
                .insert_full(self.identity.clone(), model.name(action))
                .0
        }) as u32
    }
}

impl State {
    pub(super) fn of<M: Checkable>(state: M::State) -> Self {
        State {
            fingerprint: fingerprint(&state),
            value: Box::new(state),
        }
    }
}

fn typed<T: 'static>(value: &dyn Any) -> &T {
    value
        .downcast_ref()
        .expect("values go back to the model that they came from")
}

/// Why a path that was found can be taken again.
pub(super) const DETERMINISTIC: &str = "actions and next_state give the same steps at every call";

impl<M: Checkable> Behaviours for M {
    fn initial(&self) -> Vec<State> {
        checker::initial(self).map(State::of::<M>).collect()
    }

    fn listed(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        self.actions(typed(&*state.value), &mut actions);
        actions
            .into_iter()
            .map(|action| Action(Box::new(action)))
            .collect()
    }

    fn successor(&self, state: &State, action: &Action) -> Option<State> {
        checker::successor(self, typed(&*state.value), typed(&*action.0)).map(State::of::<M>)
    }

    fn view(&self, state: &State) -> Value {
        self.logged_state(typed(&*state.value))
    }

    fn identify(&self, action: &Action, out: &mut Vec<u8>) {
        self.write_identity(typed(&*action.0), out);
    }

    fn name(&self, action: &Action) -> Label {
        let (kind, args) = self.logged_action(typed(&*action.0));
        Label {
            kind,
            args,
            text: self.describe(typed(&*action.0)),
        }
    }

    fn check_kind(&self, kind: &str) -> Result<(), String> {
        match self.may_log(kind) {
            true => Ok(()),
            false => Err(format!(
                "the model has no action of the kind {kind:?}, only {}",
                self.kinds().join(", ")
            )),
        }
    }

    fn witnesses(&self) -> Vec<Witness<'_>> {
        let mut witnesses: Vec<Witness<'_>> = Vec::new();
        for claim in self.claims() {
            if let Goal::Sometimes(holds) = claim.goal {
                witnesses.push((
                    claim.name,
                    Box::new(move |state| holds(self, typed(&*state.value))),
                ));
            }
        }
        witnesses
    }

    fn saved(&self, origin: &Origin<'_>, property: &str, numbers: &[u32]) -> Saved {
        let mut path = Path::<M>::from(
            checker::initial(self)
                .nth(numbers[0] as usize)
                .expect(DETERMINISTIC),
        );
        for number in &numbers[1..] {
            let mut actions = Vec::new();
            self.actions(path.last(), &mut actions);
            let action = actions.swap_remove(*number as usize);
            let next = checker::successor(self, path.last(), &action);
            path.push(action, next.expect(DETERMINISTIC));
        }
        Saved {
            counterexample: Counterexample::of_path(self, origin, property, Kind::Always, &path),
            explanation: Some(checker::explain(self, &path)),
        }
    }
}
