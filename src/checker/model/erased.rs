//! A model whose types are erased, for what needs no speed: stateright's Explorer and depth-first search are
//! compiled once and not once for each model.

use std::any::Any;
use std::fmt::{self, Debug};
use std::hash::{BuildHasher as _, Hash, Hasher};
use std::sync::Arc;

use stateright::{Model, Path, Property};

use crate::checker::Checkable;
use crate::engine::baseline::{Judged, Judges, Stateright, properties};

/// Any model, with its claims.
pub(crate) struct Erased(Box<dyn Steps>);

/// A state or an action of any model.
trait Value: Any + Debug + Send + Sync {
    fn equals(&self, other: &dyn Value) -> bool;
}

impl<T: Any + Debug + Send + Sync + PartialEq> Value for T {
    fn equals(&self, other: &dyn Value) -> bool {
        (other as &dyn Any).downcast_ref() == Some(self)
    }
}

#[derive(Clone)]
pub(crate) struct State {
    value: Arc<dyn Value>,
    hash: u64,
}

#[derive(Clone)]
pub(crate) struct Action(Arc<dyn Value>);

/// What [`Erased`] asks of the model with its types.
trait Steps: Send + Sync {
    /// Of every claim, those of safety first.
    fn names(&self) -> Vec<&'static str>;
    /// The name of each `always` and `sometimes`, and whether it is to be reached.
    fn claims(&self) -> Vec<(&'static str, bool)>;
    fn holds(&self, claim: usize, state: &State) -> bool;
    fn init_states(&self) -> Vec<State>;
    fn actions(&self, state: &State) -> Vec<Action>;
    fn next_state(&self, state: &State, action: &Action) -> Option<State>;
    fn format_action(&self, action: &Action) -> String;
    fn format_step(&self, state: &State, action: &Action) -> Option<String>;
    fn within_boundary(&self, state: &State) -> bool;
    fn as_svg(&self, path: Vec<(State, Option<Action>)>) -> Option<String>;
}

const SAME_MODEL: &str = "values go back to the model that they came from";

impl State {
    fn new<T: Any + Debug + Send + Sync + Eq + Hash>(state: T) -> Self {
        State {
            hash: foldhash::fast::FixedState::default().hash_one(&state),
            value: Arc::new(state),
        }
    }

    fn get<T: 'static>(&self) -> &T {
        let value: &dyn Any = &*self.value;
        value.downcast_ref().expect(SAME_MODEL)
    }
}

impl Action {
    fn get<T: 'static>(&self) -> &T {
        let value: &dyn Any = &*self.0;
        value.downcast_ref().expect(SAME_MODEL)
    }
}

impl<M: Checkable> Steps for Stateright<M> {
    fn names(&self) -> Vec<&'static str> {
        Stateright::names(self)
    }

    fn claims(&self) -> Vec<(&'static str, bool)> {
        Judged::claims(self)
    }

    fn holds(&self, claim: usize, state: &State) -> bool {
        Judges::holds(self, claim, state.get())
    }

    fn init_states(&self) -> Vec<State> {
        let states = self.model.init_states().into_iter();
        states.map(State::new).collect()
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        self.model.actions(state.get(), &mut actions);
        let actions = actions.into_iter();
        actions.map(|action| Action(Arc::new(action))).collect()
    }

    fn next_state(&self, state: &State, action: &Action) -> Option<State> {
        let action: &M::Action = action.get();
        let next = self.model.next_state(state.get(), action.clone());
        next.map(State::new)
    }

    fn format_action(&self, action: &Action) -> String {
        self.model.describe(action.get())
    }

    fn format_step(&self, state: &State, action: &Action) -> Option<String> {
        let action: &M::Action = action.get();
        self.model.format_step(state.get(), action.clone())
    }

    fn within_boundary(&self, state: &State) -> bool {
        self.model.within_boundary(state.get())
    }

    fn as_svg(&self, path: Vec<(State, Option<Action>)>) -> Option<String> {
        let first: &M::State = path.first()?.0.get();
        let actions = path.iter().filter_map(|(_, action)| action.as_ref());
        let path = Path::from_actions(&self.model, first.clone(), actions.map(Action::get));
        self.model.as_svg(path?)
    }
}

impl Erased {
    pub(crate) fn new<M: Checkable>(model: M) -> Self {
        Erased(Box::new(Stateright::new(model)))
    }

    /// The names of its claims. A predicate of each is known by the place of its name.
    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.0.names()
    }
}

impl Judged for Erased {
    fn claims(&self) -> Vec<(&'static str, bool)> {
        self.0.claims()
    }
}

impl Judges for Erased {
    fn holds(&self, predicate: usize, state: &State) -> bool {
        self.0.holds(predicate, state)
    }
}

impl Model for Erased {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        self.0.init_states()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend(self.0.actions(state));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.0.next_state(state, &action)
    }

    fn format_action(&self, action: &Action) -> String {
        self.0.format_action(action)
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        self.0.format_step(state, &action)
    }

    fn within_boundary(&self, state: &State) -> bool {
        self.0.within_boundary(state)
    }

    fn as_svg(&self, path: Path<State, Action>) -> Option<String> {
        self.0.as_svg(path.into_vec())
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties(self)
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.value.equals(&*other.value)
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash.hash(hasher);
    }
}

impl Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.fmt(f)
    }
}

impl PartialEq for Action {
    fn eq(&self, other: &Self) -> bool {
        self.0.equals(&*other.0)
    }
}

impl Debug for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
