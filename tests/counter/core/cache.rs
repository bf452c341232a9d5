//! The bounded cache of counters (CTR-36).

use std::fmt::Display;

use common::seed;
use concord_counter::process::Budget;
use concord_counter::transfer::{
    Cache, Cached, Capacity, Config, Entries, Memtable, Message, Published, Record, Replica,
    Version,
};
use concord_counter::{DataKey, Direction, Generation};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::protocol::{Metered, origin};

struct Fixture {
    cache: Cache,
    replica: Replica,
    table: Metered,
}

impl Fixture {
    fn new(counters: usize, bytes: usize) -> Self {
        let config = Config::new("a", Generation([1; 16]));
        let capacity = Capacity {
            counters,
            bytes,
            filter_bytes: 4096,
        };
        let table = Metered::default();
        let cache = Cache::new(&config, capacity);
        let replica = Replica::new(config);
        Self {
            cache,
            replica,
            table,
        }
    }

    fn fetch(&mut self, key: &str) -> Cached<'_> {
        if !self.is_cached(key) && self.cache.is_full() {
            let published = self.cache.evict();
            self.insert(published);
        }
        let Ok(cached) = self.cache.fetch(&DataKey::new(key), &self.table);
        cached
    }

    fn add(&mut self, key: &str, amount: u64) -> u64 {
        self.fetch(key).add(Direction::Incr, amount)
    }

    fn read(&mut self, key: &str) -> u128 {
        self.fetch(key).sums()[0]
    }

    fn count(&mut self, keys: impl IntoIterator<Item = impl ToString>) {
        for key in keys {
            self.add(&key.to_string(), 1);
            self.cache.commit(&mut Record::default());
        }
    }

    /// Stores an entry as if it had been there at the start.
    fn preload(&mut self, key: &str, total: u64) {
        let version = Version { priority: 1, total };
        self.table.entries.insert(key.into(), version);
        self.cache.preload(key, version);
    }

    /// Merges entries of these sub-counters, each after `/STATS/`, as a process does.
    fn merge(&mut self, keys: impl IntoIterator<Item = impl Display>, total: u64) {
        let version = Version {
            priority: total,
            total,
        };
        let entry = |key| (format!("/STATS/{key}"), version);
        let entries: Entries = keys.into_iter().map(entry).collect();
        let cache = &mut self.cache;
        let mut keys = cache.parse(&entries);
        let known = cache.stored_versions(&entries, &mut keys);
        let unknown = known.iter().filter(|version| version.is_none());
        assert_eq!(cache.unknown(&entries, &mut keys).len(), unknown.count());
        let message = Message::Merge {
            entries,
            depth: None,
        };
        let Ok((merge, _)) =
            self.replica
                .receive_cached(origin("b"), message, None, cache, &self.table);
        for (key, version) in merge.changed().iter() {
            self.table.entries.insert(key.into(), version);
        }
        self.cache.raise(&merge);
    }

    fn publish(&mut self) -> Memtable {
        let published = self.cache.publish(usize::MAX);
        self.insert(published)
    }

    fn insert(&mut self, published: Published) -> Memtable {
        let entries = self.replica.publish(published);
        for (key, version) in entries.iter() {
            self.table.entries.insert(key.into(), version);
        }
        let mut published = Memtable::default();
        published.insert(entries);
        published
    }

    fn is_cached(&self, key: &str) -> bool {
        self.cache.clone().get(key).is_some()
    }
}

/// The memory of a counter with a short key.
const SLOT_BYTES: usize = 76;

#[test]
fn counters_and_keys_stay_within_the_capacity() {
    // A key of 100 bytes takes 124 more. The cache is full once it is above its bytes.
    for (counters, bytes, key_len, expected) in [
        (1, 1000, 3, 1),
        (10, 1000, 3, 10),
        (1000, 6 * (SLOT_BYTES + 124), 100, 7),
        (1000, 6 * (SLOT_BYTES + 124) - 1, 100, 6),
    ] {
        let mut fixture = Fixture::new(counters, bytes);
        for key in 1..200 {
            fixture.count([format!("{key:0key_len$}")]);
            let cached = fixture.cache.counters();
            assert!(
                cached == key.min(expected) || (key > expected && cached == expected - 1),
                "{key}: {cached}"
            );
        }
        let slots = format!("{:?}", fixture.cache).matches("Slot {").count();
        assert_eq!(slots, expected, "slots are reused");
    }
    let capacity = Capacity::of_bytes(10 << 20);
    assert_eq!((capacity.bytes, capacity.filter_bytes), (9 << 20, 1 << 20));
    assert_eq!(capacity.counters, 108_647);
    let largest = Capacity::of_bytes(usize::MAX);
    assert_eq!(
        (largest.counters, largest.filter_bytes),
        (i32::MAX as usize, 1 << 28)
    );
}

