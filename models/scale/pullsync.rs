//! Simulates one `pullsync` neighbourhood, in which every node must eventually hold every chunk.
//!
//! The core assumes streams without gaps, so a lost packet ends its connection with all streams on it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use concord_pullsync::error::Reason;
use concord_pullsync::limits::{BINS, HASH_SIZE, MAX_PAGE, PENDING_CANCELS, STAMP_SIZE};
use concord_pullsync::store::interval_key;
use concord_pullsync::{
    Address, Batches, Chunk, Disk, Input, Mode, Neighbour, Node, Output, Real, Settings,
    Storage as _, chunk, wire,
};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::engine::Driver;
use super::network::Network;
use super::topology::neighbours;

/// The number of leading zero bits of all overlays and chunks, and the depth of all nodes.
const DEPTH: u8 = 1;
const PAYLOAD_BYTES: usize = 256;
/// The value of every byte of the only postage stamp, and thus of its batch id.
const STAMP_BYTE: u8 = 1;

const IDLE_MS: u64 = 500;
const RETRY_MS: u64 = 5_000;

/// The maximum number of streams that a node may try to open in one step. A correct node has a few for each bin and peer.
const MAX_ANSWERS: usize = 100_000;
/// The maximum number of chunks to draw for one at `DEPTH`.
const MAX_DRAWS: usize = 1_000;

/// All inputs that one step produces for one peer.
pub(super) struct Packet {
    connection: u64,
    inputs: Vec<Input<Real>>,
}

pub(super) enum Timer {
    Retry,
    Idle { stream: u64, id: u64 },
}

struct Replica {
    node: Node<Real>,
    disk: Disk<Real>,
    /// The id of the open connection, by peer.
    connections: BTreeMap<usize, u64>,
    /// The id of the current idle timer, by stream.
    armed: BTreeMap<u64, u64>,
}

pub(super) struct Pullsync {
    replicas: Vec<Replica>,
    neighbours: Vec<Vec<usize>>,
    by_overlay: BTreeMap<Address, usize>,
    last_id: u64,
    /// Whether a step of some node has not ended. No replica then counts as converged, and none takes a further step.
    has_livelock: bool,
    /// The oracle: all acknowledged uploads.
    uploaded: BTreeMap<Address, Chunk<Real>>,
}

impl Replica {
    fn new(rng: &mut ChaCha8Rng) -> Self {
        let mut overlay = Address(rng.random());
        overlay.0[0] >>= DEPTH;
        let settings = Settings {
            overlay,
            bins: BINS,
            max_page: MAX_PAGE,
            pending_cancels: PENDING_CANCELS,
            verifier: Batches(Arc::new([[STAMP_BYTE; HASH_SIZE]].into())),
        };
        Self {
            node: Node::new(settings),
            disk: Disk::of(overlay),
            connections: BTreeMap::new(),
            armed: BTreeMap::new(),
        }
    }

    fn chunks(&self) -> impl Iterator<Item = Chunk<Real>> {
        let held = self.disk.held();
        held.filter_map(|address| self.disk.chunk(address).ok().flatten())
    }
}

fn random_chunk(rng: &mut ChaCha8Rng) -> Chunk<Real> {
    for _ in 0..MAX_DRAWS {
        let payload: [u8; PAYLOAD_BYTES] = rng.random();
        let (address, data) = chunk::new(&payload).expect("the payload fits into a chunk");
        if chunk::proximity(&address, &Address::default()) >= DEPTH {
            let stamp = vec![STAMP_BYTE; STAMP_SIZE].into();
            return Chunk {
                address,
                data,
                stamp,
            };
        }
    }
    panic!("none of {MAX_DRAWS} random chunks has the proximity {DEPTH}")
}

/// Returns a stream id whose lower half is the XOR of both ends, so each end finds the other without a table.
fn stream_between(one: usize, other: usize, id: u64) -> u64 {
    (id << u32::BITS) | (one ^ other) as u64
}

fn other_end(stream: u64, at: usize) -> usize {
    at ^ stream as u32 as usize
}

impl Pullsync {
    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn overlay(&self, at: usize) -> Address {
        *self.replicas[at].disk.overlay()
    }

