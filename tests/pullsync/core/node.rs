//! Tests one node, one input at a time, in cases that the models do not check: limits, failing stores, single outputs,
//! and defects of upstream.

use std::sync::Arc;

use bytes::Bytes;
use concord_base::machine::Machine as _;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::error::{ExchangeError, Reason, SealError};
use concord_pullsync::message::{Exchanged, Failure, Protocol, Purpose};
use concord_pullsync::puller::{Range, Worker, WorkerState};
use concord_pullsync::store::{Failing, Placed, Scan, Tombstone};
use concord_pullsync::{
    Chunk, Disk, Input, IntervalSet, Message, Mode, Neighbour, Output, Settings, Small, SmallData,
    State, Storage, StoreError, Write,
};

use super::server::Unreadable;
use super::small_streams::VALID_FINGERPRINT;

const MAX: u64 = u64::MAX;

type Net = Small<3>;
/// A stream id: the opener and a unique number.
type Stream = (u8, u32);

/// Returns a valid chunk with a verifiable stamp.
const fn chunk(address: u8) -> Chunk<Net> {
    Chunk {
        address,
        data: SmallData::Valid,
        stamp: true,
    }
}

fn settings(overlay: u8) -> Arc<Settings<Net>> {
    Arc::new(Settings {
        overlay,
        bins: 3,
        max_page: 2,
        pending_cancels: 2,
        verifier: (),
    })
}

/// Node 0. It syncs bin 2 from its peers at depth 2.
struct Rig {
    state: State<Net>,
    streams: u32,
}

type Outputs = Vec<Output<Net>>;

impl Rig {
    fn new() -> Self {
        Self::on(Disk::of(0))
    }

    fn on(disk: Disk<Net>) -> Self {
        Self {
            state: State::new(settings(0), disk),
            streams: 0,
        }
    }

    /// Returns a node that knows peer 1's cursor in bin 2, and waits for its workers' streams.
    fn knowing(cursor: u64) -> Self {
        let mut rig = Self::new();
        rig.change(2, &[1]);
        rig.cursor(1, cursor);
        rig
    }

    /// Returns a node whose hist worker has requested 1..=3 from peer 1, with ruid 7.
    fn pulling() -> (Self, Stream) {
        let mut rig = Self::knowing(3);
        let (stream, _) = rig.opened(1, hist(1, 3));
        (rig, stream)
    }

    /// Returns a node that wants three chunks and has received one.
    fn delivering() -> (Self, Stream) {
        let (mut rig, stream) = Self::pulling();
        rig.message(stream, offer(3, &[0x21, 0x22, 0x23]));
        rig.message(stream, delivery(0x22));
        (rig, stream)
    }

    /// Returns a node with a handler for peer 1 and ruid 7 that waits for bin 2.
    fn waiting() -> (Self, Stream) {
        let mut rig = Self::new();
        let stream = rig.accepted(Protocol::Pullsync);
        assert_eq!(rig.message(stream, Message::Ruid { ruid: 7 }), []);
        let outputs = rig.message(stream, get_range(1, MAX));
        assert_eq!(outputs, []);
        (rig, stream)
    }

    fn step(&mut self, input: Input<Net>) -> Outputs {
        let mut outputs = Vec::new();
        self.state.step(input, &mut outputs);
        outputs
    }

    fn message(&mut self, stream: Stream, message: Message<Net>) -> Outputs {
        self.step(Input::Message { stream, message })
    }

    fn ended(&mut self, stream: Stream, reason: Reason) -> Outputs {
        self.step(Input::Ended { stream, reason })
    }

    fn change(&mut self, depth: u8, peers: &[u8]) -> Outputs {
        let peers = peers.iter().map(|peer| Neighbour {
            peer: *peer,
            order: 9,
        });
        let peers = peers.collect();
        self.step(Input::Change { depth, peers })
    }

