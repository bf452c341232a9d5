//! Seeded bugs: scans that stop early, multiple receivers, and misordered delivery writes (D5, D6, D11, D16, D18).

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use serde::Serialize;

use super::super::wire::Admitted;
use crate::replay::reference::delivery::{Found, Pending, Scan};
use crate::replay::reference::state::{Halt, State};
use crate::replay::strategy::{Malformed, Overflow, Receivers, WaitingEntry};
use crate::replay::{Change, Entry, Message, Output, Profile, Settings};
use crate::{Clock, Node};

/// The state that a faulty node loses in a crash. Empty in correct nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(crate) struct Volatile {
    /// A separate receiver for each peer, if the node has defect D11.
    receivers: Vec<PeerReceiver>,
    /// The index of the receiver that gets the next transfer.
    turn: usize,
    /// The oldest messages of the send log, with the vector clocks that they got at send time (defect D3).
    pub(super) stamps: VecDeque<Arc<Message>>,
}

/// One of several receivers in a node, with its own clock (defect D11). After a crash, all receivers start from the
/// node's clock and the first gets the log. This is milder than upstream, where each has its own log.
#[derive(Clone, Debug)]
struct PeerReceiver {
    clock: Clock,
    pending: Pending<Entry>,
    /// Whether the entry that the scan returned last belongs to this receiver.
    active: bool,
}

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

/// Returns whether a seeded bug may make the scan deviate from the correct one.
pub(in super::super) fn may_stray(state: &State) -> bool {
    let strategies = &state.settings.strategies;
    !state.obstacles.is_clear()
        || !state.disk.receive_log.tail().is_empty()
        || strategies.waiting_entry != WaitingEntry::Passed
        || strategies.receivers != Receivers::One
        || strategies.overflow != Overflow::Refused
}

/// Returns the next entry to deliver or purge, or `None` if all wait or the node halts.
pub(in super::super) fn found(state: &mut State) -> Option<Found<Entry>> {
    if let Some(found) = wrapped(state) {
        return Some(found);
    }
    let forever = state.settings.strategies.waiting_entry == WaitingEntry::LookedAtForever;
    let spins = forever && state.pending.blocked(&state.disk.record.clock);
    let next = if spins { None } else { next(state) };
    let id = next
        .as_ref()
        .map(|(Found::Apply { id, .. } | Found::Duplicate { id, .. })| *id);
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

fn next(state: &mut State) -> Option<Found<Entry>> {
    let clock = &state.disk.record.clock;
    if state.settings.strategies.receivers == Receivers::One {
        return state.pending.next(clock);
    }
    let me = state.settings.me;
    let own = clock.get(me);
    state.volatile.receivers.iter_mut().find_map(|receiver| {
        receiver.clock.set(me, own);
        let found = receiver.pending.next(&receiver.clock);
        receiver.active = found.is_some();
        found
    })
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
fn wrapped(state: &mut State) -> Option<Found<Entry>> {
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
    let (id, _) = state
        .pending
        .iter()
        .find(|(_, entry)| is_next(&entry.message))?;
    let mut item = None;
    let mut pending = settings.no_entries();
    for (other, entry) in state.pending.iter() {
        if other == id {
            item = Some(entry.clone());
        } else {
            pending.push(other, entry.clone());
        }
    }
    state.pending = pending;
    Some(Found::Apply { id, item: item? })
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

/// Hands an entry to the receiver whose turn it is (D11).
pub(in super::super) fn push_to_receiver(state: &mut State, id: u64, entry: Entry) {
    let (me, own, turn) = (state.settings.me, state.own(), state.volatile.turn);
    if let Some(receiver) = state.volatile.receivers.get_mut(turn) {
        receiver.clock.set(me, own);
        receiver.pending.push(id, entry);
    }
}

impl Volatile {
    pub(in super::super) fn new(settings: &Settings, clock: &Clock) -> Self {
        let receivers = match settings.strategies.receivers {
            Receivers::One => 0,
            Receivers::PerPeer => settings.group.size() - 1,
        };
        let receiver = || PeerReceiver {
            clock: clock.clone(),
            pending: settings.no_entries(),
            active: false,
        };
        Self {
            receivers: std::iter::repeat_with(receiver).take(receivers).collect(),
            ..Self::default()
        }
    }

    /// Returns the entries of all receivers.
    pub(crate) fn received(&self) -> impl Iterator<Item = &Entry> {
        let receivers = self.receivers.iter();
        receivers.flat_map(|receiver| receiver.pending.iter().map(|(_, entry)| entry))
    }

    /// Routes the next transfer to the next receiver, if there are several.
    pub(in super::super) fn turn_to_next(&mut self) {
        let next = (self.turn + 1).checked_rem(self.receivers.len());
        self.turn = next.unwrap_or(0);
    }

    pub(in super::super) fn rewind(&mut self) {
        for receiver in &mut self.receivers {
            receiver.pending.rewind();
        }
    }

    pub(in super::super) fn delivered(&mut self, sender: Node, seq: u64) {
        for receiver in self.receivers.iter_mut().filter(|receiver| receiver.active) {
            receiver.clock.set(sender, seq);
            receiver.pending.delivered(sender, seq, &receiver.clock);
        }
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

impl PartialEq for PeerReceiver {
    fn eq(&self, other: &Self) -> bool {
        self.clock == other.clock && self.entries().eq(other.entries())
    }
}

impl Eq for PeerReceiver {}

impl Hash for PeerReceiver {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.clock.hash(state);
        for entry in self.entries() {
            entry.hash(state);
        }
    }
}

impl Serialize for PeerReceiver {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let records = self.entries().map(|entry| &entry.record);
        (&self.clock, records.collect::<Vec<_>>()).serialize(serializer)
    }
}

impl PeerReceiver {
    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.pending.iter().map(|(_, entry)| entry)
    }
}
