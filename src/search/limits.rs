//! The limits that can end a run early, and the observer of its progress.

use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::memory::{Memory, Workload, has_address_space_limit, resident_bytes};
use super::progress::Estimate;
use super::sampling::FindingGroup;
use super::time::Deadline;
use super::visited::MAX_STATES;
use super::watch;

/// The number of milliseconds between two measurements of memory use by [`Clock::stop`].
const MEASUREMENT_MILLIS: u64 = 10;

/// The thread count and resource limits of a run. Reaching a limit ends it before the state space is fully explored.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The number of threads that expand states; at least one.
    pub threads: usize,
    /// The maximum number of unique states.
    pub max_states: Option<usize>,
    /// The maximum duration of the run.
    pub timeout: Option<Duration>,
    /// The memory limit in bytes. It applies to the whole process, including the program's code. Without one, a check
    /// ends at [the default](Limits::default_memory) of the machine.
    pub memory: Option<usize>,
    /// A flag that another thread or a signal handler can set to end the run.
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
    /// Returns the effective maximum number of states, which the range of ids also limits.
    #[must_use]
    pub fn state_limit(&self) -> usize {
        self.max_states.unwrap_or(MAX_STATES).min(MAX_STATES)
    }
}

/// The limit that ended a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stop {
    /// [`Limits::max_states`] was reached. This is the only limit with a reproducible result.
    States,
    /// [`Limits::timeout`] expired.
    Time,
    /// [`Limits::memory`] or its default was reached, the process has reached the limit of `ulimit -v`, or a search on disk
    /// failed as a [`Notice`] describes.
    Memory,
    /// [`Limits::interrupt`] was set.
    Interrupt,
}

/// The progress of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of unique states found so far.
    pub states: usize,
    /// The number of transitions generated so far.
    pub transitions: u64,
    /// The depth of the layer that is being generated, in steps from an initial state. A search that looks ahead has
    /// also found deeper states.
    pub depth: usize,
    /// The number of states that are found but not expanded; in a simulation, the number of remaining walks.
    pub queue: usize,
    /// Time since the run began.
    pub elapsed: Duration,
    /// The number of times that the search has started again, for example to find the shortest path to a violation. The
    /// counts are those of the latest start.
    pub restarts: usize,
}

/// A diagnostic event during a run, such as a resumed checkpoint or a hint. No verdict depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// The search resumed from a checkpoint.
    Resumed { states: usize, depth: usize },
    /// The state graph does not fit into memory. The search continues with the safety properties only.
    LivenessGivenUp,
    /// The search ends because its files cannot be written or read, for this reason.
    DiskFailed(String),
    /// Two unequal states or parts of states, shown here, have one hash. The search therefore compares by `==`.
    Collision(String),
    /// The states' `Hash` has failed its test, for this reason. The search therefore compares all states by `==`.
    Distrusted(String),
    /// Advice on how to make the check faster.
    Hint(String),
    /// The memoization tables do not fit into memory. The search starts again without them.
    MemoizationGivenUp,
    /// A simulation has found a violation with a new cause, and continues.
    Found(FindingGroup),
    /// A simulation has confirmed a violation, and takes a while to shrink it.
    Shrinking(Provisional),
    /// A search has confirmed the violation of an invariant, and continues.
    Violated(Provisional),
    /// A search without a limit has been running for long.
    Running(Progress),
    /// A large search has ended before its last state, because every property was decided.
    Decided,
    /// A long search starts again, in this way and for this reason.
    Restarted(&'static str),
}

/// A confirmed counterexample of a run that has not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Provisional {
    /// The violation in one sentence.
    pub summary: String,
    /// The number of the simulation's earlier counterexamples to the same property.
    pub earlier: usize,
    /// The content of the counterexample's file.
    pub saved: serde_json::Value,
}

