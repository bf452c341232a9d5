//! Findings in raft. Node 0 is the old leader, and node 1 the new one.

use protobuf::Message as _;
use raft::prelude::{ConfChange, ConfChangeType, Config, EntryType, Message, MessageType, RawNode};
use raft::storage::MemStorage;
use raft::{ReadOnlyOption, ReadState};

use super::Observation;

const LAST_READ: &[u8] = b"after the write";

pub fn raw_node(config: &Config, storage: MemStorage) -> RawNode<MemStorage> {
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    RawNode::new(config, storage, &logger).unwrap()
}

/// Voters with the ids 1, 2 and so on.
pub struct Cluster {
    pub nodes: Vec<RawNode<MemStorage>>,
    reads: Vec<ReadState>,
}

impl Cluster {
    pub fn new(configs: impl ExactSizeIterator<Item = Config>) -> Self {
        let voters = 1..=configs.len() as u64;
        let storage = || MemStorage::new_with_conf_state((voters.clone(), []));
        Cluster {
            nodes: configs.map(|config| raw_node(&config, storage())).collect(),
            reads: Vec::new(),
        }
    }

    /// Elects node 0, and lets all nodes commit its first entry.
    pub fn elect_first(&mut self) {
        self.nodes[0].campaign().unwrap();
        self.deliver(|_| true);
    }

    /// Delivers the selected messages until there are none, and returns the others.
    fn deliver(&mut self, is_selected: impl Fn(&Message) -> bool) -> Vec<Message> {
        let mut withheld = Vec::new();
        while let Some(node) = self.nodes.iter_mut().find(|node| node.has_ready()) {
            let mut ready = node.ready();
            node.store().wl().append(ready.entries()).unwrap();
            self.reads.extend(ready.take_read_states());
            let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
            let mut committed = ready.take_committed_entries();
            let mut light = node.advance_append(ready);
            messages.extend(light.take_messages());
            committed.extend(light.take_committed_entries());
            for entry in committed {
                if entry.entry_type == EntryType::EntryConfChange {
                    let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
                    let state = node.apply_conf_change(&change).unwrap();
                    node.store().wl().set_conf_state(state);
                }
            }
            node.advance_apply();
            node.store().wl().set_hardstate(node.raft.hard_state());
            for message in messages {
                if is_selected(&message) {
                    self.nodes[message.to as usize - 1].step(message).unwrap();
                } else {
                    withheld.push(message);
                }
            }
        }
        withheld
    }

    /// Gives a node those of the messages that are for it.
    fn step(&mut self, node: usize, messages: Vec<Message>) {
        for message in messages {
            if message.to as usize == node + 1 {
                self.nodes[node].step(message).unwrap();
            }
        }
    }

    fn deliver_without_first(&mut self) {
        self.deliver(|message| message.from != 1 && message.to != 1);
    }

    /// Commits a write at node 1, and then begins a read at node 0, which gets the `late` messages.
    fn write_and_read(mut self, late: Vec<Message>) -> Observation {
        self.nodes[1].propose(Vec::new(), b"write".into()).unwrap();
        self.deliver_without_first();
        let log = &self.nodes[1].raft.raft_log;
        let write = log.last_index();
        assert_eq!(log.committed, write);
        self.nodes[0].read_index(LAST_READ.into());
        for message in late {
            self.nodes[0].step(message).unwrap();
        }
        self.deliver_without_first();
        let read = self.reads.iter().find(|read| read.request_ctx == LAST_READ);
        let outcome = read.map_or("is not served".to_owned(), |read| {
            format!("gets the index {}", read.index)
        });
        Observation {
            text: format!("a write commits at the index {write}, and a later read {outcome}"),
            is_violation: read.is_some_and(|read| read.index < write),
        }
    }
}

/// Isolates the leader, and ticks all nodes in lockstep until another one leads. The timeouts are the defaults.
pub fn isolated_leader(read_only_option: ReadOnlyOption) -> Observation {
    let mut cluster = Cluster::new((0..3).map(|node: usize| {
        let mut config = Config::new(node as u64 + 1);
        config.read_only_option = read_only_option;
        config.check_quorum = true;
        // Each node has one timeout from the default range.
        config.min_election_tick = config.election_tick + 2 * node;
        config.max_election_tick = config.min_election_tick + 1;
        config
    }));
    cluster.elect_first();
    while cluster.nodes[1].raft.leader_id != 2 {
        for node in &mut cluster.nodes {
            node.tick();
        }
        cluster.deliver_without_first();
    }
    cluster.write_and_read(Vec::new())
}

/// Delays a response to the heartbeat of a follower's read, and optionally a duplicate of its request, past an election.
pub fn late_response(duplicates_request: bool) -> Observation {
    let mut cluster = Cluster::new((1..4).map(|id: u32| Config::new(id.into())));
    cluster.elect_first();
    cluster.nodes[2].read_index(b"before the election".into());
    let request = cluster.deliver(|_| false).remove(0);
    let mut late = Vec::from_iter(duplicates_request.then(|| request.clone()));
    cluster.nodes[0].step(request).unwrap();
    late.extend(cluster.deliver(|message| {
        message.from != 3 || message.msg_type != MessageType::MsgHeartbeatResponse
    }));
    cluster.nodes[1].campaign().unwrap();
    cluster.deliver_without_first();
    cluster.write_and_read(late)
}

/// Turns these voters into learners, one at a time. Node 1 is then elected, while node 0 is isolated.
pub fn demoted_leader(learners: &[u64]) -> Observation {
    let mut cluster = Cluster::new((1..4).map(|id: u32| Config::new(id.into())));
    cluster.elect_first();
    for id in learners {
        let change = ConfChange {
            change_type: ConfChangeType::AddLearnerNode,
            node_id: *id,
            ..ConfChange::default()
        };
        cluster.nodes[0]
            .propose_conf_change(Vec::new(), change)
            .unwrap();
        cluster.deliver(|_| true);
    }
    cluster.nodes[1].campaign().unwrap();
    cluster.deliver_without_first();
    cluster.write_and_read(Vec::new())
}

/// Lets an append overtake another, so that the leader handles a heartbeat's response and a rejection before one `ready`.
pub fn overtaken_append(batch_append: bool) -> Observation {
    let config = |id: u32| Config {
        batch_append,
        ..Config::new(id.into())
    };
    let mut cluster = Cluster::new((1..4).map(config));
    cluster.elect_first();
    cluster.nodes[0]
        .propose(Vec::new(), b"first".into())
        .unwrap();
    let late = cluster.deliver(|_| false);
    cluster.nodes[0].ping();
    let rejection = cluster.deliver(|message| message.to != 3 && !message.reject);
    cluster.nodes[0].ping();
    let response = cluster.deliver(|message| message.to == 2);
    cluster.step(1, late);
    cluster.step(0, [response, rejection].concat());
    cluster.nodes[0]
        .propose(Vec::new(), b"second".into())
        .unwrap();
    for node in [1, 0] {
        let messages = cluster.deliver(|_| false);
        cluster.step(node, messages);
    }
    cluster.nodes[1].campaign().unwrap();
    cluster.deliver_without_first();
    let [old, new] = [0, 1].map(|node| {
        let log = &cluster.nodes[node].raft.raft_log;
        Vec::from_iter((1..=log.committed).map(|index| log.term(index).unwrap()))
    });
    Observation {
        text: format!(
            "the committed entries have the terms {old:?} at the old leader, and {new:?} at the new one"
        ),
        is_violation: !old.starts_with(&new) && !new.starts_with(&old),
    }
}