    /// Completes the fetch of a peer's cursors.
    fn cursor(&mut self, peer: u8, cursor: u64) -> Outputs {
        let (stream, outputs) = self.opened(peer, Purpose::Fetch);
        assert_eq!(outputs, [send(stream, Message::Syn)]);
        let cursors = vec![0, 0, cursor];
        self.message(stream, Message::Ack { cursors })
    }

    fn opened(&mut self, peer: u8, purpose: Purpose) -> (Stream, Outputs) {
        self.streams += 1;
        let stream = (0, self.streams);
        let outputs = self.step(Input::Opened {
            peer,
            purpose,
            stream,
            ruid: 7,
        });
        (stream, outputs)
    }

    /// Accepts a stream from peer 1.
    fn accepted(&mut self, protocol: Protocol) -> Stream {
        self.streams += 1;
        let stream = (1, self.streams);
        let outputs = self.step(Input::Accepted {
            peer: 1,
            stream,
            protocol,
        });
        assert_eq!(outputs, []);
        stream
    }

    fn put(&mut self, address: u8) -> Outputs {
        let (mode, chunks) = (Mode::Upload, vec![chunk(address)]);
        self.step(Input::Put { mode, chunks })
    }

    fn set(&self) -> Option<String> {
        let set = self.state.disk().intervals(&1, 2).unwrap();
        set.map(|set| set.encode())
    }

    fn seals(&mut self, from: u64, to: u64) {
        let mut disk = self.state.disk().clone();
        let mut set = IntervalSet::new(1);
        set.add(from, to).unwrap();
        disk.set_intervals(&1, 2, &set).unwrap();
        *self = Self::on(disk);
    }

    fn has(&self, address: u8) -> bool {
        self.state.disk().has(&address).unwrap()
    }
}

const fn pull(worker: Worker, from: u64, to: u64) -> Purpose {
    let range = Range { from, to };
    Purpose::Pull {
        bin: 2,
        worker,
        range,
    }
}

const fn hist(from: u64, to: u64) -> Purpose {
    pull(Worker::Hist, from, to)
}

const fn live(from: u64) -> Purpose {
    pull(Worker::Live, from, MAX)
}

const fn open(peer: u8, purpose: Purpose) -> Output<Net> {
    Output::Open { peer, purpose }
}

const fn canceled() -> Output<Net> {
    open(1, Purpose::Cancel { ruid: 7 })
}

const fn send(stream: Stream, message: Message<Net>) -> Output<Net> {
    Output::Send { stream, message }
}

const fn get_range(from: u64, to: u64) -> Message<Net> {
    Message::GetRange { bin: 2, from, to }
}

fn offer(topmost: u64, hashes: &[u8]) -> Message<Net> {
    Message::Offer {
        topmost,
        hashes: hashes.to_vec(),
        fingerprints: vec![VALID_FINGERPRINT; hashes.len()],
    }
}

fn want(bits: u8) -> Message<Net> {
    let bit_vector = Bytes::copy_from_slice(&[bits]);
    Message::Want { bit_vector }
}

fn delivery(address: u8) -> Message<Net> {
    let chunk = chunk(address);
    Message::Delivery(chunk.into())
}

fn written(mode: Mode, addresses: &[u8]) -> Output<Net> {
    let chunks = addresses.iter().map(|address| chunk(*address)).collect();
    Output::Write(Write::Put { mode, chunks })
}

fn exchanged(purpose: Purpose, stored: &[u8], result: Result<u64, Failure>) -> Output<Net> {
    let Purpose::Pull { bin, worker, range } = purpose else {
        unreachable!("only pulls are exchanges");
    };
    Output::Exchanged(Exchanged {
        peer: 1,
        bin,
        worker,
        ruid: 7,
        range,
        stored: stored.to_vec(),
        rejected: Vec::new(),
        result,
    })
}

fn store_failed() -> Failure {
    let error = StoreError::Failed("a put fails on demand".into());
    Failure::Exchange(ExchangeError::Store(error))
}

