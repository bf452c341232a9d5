//! Adapts causal's core to the cluster model.

use std::sync::Arc;

use bytes::Bytes;
use concord_base::machine::Machine as _;
use concord_causal::replay::{
    self, Change, Disk, Input, LogName, Output, Request, Settings, State,
};
use concord_causal::{Node, framed};
use concord_checker::cluster::{Cause, Effect, Event, Host, Protocol, Seen, changing};
use concord_model_harness::rounds::Rounds;
use concord_search::readable;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::history::{self, History};
use super::{calls, display};
use crate::text;

type Effects = Vec<Effect<Causal>>;

/// The causal core as a protocol of the cluster model.
///
/// A node applies messages in the step that stores and confirms them, or in a separate action after recovery. A crash
/// can still occur between storing and applying.
#[derive(Clone, Debug)]
pub(super) struct Causal {
    /// Each node's fixed settings.
    pub(super) settings: Vec<Arc<Settings>>,
    /// Whether liveness properties assume fairness.
    pub(super) fair: bool,
}

/// A client's call to its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Call {
    /// Submits an operation or a raw payload for broadcast. It is shared, because each clone of an action would
    /// otherwise inline that of every request.
    Submit(Arc<Request>),
    /// A non-member sends these bytes to the node's port.
    Stranger(Wire),
}

/// Bytes on the network, serialized as hex.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(super) struct Wire(pub(super) Bytes);

impl Wire {
    /// Splits a transfer into its records. A malformed transfer has none.
    pub(super) fn records(&self) -> Vec<Bytes> {
        framed::unframe(&self.0).unwrap_or_default()
    }
}

/// A message between two nodes. A confirmation names its transfer, which a real connection identifies implicitly.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Packet {
    /// A transfer of the sender's unconfirmed messages (spec 6.3).
    Transfer {
        /// The sequence number of the transfer's last message.
        upto: u64,
        wire: Wire,
    },
    /// The confirmation of a transfer.
    Stored {
        /// The sequence number of the last confirmed message.
        upto: u64,
    },
}

/// A step that a node takes without input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tick {
    /// Sends a peer the messages that it has not confirmed.
    Flush(Node),
    /// Delivers all deliverable messages.
    Apply,
}

/// A write of the core, labeled with the crash point that follows it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Durable {
    pub(super) write: replay::Write,
    /// The crash point after the write (spec 6.5).
    point: &'static str,
}

/// The operation that a write belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum During {
    Submit,
    Receive,
    Apply,
    Ack,
    Recovery,
    Other,
}

/// The crash point within an append to a send log.
const SEND_TORN: &str = "crash_send_torn";
/// The crash point within an append to the receive log.
const RECEIVE_TORN: &str = "crash_receive_torn";

/// The crash points within a step, named as in spec 6.5. Its point `idle` is a crash between steps.
const POINTS: [&str; 11] = [
    SEND_TORN,
    "crash_send_after_log",
    "crash_send_after_state",
    RECEIVE_TORN,
    "crash_receive_after_log",
    "crash_apply_before_state",
    "crash_apply_after_state",
    "crash_ack_before_truncate",
    "crash_ack_after_truncate",
    "crash_in_recovery",
    "crash_between_faulty_writes",
];

/// Returns the crash point after a complete write. Appends can also be torn.
fn point_after(during: During, write: &replay::Write) -> &'static str {
    use replay::Write;
    match (during, write) {
        (During::Recovery, _) => "crash_in_recovery",
        (During::Submit, Write::Append { .. }) => "crash_send_after_log",
        (During::Submit, Write::Change(Change::Delivered(_))) => "crash_send_after_state",
        (During::Receive, Write::Append { .. }) => "crash_receive_after_log",
        (During::Apply, Write::Change(Change::Delivered(_))) => "crash_apply_after_state",
        (During::Apply, Write::Purge { .. }) => "crash_apply_before_state",
        (During::Ack, Write::Change(Change::Cursor { .. })) => "crash_ack_before_truncate",
        (During::Ack, Write::Truncate { .. }) => "crash_ack_after_truncate",
        _ => "crash_between_faulty_writes",
    }
}

