//! Where the broadcaster as it was built upstream, its remedies and its history differ.

use serde::Serialize;

use crate::choices::choices;

/// The choices of one broadcaster. [`Strategies::UPSTREAM`] is upstream, [`Strategies::CORRECT`]
/// what users should run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// B-3, B-H2, B-H4.
    pub overflow: Overflow,
    /// B-1.
    pub drained: Drained,
    /// B-2.
    pub shutdown: Shutdown,
    /// B-5.
    pub losses: Losses,
    /// B-H3, B-H5.
    pub close: Close,
    /// B-H6.
    pub publication: Publication,
    /// How a Next waits.
    pub waiting: Waiting,
    /// What goes wrong besides.
    pub mutation: Mutation,
}

choices! {
    /// What a Receive that finds the queue full does (BRC-5 steps 3 and 4).
    Overflow {
        /// Removes the oldest message, even if there is room by then (B-3).
        Oldest,
        /// Tries to append once more, and removes the oldest message only if that fails.
        OldestIfStillFull,
        /// Discards the new message (B-H2).
        Newest,
        /// Removes the oldest message and waits for one if there is none (B-H4).
        OldestBlocking,
        /// Gives the mutex up before it removes the oldest message. A defect of our own.
        OldestUnlocked,
    }
    /// What a Next finds on a closed queue without messages.
    Drained {
        /// No message, at once and without an error (B-1).
        NoMessage,
        Cancellation,
    }
    /// How a Next tells that the parent is cancelled.
    Shutdown {
        /// As any cancellation, after which the store's loop calls again (B-2).
        Cancelled,
        /// As the end, after which nobody calls again.
        End,
    }
    /// Whether consumers learn of dropped messages.
    Losses {
        /// No (B-5).
        Silent,
        /// The next message says how many were dropped before it.
        Told,
    }
    /// How the queue is closed (BRC-7).
    Close {
        /// Under the mutex and once.
        Locked,
        /// Once, without the mutex, and no flag tells Receive (B-H5).
        Once,
        /// Without the mutex, as often as it is asked for, and no flag tells Receive (B-H3).
        Bare,
        /// Once, without the mutex. A defect of our own.
        Unlocked,
        /// Under the mutex, as often as it is asked for. A defect of our own.
        Repeated,
    }
    /// Whether a publication holds the mutex.
    Publication {
        /// No (BRC-4).
        Unlocked,
        /// For as long as it takes (B-H6).
        Locked,
    }
    /// What a Next does between finding no case and waiting.
    Waiting {
        /// Nothing can come in between.
        Atomic,
        /// Something can, and is not looked for again. A defect of our own.
        Unchecked,
        /// Nothing can, but a thread of the shell that spun for a message then sleeps without another look. A
        /// defect of our own.
        SpunUnchecked,
        /// Nothing can, but the shell wakes no thread that sleeps while another one spins. A defect of our own.
        SpinnersOnly,
    }
    /// A step that goes wrong. Defects of our own, for what no known one breaks; only [`super::State`] has
    /// them, not the shell.
    Mutation {
        /// None does.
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
    /// With every remedy.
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

    /// As upstream.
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
