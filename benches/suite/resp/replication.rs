//! Measures the CPU time in which a running node merges the entries of simulated peers.
//!
//! Each message has the entries of one peer for 1,000 scattered keys, and is synced before its reply. The time is that of
//! the whole process until it has exited, so it includes all folds.

use crate::peer::Peer;
use concord::systems::counter::transfer::Version;

use super::baselines::CounterMap;
use super::server::{Server, key};
use super::workload::{BATCH, Operation, SIZES, Timed as _, Workload, keys};
use super::{Load, MIB};

/// The least number of entries that are timed.
const TIMED_ENTRIES: usize = 4_000_000;

/// A peer that writes entries of its own.
struct Writer {
    peer: Peer,
    name: String,
}

impl Writer {
    fn connect(node: &Server, number: usize) -> Self {
        let name = format!("p{number}");
        let peer = Peer::connect(node.listen_address(), &name, number as u64);
        Self {
            peer: peer.expect("the node accepts peers"),
            name,
        }
    }

    /// Sends the entries of a generation that has counted each of the ascending `keys` up to `total`.
    fn send(&mut self, keys: &[String], generation: u64, total: u64) {
        let writer = format!("/{}/{generation:032x}", self.name);
        let version = Version {
            priority: total,
            total,
        };
        let entries = keys
            .iter()
            .map(|key| (["/STATS/incr/", key, &writer].concat(), version));
        self.peer.send(entries).expect("the node merges");
    }
}

#[derive(Clone, Copy)]
struct Case {
    keys: usize,
    peers: usize,
    /// The number of earlier generations of a peer, each of which has counted every key.
    dead: u64,
    cache: &'static str,
}

const USUAL: Case = Case {
    keys: 1_000_000,
    peers: 1,
    dead: 0,
    cache: "256MiB",
};

impl Case {
    /// Returns the node's microseconds for an entry, and the bytes of its peers' versions.
    fn measure(self) -> (f64, u64) {
        let mut scattered = keys(self.keys);
        scattered
            .chunks_mut(BATCH)
            .for_each(<[String]>::sort_unstable);
        let [mut node] = Server::cluster(&["--cache", self.cache]);
        node.count(0..self.keys as u64);
        let connect = |node: &Server| {
            Vec::from_iter((0..self.peers).map(|number| Writer::connect(node, number)))
        };
        let round = |peers: &mut [Writer], generation, total| {
            for keys in scattered.chunks(BATCH) {
                peers
                    .iter_mut()
                    .for_each(|peer| peer.send(keys, generation, total));
            }
        };
        let mut peers = connect(&node);
        (0..self.dead).for_each(|generation| round(&mut peers[..1], generation, 1));
        round(&mut peers, self.dead, 1);
        // After a restart, the node has nothing left to fold, and must find the peers' versions in its store.
        node.terminate();
        node.start_again();
        let mut peers = connect(&node);
        let before = node.usage();
        let rounds = TIMED_ENTRIES.div_ceil(self.keys * self.peers);
        (0..rounds).for_each(|earlier| round(&mut peers, self.dead, 2 + earlier as u64));
        let version_bytes = node.metric("concord_counter_peer_version_bytes");
        let expected = 1 + self.dead + (self.peers * (1 + rounds)) as u64;
        assert_eq!(
            node.client().sum((0..BATCH as u64).map(key)),
            expected * BATCH as u64
        );
        drop(peers);
        let seconds = (node.stop() - before).seconds;
        (
            1e6 * seconds / (rounds * self.keys * self.peers) as f64,
            version_bytes,
        )
    }
}

/// Returns the microseconds in which a Valkey replica applies one increment among this many keys.
fn valkey_replica(keys: u64) -> f64 {
    let primary = Server::valkey("no");
    primary.count(0..keys);
    let replica = primary.follower(primary.listen_address());
    replica.await_caught_up();
    replica.await_idle();
    let before = replica.usage();
    let requests = TIMED_ENTRIES as u64;
    let load = Load {
        clients: 50,
        pipeline: 100,
        keys,
        requests,
    };
    load.run(&primary);
    assert_eq!(primary.client().words("WAIT 1 60000"), 1);
    replica.await_idle();
    let seconds = (replica.usage() - before).seconds;
    let applied = replica.client().sum((0..keys).map(key)) - keys;
    assert!(applied >= requests);
    1e6 * seconds / applied as f64
}

/// Returns the microseconds in which a hash map of `crdt-kit` counters merges one entry.
fn counter_map(keys: usize) -> f64 {
    let mut workload = Workload::new(CounterMap::<true>::default(), keys);
    let time = workload.time(Operation::Merge, (TIMED_ENTRIES / BATCH) as u64);
    1e6 * time.as_secs_f64() / TIMED_ENTRIES as f64
}

/// Compares a node with a Valkey replica that syncs every second, and with a hash map in memory.
pub(crate) fn beside_valkey() {
    println!(
        "| keys | µs for an entry | Valkey replica, µs (ratio) | crdt-kit map, µs (ratio) |\n|---:|---:|---:|---:|"
    );
    for keys in SIZES {
        let (ours, _) = Case { keys, ..USUAL }.measure();
        let [valkey, map] = [valkey_replica(keys as u64), counter_map(keys)];
        println!(
            "| {keys} | {ours:.2} | {valkey:.2} ({:.2}) | {map:.3} ({:.3}) |",
            valkey / ours,
            map / ours
        );
    }
}

/// Measures a node with many keys, many peers, or many dead generations.
pub(crate) fn cases() {
    println!(
        "| keys | live peers | dead generations | `--cache` | µs for an entry | peers' versions, MiB |\n|---:|---:|---:|---|---:|---:|"
    );
    let cases = [
        Case { peers: 2, ..USUAL },
        Case {
            keys: 10_000_000,
            cache: "1800MiB",
            ..USUAL
        },
        Case {
            keys: 100_000,
            peers: 30,
            ..USUAL
        },
        Case {
            keys: 1_000,
            dead: 1_000,
            ..USUAL
        },
    ];
    for case in cases {
        let Case {
            keys,
            peers,
            dead,
            cache,
        } = case;
        let (time, bytes) = case.measure();
        println!(
            "| {keys} | {peers} | {dead} | {cache} | {time:.2} | {:.1} |",
            bytes as f64 / MIB as f64
        );
    }
}
