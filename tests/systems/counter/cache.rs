//! The bounded cache of counters (CTR-36), and a node's requests through it.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::thread;

use common::served::until;
use common::{seed, soak};
use concord_adapters::Durability;
use concord_adapters::counter::{self, Limits, Node, Options};
use concord_adapters::peers::Peer;
use concord_systems::counter::transfer::{
    Cache, Capacity, Config, Entries, Memtable, Message, Record, Replica, Version,
};
use concord_systems::counter::{DataKey, Direction, Generation};
use concord_systems::merkle::Disk;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

use crate::protocol::Metered;

struct Fixture {
    cache: Cache,
    replica: Replica<u64>,
    table: Metered,
}

impl Fixture {
    fn new(counters: usize, key_bytes: usize) -> Self {
        let config = Config::new("a", Generation([1; 16]));
        let capacity = Capacity {
            counters,
            key_bytes,
            filter_bytes: 4096,
        };
        let table = Metered::default();
        let cache = Cache::new(&config, capacity);
        let Ok(replica) = Replica::open(config, Disk::default(), &table);
        table.scans.take();
        Self {
            cache,
            replica,
            table,
        }
    }

    fn add(&mut self, key: &str, amount: u64) -> u64 {
        let Ok(mut cached) = self.cache.fetch(&DataKey::new(key), false, &self.table);
        cached.add(Direction::Incr, amount)
    }

    fn read(&mut self, key: &str) -> u128 {
        let Ok(cached) = self.cache.fetch(&DataKey::new(key), true, &self.table);
        cached.sums().unwrap()[0]
    }

    fn publish(&mut self) -> Memtable {
        let update = self.replica.publish(self.cache.publish(), false, |_| 0);
        assert!(update.writes.is_empty());
        for (key, version) in update.changes.entries.iter() {
            self.table.entries.insert(key.into(), version);
        }
        let mut published = Memtable::default();
        published.insert(update.changes.entries);
        published
    }

    fn is_cached(&self, key: &str) -> bool {
        self.cache.clone().get(key).is_some()
    }
}

#[test]
fn counters_and_keys_stay_within_the_capacity() {
    for (counters, key_bytes, expected) in
        [(1, 1000, 1), (10, 1000, 10), (1000, 21, 7), (1000, 20, 6)]
    {
        let mut fixture = Fixture::new(counters, key_bytes);
        for key in 100..300 {
            fixture.read(&key.to_string());
            assert_eq!(fixture.cache.counters(), (key - 99).min(expected));
        }
        let sizes = format!("{:?}", fixture.cache).matches("Slot {").count();
        assert_eq!(sizes, expected, "slots are reused");
    }
    let capacity = Capacity::of_bytes(7 << 20);
    assert_eq!(
        (capacity.key_bytes, capacity.filter_bytes),
        (2 << 20, 1 << 20)
    );
    assert_eq!(capacity.counters, 32_768);
    let largest = Capacity::of_bytes(usize::MAX);
    assert_eq!(
        (largest.counters, largest.filter_bytes),
        (i32::MAX as usize, 1 << 28)
    );
}

#[test]
fn used_and_unpublished_counters_outlive_others() {
    let mut fixture = Fixture::new(4, 1000);
    fixture.add("committed", 1);
    fixture.cache.commit(0, &mut Record::default());
    fixture.add("staged", 1);
    fixture.read("used");
    for key in 0..20 {
        assert!(fixture.cache.get("/used").is_some());
        fixture.read(&key.to_string());
    }
    assert_eq!(
        ["committed", "staged", "18"].map(|key| fixture.is_cached(key)),
        [true, true, false]
    );
    fixture.publish();
    (20..30).for_each(|key| _ = fixture.read(&key.to_string()));
    assert_eq!(
        ["committed", "staged", "used"].map(|key| fixture.is_cached(key)),
        [false, true, false]
    );
    assert_eq!(fixture.add("committed", 2), 3);
}

