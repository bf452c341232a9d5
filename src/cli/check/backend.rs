//! Selects the search backend: in memory, on disk, or distributed.

use std::panic::resume_unwind;
use std::thread;

use anyhow::Result;
use concord_checker::engine::{Backend, Run};
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};

use super::Check;
use crate::Console;

/// Returns the backend that the flags select, or one for each of `--workers`. With `--hosts`, waits for the other
/// processes.
pub(super) fn select(check: &Check, _console: &mut Console<'_>) -> Result<Vec<Backend>> {
    #[cfg(feature = "distributed")]
    if check.is_distributed() {
        return super::distributed::connect(check, _console);
    }
    Ok(vec![check.disk().map_or(Backend::Memory, Backend::Disk)])
}

/// Runs `search` on all backends at once, which share the threads. They all get the same result, so only the first
/// reports its progress and its run.
pub(super) fn search_on_all(
    backends: &[Backend],
    limits: &Limits,
    observer: &dyn Observer,
    search: &(impl Fn(&Limits, &Backend, &dyn Observer) -> Result<Run, SearchError> + Sync),
) -> Result<Run, SearchError> {
    let limits = &Limits {
        threads: (limits.threads / backends.len()).max(1),
        ..limits.clone()
    };
    thread::scope(|scope| {
        let start = |backend| scope.spawn(move || search(limits, backend, &()));
        let others: Vec<_> = backends[1..].iter().map(start).collect();
        let first = search(limits, &backends[0], observer);
        // Prefer the error of the worker that failed to the others' lost connection.
        others.into_iter().fold(first, |first, other| {
            let other = other.join().unwrap_or_else(|panic| resume_unwind(panic));
            match (first, other) {
                (Err(SearchError::Lost { .. }), Err(cause)) => Err(cause),
                (first, _) => first,
            }
        })
    })
}
