//! The functions whose instructions are counted. Each prepares deterministic data, then repeats one operation `calls`
//! times.

use std::hint::black_box;
use std::num::NonZeroU64;
use std::sync::Arc;

use bytes::Bytes;
use concord_broadcast::{Inbox, Receipt};
use concord_catalog::shell::SharedEngine;
use concord_catalog::{EngineOptions, Level, Route, Settings};
use concord_causal as causal;
use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Name, Node};
use concord_counter::shell::Live;
use concord_counter::transfer::{
    self, Cache, Capacity, Entries, Memtable, Message, Origin, Record, RootDigest, Version,
};
use concord_counter::{DataKey, Direction, Generation};
use concord_pullsync::IntervalSet;
use concord_pullsync::chunk::{self, Kind};

/// A function whose instructions are counted.
pub(crate) struct Case {
    pub(crate) name: &'static str,
    /// The number of calls, chosen to give a few million instructions.
    pub(crate) calls: u64,
    /// The number of operations per call.
    pub(crate) operations: u64,
    pub(crate) run: fn(u64),
}

const fn case(name: &'static str, calls: u64, operations: u64, run: fn(u64)) -> Case {
    Case {
        name,
        calls,
        operations,
        run,
    }
}

pub(crate) const CASES: &[Case] = &[
    // Runs for each counted event. There are three ways to increment.
    case("counter/local", 200_000, 1, count_alone),
    case("counter/handle", 200_000, 1, count_by_handle),
    case("counter/key", 20_000, 1, count_by_key),
    // Runs for each displayed count.
    case("counter/read", 20_000, 1, read),
    // Runs for each message that a node receives.
    case("counter/merge", 20, SUB_COUNTERS as u64, merge),
    // Runs for each increment that a node serves.
    case("counter/increment", 20_000, 1, increment),
    // Runs for each commit of a node.
    case("counter/commit", 1_000, 1, commit),
    // Runs for each received message.
    case("causal/delivery", 5, MESSAGES as u64, deliver),
    // Run for each received chunk: recording its position, and checking its hashes.
    case("pullsync/addition", 50, RANGES, add_ranges),
    case("pullsync/validation", 100, 1, validate),
    // Runs for each routed request.
    case("catalog/lookup", 200, ROUTES, look_up),
    // Runs for each published message.
    case("broadcast/message", 20_000, 1, pass_on),
];

/// Returns a deterministic pseudo-random value for `number`.
fn scattered(number: u64) -> u64 {
    let mixed = (number + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93)
}

fn data_key() -> DataKey {
    DataKey::new("/LIKES/INCR/t1")
}

fn count_alone(calls: u64) {
    let live = Live::new();
    let mut handle = live.local_handle(&data_key(), Direction::Incr);
    for _ in 0..calls {
        black_box(&mut handle).add_one();
    }
    assert_eq!(live.read(&data_key()), calls);
}

fn count_by_handle(calls: u64) {
    let live = Live::new();
    let handle = live.handle(&data_key(), Direction::Incr);
    for _ in 0..calls {
        black_box(&handle).add_one();
    }
    assert_eq!(live.read(&data_key()), calls);
}

fn count_by_key(calls: u64) {
    let live = Live::new();
    let keys: Vec<String> = (0..128).map(|key| format!("/LIKES/INCR/t{key}")).collect();
    let mut writer = live.writer();
    keys.iter()
        .for_each(|key| writer.increment(key).expect("the key is valid"));
    for key in keys.iter().cycle().take(calls as usize) {
        writer.increment(black_box(key)).expect("the key is valid");
    }
}

const SUB_COUNTERS: u32 = 1_000;

fn read(calls: u64) {
    let live = Live::new();
    live.load(&data_key(), [7, 2]);
    let reader = live.reader(&data_key());
    for _ in 0..calls {
        assert_eq!(black_box(&reader).value(), 5);
    }
}

/// Returns the configuration and the empty cache of a node.
fn counter_node() -> (transfer::Config, Cache) {
    let config = transfer::Config::new("n", Generation([0; 16]));
    let cache = Cache::new(&config, Capacity::of_bytes(1 << 20));
    (config, cache)
}

/// Merges a peer's entries into cached counters, up to their log record. Copying the entries is counted too.
fn merge(calls: u64) {
    let (config, mut cache) = counter_node();
    let table = Memtable::default();
    let mut replica = transfer::Replica::new(config);
    replica.set_root_digest(RootDigest::default());
    let keys = (0..SUB_COUNTERS).map(|key| format!("/STATS/incr/k{key}/a/{}", Generation([1; 16])));
    let keys = Entries::from_iter(keys.map(|key| (key, Version::default())));
    for total in 1..=calls {
        let version = Version {
            priority: total,
            total,
        };
        let entries = Entries::from_iter(keys.iter().map(|(key, _)| (key, version)));
        let message = Message::Merge {
            entries,
            depth: None,
        };
        let origin = Origin {
            node: "a",
            connection: 0,
            incarnation: 0,
        };
        let Ok((merge, _)) = replica.receive_cached(origin, message, None, &mut cache, &table);
        black_box(merge.record());
        cache.raise(&merge);
    }
    assert_eq!(
        cache.get("k0").map(|cached| cached.sums()),
        Some([calls.into(), 0])
    );
}

