//! Contrasts each upstream defect (spec 11) with the correct behavior.
//!
//! `pullsync/walks` covers D21, and D32 and D34 concern timing.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::machine::Machine as _;
use concord_systems::pullsync::error::{
    ArgumentError, ExchangeError, HandlerError, PageError, Reason,
};
use concord_systems::pullsync::exchange::{Exchange, Offered};
use concord_systems::pullsync::limits::MAX;
use concord_systems::pullsync::message::{Failure, Purpose};
use concord_systems::pullsync::puller::{Range, Worker};
use concord_systems::pullsync::server::{Canceled, HandlerState, Server, process_want};
use concord_systems::pullsync::store::{Failing, Page, Recording, Timer, collect};
use concord_systems::pullsync::strategy::{
    BinCheck, CancelDeadline, Collected, Cursor, EarlyCancel, EarlyWant, FailedScan, Hook, Keys,
    KeysOfBins, Partial, Presence, PutError, RangeCheck, Repeats, SecondClose, Stamps, Topmost,
    Unopened, Unregister, ZeroAddress,
};
use concord_systems::pullsync::{
    Chunk, Disk, Input, IntervalSet, Message, Mode, Neighbour, Output, Settings, Small, State,
    Storage, Strategies,
};

use crate::small::{CORRECT, chunk, delivery, holding, invalid, lacks, unstamped};

/// Opens an exchange and gives it an offer of chunks that the node does not have.
fn offer(
    (from, to): (u64, u64),
    topmost: u64,
    hashes: &[u8],
    how: &Strategies,
) -> (Exchange<Small>, Result<Offered, ExchangeError>) {
    let (mut exchange, _) = Exchange::open(1, from, to, 9).unwrap();
    let offered = exchange.offer(topmost, hashes, |_| Ok(false), how);
    (exchange, offered)
}

/// Delivers a page of these chunks, and returns the addresses that are kept.
fn deliver(chunks: &[Chunk<Small>], how: &Strategies) -> Result<Vec<u8>, ExchangeError> {
    let hashes: Vec<u8> = chunks.iter().map(|chunk| chunk.address).collect();
    let (mut exchange, _) = offer((1, 9), 9, &hashes, how);
    let mut kept = None;
    for chunk in chunks {
        kept = exchange
            .delivery(delivery(chunk.clone()), lacks, &(), how)?
            .complete;
    }
    let kept = kept.expect("everything was delivered").kept;
    Ok(kept.into_iter().map(|chunk| chunk.address).collect())
}

fn page(disk: &Disk<Small>, range: (i32, u64, u64), timer: Timer, how: &Strategies) -> Page<Small> {
    collect(disk, range, 9, timer, how).unwrap()
}

fn complete(topmost: u64, addresses: &[u8]) -> Page<Small> {
    let addresses = addresses.to_vec();
    Page::Complete { topmost, addresses }
}

fn server(how: Strategies) -> Server<Small> {
    Server::new(9, 9, how)
}

fn ended(stream: (u8, u32)) -> Canceled<Small> {
    Canceled {
        canceled: Some(stream),
        pending: false,
    }
}

const LOST: Canceled<Small> = Canceled {
    canceled: None,
    pending: false,
};

const NOTED: Canceled<Small> = Canceled {
    canceled: None,
    pending: true,
};

const P: (u8, u32) = (7, 1);
const Q: (u8, u32) = (8, 2);

fn is_running(server: &Server<Small>, stream: (u8, u32)) -> bool {
    server.handler(&stream).unwrap().is_running()
}

/// The peer that the node pulls from.
const PEER: u8 = 2;
/// The stream of the exchange.
const STREAM: (u8, u32) = (1, 2);
const HIST: Purpose = Purpose::Pull {
    bin: 1,
    worker: Worker::Hist,
    range: Range { from: 1, to: 2 },
};

/// A whole node that pulls 1..=2 of bin 1.
struct Pulling(State<Small>);

