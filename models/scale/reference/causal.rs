//! Simulates one `causal` group in the framed profile: a writer resends to each member until the member confirms (spec
//! 6.3).

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::{
    Disk, Input, Output, Request, Set, Settings, State, Strategies, framed,
};
use concord_systems::machine::Machine as _;
use rand_chacha::ChaCha8Rng;

use crate::engine::Driver;
use crate::mailboxes::{Mailboxes, USER, members, node};
use crate::network::Network;

const RETRY_MS: u64 = 5_000;

pub(crate) enum Packet {
    Bulk { wire: Bytes, upto: u64 },
    Confirmation { upto: u64 },
}

/// The timer for resending the operations that this peer has not confirmed.
pub(crate) struct Retry(usize);

pub(crate) struct Causal {
    replicas: Vec<State>,
    /// The (sender, peer) pairs for which a [`Retry`] timer is pending.
    retries: BTreeSet<(usize, usize)>,
    /// Interned bulk messages. Thousands are in flight, each with a clock of the whole group.
    bulks: BTreeSet<Bytes>,
    oracle: Mailboxes,
}

fn recover(settings: Settings, disk: Disk) -> State {
    let recovered = State::recover(Arc::new(settings), disk, &mut Vec::new());
    recovered.expect("the disk is new or the replica's own").0
}

impl Causal {
    /// Steps a replica and returns its answer. The core's disk image already contains the writes.
    fn step(&mut self, at: usize, input: Input) -> Option<Output> {
        let mut outputs = Vec::new();
        self.replicas[at].step(input, &mut outputs);
        outputs
            .into_iter()
            .find(|output| !matches!(output, Output::Write(_) | Output::Sync))
    }

    fn set(&self, at: usize) -> &Set {
        let sets = self.replicas[at].record().payload.user(&USER);
        sets.map_or(Set::EMPTY, |sets| &sets.structure)
    }

    fn flush_all(&mut self, at: usize, net: &mut Network<Self>) {
        self.bulks.clear();
        if !self.replicas[at].disk().send_log.is_empty() {
            for peer in self.replicas[at].settings().group.peers(node(at)) {
                self.flush(at, peer.index(), net);
            }
        }
    }

    fn flush(&mut self, at: usize, peer: usize, net: &mut Network<Self>) {
        let Some(Output::Flushed(Ok(flushed))) = self.step(at, Input::Flush { peer: node(peer) })
        else {
            return;
        };
        if !flushed.wire.is_empty() && self.retries.insert((at, peer)) {
            net.set_jittered_timer(at, RETRY_MS, Retry(peer));
        }
        for wire in flushed.wire {
            let wire = self.shared(wire);
            let upto = flushed.upto;
            net.send(at, peer, Packet::Bulk { wire, upto });
        }
    }

    fn shared(&mut self, wire: Bytes) -> Bytes {
        self.bulks.get(&wire).cloned().unwrap_or_else(|| {
            self.bulks.insert(wire.clone());
            wire
        })
    }
}

impl Driver for Causal {
    type Strategies = Strategies;
    type Packet = Packet;
    type Timer = Retry;

    /// False: recovering from a lost disk needs a new incarnation, which a protocol outside this core provides.
    const SURVIVES_DISK_LOSS: bool = false;

    fn new(strategies: Strategies, replicas: usize, _: &mut ChaCha8Rng) -> Self {
        let open = |settings| {
            let disk = Disk::new(&settings);
            recover(settings, disk)
        };
        Self {
            replicas: members(replicas, strategies).map(open).collect(),
            retries: BTreeSet::new(),
            bulks: BTreeSet::new(),
            oracle: Mailboxes::new(replicas),
        }
    }

    fn start(&mut self, at: usize, net: &mut Network<Self>) {
        self.step(at, Input::Apply { limit: None });
        self.flush_all(at, net);
    }

    fn crash(&mut self, at: usize, _: bool, _: &mut Network<Self>) {
        let replica = &mut self.replicas[at];
        *replica = recover(replica.settings().clone(), replica.disk().clone());
        self.retries.retain(|&(sender, _)| sender != at);
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        let newest = self.set(at).values().last().cloned();
        let request = self.oracle.request(newest.as_ref());
        let answer = self.step(at, Input::Submit(Request::Framed(request.clone())));
        if !matches!(answer, Some(Output::Submitted(Ok(_)))) {
            return false;
        }
        self.oracle.acknowledge(at, request);
        self.flush_all(at, net);
        true
    }

    fn receive(&mut self, from: usize, at: usize, packet: Packet, net: &mut Network<Self>) {
        match packet {
            Packet::Bulk { wire, upto } => {
                if let Some(Output::Received(Ok(_))) = self.step(at, Input::Receive { wire }) {
                    net.send(at, from, Packet::Confirmation { upto });
                    self.step(at, Input::Apply { limit: None });
                }
            }
            Packet::Confirmation { upto: seq } => {
                let peer = node(from);
                self.step(at, Input::Ack { peer, seq });
            }
        }
    }

    fn fire(&mut self, at: usize, Retry(peer): Retry, net: &mut Network<Self>) {
        // A retry needs a new connection, so no bulk is wasted on a peer that is still away.
        if net.reaches(at, peer) {
            self.retries.remove(&(at, peer));
            self.flush(at, peer, net);
        } else {
            net.set_jittered_timer(at, RETRY_MS, Retry(peer));
        }
    }

    fn agrees(&self, at: usize) -> bool {
        let clock = &self.replicas[at].record().clock;
        self.oracle.agrees(clock, self.set(at).values())
    }

    fn packet_bytes(packet: &Packet) -> usize {
        match packet {
            Packet::Bulk { wire, .. } => framed::encode_bulk(wire).len(),
            Packet::Confirmation { .. } => framed::encode_confirmation(0).len(),
        }
    }

    fn storage_bytes(&self, at: usize) -> usize {
        let disk = self.replicas[at].disk();
        let pairs = self.set(at).iter();
        let pairs = pairs.map(|(pair, _)| pair.value.len() + pair.tag.len());
        pairs.sum::<usize>()
            + size_of_val(disk.record.clock.entries())
            + size_of_val(disk.record.cursors.entries())
            + disk.send_log.bytes().len()
            + disk.receive_log.bytes().len()
    }
}
