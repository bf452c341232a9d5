//! Controls how far the searches of one check may depart from breadth-first order.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::defects;

/// The number of states that are explored purely breadth first, before the lookahead starts.
const MIN_STATES: usize = 1024;
/// The default number of states beyond which a search that can do without its graph discards it. Such a graph is about
/// as large as the budget for whole states.
pub const MAX_GRAPH_STATES: usize = 1_000_000;

/// Tracks how the searches of a check may use the lookahead, and whether they have.
pub struct Speculation {
    max_graph_states: usize,
    /// Whether a violation or the state limit can end the search.
    pub(super) may_stop: bool,
    is_withdrawn: AtomicBool,
    has_begun: AtomicBool,
    /// Whether a test has asked for the lookahead in a small model.
    pub(super) is_early: bool,
}

impl Speculation {
    /// Allows the lookahead. It may discard a graph of more than `max_graph_states` states. `may_stop` says whether a
    /// violation or the state limit can end the search.
    pub fn new(max_graph_states: usize, may_stop: bool) -> Self {
        Speculation {
            max_graph_states,
            may_stop,
            is_withdrawn: AtomicBool::new(false),
            has_begun: AtomicBool::new(false),
            is_early: defects::is_lookahead_early(),
        }
    }

    /// Returns the number of states after which the lookahead starts.
    pub(super) fn breadth_first_states(&self) -> usize {
        if self.is_early {
            MIN_STATES / 64
        } else {
            MIN_STATES
        }
    }

    /// Returns whether a graph of this size may be discarded.
    pub fn may_discard_graph(&self, states: usize) -> bool {
        let divisor = if self.is_early { 10_000 } else { 1 };
        states > self.breadth_first_states() && states > self.max_graph_states / divisor
    }

    pub(super) fn begin(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    /// Returns whether a state has been expanded out of breadth-first order.
    pub fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }

    /// Disables the lookahead. Returns whether it has run until now, so that its order may have caused a failure.
    pub fn withdraw(&self) -> bool {
        !self.is_withdrawn.swap(true, Ordering::Relaxed) && self.has_begun()
    }

    pub(super) fn is_withdrawn(&self) -> bool {
        self.is_withdrawn.load(Ordering::Relaxed)
    }
}
