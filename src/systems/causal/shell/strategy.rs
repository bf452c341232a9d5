//! Switches between correct thread coordination and upstream's known liveness defects (spec 9).

use super::monitor::Monitor;

/// The correct or defective behaviors that a shell uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Strategies {
    /// Whether waking a thread can block (upstream defect D13).
    pub waking: Waking,
    /// Whether a caller holds the state lock while it queues a local operation (upstream defects D14, D15).
    pub handover: Handover,
    /// Whether closing the shell wakes blocked threads (upstream defect D24).
    pub closing: Closing,
}

/// How a thread is woken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Waking {
    /// Waking a thread never blocks, and repeated wake-ups coalesce into one.
    Coalesced,
    /// The waker checks that a channel of capacity 1 is empty and then sends, which blocks if the channel has filled
    /// meanwhile (upstream defect D13).
    CheckThenSend,
}

/// The lock that a caller holds while it queues a local operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handover {
    /// The caller queues its operation without holding a lock.
    Queued,
    /// The caller queues its operation while holding the state lock, which deliveries also need (upstream defect D14).
    UnderLock,
    /// The caller holds the state lock even while it still reads the operation from its client (upstream defect D15).
    LockedWhileBuilt,
}

/// Whether closing the shell wakes blocked threads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Closing {
    /// Closing the shell wakes all blocked threads.
    Wakes,
    /// Closing the shell leaves blocked threads blocked (upstream defect D24).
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
