//! Tests that reads are linearizable with concurrent increments, decrements, merges and new handles. Each case records
//! every thread's calls and results.

use loom::thread;

use super::key;
use super::shell::{Handle, Live, LocalHandle, Reader};
use super::{Counts, Direction};
use crate::explore::{both_ways, explore, fails, reach};
use crate::orders::{Call, explained};
use crate::sync::{Arc, weakened};

use Direction::{Decr, Incr};

pub(super) fn add(handle: &mut impl Counts, direction: Direction) -> Call {
    handle.add_one();
    Call::Add(direction)
}

fn read(reader: &Reader) -> Call {
    Call::Read(reader.value())
}

fn two_adders() -> bool {
    let live = Live::new();
    let reader = live.reader(&key());
    let adders = [(); 2].map(|()| {
        let mut handle = live.handle(&key(), Incr);
        thread::spawn(move || [add(&mut handle, Incr)])
    });
    let reads = [read(&reader), read(&reader)];
    let adds = adders.map(|adder| adder.join().expect("a panic ends the case"));
    assert_eq!(reader.value(), 2);
    assert!(explained(&[], &[&adds[0], &adds[1], &reads]), "{reads:?}");
    matches!(reads, [Call::Read(0), Call::Read(1)])
}

#[test]
fn no_increment_is_lost_and_reads_are_monotonic() {
    reach("counter: two adders", 380, None, two_adders);
}

#[test]
fn shared_handle_loses_no_increment() {
    explore("counter: one handle", 4, None, || {
        let handle = Arc::new(Live::new().handle(&key(), Incr));
        let other = Arc::clone(&handle);
        let there = thread::spawn(move || other.add_one());
        handle.add_one();
        there.join().expect("a panic ends the case");
        assert_eq!(handle.value(), 2, "a count was lost");
    });
}

pub(super) fn add_then_read<Mine: Counts, Theirs: Counts>() -> bool {
    let live = Live::new();
    let (mut mine, mut theirs) = (Mine::new(&live, Incr), Theirs::new(&live, Incr));
    let there = thread::spawn(move || {
        let call = add(&mut theirs, Incr);
        [call, Call::Read(theirs.value())]
    });
    let here = [add(&mut mine, Incr), Call::Read(mine.value())];
    let there = there.join().expect("a panic ends the case");
    assert!(explained(&[], &[&here, &there]), "{here:?} {there:?}");
    matches!((here[1], there[1]), (Call::Read(2), Call::Read(2)))
}

#[test]
fn add_and_read_are_sequentially_consistent() {
    reach(
        "counter: add then read",
        10,
        None,
        add_then_read::<Handle, Handle>,
    );
}

#[test]
fn weak_ordering_lets_two_adders_miss_each_other() {
    let message = fails(|| weakened(|| _ = add_then_read::<Handle, Handle>()));
    assert!(
        message.contains("[Add(Incr), Read(1)] [Add(Incr), Read(1)]"),
        "{message}"
    );
}

/// Reads while the counter goes from 1 to 0 and back to 1.
pub(super) fn down_and_up<H: Counts>(value: fn(&Reader) -> u64) -> bool {
    let live = Live::new();
    let [mut up, mut down] = [Incr, Decr].map(|direction| H::new(&live, direction));
    let reader = live.reader(&key());
    let before = add(&mut up, Incr);
    let writes = thread::spawn(move || [add(&mut down, Decr), add(&mut up, Incr)]);
    let read = [Call::Read(value(&reader))];
    let writes = writes.join().expect("a panic ends the case");
    let order = explained(&[before], &[&writes, &read]);
    assert!(order && reader.value() == 1, "{read:?}");
    matches!(read, [Call::Read(0)])
}

#[test]
fn reads_are_linearizable() {
    reach("counter: down and up", 33, None, || {
        down_and_up::<Handle>(Reader::value)
    });
}

#[test]
fn single_collect_is_not_linearizable() {
    let collect_once = |reader: &Reader| {
        let decrements = reader.sum(Decr);
        reader.sum(Incr).saturating_sub(decrements)
    };
    let message = fails(move || _ = down_and_up::<Handle>(collect_once));
    assert!(message.contains("[Read(2)]"), "{message}");
}

