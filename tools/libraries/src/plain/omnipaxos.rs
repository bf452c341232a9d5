//! A decided write that a follower of omnipaxos loses. The server 3 leads, and the server 1 falls behind.

use std::collections::BTreeMap;

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

use super::Observation;

#[derive(Clone, Debug)]
struct Put<const SNAPSHOTS: bool>(char, u8);

/// The snapshot of a key-value store, as in the library's documentation.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Store(BTreeMap<char, u8>);

impl<const SNAPSHOTS: bool> Entry for Put<SNAPSHOTS> {
    type Snapshot = Store;
}

impl<const SNAPSHOTS: bool> Snapshot<Put<SNAPSHOTS>> for Store {
    fn create(entries: &[Put<SNAPSHOTS>]) -> Self {
        Store(entries.iter().map(|put| (put.0, put.1)).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        SNAPSHOTS
    }
}

type Server<const SNAPSHOTS: bool> = OmniPaxos<Put<SNAPSHOTS>, MemoryStorage<Put<SNAPSHOTS>>>;

fn server<const SNAPSHOTS: bool>(pid: u64) -> Server<SNAPSHOTS> {
    let cluster = ClusterConfig {
        configuration_id: 1,
        nodes: vec![1, 2, 3],
        flexible_quorum: None,
    };
    let config = ServerConfig {
        pid,
        ..ServerConfig::default()
    };
    cluster
        .build_for_server(config, MemoryStorage::default())
        .unwrap()
}

/// Delivers messages in order until there are none, and drops those from and to a disconnected server.
fn deliver<const SNAPSHOTS: bool>(servers: &mut [Server<SNAPSHOTS>], disconnected: Option<u64>) {
    loop {
        let mut messages = Vec::new();
        for server in servers.iter_mut() {
            server.take_outgoing_messages(&mut messages);
        }
        if messages.is_empty() {
            return;
        }
        for message in messages {
            let ends = [message.get_sender(), message.get_receiver()];
            if disconnected.is_none_or(|pid| !ends.contains(&pid)) {
                servers[ends[1] as usize - 1].handle_incoming(message);
            }
        }
    }
}

fn read<const SNAPSHOTS: bool>(server: &Server<SNAPSHOTS>) -> BTreeMap<char, u8> {
    let mut store = BTreeMap::new();
    for entry in server.read_decided_suffix(0).unwrap() {
        match entry {
            LogEntry::Decided(Put(key, value)) => _ = store.insert(key, value),
            LogEntry::Snapshotted(entry) => store = entry.snapshot.0,
            other => panic!("the decided log has {other:?}"),
        }
    }
    store
}

/// Decides one write with all servers, and another while a follower is disconnected. The follower then reconnects.
pub fn reconnected_follower<const SNAPSHOTS: bool>() -> Observation {
    let mut servers = [1, 2, 3].map(server::<SNAPSHOTS>);
    while servers[0].get_current_leader() != Some((3, true)) {
        deliver(&mut servers, None);
        servers.iter_mut().for_each(OmniPaxos::tick);
    }
    servers[2].append(Put('x', 1)).unwrap();
    deliver(&mut servers, None);
    servers[2].append(Put('y', 2)).unwrap();
    deliver(&mut servers, Some(1));
    servers[0].reconnected(3);
    servers[2].reconnected(1);
    deliver(&mut servers, None);
    let [follower, _, leader] = servers
        .each_ref()
        .map(|server| (server.get_decided_idx(), read(server)));
    Observation {
        text: format!(
            "the leader has decided {} entries and reads `{:?}`; the follower has decided {} and reads `{:?}`",
            leader.0, leader.1, follower.0, follower.1
        ),
        is_violation: follower.0 == leader.0 && follower.1 != leader.1,
    }
}
