//! Primary-backup log replication with crashes and storage, on the ordered network.
//!
//! The primary saves each entry and sends it to the backups, which acknowledge it after a delayed flush. An entry is
//! committed once a majority has saved it. A restarted node asks for the entries or acknowledgements that it lost.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use concord::Check;
use stateright::Expectation::{Always, Sometimes};
use stateright::actor::{
    Actor, ActorModel, Id, Network, Out, majority, model_peers, model_timeout,
};

const PRIMARY: usize = 0;

/// The incarnation of the primary that wrote the entry.
type Entry = u32;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Message {
    /// The entries from this index on.
    Append(usize, Vec<Entry>),
    /// The sender has saved this many entries.
    Saved(usize),
    /// A backup restarted with this many entries.
    Fetch(usize),
    /// The primary restarted and asks for `Saved`.
    Probe,
    /// This many entries are committed.
    Commit(usize),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Timer {
    Write,
    Flush,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Storage {
    incarnation: u32,
    log: Vec<Entry>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct NodeState {
    saved: Storage,
    /// Entries that a backup has received and not flushed.
    buffer: Vec<Entry>,
    /// How many entries each backup has acknowledged to the primary.
    acknowledged: BTreeMap<Id, usize>,
    committed: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    peers: Vec<Id>,
    max_entries: usize,
}

impl Actor for Node {
    type Msg = Message;
    type State = NodeState;
    type Timer = Timer;
    type Storage = Storage;
    type Random = ();

    fn on_start(&self, id: Id, storage: &Option<Storage>, out: &mut Out<Self>) -> NodeState {
        let is_primary = id == Id::from(PRIMARY);
        let mut state = NodeState::default();
        if let Some(storage) = storage {
            state.saved = storage.clone();
            state.saved.incarnation += 1;
            if is_primary {
                out.broadcast(&self.peers, &Message::Probe);
            } else {
                out.send(Id::from(PRIMARY), Message::Fetch(storage.log.len()));
            }
        }
        out.save(state.saved.clone());
        if is_primary && state.saved.log.len() < self.max_entries {
            out.set_timer(Timer::Write, model_timeout());
        }
        state
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut Cow<'_, NodeState>,
        from: Id,
        message: Message,
        out: &mut Out<Self>,
    ) {
        let saved = state.saved.log.len();
        match message {
            Message::Append(index, entries) => {
                // After a restart there can be a gap, which the answer to `Fetch` fills.
                let known = (saved + state.buffer.len()).checked_sub(index);
                if let Some(new @ [_, ..]) = known.and_then(|known| entries.get(known..)) {
                    state.to_mut().buffer.extend(new);
                    out.set_timer(Timer::Flush, model_timeout());
                }
            }
            Message::Saved(length) => {
                let state = state.to_mut();
                state.acknowledged.insert(from, length);
                let backups = state.acknowledged.values().filter(|it| **it >= length);
                let copies = 1 + backups.count();
                if length > state.committed && copies >= majority(self.peers.len() + 1) {
                    state.committed = length;
                    out.broadcast(&self.peers, &Message::Commit(length));
                }
            }
            Message::Fetch(index) if index < saved => {
                let entries = state.saved.log[index..].to_vec();
                out.send(from, Message::Append(index, entries));
            }
            Message::Probe => out.send(from, Message::Saved(saved)),
            Message::Commit(length) if length > state.committed => {
                state.to_mut().committed = length;
            }
            Message::Fetch(_) | Message::Commit(_) => {}
        }
    }

    fn on_timeout(
        &self,
        _: Id,
        state: &mut Cow<'_, NodeState>,
        timer: &Timer,
        out: &mut Out<Self>,
    ) {
        let NodeState { saved, buffer, .. } = state.to_mut();
        match timer {
            Timer::Write => {
                let append = Message::Append(saved.log.len(), vec![saved.incarnation]);
                saved.log.push(saved.incarnation);
                out.broadcast(&self.peers, &append);
                if saved.log.len() < self.max_entries {
                    out.set_timer(Timer::Write, model_timeout());
                }
            }
            Timer::Flush => {
                saved.log.append(buffer);
                out.send(Id::from(PRIMARY), Message::Saved(saved.log.len()));
            }
        }
        out.save(saved.clone());
    }
}

/// The configuration is the maximum number of restarts. The history is the longest commit that was ever announced.
pub(crate) type System = ActorModel<Node, u32, usize>;

/// Returns the system without properties.
pub(crate) fn system(nodes: usize, max_entries: usize, max_restarts: u32) -> System {
    System::new(max_restarts, 0)
        .actors((0..nodes).map(|index| Node {
            peers: model_peers(index, nodes),
            max_entries,
        }))
        .init_network(Network::new_ordered([]))
        .max_crashes(1)
        .record_msg_out(|_, longest, envelope| match envelope.msg {
            Message::Commit(length) if length > longest => Some(*length),
            _ => None,
        })
        // Stateright limits only simultaneous crashes.
        .within_boundary(|max_restarts, state| restarts(&state.actor_states) <= *max_restarts)
}

/// Adds the properties as ordinary ones.
pub(crate) fn with_properties(system: System) -> System {
    system
        .property(Always, "logs_agree", |_, state| {
            logs_agree(&state.actor_states)
        })
        .property(Always, "commits_are_durable", |_, state| {
            is_durable(&state.actor_states, state.history)
        })
        .property(Sometimes, "all_committed", |system, state| {
            is_all_committed(system, state.history)
        })
}

/// Adds the properties with declared reads.
pub(crate) fn with_declared_reads(system: System) -> Check<System> {
    Check::new(system)
        .actors_boundary(|system, nodes, _| restarts(nodes) <= system.cfg)
        .actors_property(Always, "logs_agree", |_, nodes| logs_agree(nodes))
        .actors_and_history_property(Always, "commits_are_durable", |_, nodes, committed| {
            is_durable(nodes, *committed)
        })
        .history_property(Sometimes, "all_committed", |system, committed| {
            is_all_committed(system, *committed)
        })
}

fn restarts(nodes: &[Arc<NodeState>]) -> u32 {
    nodes.iter().map(|node| node.saved.incarnation).sum()
}

fn logs_agree(nodes: &[Arc<NodeState>]) -> bool {
    let primary = &nodes[PRIMARY].saved.log;
    nodes
        .iter()
        .all(|node| primary.starts_with(&node.saved.log))
}

fn is_durable(nodes: &[Arc<NodeState>], committed: usize) -> bool {
    let holders = nodes.iter().filter(|it| it.saved.log.len() >= committed);
    holders.count() >= majority(nodes.len())
}

fn is_all_committed(system: &System, committed: usize) -> bool {
    committed == system.actors[PRIMARY].max_entries
}