impl Pulling {
    /// Returns a node that knows the peer's cursors and has requested its streams.
    fn known(how: Strategies) -> Self {
        let settings = Settings {
            overlay: 1,
            bins: 2,
            max_page: 9,
            pending_cancels: 9,
            verifier: (),
            strategies: how,
        };
        let mut node = Self(State::new(Arc::new(settings), Disk::new(1, how)));
        let order = 1;
        node.step(Input::Change {
            depth: 1,
            peers: vec![Neighbour { peer: PEER, order }],
        });
        node.open(Purpose::Fetch, (1, 1), 0);
        let message = Message::Ack {
            cursors: vec![0, 2],
        };
        let outputs = node.step(Input::Message {
            stream: (1, 1),
            message,
        });
        let (peer, purpose) = (PEER, HIST);
        assert!(outputs.contains(&Output::Open { peer, purpose }));
        node
    }

    /// Returns a node that was offered two chunks under ruid 9 and has received the first.
    fn halfway(how: Strategies) -> (Self, Vec<Output<Small>>) {
        let mut node = Self::known(how);
        node.open(HIST, STREAM, 9);
        node.message(Message::Offer {
            topmost: 2,
            hashes: vec![0x11, 0x12],
            fingerprints: Vec::new(),
        });
        let outputs = node.message(Message::Delivery(delivery(chunk(0x11))));
        (node, outputs)
    }

    fn open(&mut self, purpose: Purpose, stream: (u8, u32), ruid: u32) {
        self.step(Input::Opened {
            peer: PEER,
            purpose,
            stream,
            ruid,
        });
    }

    fn message(&mut self, message: Message<Small>) -> Vec<Output<Small>> {
        let stream = STREAM;
        self.step(Input::Message { stream, message })
    }

    fn ended(&mut self, reason: Reason) -> Vec<Output<Small>> {
        let stream = STREAM;
        self.step(Input::Ended { stream, reason })
    }

    fn step(&mut self, input: Input<Small>) -> Vec<Output<Small>> {
        let mut outputs = Vec::new();
        self.0.step(input, &mut outputs);
        outputs
    }
}

/// Returns the failure that ended the exchange.
fn failure(outputs: &[Output<Small>]) -> Failure {
    let mut ends = outputs.iter().filter_map(|output| match output {
        Output::Exchanged(exchanged) => exchanged.result.clone().err(),
        _ => None,
    });
    ends.next().expect("the exchange failed")
}

/// Returns the ruids that the outputs cancel.
fn canceled(outputs: &[Output<Small>]) -> Vec<u32> {
    let cancels = outputs.iter().filter_map(|output| match output {
        Output::Open {
            purpose: Purpose::Cancel { ruid },
            ..
        } => Some(*ruid),
        _ => None,
    });
    cancels.collect()
}

fn received(outputs: &[Output<Small>]) -> Vec<u8> {
    let received = outputs.iter().filter_map(|output| match output {
        Output::Received { addresses } => Some(addresses.clone()),
        _ => None,
    });
    received.flatten().collect()
}

/// Covers defect D12 of the specification.
#[test]
fn a_want_sent_early_is_lost() {
    let disk = holding(&[0x11], CORRECT);
    let early = |how| {
        let mut server = server(how);
        server.open(P, 7, 5).unwrap();
        server.early_want(P, Bytes::from_static(&[1]));
        server.range(&disk, P, (1, 1, 1), Timer::Pending).unwrap();
        server.handler(&P).unwrap().early.clone()
    };
    let lost = Strategies {
        early_want: EarlyWant::Lost,
        ..CORRECT
    };
    assert_eq!(early(lost), None);
    assert_eq!(early(CORRECT).as_deref(), Some(&[1][..]));
}

/// Covers defect D13 of the specification.
#[test]
fn a_hash_offered_twice_loses_the_page() {
    let run = |how: &Strategies| {
        let (mut exchange, offered) = offer((1, 9), 9, &[0x11, 0x11], how);
        let count = offered.unwrap().count;
        let mut last = None;
        for _ in 0..count {
            let delivered = exchange.delivery(delivery(chunk(0x11)), lacks, &(), how);
            last = Some(delivered.map(|delivered| delivered.complete.map(|all| all.kept)));
        }
        (count, last.unwrap())
    };
    let twice = Strategies {
        repeats: Repeats::EachTime,
        ..CORRECT
    };
    assert_eq!(run(&twice), (2, Err(ExchangeError::UnsolicitedChunk)));
    assert_eq!(run(&CORRECT), (1, Ok(Some(vec![chunk(0x11)]))));
}

