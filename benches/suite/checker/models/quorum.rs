//! A quorum register after Attiya, Bar-Noy and Dolev, on an unordered network.
//!
//! The server that a client calls collects the versions of a majority, then stores the newest one, or a newer one for
//! a write, on a majority. Client histories must be linearizable.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use concord::Check;
use stateright::Expectation::{Always, Sometimes};
use stateright::actor::register::{RegisterActor, RegisterActorState, RegisterMsg};
use stateright::actor::{Actor, ActorModel, Id, Network, Out, majority};
use stateright::semantics::LinearizabilityTester;
use stateright::semantics::register::Register;

/// A version of the register, ordered by counter and then by writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Version {
    counter: u32,
    writer: Id,
    value: char,
}

/// A message between servers. The number is the client's request id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Internal {
    Collect(u64),
    Collected(u64, Version),
    Store(u64, Version),
    Stored(u64),
}

type Message = RegisterMsg<u64, char, Internal>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Collecting(BTreeMap<Id, Version>),
    Storing(Version, BTreeSet<Id>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Operation {
    client: Id,
    request: u64,
    /// The value to write, or `None` for a read.
    write: Option<char>,
    phase: Phase,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServerState {
    version: Version,
    /// A server coordinates one operation at a time. Other calls wait in the network.
    operation: Option<Operation>,
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    /// The servers that form a majority with this one. No server fails, so it contacts no others.
    peers: Vec<Id>,
}

const INITIAL_VALUE: char = '?';

impl Server {
    /// Ends the current phase if a majority has answered.
    fn advance(&self, id: Id, state: &mut ServerState, out: &mut Out<Self>) {
        let quorum = self.peers.len() + 1;
        let Some(operation) = &mut state.operation else {
            return;
        };
        match &operation.phase {
            Phase::Collecting(versions) if versions.len() >= quorum => {
                let newest = versions.values().copied().fold(state.version, Ord::max);
                state.version = operation.write.map_or(newest, |value| Version {
                    counter: newest.counter + 1,
                    writer: id,
                    value,
                });
                operation.phase = Phase::Storing(state.version, BTreeSet::from([id]));
                let store = Internal::Store(operation.request, state.version);
                out.broadcast(&self.peers, &Message::Internal(store));
            }
            Phase::Storing(version, servers) if servers.len() >= quorum => {
                let reply = match operation.write {
                    Some(_) => Message::PutOk(operation.request),
                    None => Message::GetOk(operation.request, version.value),
                };
                out.send(operation.client, reply);
                state.operation = None;
            }
            _ => {}
        }
    }
}

impl Actor for Server {
    type Msg = Message;
    type State = ServerState;
    type Timer = ();
    type Storage = ();
    type Random = ();

    fn on_start(&self, _: Id, _: &Option<()>, _: &mut Out<Self>) -> ServerState {
        ServerState {
            version: Version {
                counter: 0,
                writer: Id::from(0),
                value: INITIAL_VALUE,
            },
            operation: None,
        }
    }

    fn on_msg(
        &self,
        id: Id,
        state: &mut Cow<'_, ServerState>,
        from: Id,
        message: Message,
        out: &mut Out<Self>,
    ) {
        let current = state.operation.as_ref().map(|operation| operation.request);
        match message {
            Message::Put(request, _) | Message::Get(request) if current.is_none() => {
                let state = state.to_mut();
                state.operation = Some(Operation {
                    client: from,
                    request,
                    write: match message {
                        Message::Put(_, value) => Some(value),
                        _ => None,
                    },
                    phase: Phase::Collecting(BTreeMap::from([(id, state.version)])),
                });
                out.broadcast(&self.peers, &Message::Internal(Internal::Collect(request)));
            }
            Message::Internal(Internal::Collect(request)) => {
                let collected = Internal::Collected(request, state.version);
                out.send(from, Message::Internal(collected));
            }
            Message::Internal(Internal::Store(request, version)) => {
                if version > state.version {
                    state.to_mut().version = version;
                }
                out.send(from, Message::Internal(Internal::Stored(request)));
            }
            Message::Internal(
                answer @ (Internal::Collected(request, _) | Internal::Stored(request)),
            ) if current == Some(request) => {
                let state = state.to_mut();
                let phase = state.operation.as_mut().map(|current| &mut current.phase);
                match (phase, answer) {
                    (Some(Phase::Collecting(versions)), Internal::Collected(_, version)) => {
                        versions.insert(from, version);
                    }
                    (Some(Phase::Storing(_, servers)), Internal::Stored(_)) => {
                        servers.insert(from);
                    }
                    _ => {}
                }
                self.advance(id, state, out);
            }
            _ => {}
        }
    }
}

type History = LinearizabilityTester<Id, Register<char>>;
pub(crate) type System = ActorModel<RegisterActor<Server>, (), History>;

/// Returns the system without properties. Each client writes `writes` times, then reads.
pub(crate) fn system(servers: usize, clients: usize, writes: usize) -> System {
    let server = |index| Server {
        peers: Id::vec_from((1..majority(servers)).map(|next| (index + next) % servers)),
    };
    let client = RegisterActor::Client {
        put_count: writes,
        server_count: servers,
    };
    System::new((), History::new(Register(INITIAL_VALUE)))
        .actors((0..servers).map(server).map(RegisterActor::Server))
        .actors(vec![client; clients])
        .init_network(Network::new_unordered_nonduplicating([]))
        .record_msg_out(Message::record_invocations)
        .record_msg_in(Message::record_returns)
}

/// Adds the properties as ordinary ones.
pub(crate) fn with_properties(system: System) -> System {
    system
        .property(Always, "linearizable", |_, state| {
            is_linearizable(&state.history)
        })
        .property(Sometimes, "overwritten", |_, state| {
            is_overwritten(&state.actor_states)
        })
}

/// Adds the properties with declared reads.
pub(crate) fn with_declared_reads(system: System) -> Check<System> {
    Check::new(system)
        .history_property(Always, "linearizable", |_, history| {
            is_linearizable(history)
        })
        .actors_property(Sometimes, "overwritten", |_, actors| is_overwritten(actors))
}

fn is_linearizable(history: &History) -> bool {
    history.serialized_history().is_some()
}

fn is_overwritten(actors: &[Arc<RegisterActorState<ServerState, u64>>]) -> bool {
    actors.iter().any(
        |actor| matches!(&**actor, RegisterActorState::Server(server) if server.version.counter > 1),
    )
}
