//! Simulates the `counter` processes that nodes run, which transfer their entries to their neighbours (spec section 12).
//!
//! Two neighbours have one connection in each direction. A lost packet or a crash ends a connection at both ends, and
//! its sender dials again.

use std::sync::Arc;

use concord_base::map::SortedMap;
use concord_counter::process::{Budget, CommitMode, Incoming, MemoryStore, Options, Process};
use concord_counter::shell::Live;
use concord_counter::transfer::{Config, Entries, Incarnation, Message, Origin, Reply, Version};
use concord_counter::{DataKey, Direction, Generation};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::engine::Driver;
use super::network::Network;
use super::topology::neighbours;

const REDIAL_MS: u64 = 5_000;

/// The memory of each process. It is small, because one machine runs thousands.
const CACHE_BYTES: usize = 64 << 10;

const RUNS: &str = "a store in memory does not fail, and no generation has two writers";

/// A message or a reply, with the number of its connection.
pub(super) enum Packet {
    Message(u64, Message),
    Reply(u64, Reply),
}

/// The timer for connecting to this neighbour.
pub(super) struct Dial(usize);

struct Host {
    process: Process<MemoryStore>,
    /// The number of the open connection to each neighbour that this host sends to.
    outgoing: SortedMap<usize, u64>,
}

pub(super) struct Counter {
    hosts: Vec<Host>,
    neighbours: Vec<Vec<usize>>,
    /// The number of connections opened so far.
    connections: u64,
    key: DataKey,
    /// The oracle: the number of acknowledged increments.
    increments: u64,
}

impl Host {
    /// Opens a process under a new generation, as a node does after a crash.
    fn open(at: usize, entries: Entries, neighbours: &[usize], rng: &mut ChaCha8Rng) -> Self {
        let options = Options {
            budget: Budget::of_bytes(CACHE_BYTES),
            ..Options::new(Config::new(&at.to_string(), Generation(rng.random())))
        };
        let Ok(mut process) = Process::open(entries.into(), options, Live::new());
        for peer in neighbours {
            process.replica.require(&peer.to_string());
        }
        Self {
            process,
            outgoing: SortedMap::new(),
        }
    }

    fn entries(&self) -> Entries {
        let Ok(entries) = self.process.entries();
        entries
    }
}

impl Counter {
    fn name(&self, at: usize) -> Arc<str> {
        Arc::clone(&self.hosts[at].process.replica.config().node)
    }

    fn is_open(&self, sender: usize, receiver: usize, connection: u64) -> bool {
        self.hosts[sender].outgoing.get(&receiver) == Some(&connection)
    }

    /// Sends the next message on every connection that has one. A crash ends all connections of a host, so its index
    /// can stand for its incarnation.
    fn flush(&mut self, at: usize, net: &mut Network<Self>) {
        let host = &mut self.hosts[at];
        for (&peer, &connection) in host.outgoing.iter() {
            if let Ok(Some(message)) = host.process.next_message(peer as Incarnation) {
                net.send(at, peer, Packet::Message(connection, message));
            }
        }
    }

    /// Ends the connection from `sender` to `receiver`, if it is open.
    fn close(&mut self, sender: usize, receiver: usize, net: &mut Network<Self>) {
        let name = self.name(sender);
        let host = &mut self.hosts[sender];
        if let Some(connection) = host.outgoing.remove(&receiver) {
            host.process.replica.stop_sending(receiver as Incarnation);
            net.set_jittered_timer(sender, REDIAL_MS, Dial(receiver));
            let replica = &mut self.hosts[receiver].process.replica;
            replica.stop_receiving(&name, connection);
            self.flush(receiver, net);
        }
    }
}

impl Driver for Counter {
    type Packet = Packet;
    type Timer = Dial;

    const SURVIVES_DISK_LOSS: bool = true;

    fn new(replicas: usize, rng: &mut ChaCha8Rng) -> Self {
        let neighbours = neighbours(replicas, rng);
        let open = |at: usize| Host::open(at, Entries::default(), &neighbours[at], rng);
        Self {
            hosts: (0..replicas).map(open).collect(),
            neighbours,
            connections: 0,
            key: DataKey::new("/LIKES/t1"),
            increments: 0,
        }
    }

