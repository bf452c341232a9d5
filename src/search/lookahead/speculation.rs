//! Controls how far the searches of one check may depart from breadth-first order.

use std::any::Any;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::defects;
use crate::identifier::{Restart, SMALL_SPACE};

/// The number of states that are explored purely breadth first, before the lookahead starts.
const MIN_STATES: usize = 1024;
/// The number of states up to which an optimistic search records its graph. So a smaller search is not repeated.
const MAX_RECORDED_STATES: usize = 100_000;

/// The way in which a search uses the lookahead.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LookaheadMode {
    /// It does not use it.
    Off,
    /// The lookahead records the graph for the breadth-first search.
    Recording,
    /// The lookahead expects a pass, and discards the graph once it is large.
    Optimistic,
    /// The lookahead records no graph, and nothing is searched breadth first.
    DepthFirst,
}

/// Tracks how a search may use the depth-first lookahead, and whether it has.
pub struct Speculation {
    mode: Mutex<LookaheadMode>,
    /// Whether a violation or the state limit can end the search.
    pub(super) may_stop: bool,
    has_begun: AtomicBool,
    was_optimistic: AtomicBool,
    /// Whether a test has asked for the lookahead in a small model.
    pub(super) is_early: bool,
}

impl Speculation {
    /// Allows the lookahead in this mode. `may_stop` says whether a violation or the state limit can end the search.
    pub fn new(mode: LookaheadMode, may_stop: bool) -> Self {
        Speculation {
            mode: Mutex::new(mode),
            may_stop,
            has_begun: AtomicBool::new(false),
            was_optimistic: AtomicBool::new(false),
            is_early: defects::is_lookahead_early(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, LookaheadMode> {
        self.mode.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn mode(&self) -> LookaheadMode {
        *self.lock()
    }

    /// Returns the number of states after which the lookahead starts.
    pub(super) fn breadth_first_states(&self) -> usize {
        if self.is_early {
            MIN_STATES / 64
        } else if self.may_stop {
            // Such a search is repeated if it stops after it has looked ahead, which a small space does not repay.
            SMALL_SPACE
        } else {
            MIN_STATES
        }
    }

    /// Returns whether an optimistic search discards a graph of this size.
    pub(super) fn is_large(&self, states: usize) -> bool {
        let divisor = if self.is_early { 1000 } else { 1 };
        states > MAX_RECORDED_STATES / divisor
    }

    /// Returns whether a pass of this size may have ended without its graph. Whether it has can depend on the order in
    /// which threads ran, but this result does not.
    pub fn may_lack_graph(&self, states: usize) -> bool {
        self.was_optimistic.load(Ordering::Relaxed) && self.is_large(states)
    }

    pub(super) fn begin_optimistically(&self) {
        self.was_optimistic.store(true, Ordering::Relaxed);
    }

    /// Makes the lookahead keep its graph from now on.
    pub(super) fn keep_graph(&self) {
        let mut mode = self.lock();
        // Another thread may have withdrawn the lookahead.
        if *mode != LookaheadMode::Off {
            *mode = LookaheadMode::Recording;
        }
    }

    /// Restarts a search that has no graph and needs one.
    pub(super) fn restart_with_graph(&self) -> ! {
        self.keep_graph();
        resume_unwind(Box::new(Restart))
    }

    pub(super) fn begin(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    /// Returns whether the lookahead has run.
    pub fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }

    /// Disables the depth-first lookahead, after a failure that may be due to the order of expansions. Returns whether
    /// the lookahead had run, in which case the search should be repeated.
    pub fn withdraw(&self) -> bool {
        let earlier = std::mem::replace(&mut *self.lock(), LookaheadMode::Off);
        earlier != LookaheadMode::Off && self.has_begun()
    }

    /// Handles a predicate's panic: restarts the search breadth first if the lookahead has run, or else resumes the
    /// panic.
    pub(super) fn fail(&self, panic: Box<dyn Any + Send>) -> ! {
        self.withdraw();
        resume_unwind(if self.has_begun() {
            Box::new(Restart)
        } else {
            panic
        })
    }
}
