//! History variables of causal: the messages that each node delivered, across crashes.

use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::{FlatMap, SortedMap, SortedSet};
use concord_causal::replay::strategy::Identity;
use concord_causal::replay::{Change, Disk, Log, Message, Settings, State, Write};
use concord_causal::{Clock, Node};
use concord_checker::cluster::{Cause, Effect, Event, Host, Seen, letter};
use concord_model_harness::predicates::writes;
use concord_model_harness::violation::{braced, flag, violates};
use serde::Serialize;

use super::display::{self, Id};
use super::protocol::{Call, Causal, Durable, Packet, Tick};
use crate::{oracle, text};

/// The history variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// The messages that each node has durably delivered or submitted.
    pub(super) delivered: Vec<SortedSet<Id>>,
    /// Every message that any node delivered or submitted.
    pub(super) messages: SortedMap<Id, Arc<Message>>,
    /// The bytes of each message when it was first sent.
    wires: FlatMap<Id, Bytes>,
    /// The messages that must not be lost: their submit was acknowledged, or their send log record is complete.
    pub(super) promised: SortedSet<Id>,
    /// Each node's clock after the last step that it survived.
    clocks: Vec<Option<Clock>>,
    pub(super) broken: Broken,
}

/// One flag per property, which stays set once the property is violated.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Broken {
    /// A message was delivered twice.
    pub(super) exactly_once: bool,
    /// A message was delivered before its sender's previous message.
    pub(super) no_gap: bool,
    /// An entry of a vector clock decreased.
    pub(super) clock_monotone: bool,
    /// Two messages were sent with one sequence number, or a number was skipped.
    pub(super) stamp_unique: bool,
    /// A node applied its receive log, but left a deliverable or duplicate message in it.
    pub(super) log_drains: bool,
    /// A flush sent nothing to a peer with unconfirmed messages.
    pub(super) flush_offers_all: bool,
    /// A sent message differs from the submitted one.
    pub(super) codec_round_trip: bool,
    /// A message left the send log before every peer had stored it.
    pub(super) no_loss: bool,
}

impl History {
    pub(super) fn note(&mut self, protocol: &Causal, seen: &Seen<'_, Causal>) {
        let members = protocol.settings.len();
        self.delivered.resize_with(members, SortedSet::new);
        self.clocks.resize(members, None);
        let settings = &protocol.settings[seen.node];
        let mut delivers = false;
        for write in durable_writes(settings, seen) {
            if let Write::Change(Change::Delivered(message) | Change::Effect(message)) = write {
                self.note_delivery(seen.node, message, settings);
                delivers = true;
            }
        }
        let strategies = &settings.strategies;
        // If tags are the only identity, elements do not record the message that added them.
        if delivers && strategies.identity == Identity::Dot {
            self.note_effects(seen);
        }
        self.note_clock(seen);
        self.note_promises(seen, settings);
        self.note_sends(seen, settings);
        match seen.cause {
            Cause::Event(Event::Tick(Tick::Flush(peer))) => self.note_flush(seen, *peer),
            Cause::Event(
                Event::Tick(Tick::Apply)
                | Event::Deliver {
                    message: Packet::Transfer { .. },
                    ..
                },
            ) => self.note_run(seen),
            _ => {}
        }
    }

    /// Checks `no_loss` on the disks of all nodes.
    pub(super) fn survey(&mut self, protocol: &Causal, hosts: &[Arc<Host<Causal>>]) {
        let held = Held::of(protocol, hosts, &self.delivered);
        self.broken.no_loss |= !held.keeps(&self.promised);
    }

    /// Records a delivery, and checks `exactly_once` and `no_gap`.
    fn note_delivery(&mut self, node: usize, message: &Arc<Message>, settings: &Settings) {
        let id = (message.sender, message.seq());
        let before = &self.delivered[node];
        let is_known = |earlier: &Id| before.contains(earlier);
        let first = settings.initial.get(id.0) + 1;
        let (name, shown) = (letter(node as u8), || display::id(id));
        flag!(
            self.broken,
            exactly_once,
            before.contains(&id),
            "{name} delivers {} a second time",
            shown()
        );
        flag!(
            self.broken,
            no_gap,
            id.1 > first && !is_known(&(id.0, id.1 - 1)),
            "{name} delivers {} without {}; it had delivered {}",
            shown(),
            display::id((id.0, id.1 - 1)),
            display::ids(before.keys())
        );
        self.delivered[node].insert(id, ());
        self.messages.insert(id, Arc::clone(message));
    }