/// One thread increments and one decrements; each then reads.
pub(super) fn up_or_down<H: Counts>() -> bool {
    let live = Live::new();
    let [mut up, mut down] = [Incr, Decr].map(|direction| H::new(&live, direction));
    let before = add(&mut up, Incr);
    let down = thread::spawn(move || [add(&mut down, Decr), Call::Read(down.value())]);
    let up = [add(&mut up, Incr), Call::Read(up.value())];
    let down = down.join().expect("a panic ends the case");
    assert!(explained(&[before], &[&up, &down]), "{up:?} {down:?}");
    matches!((up[1], down[1]), (Call::Read(1), Call::Read(0)))
}

#[test]
fn increment_and_decrement_are_sequentially_consistent() {
    reach("counter: up or down", 17, None, up_or_down::<Handle>);
}

#[test]
fn weak_ordering_lets_increment_and_decrement_miss_each_other() {
    let message = fails(|| weakened(|| _ = up_or_down::<Handle>()));
    assert!(
        message.contains("Read(2)] [Add(Decr), Read(0)"),
        "{message}"
    );
}

/// Runs two readers concurrently with an increment and a decrement that are unordered.
pub(super) fn two_readers<H: Counts>() -> bool {
    let live = Live::new();
    let [mut up, mut down] = [Incr, Decr].map(|direction| H::new(&live, direction));
    let readers = [(); 2].map(|()| live.reader(&key()));
    let before = add(&mut up, Incr);
    let down = thread::spawn(move || [add(&mut down, Decr)]);
    let readers = readers.map(|reader| thread::spawn(move || [read(&reader)]));
    let up = [add(&mut up, Incr)];
    let down = down.join().expect("a panic ends the case");
    let reads = readers.map(|reader| reader.join().expect("a panic ends the case"));
    assert!(
        explained(&[before], &[&up, &down, &reads[0], &reads[1]]),
        "{reads:?}"
    );
    matches!(reads, [[Call::Read(0)], [Call::Read(1)]])
}

#[test]
fn two_readers_agree_on_the_order() {
    reach("counter: two readers", 600, Some(3), two_readers::<Handle>);
}

#[test]
fn weak_ordering_lets_readers_disagree() {
    let message = fails(|| weakened(|| _ = two_readers::<Handle>()));
    assert!(
        message.contains("Read(2)") && message.contains("Read(0)"),
        "{message}"
    );
}

/// Reads while a merge adds five and an increment then adds one.
fn merge_then_add(value: fn(&Reader) -> u64) -> bool {
    let live = Live::new();
    let mut handle = live.handle(&key(), Incr);
    let reader = live.reader(&key());
    let writes = thread::spawn(move || {
        live.load(&key(), [5, 0]);
        [Call::Merged(Incr, 5), add(&mut handle, Incr)]
    });
    let reads = [(); 2].map(|()| Call::Read(value(&reader)));
    let writes = writes.join().expect("a panic ends the case");
    assert!(explained(&[], &[&writes, &reads]), "{reads:?}");
    matches!(reads[0], Call::Read(5))
}

#[test]
fn merges_are_seen_in_order_with_increments() {
    reach("counter: merge then add", 120, None, || {
        merge_then_add(Reader::value)
    });
}

#[test]
fn single_collect_sees_an_increment_without_the_earlier_merge() {
    // The merge adds five and this process less, so the two parts of a sum can be read at different times.
    let collect_once = |reader: &Reader| {
        let merged = reader.sum(Incr) / 5 * 5;
        merged + reader.sum(Incr) % 5
    };
    let message = fails(move || _ = merge_then_add(collect_once));
    assert!(message.contains("Read(1)"), "{message}");
}

#[test]
fn merge_and_increment_see_each_other() {
    reach("counter: merge or add", 28, None, || {
        let live = Live::new();
        let mut handle = live.handle(&key(), Incr);
        let reader = live.reader(&key());
        let there = thread::spawn(move || [add(&mut handle, Incr), Call::Read(handle.value())]);
        live.load(&key(), [5, 0]);
        let here = [Call::Merged(Incr, 5), read(&reader)];
        let there = there.join().expect("a panic ends the case");
        assert!(explained(&[], &[&here, &there]), "{here:?} {there:?}");
        matches!((here[1], there[1]), (Call::Read(6), Call::Read(6)))
    });
}

