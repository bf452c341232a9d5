//! Seeded bugs: scans that keep duplicates or stop early, and misordered delivery writes (D1, D5, D6, D16, D18).

use std::ops::Range;
use std::sync::Arc;

use super::super::wire::Admitted;
use crate::Clock;
use crate::replay::reference::delivery::{Found, Scan};
use crate::replay::reference::state::{Halt, State};
use crate::replay::strategy::{Malformed, Overflow, WaitingEntry};
use crate::replay::{Change, Deliverability, Message, Output, Profile};

/// The records at which a defective scan of the receive log crashes or hangs, and the scan's position. Derived from the
/// log.
#[derive(Clone, Debug, Default)]
pub(crate) struct Obstacles {
    /// The number of the oldest record that cannot be decoded.
    undecodable: Option<u64>,
    /// The record number of the oldest message that can never be delivered (defect D33).
    never: Option<u64>,
    /// The record number of the entry that the current scan returned last.
    position: Option<u64>,
}

/// Classifies an already delivered message as upstream does: it is a duplicate only if it is its sender's latest one
/// and all its dependencies are delivered (D1).
pub(crate) fn classify_duplicate(message: &Message, clock: &Clock) -> Deliverability {
    let sender = message.sender;
    let seq = message.seq();
    if seq < clock.get(sender) {
        // It waits for its own delivery, which is past, so it stays in the log forever.
        return Deliverability::Wait { node: sender, seq };
    }
    match clock.missing_dependency(sender, &message.stamp) {
        Some((node, seq)) => Deliverability::Wait { node, seq },
        None => Deliverability::Duplicate,
    }
}

/// Returns whether a seeded bug may make the scan deviate from the correct one.
pub(in super::super) fn may_stray(state: &State) -> bool {
    let strategies = &state.settings.strategies;
    !state.obstacles.is_clear()
        || !state.disk.receive_log.tail().is_empty()
        || strategies.waiting_entry != WaitingEntry::Passed
        || strategies.overflow != Overflow::Refused
}

/// Returns the next entry to deliver or purge, or `None` if all wait or the node halts.
pub(in super::super) fn found(state: &mut State) -> Option<Found> {
    if let Some(found) = wrapped(state) {
        return Some(found);
    }
    let forever = state.settings.strategies.waiting_entry == WaitingEntry::LookedAtForever;
    let spins = forever && state.pending.is_at_waiting_entry(&state.disk.record.clock);
    let next = if spins {
        None
    } else {
        state.pending.next(&state.disk.record.clock)
    };
    let id = next
        .as_ref()
        .map(|(Found::Apply { id, .. } | Found::Duplicate { id })| *id);
    if let Some(obstacle) = obstacle(state)
        && passes(state, obstacle, id)
    {
        state.halt = Some(Halt::Died);
        return None;
    }
    let never = state.obstacles.never;
    let at_never = never.is_some_and(|never| passes(state, never, id));
    if forever && (spins || at_never || (id.is_none() && state.received().next().is_some())) {
        state.halt = Some(Halt::Spins);
        return None;
    }
    state.obstacles.position = id;
    next
}

/// Returns the oldest record that crashes the node: an undecodable one, or a torn tail in the framed profile (D6, D8).
fn obstacle(state: &State) -> Option<u64> {
    let has_tail = !state.disk.receive_log.tail().is_empty();
    let tail = (state.settings.profile == Profile::Framed && has_tail).then_some(u64::MAX);
    state.obstacles.undecodable.or(tail)
}

/// Returns whether the scan of the receive log reaches record `obstacle` before record `found`.
fn passes(state: &State, obstacle: u64, found: Option<u64>) -> bool {
    let Some(found) = found else {
        return true;
    };
    let begins_again = state.obstacles.position.is_some_and(|last| found < last);
    found > obstacle || (state.settings.scan() == Scan::Sweep && begins_again)
}

/// Finds a message whose sequence number wrapped to 0, which receivers treat as the next one (D18).
fn wrapped(state: &mut State) -> Option<Found> {
    let settings = &state.settings;
    if settings.strategies.overflow == Overflow::Refused {
        return None;
    }
    let clock = &state.disk.record.clock;
    let is_next = |message: &Message| {
        let reached = |node| node == message.sender || message.stamp.get(node) <= clock.get(node);
        message.seq() == 0
            && clock.get(message.sender) == settings.profile.largest()
            && settings.group.nodes().all(reached)
    };
    let (id, entry) = state
        .pending
        .iter()
        .find(|(_, entry)| is_next(&entry.message))?;
    let entry = entry.clone();
    // The scan starts over on the remaining entries.
    let mut rest = settings.no_entries();
    for (other, waiting) in state.pending.iter().filter(|(other, _)| *other != id) {
        rest.insert(other, waiting.clone());
    }
    state.pending = rest;
    Some(Found::Apply { id, entry })
}

/// Crashes the node and returns true if the strategy makes opaque payloads fatal (D6).
pub(in super::super) fn dies_of_opaque(state: &mut State) -> bool {
    let dies = state.settings.strategies.malformed == Malformed::Fatal;
    if dies {
        state.halt = Some(Halt::Died);
    }
    dies
}

/// Applies a message to the OR-sets and then to the clock, in two separate writes (defect D5).
pub(in super::super) fn deliver_effect_first(
    state: &mut State,
    message: &Arc<Message>,
    outputs: &mut Vec<Output>,
) -> bool {
    if !state.change(Change::Effect(Arc::clone(message)), outputs) {
        return false;
    }
    outputs.push(Output::Sync);
    let (node, value) = (message.sender, message.seq());
    let value = value.max(state.disk.record.clock.get(node));
    let survives = state.change(Change::Clock { node, value }, outputs);
    outputs.push(Output::Sync);
    survives
}

/// Decodes and indexes the records `ids` of the receive log. Needed when they differ from the received messages,
/// because the transfer was appended to a torn record or had no valid frames (D6 to D8).
pub(in super::super) fn index_again(state: &mut State, ids: Range<u64>) {
    for id in ids {
        let record = state.disk.receive_log.get(id);
        let admitted = record.and_then(|record| state.settings.admitted(&record).ok());
        state.index(id, admitted.unwrap_or(Admitted::Undecodable));
    }
}

impl Obstacles {
    /// Returns whether the receive log has no undecodable or permanently undeliverable record.
    pub(in super::super) const fn is_clear(&self) -> bool {
        self.undecodable.is_none() && self.never.is_none()
    }

    pub(in super::super) const fn rewind(&mut self) {
        self.position = None;
    }

    /// Notes that record `id` cannot be decoded. Calls must be in ascending order of `id`.
    pub(in super::super) const fn undecodable(&mut self, id: u64) {
        if self.undecodable.is_none() {
            self.undecodable = Some(id);
        }
    }

    /// Notes that the message in record `id` can never be delivered. Calls must be in ascending order of `id`.
    pub(in super::super) const fn never(&mut self, id: u64) {
        if self.never.is_none() {
            self.never = Some(id);
        }
    }
}