/// Covers defect D14 of the specification.
#[test]
fn a_zero_hash_is_requested() {
    let wanted = Strategies {
        zero: ZeroAddress::Wanted,
        ..CORRECT
    };
    let (exchange, offered) = offer((1, 9), 9, &[0x11, 0], &wanted);
    assert_eq!(offered.unwrap().count, 2);
    assert_eq!(exchange.outstanding(), [0x11, 0]);
    let (_, offered) = offer((1, 9), 9, &[0x11, 0], &CORRECT);
    assert_eq!(offered, Err(ExchangeError::ZeroAddress(1)));
}

/// Covers defect D15 of the specification.
#[test]
fn a_topmost_outside_the_range_is_accepted() {
    let unchecked = Strategies {
        topmost: Topmost::Unchecked,
        ..CORRECT
    };
    for topmost in [3, 0, 1000] {
        let (_, offered) = offer((10, 20), topmost, &[], &unchecked);
        assert_eq!(offered.unwrap().topmost, Some(topmost));
        let (_, offered) = offer((10, 20), topmost, &[], &CORRECT);
        let (from, to) = (10, 20);
        let refused = ExchangeError::TopmostOutOfRange { topmost, from, to };
        assert_eq!(offered, Err(refused));
    }
}

/// Covers defect D16 of the specification.
#[test]
fn the_largest_number_is_accepted_as_topmost() {
    let allowed = Strategies {
        topmost: Topmost::MaxAllowed,
        ..CORRECT
    };
    let unchecked = Strategies {
        topmost: Topmost::Unchecked,
        ..CORRECT
    };
    let (_, offered) = offer((5, MAX), MAX, &[], &allowed);
    assert_eq!(offered.unwrap().topmost, Some(MAX));
    for how in [unchecked, CORRECT] {
        let (exchange, offered) = offer((5, MAX), MAX, &[], &how);
        assert!(offered.is_err() && exchange.is_ended());
    }
}

/// Covers defect D17 of the specification.
#[test]
fn one_bad_stamp_loses_the_page() {
    let fatal = Strategies {
        stamps: Stamps::Fatal,
        ..CORRECT
    };
    let repaired = Strategies {
        stamps: Stamps::FatalIfLast,
        ..CORRECT
    };
    let refused = || Err(ExchangeError::InvalidStamp);
    let (first, last) = ([unstamped(1), chunk(2)], [chunk(2), unstamped(1)]);
    let only = [unstamped(1)];
    assert_eq!(deliver(&first, &fatal), refused());
    assert_eq!(deliver(&last, &fatal), refused());
    assert_eq!(deliver(&only, &fatal), refused());
    assert_eq!(deliver(&first, &repaired), Ok(vec![2]));
    assert_eq!(deliver(&last, &repaired), refused());
    assert_eq!(deliver(&only, &repaired), refused());
    assert_eq!(deliver(&first, &CORRECT), Ok(vec![2]));
    assert_eq!(deliver(&last, &CORRECT), Ok(vec![2]));
    assert_eq!(deliver(&only, &CORRECT), Ok(vec![]));
}

/// Covers defect D18 of the specification.
#[test]
fn the_error_of_the_put_is_hidden() {
    let run = |how| {
        let (mut node, _) = Pulling::halfway(how);
        node.0.fail_next(Failing::Put);
        failure(&node.ended(Reason::Eof))
    };
    let hidden = Strategies {
        put_error: PutError::Hidden,
        ..CORRECT
    };
    assert_eq!(run(hidden), Failure::Broken(Reason::Eof));
    let reported = run(CORRECT);
    assert!(matches!(
        reported,
        Failure::Exchange(ExchangeError::Store(_))
    ));
}

