//! Checks that the hot paths of the thread-safe counter do not allocate.

use std::hint::black_box;

use concord::systems::counter::shell::Live;
use concord::systems::counter::transfer::{
    Cache, Capacity, Config, Entries, Memtable, Message, Origin, Replica, Version,
};
use concord::systems::counter::{DataKey, Direction, Generation, Totals};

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
    allocates_nothing("Writer", || {
        writer.increment("/LIKES/INCR/t1");
        writer.decrement("/LIKES/INCR/t1");
        writer.increment("LIKES/INCR/t1");
        writer.increment("LIKES//INCR/t1/");
    });
}

#[test]
fn read_of_many_sub_counters_does_not_allocate() {
    let live = Live::new();
    let handle = live.handle(&key(), Direction::Decr);
    handle.add_one();
    let others = Totals::from_sorted((0..100_000).map(|id| (id, id.into())));
    live.merge(&key(), Direction::Incr, &others);
    let (key, reader) = (key(), live.reader(&key()));
    allocates_nothing("reads", || {
        let values = black_box([live.read(&key), reader.value(), handle.value()]);
        assert_eq!(values, [others.sum() - 1; 3]);
    });
}

#[test]
fn merging_known_sub_counters_does_not_allocate() {
    let key = key();
    let live = Live::new();
    let mut dense = Totals::from_sorted((0..100).map(|id| (id, id.into())));
    let others = dense.clone();
    let mut total = 0;
    allocates_nothing("merges", || {
        total += 1;
        live.merge(&key, Direction::Incr, &others);
        live.apply(&key, Direction::Incr, 7, total);
        dense.merge(&others);
        dense.apply(7, total);
    });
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
fn writer_memory_does_not_grow_with_the_spellings_of_a_key() {
    let live = Live::new();
    let mut writer = live.writer();
    let allocated = allocation_counter::measure(|| {
        (0..1_000).for_each(|number| writer.increment(&format!("{number}/../k")));
    });
    assert_eq!(live.read(&DataKey::new("k")), 1_000);
    assert!(allocated.bytes_current < 10_000, "{allocated:?}");
}