    /// Checks for `exactly_once` that a node's sets follow from its delivered messages.
    fn note_effects(&mut self, seen: &Seen<'_, Causal>) {
        let delivered = self.delivered[seen.node].keys();
        let messages = delivered.filter_map(|id| self.messages.get(id));
        let messages: Vec<&Message> = messages.map(|message| &**message).collect();
        let payload = &seen.disk.record.payload;
        let (expected, actual) = (oracle::expected(&messages), oracle::observed(payload));
        flag!(
            self.broken,
            exactly_once,
            expected != actual,
            "{} has {}, but its delivered messages {} yield {}",
            letter(seen.node as u8),
            braced(display::elements(&actual)),
            display::ids(self.delivered[seen.node].keys()),
            braced(display::elements(&expected))
        );
    }

    fn note_clock(&mut self, seen: &Seen<'_, Causal>) {
        let Some(machine) = seen.after else {
            return;
        };
        let clock = &machine.record().clock;
        let last = self.clocks[seen.node].replace(clock.clone());
        if let Some(last) = &last {
            let mut entries = last.entries().iter().zip(clock.entries());
            flag!(
                self.broken,
                clock_monotone,
                entries.any(|(before, after)| after < before),
                "the clock of {} fell from {} to {}",
                letter(seen.node as u8),
                display::clock(last),
                display::clock(clock)
            );
        }
    }

    fn note_promises(&mut self, seen: &Seen<'_, Causal>, settings: &Settings) {
        for (_, record) in seen.disk.send_log.iter() {
            if let Ok(message) = settings.message_of(&record) {
                let id = (message.sender, message.seq());
                self.promised.insert(id, ());
            }
        }
        let submits = matches!(
            seen.cause,
            Cause::Event(Event::Call {
                call: Call::Submit(_),
                ..
            })
        );
        let answered =
            |effect: &Effect<Causal>| matches!(effect, Effect::Reply { reply: true, .. });
        if let Some(machine) = seen.after.filter(|_| submits)
            && seen.effects.iter().any(answered)
        {
            let me = machine.settings().me;
            self.promised
                .insert((me, machine.record().clock.get(me)), ());
        }
    }

    /// Checks `stamp_unique` and `codec_round_trip` on the transfers that a step sends.
    fn note_sends(&mut self, seen: &Seen<'_, Causal>, settings: &Settings) {
        for effect in seen.effects {
            let Effect::Send {
                message: Packet::Transfer { wire, .. },
                ..
            } = effect
            else {
                continue;
            };
            for record in wire.records() {
                match settings.message_of(&record) {
                    Ok(message) => {
                        let id = (message.sender, message.seq());
                        if let Some(said) = self.messages.get(&id) {
                            flag!(
                                self.broken,
                                codec_round_trip,
                                **said != message,
                                "`{}` was submitted, but is sent with other contents, as `{}`",
                                display::message(said),
                                display::message(&message)
                            );
                        }
                        self.note_wire(id, record, settings);
                    }
                    Err(_) => flag!(
                        self.broken,
                        codec_round_trip,
                        true,
                        "{} sends `{}` instead of a valid message",
                        letter(seen.node as u8),
                        display::record(settings, &record)
                    ),
                }
            }
        }
    }

    fn note_wire(&mut self, id: Id, record: Bytes, settings: &Settings) {
        let first = settings.initial.get(id.0) + 1;
        let is_skipped = id.1 > first && !self.wires.contains(&(id.0, id.1 - 1));
        flag!(
            self.broken,
            stamp_unique,
            is_skipped,
            "{} is sent, but {} never was",
            display::id(id),
            display::id((id.0, id.1 - 1))
        );
        match self.wires.get(&id) {
            Some(earlier) => flag!(
                self.broken,
                stamp_unique,
                *earlier != record,
                "two different records are sent as {}: first `{}`, then `{}`",
                display::id(id),
                display::record(settings, earlier),
                display::record(settings, &record)
            ),
            None => {
                self.wires.insert(id, record);
            }
        }
    }

    /// Checks `log_drains` after a node has applied its receive log.
    fn note_run(&mut self, seen: &Seen<'_, Causal>) {
        if let Some(machine) = seen.after {
            flag!(
                self.broken,
                log_drains,
                is_actionable(machine) && machine.halted().is_none(),
                "after applying, {}",
                backlog(machine)
            );
        }
    }