#[test]
fn table_is_scanned_only_for_stored_counters_that_are_needed() {
    let mut fixture = Fixture::new(2, 1000);
    let version = Version {
        priority: 1,
        total: 5,
    };
    let stored = "/STATS/incr/stored/b/0";
    fixture.table.entries.insert(stored.into(), version);
    fixture.cache.note_stored(stored);
    (0..10).for_each(|key| assert_eq!(fixture.read(&key.to_string()), 0));
    fixture.add("stored", 1);
    assert_eq!(fixture.cache.get("stored").unwrap().sums(), None);
    assert_eq!(fixture.table.scans.get(), 0);
    assert_eq!([fixture.read("stored"), fixture.read("stored")], [6, 6]);
    assert_eq!(fixture.table.scans.get(), 1);
    let key = DataKey::new("stored");
    fixture.cache.raise(Direction::Incr, &key, Some(10));
    assert_eq!(fixture.read("stored"), 16);
    fixture.cache.raise(Direction::Incr, &key, None);
    assert_eq!(fixture.read("stored"), 6);
}

#[test]
fn commits_of_a_key_are_published_as_one_entry() {
    let mut fixture = Fixture::new(10, 1000);
    fixture.add("unchanged", 0);
    assert_eq!(fixture.cache.staged_bytes(), 0);
    let mut record = Record::default();
    fixture.cache.commit(0, &mut record);
    assert!(record.bytes().is_empty());
    let mut staged = 0;
    for height in [0, 7, 0] {
        for key in ["a", "long/key", "a"] {
            fixture.add(key, 1);
        }
        staged = fixture.cache.staged_bytes();
        fixture.cache.commit(height, &mut record);
        assert_eq!(
            (
                fixture.cache.staged_bytes(),
                fixture.cache.unpublished_bytes()
            ),
            (0, staged)
        );
    }
    let published = fixture.publish();
    assert_eq!(
        (published.bytes(), fixture.cache.unpublished_bytes()),
        (staged, 0)
    );
    let versions = published
        .iter_from("")
        .map(|(_, version)| (version.priority, version.total));
    assert!(versions.eq([(9, 6), (9, 3)]));
}

/// A publication for each echo of a published version would defeat the batching of commits.
#[test]
fn only_an_unpublished_own_version_forces_a_publication() {
    let mut fixture = Fixture::new(10, 1000);
    fixture.add("k", 1);
    fixture.cache.commit(0, &mut Record::default());
    fixture.publish();
    fixture.add("k", 1);
    fixture.cache.commit(0, &mut Record::default());
    let [own, earlier] = [1, 0].map(|byte| Generation([byte; 16]));
    for (writer, total, expected) in [
        (format!("a/{own}"), 2, true),
        (format!("a/{own}"), 1, false),
        (format!("a/{earlier}"), 2, false),
        (format!("aa/{own}"), 2, false),
    ] {
        let version = Version {
            priority: total,
            total,
        };
        let message = Message::Merge {
            entries: Entries::from_iter([(format!("/STATS/incr/k/{writer}"), version)]),
            depth: None,
        };
        fixture.table.scans.take();
        let Ok(must_publish) = fixture
            .replica
            .must_publish_before(&message, &fixture.table);
        assert_eq!(must_publish, expected, "{writer}: {total}");
        let is_own = writer == format!("a/{own}");
        assert_eq!(fixture.table.scans.get(), usize::from(is_own), "{writer}");
    }
}

fn start(folder: &Path, name: &str, cache: usize, peer: Option<&Node>) -> Node {
    let peer = peer.map(|peer| {
        (
            "a".to_owned(),
            Peer::parse(&peer.address().to_string()).unwrap(),
        )
    });
    let config = counter::Config {
        name: name.to_owned(),
        store: folder.join(name),
        listener: TcpListener::bind("127.0.0.1:0").unwrap(),
        peers: peer.into_iter().collect(),
        identity: None,
        durability: Durability::OnDemand,
        limits: Limits::default(),
    };
    let mut options = Options::default();
    options.cache = Some(cache);
    options.resume = true;
    Node::start_with(config, options, |_| ()).unwrap()
}

