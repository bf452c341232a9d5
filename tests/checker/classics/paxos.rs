//! Single-decree Paxos as a register: three servers decide on one write, and each client writes once and then reads
//! once. Histories must be linearizable.
//!
//! It is a stateright actor system as users write them: states hold maps, sets and shared heap data, and are not tuned
//! for a fast search.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use stateright::Expectation::{Always, Sometimes};
use stateright::actor::register::{RegisterActor, RegisterMsg};
use stateright::actor::{Actor, ActorModel, ActorModelState, Id, Network, Out, majority};
use stateright::semantics::LinearizabilityTester;
use stateright::semantics::register::Register;

const SERVERS: usize = 3;

/// The register's initial value.
const NOTHING: char = '?';

/// Rounds are ordered by number, then by the server that leads them.
type Ballot = (u32, Id);

/// A write: its value, and the request that it answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Write {
    client: Id,
    request: u64,
    value: char,
}

/// A write that a server accepted, with its round.
type Vote = (Ballot, Write);

/// A message between servers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Internal {
    Prepare(Ballot),
    Promise(Ballot, Option<Vote>),
    Accept(Vote),
    Accepted(Ballot),
    Decided(Vote),
}

type Message = RegisterMsg<u64, char, Internal>;

/// A server's state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Knowledge {
    /// The latest round that the server has joined.
    ballot: Ballot,
    vote: Option<Vote>,
    is_decided: bool,
    /// The write that the server proposes as the leader of a round.
    proposal: Option<Write>,
    promises: BTreeMap<Id, Option<Vote>>,
    accepted_by: BTreeSet<Id>,
}

/// A proposer, acceptor and learner in one.
#[derive(Clone, Debug)]
pub struct Server;

impl Server {
    fn others(own: Id) -> Vec<Id> {
        let all = (0..SERVERS).map(Id::from);
        all.filter(|server| *server != own).collect()
    }
}

impl Actor for Server {
    type Msg = Message;
    type Timer = ();
    type State = Knowledge;
    type Storage = ();
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<()>, _: &mut Out<Self>) -> Knowledge {
        Knowledge {
            ballot: (0, Id::from(0)),
            vote: None,
            is_decided: false,
            proposal: None,
            promises: BTreeMap::new(),
            accepted_by: BTreeSet::new(),
        }
    }

    fn on_msg(
        &self,
        own: Id,
        state: &mut Cow<'_, Knowledge>,
        from: Id,
        message: Message,
        out: &mut Out<Self>,
    ) {
        if state.is_decided {
            // Only after the decision can a server answer a read locally.
            if let (RegisterMsg::Get(request), Some((_, write))) = (message, &state.vote) {
                out.send(from, RegisterMsg::GetOk(request, write.value));
            }
            return;
        }
        let tell_others = |message, out: &mut Out<Self>| {
            out.broadcast(&Server::others(own), &RegisterMsg::Internal(message));
        };
        match message {
            RegisterMsg::Put(request, value) if state.proposal.is_none() => {
                let state = state.to_mut();
                state.proposal = Some(Write {
                    client: from,
                    request,
                    value,
                });
                state.ballot = (state.ballot.0 + 1, own);
                state.promises = BTreeMap::from([(own, state.vote.clone())]);
                state.accepted_by.clear();
                tell_others(Internal::Prepare(state.ballot), out);
            }
            RegisterMsg::Internal(Internal::Prepare(ballot)) if ballot > state.ballot => {
                state.to_mut().ballot = ballot;
                let promise = Internal::Promise(ballot, state.vote.clone());
                out.send(from, RegisterMsg::Internal(promise));
            }
            RegisterMsg::Internal(Internal::Promise(ballot, vote)) if ballot == state.ballot => {
                let state = state.to_mut();
                state.promises.insert(from, vote);
                if state.promises.len() != majority(SERVERS) {
                    return;
                }
                // A write that may have been decided in an earlier round must be proposed again.
                if let Some((_, write)) = state.promises.values().flatten().max() {
                    state.proposal = Some(write.clone());
                }
                if let Some(write) = state.proposal.clone() {
                    let vote = (ballot, write);
                    state.vote = Some(vote.clone());
                    state.accepted_by.insert(own);
                    tell_others(Internal::Accept(vote), out);
                }
            }
            RegisterMsg::Internal(Internal::Accept(vote)) if vote.0 >= state.ballot => {
                let state = state.to_mut();
                state.ballot = vote.0;
                state.vote = Some(vote);
                let accepted = Internal::Accepted(state.ballot);
                out.send(from, RegisterMsg::Internal(accepted));
            }
            RegisterMsg::Internal(Internal::Accepted(ballot)) if ballot == state.ballot => {
                let state = state.to_mut();
                state.accepted_by.insert(from);
                if state.accepted_by.len() != majority(SERVERS) {
                    return;
                }
                if let Some(write) = state.proposal.clone() {
                    state.is_decided = true;
                    out.send(write.client, RegisterMsg::PutOk(write.request));
                    tell_others(Internal::Decided((ballot, write)), out);
                }
            }
            RegisterMsg::Internal(Internal::Decided(vote)) => {
                let state = state.to_mut();
                state.ballot = vote.0;
                state.vote = Some(vote);
                state.is_decided = true;
            }
            _ => {}
        }
    }
}

/// The calls and returns of all clients.
pub type History = LinearizabilityTester<Id, Register<char>>;

/// The servers, followed by the clients.
pub type System = ActorModel<RegisterActor<Server>, (), History>;

/// Adds the properties to a [`system`].
pub fn with_properties(system: System) -> System {
    system
        .property(Always, "linearizable", |_, state| {
            is_linearizable(&state.history)
        })
        .property(Sometimes, "value_is_read", is_value_read)
}

/// Returns the system without properties.
pub fn system(clients: usize) -> System {
    let client = RegisterActor::Client {
        put_count: 1,
        server_count: SERVERS,
    };
    System::new((), History::new(Register(NOTHING)))
        .actors(vec![RegisterActor::Server(Server); SERVERS])
        .actors(vec![client; clients])
        .init_network(Network::new_unordered_nonduplicating([]))
        .record_msg_out(RegisterMsg::record_invocations)
        .record_msg_in(RegisterMsg::record_returns)
}

/// Returns whether some sequential order of the calls explains their results.
pub fn is_linearizable(history: &History) -> bool {
    history.serialized_history().is_some()
}

/// Returns whether a written value is on its way to a reader.
pub fn is_value_read(_: &System, state: &ActorModelState<RegisterActor<Server>, History>) -> bool {
    let mut deliverable = state.network.iter_deliverable();
    deliverable
        .any(|envelope| matches!(envelope.msg, RegisterMsg::GetOk(_, value) if *value != NOTHING))
}
