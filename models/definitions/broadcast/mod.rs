//! Models of the broadcaster: threads that make concurrent calls on one instance.
//!
//! The calls have the names of the specification: `Receive` queues a message from the network, `Next` takes a message
//! from the queue or waits for one, and `Broadcast` publishes a message.

pub mod cases;
mod causes;
mod history;
pub mod inbox;
mod oracle;
mod properties;
mod scenarios;
mod state;
pub mod steps;
mod text;
mod threads;
mod variants;
mod view;
pub mod walks;

use std::num::NonZeroU64;

use crate::view::{Broadcast, Observable};

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled};
use concord_search::model::Checkable;
use properties::properties;
use scenarios::{ONE, TWO};
use variants::{dropped_with_room, unfair};

pub use scenarios::{Call, Returned};
pub use threads::{Action, End, Process, Program, Publications, Thread, Threads};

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

/// Returns the searched model to which users add invariants.
pub fn observed() -> Precompiled<impl Observable<Reading = Broadcast>> {
    let check = |budget| Check::precompiled(capacity_two(budget));
    Precompiled::new("broadcast/search", check, Vec::new())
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