    /// Steps a node and sends its packets. Returns whether an upload was acknowledged.
    fn step(&mut self, at: usize, inputs: Vec<Input<Real>>, net: &mut Network<Self>) -> bool {
        let mut inputs = VecDeque::from(inputs);
        let mut outputs = Vec::new();
        let mut outbox: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        let mut is_placed = false;
        let mut rounds_left = inputs.len() + MAX_ANSWERS;
        while let Some(input) = inputs.pop_front() {
            self.has_livelock |= rounds_left == 0;
            if self.has_livelock {
                break;
            }
            rounds_left -= 1;
            let Replica { node, disk, .. } = &mut self.replicas[at];
            node.step(disk, input, &mut outputs);
            for output in outputs.drain(..) {
                is_placed |= matches!(output, Output::Placed(Ok(_)));
                if let Some((stream, input)) = self.carry_out(at, output, &mut inputs, net) {
                    outbox.entry(other_end(stream, at)).or_default().push(input);
                }
            }
        }
        for (peer, inputs) in outbox {
            if let Some(&connection) = self.replicas[at].connections.get(&peer) {
                net.send(at, peer, Packet { connection, inputs });
            }
        }
        is_placed
    }

    /// Executes one output of a node's core. If it sends a message, returns the stream and the input for the receiver.
    fn carry_out(
        &mut self,
        at: usize,
        output: Output<Real>,
        answers: &mut VecDeque<Input<Real>>,
        net: &mut Network<Self>,
    ) -> Option<(u64, Input<Real>)> {
        let ended = |stream, reason| Some((stream, Input::Ended { stream, reason }));
        match output {
            Output::Open { peer, purpose } => {
                let to = self.by_overlay[&peer];
                if !self.replicas[at].connections.contains_key(&to) {
                    answers.push_back(Input::Unopened { peer, purpose });
                    return None;
                }
                let stream = stream_between(at, to, self.next_id());
                answers.push_back(Input::Opened {
                    peer,
                    purpose,
                    stream,
                    ruid: net.rng.random(),
                });
                let accepted = Input::Accepted {
                    peer: self.overlay(at),
                    stream,
                    protocol: purpose.protocol(),
                };
                Some((stream, accepted))
            }
            Output::Send { stream, message } => Some((stream, Input::Message { stream, message })),
            Output::Finish { stream } => ended(stream, Reason::Eof),
            Output::Reset { stream } => ended(stream, Reason::Reset),
            Output::Arm { stream } => {
                let id = self.next_id();
                self.replicas[at].armed.insert(stream, id);
                net.set_timer(at, IDLE_MS, Timer::Idle { stream, id });
                None
            }
            _ => None,
        }
    }

    /// Informs a node of its currently connected peers.
    fn change(&mut self, at: usize, net: &mut Network<Self>) {
        let peers = self.replicas[at].connections.keys().map(|&peer| {
            let peer = self.overlay(peer);
            let order = chunk::proximity(&self.overlay(at), &peer);
            Neighbour { peer, order }
        });
        let change = Input::Change {
            depth: DEPTH,
            peers: peers.collect(),
        };
        self.step(at, vec![change], net);
    }

    fn retry(&mut self, at: usize, net: &mut Network<Self>) {
        for peer in self.neighbours[at].clone() {
            if !self.replicas[at].connections.contains_key(&peer) && net.reaches(at, peer) {
                let connection = self.next_id();
                for (one, other) in [(at, peer), (peer, at)] {
                    self.replicas[one].connections.insert(other, connection);
                    self.change(one, net);
                }
            }
        }
        if self.replicas[at].node.has_retries() {
            self.change(at, net);
        }
        net.set_jittered_timer(at, RETRY_MS, Timer::Retry);
    }

    fn disconnect(&mut self, at: usize, peer: usize, net: &mut Network<Self>) {
        self.replicas[at].connections.remove(&peer);
        let peer = self.overlay(peer);
        self.step(at, vec![Input::Disconnected { peer }], net);
        self.change(at, net);
    }

    fn is_open(&self, from: usize, to: usize, connection: u64) -> bool {
        self.replicas[to].connections.get(&from) == Some(&connection)
    }
}

impl Driver for Pullsync {
    type Packet = Packet;
    type Timer = Timer;

    const SURVIVES_DISK_LOSS: bool = true;

    fn new(count: usize, rng: &mut ChaCha8Rng) -> Self {
        let replicas: Vec<_> = (0..count).map(|_| Replica::new(rng)).collect();
        let overlays = replicas.iter().map(|replica| *replica.disk.overlay());
        Self {
            by_overlay: overlays.zip(0..).collect(),
            replicas,
            neighbours: neighbours(count, rng),
            last_id: 0,
            has_livelock: false,
            uploaded: BTreeMap::new(),
        }
    }

    fn start(&mut self, at: usize, net: &mut Network<Self>) {
        let epoch = net.rng.random_range(1..=u64::MAX);
        self.replicas[at].disk.begin_epoch(epoch);
        self.retry(at, net);
    }