/// Stages an increment of a cached key.
fn increment(calls: u64) {
    let (_, mut cache) = counter_node();
    let key = data_key();
    let Ok(_) = cache.fetch(&key, &Memtable::default());
    for total in 1..=calls {
        let mut cached = cache.get(black_box(key.as_str())).expect("it is cached");
        assert_eq!(cached.add(Direction::Incr, black_box(1)), total);
    }
}

/// Stages an increment of a cached key, and commits it into a log record.
fn commit(calls: u64) {
    let (_, mut cache) = counter_node();
    let key = data_key();
    let Ok(_) = cache.fetch(&key, &Memtable::default());
    for total in 1..=calls {
        let mut cached = cache.get(black_box(key.as_str())).expect("it is cached");
        assert_eq!(cached.add(Direction::Incr, 1), total);
        cache.commit(black_box(&mut Record::default()));
    }
}

const MESSAGES: usize = 100;

/// Delivers messages of four members, shuffled within windows of ten, at a fifth that sends nothing.
fn deliver(calls: u64) {
    const ARRIVAL_ORDER: [usize; 10] = [3, 7, 0, 9, 4, 1, 8, 2, 6, 5];
    /// The maximum number of other members' messages that a sender has not delivered yet.
    const IN_FLIGHT: usize = 5;
    let group = Group::new(["a", "b", "c", "d", "e"].map(Name::new)).expect("the names are valid");
    let start = |me| {
        let settings = causal::Settings::new(group.clone(), me);
        let store = Store::new(&settings);
        Replica::new(Arc::new(settings), store, 1)
    };
    let mut senders: Vec<Replica> = group.peers(Node(0)).map(start).collect();
    let mut sent: Vec<Update> = Vec::new();
    for number in 0..MESSAGES {
        let sender = &mut senders[scattered(number as u64) as usize % (group.size() - 1)];
        for update in &sent[..number.saturating_sub(IN_FLIGHT)] {
            sender.apply(update.clone()).expect("a member sent it");
        }
        let submitted = sender.submit(&FramedRequest::Send(Box::default()));
        sent.push(submitted.expect("it has no precondition").1.update);
    }
    for _ in 0..calls {
        let mut receiver = start(Node(0));
        for window in sent.chunks(ARRIVAL_ORDER.len()) {
            for index in ARRIVAL_ORDER {
                let applied = receiver.apply(window[index].clone());
                applied.expect("a member sent it");
            }
        }
        assert_eq!(receiver.store().waiting().count(), 0);
    }
}

const RANGES: u64 = 1_000;

/// Builds an interval set from ranges that often touch each other.
fn add_ranges(calls: u64) {
    let range = |number| {
        let from = scattered(number) % (16 * RANGES) + 1;
        (from, from + number % 16)
    };
    let ranges: Vec<(u64, u64)> = (0..RANGES).map(range).collect();
    for _ in 0..calls {
        let mut set = IntervalSet::new(1);
        for (from, to) in black_box(&ranges) {
            set.add(*from, *to).expect("it is not inverted");
        }
        black_box(set);
    }
}

fn validate(calls: u64) {
    let (address, data) = chunk::new(&[7; 4096]).expect("a payload");
    for _ in 0..calls {
        let kind = chunk::kind(black_box(&address.0), black_box(&data));
        assert_eq!(kind, Kind::Cac);
    }
}

const ROUTES: u64 = 1_000;

fn look_up(calls: u64) {
    let key = |number| [scattered(number), scattered(!number)].map(u64::to_be_bytes);
    let mut starts: Vec<[[u8; 8]; 2]> = (1..ROUTES).map(key).collect();
    starts.sort_unstable();
    let bytes = |key: &[[u8; 8]; 2]| Bytes::copy_from_slice(key.as_flattened());
    let ends = starts.iter().map(bytes).map(Some).chain([None]);
    let starts = [Bytes::new()].into_iter().chain(starts.iter().map(bytes));
    let routes = (1..).zip(starts.zip(ends));
    let routes: Vec<Route> = routes
        .map(|(id, (start, end))| Route::new(id, start, end, id))
        .collect();
    let options = EngineOptions {
        stripes: 2,
        ..EngineOptions::default()
    };
    let engine = SharedEngine::new(Settings::strict(Level::One), options);
    engine.apply_snapshot(1, &routes).expect("it is sound");
    let mut reader = engine.reader();
    let asked: Vec<_> = (ROUTES..2 * ROUTES).map(key).collect();
    for _ in 0..calls {
        for key in &asked {
            let found = reader.lookup(black_box(key.as_flattened()));
            assert!(found.is_some());
        }
    }
}

/// Sends a message to a channel and takes it out again.
fn pass_on(calls: u64) {
    let inbox = Inbox::with_capacity(const { NonZeroU64::new(128).expect("it is not 0") });
    for message in 0..calls {
        assert_eq!(inbox.receive(black_box(message)), Receipt::Queued);
        assert!(matches!(inbox.try_take(), Ok(Some(_))));
    }
}