#[test]
fn requests_match_a_map_across_evictions_folds_merges_and_restarts() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let folder = TempDir::new().unwrap();
    let mut expected: BTreeMap<String, i64> = BTreeMap::new();
    for cache in [10_000, 100_000, 10_000] {
        let a = start(folder.path(), "a", cache, None);
        let b = start(folder.path(), "b", cache, Some(&a));
        let mut requests = [a.requests(), b.requests()];
        let mut writer = a.counter().writer();
        for _ in 0..soak(400, 100_000) {
            let key = format!(
                "/{}/{}",
                rng.random_range(0..10),
                "x".repeat(rng.random_range(0..20))
            );
            let count = expected
                .entry(DataKey::new(&key).as_str().to_owned())
                .or_default();
            let requests = &mut requests[rng.random_range(0..2)];
            match rng.random_range(0..20) {
                0 => requests.commit().unwrap(),
                1 => drop(requests.read(&key).unwrap()),
                2 => writer.increment(&key).map(|()| *count += 1).unwrap(),
                3..6 => requests
                    .stage(Direction::Decr, &key, 2)
                    .map(|()| *count -= 2)
                    .unwrap(),
                _ => requests
                    .stage(Direction::Incr, &key, 3)
                    .map(|()| *count += 3)
                    .unwrap(),
            }
        }
        requests
            .iter()
            .for_each(|requests| requests.commit().unwrap());
        for requests in &requests {
            until(|| {
                let mut counts = expected.iter();
                let wrong = counts
                    .find(|(key, count)| requests.read(key).unwrap() as i64 != 0.max(**count));
                wrong.map_or(Ok(()), |wrong| Err(format!("seed {}: {wrong:?}", seed())))
            });
        }
        drop((requests, writer));
        b.shutdown().unwrap();
        a.shutdown().unwrap();
    }
}

#[test]
fn threads_read_their_own_counts_while_others_commit_and_evict() {
    const THREADS: u64 = 3;
    const ROUNDS: u64 = 5;
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", 20_000, None);
    thread::scope(|scope| {
        for thread in 0..THREADS {
            let mut requests = node.requests();
            let counter = node.counter();
            scope.spawn(move || {
                for (round, key) in
                    (1..=ROUNDS).flat_map(|round| (0..30).map(move |key| (round, key)))
                {
                    let own = format!("{thread}/{key}");
                    assert_eq!(
                        requests.stage_and_read(Direction::Incr, &own, 1).unwrap(),
                        round
                    );
                    requests
                        .stage(Direction::Incr, &format!("shared/{key}"), 1)
                        .unwrap();
                    // This moves a key into the in-memory counts while others stage it.
                    counter.read(&format!("shared/{}", key % 10));
                }
            });
        }
    });
    for key in (0..30).map(|key| format!("shared/{key}")) {
        let values = [
            node.requests().read(&key).unwrap(),
            node.counter().read(&key),
        ];
        assert_eq!(values, [THREADS * ROUNDS; 2]);
    }
    node.shutdown().unwrap();
}

#[test]
fn equal_nodes_reconnect_without_a_pass() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", 1 << 20, None);
    let mut requests = a.requests();
    for (new_keys, has_pass) in [(100, true), (0, false), (1, true), (0, false)] {
        for key in 0..new_keys {
            requests.increment(&key.to_string()).unwrap();
        }
        requests.commit().unwrap();
        let b = start(folder.path(), "b", 1 << 20, Some(&a));
        until(|| {
            b.counter()
                .status()
                .is_complete
                .then_some(())
                .ok_or("incomplete".to_owned())
        });
        assert_eq!(b.traffic().heard() > 0, has_pass, "{new_keys} new keys");
        assert_eq!(b.counter().read("0"), requests.read("0").unwrap());
        b.shutdown().unwrap();
    }
    a.shutdown().unwrap();
}
