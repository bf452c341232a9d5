//! The code paths of defective counters, kept separate from the correct code.

use concord_merkle as merkle;

use super::message::{CallId, Output, QueryEnd};
use super::state::{Pending, Read, State, Writer};
use super::step::returned;
use super::strategy::{FlushedTotal, Fold, Lock, PublishFailure, Snapshot, TotalSource};
use crate::{Direction, Place, Space};

/// Returns the total that an increment or decrement adds to, under the defects that do not cache totals (C-H1, C-H4).
pub(super) fn base<S: Space>(
    state: &State<S>,
    (direction, key): (Direction, &S::DataKey),
    unreadable: bool,
) -> u64 {
    match state.strategies.total {
        TotalSource::Remembered | TotalSource::Seeded => state.total(direction, key),
        TotalSource::ReadBack if unreadable => 0,
        TotalSource::ReadBack => state.written(direction, key),
        TotalSource::Events => 0,
        TotalSource::Folded(_) => state.total(direction, key),
    }
}

/// Returns the writes of a seeded bug that adds the counts of the node's earlier incarnations to `total`, and zeroes
/// their sub-counters.
pub(super) fn fold<S: Space>(
    state: &State<S>,
    fold: Fold,
    (direction, key): (Direction, &S::DataKey),
    own: S::Key,
    total: &mut u64,
) -> merkle::Input<S> {
    let view = S::view(direction, key);
    let entries = state.store.disk().entries.iter_from(&S::floor(&view));
    let below = entries.take_while(|(full, _)| S::place(&view, full) != Place::Outside);
    let dead = below.filter(|(full, _)| **full != own && S::is_of(full, &state.node));
    let mut writes = Vec::new();
    for (full, entry) in dead {
        let counted = S::decode(&entry.value);
        if counted > 0 {
            *total = total.wrapping_add(counted);
            writes.push((full.clone(), S::encode(0)));
        }
    }
    let raised = (own, S::encode(*total));
    match fold {
        Fold::RaisedFirst => writes.insert(0, raised),
        Fold::RaisedLast => writes.push(raised),
    }
    merkle::Input::PutAll(writes)
}

/// Returns a new store key for the next increment or decrement, under the defect that writes one key per operation
/// (C-H4).
pub(super) fn event_key<S: Space>(
    state: &State<S>,
    direction: Direction,
    key: &S::DataKey,
) -> S::Key {
    let event = S::event(&state.generation, state.events);
    S::full(direction, key, &state.node, &event)
}

/// Keeps the write mutex locked while a call's block is announced, if defect C-9 is enabled.
pub(super) fn keep_mutex<S: Space>(state: &mut State<S>, call: CallId, write: &Pending<S>) {
    if state.strategies.lock == Lock::AcrossPublication {
        let write = write.clone();
        state.holder = Some(Writer { call, write });
    }
}

/// Caches the total (C-1) or releases the mutex (C-9), under the defects that delay these until a block is announced.
pub(super) fn published<S: Space>(state: &mut State<S>, write: &Pending<S>, ok: bool) {
    if ok && state.strategies.publish_failure == PublishFailure::ForgetsTotal {
        state.remember(write);
    }
    if state.strategies.lock == Lock::AcrossPublication {
        state.holder = None;
    }
}

/// Handles a finished query for a defective read, which sums increments and decrements in separate queries (C-3), or
/// accepts a truncated result (C-8).
pub(super) fn queried<S: Space>(
    state: &mut State<S>,
    call: CallId,
    read: Read<S>,
    end: QueryEnd,
    outputs: &mut Vec<Output<S>>,
) {
    let limit = match end {
        QueryEnd::Cut(entries) => entries,
        QueryEnd::Complete | QueryEnd::Failed => usize::MAX,
    };
    let sum = |direction| state.sum_of_first(direction, &read.key, limit);
    let incr = read.incr.unwrap_or_else(|| sum(Direction::Incr));
    if read.incr.is_none() && state.strategies.snapshot == Snapshot::PerQuery {
        let incr = Some(incr);
        state.reads.insert(call, Read { incr, ..read });
        return outputs.push(Output::Query { call });
    }
    let result = state.difference(&read.key, incr, sum(Direction::Decr));
    outputs.push(returned(call, result.map(Some)));
}

/// Returns whether a counter has any stored entries. Under defect C-H6, reading one without entries fails.
pub(super) fn has_entries<S: Space>(state: &State<S>, key: &S::DataKey) -> bool {
    [Direction::Incr, Direction::Decr].iter().any(|direction| {
        let view = S::view(*direction, key);
        let entries = &state.store.disk().entries;
        let mut from = entries.iter_from(&S::floor(&view));
        from.next()
            .is_some_and(|(full, _)| S::place(&view, full) != Place::Outside)
    })
}

/// Makes a call return with the flush in progress, if any, although that flush does not write its count. A seeded bug.
pub(super) fn join_any_flush<S: Space>(state: &mut State<S>, call: CallId) {
    let under_way = state.holder.as_mut().map(|writer| &mut writer.write);
    match under_way {
        Some(Pending::Flush(flush)) => flush.callers.push(call),
        _ => state.callers.push(call),
    }
}

/// Returns the value that a defective flush writes instead of the total `counted`.
pub(super) fn flushed<S: Space>(
    state: &State<S>,
    direction: Direction,
    key: &S::DataKey,
    counted: u64,
) -> u64 {
    let before = state.flushed(direction, key);
    match state.strategies.flushed {
        FlushedTotal::Counted => counted,
        FlushedTotal::Stale => before,
        FlushedTotal::Difference => counted.wrapping_sub(before),
    }
}
