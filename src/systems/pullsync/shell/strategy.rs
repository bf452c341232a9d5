//! Switches between correct and defective shells: one per upstream defect (spec 11) or additional seeded bug.

/// The correct or defective behaviors that a shell uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Strategies {
    /// When a new handler is checked against the cancels that arrived before it (D26).
    pub registering: Registering,
    /// Whether tasks may join the shell during shutdown (D33).
    pub joining: Joining,
    /// Whether an interval set is read and written in one critical section (D35).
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
    /// Pending cancels are checked in the critical section that registers the handler (spec 8.1).
    OneStep,
    /// Pending cancels are checked before the handler's registration, so a cancel in between is lost (D26).
    CheckThenInsert,
}

/// When a task may join the shell.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Joining {
    /// Tasks may join only before shutdown begins (spec 8.4).
    BeforeWait,
    /// Tasks may join at any time, even during shutdown (D33).
    Always,
}

/// When an interval set is read in order to add a pulled range to it (a seal).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sealing {
    /// The interval set is read and written in one critical section (spec 9.4).
    OneStep,
    /// The interval set is read and written in separate critical sections, so a concurrent update is lost (D35).
    ReadThenWrite,
}

/// When a stream's outbox is registered to receive the core's outputs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Enrolling {
    /// A stream's outbox is registered before the core learns of the stream, in one critical section.
    BeforeStep,
    /// A stream's outbox is registered after the core learns of the stream, so outputs in between are lost.
    AfterStep,
}

/// When a waiting task stores its waker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Waiting {
    /// A task checks for work and stores its waker in one critical section.
    OneStep,
    /// A task checks for work and stores its waker in separate critical sections, so a wake-up can be lost.
    CheckThenEnlist,
}

/// The tasks that a stream reset wakes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stopping {
    /// A stream reset wakes both the reader and the writer (spec 8.1).
    Both,
    /// A stream reset wakes only the writer, so the reader stays blocked.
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
