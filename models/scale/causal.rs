//! Simulates one group of the `causal` replicas that nodes run (spec 6.9).
//!
//! As on a node, a writer offers each message to all peers at once, and heartbeats repair losses. A node's heartbeat
//! goes to every peer. Here it goes to one peer at a time, because each new report of a peer costs the core time
//! linear in the group, so the simulation would be cubic.

use std::sync::Arc;

use concord_causal::Settings;
use concord_causal::replica::{Replica, Store, Update};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::engine::Driver;
use super::mailboxes::{Mailboxes, USER, members, node};
use super::network::Network;

const HEARTBEAT_MS: u64 = 5_000;

/// How the `causal` replicas of [`simulate`](super::simulate) differ from nodes.
pub const CAUSAL_RESTRICTION: &str =
    "heartbeats: to one peer about every 5 s; nodes send to every peer twice a second";

/// The timer for an exchange with a random peer.
pub(super) struct Heartbeat;

pub(super) struct Causal {
    replicas: Vec<Replica>,
    oracle: Mailboxes,
}

impl Driver for Causal {
    type Packet = Update;
    type Timer = Heartbeat;

    const SURVIVES_DISK_LOSS: bool = true;

    fn new(replicas: usize, _: &mut ChaCha8Rng) -> Self {
        let open = |settings: Settings| {
            let store = Store::new(&settings);
            Replica::new(Arc::new(settings), store, 1)
        };
        Self {
            replicas: members(replicas).map(open).collect(),
            oracle: Mailboxes::new(replicas),
        }
    }

    fn start(&mut self, at: usize, net: &mut Network<Self>) {
        net.set_jittered_timer(at, HEARTBEAT_MS, Heartbeat);
    }

    fn crash(&mut self, at: usize, loses_disk: bool, _: &mut Network<Self>) {
        let replica = &mut self.replicas[at];
        let settings = replica.settings().clone();
        let store = if loses_disk {
            Store::new(&settings)
        } else {
            let checkpoint = replica.store().to_bytes(&settings).into();
            Store::from_bytes(&settings, &checkpoint).expect("the checkpoint is the replica's own")
        };
        *replica = Replica::new(Arc::new(settings), store, replica.incarnation() + 1);
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        let replica = &mut self.replicas[at];
        let newest = replica.store().set(&USER).values().last();
        let request = self.oracle.request(newest);
        if replica.submit(&request).is_err() {
            return false;
        }
        self.oracle.acknowledge(at, request);
        for peer in replica.settings().group.peers(node(at)) {
            net.send(at, peer.index(), replica.offer(peer));
        }
        true
    }

    fn receive(&mut self, from: usize, at: usize, update: Update, net: &mut Network<Self>) {
        let received = self.replicas[at].receive(update);
        if let (_, Some(answer)) = received.expect("a member sent the update") {
            net.send(at, from, answer);
        }
    }

    fn fire(&mut self, at: usize, _: Heartbeat, net: &mut Network<Self>) {
        let members = self.replicas.len();
        let peer = (at + net.rng.random_range(1..members)) % members;
        net.send(at, peer, self.replicas[at].offer(node(peer)));
        net.set_jittered_timer(at, HEARTBEAT_MS, Heartbeat);
    }

    fn agrees(&self, at: usize) -> bool {
        let store = self.replicas[at].store();
        self.oracle.agrees(store.clock(), store.set(&USER).values())
    }

    fn packet_bytes(update: &Update) -> usize {
        update.to_bytes().len()
    }

    fn storage_bytes(&self, at: usize) -> usize {
        let replica = &self.replicas[at];
        replica.store().to_bytes(replica.settings()).len()
    }
}
