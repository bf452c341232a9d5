//! Builds the graph of reachable states.

use std::collections::HashMap;
use std::hash::Hash;

use petgraph::graph::{DiGraph, NodeIndex};
use stateright::Model;

use crate::model::{Action, Condition, Description, State, is_within};
use crate::search::fingerprint::hash;

/// The reachable states of a model, or those nearest to the initial states.
pub(crate) struct Reached<S = State, A = Action> {
    /// States in the order in which they were found, and transitions in the order of their sources.
    pub(crate) graph: DiGraph<S, A>,
    /// The number of initial states, which come first.
    pub(crate) initial: usize,
    /// Whether states were left out because there are too many.
    pub(crate) is_cut: bool,
}

/// Searches `model` breadth first up to a maximum number of states, and keeps all transitions between them.
/// `is_equal` compares states whose hashes are equal.
pub(crate) fn reached<M>(
    model: &M,
    boundary: Option<&Condition<M>>,
    max_states: usize,
    is_equal: fn(&M::State, &M::State) -> bool,
) -> Reached<M::State, M::Action>
where
    M: Model<State: Clone + Hash, Action: Clone>,
{
    let mut numbers: HashMap<u64, Vec<NodeIndex>> = HashMap::new();
    let mut reached = Reached {
        graph: DiGraph::new(),
        initial: 0,
        is_cut: false,
    };
    let mut number = |reached: &mut Reached<_, _>, state: M::State| {
        let alike = numbers.entry(hash(&state)).or_default();
        if let Some(known) = alike
            .iter()
            .find(|node| is_equal(&reached.graph[**node], &state))
        {
            return Some(*known);
        }
        if reached.graph.node_count() >= max_states {
            reached.is_cut = true;
            return None;
        }
        alike.push(reached.graph.add_node(state));
        alike.last().copied()
    };
    let is_within = |state: &M::State| is_within(boundary, model, state);
    for state in model.init_states().into_iter().filter(is_within) {
        number(&mut reached, state);
    }
    reached.initial = reached.graph.node_count();
    let mut actions = Vec::new();
    for from in 0.. {
        let from = NodeIndex::new(from);
        let Some(state) = reached.graph.node_weight(from).cloned() else {
            break;
        };
        model.actions(&state, &mut actions);
        for action in actions.drain(..) {
            let next = model.next_state(&state, action.clone()).filter(is_within);
            if let Some(to) = next.and_then(|next| number(&mut reached, next)) {
                reached.graph.add_edge(from, to, action);
            }
        }
    }
    reached
}

impl Model for Description<'_> {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        self.initial()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend(self.listed(state));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.successor(state, &action)
    }
}