    fn start(&mut self, at: usize, net: &mut Network<Self>) {
        for &peer in &self.neighbours[at] {
            net.set_timer(at, 0, Dial(peer));
        }
    }

    fn crash(&mut self, at: usize, loses_disk: bool, net: &mut Network<Self>) {
        let peers = self.neighbours[at].clone();
        // Outgoing connections end first, so that the host sends nothing more.
        peers.iter().for_each(|&peer| self.close(at, peer, net));
        peers.iter().for_each(|&peer| self.close(peer, at, net));
        let entries = if loses_disk {
            Entries::default()
        } else {
            self.hosts[at].entries()
        };
        self.hosts[at] = Host::open(at, entries, &peers, &mut net.rng);
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        let process = &mut self.hosts[at].process;
        Process::count(&mut *process, Direction::Incr, self.key.as_str(), 1).expect(RUNS);
        process.commit(&[], CommitMode::Synced).expect(RUNS);
        process.publish_slice().expect(RUNS);
        self.increments += 1;
        self.flush(at, net);
        true
    }

    fn receive(&mut self, from: usize, at: usize, packet: Packet, net: &mut Network<Self>) {
        match packet {
            Packet::Message(connection, message) if self.is_open(from, at, connection) => {
                let name = self.name(from);
                let origin = Origin {
                    node: &name,
                    connection,
                    incarnation: from as Incarnation,
                };
                let mut incoming = Incoming::new(message.into_slices());
                while incoming.next_slice().is_some() {
                    self.hosts[at]
                        .process
                        .receive(origin, &mut incoming)
                        .expect(RUNS);
                }
                net.send(at, from, Packet::Reply(connection, incoming.reply));
            }
            Packet::Reply(connection, reply) if self.is_open(at, from, connection) => {
                self.hosts[at]
                    .process
                    .replica
                    .replied(from as Incarnation, &reply);
            }
            _ => return,
        }
        self.flush(at, net);
    }

    fn lose(&mut self, from: usize, to: usize, packet: Packet, net: &mut Network<Self>) {
        let (sender, receiver, connection) = match packet {
            Packet::Message(connection, _) => (from, to, connection),
            Packet::Reply(connection, _) => (to, from, connection),
        };
        if self.is_open(sender, receiver, connection) {
            self.close(sender, receiver, net);
        }
    }

    fn fire(&mut self, at: usize, Dial(peer): Dial, net: &mut Network<Self>) {
        if !net.hosts[at].is_up || !net.reaches(at, peer) {
            return net.set_jittered_timer(at, REDIAL_MS, Dial(peer));
        }
        if self.hosts[at]
            .process
            .replica
            .start_sending_slowly(peer as Incarnation)
        {
            self.connections += 1;
            self.hosts[at].outgoing.insert(peer, self.connections);
            self.flush(at, net);
        }
    }

    fn agrees(&self, at: usize) -> bool {
        // The only counter is cached as soon as it has a count.
        let sums = self.hosts[at].process.staging.try_read(self.key.as_str());
        sums.unwrap_or_default() == [self.increments.into(), 0]
    }

    /// Counts the fields of a packet, because its encoding belongs to the adapter.
    fn packet_bytes(packet: &Packet) -> usize {
        match packet {
            Packet::Message(_, Message::Compare(ranges)) => ranges
                .iter()
                .map(|range| {
                    let bounds = range.first.len() + range.last.len();
                    bounds + size_of_val(&range.len) + range.digest.len()
                })
                .sum(),
            Packet::Message(_, Message::Merge { entries, depth }) => {
                let entries = entries.iter().map(|(key, _)| entry_bytes(key));
                entries.sum::<usize>() + usize::from(depth.is_some())
            }
            Packet::Reply(_, differs) => differs.len(),
        }
    }

    fn storage_bytes(&self, at: usize) -> usize {
        let entries = self.hosts[at].entries();
        entries.iter().map(|(key, _)| entry_bytes(key)).sum()
    }
}

fn entry_bytes(key: &str) -> usize {
    key.len() + size_of::<Version>()
}
