//! Switches between correct and defective shells: one per upstream defect (spec 11) or additional seeded bug.

/// The correct or defective behaviors that a shell uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Strategies {
    /// When pending cancels are checked (D26).
    pub registering: Registering,
    /// When tasks may join (D33).
    pub joining: Joining,
    /// When a seal reads its interval set (D35).
    pub sealing: Sealing,
    /// When a stream's outbox is registered.
    pub enrolling: Enrolling,
    /// When a waiting task stores its waker.
    pub waiting: Waiting,
    /// Which tasks a stream reset wakes.
    pub stopping: Stopping,
}

/// When a new handler is checked against the pending cancels.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Registering {
    /// In the critical section that registers the handler (spec 8.1).
    OneStep,
    /// In an earlier critical section, so a cancel between the two is lost (D26).
    CheckThenInsert,
}

/// When a task may join the shell.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Joining {
    /// Only before shutdown begins (spec 8.4).
    BeforeWait,
    /// At any time, even during shutdown (D33).
    Always,
}

/// When a seal reads the interval set that it extends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sealing {
    /// In the critical section that writes the set (spec 9.4).
    OneStep,
    /// In an earlier critical section, so a concurrent seal is lost (D35).
    ReadThenWrite,
}

/// When a stream's outbox is registered to receive the core's outputs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Enrolling {
    /// Before the core learns of the stream, in one critical section.
    BeforeStep,
    /// After the core learns of the stream, so outputs in between are lost.
    AfterStep,
}

/// When a waiting task stores its waker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Waiting {
    /// In the critical section that found no work.
    OneStep,
    /// In a later critical section, so a wake-up in between is lost.
    CheckThenEnlist,
}

/// The tasks that a stream reset wakes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stopping {
    /// The reader and the writer (spec 8.1).
    Both,
    /// Only the writer, so the reader stays blocked.
    WriterOnly,
}

impl Strategies {
    /// The behavior that the specification requires.
    pub const CORRECT: Self = Self {
        registering: Registering::OneStep,
        joining: Joining::BeforeWait,
        sealing: Sealing::OneStep,
        enrolling: Enrolling::BeforeStep,
        waiting: Waiting::OneStep,
        stopping: Stopping::Both,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
