//! Bugs that tests inject into the search, to verify that each is detected, and other hooks for tests.

use std::cell::Cell;

/// An injected bug that would silently make a search unsound.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Defect {
    /// The search drops one of a state's transitions.
    SkippedSuccessor,
    /// The search skips one breadth-first layer.
    DroppedLayer,
    /// A memoized result is reused for a state that differs in a part that was read.
    StaleAnswer,
    /// Memoization fails to record that a step read a part of the state.
    ForgottenRead,
    /// The search gives different states the same fingerprint.
    MergedStates,
    /// Liveness is checked without the fairness constraints.
    IgnoredFairness,
}

/// Whether tests can change the search. Cargo enables the features of the workspace's tests for its benchmarks too, so
/// the feature alone would leave the hooks in the code that they measure.
const HAS_HOOKS: bool = cfg!(all(feature = "defects", debug_assertions));

thread_local! {
    static PRESENT: Cell<Option<Defect>> = const { Cell::new(None) };
    static IS_LOOKAHEAD_EARLY: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether the defect is injected into this thread's search.
#[inline]
pub fn has(defect: Defect) -> bool {
    HAS_HOOKS && PRESENT.get() == Some(defect)
}

/// Runs `work` with a defect injected.
#[cfg(feature = "defects")]
pub fn with<R>(defect: Defect, work: impl FnOnce() -> R) -> R {
    PRESENT.set(Some(defect));
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    PRESENT.set(None);
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Makes the searches that this thread starts use the lookahead even in small models.
#[cfg(feature = "defects")]
pub fn start_lookahead_early() {
    IS_LOOKAHEAD_EARLY.set(true);
}

/// Makes the body of a new thread search as the current thread would.
pub(crate) fn inherit<R>(work: impl FnOnce() -> R) -> impl FnOnce() -> R {
    let (defect, is_early) = (PRESENT.get(), IS_LOOKAHEAD_EARLY.get());
    move || {
        PRESENT.set(defect);
        IS_LOOKAHEAD_EARLY.set(is_early);
        work()
    }
}

pub(crate) fn is_lookahead_early() -> bool {
    HAS_HOOKS && IS_LOOKAHEAD_EARLY.get()
}
