//! Adapts pullsync's core to the cluster model.

use std::collections::VecDeque;
use std::sync::Arc;

use concord_systems::machine::Machine as _;
use concord_systems::pullsync::error::Reason;
use concord_systems::pullsync::message::{Protocol as Streams, Purpose};
use concord_systems::pullsync::puller::Worker;
use concord_systems::pullsync::server::HandlerState;
use concord_systems::pullsync::store::Failing;
use concord_systems::pullsync::{
    Chunk, Disk, Input, Message, Mode, Neighbour, Output, Settings, Small, State, Write,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::{Effect, Event, Protocol, Seen, changing};
use crate::readable;
use crate::rounds::Rounds;

use super::history::{History, is_stamped};
use super::{display, forgery, repetition, text};

use super::forgery::Forgery;

/// The model's small address, chunk and stamp types. There are two bins, and only the second is synced.
pub type Ids = Small<2>;
/// A stream's id: the node that opened it, and a number.
pub type Stream = (u8, u32);

type Effects = Vec<Effect<Chain>>;

/// The index of the only bin that nodes sync.
pub(super) const BIN: u8 = 1;
/// The bit of a stream number that marks a stream opened by a client's [`Call::Ask`].
pub(super) const FOREIGN: u32 = 1 << 29;
/// The bit of a stream number that marks an exchange of a live worker.
pub(super) const LIVE: u32 = 1 << 11;
pub(super) const CANCEL: u32 = 1 << 30;
pub(super) const FETCH: u32 = 1 << 31;

/// A chain of nodes, in which each node but the first pulls from its predecessor.
#[derive(Clone, Debug)]
pub struct Chain {
    /// Each node's fixed settings.
    pub settings: Vec<Arc<Settings<Ids>>>,
    /// The initial chunks, each with its node and the mode of its put.
    pub held: Vec<(usize, Mode, Chunk<Ids>)>,
    /// The kinds of forgery that may replace a message in flight.
    pub forgeries: &'static [Forgery],
    /// Whether stores keep epochs. Without them, a lost store is detected by its cursors alone, as upstream's is.
    pub epochs: bool,
    /// The names of the properties that some variant violates. The others are checked too.
    pub claimed: Vec<&'static str>,
    /// Whether liveness properties assume fairness.
    pub fair: bool,
}

/// A node of the chain: the core, and its driver's connection state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Member {
    pub core: State<Ids>,
    life: u8,
    /// The counts of failed exchanges and of fetches, modulo 4. They keep a stream number from being reused while a
    /// peer may remember it.
    failures: u8,
    fetches: u8,
    /// Whether this node's predecessor in the chain is currently its neighbour.
    pub listed: bool,
    /// Whether the next attempt to open a stream fails.
    pub(super) unreachable: bool,
    /// The latest known incarnation of each node.
    lives: Vec<Option<u8>>,
}

/// A message between two nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Packet {
    /// The sender and its incarnation.
    from: (u8, u8),
    /// The receiver's incarnation as the sender knows it.
    to: Option<u8>,
    /// The packet's content.
    pub body: Body,
}

impl Packet {
    pub(super) fn part(&self) -> Option<&Part> {
        match &self.body {
            Body::Part(part) => Some(part),
            Body::Connected => None,
        }
    }
}

/// The content of a [`Packet`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Body {
    /// A restarted node connects, which ends all earlier streams with it.
    Connected,
    /// Messages on one stream.
    Part(Part),
}

/// The messages that a node sends on one stream in one step.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    pub stream: Stream,
    /// The stream's protocol, if this part opens it.
    pub opens: Option<Streams>,
    /// The messages, in the order in which they were sent.
    pub messages: Vec<Message<Ids>>,
    /// The stream's state after the messages.
    pub end: End,
}

/// The state of a stream after a packet's messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// The stream stays open.
    Open,
    /// The sender closes its direction.
    Finished,
    /// The sender resets the stream.
    Reset,
    /// The connection cuts the stream, and both sides see a reset.
    Cut,
}

/// A client's call to its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Stores a chunk in this mode: upload, sync or cache.
    Put(Mode, Chunk<Ids>),
    /// Deletes a chunk, as garbage collection does.
    Delete(u8),
    /// Evicts a chunk that was synced.
    Evict(u8),
    /// Times out the running exchange of this worker.
    Expire(Worker),
    /// Removes the node's predecessor from its neighbours, until `Return`.
    Drop,
    Return,
    /// Makes the storage's next put or index scan fail.
    Refuse(Failing),
    /// Makes the next attempt to open a stream fail.
    Unreachable,
    /// Closes the core. The node keeps running.
    Close,
    /// Requests a range from another node, as an arbitrary peer could.
    Ask {
        /// The node that gets the request.
        to: u8,
        /// The index that distinguishes this stream from the client's other streams.
        nth: u8,
        ruid: u32,
        bin: i32,
        /// The first requested bin ID.
        from: u64,
        /// The last requested bin ID.
        until: u64,
    },
}

