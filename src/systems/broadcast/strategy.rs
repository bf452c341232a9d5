//! The choices in which the correct broadcaster differs from upstream's current and former versions, and from seeded
//! bugs.

use serde::Serialize;

use crate::choices::choices;

/// A broadcaster's choice between correct and defective behaviour, for each defect. Use [`Strategies::CORRECT`] in
/// production; [`Strategies::UPSTREAM`] reproduces upstream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// How a Receive handles a full queue (B-3, B-H2, B-H4).
    pub overflow: Overflow,
    /// The result of a Next on a closed, empty queue (B-1).
    pub drained: Drained,
    /// How a Next reports that the parent is cancelled (B-2).
    pub shutdown: Shutdown,
    /// Whether consumers learn of dropped messages (B-5).
    pub losses: Losses,
    /// How the queue is closed (B-H3, B-H5).
    pub close: Close,
    /// Whether a publication holds the mutex (B-H6).
    pub publication: Publication,
    /// How a Next waits.
    pub waiting: Waiting,
    /// An additional seeded bug, if any.
    pub mutation: Mutation,
}

choices! {
    /// How a Receive handles a full queue (BRC-5 steps 3 and 4).
    Overflow {
        /// Removes the oldest message, even if there is room by then (B-3).
        Oldest,
        /// Tries to append once more, and removes the oldest message only if that fails.
        OldestIfStillFull,
        /// Discards the new message (B-H2).
        Newest,
        /// Removes the oldest message and waits for one if there is none (B-H4).
        OldestBlocking,
        /// Releases the mutex before it removes the oldest message. A seeded bug.
        OldestUnlocked,
    }
    /// The result of a Next on a closed, empty queue.
    Drained {
        /// The call succeeds immediately without a message (B-1).
        NoMessage,
        Cancellation,
    }
    /// How a Next reports that the parent is cancelled.
    Shutdown {
        /// As an ordinary cancellation, after which the store's loop calls again (B-2).
        Cancelled,
        /// As a distinct end, after which consumers stop calling.
        End,
    }
    /// Whether consumers learn of dropped messages.
    Losses {
        /// Drops are not reported (B-5).
        Silent,
        /// Each message carries the number of messages dropped before it.
        Told,
    }
    /// How the queue is closed (BRC-7).
    Close {
        /// Once, under the mutex.
        Locked,
        /// Once, without the mutex, and without a flag that Receive checks (B-H5).
        Once,
        /// Repeatedly, without the mutex, and without a flag that Receive checks (B-H3).
        Bare,
        /// Once, without the mutex. A seeded bug.
        Unlocked,
        /// Repeatedly, under the mutex. A seeded bug.
        Repeated,
    }
    /// Whether a publication holds the mutex.
    Publication {
        /// Publishing does not take the mutex (BRC-4).
        Unlocked,
        /// The mutex is held for the whole publication (B-H6).
        Locked,
    }
    /// How a Next goes from finding no ready case to waiting.
    Waiting {
        /// The check and the wait are one atomic step.
        Atomic,
        /// They are separate steps, so a wake-up can be lost. A seeded bug.
        Unchecked,
        /// They are atomic, but in the shell a thread sleeps after spinning without checking again. A seeded bug.
        SpunUnchecked,
        /// They are atomic, but the shell wakes no sleeping thread while another one spins. A seeded bug.
        SpinnersOnly,
    }
    /// Seeded bugs for the properties that no known defect violates. Only [`super::State`] implements them, not the
    /// shell.
    Mutation {
        /// No seeded bug.
        None,
        /// A message that is returned stays pending.
        TakenStays,
        /// A rejected message is not counted.
        RejectionUncounted,
        /// A Next that closed the queue leaves it open.
        Reopened,
        /// A Next that finds no case closes the queue.
        ParkedCloses,
    }
}

impl Strategies {
    /// The correct behaviour.
    pub const CORRECT: Self = Self {
        overflow: Overflow::OldestIfStillFull,
        drained: Drained::Cancellation,
        shutdown: Shutdown::End,
        losses: Losses::Told,
        close: Close::Locked,
        publication: Publication::Unlocked,
        waiting: Waiting::Atomic,
        mutation: Mutation::None,
    };

    /// Upstream's behaviour, with its known defects.
    pub const UPSTREAM: Self = Self {
        overflow: Overflow::Oldest,
        drained: Drained::NoMessage,
        shutdown: Shutdown::Cancelled,
        losses: Losses::Silent,
        ..Self::CORRECT
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
