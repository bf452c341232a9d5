//! A server that catches up by a snapshot loses decided entries.
//!
//! It receives a snapshot of the entries after its decided index, and merges it into a snapshot of its own log.
//! `sync_log` raises the decided index first, and so asks the storage for entries that the server does not have.
//! `MemoryStorage` then returns none at all. One disconnection suffices, and the program never calls `snapshot`.

use std::collections::BTreeMap;

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

/// The ids of two of the three servers. The highest id wins the election.
const FOLLOWER: u64 = 1;
const LEADER: u64 = 3;

/// Sets a key to a value.
#[derive(Clone, Debug)]
struct Put(char, u8);

/// The snapshot of a key-value store, as in the library's documentation.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Store(BTreeMap<char, u8>);

impl Entry for Put {
    type Snapshot = Store;
}

impl Snapshot<Put> for Store {
    fn create(entries: &[Put]) -> Self {
        Store(entries.iter().map(|put| (put.0, put.1)).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    // Without snapshots, the follower catches up correctly.
    fn use_snapshots() -> bool {
        true
    }
}

type Server = OmniPaxos<Put, MemoryStorage<Put>>;

struct Cluster([Server; 3]);

impl Cluster {
    fn new() -> Self {
        let ids = [1, 2, 3];
        Cluster(ids.map(|pid| {
            let cluster = ClusterConfig {
                configuration_id: 1,
                nodes: ids.into(),
                flexible_quorum: None,
            };
            let config = ServerConfig {
                pid,
                ..ServerConfig::default()
            };
            let storage = MemoryStorage::default();
            cluster.build_for_server(config, storage).unwrap()
        }))
    }

    fn server(&mut self, id: u64) -> &mut Server {
        &mut self.0[id as usize - 1]
    }

    /// Delivers messages in order until there are none, and drops those from and to the `disconnected` server.
    fn deliver(&mut self, disconnected: Option<u64>) {
        loop {
            let mut messages = Vec::new();
            for server in &mut self.0 {
                server.take_outgoing_messages(&mut messages);
            }
            if messages.is_empty() {
                return;
            }
            for message in messages {
                let from = message.get_sender();
                let to = message.get_receiver();
                if disconnected.is_none_or(|id| id != from && id != to) {
                    self.server(to).handle_incoming(message);
                }
            }
        }
    }

    /// Returns the keys and values that result from a server's decided log.
    fn read(&mut self, id: u64) -> Vec<(char, u8)> {
        let mut store = BTreeMap::new();
        for entry in self.server(id).read_decided_suffix(0).unwrap() {
            match entry {
                LogEntry::Decided(Put(key, value)) => _ = store.insert(key, value),
                LogEntry::Snapshotted(entry) => store = entry.snapshot.0,
                other => panic!("the decided log has {other:?}"),
            }
        }
        store.into_iter().collect()
    }
}

fn main() {
    let mut cluster = Cluster::new();
    // The flag is true once the follower is in the accept phase, that is, synchronized with its leader.
    while cluster.server(FOLLOWER).get_current_leader() != Some((LEADER, true)) {
        cluster.deliver(None);
        cluster.0.iter_mut().for_each(Server::tick);
    }
    cluster.server(LEADER).append(Put('x', 1)).unwrap();
    cluster.deliver(None);
    cluster.server(LEADER).append(Put('y', 2)).unwrap();
    cluster.deliver(Some(FOLLOWER));
    // The documentation asks for this call at both ends.
    cluster.server(FOLLOWER).reconnected(LEADER);
    cluster.server(LEADER).reconnected(FOLLOWER);
    cluster.deliver(None);

    assert_eq!(cluster.server(LEADER).get_decided_idx(), 2);
    assert_eq!(cluster.server(FOLLOWER).get_decided_idx(), 2);
    assert_eq!(cluster.read(LEADER), [('x', 1), ('y', 2)]);
    // This read is wrong: it should equal the leader's.
    assert_eq!(cluster.read(FOLLOWER), [('y', 2)]);
    println!("reproduced: a follower has decided both writes, and has lost the first");
}
