//! Simulates `counter` replicas that announce blocks to their neighbours and fetch from them (spec section 6).

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::mem;
use std::sync::Arc;

use concord_systems::counter::{
    CallId, DataKey, Direction, Generation, Input, Output, State, Strategies, Text,
};
use concord_systems::merkle::driver::{Interner, drive};
use concord_systems::merkle::{self, Block, Disk, Fetched};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::engine::Driver;
use crate::network::Network;
use crate::topology::neighbours;

/// The store's identifier types. Block addresses are numbers, but traffic and storage count each as a SHA-256 hash.
type Ids = Text<u32>;
const ADDRESS_BYTES: usize = 32;
const HEIGHT_BYTES: usize = size_of::<u64>();

const REANNOUNCE_MS: u64 = 60_000;
const REPAIR_MS: u64 = 5_000;
const FETCH_TIMEOUT_MS: u64 = 1_000;

pub(crate) enum Packet {
    /// The sender subscribes to announcements, and the receiver answers with its heads.
    Subscribe,
    Announce(Vec<u32>),
    Request(Fetch),
    Response(Fetch, Option<Arc<Block<Ids>>>),
}

pub(crate) enum Timer {
    Reannounce,
    Repair,
    Timeout(Fetch),
}

/// A fetch of one block, which asks the neighbours in turn.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Fetch {
    address: u32,
    /// The index of the neighbour that is asked first.
    first: usize,
    attempt: usize,
}

struct Replica {
    core: State<Ids>,
    fetch: Option<Fetch>,
    /// The neighbour that last announced a new block, and is therefore asked first.
    source: usize,
    /// The neighbours whose announcements this replica may have missed.
    unsubscribed: BTreeSet<usize>,
}

pub(crate) struct Counter {
    strategies: Strategies,
    replicas: Vec<Replica>,
    neighbours: Vec<Vec<usize>>,
    addresses: Interner<Ids>,
    key: DataKey,
    calls: CallId,
    /// The oracle: the number of acknowledged increments.
    increments: u64,
}

impl Replica {
    fn open(at: usize, disk: Disk<Ids>, strategies: Strategies, rng: &mut ChaCha8Rng) -> Self {
        let generation = Generation(rng.random());
        Self {
            core: State::open(at.to_string().into(), generation, disk, strategies),
            fetch: None,
            source: at,
            unsubscribed: BTreeSet::new(),
        }
    }
}

impl Counter {
    fn disk(&self, at: usize) -> &Disk<Ids> {
        self.replicas[at].core.store().disk()
    }

    /// Steps a replica and sends its packets. Returns whether a call succeeded.
    fn step(&mut self, at: usize, input: Input<Ids>, net: &mut Network<Self>) -> bool {
        let mut outputs = Vec::new();
        let address = |block: &_| Some(self.addresses.address(block).0);
        let Ok(()) = drive(&mut self.replicas[at].core, input, address, |output| {
            outputs.push(output.clone());
            Ok::<_, Infallible>(output.answer(true))
        });
        let mut has_returned = false;
        for output in outputs {
            match output {
                Output::Publish { block, .. } => self.announce(at, &[block], net),
                Output::Returned { result, .. } => has_returned = result.is_ok(),
                Output::Store(merkle::Output::Announce(heads)) => self.announce(at, &heads, net),
                Output::Store(merkle::Output::Exchanged(exchanged)) => {
                    let mut new = exchanged.merged;
                    new.retain(|block| self.disk(at).heads.contains(block));
                    self.announce(at, &new, net);
                }
                Output::Store(merkle::Output::Fetch { address, .. }) => {
                    let source = self.replicas[at].source;
                    let first = self.neighbours[at].iter().position(|&peer| peer == source);
                    self.request(
                        at,
                        Fetch {
                            address,
                            first: first.unwrap_or(0),
                            attempt: 0,
                        },
                        net,
                    );
                }
                Output::Store(_) | Output::Query { .. } => {}
            }
        }
        has_returned
    }

    fn step_store(&mut self, at: usize, input: merkle::Input<Ids>, net: &mut Network<Self>) {
        self.step(at, Input::Store(input), net);
    }

    fn announce(&self, at: usize, blocks: &[u32], net: &mut Network<Self>) {
        if !blocks.is_empty() {
            for &peer in &self.neighbours[at] {
                net.send(at, peer, Packet::Announce(blocks.to_vec()));
            }
        }
    }

    fn request(&mut self, at: usize, fetch: Fetch, net: &mut Network<Self>) {
        let peers = &self.neighbours[at];
        let peer = peers[(fetch.first + fetch.attempt) % peers.len()];
        self.replicas[at].fetch = Some(fetch);
        net.send(at, peer, Packet::Request(fetch));
        net.set_timer(at, FETCH_TIMEOUT_MS, Timer::Timeout(fetch));
    }

    fn end_attempt(
        &mut self,
        at: usize,
        fetch: Fetch,
        block: Option<Arc<Block<Ids>>>,
        net: &mut Network<Self>,
    ) {
        if self.replicas[at].fetch != Some(fetch) {
            return;
        }
        let address = fetch.address;
        let attempt = fetch.attempt + 1;
        if block.is_none() && attempt < self.neighbours[at].len() {
            return self.request(at, Fetch { attempt, ..fetch }, net);
        }
        self.replicas[at].fetch = None;
        let outcome = block.map_or(Fetched::Unavailable, Fetched::Block);
        self.step_store(at, merkle::Input::Fetched { address, outcome }, net);
    }

