//! Controls whether the searches of one check may depart from breadth-first order.

use std::any::Any;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::bfs::SearchContext;
use crate::defects;
use crate::identifier::Restart;

/// Tracks whether a search may use the depth-first lookahead, and whether it has.
#[derive(Default)]
pub struct Speculation {
    /// Whether to search purely depth first, without recording the graph. Cleared when a violation needs a
    /// counterexample.
    is_depth_first: AtomicBool,
    has_begun: AtomicBool,
    is_withdrawn: AtomicBool,
    /// Whether a test has asked for the lookahead in a small model.
    pub(super) is_early: bool,
}

impl Speculation {
    /// Allows the lookahead. With `is_depth_first`, it records no graph.
    pub fn new(is_depth_first: bool) -> Self {
        Speculation {
            is_depth_first: is_depth_first.into(),
            is_early: defects::is_lookahead_early(),
            ..Speculation::default()
        }
    }

    /// Returns whether the depth-first lookahead may be used and wastes no work: the search checks only safety, and
    /// will explore the whole state space.
    pub fn suits(&self, setting: &SearchContext<'_>) -> bool {
        let is_limited = setting.max_depth.or(setting.limits.max_states).is_some();
        let is_whole = setting.enough.is_empty() && !is_limited;
        is_whole && !setting.compiled.has_liveness() && !self.is_withdrawn.load(Ordering::Relaxed)
    }

    pub(super) fn is_depth_first(&self) -> bool {
        self.is_depth_first.load(Ordering::Relaxed)
    }

    /// Restarts the search with graph recording on, so that it can construct a counterexample.
    pub(super) fn need_graph(&self) -> ! {
        self.is_depth_first.store(false, Ordering::Relaxed);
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
        !self.is_withdrawn.swap(true, Ordering::Relaxed) && self.has_begun()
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
