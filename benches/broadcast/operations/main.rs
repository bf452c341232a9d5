//! Times each operation of `Inbox` beside locked queues, `ArrayQueue`, `flume`, `async-channel` and tokio's broadcast.

mod baselines;
mod queues;
mod tasks;
mod threads;

use std::array;
use std::hint::black_box;
use std::sync::LazyLock;
use std::task::{Context, Waker};

use baselines::{
    Channel, Concord, LockFree, Locked, Message, PARKING_LOT, ParkingLot, Std, answers, message,
};
use queues::{Array, AsyncChannel, Flume, Queue};
use support::rounds::{Rounds, timed};
use support::survey::{self, CONCORD, Survey};

const CAPACITIES: [usize; 2] = [128, 65_536];
const BATCH: usize = 32;

const ARRAY: &str = "crossbeam-queue 0.3.14 ArrayQueue";
const FLUME: &str = "flume 0.12.0";
const ASYNC_CHANNEL: &str = "async-channel 2.5.0";
const TOKIO: &str = "tokio 1 broadcast";

/// Returns the name of each queue, with the instance of a generic function for it.
macro_rules! for_each_queue {
    ($function:ident as $type:ty) => {{
        use crate::{baselines::*, queues::*};
        [
            (crate::CONCORD, $function::<Concord> as $type),
            (STD, $function::<Locked<Std>>),
            (PARKING_LOT, $function::<Locked<ParkingLot>>),
            (LOCK_FREE, $function::<LockFree>),
            (crate::ARRAY, $function::<Array>),
            (crate::FLUME, $function::<Flume>),
            (crate::ASYNC_CHANNEL, $function::<AsyncChannel>),
            (crate::TOKIO, $function::<Tokio>),
        ]
    }};
}
use for_each_queue;

/// Adds one queue of the given capacity to a row.
type Add = fn(&mut Rounds<'_>, &'static str, usize);

fn main() {
    answers::<Concord>();
    answers::<Locked<Std>>();
    answers::<Locked<ParkingLot>>();
    answers::<LockFree>();
    survey::run("broadcast_operations", |survey| {
        one_thread(survey);
        for capacity in CAPACITIES {
            let name =
                format!("receive_batch and try_take_batch, {BATCH} messages, capacity {capacity}");
            survey.row(&name, |rounds| batches(rounds, capacity));
        }
        without_waiting(survey);
        tasks::survey(survey);
        threads::survey(survey);
    });
}

fn one_thread(survey: &mut Survey) {
    let operations = [
        (
            "with_capacity and a first message",
            for_each_queue!(create as Add),
        ),
        ("receive, a full queue", for_each_queue!(overflow as Add)),
        (
            "receive and blocking_take, one message",
            for_each_queue!(pass_one as Add),
        ),
        (
            "receive and blocking_take, a whole queue",
            for_each_queue!(fill_and_drain as Add),
        ),
    ];
    for (operation, queues) in operations {
        for capacity in CAPACITIES {
            survey.row(&format!("{operation}, capacity {capacity}"), |rounds| {
                for (name, add) in queues {
                    add(rounds, name, capacity);
                }
            });
        }
    }
}

/// The crates' channels are shared by their handles. The other queues need an `Arc`, which is not charged to them.
fn create<Q: Queue>(rounds: &mut Rounds<'_>, name: &'static str, capacity: usize) {
    rounds.add(name, move || {
        let queue = Q::new(black_box(capacity));
        black_box(&queue).send(message(1));
    });
}

fn filled<Q: Queue>(capacity: usize) -> Q {
    let queue = Q::new(capacity);
    (0..=capacity as u64).for_each(|number| queue.send(message(number)));
    queue
}

fn overflow<Q: Queue>(rounds: &mut Rounds<'_>, name: &'static str, capacity: usize) {
    assert_eq!(filled::<Q>(capacity).consumer()(), message(1), "{name}");
    let queue: Q = filled(capacity);
    rounds.add(name, move || queue.send(black_box(message(1))));
}

fn pass_one<Q: Queue>(rounds: &mut Rounds<'_>, name: &'static str, capacity: usize) {
    pass(rounds, name, Q::new(capacity), 1);
}

fn fill_and_drain<Q: Queue>(rounds: &mut Rounds<'_>, name: &'static str, capacity: usize) {
    pass(rounds, name, Q::new(capacity), capacity as u64);
}

fn pass(rounds: &mut Rounds<'_>, name: &'static str, queue: impl Queue, batch: u64) {
    rounds.add_timed(name, move |calls| {
        let mut take = queue.consumer();
        timed(|| {
            for _ in 0..calls {
                (0..batch).for_each(|number| queue.send(black_box(message(number))));
                (0..batch).for_each(|number| assert_eq!(take()[0], number));
            }
        })
    });
}

