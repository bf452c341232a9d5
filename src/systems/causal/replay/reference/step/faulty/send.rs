//! Seeded bugs: misordered submit writes (D2, D31), stamping at send time (D3), flushes that block each other (D12),
//! and counters that wrap (D18).

use std::sync::Arc;

use bytes::Bytes;

use super::super::send::Draft;
use crate::replay::reference::state::State;
use crate::replay::strategy::{Confirmation, Representable, Sending, Stamping, SubmitOrder};
use crate::replay::{Change, Flushed, Message, Output, Profile, Settings, text};
use crate::{Clock, Node};

/// Persists a submitted message with its writes in a faulty order.
pub(in super::super) fn commit(state: &mut State, draft: Draft, outputs: &mut Vec<Output>) {
    if state.settings.stamps_late() {
        commit_unstamped(state, draft, outputs);
    } else if state.settings.strategies.submit_order == SubmitOrder::ClockFirst {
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
    state
        .pending
        .delivered(node, value, &state.disk.record.clock);
}

/// Logs a payload without a vector clock and applies it to the OR-sets, leaving the node's clock unchanged (defect D3).
/// Added elements get the sequence number that the message is expected to have.
fn commit_unstamped(state: &mut State, draft: Draft, outputs: &mut Vec<Output>) {
    let effect = Change::Effect(Arc::clone(&draft.message));
    if state.settings.strategies.submit_order == SubmitOrder::LogFirst {
        state.log_own(draft, outputs);
        state.change(effect, outputs);
        outputs.push(Output::Sync);
    } else {
        state.change(effect, outputs);
        outputs.push(Output::Sync);
        state.log_own(draft, outputs);
    }
}

/// Returns the number of entries in the send log that have no vector clock yet (defect D3).
pub(in super::super) fn unstamped(state: &State) -> u64 {
    match state.settings.stamps_late() {
        true => (state.sent.len() - state.volatile.stamps.len()) as u64,
        false => 0,
    }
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

/// Treats messages as confirmed once they are written to the network (D4).
pub(in super::super) fn confirm_on_write(
    state: &mut State,
    peer: Node,
    upto: u64,
    outputs: &mut Vec<Output>,
) {
    if state.settings.strategies.confirmation == Confirmation::OnWrite {
        state.confirm(peer, upto, outputs);
    }
}

/// Assigns vector clocks to the send log entries that have none, incrementing the node's clock entry for each. The
/// assigned clocks are not persisted (defect D3).
pub(in super::super) fn stamp_all(state: &mut State, outputs: &mut Vec<Output>) {
    if !state.settings.stamps_late() {
        return;
    }
    let before = outputs.len();
    for at in state.volatile.stamps.len()..state.sent.len() {
        let node = state.settings.me;
        let Ok(value) = state.settings.after(state.own()) else {
            break;
        };
        state.change(Change::Clock { node, value }, outputs);
        let message = Arc::new(Message {
            stamp: state.disk.record.clock.clone(),
            ..(*state.sent[at].message).clone()
        });
        state.sent[at].message = Arc::clone(&message);
        state.volatile.stamps.push_back(message);
        state
            .pending
            .delivered(node, value, &state.disk.record.clock);
    }
    if outputs.len() > before {
        outputs.push(Output::Sync);
    }
}

/// Drops the in-memory vector clocks of the messages up to sequence number `cursor`, and returns their count (defect
/// D3).
pub(in super::super) fn stamped_and_confirmed(state: &mut State, cursor: u64) -> usize {
    let settings = &state.settings;
    let stamps = &mut state.volatile.stamps;
    let count = stamps.partition_point(|message| !settings.is_above(message.seq(), cursor));
    stamps.drain(..count);
    count
}

/// Returns the send log record that a seeded bug writes instead of a valid message line: the bare payload (D3), or a
/// line with an unchecked payload (D20). Returns `None` without these bugs.
pub(in super::super) fn record(
    settings: &Settings,
    stamp: &Clock,
    payload: &Bytes,
) -> Option<Bytes> {
    if settings.stamps_late() {
        return Some(payload.clone());
    }
    let is_unchecked = settings.strategies.representable == Representable::Unchecked;
    is_unchecked.then(|| unchecked_line(&settings.text_line(stamp, payload.clone())))
}

/// Formats the message line for a record that holds only a payload (D3).
pub(in super::super) fn stamped_line(
    settings: &Settings,
    message: &Message,
    payload: &Bytes,
) -> Bytes {
    let line = settings.text_line(&message.stamp, payload.clone());
    text::format_message(&line).unwrap_or_else(|_| unchecked_line(&line))
}

/// Formats a message line without checking its payload (D20).
fn unchecked_line(line: &text::Line) -> Bytes {
    let entries = line.clock.iter();
    let clock: Vec<String> = entries
        .map(|(name, value)| format!("{name}:{value}"))
        .collect();
    let head = format!("{}|{}|", line.sender, clock.join(";"));
    [head.as_bytes(), &line.payload].concat().into()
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

impl Settings {
    /// Returns whether messages get their vector clock when they are sent, instead of when submitted (defect D3).
    pub(in super::super) fn stamps_late(&self) -> bool {
        self.profile == Profile::Text && self.strategies.stamping == Stamping::AtSend
    }
}
