//! Bugs that tests inject into the pair invariant, to verify that each is detected. They need the feature `defects`.

use std::cell::Cell;

/// An injected bug that would silently make a proof unsound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// The messages of a start are not in flight.
    NoStartMessages,
    /// A move is not repeated after its frame has grown: the facts that are paired with its local state and its
    /// message.
    SingleRound,
    /// A delivery removes its message.
    ConsumedMessage,
    /// A message is not paired with the state of its sender.
    UnpairedSends,
    /// The messages in flight do not reach the next stage.
    StagesDropMessages,
    /// The first result of a random choice is not followed.
    SkippedChoice,
    /// Nodes receive no messages from themselves.
    NoOwnMessages,
    /// Nodes do not lose their data.
    NoDataLosses,
    /// A crash keeps the node's memory.
    CrashKeepsMemory,
    /// Every call counts as answered.
    CallsReturnAtOnce,
    /// A crash within a step keeps back no reply to the client of another node.
    RepliesAlwaysLeave,
    /// Invariants are not evaluated while a node is down.
    NoDownNodes,
    /// A timer is assumed to fire even if it is restarted forever.
    RestartedTimersFire,
    /// No execution is assumed to cycle through several states of a node.
    NoCycles,
}

thread_local! {
    static PRESENT: Cell<Option<Defect>> = const { Cell::new(None) };
}

/// Returns the defect that is injected into the proofs that this thread prepares.
pub(super) fn current() -> Option<Defect> {
    cfg!(feature = "defects").then(|| PRESENT.get()).flatten()
}

pub(super) fn has(defect: Defect) -> bool {
    current() == Some(defect)
}

/// Runs `work` with a defect injected.
pub fn with<R>(defect: Option<Defect>, work: impl FnOnce() -> R) -> R {
    let previous = PRESENT.replace(defect);
    let result = work();
    PRESENT.set(previous);
    result
}