    fn repair(&mut self, at: usize, net: &mut Network<Self>) {
        for peer in mem::take(&mut self.replicas[at].unsubscribed) {
            net.send(at, peer, Packet::Subscribe);
        }
        let store = self.replicas[at].core.store();
        if store.needs_repair() && !store.is_exchanging() {
            self.step_store(at, merkle::Input::Repair, net);
        }
        net.set_jittered_timer(at, REPAIR_MS, Timer::Repair);
    }
}

impl Driver for Counter {
    type Strategies = Strategies;
    type Packet = Packet;
    type Timer = Timer;

    const SURVIVES_DISK_LOSS: bool = true;

    fn new(strategies: Strategies, replicas: usize, rng: &mut ChaCha8Rng) -> Self {
        let open = |at| Replica::open(at, Disk::default(), strategies, rng);
        Self {
            strategies,
            replicas: (0..replicas).map(open).collect(),
            neighbours: neighbours(replicas, rng),
            addresses: Interner::new(),
            key: DataKey::new("/LIKES/t1"),
            calls: 0,
            increments: 0,
        }
    }

    fn start(&mut self, at: usize, net: &mut Network<Self>) {
        self.replicas[at].unsubscribed.extend(&self.neighbours[at]);
        self.repair(at, net);
        net.set_jittered_timer(at, REANNOUNCE_MS, Timer::Reannounce);
    }

    fn crash(&mut self, at: usize, loses_disk: bool, net: &mut Network<Self>) {
        let disk = if loses_disk {
            Disk::default()
        } else {
            self.disk(at).clone()
        };
        self.replicas[at] = Replica::open(at, disk, self.strategies, &mut net.rng);
        for &peer in &self.neighbours[at] {
            self.replicas[peer].unsubscribed.insert(at);
        }
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        self.calls += 1;
        let bump = Input::Bump {
            call: self.calls,
            direction: Direction::Incr,
            key: self.key.clone(),
            unreadable: false,
        };
        let is_acknowledged = self.step(at, bump, net);
        self.increments += u64::from(is_acknowledged);
        is_acknowledged
    }

    fn receive(&mut self, from: usize, at: usize, packet: Packet, net: &mut Network<Self>) {
        let disk = self.disk(at);
        match packet {
            Packet::Subscribe => {
                let heads = disk.heads.keys().copied().collect();
                net.send(at, from, Packet::Announce(heads));
            }
            Packet::Announce(blocks) => {
                if blocks.iter().any(|block| !disk.processed.contains(block)) {
                    self.replicas[at].source = from;
                }
                self.step_store(at, merkle::Input::Announced(blocks), net);
            }
            Packet::Request(fetch) => {
                let block = disk.blocks.get(&fetch.address).cloned();
                net.send(at, from, Packet::Response(fetch, block));
            }
            Packet::Response(fetch, block) => self.end_attempt(at, fetch, block, net),
        }
    }

    fn lose(&mut self, from: usize, to: usize, packet: Packet, _: &mut Network<Self>) {
        let (subscriber, publisher) = match packet {
            Packet::Subscribe | Packet::Request(_) => (from, to),
            Packet::Announce(_) | Packet::Response(..) => (to, from),
        };
        self.replicas[subscriber].unsubscribed.insert(publisher);
    }

    fn fire(&mut self, at: usize, timer: Timer, net: &mut Network<Self>) {
        match timer {
            Timer::Reannounce => {
                self.step_store(at, merkle::Input::Reannounce, net);
                net.set_jittered_timer(at, REANNOUNCE_MS, Timer::Reannounce);
            }
            Timer::Repair => self.repair(at, net),
            Timer::Timeout(fetch) => self.end_attempt(at, fetch, None, net),
        }
    }

    fn agrees(&self, at: usize) -> bool {
        self.replicas[at].core.value(&self.key) == Ok(self.increments)
    }

    fn packet_bytes(packet: &Packet) -> usize {
        match packet {
            Packet::Subscribe => 0,
            Packet::Announce(blocks) => ADDRESS_BYTES * blocks.len(),
            Packet::Request(_) | Packet::Response(_, None) => ADDRESS_BYTES,
            Packet::Response(_, Some(block)) => block_bytes(block),
        }
    }

    fn storage_bytes(&self, at: usize) -> usize {
        let disk = self.disk(at);
        let blocks = disk.blocks.values().map(|block| block_bytes(block));
        let entries = disk.entries.iter();
        let entries = entries.map(|(key, entry)| key.len() + HEIGHT_BYTES + entry.value.len());
        blocks.chain(entries).sum::<usize>()
            + disk.processed.len() * ADDRESS_BYTES
            + disk.heads.len() * (ADDRESS_BYTES + HEIGHT_BYTES)
    }
}

/// Estimates a block's size from its address and fields, because the core has no encoding.
fn block_bytes(block: &Block<Ids>) -> usize {
    ADDRESS_BYTES * (1 + block.parents.len()) + HEIGHT_BYTES + block.key.len() + block.value.len()
}
