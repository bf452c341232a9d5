//! Bugs that tests inject into the search, to verify that each is detected.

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

#[cfg(test)]
thread_local! {
    static PRESENT: std::cell::Cell<Option<Defect>> = const { std::cell::Cell::new(None) };
}

/// Returns whether the defect is injected into this thread's search.
#[cfg(test)]
pub fn has(defect: Defect) -> bool {
    PRESENT.get() == Some(defect)
}

/// Returns `false`: defects are injected only in tests.
#[cfg(not(test))]
pub const fn has(_: Defect) -> bool {
    false
}

/// Runs `work` with a defect injected.
#[cfg(test)]
pub(crate) fn with<R>(defect: Defect, work: impl FnOnce() -> R) -> R {
    PRESENT.set(Some(defect));
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    PRESENT.set(None);
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
