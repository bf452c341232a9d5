//! Builds the graph of reachable states.

use std::hash::Hash;

use concord_search::breadth_first::BreadthFirst;
use concord_search::model::{Action, Description, State};
use petgraph::graph::DiGraph;
use stateright::Model;

/// The reachable states of a model, or those nearest to the initial states.
pub(crate) struct Reached<S = State, A = Action> {
    /// States in the order in which they were found, and transitions in the order of their sources.
    pub(crate) graph: DiGraph<S, A>,
    /// The number of initial states, which come first.
    pub(crate) initial: usize,
    /// Whether states were left out because there are too many.
    pub(crate) is_cut: bool,
}

impl Reached {
    pub(super) fn of(model: &Description<'_>, max_states: usize) -> Self {
        reached(model, &|state| Some(state.clone()), max_states)
    }
}

/// Searches `model` up to a maximum number of states, and keeps all transitions between them. `key` identifies a state,
/// or returns `None` to skip it.
pub(crate) fn reached<M: Model<Action: Clone>, K: Hash + Eq>(
    model: &M,
    key: &dyn Fn(&M::State) -> Option<K>,
    max_states: usize,
) -> Reached<M::State, M::Action> {
    let mut search = BreadthFirst::new(model, key, max_states);
    let mut graph = DiGraph::new();
    // An edge can be added only after its target.
    let mut edges = Vec::new();
    for (state, transitions) in &mut search {
        let source = graph.add_node(state);
        edges.extend(transitions.into_iter().map(|step| (source, step)));
    }
    for (source, step) in edges {
        graph.add_edge(source, step.target.into(), step.action);
    }
    Reached {
        graph,
        initial: search.initial.len(),
        is_cut: search.is_cut,
    }
}