/// From 2^63 on, a read sums the counts under the lock that merges take.
#[test]
fn reads_of_huge_sums_are_linearizable() {
    const HUGE: u64 = 1 << 63;
    reach("counter: huge sums", 160, None, || {
        let live = Live::new();
        let handle = live.handle(&key(), Incr);
        let reader = live.reader(&key());
        live.load(&key(), [HUGE.into(), 0]);
        let reads = thread::spawn(move || reader.value() - HUGE);
        live.load(&key(), [(HUGE + 5).into(), 0]);
        handle.add_one();
        let above = reads.join().expect("a panic ends the case");
        assert!([0, 5, 6].contains(&above), "never was {above}");
        above == 5
    });
}

/// Below 0, a read of the difference sums each direction under its lock, and must not mix two instants.
#[test]
fn reads_of_a_deficit_are_linearizable() {
    reach("counter: a deficit", 20, None, || {
        let live = Live::new();
        let [up, down] = [Incr, Decr].map(|direction| live.handle(&key(), direction));
        let reader = live.reader(&key());
        live.load(&key(), [0, 5]);
        let reads = thread::spawn(move || reader.difference());
        down.add_one();
        up.add_one();
        let difference = reads.join().expect("a panic ends the case");
        assert!([-5, -6].contains(&difference), "never was {difference}");
        difference == -6
    });
}

/// Two threads concurrently create a handle, increment and read.
fn new_handles<H: Counts>() -> bool {
    let live = Live::new();
    let other = live.clone();
    let call = |live: &Live| {
        let mut handle = H::new(live, Incr);
        [add(&mut handle, Incr), Call::Read(handle.value())]
    };
    let there = thread::spawn(move || call(&other));
    let here = call(&live);
    let there = there.join().expect("a panic ends the case");
    assert_eq!(live.read(&key()), 2);
    assert!(explained(&[], &[&here, &there]), "{here:?} {there:?}");
    matches!((here[1], there[1]), (Call::Read(2), Call::Read(2)))
}

#[test]
fn reads_include_slots_of_new_handles() {
    reach("counter: new handles", 1400, None, new_handles::<Handle>);
}

#[test]
fn reads_include_counts_of_new_local_handles() {
    reach(
        "counter: new local handles",
        180,
        Some(2),
        new_handles::<LocalHandle>,
    );
}

/// Merges the counts of two peers concurrently.
fn two_merges(merge: fn(&Live)) -> bool {
    let live = Live::new();
    live.load(&key(), [0, 0]);
    let reader = live.reader(&key());
    let peers = [(); 2].map(|()| {
        let live = live.clone();
        thread::spawn(move || merge(&live))
    });
    let during = reader.value();
    for peer in peers {
        peer.join().expect("a panic ends the case");
    }
    assert!(during <= 2, "{during}");
    assert_eq!(reader.value(), 2, "a merge was lost");
    during == 1
}

#[test]
fn concurrent_raises_add_up() {
    reach("counter: two raises", 115, Some(2), || {
        two_merges(|live| live.raise(key().as_str(), Incr, 1))
    });
}

/// Two threads load one key on demand.
#[test]
fn loaded_key_has_its_sums() {
    both_ways("counter: two loads", 125, Some(2), || {
        let live = Live::new();
        let other = live.clone();
        let there = thread::spawn(move || {
            let was_loaded = other.loaded("/k").is_some();
            if !was_loaded {
                other.load(&key(), [5, 2]);
            }
            assert_eq!(other.read(&key()), 3, "read before the load");
            was_loaded
        });
        assert!(matches!(live.try_read("k"), None | Some(3)), "unloaded");
        live.load(&key(), [5, 2]);
        assert_eq!(live.read(&key()), 3, "read before the load");
        there.join().expect("a panic ends the case")
    });
}

#[test]
fn sums_from_two_unguarded_tables_lose_a_merge() {
    let message = fails(|| two_merges(|live| live.load(&key(), [1, 0])));
    assert!(message.contains("a merge was lost"), "{message}");
}
