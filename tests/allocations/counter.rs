//! Checks that the hot paths of the thread-safe counter do not allocate.

use std::hint::black_box;

use concord::systems::counter::shell::Live;
use concord::systems::counter::transfer::{
    Cache, Capacity, Config, Entries, Memtable, Message, Origin, Replica, Version,
};
use concord::systems::counter::{DataKey, Direction, Generation};

use crate::allocates_nothing;

fn key() -> DataKey {
    DataKey::new("/LIKES/INCR/t1")
}

#[test]
fn increment_does_not_allocate() {
    let live = Live::new();
    for direction in [Direction::Incr, Direction::Decr] {
        let handle = live.handle(&key(), direction);
        allocates_nothing("Handle::add_one", || handle.add_one());
    }
}

#[test]
fn increment_by_known_key_does_not_allocate() {
    let mut writer = Live::new().writer();
    allocates_nothing("ThreadWriter", || {
        assert_eq!(writer.increment("/LIKES/INCR/t1"), Ok(()));
        assert_eq!(writer.decrement("/LIKES/INCR/t1"), Ok(()));
        assert_eq!(writer.increment("LIKES/INCR/t1"), Ok(()));
    });
}

#[test]
fn read_does_not_allocate() {
    let live = Live::new();
    let handle = live.handle(&key(), Direction::Decr);
    handle.add_one();
    live.load(&key(), [100, 0]);
    let (key, reader) = (key(), live.reader(&key()));
    allocates_nothing("reads", || {
        let values = black_box([live.read(&key), reader.value(), handle.value()]);
        assert_eq!(values, [99; 3]);
    });
}

#[test]
fn merge_into_a_loaded_counter_does_not_allocate() {
    let key = key();
    let live = Live::new();
    live.load(&key, [0, 0]);
    allocates_nothing("merges", || live.raise(key.as_str(), Direction::Incr, 1));
    assert_ne!(live.read(&key), 0);
}

#[test]
fn merge_into_cached_counters_allocates_nothing_for_an_entry() {
    const ENTRIES: u64 = 2_000;
    let config = Config::new("a", Generation([1; 16]));
    let mut cache = Cache::new(&config, Capacity::of_bytes(1 << 20));
    let table = Memtable::default();
    let mut replica = Replica::new(config);
    let allocations = [1, 2].map(|total| {
        let version = Version {
            priority: total,
            total,
        };
        let entries: Entries = (0..ENTRIES)
            .map(|key| (format!("/STATS/incr/{key}/b/0"), version))
            .collect();
        let allocated = allocation_counter::measure(|| {
            let message = Message::Merge {
                entries,
                depth: None,
            };
            let Ok((merge, _)) = replica.receive_cached(
                Origin {
                    node: "b",
                    connection: 0,
                    incarnation: 0,
                },
                message,
                None,
                &mut cache,
                &table,
            );
            black_box(merge.record());
            cache.raise(&merge);
        });
        allocated.count_total
    });
    assert!(allocations[1] < ENTRIES / 50, "{allocations:?}");
    assert_eq!(cache.get("7").map(|cached| cached.sums()), Some([2, 0]));
}

#[test]
fn refused_keys_take_no_memory_in_a_writer() {
    let mut writer = Live::new().writer();
    let allocated = allocation_counter::measure(|| {
        assert!((0..1_000).all(|number| writer.increment(&format!("{number}/../k")).is_err()));
    });
    assert_eq!(allocated.bytes_current, 0);
}
