//! Runs stateright's searches on a type-erased model, so that they are compiled once.

use std::sync::Arc;

use concord_search::model::baseline::{Baseline, Peer, Traversal};
use concord_search::model::{Condition, Definition, Description, State};
use concord_search::properties::Expectation;
use stateright::Model;

/// A model whose actions are their target states, since stateright needs `Send` actions.
struct Adapter(Description<'static>);

/// Runs one of stateright's searches for a second opinion. Its states are type-erased, so its time means little.
pub fn baseline(model: Description<'static>, traversal: Traversal) -> Peer {
    let adapter = Adapter(model.with(|options| options.is_search = true));
    let mut definition = Definition::plain();
    for (property, compiled) in adapter.0.properties.iter().zip(&adapter.0.compiled.claims) {
        if let Expectation::Always(bit) | Expectation::Sometimes(bit) = *compiled {
            let holds = move |adapter: &Adapter, state: &State| adapter.0.holds(bit, state);
            definition.properties.push(*property);
            definition
                .predicates
                .push(Condition::Added(Arc::new(holds)));
        }
    }
    Baseline::of(Arc::new(adapter), &definition).search(traversal)
}

impl Model for Adapter {
    type State = State;
    type Action = State;

    fn init_states(&self) -> Vec<State> {
        self.0.initial()
    }

    fn actions(&self, state: &State, targets: &mut Vec<State>) {
        targets.extend(self.0.enabled(state).map(|(_, target)| target));
    }

    fn next_state(&self, _: &State, target: State) -> Option<State> {
        Some(target)
    }
}
