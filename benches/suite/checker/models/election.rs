//! Leader election by terms and majority votes, with timers, on the duplicating network.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use concord::Check;
use stateright::Expectation::{Always, Sometimes};
use stateright::actor::{Actor, ActorModel, Id, Out, majority, model_peers, model_timeout};

type Term = u32;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Message {
    RequestVote(Term),
    Vote(Term),
    Heartbeat(Term),
}

/// Every node has exactly one timer set. Stateright hashes timer sets without their lengths, so it would confuse
/// states that differ only in which node has a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Timer {
    Election,
    Heartbeat,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Role {
    Follower { leader: Option<Id> },
    Candidate { votes: BTreeSet<Id> },
    Leader,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct NodeState {
    term: Term,
    role: Role,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    peers: Vec<Id>,
    /// The node starts no election beyond this term.
    max_term: Term,
}

impl Node {
    fn follow(state: &mut NodeState, term: Term, leader: Option<Id>, out: &mut Out<Self>) {
        state.term = term;
        state.role = Role::Follower { leader };
        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election, model_timeout());
    }
}

impl Actor for Node {
    type Msg = Message;
    type State = NodeState;
    type Timer = Timer;
    type Storage = ();
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> NodeState {
        out.set_timer(Timer::Election, model_timeout());
        NodeState {
            term: 0,
            role: Role::Follower { leader: None },
        }
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<'_, NodeState>,
        from: Id,
        message: Message,
        out: &mut Out<Self>,
    ) {
        match (message, &state.role) {
            // A node votes only as it enters a term, so it votes at most once in each.
            (Message::RequestVote(term), _) if term > state.term => {
                Node::follow(state.to_mut(), term, None, out);
                out.send(from, Message::Vote(term));
            }
            (Message::Vote(term), Role::Candidate { votes })
                if term == state.term && !votes.contains(&from) =>
            {
                let mut votes = votes.clone();
                votes.insert(from);
                state.to_mut().role = if votes.len() >= majority(self.peers.len() + 1) {
                    out.cancel_timer(Timer::Election);
                    out.set_timer(Timer::Heartbeat, model_timeout());
                    Role::Leader
                } else {
                    Role::Candidate { votes }
                };
            }
            (Message::Heartbeat(term), Role::Follower { leader: Some(_) })
                if term == state.term => {}
            (Message::Heartbeat(term), _) if term >= state.term => {
                Node::follow(state.to_mut(), term, Some(from), out);
            }
            _ => {}
        }
    }

    fn on_timeout(
        &self,
        id: Id,
        state: &mut Cow<'_, NodeState>,
        timer: &Timer,
        out: &mut Out<Self>,
    ) {
        out.set_timer(timer.clone(), model_timeout());
        match timer {
            Timer::Election if state.term < self.max_term => {
                let state = state.to_mut();
                state.term += 1;
                state.role = Role::Candidate {
                    votes: BTreeSet::from([id]),
                };
                out.broadcast(&self.peers, &Message::RequestVote(state.term));
            }
            Timer::Election => {}
            Timer::Heartbeat => out.broadcast(&self.peers, &Message::Heartbeat(state.term)),
        }
    }
}

pub(crate) type System = ActorModel<Node>;

/// Returns the system without properties.
pub(crate) fn system(nodes: usize, max_term: Term) -> System {
    System::new((), ()).actors((0..nodes).map(|index| Node {
        peers: model_peers(index, nodes),
        max_term,
    }))
}

/// Adds the properties as ordinary ones.
pub(crate) fn with_properties(system: System) -> System {
    system
        .property(Always, "one_leader_per_term", |_, state| {
            has_one_leader_per_term(&state.actor_states)
        })
        .property(Sometimes, "leader_is_known", |_, state| {
            is_leader_known(&state.actor_states)
        })
}

/// Adds the properties with declared reads.
pub(crate) fn with_declared_reads(system: System) -> Check<System> {
    Check::new(system)
        .actors_property(Always, "one_leader_per_term", |_, nodes| {
            has_one_leader_per_term(nodes)
        })
        .actors_property(Sometimes, "leader_is_known", |_, nodes| {
            is_leader_known(nodes)
        })
}

fn has_one_leader_per_term(nodes: &[Arc<NodeState>]) -> bool {
    let mut terms = BTreeSet::new();
    let mut leaders = nodes.iter().filter(|node| node.role == Role::Leader);
    leaders.all(|leader| terms.insert(leader.term))
}

fn is_leader_known(nodes: &[Arc<NodeState>]) -> bool {
    let mut roles = nodes.iter().map(|node| &node.role);
    roles.all(|role| matches!(role, Role::Leader | Role::Follower { leader: Some(_) }))
}