#[test]
fn eviction_frees_a_sixteenth_of_the_counters_up_to_a_maximum() {
    for (counters, kept) in [(160, 150), (70_000, 70_000 - 4096)] {
        let mut fixture = Fixture::new(counters, usize::MAX);
        fixture.merge((0..counters).map(|key| format!("incr/{key}/b/0")), 1);
        assert!(fixture.cache.is_full() && fixture.cache.has_all());
        assert_eq!(fixture.cache.evict(), Published::default());
        assert_eq!(
            (fixture.cache.counters(), fixture.cache.has_all()),
            (kept, false)
        );
    }
}

#[test]
fn eviction_does_not_go_round_a_large_cache_of_used_counters() {
    let mut fixture = Fixture::new(40_000, usize::MAX);
    fixture.merge((0..40_000).map(|key| format!("incr/{key:05}/b/0")), 1);
    for key in (0..40_000).map(|key| format!("{key:05}")) {
        assert!(fixture.cache.get(&key).is_some());
    }
    assert_eq!(fixture.cache.evict(), Published::default());
    assert_eq!(fixture.cache.counters(), 39_999);
    assert!(!fixture.is_cached("32768"));
}

#[test]
fn merges_count_each_new_counter_once_and_read_only_for_uncached_stored_ones() {
    let mut fixture = Fixture::new(1, 1000);
    fixture.preload("/STATS/incr/cached/b/0", 1);
    fixture.preload("/STATS/incr/stored/b/0", 1);
    let Ok(()) = fixture.cache.end_preload(&fixture.table);
    for (keys, counters, scans) in [
        (&["incr/stored/b", "incr/cached/c"][..], 2, 1),
        (&["decr/stored/c"], 2, 1),
        (&["decr/new/b", "incr/new/b", "incr/new/c"], 3, 0),
    ] {
        fixture.table.scans.take();
        fixture.merge(keys.iter().map(|key| format!("{key}/0")), 2);
        assert_eq!(fixture.cache.total_counters(), counters, "{keys:?}");
        assert_eq!(fixture.table.scans.get(), scans, "{keys:?}");
    }
}

#[test]
fn eviction_waits_while_nearly_all_counters_are_staged() {
    for (others, kept) in [(2, 64), (3, 61)] {
        let mut fixture = Fixture::new(64, usize::MAX);
        fixture.count(0..others);
        for key in others..64 {
            fixture.add(&key.to_string(), 1);
        }
        let published = fixture.cache.evict();
        fixture.insert(published);
        assert_eq!(fixture.cache.counters(), kept);
    }
}

#[test]
fn used_and_staged_counters_outlive_others_and_eviction_publishes() {
    let mut fixture = Fixture::new(4, 1000);
    fixture.count(["committed"]);
    fixture.add("staged", 1);
    fixture.read("used");
    for key in 0..20 {
        assert!(fixture.cache.get("/used").is_some());
        fixture.read(&key.to_string());
    }
    assert_eq!(
        ["committed", "staged", "used", "16"].map(|key| fixture.is_cached(key)),
        [false, true, true, false]
    );
    assert_eq!(
        (
            fixture.table.entries.len(),
            fixture.cache.unpublished_bytes()
        ),
        (1, 0)
    );
    (20..40).for_each(|key| _ = fixture.read(&key.to_string()));
    assert_eq!(
        ["staged", "used"].map(|key| fixture.is_cached(key)),
        [true, false]
    );
    assert_eq!(fixture.add("committed", 2), 3);
    assert!(fixture.cache.new_paths().eq(["staged"]));
}

