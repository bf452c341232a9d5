//! A node's real `Process`, with the default cache, on a store in memory.

use std::hint::black_box;
use std::time::Duration;

use concord_counter::process::{CommitMode, Incoming, MemoryStore, Options, Process, SyncPolicy};
use concord_counter::shell::Live;
use concord_counter::transfer::{Config, Entries, Message, Origin, Reply, Version};
use concord_counter::{Direction, Generation};
use support::rounds::timed;

use super::workload::Counters;

const RUNNING: &str = "a store in memory never fails";

/// The connection to the only peer, and the incarnation of that peer.
const PEER: u64 = 1;

pub(crate) struct Node(Process<MemoryStore>);

impl Node {
    pub(crate) fn new(name: &str) -> Self {
        let options = Options {
            syncs: SyncPolicy::OnDemand,
            ..Options::new(Config::new(name, Generation([1; 16])))
        };
        let Ok(process) = Process::open(MemoryStore::default(), options, Live::new());
        Self(process)
    }

    /// Makes the calls of a Redis client's `INCR` or `DECR`.
    #[inline]
    pub(crate) fn count(&mut self, direction: Direction, key: &str) {
        black_box(Process::count(&mut self.0, direction, key, 1).expect(RUNNING));
    }

    pub(crate) fn publish(&mut self) {
        while self.0.publish_slice().expect(RUNNING) > 0 {}
    }

    /// Makes the calls of a connection that has decoded a message.
    fn receive(&mut self, message: Message) -> Reply {
        let process = &mut self.0;
        let mut incoming = Incoming::new(message.into_slices());
        while incoming.next_slice().is_some() {
            while process.prefetch(PEER, &mut incoming).expect(RUNNING) {}
            let earlier = process.staging.cache().sweep_end();
            while !process
                .prepare_merge(&mut incoming, earlier)
                .expect(RUNNING)
            {}
            process
                .receive(
                    Origin {
                        node: "peer",
                        connection: PEER,
                        incarnation: PEER,
                    },
                    &mut incoming,
                )
                .expect(RUNNING);
        }
        incoming.reply
    }

    /// Connects to a peer, and sends it all that it lacks.
    pub(crate) fn catch_up(&mut self, peer: &mut Self) {
        self.0.replica.start_sending(PEER);
        while let Some(message) = self.0.next_message(PEER).expect(RUNNING) {
            self.0.replica.replied(PEER, &peer.receive(message));
        }
        self.0.replica.stop_sending(PEER);
    }
}

/// Returns the entries of another node that has counted each of `keys` up to `total`.
fn entries(keys: &[String], total: u64) -> Entries {
    let version = Version {
        priority: total,
        total,
    };
    let writer = format!("/b/{}", Generation([2; 16]));
    keys.iter()
        .map(|key| (["/STATS/incr/", key, &writer].concat(), version))
        .collect()
}

impl Counters for Node {
    #[inline]
    fn increment(&mut self, key: &str) {
        self.count(Direction::Incr, key);
    }

    #[inline]
    fn value(&mut self, key: &str) -> u64 {
        let [incr, decr] = self.0.staging.try_read(key).expect("it is cached");
        incr.saturating_sub(decr) as u64
    }

    fn commit(&mut self) {
        self.0.commit(&[], CommitMode::Written).expect(RUNNING);
    }

    fn merge(&mut self, keys: &[String], total: u64) -> Duration {
        let message = Message::Merge {
            entries: entries(keys, total),
            depth: None,
        };
        timed(|| drop(self.receive(message)))
    }
}