impl Causal {
    /// Steps the core, turns its writes into effects, and passes its other outputs to `answer`.
    fn drive(
        &self,
        machine: &mut State,
        during: During,
        input: Input,
        effects: &mut Effects,
        mut answer: impl FnMut(Output, &mut Effects),
    ) {
        let mut outputs = Vec::new();
        machine.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Write(write) => self.write(during, write, effects),
                Output::Sync => effects.push(Effect::Sync),
                output => answer(output, effects),
            }
        }
    }

    /// Delivers all deliverable messages of the receive log.
    fn run(&self, machine: &mut State, effects: &mut Effects) {
        let input = Input::Apply { limit: None };
        self.drive(machine, During::Apply, input, effects, |_, _| {});
    }

    /// Adds the effects of a write. A crash may tear an append, so it is split after its first byte, before its last
    /// byte and between records. Other offsets give equivalent states.
    fn write(&self, during: During, write: replay::Write, effects: &mut Effects) {
        let point = point_after(during, &write);
        let (torn, log, bytes) = match (during, write) {
            (During::Submit, replay::Write::Append { log, bytes }) => (SEND_TORN, log, bytes),
            (During::Receive, replay::Write::Append { log, bytes }) => (RECEIVE_TORN, log, bytes),
            (_, write) => return effects.push(Effect::Write(Durable { write, point })),
        };
        let mut done = 0;
        for cut in Self::cuts(&bytes) {
            effects.push(append(log, bytes.slice(done..cut), torn));
            done = cut;
        }
        effects.push(append(log, bytes.slice(done..), point));
    }

    /// Returns the offsets at which a crash may tear an append.
    fn cuts(bytes: &[u8]) -> Vec<usize> {
        let last = bytes.len() - 1;
        let mut cuts = vec![1, last];
        let mut border = 0;
        let mut rounds = Rounds::of("the splitting into frames");
        while let Ok((_, length)) = framed::first_frame(&bytes[border..]) {
            rounds.count();
            border += length;
            cuts.push(border);
            if border >= bytes.len() {
                break;
            }
        }
        cuts.retain(|cut| (1..=last).contains(cut));
        cuts.sort_unstable();
        cuts.dedup();
        cuts
    }
}

fn append(log: LogName, bytes: Bytes, point: &'static str) -> Effect<Causal> {
    let write = replay::Write::Append { log, bytes };
    Effect::Write(Durable { write, point })
}