fn sealed(outputs: &[Output<Net>]) -> Vec<String> {
    let sets = outputs.iter().filter_map(|output| match output {
        Output::Write(Write::SetIntervals { set, .. }) => Some(set.encode()),
        _ => None,
    });
    sets.collect()
}

#[test]
fn deleted_chunk_is_sealed_without_being_wanted() {
    let (mut rig, stream) = Rig::pulling();
    rig.put(0x21);
    rig.step(Input::Delete { address: 0x21 });
    let outputs = rig.message(stream, offer(1, &[0x21]));
    assert_eq!(outputs[0], send(stream, want(0)));
    assert_eq!(sealed(&outputs), ["1;1,1"]);
}

#[test]
fn chunk_that_is_deleted_after_its_delivery_is_not_stored() {
    let (mut rig, stream) = Rig::delivering();
    rig.put(0x22);
    rig.step(Input::Delete { address: 0x22 });
    rig.message(stream, delivery(0x21));
    rig.message(stream, delivery(0x23));
    assert_eq!(
        [0x21, 0x22, 0x23].map(|it| rig.has(it)),
        [true, false, true]
    );
}

#[test]
fn a_message_that_is_not_expected_ends_its_stream() {
    let (mut rig, stream) = Rig::delivering();
    let outputs = rig.message(stream, offer(3, &[]));
    let failure = Failure::Broken(Reason::Malformed);
    assert!(outputs.contains(&exchanged(hist(1, 3), &[0x22], Err(failure))));

    let mut rig = Rig::new();
    for protocol in [Protocol::Pullsync, Protocol::Cursors, Protocol::Cancel] {
        let stream = rig.accepted(protocol);
        let outputs = rig.message(stream, want(0));
        assert_eq!(outputs, [Output::Reset { stream }]);
        assert_eq!(
            rig.message(stream, Message::Syn),
            [],
            "it is not known any more"
        );
    }
    let stream = rig.accepted(Protocol::Pullsync);
    rig.message(stream, Message::Ruid { ruid: 1 });
    assert_eq!(rig.message(stream, want(0)), [Output::Reset { stream }]);
    assert_eq!(rig.state.node().server().registered().count(), 0);
}

/// Steps a copy of the node on a storage that always fails. Returns the outputs and the state of the hist worker.
fn step_unreadable(rig: &Rig, input: Input<Net>) -> (Outputs, Option<WorkerState>) {
    let (mut node, mut outputs) = (rig.state.node().clone(), Vec::new());
    node.step(&mut Unreadable, input, &mut outputs);
    (outputs, node.puller().worker(&1, 2, Worker::Hist))
}

#[test]
fn worker_fails_if_its_range_cannot_be_sealed() {
    let (rig, stream) = Rig::pulling();
    let message = offer(3, &[]);
    let failure = Failure::Seal(SealError::Store(StoreError::Failed("unreadable".into())));
    let outputs = vec![
        Output::Finish { stream },
        exchanged(hist(1, 3), &[], Err(failure)),
    ];
    assert_eq!(
        step_unreadable(&rig, Input::Message { stream, message }),
        (outputs, Some(WorkerState::Failed))
    );
}

#[test]
fn disconnection_ends_the_fetches_and_workers_that_wait_for_a_stream() {
    let mut rig = Rig::new();
    rig.change(2, &[1]);
    rig.step(Input::Disconnected { peer: 1 });
    assert_eq!(rig.change(2, &[1]), [open(1, Purpose::Fetch)]);
    rig.cursor(1, 3);
    rig.step(Input::Disconnected { peer: 1 });
    assert_eq!(rig.change(2, &[1]), [open(1, hist(1, 3)), open(1, live(4))]);
}