/// Passes a batch through each queue. The queues that have no methods for batches pass its messages one by one.
fn batches(rounds: &mut Rounds<'_>, capacity: usize) {
    fn singly<Q: Queue>(rounds: &mut Rounds<'_>, name: &'static str, capacity: usize) {
        let queue = Q::new(capacity);
        rounds.add_timed(name, move |calls| {
            let mut take = queue.consumer();
            timed(|| {
                for _ in 0..calls {
                    messages().for_each(|message| queue.send(message));
                    check((0..BATCH).map(|_| take()));
                }
            })
        });
    }
    // Copying a message just after it was built would stall for longer than a batch takes to queue it.
    fn messages() -> impl Iterator<Item = Message> {
        static MESSAGES: LazyLock<[Message; BATCH]> =
            LazyLock::new(|| array::from_fn(|at| message(at as u64)));
        black_box(&*MESSAGES).iter().copied()
    }
    fn check(taken: impl Iterator<Item = Message>) {
        assert!(taken.map(|message| message[0]).eq(0..BATCH as u64));
    }
    for (name, add) in for_each_queue!(singly as Add) {
        if name != CONCORD {
            add(rounds, name, capacity);
        }
    }
    let inbox = Concord::new(capacity).0;
    let mut batch = Vec::new();
    let mut taken = Vec::new();
    rounds.add(CONCORD, move || {
        batch.extend(messages());
        inbox.receive_batch(&mut batch);
        inbox.try_take_batch(&mut taken, BATCH);
        check(taken.drain(..).map(|taken| taken.message));
    });
    let flume = Flume::new(capacity);
    rounds.add("flume 0.12.0 drain", move || {
        messages().for_each(|message| flume.send(message));
        check(flume.1.drain());
    });
    let (sender, mut receiver) = tokio::sync::mpsc::channel(capacity);
    let mut taken = Vec::new();
    rounds.add("tokio 1 mpsc, reserve_many and recv_many", move || {
        let permits = sender.try_reserve_many(BATCH).expect("it has room");
        permits
            .zip(messages())
            .for_each(|(permit, message)| permit.send(message));
        let mut context = Context::from_waker(Waker::noop());
        _ = receiver.poll_recv_many(&mut context, &mut taken, BATCH);
        check(taken.drain(..));
    });
}

fn without_waiting(survey: &mut Survey) {
    let inbox = Concord::new(128);
    let locked = Locked::<ParkingLot>::new(128);
    let array = Array::new(128);
    let flume = Flume::new(128);
    let channel = AsyncChannel::new(128);
    fn add<'a>(
        rounds: &mut Rounds<'a>,
        name: &'static str,
        queue: &'a impl Queue,
        take: impl Fn() -> Option<Message> + 'a,
    ) {
        rounds.add(name, move || {
            queue.send(black_box(message(1)));
            assert_eq!(take().map(|taken| taken[0]), Some(1));
        });
    }
    survey.row("receive and try_take, one message", |rounds| {
        add(rounds, CONCORD, &inbox, || inbox.try_next());
        add(rounds, PARKING_LOT, &locked, || locked.try_next());
        add(rounds, ARRAY, &array, || array.0.pop());
        add(rounds, FLUME, &flume, || flume.1.try_recv().ok());
        add(rounds, ASYNC_CHANNEL, &channel, || {
            channel.1.try_recv().ok()
        });
    });
    survey.row("try_take, an empty queue", |rounds| {
        rounds.add(CONCORD, || inbox.try_next());
        rounds.add(PARKING_LOT, || locked.try_next());
        rounds.add(ARRAY, || array.0.pop());
        rounds.add(FLUME, || flume.1.try_recv().ok());
        rounds.add(ASYNC_CHANNEL, || channel.1.try_recv().ok());
    });
    survey.row("len, an empty queue", |rounds| {
        rounds.add(CONCORD, || inbox.len());
        rounds.add(PARKING_LOT, || locked.len());
        rounds.add(ARRAY, || array.0.len());
        rounds.add(FLUME, || flume.1.len());
        rounds.add(ASYNC_CHANNEL, || channel.1.len());
    });
    survey.row("counts, an empty queue", |rounds| {
        rounds.add(CONCORD, || inbox.counts());
        rounds.add(PARKING_LOT, || locked.counts());
    });
    survey.row("clone, and its drop", |rounds| {
        rounds.add(CONCORD, || inbox.0.clone());
        rounds.add(FLUME, || flume.1.clone());
        rounds.add(ASYNC_CHANNEL, || channel.1.clone());
    });
}