/// Covers defect D19 of the specification.
#[test]
fn the_hook_is_called_for_a_page_that_is_discarded() {
    let run = |how| {
        let (mut node, first) = Pulling::halfway(how);
        let second = node.message(Message::Delivery(delivery(invalid(0x12))));
        assert_eq!(
            failure(&second),
            Failure::Exchange(ExchangeError::InvalidChunk)
        );
        assert_eq!(node.0.disk().held().count(), 0);
        received(&[first, second].concat())
    };
    let before = Strategies {
        hook: Hook::BeforePut,
        ..CORRECT
    };
    assert_eq!(run(before), [0x11]);
    assert!(run(CORRECT).is_empty());
    let (mut node, _) = Pulling::halfway(CORRECT);
    let second = node.message(Message::Delivery(delivery(chunk(0x12))));
    assert_eq!(received(&second), [0x11, 0x12]);
}

/// Covers defect D20 of the specification.
#[test]
fn cached_chunk_blocks_propagation() {
    // B holds the chunk in its cache and is offered it by A; C pulls from B.
    let chain = |how: Strategies| {
        let mut disk = Disk::new(1, how);
        disk.put(Mode::Cache, &[unstamped(0x11)]).unwrap();
        let (mut exchange, _) = Exchange::<Small>::open(1, 1, 1, 9).unwrap();
        let offered = exchange.offer(1, &[0x11], |hash| disk.has(hash), &how);
        let wanted = offered.unwrap().count;
        let placed = disk.put(Mode::Sync, &[chunk(0x11)]).unwrap();
        let kept = disk.chunk(&0x11).unwrap().unwrap();
        (
            wanted,
            placed[0].bin_id,
            kept.stamp,
            disk.entries(1).count(),
        )
    };
    let data = Strategies {
        presence: Presence::Data,
        ..CORRECT
    };
    assert_eq!(chain(data), (0, None, false, 0));
    assert_eq!(chain(CORRECT), (1, Some(1), true, 1));
}

/// Covers defect D22 of the specification.
#[test]
fn a_bin_is_truncated_to_eight_bits() {
    let disk = holding(&[0x01, 0x11], CORRECT);
    let truncated = Strategies {
        bin: BinCheck::Truncated,
        ..CORRECT
    };
    for (bin, served) in [(256, 0x01), (257, 0x11), (-256, 0x01), (-255, 0x11)] {
        assert_eq!(
            page(&disk, (bin, 1, 1), Timer::Pending, &truncated),
            complete(1, &[served])
        );
        let refused = collect(&disk, (bin, 1, 1), 9, Timer::Pending, &CORRECT);
        let expected = PageError::Argument(ArgumentError::BinOutOfRange(bin));
        assert_eq!(refused, Err(expected));
    }
}

/// Covers defect D23 of the specification.
#[test]
fn bad_ranges_are_served() {
    let disk = holding(&[0x11], CORRECT);
    let served = Strategies {
        range: RangeCheck::Served,
        ..CORRECT
    };
    assert_eq!(
        page(&disk, (1, 5, 3), Timer::Pending, &served),
        complete(3, &[])
    );
    let live = page(&disk, (1, 2, 0), Timer::Fired, &served);
    assert_eq!(live, Page::Waiting { found: 0 });
    for (from, to) in [(5, 3), (2, 0)] {
        let refused = collect(&disk, (1, from, to), 9, Timer::Fired, &CORRECT);
        let expected = PageError::Argument(ArgumentError::InvalidRange { from, to });
        assert_eq!(refused, Err(expected));
    }
}

/// Covers defect D24 of the specification.
#[test]
fn ruids_of_all_peers_share_a_table() {
    let both = |how| {
        let mut server = server(how);
        server.open(P, 7, 5).unwrap();
        server.open(Q, 8, 5).unwrap();
        server
    };
    let shared = Strategies {
        keys: Keys::Shared,
        ..CORRECT
    };
    let mut faulty = both(shared);
    assert_eq!(faulty.registered().count(), 1);
    assert_eq!(faulty.cancel(7, 5), ended(Q));
    assert_eq!(faulty.cancel(7, 5).canceled, None);
    assert!(is_running(&faulty, P));

    let mut reference = both(CORRECT);
    assert_eq!(reference.cancel(7, 5), ended(P));
    assert!(is_running(&reference, Q));
    assert_eq!(reference.cancel(8, 5), ended(Q));
}

