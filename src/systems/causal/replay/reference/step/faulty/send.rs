//! Seeded bugs: misordered submit writes (D2, D31), flushes that block each other (D12), and counters that wrap (D18).

use std::sync::Arc;

use super::super::send::Draft;
use crate::Node;
use crate::replay::reference::state::State;
use crate::replay::strategy::{Sending, SubmitOrder};
use crate::replay::{Change, Flushed, Output};

/// Persists a submitted message with its writes in a faulty order.
pub(in super::super) fn commit(state: &mut State, draft: Draft, outputs: &mut Vec<Output>) {
    if state.settings.strategies.submit_order == SubmitOrder::ClockFirst {
        commit_clock_first(state, draft, outputs);
    } else {
        // Effect and clock, then the message (D31).
        state.take_own(Arc::clone(&draft.message), outputs);
        state.log_own(draft, outputs);
    }
}

/// Persists a submitted message in the wrong order: the node's clock entry, then the send log, then the OR-sets (defect
/// D2).
fn commit_clock_first(state: &mut State, draft: Draft, outputs: &mut Vec<Output>) {
    let message = Arc::clone(&draft.message);
    let (node, value) = (message.sender, message.seq());
    state.change(Change::Clock { node, value }, outputs);
    outputs.push(Output::Sync);
    state.log_own(draft, outputs);
    state.change(Change::Effect(message), outputs);
    outputs.push(Output::Sync);
    state.pending.delivered(node, value);
}

/// Returns an empty transfer for `peer` if a peer before it in the group has unconfirmed messages (defect D12). Returns
/// `None` if the transfer may proceed.
pub(in super::super) fn hold_back(state: &State, peer: Node, cursor: u64) -> Option<Flushed> {
    let settings = &state.settings;
    let cursors = &state.disk.record.cursors;
    let mut before = settings
        .group
        .peers(settings.me)
        .take_while(|other| *other != peer);
    let waits = settings.strategies.sending == Sending::InTurn
        && before.any(|other| settings.is_above(state.own(), cursors.get(other)));
    waits.then_some(Flushed {
        upto: cursor,
        wire: Vec::new(),
    })
}

/// Writes the node's wrapped clock entry directly, because a merge never lowers an entry (D18).
pub(in super::super) fn wrap_clock(state: &mut State, seq: u64, outputs: &mut Vec<Output>) {
    let node = state.settings.me;
    state.change(Change::Clock { node, value: seq }, outputs);
}

/// Returns whether `seq` follows `last` in serial number arithmetic, that is, by at most half the range (D18).
pub(in super::super) const fn is_above_wrapped(seq: u64, last: u64, largest: u64) -> bool {
    let distance = seq.wrapping_sub(last) & largest;
    distance > 0 && distance <= largest / 2
}