    fn crash(&mut self, at: usize, loses_disk: bool, net: &mut Network<Self>) {
        let replica = &mut self.replicas[at];
        let settings = Arc::clone(replica.node.settings());
        if loses_disk {
            replica.disk = Disk::of(settings.overlay);
        }
        replica.node = Node::new(settings);
        replica.armed.clear();
        for peer in std::mem::take(&mut replica.connections).into_keys() {
            self.disconnect(peer, at, net);
        }
    }

    fn operate(&mut self, at: usize, net: &mut Network<Self>) -> bool {
        let chunk = random_chunk(&mut net.rng);
        let upload = Input::Put {
            mode: Mode::Upload,
            chunks: vec![chunk.clone()],
        };
        let is_acknowledged = self.step(at, vec![upload], net);
        if is_acknowledged {
            self.uploaded.insert(chunk.address, chunk);
        }
        is_acknowledged
    }

    fn receive(&mut self, from: usize, at: usize, packet: Packet, net: &mut Network<Self>) {
        if self.is_open(from, at, packet.connection) {
            self.step(at, packet.inputs, net);
        }
    }

    fn lose(&mut self, from: usize, to: usize, packet: Packet, net: &mut Network<Self>) {
        if self.is_open(from, to, packet.connection) {
            self.disconnect(from, to, net);
            self.disconnect(to, from, net);
        }
    }

    fn fire(&mut self, at: usize, timer: Timer, net: &mut Network<Self>) {
        let armed = &mut self.replicas[at].armed;
        match timer {
            Timer::Retry => self.retry(at, net),
            Timer::Idle { stream, id } if armed.get(&stream) == Some(&id) => {
                armed.remove(&stream);
                self.step(at, vec![Input::Idle { stream }], net);
            }
            Timer::Idle { .. } => {}
        }
    }

    fn agrees(&self, at: usize) -> bool {
        !self.has_livelock
            && self.replicas[at]
                .chunks()
                .eq(self.uploaded.values().cloned())
    }

    fn packet_bytes(packet: &Packet) -> usize {
        let bytes = packet.inputs.iter().map(|input| match input {
            Input::Accepted { protocol, .. } => wire::protocol_id(*protocol).len(),
            Input::Message { message, .. } => {
                let frame = wire::frame(&wire::Message::untyped(message.clone()));
                frame.expect("pages and chunks fit into a frame").len()
            }
            _ => 0,
        });
        bytes.sum()
    }

    fn storage_bytes(&self, at: usize) -> usize {
        let (chunks, sets) = (self.replicas[at].chunks(), self.replicas[at].disk.sets());
        let chunks = chunks.map(|chunk| HASH_SIZE + chunk.data.len() + chunk.stamp.len());
        let sets = sets
            .map(|(&(peer, bin), set)| interval_key(&peer, bin.into()).len() + set.encode().len());
        chunks.chain(sets).sum()
    }
}

#[cfg(test)]
mod tests {
    use concord_pullsync::Message;
    use rand::SeedableRng as _;

    use super::*;
    use crate::network::Event;
    use crate::scenario::Scenario;

    /// Uploads a chunk to the first of two replicas, and returns which of them agree after a minute. `alter` sees each
    /// message on its way.
    fn agreement(alter: fn(&mut Message<Real>)) -> [bool; 2] {
        let scenario = Scenario {
            replicas: 2,
            seed: 1,
            operations: 1,
            loss: 0.0,
            churn: 0.0,
            partitions: 0,
        };
        let mut rng = ChaCha8Rng::seed_from_u64(scenario.seed);
        let mut driver = Pullsync::new(scenario.replicas, &mut rng);
        let mut net = Network::new(&scenario, rng);
        for at in 0..scenario.replicas {
            net.hosts[at].is_up = true;
            driver.start(at, &mut net);
        }
        assert!(driver.operate(0, &mut net));
        while let Some((..60_000, event)) = net.advance() {
            match event {
                Event::Packet {
                    from,
                    to,
                    mut packet,
                } => {
                    for input in &mut packet.inputs {
                        if let Input::Message { message, .. } = input {
                            alter(message);
                        }
                    }
                    driver.receive(from, to, packet, &mut net);
                }
                Event::Timer { at, timer, .. } => driver.fire(at, timer, &mut net),
                _ => {}
            }
        }
        [0, 1].map(|at| driver.agrees(at))
    }

    #[test]
    fn replica_that_seals_a_page_without_its_chunks_disagrees() {
        assert_eq!(agreement(|_| {}), [true, true]);
        let omit_chunks = |message: &mut Message<Real>| {
            if let Message::Offer {
                hashes,
                fingerprints,
                ..
            } = message
            {
                hashes.clear();
                fingerprints.clear();
            }
        };
        assert_eq!(agreement(omit_chunks), [true, false]);
    }
}