#[test]
fn range_whose_chunks_are_all_gone_gets_an_empty_offer() {
    let mut disk = Disk::of(0);
    disk.put(Mode::Upload, &[chunk(0x21)]).unwrap();
    disk.delete(&0x21).unwrap();
    let mut rig = Rig::on(disk);
    let stream = rig.accepted(Protocol::Pullsync);
    rig.message(stream, Message::Ruid { ruid: 7 });
    assert_eq!(
        rig.message(stream, get_range(1, 1)),
        [send(stream, offer(1, &[])), Output::Finish { stream }]
    );
}

#[test]
fn request_that_finds_part_of_a_page_arms_the_idle_timer() {
    let mut rig = Rig::new();
    rig.put(0x21);
    let stream = rig.accepted(Protocol::Pullsync);
    rig.message(stream, Message::Ruid { ruid: 7 });
    assert_eq!(
        rig.message(stream, get_range(1, MAX)),
        [Output::Arm { stream }]
    );
}

#[test]
fn waiting_handler_survives_only_eof_after_its_want() {
    for (has_want, reason, outlives) in [
        (true, Reason::Eof, true),
        (true, Reason::Reset, false),
        (false, Reason::Eof, false),
    ] {
        let (mut rig, stream) = Rig::waiting();
        if has_want {
            rig.message(stream, want(1));
        }
        rig.ended(stream, reason);
        let handler = rig.state.node().server().handler(&stream);
        assert_eq!(handler.is_some(), outlives, "{has_want}, {reason:?}");
    }
}

#[test]
fn finished_streams_and_consumed_cancels_leave_no_state() {
    let mut rig = Rig::new();
    let before = rig.state.clone();
    let cursors = rig.accepted(Protocol::Cursors);
    rig.message(cursors, Message::Syn);
    let cancel = rig.accepted(Protocol::Cancel);
    rig.message(cancel, Message::Cancel { ruid: 7 });
    let canceled = rig.accepted(Protocol::Pullsync);
    rig.message(canceled, Message::Ruid { ruid: 7 });
    assert_eq!(rig.state, before);
}

#[test]
fn a_fetch_of_cursors_ends_when_the_node_closes() {
    let mut rig = Rig::new();
    rig.change(2, &[1]);
    let (stream, _) = rig.opened(1, Purpose::Fetch);
    assert_eq!(rig.step(Input::Close), [Output::Reset { stream }]);
    assert_eq!(rig.state.node().expects(&stream), None);
}

/// Covers defect D18 of the specification.
#[test]
fn failed_put_is_the_exchange_error() {
    let (mut rig, stream) = Rig::delivering();
    rig.state.fail_next(Failing::Put);
    let expected = [exchanged(hist(1, 3), &[], Err(store_failed())), canceled()];
    assert_eq!(rig.ended(stream, Reason::Reset), expected);

    let (mut rig, stream) = Rig::delivering();
    rig.message(stream, delivery(0x21));
    rig.state.fail_next(Failing::Put);
    let outputs = rig.message(stream, delivery(0x23));
    assert!(outputs.contains(&exchanged(hist(1, 3), &[], Err(store_failed()))));
    assert_eq!((rig.set(), rig.state.node().has_retries()), (None, true));
}

/// Covers defect D19 of the specification.
#[test]
fn hook_is_called_only_for_stored_chunks() {
    let (mut rig, stream) = Rig::pulling();
    rig.message(stream, offer(3, &[0x21, 0x22]));
    assert_eq!(rig.message(stream, delivery(0x21)), []);
    let outputs = rig.message(stream, delivery(0x25));
    let called = outputs
        .iter()
        .any(|output| matches!(output, Output::Received { .. }));
    assert!(!called && !rig.has(0x21), "the page is discarded");
}

/// Covers defect D28 of the specification.
#[test]
fn unopened_stream_is_not_cancelled() {
    let mut rig = Rig::knowing(3);
    let (peer, purpose) = (1, hist(1, 3));
    for _ in 0..2 {
        assert_eq!(rig.step(Input::Unopened { peer, purpose }), []);
        assert!(rig.state.node().has_retries());
    }
}

