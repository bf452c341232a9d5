//! Defects that tests put into the search on purpose: each must be noticed.

/// Something that a search could do wrong without anybody seeing it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Defect {
    /// Some state has one step less.
    SkippedSuccessor,
    /// A layer is never expanded.
    DroppedLayer,
    /// What was computed for one state is taken for another that differs in what was read.
    StaleAnswer,
    /// A part is read without a note.
    ForgottenRead,
    /// Different states have the same fingerprint.
    MergedStates,
    /// Liveness is judged as if nothing were fair.
    IgnoredFairness,
}

#[cfg(test)]
thread_local! {
    static PRESENT: std::cell::Cell<Option<Defect>> = const { std::cell::Cell::new(None) };
}

/// Whether the search of this thread has the defect. In what ships none has any.
#[cfg(test)]
pub(crate) fn has(defect: Defect) -> bool {
    PRESENT.get() == Some(defect)
}

/// Whether the search of this thread has the defect. In what ships none has any.
#[cfg(not(test))]
pub(crate) const fn has(_: Defect) -> bool {
    false
}

/// Does `work` with a defect.
#[cfg(test)]
pub(crate) fn with<R>(defect: Defect, work: impl FnOnce() -> R) -> R {
    PRESENT.set(Some(defect));
    let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
    PRESENT.set(None);
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
