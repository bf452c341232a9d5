//! A type-erased model for stateright's searches and Explorer, so that these are compiled once.

use std::sync::Arc;

use concord_search::counterexample::path::Path;
use concord_search::counterexample::sequence::Sequence;
use concord_search::counterexample::walk::explain;
use concord_search::model::baseline::{Baseline, Peer, Traversal};
use concord_search::model::{Condition, Definition, Description, State};
use concord_search::properties::Expectation;
use concord_search::readable;
use stateright::Model;

pub(super) struct Adapter(Description<'static>);

/// An action, identified by its source state and its index among the enabled actions, since stateright's Explorer needs
/// `Send` actions.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Transition {
    source: State,
    index: u32,
    target: State,
}

/// Runs one of stateright's searches as a baseline: on the model's own types if that was compiled, otherwise
/// type-erased.
pub(super) fn search(model: Description<'static>, traversal: Traversal) -> Peer {
    // Cargo enables the benchmarks' features for tests too, which should not compile this for every model.
    #[cfg(all(feature = "baseline", not(debug_assertions)))]
    if !model.options.may_stop {
        return model.search().baseline(traversal);
    }
    baseline(model).search(traversal)
}

pub(super) fn baseline(model: Description<'static>) -> Baseline<Adapter> {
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
    Baseline::of(Arc::new(adapter), &definition)
}

impl Model for Adapter {
    type State = State;
    type Action = Transition;

    fn init_states(&self) -> Vec<State> {
        self.0.initial()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Transition>) {
        let enabled = (0..).zip(self.0.enabled(state));
        actions.extend(enabled.map(|(index, (_, target))| Transition {
            source: state.clone(),
            index,
            target,
        }));
    }

    fn next_state(&self, _: &State, step: Transition) -> Option<State> {
        Some(step.target)
    }

    fn format_action(&self, step: &Transition) -> String {
        let enabled = self.0.enabled(&step.source).nth(step.index as usize);
        enabled.map_or_else(String::new, |(action, _)| self.0.describe(&action))
    }

    fn format_step(&self, state: &State, step: Transition) -> Option<String> {
        let [before, after] = [state, &step.target].map(|state| self.0.readable(state));
        Some(readable::changes(&before, &after).join("\n"))
    }

    fn as_svg(&self, path: stateright::Path<State, Transition>) -> Option<String> {
        let (model, steps) = (&self.0, path.into_actions());
        let source = &steps.first()?.source;
        let mut indices = vec![model.initial().iter().position(|state| state == source)? as u32];
        indices.extend(steps.iter().map(|step| step.index));
        let path = Path::of_enabled(model, &indices)?;
        Some(Sequence::new(&path.steps(model, true), &explain(model, &path)).to_svg())
    }
}