impl Protocol for Causal {
    type Machine = State;
    type Disk = Disk;
    type Write = Durable;
    type Message = Packet;
    type Call = Call;
    type Reply = bool;
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, node: usize) -> Disk {
        Disk::new(&self.settings[node])
    }

    fn start(&self, node: usize, _: u8, disk: &Disk, effects: &mut Effects) -> State {
        let mut outputs = Vec::new();
        let settings = Arc::clone(&self.settings[node]);
        let recovered = State::recover(settings, disk.clone(), &mut outputs);
        for output in outputs {
            match output {
                Output::Write(write) => self.write(During::Recovery, write, effects),
                _ => effects.push(Effect::Sync),
            }
        }
        let (state, _) = recovered.expect("a node reads what it wrote, or starts dead");
        state
    }

    fn disk<'a>(&self, machine: &'a State) -> &'a Disk {
        machine.disk()
    }

    fn apply(&self, disk: &mut Disk, durable: &Durable) {
        disk.apply(&durable.write, &self.settings[0]);
    }

    fn step(&self, machine: &mut State, event: Event<Self>, effects: &mut Effects) {
        match event {
            Event::Call { token, call } => {
                let (during, input) = match call {
                    Call::Submit(request) => {
                        (During::Submit, Input::Submit(Request::clone(&request)))
                    }
                    Call::Stranger(wire) => (During::Receive, Input::Receive { wire: wire.0 }),
                };
                self.drive(machine, during, input, effects, |output, effects| {
                    let reply =
                        matches!(output, Output::Submitted(Ok(_)) | Output::Received(Ok(_)));
                    effects.push(Effect::Reply { token, reply });
                });
            }
            Event::Deliver {
                from,
                message: Packet::Transfer { upto, wire },
            } => {
                let input = Input::Receive { wire: wire.0 };
                let confirm = |output, effects: &mut Effects| {
                    if let Output::Received(Ok(_)) = output {
                        let message = Packet::Stored { upto };
                        effects.push(Effect::Send { to: from, message });
                    }
                };
                self.drive(machine, During::Receive, input, effects, confirm);
                self.run(machine, effects);
            }
            Event::Deliver {
                from,
                message: Packet::Stored { upto },
            } => {
                let peer = Node(from as u16);
                let input = Input::Ack { peer, seq: upto };
                self.drive(machine, During::Ack, input, effects, |_, _| {});
            }
            Event::Tick(Tick::Flush(peer)) => {
                let input = Input::Flush { peer };
                self.drive(machine, During::Other, input, effects, |output, effects| {
                    let Output::Flushed(Ok(flushed)) = output else {
                        return;
                    };
                    let upto = flushed.upto;
                    if let Some(wire) = flushed.wire.into_iter().next() {
                        let wire = Wire(wire);
                        let message = Packet::Transfer { upto, wire };
                        let to = peer.index();
                        effects.push(Effect::Send { to, message });
                    }
                });
            }
            Event::Tick(Tick::Apply) => self.run(machine, effects),
            Event::Close => {
                self.drive(machine, During::Other, Input::Shutdown, effects, |_, _| {});
            }
            Event::Answered { .. } | Event::Published { .. } => {
                unreachable!("nothing is asked or published")
            }
        }
    }

    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        calls::repeated(call, round)
    }

    fn ticks(&self, machine: &State) -> Vec<Tick> {
        if machine.halted().is_some() {
            return Vec::new();
        }
        let me = machine.settings().me;
        let own = machine
            .unconfirmed()
            .last()
            .map(|entry| entry.message.seq());
        let cursors = &machine.record().cursors;
        let mut ticks: Vec<Tick> = machine
            .settings()
            .group
            .peers(me)
            .filter(|peer| own.is_some_and(|last| last != cursors.get(*peer)))
            .map(Tick::Flush)
            .collect();
        if machine.received().next().is_some() {
            ticks.push(Tick::Apply);
        }
        ticks
    }

    fn is_timer(&self, tick: &Tick) -> bool {
        matches!(tick, Tick::Flush(_))
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        history.note(self, seen);
    }

    fn surveys(&self, cause: &Cause<Self>, crashed: bool, effects: &[Effect<Self>]) -> bool {
        history::may_lose(cause, crashed, effects)
    }

    fn survey(&self, history: &mut History, hosts: &[Arc<Host<Self>>]) {
        history.survey(self, hosts);
    }

    fn write_name(&self, durable: &Durable) -> &'static str {
        durable.point
    }

    fn call_name(&self, call: &Call) -> &'static str {
        match call {
            Call::Submit(_) => "submit",
            Call::Stranger(_) => "stranger",
        }
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Flush(_) => "flush",
            Tick::Apply => "apply",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        POINTS.into()
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["flush", "apply"]
    }

    fn logged(&self, disk: &Disk) -> Option<Value> {
        Some(replay::held(&self.settings[0], disk))
    }

    fn readable_memory(&self, machine: &State) -> Value {
        readable::without(changing(machine), &["pending", "sent", "turn"])
    }

    fn readable_history(&self, history: &History) -> Value {
        let derived = ["messages", "wires", "promised", "clocks"];
        readable::without(changing(history), &derived)
    }

    fn displayed_disk(&self, disk: &Disk) -> Value {
        display::disk(&self.settings[0], disk)
    }

    fn displayed_memory(&self, machine: &State) -> Value {
        let halted = machine
            .halted()
            .map(|halt| format!("{halt:?}").to_lowercase());
        readable::parts([("halted", halted.into())])
    }

    fn displayed_history(&self, history: &History) -> Value {
        let delivered = (0..).zip(&history.delivered).map(|(node, ids)| {
            let ids = ids.keys().copied().map(display::id);
            (text::name(Node(node)), ids.collect())
        });
        readable::parts([("delivered", readable::parts(delivered))])
    }

    fn view(&self, disk: &Disk, machine: Option<&State>) -> Option<String> {
        Some(display::view(machine?, disk))
    }

    fn message_text(&self, packet: &Packet) -> String {
        display::packet(&self.settings[0], packet)
    }

    fn write_text(&self, durable: &Durable) -> String {
        let is_torn = matches!(durable.point, SEND_TORN | RECEIVE_TORN);
        display::write(&durable.write, is_torn)
    }

    fn call_text(&self, call: &Call) -> String {
        display::call(call)
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Flush(peer) => format!("send the log to {}", text::name(*peer)),
            Tick::Apply => "apply the receive log".to_owned(),
        }
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        vec![("applies", "at_once".into())]
    }
}

impl Serialize for Wire {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&HEXLOWER.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Wire {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let hex = String::deserialize(deserializer)?;
        let bytes = HEXLOWER.decode(hex.as_bytes());
        let bytes = bytes.map_err(serde::de::Error::custom)?;
        Ok(Self(bytes.into()))
    }
}
