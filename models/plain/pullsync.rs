//! Pullsync's intervals: a record of the chunks that need not be requested again.
//!
//! A server numbers the chunks of each *bin* (a part of the address space) in the order of their arrival. A puller
//! requests a range of these numbers, gets an offer of addresses, and fetches the chunks that it lacks. It then *seals*
//! the range by adding it to a set of intervals, and from then on requests only the gaps. One worker pulls old chunks
//! while another waits for new ones, so ranges are sealed out of order.
//!
//! A sealed range is never requested again. Its chunks must therefore reach the disk before its interval does.
//!
//! Here, the server has all chunks but the last, which it gets at any time. Each stream delivers in order. Once, the
//! connection can break, or the puller can crash, even between two writes.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use concord_base::machine::Machine;
use concord_pullsync::{self as pullsync, Input, Neighbour, Output, Settings, Small};
use concord_pullsync::{Chunk, Disk, IntervalSet, Message, Mode, SmallData, Write};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// Small integers in place of hashes and signatures, with two bins.
type Space = Small<2>;
/// The node that opened a stream, and the stream's number.
type Stream = (u8, u32);

/// The numbers of chunks that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=15;
/// The number of chunks, unless another is chosen.
pub const DEFAULT_SIZE: usize = 3;
const SERVER: u8 = 0;
const PULLER: u8 = 1;
/// The upper four bits of an address are the bin, and the lower four are the chunk's number from 1.
const BIN: u8 = 0x10;

/// The model.
#[derive(Clone)]
pub struct Pullsync {
    chunks: u8,
    /// The seeded bug: the writes of one step reach the puller's disk in reverse order.
    reorders_writes: bool,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    /// The code under check: the server and the puller.
    nodes: [pullsync::State<Space>; 2],
    /// The inputs on their way to each node, by stream.
    network: BTreeMap<(u8, Stream), VecDeque<Input<Space>>>,
    /// The part of the puller's storage that survives a crash.
    disk: Disk<Space>,
    /// The puller's writes that have not yet reached `disk`.
    writes: VecDeque<Write<Space>>,
    streams: u32,
    uploads: u8,
    has_failed: bool,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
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
        for _ in 1..self.chunks {
            state.upload();
        }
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
        if state.uploads < self.chunks {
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

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        Some(match action {
            Action::Upload => format!("server: gets chunk {}", state.uploads + 1),
            Action::Deliver { node, stream } => {
                let name = if node == SERVER { "server" } else { "puller" };
                let input = state.network.get(&(node, stream))?.front()?;
                format!("{name}: {}", describe(input))
            }
            Action::Write => {
                let next = self.next_state(state, action)?;
                if !next.sealed().eq(state.sealed()) {
                    format!("disk: seals {:?}", Vec::from_iter(next.sealed()))
                } else if !next.stored().eq(state.stored()) {
                    format!("disk: stores chunks {:?}", Vec::from_iter(next.stored()))
                } else {
                    "disk: stores metadata".into()
                }
            }
            Action::Disconnect => "puller: reconnects".into(),
            Action::Crash => "puller: crashes and restarts".into(),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("sealed_chunks_are_stored", |model, state| {
                (1..=u64::from(model.chunks)).all(|number| !state.has_skipped(number))
            }),
            // Once nothing is in flight, the intervals have merged into one that covers every upload.
            Property::<Self>::always("no_gap_remains", |_, state| {
                let is_idle = state.network.is_empty() && state.writes.is_empty();
                !is_idle || state.sealed().eq([1..=u64::from(state.uploads)])
            }),
            // Each set that the puller writes behaves as the list of its numbers does, for every range of chunks.
            Property::<Self>::always("intervals_match_numbers", |model, state| {
                let Some(Write::SetIntervals { set, .. }) = state.writes.front() else {
                    return true;
                };
                let last = u64::from(model.chunks);
                (1..=last).all(|from| (from..=last).all(|to| matches_numbers(set, from..=to)))
            }),
            Property::<Self>::sometimes("seals_around_a_gap", |model, state| {
                let last = u64::from(model.chunks);
                state.sealed().eq([1..=1, last..=last])
            }),
        ]
    }
}

impl Pullsync {
    /// Returns the model of a server with `chunks`, with or without the seeded bug.
    pub fn new(chunks: usize, has_bug: bool) -> Self {
        assert!(SIZES.contains(&chunks), "a chunk's number has four bits");
        Self {
            chunks: chunks as u8,
            reorders_writes: has_bug,
        }
    }
}

impl State {
    /// Returns the intervals on the puller's disk.
    fn sealed(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        self.disk.sets().flat_map(|(_, set)| set.iter())
    }