#[test]
fn table_is_scanned_only_for_uncached_stored_counters() {
    let mut fixture = Fixture::new(2, 1000);
    fixture.preload("/STATS/decr/first/b/0", 1);
    fixture.preload("/STATS/incr/second/b/0", 2);
    fixture.preload("/STATS/incr/stored/b/0", 5);
    fixture.preload("/STATS/incr/first/b/0", 3);
    assert_eq!(fixture.fetch("first").sums(), [3, 1]);
    let is_absent =
        ["first", "stored", "other"].map(|key| fixture.cache.is_absent(&DataKey::new(key)));
    assert_eq!(is_absent, [false, false, true]);
    (0..10).for_each(|key| assert_eq!(fixture.read(&key.to_string()), 0));
    fixture.add("stored", 1);
    assert_eq!(fixture.cache.new_paths().count(), 0);
    assert_eq!([fixture.read("stored"), fixture.read("stored")], [6, 6]);
    assert_eq!(fixture.table.scans.take(), 1);
    assert_eq!((fixture.read("second"), fixture.table.scans.take()), (2, 1));
    fixture.read("stored");
    fixture.merge(["incr/stored/b/0"], 15);
    assert_eq!(fixture.read("stored"), 16);
}

#[test]
fn merges_into_cached_counters_do_not_read_the_table() {
    let own = format!("a/{}", Generation([1; 16]));
    let mut fixture = Fixture::new(100, 100_000);
    fixture.preload("/STATS/incr/preloaded/b/0", 1);
    fixture.count(["counted"]);
    fixture.publish();
    fixture.merge([format!("incr/counted/{own}")], 1);
    for total in [2, 2, 1, 5] {
        let entries = ["preloaded", "counted", "new"]
            .map(|key| ["b/0", "b/1", "c/0"].map(|writer| format!("incr/{key}/{writer}")));
        fixture.merge(entries.as_flattened(), total);
    }
    assert_eq!(
        ["preloaded", "counted", "new"].map(|key| fixture.read(key)),
        [15, 16, 15]
    );
    assert_eq!(fixture.table.scans.get(), 0);
}

#[test]
fn live_peer_takes_the_room_of_dead_generations() {
    let mut fixture = Fixture::new(1, SLOT_BYTES + 2 * 16);
    for generation in 0..5 {
        fixture.preload(&format!("/STATS/incr/k/b/{generation}"), 1);
    }
    for (total, scans) in [(2, 1), (3, 0), (4, 0)] {
        fixture.merge(["incr/k/b/4", "incr/k/c/0"], total);
        assert_eq!(
            (fixture.read("k"), fixture.table.scans.take()),
            (4 + 2 * u128::from(total), scans)
        );
    }
}

#[test]
fn peers_versions_stay_within_the_capacity_and_yield_to_counters() {
    const BYTES: usize = 100_000;
    let mut fixture = Fixture::new(1200, BYTES);
    for keys in [10, 100, 500, 2000] {
        for peer in 0..8 {
            fixture.merge((0..keys).map(|key| format!("incr/{key}/p{peer}/0")), keys);
        }
        let versions = fixture.cache.peer_version_bytes();
        let cached = fixture.cache.counters();
        assert!(
            versions > 16 * cached && versions + cached * SLOT_BYTES <= BYTES + 1024,
            "{keys}: {versions}"
        );
        assert_eq!(cached, (keys as usize).min(BYTES / (SLOT_BYTES + 2 * 16)));
    }
    assert!((0..2000).all(|key| fixture.read(&key.to_string()) == 8 * 2000));
}

#[test]
fn default_cache_has_room_for_a_million_keys_with_two_peers() {
    let Capacity {
        counters, bytes, ..
    } = Budget::of_bytes(256 << 20).counters;
    // Each peer may write both directions.
    assert!(counters > 1_000_000 && bytes > 1_010_000 * (SLOT_BYTES + 2 * 2 * 16));
}

#[test]
fn cached_counter_is_found_only_in_normal_form() {
    let mut fixture = Fixture::new(10, 1000);
    fixture.add("a/b", 1);
    let found =
        ["a/b", "/a/b", "//a/b/", "a/./c/../b", "a", "a//"].map(|key| fixture.is_cached(key));
    assert_eq!(found, [true, true, false, false, false, false]);
}

