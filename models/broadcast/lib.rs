//! Models of the broadcaster: threads that make concurrent calls on one instance.
//!
//! The calls have the names of the specification: `Receive` queues a message from the network, `Next` takes a message
//! from the queue or waits for one, and `Broadcast` publishes a message.

#![cfg_attr(
    not(feature = "all"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        unused_macros,
        reason = "the other models share these helpers"
    )
)]

#[cfg(feature = "all")]
pub mod cases;
mod causes;
#[cfg(feature = "all")]
pub mod entry;
mod history;
#[cfg(feature = "all")]
pub mod inbox;
mod narration;
mod oracle;
mod properties;
pub mod questions;
pub mod reading;
mod scenarios;
mod state;
#[cfg(feature = "all")]
pub mod steps;
mod text;
mod threads;
mod variants;
mod view;
pub mod walks;

use std::num::NonZeroU64;

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled};
use concord_model_harness::view::Observable;
use concord_model_harness::world::within;
use concord_search::model::Checkable;
use properties::properties;
pub use scenarios::{Call, Returned};
use scenarios::{ONE, TWO};
pub use threads::{Action, End, Process, Program, Publications, Thread, Threads};
use variants::{dropped_with_room, unfair};

use crate::reading::Broadcast;

/// The name of the queue's lane and view.
pub(crate) const QUEUE: &str = "queue";

/// Returns the models of concurrent calls, one for each capacity of the queue.
pub fn capacities() -> [Precompiled<impl Checkable>; 3] {
    let model = |name, build: fn(Budget) -> Threads, variants| {
        let check = move |budget| {
            Check::precompiled(build(budget))
                .memoize()
                .documented(properties)
        };
        Precompiled::new(name, check, variants)
    };
    [
        model("broadcast/capacity_one", capacity_one, vec![unfair()]),
        model(
            "broadcast/capacity_two",
            capacity_two,
            vec![dropped_with_room()],
        ),
        model(
            "broadcast/capacity_three",
            capacity_three,
            vec![dropped_with_room()],
        ),
    ]
}

/// The bounds of a user's search besides the capacity, each with its maximum.
const WORKLOAD: [(&str, u64); 5] = [
    ("pending", 4),
    ("messages", 4),
    ("consumers", 2),
    ("publishers", 1),
    ("cancellations", 1),
];

/// Returns the searched model to which users add properties.
pub fn observed() -> Precompiled<impl Observable<Reading = Broadcast>> {
    let check = |_| {
        let mut check = Check::precompiled(capacity_two(Budget::Quick));
        for (index, (name, max)) in WORKLOAD.into_iter().enumerate() {
            let set = move |threads: &mut Threads, to| {
                let mut sizes = workload(threads);
                sizes[index] = within(to, 0..=max)?;
                *threads = with_workload(threads.capacity, sizes.map(|size| size as u8));
                Ok(())
            };
            check = check.parameter_fn(name, move |threads| workload(threads)[index], set);
        }
        check.restriction("the arriving messages are split between two sender threads")
    };
    Precompiled::new("broadcast/search", check, Vec::new())
}

fn workload(threads: &Threads) -> [u64; WORKLOAD.len()] {
    let bounds = threads.bounds();
    WORKLOAD.map(|(name, _)| bounds[name].as_u64().expect("the bound is a number"))
}

/// Returns the threads of [`loops`] that these values of the [`WORKLOAD`] need.
fn with_workload(capacity: NonZeroU64, sizes: [u8; WORKLOAD.len()]) -> Threads {
    let [pending, messages, consumers, publishers, cancellations] = sizes;
    let all = Vec::from_iter(1..=pending + messages);
    let (pending, sent) = all.split_at(pending.into());
    let senders = sent.split_at(sent.len().div_ceil(2));
    let mut threads = loops(capacity, pending, senders.into());
    let mut earlier_consumers = 0;
    threads
        .programs
        .retain(|program| match program.calls.first() {
            Some(Call::Next) => {
                earlier_consumers += 1;
                earlier_consumers <= consumers
            }
            Some(Call::Broadcast(_)) => publishers > 0,
            Some(Call::Cancel) => cancellations > 0,
            call => call.is_some(),
        });
    threads
}

const THREE: NonZeroU64 = NonZeroU64::new(3).expect("three is not zero");

/// Returns the model with a queue of capacity 1, in which one consumer's caller cancels its call.
fn capacity_one(budget: Budget) -> Threads {
    let mut threads = match budget {
        Budget::Quick => loops(ONE, &[1], [&[2], &[3]]),
        Budget::Full => loops(ONE, &[], [&[1, 2], &[3, 4]]),
    };
    let calls = [Call::Signal(0)];
    threads.programs.push(program("caller", &calls, false));
    threads
}

/// Returns the model with a queue of capacity 2, the smallest in which a message can be dropped while there is room.
fn capacity_two(budget: Budget) -> Threads {
    match budget {
        Budget::Quick => loops(TWO, &[1, 2], [&[3], &[4]]),
        Budget::Full => loops(TWO, &[], [&[1, 2], &[3, 4]]),
    }
}

/// Returns the model with a queue of capacity 3, the smallest with a message that is neither the oldest nor the newest.
fn capacity_three(budget: Budget) -> Threads {
    match budget {
        Budget::Quick => loops(THREE, &[1, 2, 3], [&[4], &[5]]),
        Budget::Full => loops(THREE, &[1, 2], [&[3, 4], &[5]]),
    }
}

/// Returns a model with two consumers that call `Next` in a loop, two senders, a publisher that repeats forever, and a
/// thread that cancels the broadcaster.
fn loops(capacity: NonZeroU64, pending: &[u8], senders: [&[u8]; 2]) -> Threads {
    let sender = |name, messages: &[u8]| {
        let calls: Vec<_> = messages.iter().copied().map(Call::Receive).collect();
        program(name, &calls, false)
    };
    Threads {
        capacity,
        programs: vec![
            program("consumer", &[Call::Next], true),
            program("other consumer", &[Call::Next], true),
            sender("sender", senders[0]),
            sender("other sender", senders[1]),
            program("publisher", &[Call::Broadcast(0)], true),
            program("canceller", &[Call::Cancel], false),
        ],
        pending: pending.to_vec(),
        cancelled: false,
        publications: Publications::Whenever,
        order: Vec::new(),
        keeps_returns: false,
        fair: true,
        drops_with_room: false,
    }
}

fn program(name: &'static str, calls: &[Call], repeats: bool) -> Program {
    Program {
        name,
        calls: calls.to_vec(),
        repeats,
    }
}