/// Covers defect D33 of the specification.
#[test]
fn a_second_close_is_harmless() {
    let mut rig = Rig::new();
    rig.step(Input::Close);
    let closed = rig.state.clone();
    assert_eq!(rig.step(Input::Close), []);
    assert_eq!(rig.state, closed);
}

/// Covers defect D35 of the specification.
#[test]
fn seals_of_both_workers_survive() {
    let mut rig = Rig::new();
    rig.seals(1, 1);
    rig.change(2, &[1]);
    rig.cursor(1, 4);
    let (hist, _) = rig.opened(1, hist(2, 4));
    let (live, _) = rig.opened(1, live(5));
    rig.message(live, offer(8, &[]));
    let outputs = rig.message(hist, offer(3, &[]));
    assert_eq!(sealed(&outputs), ["1;1,3;5,8"]);
}

/// Covers defect D39 of the specification.
#[test]
fn a_silent_peer_does_not_stall_the_fetches_of_others() {
    let fetch = |peer| open(peer, Purpose::Fetch);
    let mut rig = Rig::new();
    assert_eq!(rig.change(2, &[1, 3]), [fetch(1), fetch(3)]);
}

/// Covers defect D41 of the specification.
#[test]
fn eviction_deletes_the_covering_interval_sets() {
    let mut rig = Rig::new();
    let (mode, chunks) = (Mode::Sync, vec![chunk(0x21)]);
    rig.step(Input::Put { mode, chunks });
    rig.put(0x22);
    rig.seals(1, 3);
    rig.change(2, &[1]);
    assert_eq!(rig.cursor(1, 3)[1..], [open(1, live(4))]);
    let (stream, _) = rig.opened(1, live(4));
    let addresses = vec![0x21, 0x22];
    let outputs = rig.step(Input::Evict { addresses });
    let deleted = Output::Write(Write::Evict { address: 0x21 });
    let expected = [
        Output::Write(Write::RemoveIntervals { peer: 1, bin: 2 }),
        Output::Sync,
        Output::Reset { stream },
        exchanged(live(4), &[], Err(Failure::Stopped)),
        canceled(),
        deleted,
        Output::Sync,
        Output::Evicted(Ok(vec![0x22])),
        open(1, hist(1, 3)),
        open(1, live(4)),
    ];
    assert_eq!(outputs, expected);
}

/// Returns a node whose hist worker has requested 1..=5 from peer 1, while peer 3 is delivering the chunk 0x21.
fn awaiting_another_peer() -> (Rig, Stream) {
    let mut rig = Rig::new();
    rig.change(2, &[1, 3]);
    rig.cursor(3, 1);
    let (slow, _) = rig.opened(3, hist(1, 1));
    rig.message(slow, offer(1, &[0x21]));
    rig.cursor(1, 5);
    let (stream, _) = rig.opened(1, hist(1, 5));
    (rig, stream)
}

#[test]
fn worker_leaves_a_chunk_to_another_peer_and_waits_only_when_it_returns() {
    let (mut rig, stream) = awaiting_another_peer();
    let first_page = offer(2, &[0x21, 0x22]);
    let outputs = rig.message(stream, first_page.clone());
    assert_eq!(outputs, [send(stream, want(0b10))]);
    let expected = [
        written(Mode::Sync, &[0x22]),
        Output::Sync,
        Output::Received {
            addresses: vec![0x22],
        },
        Output::Finish { stream },
        exchanged(hist(1, 5), &[0x22], Err(Failure::Postponed)),
        open(1, hist(3, 5)),
    ];
    assert_eq!(rig.message(stream, delivery(0x22)), expected);
    let (stream, _) = rig.opened(1, hist(3, 5));
    rig.message(stream, offer(5, &[0x23]));
    rig.message(stream, delivery(0x23));
    assert_eq!(rig.set().as_deref(), Some("1;3,5"));

    assert_eq!(rig.change(2, &[1, 3]), [open(1, hist(1, 2))]);
    let (stream, _) = rig.opened(1, hist(1, 2));
    let waits = [Output::Arm { stream }];
    assert_eq!(rig.message(stream, first_page), waits);
    for _ in 0..3 {
        assert_eq!(rig.step(Input::Idle { stream }), waits);
    }
    assert_eq!(rig.step(Input::Idle { stream }), [send(stream, want(0b01))]);
    rig.message(stream, delivery(0x21));
    assert_eq!(rig.set().as_deref(), Some("1;1,5"));
}

