//! The code paths of upstream's defects, kept separate from the correct code.

use super::message::{CallId, Output, QueryEnd};
use super::space::Space;
use super::state::{Pending, Read, State, Writer};
use super::step::returned;
use super::strategy::{Lock, PublishFailure, Snapshot};
use crate::Direction;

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
    let value = incr.saturating_sub(sum(Direction::Decr));
    outputs.push(returned(call, Ok(Some(value))));
}
