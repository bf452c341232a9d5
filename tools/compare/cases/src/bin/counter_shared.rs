//! The handles, writers and readers of a `SharedCounter`, on one thread.

use std::hint::black_box;

use concord_cases::{keys, sample_each};
use concord_counter::shell::Live;
use concord_counter::{DataKey, Direction};

fn main() {
    concord_cases::main(&[
        ("counter/shared/local", increment_by_local_handle),
        ("counter/shared/handle", increment_by_handle),
        ("counter/shared/writer", increment_by_writer),
        ("counter/shared/read", read),
    ]);
}

fn increment_by_local_handle() {
    let mut handle = Live::new().local_handle(&DataKey::new("likes"), Direction::Incr);
    sample_each(&[(); 1_000], 300, |()| black_box(&mut handle).add_one());
}

fn increment_by_handle() {
    let handle = Live::new().handle(&DataKey::new("likes"), Direction::Incr);
    sample_each(&[(); 1_000], 200, |()| black_box(&handle).add_one());
}

fn increment_by_writer() {
    let mut writer = Live::new().writer();
    sample_each(&keys(), 50, |key| {
        writer.increment(key).expect("the key is valid");
    });
}

fn read() {
    let live = Live::new();
    let key = DataKey::new("likes");
    live.load(&key, [7, 2]);
    let reader = live.reader(&key);
    sample_each(&[5; 1_000], 100, |value| {
        assert_eq!(black_box(&reader).value(), *value);
    });
}
