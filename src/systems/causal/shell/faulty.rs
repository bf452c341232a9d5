//! Seeded bugs: threads that block each other on a channel of capacity 1 (D13) or on the state lock (D14, D15).

use super::monitor::Monitor;
use super::strategy::Handover;
use super::wake::Signal;
use super::{Refused, Shared, Shell};
use crate::sync::{MutexGuard, lock};

/// Posts a request while holding the state lock, acquired before (D15) or after (D14) the request is built.
pub(super) fn hand_over<R>(shell: &Shell<R>, build: impl FnOnce() -> R) -> Result<(), Refused<R>> {
    if shell.0.handover == Handover::LockedWhileBuilt {
        let _state = lock(&shell.0.state);
        shell.post(build())
    } else {
        let request = build();
        let _state = lock(&shell.0.state);
        shell.post(request)
    }
}

/// Takes the state lock for the processing of one request, if the strategy makes callers take that lock too.
pub(super) fn hold_state<R>(shared: &Shared<R>) -> Option<MutexGuard<'_, ()>> {
    (shared.handover != Handover::Queued).then(|| lock(&shared.state))
}

/// Checks that the channel is empty and then sends a wake-up, blocking if it has filled meanwhile (D13).
pub(super) fn check_then_send(signal: &Monitor<Signal>) {
    let is_empty = signal.silently(|signal| !signal.set);
    if is_empty {
        signal.wait_for(|signal| {
            let room = !signal.set || signal.closed;
            room.then(|| signal.set = true)
        });
    }
}