    /// Returns the numbers of the chunks on the puller's disk.
    fn stored(&self) -> impl Iterator<Item = u64> {
        self.disk.held().map(|address| u64::from(address ^ BIN))
    }

    /// Returns whether a chunk is sealed, but not stored.
    fn has_skipped(&self, number: u64) -> bool {
        let is_sealed = self.sealed().any(|range| range.contains(&number));
        is_sealed && !self.stored().any(|stored| stored == number)
    }

    fn upload(&mut self) {
        self.uploads += 1;
        let chunk = Chunk {
            address: BIN | self.uploads,
            data: SmallData::Valid,
            stamp: true,
        };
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

/// Returns whether the methods of `set` treat `range` as the set's numbers demand.
fn matches_numbers(set: &IntervalSet, range: RangeInclusive<u64>) -> bool {
    let numbers = set.iter().flatten();
    let (inside, outside): (Vec<u64>, Vec<u64>) =
        numbers.partition(|number| range.contains(number));
    let missing = Vec::from_iter(range.clone().filter(|number| !inside.contains(number)));
    let only_range = IntervalSet::from_iter([range.clone()]);
    let mut rest = set.clone();
    rest.remove(range.clone());

    set.contains_range(range.clone()) == missing.is_empty()
        && set.overlaps(range.clone()) != inside.is_empty()
        && set.gaps(range).flatten().eq(missing)
        && set.intersection(&only_range).flatten().eq(inside)
        && rest.len() == outside.len() as u128
        && rest.iter().flatten().eq(outside)
}

fn start(disk: Disk<Space>) -> pullsync::State<Space> {
    let settings = Settings {
        overlay: *disk.overlay(),
        bins: 2,
        // With one chunk per offer, the historical worker can leave a gap below the live one.
        max_page: 1,
        pending_cancels: 1,
        verifier: (),
    };
    pullsync::State::new(Arc::new(settings), disk)
}

impl fmt::Display for Pullsync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} chunks, 1 server, 1 puller, ", self.chunks)?;
        write!(f, "1 crash or broken connection")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sealed = Vec::from_iter(self.sealed());
        let stored = Vec::from_iter(self.stored());
        writeln!(
            f,
            "the disk has the intervals {sealed:?} and the chunks {stored:?}"
        )?;
        for number in (1..=u64::from(self.uploads)).filter(|&number| self.has_skipped(number)) {
            writeln!(
                f,
                "after a crash, chunk {number} would never be requested again"
            )?;
        }
        Ok(())
    }
}

/// Says what a node does with an input from `State::network`.
fn describe(input: &Input<Space>) -> String {
    let Input::Message { message, .. } = input else {
        return "stops waiting for more chunks".into();
    };
    match message {
        Message::Syn => "is asked for its highest number".into(),
        Message::Ack { .. } | Message::AckWithEpochs { .. } => "learns the highest number".into(),
        Message::Ruid { ruid } => format!("opens request {ruid}"),
        Message::GetRange { from, .. } => format!("is asked for chunks from {from}"),
        Message::Offer { topmost, .. } => format!("is offered chunks up to {topmost}"),
        Message::Want { .. } => "learns which chunks are wanted".into(),
        Message::Delivery(_) => "receives a chunk".into(),
        Message::Cancel { ruid } => format!("cancels request {ruid}"),
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Pullsync::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Pullsync) -> usize {
    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.spawn_bfs().join();
    // Violations come first, because a search that has stopped can leave `sometimes` properties unreached.
    for property in checker.model().properties() {
        match property.expectation {
            Expectation::Always => checker.assert_no_discovery(property.name),
            Expectation::Eventually => panic!("stateright misses violations on cycles"),
            Expectation::Sometimes => {}
        }
    }
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn puller_seals_only_stored_chunks() {
    assert_eq!(check(Pullsync::new(DEFAULT_SIZE, false)), 2623);
}

#[test]
#[should_panic(expected = r#"Unexpected "sealed_chunks_are_stored" counterexample"#)]
fn reordered_writes_seal_a_missing_chunk() {
    check(Pullsync::new(DEFAULT_SIZE, true));
}
