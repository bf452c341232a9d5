//! Benchmarks the broadcaster's inbox against channels with the same features: they count dropped and rejected
//! messages, drop the oldest message when full, and can be closed. Bare queues give lower bounds. Results are compared
//! before anything is timed. The goals here need two idle cores; `broadcast_operations` has all others.
//!
//! The baselines do slightly less: they do not separate the specification's atomic steps, their consumers have no
//! cancellation signal, and async tasks cannot wait on them. The lock-free baseline can still queue a message while the
//! channel closes. Tokio's channel counts only the dropped messages, and could serve further consumers.

mod growth;
mod peers;

use std::hint::black_box;

use concord_goals::Bound::AtMost;
use criterion::{BenchmarkGroup, BenchmarkId, criterion_group};
use crossbeam_queue::ArrayQueue;
use peers::{
    Channel, Concord, LOCK_FREE, LockFree, Locked, Message, PARKING_LOT, ParkingLot, STD, Std,
    answers, message,
};
use support::cpu::CpuTime;
use support::pairs::{Pairs, TOGETHER, Threads};
use support::survey::CONCORD;
use support::{Goals, Group};
use tokio::sync::broadcast;

type Criterion = criterion::Criterion<CpuTime>;

const CAPACITY: usize = 128;

/// The number of messages that one thread sends to another in a sample.
const BURST: u64 = 4_000;

const ARRAY: &str = "limit: ArrayQueue";
const TOKIO: &str = "tokio 1 broadcast";

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = growth::grown, one_thread
}

fn main() {
    answers::<Concord>();
    answers::<Locked<Std>>();
    answers::<Locked<ParkingLot>>();
    answers::<LockFree>();
    assert_credit_of_starved_consumer();
    support::measure("broadcast", |goals| {
        between_threads(goals, "with overflow", CAPACITY);
        between_threads(goals, "without overflow", BURST as usize);
        hand_off(goals);
    });
    support::groups::run(benches);
}

/// Checks that a consumer that gets no turn during a burst is credited only with the messages that remain.
fn assert_credit_of_starved_consumer() {
    let starved = Concord::of(CAPACITY);
    (0..BURST).for_each(|number| starved.receive(message(number)));
    assert_eq!(consume_burst(&starved), CAPACITY as u64);
}

/// Returns a closure that sends a message to a full channel.
fn into_full<C: Channel>() -> impl FnMut() {
    let channel = C::of(CAPACITY);
    (0..CAPACITY as u64).for_each(|number| channel.receive(message(number)));
    move || channel.receive(black_box(message(1)))
}

/// Returns a closure that sends a message to an empty channel, and takes it with the blocking call that nodes use.
fn in_and_out<C: Channel>() -> impl FnMut() -> Option<Message> {
    let channel = C::of(CAPACITY);
    move || {
        channel.receive(black_box(message(1)));
        channel.next()
    }
}

fn through_tokio(
    sender: &broadcast::Sender<Message>,
    receiver: &mut broadcast::Receiver<Message>,
) -> Message {
    sender
        .send(black_box(message(1)))
        .expect("it has a receiver");
    receiver.try_recv().expect("it has a message")
}

fn through_array(array: &ArrayQueue<Message>) -> Option<Message> {
    array.force_push(black_box(message(1)));
    array.pop()
}

/// Times every channel without contention.
fn one_thread(criterion: &mut Criterion) {
    fn time<C: Channel>(group: &mut BenchmarkGroup<'_, CpuTime>, name: &str) {
        let id = |work| BenchmarkId::new(name, work);
        group.bench_function(id("into a full channel"), |b| b.iter(into_full::<C>()));
        group.bench_function(id("in and out"), |b| b.iter(in_and_out::<C>()));
    }
    let mut group = criterion.benchmark_group("broadcast/message");
    time::<Concord>(&mut group, CONCORD);
    time::<Locked<Std>>(&mut group, STD);
    time::<Locked<ParkingLot>>(&mut group, PARKING_LOT);
    time::<LockFree>(&mut group, LOCK_FREE);
    let (sender, mut receiver) = broadcast::channel(CAPACITY);
    let array = ArrayQueue::new(CAPACITY);
    group.bench_function(BenchmarkId::new(TOKIO, "in and out"), |b| {
        b.iter(|| through_tokio(&sender, &mut receiver));
    });
    group.bench_function(BenchmarkId::new(TOKIO, "into a full channel"), |b| {
        b.iter(|| sender.send(black_box(message(1))).is_ok());
    });
    group.bench_function(BenchmarkId::new(ARRAY, "in and out"), |b| {
        b.iter(|| through_array(&array))
    });
    group.bench_function(BenchmarkId::new(ARRAY, "into a full channel"), |b| {
        b.iter(|| array.force_push(black_box(message(1))));
    });
    group.finish();
}

/// Times one thread that sends as fast as it can while another receives. Only delivered messages count, because a lock
/// that starves the consumer speeds up the producer.
fn between_threads(goals: &mut Goals, case: &str, capacity: usize) {
    fn add<C: Channel>(pairs: &mut Pairs<'_>, name: &'static str, capacity: usize) {
        let channel = C::of(capacity);
        pairs.add_counted(name, Threads::Two, move |thread| {
            if thread == 1 {
                return consume_burst(&channel);
            }
            (0..BURST).for_each(|number| channel.receive(message(number)));
            0
        });
    }
    let mut pairs = Pairs::new(TOGETHER);
    add::<Concord>(&mut pairs, CONCORD, capacity);
    add::<Locked<Std>>(&mut pairs, STD, capacity);
    add::<Locked<ParkingLot>>(&mut pairs, PARKING_LOT, capacity);
    add::<LockFree>(&mut pairs, LOCK_FREE, capacity);
    let what = format!("a message delivered to another thread, {case}");
    record(goals, "B3", &what, &pairs.measure());
}

/// Polls until the last message of a burst, which is never dropped. Returns the number of delivered messages.
fn consume_burst(channel: &impl Channel) -> u64 {
    let mut delivered = 0;
    loop {
        let next = channel.try_next();
        delivered += u64::from(next.is_some());
        if next == Some(message(BURST - 1)) {
            return delivered;
        }
    }
}

/// Times a ping-pong between two threads, which mostly measures waking a thread. The threads need not run
/// simultaneously, so every sample is valid.
fn hand_off(goals: &mut Goals) {
    const HANDS: u64 = 100;
    fn both<C: Channel>() -> impl Fn(usize) + Sync {
        let [there, back] = [C::of(CAPACITY), C::of(CAPACITY)];
        move |thread| {
            for number in 0..HANDS / 2 {
                let [to, from] = match thread {
                    0 => [&there, &back],
                    _ => [&back, &there],
                };
                to.receive(message(number));
                assert_eq!(from.next(), Some(message(number)));
            }
        }
    }
    let mut pairs = Pairs::new(0.0);
    pairs.add(CONCORD, Threads::Two, HANDS, both::<Concord>());
    pairs.add(STD, Threads::Two, HANDS, both::<Locked<Std>>());
    pairs.add(
        PARKING_LOT,
        Threads::Two,
        HANDS,
        both::<Locked<ParkingLot>>(),
    );
    pairs.add(LOCK_FREE, Threads::Two, HANDS, both::<LockFree>());
    record(
        goals,
        "B4",
        "a message to a thread that waits for it",
        &pairs.measure(),
    );
}

fn record(goals: &mut Goals, id: &str, what: &str, group: &Group) {
    for peer in [STD, PARKING_LOT, LOCK_FREE] {
        goals.record(id, what, AtMost(1.1), [CONCORD, peer], group);
    }
}
