//! Simulates the `counter` replicas that nodes run, which transfer their entries to their neighbours (spec section 12).
//!
//! Two neighbours have one connection in each direction. A lost packet or a crash ends a connection at both ends, and
//! its sender dials again.

use std::sync::Arc;

use concord_systems::counter::transfer::{
    Config, Incarnation, Message, Origin, Replica, Reply, Update, Version,
};
use concord_systems::counter::{DataKey, Direction, Generation};
use concord_systems::map::SortedMap;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::engine::Driver;
use super::network::Network;
use super::topology::neighbours;

type Table = SortedMap<Arc<str>, Version>;

const REDIAL_MS: u64 = 5_000;

/// A message or a reply, with the number of its connection.
pub(super) enum Packet {
    Message(u64, Message),
    Reply(u64, Reply),
}

/// The timer for connecting to this neighbour.
pub(super) struct Dial(usize);

struct Host {
    replica: Replica,
    table: Table,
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
    /// Opens a replica under a new generation, as a node does after a crash.
    fn open(at: usize, table: Table, neighbours: &[usize], rng: &mut ChaCha8Rng) -> Self {
        let config = Config::new(&at.to_string(), Generation(rng.random()));
        let mut replica = Replica::new(config);
        for peer in neighbours {
            replica.require(&peer.to_string());
        }
        Self {
            replica,
            table,
            outgoing: SortedMap::new(),
        }
    }

    fn store(&mut self, update: &Update) {
        for (key, version) in update.changes.entries.iter() {
            self.table.insert(key.into(), version);
        }
    }
}

impl Counter {
    fn name(&self, at: usize) -> Arc<str> {
        Arc::clone(&self.hosts[at].replica.config().node)
    }

    fn is_open(&self, sender: usize, receiver: usize, connection: u64) -> bool {
        self.hosts[sender].outgoing.get(&receiver) == Some(&connection)
    }

    /// Sends the next message on every connection that has one. A crash ends all connections of a host, so its index
    /// can stand for its incarnation.
    fn flush(&mut self, at: usize, net: &mut Network<Self>) {
        let host = &mut self.hosts[at];
        for (&peer, &connection) in host.outgoing.iter() {
            if let Ok(Some(message)) = host.replica.next_message(peer as Incarnation, &host.table) {
                net.send(at, peer, Packet::Message(connection, message));
            }
        }
    }

    /// Ends the connection from `sender` to `receiver`, if it is open.
    fn close(&mut self, sender: usize, receiver: usize, net: &mut Network<Self>) {
        let name = self.name(sender);
        let host = &mut self.hosts[sender];
        if let Some(connection) = host.outgoing.remove(&receiver) {
            host.replica.stop_sending(receiver as Incarnation);
            net.set_jittered_timer(sender, REDIAL_MS, Dial(receiver));
            let replica = &mut self.hosts[receiver].replica;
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
        let open = |at: usize| Host::open(at, Table::new(), &neighbours[at], rng);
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
        let table = if loses_disk {
            Table::new()
        } else {
            self.hosts[at].table.clone()
        };
        self.hosts[at] = Host::open(at, table, &peers, &mut net.rng);
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        let host = &mut self.hosts[at];
        let increases = vec![((Direction::Incr, self.key.clone()), 1)];
        let Ok(update) = host.replica.commit(increases, &host.table);
        host.store(&update);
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
                let Host { replica, table, .. } = &mut self.hosts[at];
                let Ok((update, reply)) = replica.receive(origin, message, table);
                self.hosts[at].store(&update);
                net.send(at, from, Packet::Reply(connection, reply));
            }
            Packet::Reply(connection, reply) if self.is_open(at, from, connection) => {
                self.hosts[at].replica.replied(from as Incarnation, &reply);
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
        if self.hosts[at].replica.start_sending(peer as Incarnation) {
            self.connections += 1;
            self.hosts[at].outgoing.insert(peer, self.connections);
            self.flush(at, net);
        }
    }

    fn agrees(&self, at: usize) -> bool {
        Replica::sum(&self.hosts[at].table, Direction::Incr, &self.key) == Ok(self.increments)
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
        self.hosts[at]
            .table
            .keys()
            .map(|key| entry_bytes(key))
            .sum()
    }
}

fn entry_bytes(key: &str) -> usize {
    key.len() + size_of::<Version>()
}