impl Call {
    /// Returns whether the call uploads a chunk with a stamp other than its initial one.
    pub(super) const fn restamps(&self) -> bool {
        matches!(self, Self::Put(Mode::Upload, chunk) if chunk.stamp != is_stamped(chunk.address))
    }
}

/// A step that a node takes without input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tick {
    /// Rereads the topology, which restarts failed workers and fetches.
    Retry,
    /// Fires the idle timer of this stream's handler, which then offers an incomplete page.
    Idle(Stream),
}

/// The effects of one step, and its outgoing messages grouped by stream in order of first use.
struct Batch<'a> {
    effects: &'a mut Effects,
    parts: Vec<Part>,
}

impl Batch<'_> {
    fn part(&mut self, stream: Stream) -> &mut Part {
        let at = self.parts.iter().position(|part| part.stream == stream);
        let at = at.unwrap_or_else(|| {
            self.parts.push(Part {
                stream,
                opens: None,
                messages: Vec::new(),
                end: End::Open,
            });
            self.parts.len() - 1
        });
        &mut self.parts[at]
    }
}

impl Member {
    fn me(&self) -> u8 {
        self.core.node().settings().overlay
    }

    /// Returns the node that this one pulls from.
    fn source(&self) -> Option<u8> {
        self.me().checked_sub(1)
    }

    /// Returns the input that reports the current topology.
    fn topology(&self) -> Input<Ids> {
        let source = self.source().filter(|_| self.listed);
        let peers = source.map(|peer| Neighbour { peer, order: BIN });
        Input::Change {
            depth: BIN,
            peers: peers.into_iter().collect(),
        }
    }

    /// Opens a stream to a peer, and returns the input that reports the result to the core.
    fn open(&mut self, peer: u8, purpose: Purpose, batch: &mut Batch<'_>) -> Input<Ids> {
        if std::mem::take(&mut self.unreachable) {
            return Input::Unopened { peer, purpose };
        }
        let life = u32::from(self.life % 4) << 16;
        let number = match purpose {
            Purpose::Fetch => {
                self.fetches = (self.fetches + 1) % 4;
                FETCH | life | u32::from(self.fetches)
            }
            Purpose::Cancel { ruid } => CANCEL | ruid,
            Purpose::Pull { worker, range, .. } => {
                let failures = u32::from(self.failures) << 12;
                let live = match worker {
                    Worker::Hist => 0,
                    Worker::Live => LIVE,
                };
                life | failures | live | range.from.min(2047) as u32
            }
        };
        let stream = (self.me(), number);
        batch.part(stream).opens = Some(purpose.protocol());
        Input::Opened {
            peer,
            purpose,
            stream,
            ruid: number,
        }
    }

    /// Steps the core, opens the streams that it requests, and adds its outputs to `batch`.
    fn drive(&mut self, input: Input<Ids>, batch: &mut Batch<'_>) {
        let mut inputs = VecDeque::from([input]);
        let mut rounds = Rounds::of("the opening of streams");
        while let Some(input) = inputs.pop_front() {
            rounds.count();
            let mut outputs = Vec::new();
            self.core.step(input, &mut outputs);
            for output in outputs {
                match output {
                    Output::Open { peer, purpose } => {
                        inputs.push_back(self.open(peer, purpose, batch));
                    }
                    Output::Send { stream, message } => batch.part(stream).messages.push(message),
                    Output::Finish { stream } => batch.part(stream).end = End::Finished,
                    Output::Reset { stream } => batch.part(stream).end = End::Reset,
                    Output::Write(write) => batch.effects.push(Effect::Write(write)),
                    Output::Sync => batch.effects.push(Effect::Sync),
                    Output::Exchanged(exchanged) if exchanged.result.is_err() => {
                        self.failures = (self.failures + 1) % 4;
                    }
                    Output::Arm { .. }
                    | Output::Placed(_)
                    | Output::Deleted(_)
                    | Output::Evicted(_)
                    | Output::Received { .. }
                    | Output::Exchanged(_)
                    | Output::Failed(_) => {}
                }
            }
        }
    }