const TRUST_HASH: &str = "To count states with equal hashes as one, which can hide a violation, pass `--trust-hash` or call `Check::trust_hash`";

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Resumed { states, depth } => {
                write!(f, "resumed at depth {depth} with {states} states")
            }
            Notice::LivenessGivenUp => f.write_str(
                "not enough memory to check liveness; safety is still checked, and can pass alone with \
                 `--safety-only` or `Check::safety_only`",
            ),
            Notice::MemoizationGivenUp => {
                f.write_str("memoization needs more memory, so the search starts again without it")
            }
            Notice::DiskFailed(why) => write!(f, "the search on disk cannot continue: {why}"),
            Notice::Collision(states) => write!(
                f,
                "`Hash` does not tell these values apart, so the search compares them by `==`. {TRUST_HASH}:\n{states}"
            ),
            Notice::Distrusted(why) => write!(
                f,
                "`Hash` is not trusted, because {why}. All states are kept in memory and compared. {TRUST_HASH}"
            ),
            Notice::Hint(advice) => write!(f, "hint: {advice}"),
            Notice::Found(group) => write!(f, "{group}; the simulation continues"),
            Notice::Shrinking(found) => write!(f, "{}; shrinking it", found.summary),
            Notice::Violated(found) => write!(f, "{}; the search continues", found.summary),
            Notice::Running(progress) => write!(
                f,
                "still searching after {} s: {} states, depth {}, queue {}",
                progress.elapsed.as_secs(),
                progress.states,
                progress.depth,
                progress.queue
            ),
            Notice::Decided => {
                f.write_str("the search ended early, because every property was decided")
            }
            Notice::Restarted(why) => write!(f, "the search starts again {why}"),
        }
    }
}

/// A receiver of a run's [`Progress`] and notices. It is called about ten times a second, on the thread that started the
/// run. The run returns its whole result, so an observer may ignore every call.
pub trait Observer {
    /// Reports the run's progress.
    fn progress(&self, progress: &Progress);

    /// Reports progress with a size estimate. Replaces [`Observer::progress`] once there are enough layers to
    /// extrapolate.
    fn estimated(&self, progress: &Progress, _estimate: &Estimate) {
        self.progress(progress);
    }

    /// Reports an event as soon as it happens.
    fn notice(&self, _notice: &Notice) {}

    /// Reports the steps of a safety violation as soon as it is found in a model without seeded bugs. The search
    /// continues.
    fn violated(&self, _property: &str, _steps: &[String]) {}
}

/// Ignores all progress.
impl Observer for () {
    fn progress(&self, _progress: &Progress) {}
}

/// Tracks a running search against its timeout, interrupt flag and memory limit.
pub struct Clock<'a> {
    started: Instant,
    deadline: Option<Instant>,
    /// The middle and the end of the stage of a check that the search belongs to.
    stage: Option<[Deadline<'a>; 2]>,
    interrupt: Option<&'a AtomicBool>,
    has_expired: AtomicBool,
    memory: Mutex<Memory>,
    /// The resident memory of the process, in bytes, that ends even work which stores no states.
    ceiling: Option<usize>,
    /// The time of the last measurement against the ceiling, in units of [`MEASUREMENT_MILLIS`].
    measured: AtomicU64,
    has_hit_ceiling: AtomicBool,
}

impl<'a> Clock<'a> {
    /// Starts measuring a search against its limits.
    pub fn start(limits: &'a Limits) -> Self {
        Clock::until(limits, None)
    }

    /// Starts measuring work on a log or a history against its limits and those of the system.
    pub fn for_input(limits: &'a Limits) -> Self {
        Clock::start(limits).heeding_system(Workload::Input, Limits::default_memory(usize::MAX))
    }

    /// Makes the limits of the system apply to a search or to walks too.
    #[must_use]
    pub fn for_search(self) -> Self {
        self.heeding_system(Workload::Search, Limits::default_memory(usize::MAX))
    }

    fn heeding_system(mut self, workload: Workload, default_memory: usize) -> Self {
        // The user may allow more memory than the default, for example to use swap space.
        let ceiling = self.memory().limit().max(Some(default_memory));
        self.ceiling = ceiling;
        self.memory().ceiling = ceiling;
        self.memory().workload = has_address_space_limit().then_some(workload);
        self
    }

    /// Starts measuring a search against its limits and the end of its stage.
    pub fn until(limits: &'a Limits, end: Option<Deadline<'a>>) -> Self {
        let started = Instant::now();
        Clock {
            started,
            // A timeout too long to add is no timeout.
            deadline: limits.timeout.and_then(|t| started.checked_add(t)),
            stage: end.map(|end| [end.part(0.5), end]),
            interrupt: limits.interrupt.as_deref(),
            has_expired: AtomicBool::new(false),
            memory: Mutex::new(Memory::limited(limits.memory)),
            ceiling: None,
            measured: AtomicU64::new(0),
            has_hit_ceiling: AtomicBool::new(false),
        }
    }