/// Covers defect D24 of the specification.
#[test]
fn any_peer_can_cancel_any_ruid() {
    let cancel = |how| {
        let mut server = server(how);
        server.open(P, 7, 5).unwrap();
        server.cancel(9, 5)
    };
    let shared = Strategies {
        keys: Keys::Shared,
        ..CORRECT
    };
    assert_eq!(cancel(shared), ended(P));
    assert_eq!(cancel(CORRECT), NOTED);
}

/// Covers defect D25 of the specification.
#[test]
fn a_handler_that_ends_unregisters_another() {
    let second = (7, 2);
    let cancel = |how| {
        let mut server = server(how);
        server.open(P, 7, 5).unwrap();
        server.open(second, 7, 5).unwrap();
        server.forget(P);
        server.cancel(7, 5)
    };
    let by_key = Strategies {
        unregister: Unregister::Key,
        ..CORRECT
    };
    assert_eq!(cancel(by_key), NOTED);
    assert_eq!(cancel(CORRECT), ended(second));
}

/// Covers defect D26 of the specification.
#[test]
fn a_cancel_that_comes_early_is_forgotten() {
    let disk = holding(&[], CORRECT);
    let run = |how| {
        let mut server = server(how);
        let noted = server.cancel(7, 9);
        let opened = server.open(P, 7, 9).unwrap();
        let ranged = server.range(&disk, P, (1, 1, MAX), Timer::Fired);
        (noted, opened.canceled, ranged.is_ok())
    };
    let forgotten = Strategies {
        early_cancel: EarlyCancel::Forgotten,
        ..CORRECT
    };
    assert_eq!(run(forgotten), (LOST, false, true));
    assert_eq!(run(CORRECT), (NOTED, true, false));
}

/// Covers defect D27 of the specification.
#[test]
fn the_cancel_expires_with_its_exchange() {
    let run = |how| canceled(&Pulling::halfway(how).0.ended(Reason::Timeout));
    let of_exchange = Strategies {
        cancel_deadline: CancelDeadline::OfExchange,
        ..CORRECT
    };
    assert!(run(of_exchange).is_empty());
    assert_eq!(run(CORRECT), [9]);
}

/// Covers defect D28 of the specification.
#[test]
fn ruid_0_is_cancelled_when_none_was_sent() {
    let run = |how| {
        canceled(&Pulling::known(how).step(Input::Unopened {
            peer: PEER,
            purpose: HIST,
        }))
    };
    let zero = Strategies {
        unopened: Unopened::ZeroCanceled,
        ..CORRECT
    };
    assert_eq!(run(zero), [0]);
    assert!(run(CORRECT).is_empty());
}

/// Covers defect D29 of the specification.
#[test]
fn one_collected_chunk_suppresses_all_deliveries() {
    let mut disk = holding(&[0x11, 0x12], CORRECT);
    disk.delete(&0x11).unwrap();
    let run = |how| process_want(&disk, &[0x11, 0x12], &[3], &how).unwrap();
    let nothing = Strategies {
        collected: Collected::NothingDelivered,
        ..CORRECT
    };
    assert_eq!(run(nothing).deliveries, []);
    assert_eq!(run(CORRECT).deliveries, [chunk(0x12)]);
    assert_eq!(run(nothing).missing, [0x11]);
}

/// Covers defect D30 of the specification.
#[test]
fn cursor_regresses_after_a_deletion() {
    let deleted = |how| {
        let mut disk = holding(&[0x11, 0x12, 0x13], how);
        disk.delete(&0x13).unwrap();
        disk
    };
    let surviving = Strategies {
        cursor: Cursor::Surviving,
        ..CORRECT
    };
    let disk = deleted(surviving);
    assert_eq!(disk.cursors().unwrap()[1], 2);
    let ask = |from, timer| page(&disk, (1, from, 3), timer, &surviving);
    assert_eq!(ask(3, Timer::Fired), Page::Waiting { found: 0 });
    assert_eq!(ask(1, Timer::Pending), Page::Waiting { found: 2 });
    assert_eq!(ask(1, Timer::Fired), complete(2, &[0x11, 0x12]));

    let disk = deleted(CORRECT);
    assert_eq!(disk.cursors().unwrap()[1], 3);
    let ask = |from| page(&disk, (1, from, 3), Timer::Pending, &CORRECT);
    assert_eq!(ask(3), complete(3, &[]));
    assert_eq!(ask(1), complete(3, &[0x11, 0x12]));
}