    /// Feeds the messages that arrive on a stream to the core.
    fn take(&mut self, from: u8, part: Part, batch: &mut Batch<'_>) {
        let Part {
            stream,
            opens,
            messages,
            end,
        } = part;
        let mut known = self.core.node().expects(&stream).is_some();
        if let Some(protocol) = opens {
            known = end != End::Cut || !messages.is_empty();
            if known {
                self.drive(
                    Input::Accepted {
                        peer: from,
                        stream,
                        protocol,
                    },
                    batch,
                );
            }
        }
        if !known && !messages.is_empty() {
            batch.part(stream).end = End::Reset;
        }
        for message in messages {
            self.drive(Input::Message { stream, message }, batch);
        }
        let reason = match end {
            End::Open => return,
            End::Finished => Reason::Eof,
            End::Reset | End::Cut => Reason::Reset,
        };
        if end == End::Cut {
            batch.part(stream).end = End::Reset;
        }
        // A handler that waits for a page does not read, so only a cancel reaches it.
        if !self.collects(&stream) {
            self.drive(Input::Ended { stream, reason }, batch);
        }
    }

    fn collects(&self, stream: &Stream) -> bool {
        let handler = self.core.node().server().handler(stream);
        handler.is_some_and(|handler| matches!(handler.state, HandlerState::Waiting { .. }))
    }

    fn reconnect(&mut self, peer: u8, batch: &mut Batch<'_>) {
        self.drive(Input::Disconnected { peer }, batch);
        if self.source() == Some(peer) && self.listed {
            self.listed = false;
            self.drive(self.topology(), batch);
            self.listed = true;
            self.drive(self.topology(), batch);
        }
    }

    /// Returns the stream of a worker's running exchange.
    pub(super) fn exchange_of(&self, worker: Worker) -> Option<Stream> {
        let mut exchanges = self.core.node().exchanges();
        let found = exchanges.find(|(_, running)| running.worker == worker);
        found.map(|(stream, _)| *stream)
    }

    fn call(&mut self, call: Call, batch: &mut Batch<'_>) {
        let input = match call {
            Call::Put(mode, chunk) => Input::Put {
                mode,
                chunks: vec![chunk],
            },
            Call::Delete(address) => Input::Delete { address },
            Call::Evict(address) => Input::Evict {
                addresses: vec![address],
            },
            Call::Expire(worker) => {
                let stream = self.exchange_of(worker);
                Input::Ended {
                    stream: stream.expect("calls that are not possible are not made"),
                    reason: Reason::Timeout,
                }
            }
            Call::Drop | Call::Return => {
                self.listed = call == Call::Return;
                self.topology()
            }
            Call::Refuse(failing) => {
                self.core.fail_next(failing);
                return;
            }
            Call::Unreachable => {
                self.unreachable = true;
                return;
            }
            Call::Close => Input::Close,
            Call::Ask {
                to,
                nth,
                ruid,
                bin,
                from,
                until,
            } => {
                let part = Part {
                    stream: (self.me(), FOREIGN | u32::from(nth)),
                    opens: Some(Streams::Pullsync),
                    messages: vec![
                        Message::Ruid { ruid },
                        Message::GetRange {
                            bin,
                            from,
                            to: until,
                        },
                    ],
                    end: End::Open,
                };
                batch.effects.push(self.send(to, Body::Part(part)));
                return;
            }
        };
        self.drive(input, batch);
    }

    fn send(&self, to: u8, body: Body) -> Effect<Chain> {
        Effect::Send {
            to: usize::from(to),
            message: Packet {
                from: (self.me(), self.life),
                to: self.lives[usize::from(to)],
                body,
            },
        }
    }

    /// Runs `act`, then sends the messages that it added to the batch.
    fn batched(&mut self, effects: &mut Effects, act: impl FnOnce(&mut Self, &mut Batch<'_>)) {
        let mut batch = Batch {
            effects,
            parts: Vec::new(),
        };
        act(self, &mut batch);
        let me = self.me();
        for part in batch.parts {
            let (opener, _) = part.stream;
            // No peer waits for the end of a cancel stream, or for the opener's end of a completed stream.
            let ends = part.messages.is_empty() && part.end != End::Reset;
            let cancels = part.stream.1 & (FETCH | CANCEL) == CANCEL;
            let done = ends && (opener == me || cancels);
            let to = match opener == me {
                true => self.source(),
                false => Some(opener),
            };
            if let Some(to) = to.filter(|_| !done) {
                batch.effects.push(self.send(to, Body::Part(part)));
            }
        }
    }

    /// Returns whether a packet was sent on a connection that has ended.
    pub(super) fn is_stale(&self, from: usize, packet: &Packet) -> bool {
        packet.to.is_some_and(|life| life < self.life)
            || self.lives[from].is_some_and(|life| packet.from.1 < life)
    }
}

impl Protocol for Chain {
    type Machine = Member;
    type Disk = Disk<Ids>;
    type Write = Write<Ids>;
    type Message = Packet;
    type Call = Call;
    type Reply = ();
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, node: usize) -> Disk<Ids> {
        let settings = &self.settings[node];
        let mut disk = Disk::new(settings.overlay, settings.strategies);
        for (_, mode, chunk) in self.held.iter().filter(|(holder, ..)| *holder == node) {
            disk.apply(&Write::Put {
                mode: *mode,
                chunks: vec![chunk.clone()],
            });
        }
        disk
    }

