//! Seeded bugs that split one critical section in two, so that other tasks can interleave (D26, D35 and others).

use super::strategy::{Registering, Sealing, Waiting};
use super::{Core, Shared, StreamEntry};
use crate::process::{Input, Store};
use crate::sync::{Mutex, MutexGuard, let_in, lock};
use crate::{Message, Space};

/// Releases the lock between a step's check and its action, if a seeded bug applies to `input`.
pub(super) fn let_in_before<'a, S: Space, D: Store<S>>(
    shared: &'a Shared<S, D>,
    core: MutexGuard<'a, Core<S, D>>,
    input: &Input<S>,
) -> MutexGuard<'a, Core<S, D>> {
    let Input::Message { stream, message } = input else {
        return core;
    };
    match message {
        Message::Ruid { .. } if shared.how.registering == Registering::CheckThenInsert => {
            check_then_let_in(shared, core)
        }
        Message::Offer { .. } | Message::Delivery(_)
            if shared.how.sealing == Sealing::ReadThenWrite =>
        {
            read_then_let_in(shared, core, stream)
        }
        _ => core,
    }
}

/// Steps the core on a new stream before registering the stream's outbox, so outputs can be lost.
pub(super) fn enroll_late<S: Space, D: Store<S>>(
    shared: &Shared<S, D>,
    core: MutexGuard<'_, Core<S, D>>,
    stream: S::Stream,
    line: StreamEntry<S>,
    input: Input<S>,
) {
    shared.step(core, input);
    lock(&shared.core).lines.insert(stream, line);
}

/// Releases and retakes the lock before a waiting task stores its waker, if `how` selects that bug.
pub(super) fn check_then_enlist<'a, T>(
    mutex: &'a Mutex<T>,
    guard: MutexGuard<'a, T>,
    how: Waiting,
) -> MutexGuard<'a, T> {
    match how {
        Waiting::OneStep => guard,
        Waiting::CheckThenEnlist => {
            drop(guard);
            lock(mutex)
        }
    }
}

/// Lets other tasks run, then overwrites their changes with a stale copy of the node (D26).
fn check_then_let_in<'a, S: Space, D: Store<S>>(
    shared: &'a Shared<S, D>,
    core: MutexGuard<'a, Core<S, D>>,
) -> MutexGuard<'a, Core<S, D>> {
    let checked = core.process.clone();
    let mut core = let_in(&shared.core, core);
    core.process = checked;
    core
}

/// Lets other tasks run, then restores the stale interval set of the stream's exchange (D35).
fn read_then_let_in<'a, S: Space, D: Store<S>>(
    shared: &'a Shared<S, D>,
    core: MutexGuard<'a, Core<S, D>>,
    stream: &S::Stream,
) -> MutexGuard<'a, Core<S, D>> {
    let mut exchanges = core.process.node().exchanges();
    let of_stream = exchanges.find(|(known, _)| *known == stream);
    let key = of_stream.map(|(_, running)| (running.peer, running.bin));
    drop(exchanges);
    let Some((peer, bin)) = key else {
        return core;
    };
    let read = core.storage.intervals(&peer, bin);
    let mut core = let_in(&shared.core, core);
    // Storage errors are irrelevant to this defect.
    let _ = match read {
        Ok(Some(set)) => core.storage.set_intervals(&peer, bin, &set).map(drop),
        _ => core.storage.remove_intervals(&peer, bin).map(drop),
    };
    core
}
