//! Tests single-writer counting, which uses a plain load and store.

use loom::thread;

use super::reads::{add_then_read, down_and_up, two_readers, up_or_down};
use super::shell::{Handle, Live, LocalHandle, Reader};
use super::{Direction, key, total_in};
use crate::explore::{both_ways, explore, fails, reach};
use crate::process::own_process;
use crate::sync::{Arc, SingleWriterU64, without_fences};

use Direction::{Decr, Incr};

#[test]
fn local_handle_add_and_read_are_sequentially_consistent() {
    let both = add_then_read::<LocalHandle, LocalHandle>;
    reach("counter: alone, then read", 15, None, both);
    reach(
        "counter: alone, up or down",
        15,
        None,
        up_or_down::<LocalHandle>,
    );
}

#[test]
fn local_handles_without_a_fence_miss_each_other() {
    let message = fails(|| without_fences(|| _ = add_then_read::<LocalHandle, LocalHandle>()));
    assert!(
        message.contains("[Add(Incr), Read(1)] [Add(Incr), Read(1)]"),
        "{message}"
    );
}

/// A read needs its fence even if only the decrements have single-writer counts.
#[test]
fn local_decrements_see_each_other() {
    both_ways("counter: alone, down", 33, None, || {
        let live = Live::new();
        live.load(&key(), [2, 0]);
        let [mine, theirs] = [(); 2].map(|()| {
            let mut handle = live.local_handle(&key(), Decr);
            move || {
                handle.add_one();
                handle.value()
            }
        });
        let (there, mut mine) = (thread::spawn(theirs), mine);
        let seen = [mine(), there.join().expect("a panic ends the case")];
        assert!(seen.contains(&0), "each missed the other");
        seen == [0, 0]
    });
}

#[test]
fn local_counts_are_seen_in_their_order() {
    reach("counter: alone, down and up", 95, None, || {
        down_and_up::<LocalHandle>(Reader::value)
    });
}

#[test]
fn local_and_shared_handles_see_each_other() {
    let both = add_then_read::<LocalHandle, Handle>;
    reach("counter: alone and shared", 11, None, both);
}

#[test]
fn readers_agree_on_the_order_of_local_increments() {
    own_process!();
    let readers = two_readers::<LocalHandle>;
    reach("counter: alone, two readers", 1_100, Some(3), readers);
}

/// A thread may exit before another starts, which then reuses its count.
#[test]
fn reused_local_slot_keeps_its_count() {
    both_ways("counter: handed on", 10, None, || {
        let live = Live::new();
        let other = live.clone();
        let there = thread::spawn(move || other.local_handle(&key(), Incr).add_one());
        let mut mine = live.local_handle(&key(), Incr);
        mine.add_one();
        let seen = mine.value();
        there.join().expect("a panic ends the case");
        assert_eq!(live.read(&key()), 2, "a count was lost");
        seen == 2
    });
}

#[test]
fn released_local_slot_goes_to_one_of_two_threads() {
    explore("counter: two heirs", 65, Some(2), || {
        let live = Live::new();
        drop(live.local_handle(&key(), Incr));
        let other = live.clone();
        let there = thread::spawn(move || other.local_handle(&key(), Incr).add_one());
        live.local_handle(&key(), Incr).add_one();
        there.join().expect("a panic ends the case");
        assert_eq!(live.read(&key()), 2, "a count was lost");
    });
}

/// A new writer, which counts by key name, continues the counts of the previous one.
#[test]
fn new_writer_continues_the_counts_of_the_previous_one() {
    both_ways("counter: writers", 10, Some(2), || {
        let live = Live::new();
        let other = live.clone();
        let there =
            thread::spawn(move || other.writer().increment("/k").expect("the key is valid"));
        live.writer().increment("/k").expect("the key is valid");
        let seen = live.read(&key());
        there.join().expect("a panic ends the case");
        assert_eq!(live.read(&key()), 2, "a count was lost");
        seen == 2
    });
}

/// Shows that loom detects two threads writing to one count.
#[test]
fn loom_detects_two_writers_on_a_single_writer_count() {
    let message = fails(|| {
        let count = Arc::new(SingleWriterU64::default());
        let its = Arc::clone(&count);
        let other = thread::spawn(move || its.add_one());
        count.add_one();
        other.join().expect("a panic ends the case");
    });
    assert!(message.contains("Causality violation"), "{message}");
}

/// A flush includes all single-writer increments that preceded it.
#[test]
fn flush_includes_earlier_local_increments() {
    both_ways("counter: alone, flushed", 15, None, || {
        let live = Live::new();
        let mut mine = live.local_handle(&key(), Incr);
        mine.add_one();
        let there = thread::spawn(move || mine.add_one());
        let taken = || {
            let mut counted = Vec::new();
            let mut flush = live.flush();
            flush.counted(&mut counted);
            flush.done();
            total_in(&counted)
        };
        let first = taken().expect("one was counted before");
        there.join().expect("a panic ends the case");
        let second = taken();
        assert_eq!(second.unwrap_or(first), 2, "a flush missed a count");
        first == 2
    });
    explore("counter: alone, flushed by name", 4, None, || {
        let live = Live::new();
        let other = live.clone();
        let there =
            thread::spawn(move || other.writer().increment("/k").expect("the key is valid"));
        live.flush().counted(&mut Vec::new());
        there.join().expect("a panic ends the case");
        let mut counted = Vec::new();
        live.flush().counted(&mut counted);
        assert_eq!(total_in(&counted), Some(1), "a flush missed a count");
    });
}
