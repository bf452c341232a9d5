//! Chooses the transitions that are computed again to detect nondeterminism, and describes a failure.

use std::fmt::Debug;

/// The number of calls into the model, at the start of a search, that are each repeated `EARLY_REPEATS` times. A small
/// model makes no further calls, and a single repeat often matches by chance.
const EARLY_CALLS: usize = 100;
const EARLY_REPEATS: usize = 16;
/// The number of calls into the model that are each repeated at least once. Later, only one in `INTERVAL` is repeated.
const AUDITED_CALLS: usize = 1_000;
const INTERVAL: usize = 64;

/// Returns how many times to recompute a state's transitions after `calls` calls into the model. Only the start of a
/// search gets repeats.
pub(crate) fn initial_repeats(calls: usize) -> usize {
    match calls {
        ..EARLY_CALLS => EARLY_REPEATS,
        EARLY_CALLS..AUDITED_CALLS => 1,
        _ => 0,
    }
}

/// Returns how many times to recompute the transitions of the state numbered `sample`: many times early in a search,
/// and later once for every `INTERVAL`th state.
#[inline]
pub fn repeats(calls: usize, sample: usize) -> usize {
    initial_repeats(calls).max(sample.is_multiple_of(INTERVAL).into())
}

pub(crate) fn different_actions(state: &dyn Debug) -> String {
    let why = "`actions` is nondeterministic: a second call returned different actions, or a different order";
    format!("{why} in {state:?}")
}

pub(crate) fn different_successor(state: &dyn Debug, action: &dyn Debug) -> String {
    let why = "`next_state` is nondeterministic: a second call returned a different state";
    format!("{why} for {action:?} in {state:?}")
}
