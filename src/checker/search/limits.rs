//! What may end a run early, and who is told how far it has come.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::assurance::Assurance;
use super::memory::Memory;
use super::progress::Estimate;
use super::visited::MAX_STATES;

/// What may end a run before its space is covered.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Threads that expand states; at least one.
    pub threads: usize,
    /// Most unique states to keep.
    pub max_states: Option<usize>,
    /// Longest time to run.
    pub timeout: Option<Duration>,
    /// Most bytes that the process may have, the program itself included.
    pub memory: Option<usize>,
    /// Set from outside to end the run.
    pub interrupt: Option<Arc<AtomicBool>>,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            threads: 1,
            max_states: None,
            timeout: None,
            memory: None,
            interrupt: None,
        }
    }
}

impl Limits {
    /// Most states that may be kept and can be numbered.
    pub(crate) fn state_limit(&self) -> usize {
        self.max_states.unwrap_or(MAX_STATES).min(MAX_STATES)
    }
}

/// Which limit ended a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stop {
    /// [`Limits::max_states`]: the one limit whose result is the same at every run.
    States,
    /// [`Limits::timeout`].
    Time,
    /// [`Limits::memory`], or on disk what a [`Notice`] told.
    Memory,
    /// [`Limits::interrupt`].
    Interrupt,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Unique states so far.
    pub states: usize,
    /// Generated successors so far.
    pub transitions: u64,
    /// Steps from an initial state to the layer that is being generated.
    pub depth: usize,
    /// States found and not yet expanded; of a simulation, walks not yet made.
    pub queue: usize,
    /// Time since the run began.
    pub elapsed: Duration,
}

/// An event or a remark that is not part of the report.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// It goes on from a checkpoint.
    Resumed { states: usize, depth: usize },
    /// The graph does not fit into memory. The search goes on for safety alone.
    LivenessGivenUp,
    /// It ends, since its files cannot be written or read: why not.
    DiskFailed(String),
    /// Two unequal states, shown here, have one fingerprint. The search therefore compared all states by `==`.
    Collision(String),
    /// The model cannot be checked, for this reason.
    Invalid(String),
    /// The reason for a verdict that no counterexample explains.
    Reason { property: String, why: String },
    /// Advice on how to make the check faster.
    Hint(String),
    /// The memoization tables do not fit into memory. The search starts again without them.
    MemoizationGivenUp,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Resumed { states, depth } => {
                write!(f, "resumed at depth {depth} with {states} states")
            }
            Notice::LivenessGivenUp => {
                f.write_str("liveness needs more memory and stays open; safety is still checked")
            }
            Notice::MemoizationGivenUp => {
                f.write_str("memoization needs more memory, so the search starts again without it")
            }
            Notice::DiskFailed(why) => write!(f, "cannot go on on disk: {why}"),
            Notice::Collision(states) => write!(
                f,
                "`Hash` does not tell these states apart, so all states were kept and compared:\n{states}"
            ),
            Notice::Hint(advice) => write!(f, "hint: {advice}"),
            Notice::Invalid(why) => write!(f, "error: {why}"),
            Notice::Reason { property, why } => write!(f, "{property}: {why}"),
        }
    }
}

/// Is told about [`Progress`], on the thread that asked for the run, about ten times a second.
pub trait Observer {
    /// The run has come this far.
    fn progress(&self, progress: &Progress);

    /// The same, once there are layers enough to guess from.
    fn estimated(&self, progress: &Progress, _estimate: &Estimate) {
        self.progress(progress);
    }

    /// Something has happened that should not wait for the end of the run.
    fn notice(&self, _notice: &Notice) {}

    /// Reports that these steps violate a safety property of a correct model. The search continues.
    fn violated(&self, _property: &str, _steps: &[String]) {}

    /// Reports the conditions of a search that has ended.
    fn finished(&self, _assurance: &Assurance) {}
}

/// Ignores all progress.
impl Observer for () {
    fn progress(&self, _progress: &Progress) {}
}

/// The limits of a run that has begun.
pub(crate) struct Clock<'a> {
    started: Instant,
    deadline: Option<Instant>,
    interrupt: Option<&'a AtomicBool>,
    memory: Mutex<Memory>,
}

impl<'a> Clock<'a> {
    pub(crate) fn start(limits: &'a Limits) -> Self {
        let started = Instant::now();
        Clock {
            started,
            // A timeout too long to add is no timeout.
            deadline: limits.timeout.and_then(|t| started.checked_add(t)),
            interrupt: limits.interrupt.as_deref(),
            memory: Mutex::new(Memory::limited(limits.memory)),
        }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Why to end now, if at all, apart from states and memory.
    pub(crate) fn stop(&self) -> Option<Stop> {
        if self.interrupt.is_some_and(|i| i.load(Ordering::Relaxed)) {
            return Some(Stop::Interrupt);
        }
        match self.deadline {
            Some(deadline) if Instant::now() >= deadline => Some(Stop::Time),
            _ => None,
        }
    }

    /// Returns whether half of the time or of the memory is used.
    pub(crate) fn is_half_spent(&self) -> bool {
        let is_late = |deadline: Instant| self.elapsed() * 2 >= deadline - self.started;
        self.deadline.is_some_and(is_late) || self.memory().is_half_spent()
    }

    /// Fails after the timeout or an interrupt.
    pub(crate) fn check(&self) -> Result<(), Stop> {
        self.stop().map_or(Ok(()), Err)
    }

    /// Why to end now, apart from states, for a thread that adds to what the process has.
    pub(crate) fn stop_growing(&self) -> Option<Stop> {
        // While one thread looks at the memory, no other has to.
        let memory = || self.memory.try_lock().ok()?.stop();
        self.stop().or_else(memory)
    }

    pub(crate) fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