#[test]
fn postponed_live_page_delays_neither_worker() {
    let (mut rig, historical) = awaiting_another_peer();
    let (stream, _) = rig.opened(1, live(6));
    let expected = [
        send(stream, want(0)),
        Output::Finish { stream },
        exchanged(live(6), &[], Err(Failure::Postponed)),
        open(1, live(7)),
    ];
    assert_eq!(rig.message(stream, offer(6, &[0x21])), expected);
    let outputs = rig.message(historical, offer(2, &[0x21, 0x22]));
    assert_eq!(outputs, [send(historical, want(0b10))]);
}

/// A store that deletes its interval sets, and fails every read of them.
struct UnreadableSets;

impl Storage<Net> for UnreadableSets {
    fn has(&self, _: &u8) -> Result<bool, StoreError> {
        Ok(false)
    }
    fn chunk(&self, _: &u8) -> Result<Option<Chunk<Net>>, StoreError> {
        Ok(None)
    }
    fn is_upload(&self, _: &u8) -> Result<bool, StoreError> {
        Ok(false)
    }
    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<Net>, StoreError> {
        Unreadable.scan(bin, from, to, limit)
    }
    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        Ok(Vec::new())
    }
    fn put(&mut self, mode: Mode, chunks: &[Chunk<Net>]) -> Result<Vec<Placed>, StoreError> {
        Unreadable.put(mode, chunks)
    }
    fn evict(&mut self, _: &u8) -> Result<bool, StoreError> {
        Ok(true)
    }
    fn tombstone(&self, _: &u8) -> Result<Option<Tombstone<Net>>, StoreError> {
        Ok(None)
    }
    fn delete(&mut self, _: &u8) -> Result<bool, StoreError> {
        Ok(true)
    }
    fn intervals(&self, _: &u8, _: u8) -> Result<Option<IntervalSet>, StoreError> {
        Err(StoreError::Failed("unreadable".into()))
    }
    fn set_intervals(&mut self, _: &u8, _: u8, _: &IntervalSet) -> Result<(), StoreError> {
        Ok(())
    }
    fn reset_intervals(&mut self, _: Option<&u8>, _: Option<u8>) -> Result<u64, StoreError> {
        Ok(1)
    }
    fn other_stamps(&self, _: &u8) -> Result<Vec<bool>, StoreError> {
        Ok(Vec::new())
    }
    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        Ok(Vec::new())
    }
    fn epoch_met(&self, _: &u8) -> Result<Option<u64>, StoreError> {
        Ok(None)
    }
    fn meet_epoch(&mut self, _: &u8, _: Option<u64>) -> Result<(), StoreError> {
        Ok(())
    }
    fn remove_intervals(&mut self, _: &u8, _: u8) -> Result<bool, StoreError> {
        Ok(true)
    }
}

#[test]
fn finished_worker_is_retried_after_a_read_fails_during_an_eviction() {
    let mut rig = Rig::new();
    rig.seals(1, 3);
    rig.change(2, &[1]);
    rig.cursor(1, 3);
    let mut node = rig.state.node().clone();
    assert_eq!(
        node.puller().worker(&1, 2, Worker::Hist),
        Some(WorkerState::Finished)
    );
    let addresses = vec![0x21];
    node.step(
        &mut UnreadableSets,
        Input::Evict { addresses },
        &mut Vec::new(),
    );
    assert_eq!(
        node.puller().worker(&1, 2, Worker::Hist),
        Some(WorkerState::Failed)
    );
}