    fn start(&self, node: usize, life: u8, disk: &Disk<Ids>, effects: &mut Effects) -> Member {
        let settings = Arc::clone(&self.settings[node]);
        let known = (life == 0).then_some(0);
        let mut disk = disk.clone();
        if self.epochs {
            // Incarnation numbers survive the loss of a disk, which models random ids that never repeat.
            let id = 1 + u64::from(life);
            let begins = Write::BeginEpoch { id };
            disk.apply(&begins);
            effects.extend([Effect::Write(begins), Effect::Sync]);
        }
        let mut member = Member {
            core: State::new(settings, disk),
            life,
            failures: 0,
            fetches: 0,
            listed: true,
            unreachable: false,
            lives: vec![known; self.settings.len()],
        };
        if life > 0 {
            let neighbours = [node.checked_sub(1), Some(node + 1)].into_iter().flatten();
            for to in neighbours.filter(|to| *to < self.settings.len()) {
                effects.push(member.send(to as u8, Body::Connected));
            }
        }
        member.batched(effects, |member, batch| {
            member.drive(member.topology(), batch);
        });
        member
    }

    fn disk<'a>(&self, member: &'a Member) -> &'a Disk<Ids> {
        member.core.disk()
    }

    fn apply(&self, disk: &mut Disk<Ids>, write: &Write<Ids>) {
        disk.apply(write);
    }

    fn step(&self, member: &mut Member, event: Event<Self>, effects: &mut Effects) {
        match event {
            Event::Call { token, call } => {
                member.batched(effects, |member, batch| member.call(call, batch));
                effects.push(Effect::Reply { token, reply: () });
            }
            Event::Deliver { from, message } if member.is_stale(from, &message) => {}
            Event::Deliver { from, message } => {
                let life = Some(message.from.1);
                let is_connected = std::mem::replace(&mut member.lives[from], life) == life;
                member.batched(effects, |member, batch| match message.body {
                    // A node that knew no incarnation of the peer took its first packet for the connection.
                    Body::Connected if is_connected => {}
                    Body::Connected => member.reconnect(from as u8, batch),
                    Body::Part(part) => member.take(from as u8, part, batch),
                });
            }
            Event::Tick(tick) => member.batched(effects, |member, batch| {
                let input = match tick {
                    Tick::Retry => member.topology(),
                    Tick::Idle(stream) => Input::Idle { stream },
                };
                member.drive(input, batch);
            }),
            Event::Close => member.batched(effects, |member, batch| {
                member.drive(Input::Close, batch);
            }),
            Event::Answered { .. } | Event::Published { .. } => {
                unreachable!("nothing is asked or published")
            }
        }
    }

    fn ready(&self, member: &Member, packet: &Packet) -> bool {
        // Packets of a new incarnation wait until it has connected.
        let (sender, life) = packet.from;
        let known = member.lives[usize::from(sender)];
        matches!(packet.body, Body::Connected) || known.is_none_or(|known| life <= known)
    }

    fn stream(&self, packet: &Packet) -> u64 {
        match &packet.body {
            Body::Connected => 0,
            Body::Part(part) => 1 + (u64::from(part.stream.0) << 32 | u64::from(part.stream.1)),
        }
    }

    fn may_lose(&self, packet: &Packet) -> bool {
        packet.part().and_then(|part| part.opens) == Some(Streams::Cancel)
    }

    fn damages(&self, packet: &Packet) -> Vec<Packet> {
        let Some(part) = packet.part() else {
            return Vec::new();
        };
        let parts = self
            .forgeries
            .iter()
            .flat_map(|kind| forgery::of(*kind, part));
        let packets = parts.map(|part| Packet {
            body: Body::Part(part),
            ..packet.clone()
        });
        packets.collect()
    }

    fn damage_name(&self, packet: &Packet) -> &'static str {
        match &packet.body {
            Body::Part(Part { end: End::Cut, .. }) => "cut",
            Body::Part(_) | Body::Connected => "forge",
        }
    }

    fn damage_names(&self) -> Vec<&'static str> {
        let cuts = self.forgeries.contains(&Forgery::Cut);
        let forges = self.forgeries.iter().any(|kind| *kind != Forgery::Cut);
        let names = [cuts.then_some("cut"), forges.then_some("forge")];
        names.into_iter().flatten().collect()
    }

    fn may_call(&self, member: &Member, call: &Call) -> bool {
        let disk = member.core.disk();
        match call {
            Call::Delete(address) | Call::Evict(address) => disk.held().any(|held| held == address),
            Call::Expire(worker) => member.exchange_of(*worker).is_some(),
            Call::Drop => member.listed,
            Call::Return => !member.listed,
            Call::Refuse(Failing::Put) => {
                let mut exchanges = member.core.node().exchanges();
                exchanges.any(|(_, running)| running.exchange.is_delivering())
            }
            Call::Put(..)
            | Call::Refuse(Failing::Scan)
            | Call::Unreachable
            | Call::Close
            | Call::Ask { .. } => true,
        }
    }

    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        repetition::repeated(call, round)
    }

    fn ticks(&self, member: &Member) -> Vec<Tick> {
        let node = member.core.node();
        let mut ticks = Vec::new();
        if member.source().is_some() && !node.server().is_closed() {
            ticks.push(Tick::Retry);
        }
        for (stream, handler) in node.server().handlers() {
            if let HandlerState::Waiting { found, .. } = handler.state
                && found > 0
            {
                ticks.push(Tick::Idle(*stream));
            }
        }
        ticks
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        history.note(self, seen);
    }

    fn write_name(&self, write: &Write<Ids>) -> &'static str {
        match write {
            Write::Put { .. } => "crash_after_put",
            Write::Delete { .. } => "crash_after_delete",
            Write::SetIntervals { .. } => "crash_after_seal",
            Write::RemoveIntervals { .. } => "crash_after_reset",
            Write::BeginEpoch { .. } | Write::MeetEpoch { .. } => "crash_after_epoch",
        }
    }

    fn call_name(&self, call: &Call) -> &'static str {
        match call {
            Call::Put(..) => "put",
            Call::Delete(_) => "delete",
            Call::Evict(_) => "evict",
            Call::Expire(_) => "expire",
            Call::Drop => "drop",
            Call::Return => "return",
            Call::Refuse(_) => "refuse",
            Call::Unreachable => "unreachable",
            Call::Close => "shut_down",
            Call::Ask { .. } => "ask",
        }
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Retry => "retry",
            Tick::Idle(_) => "idle",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        let mut points = vec![
            "crash_after_put",
            "crash_after_delete",
            "crash_after_seal",
            "crash_after_reset",
        ];
        points.extend(self.epochs.then_some("crash_after_epoch"));
        points
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["retry", "idle"]
    }

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }

    fn readable_history(&self, history: &History) -> Value {
        let derived = ["pages", "owed", "sealed", "deleted", "assigned"];
        readable::without(changing(history), &derived)
    }

    fn displayed_disk(&self, disk: &Disk<Ids>) -> Value {
        display::disk(disk)
    }

    fn displayed_write(&self, write: &Write<Ids>) -> String {
        display::write(write)
    }

    fn displayed_message(&self, packet: &Packet) -> String {
        text::packet(packet, text::displayed_message)
    }

    fn displayed_memory(&self, member: &Member) -> Value {
        display::memory(member, self.settings.len())
    }

    /// Omits the history variables, because a violation's cause states the relevant ones.
    fn displayed_history(&self, _: &History) -> Value {
        Value::Null
    }

    fn view(&self, disk: &Disk<Ids>, _: Option<&Member>) -> Option<String> {
        Some(display::view(disk))
    }

    fn message_text(&self, packet: &Packet) -> String {
        text::packet(packet, text::message_text)
    }

    fn call_text(&self, call: &Call) -> String {
        text::call(call)
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Retry => "retry".to_owned(),
            Tick::Idle(stream) => format!("idle timer of {}", text::stream(*stream)),
        }
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        let kinds = self.forgeries.iter().map(|kind| kind.name());
        vec![
            ("max_page", self.settings[0].max_page.into()),
            ("chunks_at_start", self.held.len().into()),
            ("may_arrive_instead", kinds.collect::<Vec<_>>().into()),
        ]
    }
}