/// Covers defect D31 of the specification.
#[test]
fn a_failing_iteration_completes_the_page() {
    let run = |how: &Strategies| {
        let mut disk = holding(&[0x11], CORRECT);
        let failing = Recording {
            disk: &mut disk,
            writes: &mut Vec::new(),
            failing: &Cell::new(Some(Failing::Scan)),
        };
        let mut server = server(*how);
        server.open(P, 7, 5).unwrap();
        let page = collect(&failing, (1, 1, MAX), 9, Timer::Fired, how);
        failing.failing.set(Some(Failing::Scan));
        let ranged = server.range(&failing, P, (1, 1, MAX), Timer::Fired);
        (page, ranged, server.handler(&P).unwrap().state.clone())
    };
    let taken = Strategies {
        failed_scan: FailedScan::Complete,
        ..CORRECT
    };
    assert_eq!(run(&taken).0, Ok(complete(MAX, &[])));
    let (page, ranged, state) = run(&CORRECT);
    assert!(matches!(page, Err(PageError::Store(_))));
    assert!(matches!(
        ranged,
        Err(HandlerError::Page(PageError::Store(_)))
    ));
    assert_eq!(state, HandlerState::Finished);
}

/// Covers defect D33 of the specification.
#[test]
fn second_close_halts_the_node() {
    let run = |how| {
        let mut node = Pulling::known(how);
        node.step(Input::Close);
        assert!(!node.0.node().halted());
        node.step(Input::Close);
        node.0.node().halted()
    };
    let fatal = Strategies {
        second_close: SecondClose::Fatal,
        ..CORRECT
    };
    assert!(run(fatal));
    assert!(!run(CORRECT));
}

/// Covers defect D43 of the specification.
#[test]
fn partially_received_page_is_sealed() {
    let run = |how| {
        let (mut node, _) = Pulling::halfway(how);
        let outputs = node.ended(Reason::Eof);
        assert_eq!(failure(&outputs), Failure::Broken(Reason::Eof));
        let disk = node.0.disk();
        assert_eq!(disk.held().copied().collect::<Vec<_>>(), [0x11]);
        let set = disk.intervals(&PEER, 1).unwrap();
        set.is_some_and(|set| set.contains(2))
    };
    let sealed = Strategies {
        partial: Partial::Sealed,
        ..CORRECT
    };
    assert!(run(sealed));
    assert!(!run(CORRECT));
}

/// Covers defect D45 of the specification.
#[test]
fn bin_1_prefix_also_matches_bins_10_to_19() {
    let full = |how| {
        let mut disk: Disk<Small> = Disk::new(1, how);
        for bin in [1, 2, 10, 19, 20, 31] {
            disk.set_intervals(&7, bin, &IntervalSet::new(1)).unwrap();
        }
        disk
    };
    let left = |disk: &Disk<Small>| disk.sets().map(|(key, _)| key.1).collect::<Vec<_>>();
    let prefix = Strategies {
        keys_of_bins: KeysOfBins::Prefix,
        ..CORRECT
    };
    let mut faulty = full(prefix);
    assert!(faulty.remove_intervals(&7, 1).unwrap());
    assert_eq!(left(&faulty), [2, 20, 31]);
    assert_eq!(full(prefix).reset_intervals(None, Some(3)), Ok(5));

    let mut reference = full(CORRECT);
    assert!(reference.remove_intervals(&7, 1).unwrap());
    assert_eq!(left(&reference), [2, 10, 19, 20, 31]);
    assert_eq!(full(CORRECT).reset_intervals(None, Some(3)), Ok(2));
}