#[test]
fn preloading_tells_own_entries_from_others_and_skips_unreadable_keys() {
    let own = Generation([1; 16]);
    for counters in [1, 10] {
        let mut fixture = Fixture::new(counters, 1000);
        fixture.preload("/STATS/incr/b/0", 7);
        for key in [
            "/STATS/incr/k//b/0",
            "/STATS/incr//b/0",
            "/STATS/k/b/0",
            "/LOG",
        ] {
            fixture.preload(key, 100);
        }
        fixture.preload(&format!("/STATS/incr/k/a/{own}"), 10);
        fixture.preload("/STATS/incr/k/b/0", 20);
        assert_eq!(fixture.cache.has_all(), counters > 1);
        assert_eq!([fixture.add("k", 1), fixture.add("k", 0)], [11, 0]);
        assert_eq!([fixture.read("k"), fixture.read("/")], [31, 7]);
        assert_eq!(fixture.table.scans.get() > 0, counters == 1);
    }
}

#[test]
fn merge_does_not_cache_a_part_of_an_evicted_counter() {
    let mut fixture = Fixture::new(32, 10_000);
    fixture.count(0..33);
    assert!(!fixture.is_cached("0") && !fixture.cache.is_full());
    fixture.merge(["decr/0/b/0"], 1);
    assert!(!fixture.is_cached("0"));
    assert_eq!(fixture.read("0"), 1);
}

#[test]
fn sweep_ends_although_counts_keep_coming() {
    const KEYS: usize = 150;
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let mut fixture = Fixture::new(1000, 100_000);
    fixture.count(0..KEYS);
    for _ in 0..20 {
        let end = fixture.cache.sweep_end();
        let committed: Vec<u128> = (0..KEYS)
            .map(|key| fixture.read(&key.to_string()))
            .collect();
        let mut slices = 0;
        while !fixture.cache.has_swept(end) {
            let published = fixture.cache.publish(500);
            assert!(fixture.insert(published).bytes() < 600);
            fixture.count((0..10).map(|_| rng.random_range(0..KEYS)));
            slices += 1;
            assert!(slices <= KEYS / 6, "seed {}", seed());
        }
        for (key, committed) in committed.into_iter().enumerate() {
            let Ok(stored) = Replica::exact_sum(
                &fixture.table,
                Direction::Incr,
                &DataKey::new(&key.to_string()),
            );
            assert!(stored >= committed, "seed {}: {key}", seed());
        }
    }
    let end = fixture.cache.sweep_end();
    fixture.publish();
    fixture.count([0]);
    assert!(fixture.cache.has_swept(end));
}

#[test]
fn saturated_version_is_not_published_again() {
    let mut fixture = Fixture::new(10, 1000);
    let key = format!("/STATS/incr/k/a/{}", Generation([1; 16]));
    fixture.cache.preload(
        &key,
        Version {
            priority: u64::MAX,
            total: 1,
        },
    );
    for is_changed in [true, false] {
        fixture.add("k", u64::MAX);
        fixture.cache.commit(&mut Record::default());
        assert_eq!(fixture.cache.unpublished_bytes() > 0, is_changed);
        fixture.publish();
    }
}

#[test]
fn commits_of_a_key_are_published_as_one_entry() {
    let mut fixture = Fixture::new(10, 1000);
    fixture.add("unchanged", 0);
    assert_eq!(fixture.cache.staged_bytes(), 0);
    let mut record = Record::default();
    fixture.cache.commit(&mut record);
    assert!(record.bytes().is_empty());
    let mut staged = 0;
    for _ in 0..3 {
        for key in ["a", "long/key", "a"] {
            fixture.add(key, 1);
        }
        staged = fixture.cache.staged_bytes();
        fixture.cache.commit(&mut record);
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
    assert!(versions.eq([(3, 6), (3, 3)]));
}

/// A publication for each echo of a published version would defeat the batching of commits.
#[test]
fn only_an_unpublished_own_version_forces_a_publication() {
    let mut fixture = Fixture::new(10, 1000);
    fixture.add("k", 1);
    fixture.cache.commit(&mut Record::default());
    fixture.publish();
    fixture.add("k", 1);
    fixture.cache.commit(&mut Record::default());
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
        let entries = Entries::from_iter([(format!("/STATS/incr/k/{writer}"), version)]);
        let keys = fixture.cache.parse(&entries);
        let must_publish = fixture.cache.must_publish_before(&entries, &keys);
        assert_eq!(must_publish, expected, "{writer}: {total}");
    }
}
