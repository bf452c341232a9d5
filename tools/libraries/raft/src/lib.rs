//! Three voters of `raft`, whose messages the program controls.

use protobuf::Message as _;
use raft::ReadState;
use raft::prelude::{ConfChange, Config, EntryType, Message, RawNode};
use raft::storage::MemStorage;

/// The ids of the nodes, by the part that they play in every finding.
pub const OLD_LEADER: u64 = 1;
pub const NEW_LEADER: u64 = 2;
pub const FOLLOWER: u64 = 3;

pub struct Cluster {
    nodes: [RawNode<MemStorage>; 3],
    /// The reads that any node has served.
    reads: Vec<ReadState>,
}

impl Cluster {
    /// Starts the nodes with the `config` of each id. Elects the old leader, and lets all commit its first entry.
    pub fn new(config: impl Fn(u64) -> Config) -> Self {
        let ids = [OLD_LEADER, NEW_LEADER, FOLLOWER];
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let nodes = ids.map(|id| {
            let learners = [];
            let storage = MemStorage::new_with_conf_state((ids, learners));
            RawNode::new(&config(id), storage, &logger).unwrap()
        });
        let mut cluster = Cluster {
            nodes,
            reads: Vec::new(),
        };
        cluster.node(OLD_LEADER).campaign().unwrap();
        cluster.deliver(|_| true);
        cluster
    }

    pub fn node(&mut self, id: u64) -> &mut RawNode<MemStorage> {
        &mut self.nodes[id as usize - 1]
    }

    /// Proposes an entry at a node.
    pub fn propose(&mut self, id: u64, data: &str) {
        let context = Vec::new();
        self.node(id).propose(context, data.into()).unwrap();
    }

    /// Delivers the selected messages until no node has anything to do, and returns the others.
    pub fn deliver(&mut self, is_selected: impl Fn(&Message) -> bool) -> Vec<Message> {
        let mut withheld = Vec::new();
        while let Some(node) = self.nodes.iter_mut().find(|node| node.has_ready()) {
            for message in handle_ready(node, &mut self.reads) {
                if is_selected(&message) {
                    self.node(message.to).step(message).unwrap();
                } else {
                    withheld.push(message);
                }
            }
        }
        withheld
    }

    /// Returns the messages that the nodes have to send, and delivers none.
    pub fn withhold(&mut self) -> Vec<Message> {
        self.deliver(|_| false)
    }

    /// Delivers all messages, except that those from and to the old leader are lost.
    pub fn deliver_without_old_leader(&mut self) {
        self.deliver(|message| message.from != OLD_LEADER && message.to != OLD_LEADER);
    }

    /// Gives a node those of the messages that are for it, without handling its `Ready` in between.
    pub fn receive(&mut self, id: u64, messages: Vec<Message>) {
        for message in messages {
            if message.to == id {
                self.node(id).step(message).unwrap();
            }
        }
    }

    /// Elects the new leader while the old one is isolated.
    pub fn elect_new_leader(&mut self) {
        self.node(NEW_LEADER).campaign().unwrap();
        self.deliver_without_old_leader();
    }

    /// Commits a write at the new leader. Then begins a read at the isolated old leader, which gets only the `late`
    /// messages. Returns whether that read is served at an index before the write.
    pub fn serves_stale_read(mut self, late: Vec<Message>) -> bool {
        const READ: &[u8] = b"after the write";
        self.propose(NEW_LEADER, "write");
        self.deliver_without_old_leader();
        let log = &self.node(NEW_LEADER).raft.raft_log;
        let write_index = log.last_index();
        assert_eq!(log.committed, write_index);

        self.node(OLD_LEADER).read_index(READ.into());
        self.receive(OLD_LEADER, late);
        self.deliver_without_old_leader();
        let served = self.reads.iter().find(|read| read.request_ctx == READ);
        served.is_some_and(|read| read.index < write_index)
    }
}

/// Does the application's part of a step: stores the new entries, notes the served `reads`, and applies the committed
/// changes of membership. Returns the messages to send.
fn handle_ready(node: &mut RawNode<MemStorage>, reads: &mut Vec<ReadState>) -> Vec<Message> {
    let mut ready = node.ready();
    node.store().wl().append(ready.entries()).unwrap();
    reads.extend(ready.take_read_states());
    let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
    let mut committed = ready.take_committed_entries();

    // Storing the entries may commit more of them, and cause further messages.
    let mut further = node.advance_append(ready);
    messages.extend(further.take_messages());
    committed.extend(further.take_committed_entries());

    for entry in committed {
        if entry.entry_type == EntryType::EntryConfChange {
            let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
            let state = node.apply_conf_change(&change).unwrap();
            node.store().wl().set_conf_state(state);
        }
    }
    node.advance_apply();
    node.store().wl().set_hardstate(node.raft.hard_state());
    messages
}