    fn note_flush(&mut self, seen: &Seen<'_, Causal>, peer: Node) {
        let sends = |effect: &Effect<Causal>| matches!(effect, Effect::Send { to, .. } if *to == peer.index());
        flag!(
            self.broken,
            flush_offers_all,
            !seen.crashed && !seen.effects.iter().any(sends),
            "{} sends nothing to {}, which has confirmed {} of its {} messages",
            letter(seen.node as u8),
            text::name(peer),
            seen.disk.record.cursors.get(peer),
            seen.disk.record.clock.get(Node(seen.node as u16))
        );
    }
}

/// Returns whether a step may have removed a log entry or raised a cursor, which an append never does.
pub(super) fn may_lose(cause: &Cause<Causal>, crashed: bool, effects: &[Effect<Causal>]) -> bool {
    let takes = |durable: &Durable| !matches!(durable.write, Write::Append { .. });
    crashed || matches!(cause, Cause::Start) || writes(effects).any(takes)
}

/// The messages that each node durably holds: those in its send log, and those that it has received or delivered.
struct Held {
    sent: Vec<Vec<Id>>,
    stored: Vec<Vec<Id>>,
}

impl Held {
    fn of(protocol: &Causal, hosts: &[Arc<Host<Causal>>], delivered: &[SortedSet<Id>]) -> Self {
        let ids = |log: &Log| -> Vec<Id> {
            let settings = &protocol.settings[0];
            let messages = log
                .iter()
                .filter_map(|(_, record)| settings.message_of(&record).ok());
            messages
                .map(|message| (message.sender, message.seq()))
                .collect()
        };
        let disks = || hosts.iter().map(|host| host.durable(protocol));
        let stored = disks().zip(delivered).map(|(disk, delivered)| {
            let mut stored = ids(&disk.receive_log);
            stored.extend(delivered.keys());
            stored
        });
        Self {
            stored: stored.collect(),
            sent: disks().map(|disk| ids(&disk.send_log)).collect(),
        }
    }

    fn keeps(&self, promised: &SortedSet<Id>) -> bool {
        promised.keys().all(|id| {
            let sender = id.0.index();
            let lacks = |peer: &usize| *peer != sender && !self.stored[*peer].contains(id);
            let lacking = || (0..self.stored.len()).filter(lacks);
            !violates!(
                "no_loss",
                !self.sent[sender].contains(id) && lacking().next().is_some(),
                "{} is missing from the send log of {}, which holds {}, but {} never stored it",
                display::id(*id),
                text::name(id.0),
                display::ids(&self.sent[sender]),
                braced(lacking().map(|peer| letter(peer as u8)))
            )
        })
    }
}

/// Returns whether the receive log holds an entry to deliver or purge. Implements rule 4 independently of the core.
pub(super) fn is_actionable(machine: &State) -> bool {
    let clock = machine.record().clock.entries();
    machine.received().any(|entry| {
        let stamp = entry.message.stamp.entries();
        let sender = entry.message.sender.index();
        let others = || (0..clock.len()).filter(|node| *node != sender);
        stamp[sender] <= clock[sender]
            || (stamp[sender] == clock[sender] + 1
                && others().all(|node| stamp[node] <= clock[node]))
    })
}

/// Returns the durable writes of a step. After a crash, that is the longest prefix that turns the old disk into the new
/// one.
fn durable_writes<'a>(settings: &Settings, seen: &'a Seen<'_, Causal>) -> Vec<&'a Write> {
    let mut writes = Vec::from_iter(writes(seen.effects).map(|durable| &durable.write));
    if seen.crashed {
        let mut disk: Disk = seen.disk_before.clone();
        let mut kept = 0;
        for (at, write) in writes.iter().enumerate() {
            disk.apply(write, settings);
            if disk == *seen.disk {
                kept = at + 1;
            }
        }
        writes.truncate(kept);
    }
    writes
}

/// Describes a receive log that holds a deliverable or duplicate message.
pub(super) fn backlog(machine: &State) -> String {
    let received = machine.received();
    format!(
        "{} at clock {} leaves a deliverable or duplicate message in its receive log {}",
        text::name(machine.settings().me),
        display::clock(&machine.record().clock),
        braced(received.map(|entry| display::message(&entry.message)))
    )
}
