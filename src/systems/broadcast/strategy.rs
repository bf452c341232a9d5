//! Switches between correct and defective broadcaster behavior: upstream's current and former defects, and seeded bugs.

use concord_base::{choices, strategies};

strategies! {
    /// A broadcaster's choice between correct and defective behaviour, for each defect. Use [`Strategies::CORRECT`] in
    /// production; [`Strategies::UPSTREAM`] reproduces upstream.
    pub struct Strategies {
        /// How an incoming message is handled if the queue is full (B-3, B-H2, B-H4).
        pub overflow: Overflow,
        /// The result of taking a message from a closed, empty queue (B-1).
        pub drained: Drained,
        /// How consumers are told that the parent context is cancelled (B-2).
        pub shutdown: Shutdown,
        /// Whether consumers learn of dropped messages (B-5).
        pub losses: Losses,
        /// How the queue is closed (B-H3, B-H5).
        pub close: Close,
        /// Whether a publication holds the mutex (B-H6).
        pub publication: Publication,
        /// How a consumer starts to wait for a message, and how it is woken.
        pub waiting: Waiting,
        /// An additional seeded bug, if any.
        pub mutation: Mutation,
    }
}

choices! {
    /// How an incoming message is handled if the queue is full (BRC-5 steps 3 and 4).
    Overflow {
        /// After finding the queue full, a Receive call drops the oldest message even if there is room by then (B-3).
        Oldest,
        /// After finding the queue full, a Receive call checks again, and drops the oldest message only if it still is.
        OldestIfStillFull,
        /// A full queue discards the new message instead of the oldest (B-H2).
        Newest,
        /// After finding the queue full, a Receive call drops the oldest message, and blocks if none is left (B-H4).
        OldestBlocking,
        /// A Receive call releases the mutex before it drops the oldest message from a full queue. A seeded bug.
        OldestUnlocked,
    }
    /// The result of taking a message from a closed, empty queue.
    Drained {
        /// Taking from a closed, empty queue succeeds immediately without a message (B-1).
        NoMessage,
        /// Taking from a closed, empty queue reports the cancellation.
        Cancellation,
    }
    /// How consumers are told that the parent context is cancelled.
    Shutdown {
        /// Shutdown is reported as an ordinary cancellation, so the store's receive loop keeps calling (B-2).
        Cancelled,
        /// Shutdown is reported as a distinct end of stream, so consumers stop calling.
        End,
    }
    /// Whether consumers learn of dropped messages.
    Losses {
        /// Consumers are not told about dropped messages (B-5).
        Silent,
        /// Each message carries the number of messages dropped before it.
        Told,
    }
    /// How the queue is closed (BRC-7).
    Close {
        /// The queue is closed once, under the mutex.
        Locked,
        /// The queue is closed once, without the mutex and without a flag that stops incoming messages (B-H5).
        Once,
        /// The queue can be closed repeatedly, without the mutex or a flag that stops incoming messages (B-H3).
        Bare,
        /// The queue is closed once, but without the mutex. A seeded bug.
        Unlocked,
        /// The queue is closed under the mutex, but can be closed repeatedly. A seeded bug.
        Repeated,
    }
    /// Whether a publication holds the mutex.
    Publication {
        /// Publishing does not take the mutex (BRC-4).
        Unlocked,
        /// The mutex is held for the whole publication (B-H6).
        Locked,
    }
    /// How a consumer starts to wait after finding no message, and how it is woken.
    Waiting {
        /// Checking for a message and starting to wait are one atomic step.
        Atomic,
        /// Checking for a message and starting to wait are separate steps, so a wake-up can be lost. A seeded bug.
        Unchecked,
        /// In the shell, a thread sleeps after spinning without checking for a message again. A seeded bug; the core is
        /// unaffected.
        SpunUnchecked,
        /// The shell wakes no sleeping thread while another one spins. A seeded bug; the core is unaffected.
        SpinnersOnly,
    }
    /// Seeded bugs for the properties that no known defect violates. Only [`State`](crate::machine::State) implements them, not the
    /// shell.
    Mutation {
        /// No seeded bug.
        None,
        /// A message stays in the queue after it is returned to a consumer.
        TakenStays,
        /// A rejected message is not counted.
        RejectionUncounted,
        /// The queue is reopened after a Next call has closed it.
        Reopened,
        /// A Next call closes the queue when it starts to wait.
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
