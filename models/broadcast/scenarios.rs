//! The concurrent scenarios W1 to W9 (spec section 5), and the form of their outcomes.
//!
//! The loom tests include this file by its path, so it must not depend on the model or the checker.

use std::fmt;
use std::num::NonZeroU64;

use concord_broadcast::call::Abort;
use concord_broadcast::{Dequeued, Receipt, Stop};
use serde::Serialize;

/// A scenario: threads that each make a few calls on one broadcaster.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// The scenario's name in the spec, with a letter appended if the spec lists several under it.
    pub name: &'static str,
    /// The capacity of the queue.
    pub capacity: NonZeroU64,
    /// The messages that are queued initially, oldest first. They must fit the capacity.
    pub pending: &'static [u8],
    /// Whether the parent context is cancelled initially, after the pending messages were received.
    pub cancelled: bool,
    /// The calls of each thread. Each thread's Next calls use that thread's cancellation signal, which [`Call::Signal`]
    /// selects by thread index and sets to [`concord_broadcast::call::Reason::Cancelled`]. A publication ends once
    /// all threads that do not publish have ended.
    pub threads: &'static [&'static [Call]],
}

/// The results of all calls and the state of the queue at the end of a run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Outcome {
    /// The results of each thread's calls, in order. A thread that never ended has fewer results than calls.
    pub calls: Vec<Vec<Returned>>,
    /// Whether the queue is closed.
    pub closed: bool,
    /// The number of dropped messages.
    pub dropped: u64,
    /// The number of rejected messages.
    pub rejected: u64,
    /// The messages in the queue, oldest first.
    pub pending: Vec<u8>,
    /// The reason for which the process aborted, if it did.
    pub aborted: Option<Abort>,
}

/// A call that a thread makes on the broadcaster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Call {
    /// Hands a message from the network to the queue (spec BRC-5). The messages of one model are distinct.
    Receive(u8),
    /// Takes the next message, or waits for one until the thread's own signal is set (spec BRC-6).
    Next,
    /// Publishes a message (spec BRC-4).
    Broadcast(u8),
    /// Cancels the parent context (step X of the spec).
    Cancel,
    /// Sets the cancellation signal of the thread with this index, which interrupts that thread's `Next` call.
    Signal(u8),
}

/// The result of a call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub enum Returned {
    /// The result of a Receive.
    Received(Receipt),
    /// The result of a Next.
    Taken(Result<Dequeued<u8>, Stop>),
    /// The completion of a Broadcast, a cancellation or a signal.
    Done,
}

use Call::{Broadcast, Cancel, Next, Receive, Signal};

pub(super) const ONE: NonZeroU64 = NonZeroU64::MIN;
pub(super) const TWO: NonZeroU64 = NonZeroU64::new(2).expect("two is not zero");

const fn case(
    name: &'static str,
    capacity: NonZeroU64,
    pending: &'static [u8],
    threads: &'static [&'static [Call]],
) -> Case {
    Case {
        name,
        capacity,
        pending,
        cancelled: false,
        threads,
    }
}

/// Scenario W1: a Receive races with a Next on a full queue of capacity 1.
pub const W1: Case = case("W1", ONE, &[1], &[&[Receive(2)], &[Next]]);
/// Scenario W2: two Receives race with a Next on a full queue of capacity 1.
pub const W2: Case = case("W2", ONE, &[1], &[&[Receive(2)], &[Receive(3)], &[Next]]);
/// Scenario W3: a Receive races with two successive Nexts on a full queue of capacity 2.
pub const W3: Case = case("W3", TWO, &[1, 2], &[&[Receive(3)], &[Next, Next]]);
/// Scenario W4: a Receive races with a Next on a full queue of capacity 2.
pub const W4: Case = case("W4", TWO, &[1, 2], &[&[Receive(3)], &[Next]]);
/// Scenario W5: a Receive, a cancellation and a Next race on a full queue of capacity 1.
pub const W5: Case = case("W5", ONE, &[1], &[&[Receive(2)], &[Cancel], &[Next]]);
/// Scenario W6: a Receive, a cancellation and a Next race on an empty queue of capacity 1.
pub const W6: Case = case("W6", ONE, &[], &[&[Receive(1)], &[Cancel], &[Next]]);
/// Scenario W7: two Nexts race on a broadcaster that is already cancelled.
pub const W7: Case = Case {
    cancelled: true,
    ..case("W7", ONE, &[], &[&[Next], &[Next]])
};
/// Scenario W8a: a Next on an empty queue races with a Receive.
pub const W8A: Case = case("W8a", ONE, &[], &[&[Next], &[Receive(1)]]);
/// Scenario W8b: a Next on an empty queue races with the broadcaster's cancellation.
pub const W8B: Case = case("W8b", ONE, &[], &[&[Next], &[Cancel]]);
/// Scenario W8c: a Next on an empty queue races with its caller's cancellation signal.
pub const W8C: Case = case("W8c", ONE, &[], &[&[Next], &[Signal(0)]]);
/// Scenario W8d: a Next on an empty queue races with a thread that cancels and then closes the queue by calling Next.
pub const W8D: Case = case("W8d", ONE, &[], &[&[Next], &[Cancel, Next]]);
/// Scenario W9: a Broadcast, a Receive, and a cancellation followed by a Next race on a full queue of capacity 1.
pub const W9: Case = case(
    "W9",
    ONE,
    &[1],
    &[&[Broadcast(9)], &[Receive(2)], &[Cancel, Next]],
);

/// All concurrent scenarios of the broadcaster's specification.
pub const ALL: [Case; 12] = [W1, W2, W3, W4, W5, W6, W7, W8A, W8B, W8C, W8D, W9];

/// Two Next calls that may wait, one spinning and one sleeping, concurrent with a Receive for each.
pub const TWO_WAIT: Case = case(
    "two wait",
    TWO,
    &[],
    &[&[Next], &[Next], &[Receive(1), Receive(2)]],
);

impl fmt::Display for Outcome {
    /// Formats the outcome, such as `a: queued | b: 1, 2 (1 missed) | dropped 1, rejected 0, pending [3]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (thread, calls) in ('a'..).zip(&self.calls) {
            let calls: Vec<_> = calls.iter().map(Returned::to_string).collect();
            write!(f, "{thread}: {} | ", calls.join(", "))?;
        }
        if self.closed {
            write!(f, "closed, ")?;
        }
        let (dropped, rejected) = (self.dropped, self.rejected);
        write!(f, "dropped {dropped}, rejected {rejected}, ")?;
        write!(f, "pending {:?}", self.pending)?;
        match self.aborted {
            Some(abort) => write!(f, ", aborted: {abort}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Returned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Received(Receipt::Queued) => "queued",
            Self::Received(Receipt::DroppedOldest) => "queued, oldest dropped",
            Self::Received(Receipt::Rejected) => "rejected",
            Self::Taken(Ok(taken)) => return write_taken(f, *taken),
            Self::Taken(Err(Stop::Caller(reason))) => return write!(f, "caller {reason}"),
            Self::Taken(Err(Stop::Ended)) => "ended",
            Self::Done => "done",
        };
        f.write_str(text)
    }
}

fn write_taken(f: &mut fmt::Formatter<'_>, taken: Dequeued<u8>) -> fmt::Result {
    match taken.missed {
        0 => write!(f, "{}", taken.message),
        missed => write!(f, "{} ({missed} missed)", taken.message),
    }
}
