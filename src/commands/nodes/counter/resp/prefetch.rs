//! Loads the keys of a large request into the cache over several rounds.
//!
//! A request is atomic, so all other clients would wait while it read thousands of keys from the disk.

use std::time::{Duration, Instant};

use super::keys::{self, MAX_KEY};
use super::names::Command;
use super::session::Session;
use crate::adapters::counter::Requests;
use crate::adapters::resp::Outcome;

/// The maximum number of keys that a request loads without letting other clients take turns.
const MAX_DIRECT_KEYS: usize = 64;

/// The time after which a request is deferred to the next round.
const SLICE: Duration = Duration::from_millis(4);

/// Loads some keys of a request. Returns [`Outcome::Deferred`] if others remain.
pub(super) fn prefetch(
    requests: &Requests,
    session: &mut Session,
    command: Command,
    arguments: &[&[u8]],
) -> Outcome {
    let loaded = std::mem::take(&mut session.prefetched);
    let transaction = session
        .transaction
        .as_ref()
        .filter(|_| matches!(command, Command::Exec));
    let len = transaction.map_or(command.keys(arguments).len(), |transaction| {
        transaction.keys()
    });
    if len <= MAX_DIRECT_KEYS || !requests.should_prefetch(len) {
        return Outcome::Slow;
    }
    let mut deadline = None;
    let mut visited: usize = 0;
    let mut queued = transaction.map(|transaction| transaction.commands());
    let mut next = Some((command, arguments));
    while let Some((command, arguments)) = next {
        for key in command.keys(arguments) {
            visited += 1;
            if visited <= loaded || key.len() > MAX_KEY {
                continue;
            }
            // The time to skip the loaded keys does not count, so that each round makes as much progress.
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + SLICE);
            // A failure has stopped the counter, which the request itself then reports.
            if requests
                .prefetch(&keys::path(key), command.is_count())
                .is_err()
            {
                return Outcome::Slow;
            }
            if visited.is_multiple_of(MAX_DIRECT_KEYS) && Instant::now() >= deadline {
                session.prefetched = visited;
                return Outcome::Deferred;
            }
        }
        next = queued.as_mut().and_then(|queued| queued.read());
    }
    Outcome::Slow
}
