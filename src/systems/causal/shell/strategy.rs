//! Switches between the correct shell and upstream's, one per known liveness defect (spec 9).

use super::monitor::Monitor;

/// The correct or defective behaviors that a shell uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Strategies {
    /// How threads are woken (D13).
    pub waking: Waking,
    /// The lock held while a local operation is queued (D14, D15).
    pub handover: Handover,
    /// Whether closing wakes blocked threads (D24).
    pub closing: Closing,
}

/// How a thread is woken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Waking {
    /// Setting the signal never blocks, and repeated wake-ups coalesce into one.
    Coalesced,
    /// Check that a channel of capacity 1 is empty, then send, which blocks if it has filled meanwhile (D13).
    CheckThenSend,
}

/// The lock that a caller holds while it queues a local operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handover {
    /// No lock.
    Queued,
    /// The state lock, which deliveries also need (D14).
    UnderLock,
    /// The state lock, held even while the operation is still being read (D15).
    LockedWhileBuilt,
}

/// Whether closing the shell wakes blocked threads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Closing {
    /// Blocked threads are woken.
    Wakes,
    /// Threads that are already blocked stay blocked (D24).
    Silent,
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        waking: Waking::Coalesced,
        handover: Handover::Queued,
        closing: Closing::Wakes,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}

impl Closing {
    /// Applies `close` to the monitor's value, and wakes the waiters if this strategy does.
    pub(super) fn close<T>(self, monitor: &Monitor<T>, close: impl FnOnce(&mut T)) {
        match self {
            Self::Wakes => monitor.change(close),
            Self::Silent => monitor.silently(close),
        }
    }
}
