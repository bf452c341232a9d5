//! Safra's termination detection on a ring (EWD 998).

use concord::stateright::Model;

const NODES: usize = 5;

pub(crate) struct Ring;

#[derive(Clone, Copy, Debug, Hash, PartialEq)]
struct Node {
    is_active: bool,
    /// Whether the node has received a message since it last passed the token.
    is_black: bool,
    /// Messages sent minus messages received.
    balance: i32,
    /// The number of messages in flight to the node.
    inbox: u32,
}

#[derive(Clone, Copy, Debug, Hash, PartialEq)]
struct Token {
    at: usize,
    sum: i32,
    is_black: bool,
}

#[derive(Clone, Debug, Hash, PartialEq)]
pub(crate) struct State {
    nodes: [Node; NODES],
    token: Token,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Send {
        node: usize,
        to: usize,
    },
    Receive {
        node: usize,
    },
    Deactivate {
        node: usize,
    },
    /// Node 0 starts a new round; any other node forwards the token.
    Pass {
        node: usize,
    },
    Announce,
}

impl Model for Ring {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let node = Node {
            is_active: true,
            is_black: false,
            balance: 0,
            inbox: 0,
        };
        let token = Token {
            at: 0,
            sum: 0,
            is_black: true,
        };
        vec![State {
            nodes: [node; NODES],
            token,
        }]
    }

    fn actions(&self, State { nodes, token }: &State, actions: &mut Vec<Action>) {
        for (node, own) in nodes.iter().enumerate() {
            if own.is_active {
                actions.extend((0..NODES).map(|to| Action::Send { node, to }));
                actions.push(Action::Deactivate { node });
            }
            actions.extend((own.inbox > 0).then_some(Action::Receive { node }));
        }
        let holder = nodes[token.at];
        let is_conclusive =
            token.at == 0 && !token.is_black && !holder.is_black && token.sum + holder.balance == 0;
        if !holder.is_active || token.at == 0 && !is_conclusive {
            actions.push(if is_conclusive {
                Action::Announce
            } else {
                Action::Pass { node: token.at }
            });
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let State {
            mut nodes,
            mut token,
        } = *state;
        match action {
            Action::Send { node, to } => {
                nodes[node].balance += 1;
                nodes[to].inbox += 1;
            }
            Action::Receive { node } => {
                let Node { balance, inbox, .. } = nodes[node];
                nodes[node] = Node {
                    is_active: true,
                    is_black: true,
                    balance: balance - 1,
                    inbox: inbox - 1,
                };
            }
            Action::Deactivate { node } => nodes[node].is_active = false,
            Action::Pass { node } => {
                let is_black = std::mem::take(&mut nodes[node].is_black) || token.is_black;
                token = match node {
                    0 => Token {
                        at: NODES - 1,
                        sum: 0,
                        is_black: false,
                    },
                    _ => Token {
                        at: node - 1,
                        sum: token.sum + nodes[node].balance,
                        is_black,
                    },
                };
            }
            Action::Announce => {}
        }
        Some(State { nodes, token })
    }
}