    /// Returns the time since the search started.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Returns the reason to stop if the run was interrupted, has timed out, or is about to exhaust the system's memory.
    pub fn stop(&self) -> Option<Stop> {
        self.stop_in_time().or_else(|| self.stop_at_ceiling())
    }

    /// Measures the whole process, because the checked code can use any amount of memory outside the search's tables.
    fn stop_at_ceiling(&self) -> Option<Stop> {
        let ceiling = self.ceiling?;
        let now = self.elapsed().as_millis() as u64 / MEASUREMENT_MILLIS;
        if self.measured.load(Ordering::Relaxed) < now {
            self.measured.store(now, Ordering::Relaxed);
            // The walks that stop will free their memory, but the caller must still learn why they have stopped.
            (self.has_hit_ceiling).fetch_or(resident_bytes() > ceiling, Ordering::Relaxed);
        }
        (self.has_hit_ceiling.load(Ordering::Relaxed)).then_some(Stop::Memory)
    }

    fn stop_in_time(&self) -> Option<Stop> {
        watch::beat();
        if self.interrupt.is_some_and(|i| i.load(Ordering::Relaxed)) {
            return Some(Stop::Interrupt);
        }
        let is_late = self
            .deadline
            .is_some_and(|deadline| Instant::now() >= deadline)
            || self.stage.is_some_and(|[_, end]| end.has_passed());
        (is_late || self.has_expired.load(Ordering::Relaxed)).then_some(Stop::Time)
    }

    /// Ends the run as its timeout would.
    pub fn expire(&self) {
        self.has_expired.store(true, Ordering::Relaxed);
    }

    /// Returns whether a deadline, an interrupt or a memory limit other than the default one can end the run.
    pub fn is_limited(&self) -> bool {
        self.deadline.is_some()
            || self.stage.is_some()
            || self.interrupt.is_some()
            || self.memory().is_limited()
            || has_address_space_limit()
    }

    /// Returns whether half of the time limit or half of the memory limit is used.
    pub(crate) fn is_half_spent(&self) -> bool {
        let is_late = |deadline: Instant| self.elapsed() * 2 >= deadline - self.started;
        self.deadline.is_some_and(is_late)
            || self.stage.is_some_and(|[middle, _]| middle.has_passed())
            || self.memory().is_half_spent()
    }

    /// Returns the reason to [stop](Clock::stop) as an error.
    pub fn check(&self) -> Result<(), Stop> {
        self.stop().map_or(Ok(()), Err)
    }

    /// Returns the reason to stop like [`Clock::stop`], but also checks the memory limit. For threads that allocate.
    pub fn stop_growing(&self) -> Option<Stop> {
        // While one thread measures the memory, the others need not.
        let memory = || self.memory.try_lock().ok()?.stop();
        self.stop_in_time().or_else(memory)
    }

    /// Makes room for `more` elements in a list that grows with the input. Fails if the system has none.
    pub fn reserve<T>(&self, list: &mut Vec<T>, more: usize) -> Result<(), Stop> {
        if list.len() + more <= list.capacity() || size_of_val(&list[..]) < 1 << 20 {
            return Ok(());
        }
        list.try_reserve(more).map_err(|_| Stop::Memory)?;
        // The list may have taken the room that the last measurement found.
        self.memory().stop_before(0).map_or(Ok(()), Err)
    }

    /// Locks the record of the search's memory use.
    pub fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns why walks and a search stop on a machine whose default limit is one byte.
    fn stops(memory: Option<usize>) -> [Option<Stop>; 2] {
        let limits = Limits {
            memory,
            ..Limits::default()
        };
        let clock = Clock::start(&limits).heeding_system(Workload::Search, 1);
        std::thread::sleep(Duration::from_millis(MEASUREMENT_MILLIS));
        [clock.stop(), clock.stop_growing()]
    }

    #[test]
    fn default_memory_limit_applies_unless_the_user_allows_more() {
        assert_eq!(stops(None), [Some(Stop::Memory); 2]);
        assert_eq!(stops(Some(usize::MAX)), [None; 2]);
    }

    #[test]
    fn default_memory_limit_does_not_select_the_search() {
        let limits = Limits::default();
        let clock = Clock::start(&limits).heeding_system(Workload::Search, 1);
        clock.stop_growing();
        assert!(!clock.memory().is_limited() && !clock.is_half_spent());
    }
}
