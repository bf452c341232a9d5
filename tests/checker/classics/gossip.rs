//! A grow-only counter that three nodes gossip. Each node increments its own entry of a vector and sends the vector to
//! the others, which keep the maximum of each entry.

use concord_search::model::{self, Bounds, Checkable, Claim, Fairness};
use serde::{Deserialize, Serialize};
use stateright::Model;

const NODES: usize = 3;

#[derive(Clone, Debug)]
pub struct Gossip {
    /// The maximum count of each node.
    pub most: u8,
}

/// The vector of each node.
type State = [[u8; NODES]; NODES];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Count { node: usize },
    Gossip { from: usize, to: usize },
}

impl Model for Gossip {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (node, vector) in state.iter().enumerate() {
            if vector[node] < self.most {
                actions.push(Action::Count { node });
            }
            let others = (0..NODES).filter(|to| *to != node);
            actions.extend(others.map(|to| Action::Gossip { from: node, to }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = *state;
        match action {
            Action::Count { node } => next[node][node] += 1,
            Action::Gossip { from, to } => {
                for (known, told) in next[to].iter_mut().zip(state[from]) {
                    *known = told.max(*known);
                }
            }
        }
        Some(next)
    }
}

impl Checkable for Gossip {
    fn bounds(&self) -> Bounds {
        model::bounds([("nodes", NODES), ("most", self.most.into())])
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["count", "gossip"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Count { .. } => "count",
            Action::Gossip { .. } => "gossip",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        let instance = match action {
            Action::Count { node } => *node,
            Action::Gossip { from, to } => from * NODES + to,
        };
        instance as u64
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Count { node } => format!("count at {node}"),
            Action::Gossip { from, to } => format!("gossip {from}->{to}"),
        }
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        let fair = Fairness {
            weak: &["gossip"],
            strong: &[],
        };
        vec![
            Claim::always("nobody_knows_better", |_, state: &State| {
                let knows = |vector: &[u8; NODES]| (0..NODES).all(|of| vector[of] <= state[of][of]);
                state.iter().all(knows)
            }),
            Claim::sometimes("apart", |_, state| !is_agreed(state)),
            Claim::leads_to("agreement", |_, _| true, |_, state| is_agreed(state), fair),
        ]
    }
}

fn is_agreed(state: &State) -> bool {
    state.iter().all(|vector| *vector == state[0])
}
