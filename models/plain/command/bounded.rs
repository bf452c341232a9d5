//! Gives stateright only the initial states that are within a model's boundary.
//!
//! Stateright 0.31 numbers the initial states after it has filtered them, but rebuilds a path from the unfiltered list.
//! The path then starts in another state.

use stateright::{Model, Path, Property};

/// A model without its initial states beyond the boundary.
pub(crate) struct Bounded<M: Model> {
    model: M,
    properties: Vec<Property<M>>,
}

impl<M: Model + Clone> Bounded<M> {
    pub(crate) fn new(model: &M) -> Self {
        Self::with_properties(model, model.properties())
    }

    pub(crate) fn with_properties(model: &M, properties: Vec<Property<M>>) -> Self {
        let model = model.clone();
        Self { model, properties }
    }
}

impl<M: Model> Model for Bounded<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        let mut states = self.model.init_states();
        states.retain(|state| self.within_boundary(state));
        states
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.model.within_boundary(state)
    }

    fn format_action(&self, action: &M::Action) -> String
    where
        M::Action: std::fmt::Debug,
    {
        self.model.format_action(action)
    }

    fn format_step(&self, state: &M::State, action: M::Action) -> Option<String>
    where
        M::State: std::fmt::Debug,
    {
        self.model.format_step(state, action)
    }

    fn as_svg(&self, path: Path<M::State, M::Action>) -> Option<String> {
        self.model.as_svg(path)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // A condition is a function pointer, which cannot capture an index. So each index has a function of its own.
        macro_rules! conditions {
            ($($index:literal)*) => {
                [$(|it: &Self, state: &M::State| (it.properties[$index].condition)(&it.model, state)),*]
            };
        }
        let conditions = conditions! {
            0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
            32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
        };
        assert!(
            self.properties.len() <= conditions.len(),
            "`cargo plain` takes at most {} properties of a model",
            conditions.len()
        );
        let pairs = self.properties.iter().zip(conditions);
        let properties = pairs.map(|(property, condition)| Property {
            expectation: property.expectation.clone(),
            name: property.name,
            condition,
        });
        properties.collect()
    }
}
