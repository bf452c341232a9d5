//! Chooses the transitions that are computed again to detect nondeterminism.

/// The number of initial calls into a model that are repeated many times: a small model makes no others, and two random
/// results are often equal.
const EARLY_CALLS: usize = 100;
const EARLY_REPEATS: usize = 16;
/// Up to this many calls, each is repeated once. After that, one sample in `INTERVAL` is.
const AUDITED_CALLS: usize = 1_000;
const INTERVAL: usize = 64;

/// Returns how often to repeat a computation that follows `calls` calls into the model, at the start of a search.
pub(crate) fn initial_repeats(calls: usize) -> usize {
    match calls {
        ..EARLY_CALLS => EARLY_REPEATS,
        EARLY_CALLS..AUDITED_CALLS => 1,
        _ => 0,
    }
}

/// Returns how often to repeat the computation numbered `sample`, at any point of a search.
#[inline]
pub(crate) fn repeats(calls: usize, sample: usize) -> usize {
    initial_repeats(calls).max(sample.is_multiple_of(INTERVAL).into())
}
