//! Pullsync's intervals: a record of the chunks that need not be requested again.
//!
//! A server numbers the chunks of each *bin* (a part of the address space) in the order of their arrival. A puller
//! requests a range of these numbers, gets an offer of addresses, and fetches the chunks that it lacks. It then *seals*
//! the range by adding it to a set of intervals, and from then on requests only the gaps. One worker pulls old chunks
//! while another waits for new ones, so ranges are sealed out of order.
//!
//! A sealed range is never requested again. Its chunks must therefore reach the disk before its interval does.
//!
//! Here, the server has two chunks and gets a third at any time. Each stream delivers in order. Once, the connection
//! can break, or the puller can crash, even between two writes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use concord::systems::machine::Machine;
use concord::systems::pullsync::{self, Input, Neighbour, Output, Settings, Small, Strategies};
use concord::systems::pullsync::{Chunk, Disk, Mode, SmallData, Write};
use concord::{Check, Verdict};
use stateright::{Checker, Model, Property};

/// Small integers in place of hashes and signatures, with two bins.
type Space = Small<2>;
/// The node that opened a stream, and the stream's number.
type Stream = (u8, u32);

const SERVER: u8 = 0;
const PULLER: u8 = 1;
/// The addresses of the chunks with the numbers 1, 2 and 3. The upper four bits are the bin.
const CHUNKS: [u8; 3] = [0x11, 0x12, 0x13];

#[derive(Clone)]
struct Pullsync {
    /// The seeded bug: the writes of one step reach the puller's disk in reverse order.
    reorders_writes: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct State {
    /// The code under check: the server and the puller.
    nodes: [pullsync::State<Space>; 2],
    /// The inputs on their way to each node, by stream.
    network: BTreeMap<(u8, Stream), VecDeque<Input<Space>>>,
    /// The part of the puller's storage that survives a crash.
    disk: Disk<Space>,
    /// The puller's writes that have not yet reached `disk`.
    writes: VecDeque<Write<Space>>,
    streams: u32,
    uploads: usize,
    has_failed: bool,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Upload,
    Deliver { node: u8, stream: Stream },
    Write,
    Disconnect,
    Crash,
}

impl Model for Pullsync {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            nodes: [SERVER, PULLER].map(|node| start(Disk::of(node))),
            network: BTreeMap::new(),
            disk: Disk::of(PULLER),
            writes: VecDeque::new(),
            streams: 0,
            uploads: 0,
            has_failed: false,
        };
        state.upload();
        state.upload();
        state.reconnect();
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !state.has_failed {
            actions.extend([Action::Disconnect, Action::Crash]);
        }
        // The puller waits for its disk. Pausing the server too keeps the search small.
        if !state.writes.is_empty() {
            return actions.push(Action::Write);
        }
        if state.uploads < CHUNKS.len() {
            actions.push(Action::Upload);
        }
        for &(node, stream) in state.network.keys() {
            actions.push(Action::Deliver { node, stream });
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Upload => state.upload(),
            Action::Deliver { node, stream } => {
                let input = state.network.get_mut(&(node, stream))?.pop_front()?;
                state.network.retain(|_, inputs| !inputs.is_empty());
                state.step(node, input);
            }
            Action::Write if self.reorders_writes => state.disk.apply(&state.writes.pop_back()?),
            Action::Write => state.disk.apply(&state.writes.pop_front()?),
            Action::Disconnect | Action::Crash => {
                if action == Action::Crash {
                    state.writes.clear();
                    state.nodes[usize::from(PULLER)] = start(state.disk.clone());
                }
                state.has_failed = true;
                state.reconnect();
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("sealed_chunks_are_stored", |_, state| {
                (1..).zip(CHUNKS).all(|(number, address)| {
                    let is_sealed = state
                        .sealed()
                        .any(|(from, to)| (from..=to).contains(&number));
                    !is_sealed || state.disk.held().any(|held| *held == address)
                })
            }),
            // Once nothing is in flight, the intervals have merged into one that covers every upload.
            Property::<Self>::always("no_gap_remains", |_, state| {
                let is_idle = state.network.is_empty() && state.writes.is_empty();
                !is_idle || state.sealed().eq([(1, state.uploads as u64)])
            }),
            Property::<Self>::sometimes("seals_around_a_gap", |_, state| {
                state.sealed().eq([(1, 1), (3, 3)])
            }),
        ]
    }
}

impl State {
    /// Returns the first and the last number of each interval on the puller's disk.
    fn sealed(&self) -> impl Iterator<Item = (u64, u64)> {
        self.disk.sets().flat_map(|(_, set)| set.ranges())
    }

    fn upload(&mut self) {
        let chunk = Chunk {
            address: CHUNKS[self.uploads],
            data: SmallData::Valid,
            stamp: true,
        };
        self.uploads += 1;
        let mode = Mode::Upload;
        let chunks = vec![chunk];
        self.step(SERVER, Input::Put { mode, chunks });
    }

    /// Ends all streams, and announces the server to the puller.
    fn reconnect(&mut self) {
        self.network.clear();
        self.step(SERVER, Input::Disconnected { peer: PULLER });
        self.step(PULLER, Input::Disconnected { peer: SERVER });
        let peer = SERVER;
        let depth = 1;
        let peers = vec![Neighbour { peer, order: depth }];
        self.step(PULLER, Input::Change { depth, peers });
    }

    /// Passes an input to a node, and performs the node's outputs.
    fn step(&mut self, node: u8, input: Input<Space>) {
        let mut outputs = Vec::new();
        self.nodes[usize::from(node)].step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Open { peer, purpose } => {
                    self.streams += 1;
                    let stream = (node, self.streams);
                    let accepted = Input::Accepted {
                        peer: node,
                        stream,
                        protocol: purpose.protocol(),
                    };
                    let opened = Input::Opened {
                        peer,
                        purpose,
                        stream,
                        ruid: self.streams,
                    };
                    self.step(peer, accepted);
                    self.step(node, opened);
                }
                Output::Send { stream, message } => {
                    let peer = if node == SERVER { PULLER } else { SERVER };
                    let inputs = self.network.entry((peer, stream)).or_default();
                    inputs.push_back(Input::Message { stream, message });
                }
                // When this timer fires, the server offers the chunks that it has instead of waiting for more.
                Output::Arm { stream } => {
                    let inputs = self.network.entry((node, stream)).or_default();
                    inputs.push_back(Input::Idle { stream });
                }
                Output::Write(write) if node == PULLER => self.writes.push_back(write),
                _ => {}
            }
        }
    }
}

fn start(disk: Disk<Space>) -> pullsync::State<Space> {
    let settings = Settings {
        overlay: *disk.overlay(),
        bins: 2,
        // With one chunk per offer, the historical worker can leave a gap below the live one.
        max_page: 1,
        pending_cancels: 1,
        verifier: (),
        strategies: Strategies::CORRECT,
    };
    pullsync::State::new(Arc::new(settings), disk)
}

#[test]
fn puller_seals_only_stored_chunks() {
    let model = Pullsync {
        reorders_writes: false,
    };
    let concord = Check::new(model.clone()).run();
    concord.assert_holds();
    println!("{concord}");

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_properties();
    assert_eq!(stateright.unique_state_count(), concord.states());
}

#[test]
fn reordered_writes_seal_a_missing_chunk() {
    let model = Pullsync {
        reorders_writes: true,
    };
    let concord = Check::new(model.clone()).run();
    println!("{concord}");
    let property = "sealed_chunks_are_stored";
    assert_eq!(concord.verdict(property), Verdict::Violated);

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_any_discovery(property);
}
