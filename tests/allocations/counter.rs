//! Checks that the hot paths of the thread-safe counter do not allocate.

use std::hint::black_box;

use concord::systems::counter::shell::Live;
use concord::systems::counter::{DataKey, Direction, Totals};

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
