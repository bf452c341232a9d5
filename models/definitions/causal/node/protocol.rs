//! Adapts the causal replica, or a node of the earlier handshake design, to the cluster model.

use std::sync::Arc;

use concord_systems::causal::replica::{Commit, Defect, MessageId, Replica, Store, Update};
use concord_systems::causal::{Clock, FramedRequest, Node, Request, Settings};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::properties::Witness;
use crate::causal::incarnations::{self, Lives};
use crate::causal::{Call, Wire, calls, display, text};
use crate::cluster::{Cause, Effect, Event, Protocol, Seen};
use crate::predicates::writes;
use crate::violation::{braced, joined};

type Effects = Vec<Effect<Replicas>>;

#[derive(Debug)]
pub(super) struct Replicas {
    pub(super) design: Design,
    /// The protocol of [`Design::Handshake`], which also holds the settings.
    pub(super) handshake: Lives,
    /// The number of nodes that dial their peers. The others only reply.
    pub(super) dialers: usize,
    /// Whether a write that only records a peer's heads is synced. Real nodes do not sync such writes.
    pub(super) syncs_heads: bool,
    /// Whether `refusal_is_durable` is checked.
    pub(super) checks_refusals: bool,
    pub(super) witness: Witness,
    pub(super) fair: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Design {
    Replica,
    ReusedIncarnation,
    FifoDelivery,
    Handshake,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Running {
    pub(super) core: Core,
    /// The result of replaying the node's writes.
    disk: Disk,
    pub(super) has_failed: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Core {
    Replica(Box<Replica>),
    Handshake(Box<incarnations::Running>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Disk {
    Replica(Box<Store>),
    Handshake(Box<incarnations::Kept>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Write {
    /// A journal entry of `node`. Only the history variables read `submitted`.
    Update {
        node: Node,
        wire: Wire,
        submitted: Option<MessageId>,
    },
    Handshake(incarnations::Write),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Packet {
    Update(Wire),
    Handshake(incarnations::Packet),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tick {
    Offer(Node),
    /// An attempt to connect fails.
    Retry,
    Handshake(incarnations::Tick),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// Every message that a replica submitted, sorted by the call that caused it.
    pub(super) messages: Vec<Submitted>,
    /// The acknowledged calls, except those whose node has since lost its disk.
    pub(super) acknowledged: Vec<u32>,
    /// Whether a node of the handshake design replaced its state by the state of its peers.
    pub(super) has_taken_over: bool,
    /// One bit for each node that stopped with a fatal error on its present disk.
    pub(super) refused: u8,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub(super) struct Submitted {
    pub(super) call: u32,
    pub(super) id: MessageId,
    /// The causal past: the calls whose messages the sender had delivered before this one.
    pub(super) past: Vec<u32>,
}

impl Disk {
    pub(super) fn clock(&self) -> &Clock {
        match self {
            Self::Replica(store) => store.clock(),
            Self::Handshake(kept) => &kept.image.record.clock,
        }
    }

    /// Formats the OR-set's elements with their tags and the messages that added them.
    pub(super) fn elements(&self) -> String {
        match self {
            Self::Replica(store) => {
                let pairs = store.sets().iter().flat_map(|(user, set)| {
                    set.iter().map(move |(pair, dots)| {
                        let dots = joined(dots.keys().copied().map(id_text), "+");
                        let mailbox = display::mailbox(user, &pair.value);
                        format!("{mailbox}#{} from {dots}", pair.tag)
                    })
                });
                braced(pairs)
            }
            Self::Handshake(kept) => display::sets(&kept.image.record),
        }
    }

    /// Returns the user and name of each visible mailbox.
    pub(super) fn mailboxes(&self) -> Vec<(&str, &str)> {
        let mut mailboxes = Vec::new();
        match self {
            Self::Replica(store) => {
                for (user, set) in store.sets().iter() {
                    mailboxes.extend(set.values().map(|name| (user.as_str(), name.as_str())));
                }
            }
            Self::Handshake(kept) => {
                for (user, sets) in kept.image.record.payload.users() {
                    let names = sets.structure.values();
                    mailboxes.extend(names.map(|name| (user.as_str(), name.as_str())));
                }
            }
        }
        mailboxes
    }
}

/// Returns the framed request that a call submits. These models make no other calls.
pub(super) const fn request(call: &Call) -> Option<&FramedRequest> {
    match call {
        Call::Submit(Request::Framed(request)) => Some(request),
        _ => None,
    }
}

pub(crate) fn id_text(id: MessageId) -> String {
    format!("{}{}@{}", text::name(id.member), id.seq, id.incarnation)
}

impl Replicas {
    fn settings(&self, node: usize) -> &Arc<Settings> {
        &self.handshake.settings[node]
    }

    fn replica(&self, node: usize, store: Store, incarnation: u64) -> Replica {
        let defect = (self.design == Design::FifoDelivery).then_some(Defect::FifoDelivery);
        Replica::new(Arc::clone(self.settings(node)), store, incarnation).with_defect(defect)
    }

    fn step_replica(&self, replica: &mut Replica, event: Event<Self>, effects: &mut Effects) {
        let node = replica.settings().me;
        let mut write = |commit: Commit, submitted| {
            let wire = Wire(commit.update.to_bytes());
            effects.push(Effect::Write(Write::Update {
                node,
                wire,
                submitted,
            }));
            effects.extend((commit.needs_sync || self.syncs_heads).then_some(Effect::Sync));
        };
        let send = |to, update: Update| Effect::Send {
            to,
            message: Packet::Update(Wire(update.to_bytes())),
        };
        let last = match event {
            Event::Call { token, call } => {
                let commit = request(&call).and_then(|it| replica.submit(it).ok());
                let reply = commit.is_some();
                if let Some((_, commit)) = commit {
                    let origin = (node, replica.incarnation());
                    let mut heads = replica.store().heads().iter().copied();
                    write(
                        commit,
                        heads.find(|it| (it.member, it.incarnation) == origin),
                    );
                }
                Some(Effect::Reply { token, reply })
            }
            Event::Deliver {
                from,
                message: Packet::Update(wire),
            } => {
                // A node answers an invalid update with a refusal, which changes nothing.
                let received = Update::from_bytes(&wire.0).and_then(|it| replica.receive(it));
                let (commit, answer) = received.unwrap_or_default();
                commit.into_iter().for_each(|it| write(it, None));
                answer.map(|answer| send(from, answer))
            }
            Event::Tick(Tick::Offer(peer)) => Some(send(peer.index(), replica.offer(peer))),
            _ => None,
        };
        effects.extend(last);
    }

    /// Handles an event at a node of the handshake design. Returns `false` after a fatal error.
    fn step_handshake(
        &self,
        member: &mut incarnations::Running,
        event: Event<Self>,
        effects: &mut Effects,
    ) -> bool {
        let event = match event {
            Event::Call { token, call } => Event::Call { token, call },
            Event::Deliver {
                from,
                message: Packet::Handshake(message),
            } => Event::Deliver { from, message },
            Event::Tick(Tick::Handshake(tick)) => Event::Tick(tick),
            _ => return true,
        };
        let mut inner = Vec::new();
        let result = self.handshake.try_step(member, event, &mut inner);
        effects.extend(inner.into_iter().map(lift));
        result.is_ok()
    }

    fn update_text(&self, wire: &Wire) -> String {
        let update = match Update::from_bytes(&wire.0) {
            Ok(update) => update,
            Err(error) => return error.to_string(),
        };
        let kind = if update.is_request() {
            "request"
        } else {
            "reply"
        };
        let messages = update.messages().iter();
        let messages = messages.flat_map(|it| self.settings(0).message_of(it));
        let ids = messages.map(|it| format!("{}{}", text::name(it.sender), it.seq()));
        let snapshot = update.has_snapshot().then(|| "snapshot".to_owned());
        joined(
            [kind.to_owned()].into_iter().chain(ids).chain(snapshot),
            " ",
        )
    }

    fn replay(&self, disk: &mut Disk, effects: &[Effect<Self>]) {
        for write in writes(effects) {
            self.apply(disk, write);
        }
    }
}

fn lift(effect: Effect<Lives>) -> Effect<Replicas> {
    match effect {
        Effect::Write(write) => Effect::Write(Write::Handshake(write)),
        Effect::Sync => Effect::Sync,
        Effect::Send { to, message } => Effect::Send {
            to,
            message: Packet::Handshake(message),
        },
        Effect::Broadcast(message) => Effect::Broadcast(Packet::Handshake(message)),
        Effect::Reply { token, reply } => Effect::Reply { token, reply },
    }
}

impl Protocol for Replicas {
    type Machine = Running;
    type Disk = Disk;
    type Write = Write;
    type Message = Packet;
    type Call = Call;
    type Reply = bool;
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, node: usize) -> Disk {
        match self.design {
            Design::Handshake => Disk::Handshake(self.handshake.blank(node).into()),
            _ => Disk::Replica(Store::new(self.settings(node)).into()),
        }
    }

    fn start(&self, node: usize, life: u8, disk: &Disk, effects: &mut Effects) -> Running {
        let core = match disk {
            Disk::Replica(store) => {
                let settings = self.settings(node);
                let checkpoint = store.to_bytes(settings).into();
                let store = Store::from_bytes(settings, &checkpoint);
                let store = store.expect("a store reads its own checkpoint");
                let incarnation = match self.design {
                    Design::ReusedIncarnation => 1,
                    _ => 1 + u64::from(life) * self.handshake.starts,
                };
                Core::Replica(self.replica(node, store, incarnation).into())
            }
            Disk::Handshake(kept) => {
                let mut inner = Vec::new();
                let member = self.handshake.start(node, life, kept, &mut inner);
                effects.extend(inner.into_iter().map(lift));
                Core::Handshake(member.into())
            }
        };
        let mut disk = disk.clone();
        self.replay(&mut disk, effects);
        Running {
            core,
            disk,
            has_failed: false,
        }
    }

    fn disk<'a>(&self, running: &'a Running) -> &'a Disk {
        &running.disk
    }

    fn apply(&self, disk: &mut Disk, write: &Write) {
        match (disk, write) {
            (Disk::Replica(store), Write::Update { node, wire, .. }) => {
                let update = Update::from_bytes(&wire.0);
                let applied = update.and_then(|update| {
                    if self.design != Design::FifoDelivery {
                        return store.apply(self.settings(node.index()), &update).map(drop);
                    }
                    // The journal must be replayed with the defect too, which only a replica has.
                    let mut replica = self.replica(node.index(), Store::clone(store), 1);
                    replica.apply(update)?;
                    **store = replica.store().clone();
                    Ok(())
                });
                applied.expect("a store accepts its own journal");
            }
            (Disk::Handshake(kept), Write::Handshake(write)) => self.handshake.apply(kept, write),
            _ => unreachable!("all nodes of a cluster have one design"),
        }
    }

    fn step(&self, running: &mut Running, event: Event<Self>, effects: &mut Effects) {
        match &mut running.core {
            Core::Replica(replica) => self.step_replica(replica, event, effects),
            Core::Handshake(member) => {
                running.has_failed = !self.step_handshake(member, event, effects)
            }
        }
        self.replay(&mut running.disk, effects);
        if let (Core::Replica(replica), Disk::Replica(store)) = (&running.core, &running.disk) {
            assert_eq!(replica.store(), &**store, "the journal rebuilds the store");
        }
    }

    fn has_failed(&self, running: &Running) -> bool {
        running.has_failed
    }

    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        calls::repeated(call, round)
    }

    fn ticks(&self, running: &Running) -> Vec<Tick> {
        let mut ticks = vec![Tick::Retry];
        match &running.core {
            Core::Replica(replica) => {
                let Settings { group, me, .. } = replica.settings();
                let peers = group.peers(*me).filter(|_| me.index() < self.dialers);
                ticks.extend(peers.map(Tick::Offer));
            }
            Core::Handshake(member) if member.node().index() < self.dialers => {
                let inner = self.handshake.ticks(member);
                ticks.extend(inner.into_iter().map(Tick::Handshake));
            }
            Core::Handshake(_) => {}
        }
        ticks
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        if let Cause::DataLoss = seen.cause {
            // Each client has the number of its node.
            (history.acknowledged).retain(|token| crate::cluster::call_of(*token).0 != seen.node);
            history.refused &= !(1 << seen.node);
        }
        // Only a fatal error stops a node in a step without a crash.
        let is_fatal = matches!(seen.cause, Cause::Event(Event::Deliver { .. }))
            && seen.after.is_none()
            && !seen.crashed;
        history.refused |= u8::from(is_fatal) << seen.node;
        history.has_taken_over |= writes(seen.effects)
            .any(|write| matches!(write, Write::Handshake(incarnations::Write::Disk(_))));
        let (Cause::Event(Event::Call { token, .. }), Some(before)) = (seen.cause, seen.before)
        else {
            return;
        };
        for effect in seen.effects {
            match (effect, &before.disk) {
                (Effect::Reply { reply: true, .. }, _) => history.acknowledged.push(*token),
                (
                    Effect::Write(Write::Update {
                        submitted: Some(id),
                        ..
                    }),
                    Disk::Replica(store),
                ) => {
                    let past = history.messages.iter().filter(|it| store.contains(it.id));
                    history.messages.push(Submitted {
                        call: *token,
                        id: *id,
                        past: past.map(|it| it.call).collect(),
                    });
                }
                _ => {}
            }
        }
        history.acknowledged.sort_unstable();
        history.messages.sort_unstable();
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn write_name(&self, _: &Write) -> &'static str {
        "crash_write"
    }

    fn call_name(&self, _: &Call) -> &'static str {
        "submit"
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Retry => "retry",
            _ => "contact",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec!["crash_write"]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["contact", "retry"]
    }

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        vec![
            ("dialers", self.dialers.into()),
            ("starts_per_restart", self.handshake.starts.into()),
            ("syncs_heads", self.syncs_heads.into()),
        ]
    }

    fn call_text(&self, call: &Call) -> String {
        text::call(call)
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Offer(peer) => format!("offer to {}", text::name(*peer)),
            Tick::Retry => "fail to connect".to_owned(),
            Tick::Handshake(tick) => self.handshake.tick_text(tick),
        }
    }

    fn message_text(&self, packet: &Packet) -> String {
        match packet {
            Packet::Update(wire) => self.update_text(wire),
            Packet::Handshake(packet) => self.handshake.message_text(packet),
        }
    }

    fn readable_disk(&self, disk: &Disk) -> Value {
        let mailboxes = disk
            .mailboxes()
            .into_iter()
            .map(|(user, name)| format!("{user}/{name}"));
        let mut parts = vec![
            ("clock".to_owned(), list(disk.clock().entries())),
            ("mailboxes".to_owned(), list(mailboxes)),
        ];
        let mut add = |name: &str, value| parts.push((name.to_owned(), value));
        match disk {
            Disk::Replica(store) => {
                add("heads", list(store.heads().iter().copied().map(id_text)));
                add("waiting", list(store.waiting().map(id_text)));
                for peer in self.settings(0).group.nodes() {
                    let heads = store.heads_of(peer).iter().copied().map(id_text);
                    add(&format!("heads of {}", text::name(peer)), list(heads));
                }
            }
            Disk::Handshake(kept) => {
                add("incarnation", json!(kept.incarnations.own.last()));
                add("met", list(&kept.incarnations.met));
                add("acked", list(kept.image.record.cursors.entries()));
                add("waiting", kept.image.receive_log.len().into());
            }
        }
        parts
            .into_iter()
            .filter(|(_, value)| value != "[]")
            .collect()
    }

    fn displayed_message(&self, packet: &Packet) -> String {
        match packet {
            Packet::Handshake(packet) => self.handshake.displayed_message(packet),
            Packet::Update(wire) => self.update_text(wire),
        }
    }

    fn displayed_write(&self, write: &Write) -> String {
        match write {
            Write::Update {
                submitted: Some(id),
                ..
            } => format!("journal the submitted {}", id_text(*id)),
            Write::Update { wire, .. } => {
                format!("journal the received {}", self.update_text(wire))
            }
            Write::Handshake(write) => self.handshake.displayed_write(write),
        }
    }

    fn displayed_disk(&self, disk: &Disk) -> Value {
        let mut value = crate::readable::without(self.readable_disk(disk), &["mailboxes"]);
        value["mailboxes"] = disk.elements().into();
        value
    }

    fn displayed_history(&self, history: &History) -> Value {
        let submitted = history.messages.iter().map(|it| id_text(it.id));
        let failed = (0..8).filter(|node| history.refused >> node & 1 == 1);
        let failed = failed.map(|node| text::name(Node(node)).to_string());
        crate::readable::parts([
            ("submitted", submitted.collect()),
            ("acknowledged calls", history.acknowledged.len().into()),
            ("stopped by a fatal error", failed.collect()),
        ])
    }

    fn view(&self, disk: &Disk, _: Option<&Running>) -> Option<String> {
        Some(disk.elements())
    }

    fn readable_memory(&self, running: &Running) -> Value {
        match &running.core {
            Core::Replica(replica) => json!({"incarnation": replica.incarnation()}),
            Core::Handshake(member) => json!({"welcomed by all": member.has_met_all()}),
        }
    }
}

/// Formats a list as one string, so that a diff shows the whole list.
fn list(items: impl IntoIterator<Item: ToString>) -> Value {
    format!("[{}]", joined(items, " ")).into()
}
