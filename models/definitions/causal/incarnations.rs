//! A model of the incarnation handshake of earlier releases (spec 6.8), within the assumptions that make it safe.
//! [`super::node`] shows that it fails without them.

use std::sync::Arc;

use concord_systems::causal::incarnation::{
    Greeting, Incarnations, Member, Save, TakeOverError, Welcome,
};
use concord_systems::causal::{self, Disk, Input, Node, Output, Profile, Settings, State};
use concord_systems::machine::Machine as _;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::calls::framed::create;
use super::{Call, Wire, calls, display, group, text};
use crate::assumptions::{no_backup, no_cut_link, no_death};
use crate::check::{Assumption, Check};
use crate::checker::{Checkable, Fairness, Stated, claims};
use crate::cluster::{
    self, Cause, ClientProgram, ClusterBounds, Effect, Event, Faults, Protocol, Seen, Timers,
    call_of, changing,
};
use crate::predicates::{call_with, fairness_if};
use crate::readable;
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::violation::{always, braced, holds, joined, leads_to};

/// Returns the model `causal/incarnations`.
pub fn model() -> Precompiled<impl Checkable> {
    Precompiled::new("causal/incarnations", check, variants())
}

pub(super) type Cluster = cluster::Cluster<Lives>;
type GlobalState = cluster::State<Lives>;
type Claim = crate::checker::Claim<Cluster>;
type Effects = Vec<Effect<Lives>>;

/// The handshake as a cluster protocol: each new incarnation of a node greets its peers.
#[derive(Clone, Debug)]
pub(super) struct Lives {
    pub(super) settings: Vec<Arc<Settings>>,
    /// The number of consecutive process starts that one restart action represents.
    pub(super) starts: u64,
    /// Whether nodes greet each other. Otherwise each treats its peers as nodes of an older release.
    greets: bool,
    /// Whether the nodes know each other's incarnations in the initial state.
    acquainted: bool,
    fair: bool,
}

/// A node's durable state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Kept {
    pub(super) image: Disk,
    pub(super) incarnations: Incarnations,
}

/// A running node and its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Running {
    member: Member,
    kept: Kept,
}

/// An atomic write to a node's disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Write {
    /// A write of the causal core to its logs or state record.
    Step(causal::Write),
    /// Replaces the node's state by the state that it recovered from its peers.
    Disk(Box<Disk>),
    Incarnations(Incarnations),
}

/// A message between two nodes. It names incarnations because a connection ends when either node restarts, and later
/// packets on it are ignored. Nodes that do not greet use 0 for both incarnations.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Packet {
    Greeting(Wire),
    /// The reply to a greeting that incarnation `to` sent.
    Welcome {
        to: u64,
        wire: Wire,
    },
    /// A transfer of the sender's messages up to sequence number `upto`.
    Transfer {
        from: u64,
        to: u64,
        upto: u64,
        wire: Wire,
    },
    /// The confirmation of a transfer.
    Stored {
        to: u64,
        upto: u64,
    },
    /// The rejection of a transfer whose connection has ended.
    Closed {
        to: u64,
    },
}

/// A step that a node takes without input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tick {
    Greet(Node),
    Flush(Node),
}

/// The history variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// The acknowledged calls, except those whose node has since lost its data directory.
    acknowledged: Vec<u32>,
    /// Whether a node replaced its state by the state of its peers.
    took_over: bool,
    /// Whether a node resubmitted its own messages after it adopted the state of its peers.
    resubmitted: bool,
}

/// Returns the check of `causal/incarnations`. Node `a` submits before and after it loses its data directory, or the
/// part written since its last start. In the full budget, a third member may miss messages that only the lost directory
/// had. There, all nodes have met initially, because a peer that never met an incarnation cannot detect its loss.
pub(super) fn check(budget: Budget) -> Check<Cluster> {
    let (replicas, crashes) = match budget {
        Budget::Quick => (2, 2),
        Budget::Full => (3, 1),
    };
    let bounds = bounds(
        replicas,
        &[&[create("A", "1"), create("B", "2")]],
        crashes,
        1,
    );
    let lives = Lives {
        acquainted: budget == Budget::Full,
        ..Lives::new(group(Profile::Framed, replicas, 0).settings)
    };
    let cluster = Cluster::new(lives, bounds, |cluster| claims(properties(cluster)));
    let one_loss = Assumption::always(
        "only one data directory is lost",
        |cluster: &Cluster, state| cluster.spent(state).data_losses <= 1,
    );
    let mut check = Check::precompiled(cluster)
        .documented(properties)
        .all_assume(one_loss.broken_by(&["data_losses"]))
        .all_assume(no_backup());
    if budget == Budget::Full {
        check = check.restriction("all nodes have met initially");
    }
    check
}

/// Returns the bounds of a running group, in which the first nodes have one client each.
pub(super) fn bounds<P: Protocol>(
    replicas: usize,
    programs: &[&[P::Call]],
    crashes: u8,
    data_losses: u8,
) -> ClusterBounds<P> {
    let programs: Vec<_> = programs.iter().copied().enumerate().collect();
    ClusterBounds {
        replicas,
        started: true,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&programs),
        faults: Faults {
            crashes,
            data_losses,
            ..Faults::default()
        },
        ..ClusterBounds::default()
    }
}

const FAIR: Fairness = Fairness {
    weak: &["start"],
    strong: &["greet", "flush", "deliver"],
};

fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    vec![
        always!("convergence", convergence)
            .stated(
                "With the handshake of earlier releases, nodes that have greeted all peers and \
                 have equal clocks have equal sets. Assumes that only one data directory is lost, \
                 that it is replaced by an empty one or a copy from before a start, and that the \
                 members of a group of more than two have all met.",
            )
            .witness("took_over"),
        leads_to!(
            "acknowledged_reaches_all",
            Cluster::clients_done,
            acknowledged_is_everywhere,
            fairness,
        )
        .stated(
            "Every acknowledged message eventually reaches all nodes, unless its sender's data \
             directory was lost. Has the assumptions of `convergence`, and assumes that no member \
             fails permanently and that no link stays cut.",
        )
        .assumes(no_death())
        .assumes(no_cut_link())
        .witness("resubmitted"),
        Claim::sometimes("took_over", |_, state| state.ghost().took_over)
            .stated("A node detects that it lost messages, and adopts its peer's state."),
        Claim::sometimes("resubmitted", |_, state| state.ghost().resubmitted).stated(
            "A node resubmits the messages that it acknowledged before it detected its data loss.",
        ),
    ]
}

pub(super) fn variants() -> Vec<VariantOf<Cluster>> {
    vec![
        VariantOf::mutant(
            "known_by_name",
            &["convergence", "acknowledged_reaches_all"],
            "Nodes are identified by name without an incarnation, so a peer treats new messages \
             from a node that lost its data directory as duplicates.",
            |cluster: &mut Cluster| cluster.protocol.greets = false,
        ),
        VariantOf::mutant(
            "unfair",
            &["acknowledged_reaches_all"],
            "The correct code without fairness: a node may never greet its peer.",
            |cluster: &mut Cluster| cluster.protocol.fair = false,
        ),
    ]
}

fn convergence(_: &Cluster, state: &GlobalState) -> bool {
    let machines = state.machines().map(|(_, machine)| machine);
    let welcomed = machines.filter(|machine| machine.has_met_all());
    let welcomed: Vec<&Member> = welcomed.map(|machine| &machine.member).collect();
    welcomed.windows(2).all(|two| {
        let [one, other] = [two[0], two[1]].map(|member| member.state().record());
        let node = |at: usize| two[at].state().settings().me.index();
        holds!(
            one.clock != other.clock || one.payload == other.payload,
            "{}",
            display::divergence([(node(0), one), (node(1), other)])
        )
    })
}

fn acknowledged_is_everywhere(cluster: &Cluster, state: &GlobalState) -> bool {
    all_run(cluster, state)
        && state.machines().all(|(_, machine)| {
            let record = machine.member.state().record();
            state.ghost().acknowledged.iter().all(|token| {
                let call = call_with(cluster, *token);
                let is_visible = text::mailbox_of(call).is_some_and(|(user, name)| {
                    let sets = record.payload.user(user);
                    sets.is_some_and(|sets| sets.is_visible(name))
                });
                holds!(
                    is_visible,
                    "`{}` was acknowledged, but {} has {}",
                    text::call(call),
                    text::name(machine.node()),
                    display::sets(record)
                )
            })
        })
}

/// Returns whether every node that has not died permanently is running.
pub(super) fn all_run<P: Protocol>(
    cluster: &cluster::Cluster<P>,
    state: &cluster::State<P>,
) -> bool {
    let is_stopped =
        |node: &usize| state.machine(*node).is_none() && !cluster.is_dead(state, *node);
    let stopped = (0..state.hosts.len()).filter(is_stopped);
    holds!(
        cluster.all_running(state),
        "the stopped nodes {} have not restarted",
        braced(stopped.clone().map(|node| cluster::letter(node as u8)))
    )
}

/// Returns the unique incarnation id of a node after `life` restarts.
fn incarnation(node: usize, life: u8) -> u64 {
    16 * (node as u64 + 1) + u64::from(life)
}

/// Returns a member's current incarnation.
fn present(member: &Member) -> u64 {
    let own = &member.incarnations().own;
    *own.last().expect("a running node has begun a life")
}

impl Running {
    pub(super) fn node(&self) -> Node {
        self.member.state().settings().me
    }

    /// Returns whether every peer has welcomed this incarnation.
    pub(super) fn has_met_all(&self) -> bool {
        let settings = self.member.state().settings();
        let mut peers = settings.group.peers(settings.me);
        !self.member.is_behind() && peers.all(|peer| !self.member.must_greet(peer))
    }
}

impl Lives {
    pub(super) const fn new(settings: Vec<Arc<Settings>>) -> Self {
        Self {
            settings,
            starts: 1,
            greets: true,
            acquainted: false,
            fair: true,
        }
    }

    /// Handles an event at a node. Returns an error if a real node would stop.
    pub(super) fn try_step(
        &self,
        running: &mut Running,
        event: Event<Self>,
        effects: &mut Effects,
    ) -> Result<(), TakeOverError> {
        match event {
            Event::Call { token, call } => {
                let input = match call {
                    Call::Submit(request) => Input::Submit(request),
                    Call::Stranger(wire) => Input::Receive { wire: wire.0 },
                };
                let answer = self.drive(running, input, effects);
                let reply = matches!(answer, Output::Submitted(Ok(_)));
                effects.push(Effect::Reply { token, reply });
            }
            Event::Deliver { from, message } => self.deliver(running, from, message, effects)?,
            Event::Tick(Tick::Greet(peer)) => {
                let greeting = running.member.greeting(peer).to_bytes();
                let message = Packet::Greeting(Wire(greeting));
                let to = peer.index();
                effects.push(Effect::Send { to, message });
            }
            Event::Tick(Tick::Flush(peer)) => {
                let answer = self.drive(running, Input::Flush { peer }, effects);
                let Output::Flushed(Ok(flushed)) = answer else {
                    return Ok(());
                };
                let (from, to) = match self.greets {
                    true => {
                        let met = &running.member.incarnations().met;
                        (present(&running.member), met[peer.index()])
                    }
                    false => (0, 0),
                };
                if let Some(wire) = flushed.wire.into_iter().next() {
                    let message = Packet::Transfer {
                        from,
                        to,
                        upto: flushed.upto,
                        wire: Wire(wire),
                    };
                    let to = peer.index();
                    effects.push(Effect::Send { to, message });
                }
            }
            Event::Close => {
                self.drive(running, Input::Shutdown, effects);
            }
            Event::Answered { .. } | Event::Published { .. } => {
                unreachable!("nothing is asked or published")
            }
        }
        Ok(())
    }

    /// Steps the core, turns its writes into effects, and returns its answer.
    fn drive(&self, running: &mut Running, input: Input, effects: &mut Effects) -> Output {
        let mut outputs = Vec::new();
        running.member.step(input, &mut outputs);
        let answer = outputs.pop().expect("a node answers every input, and last");
        self.carry_out(running, outputs, effects);
        answer
    }

    fn carry_out(&self, running: &mut Running, outputs: Vec<Output>, effects: &mut Effects) {
        for output in outputs {
            match output {
                Output::Write(write) => self.write(running, Write::Step(write), effects),
                _ => effects.push(Effect::Sync),
            }
        }
    }

    fn write(&self, running: &mut Running, write: Write, effects: &mut Effects) {
        self.apply(&mut running.kept, &write);
        effects.push(Effect::Write(write));
    }

    fn save(&self, running: &mut Running, saves: Vec<Save>, effects: &mut Effects) {
        for save in saves {
            let write = match save {
                Save::Disk(_) => Write::Disk(Box::new(running.member.state().disk().clone())),
                Save::Incarnations => Write::Incarnations(running.member.incarnations().clone()),
            };
            self.write(running, write, effects);
            effects.push(Effect::Sync);
        }
    }

    fn deliver(
        &self,
        running: &mut Running,
        from: usize,
        packet: Packet,
        effects: &mut Effects,
    ) -> Result<(), TakeOverError> {
        let peer = Node(from as u16);
        let present = present(&running.member);
        let is_open = |to: u64| to == 0 || to == present;
        match packet {
            Packet::Greeting(Wire(wire)) => {
                let greeting = Greeting::from_bytes(&wire).expect("a member wrote it");
                let (welcome, saves) = running.member.greeted(&greeting)?;
                self.save(running, saves, effects);
                let to = *greeting.incarnations.last().expect("it began");
                let wire = Wire(welcome.to_bytes());
                let message = Packet::Welcome { to, wire };
                effects.push(Effect::Send { to: from, message });
            }
            Packet::Welcome { to, wire } if is_open(to) => {
                let welcome = Welcome::from_bytes(&wire.0).expect("a member wrote it");
                let saves = running.member.welcomed(peer, Some(&welcome))?;
                self.save(running, saves, effects);
            }
            Packet::Transfer {
                from: speaker,
                to,
                upto,
                wire,
            } => {
                let member = &running.member;
                let is_heard = speaker == 0 || member.is_speaking(peer, speaker);
                if !is_open(to) || !is_heard {
                    let message = Packet::Closed { to: speaker };
                    effects.push(Effect::Send { to: from, message });
                    return Ok(());
                }
                let answer = self.drive(running, Input::Receive { wire: wire.0 }, effects);
                if let Output::Received(Ok(_)) = answer {
                    let message = Packet::Stored { to: speaker, upto };
                    effects.push(Effect::Send { to: from, message });
                }
                self.drive(running, Input::Apply { limit: None }, effects);
            }
            Packet::Stored { to, upto } if is_open(to) => {
                self.drive(running, Input::Ack { peer, seq: upto }, effects);
            }
            Packet::Closed { to } if is_open(to) => running.member.disconnected(peer),
            Packet::Welcome { .. } | Packet::Stored { .. } | Packet::Closed { .. } => {}
        }
        Ok(())
    }
}

impl Protocol for Lives {
    type Machine = Running;
    type Disk = Kept;
    type Write = Write;
    type Message = Packet;
    type Call = Call;
    type Reply = bool;
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, node: usize) -> Kept {
        let settings = &self.settings[node];
        Kept {
            image: Disk::new(settings),
            incarnations: Incarnations::new(settings.group.size()),
        }
    }

    fn start(&self, node: usize, life: u8, kept: &Kept, effects: &mut Effects) -> Running {
        let settings = Arc::clone(&self.settings[node]);
        let mut outputs = Vec::new();
        let recovered = State::recover(settings, kept.image.clone(), &mut outputs);
        let (state, _) = recovered.expect("a node reads what it wrote");
        let incarnation = incarnation(node, life);
        let mut incarnations = kept.incarnations.clone();
        for earlier in (1..self.starts).filter(|_| life > 0) {
            let member = Member::new(state.clone(), incarnations, incarnation + 1000 * earlier);
            incarnations = member.incarnations().clone();
        }
        let mut running = Running {
            member: Member::new(state, incarnations, incarnation),
            kept: kept.clone(),
        };
        self.carry_out(&mut running, outputs, effects);
        self.save(&mut running, vec![Save::Incarnations], effects);
        let peers: Vec<Node> = self.settings[node].group.peers(Node(node as u16)).collect();
        if self.acquainted && life == 0 {
            for &peer in &peers {
                let greeting = Greeting {
                    node: self.settings[node].group.name(peer).to_string(),
                    incarnations: vec![self::incarnation(peer.index(), 0)],
                    ..Greeting::default()
                };
                let (_, saves) = running
                    .member
                    .greeted(&greeting)
                    .expect("it is of the group");
                self.save(&mut running, saves, effects);
            }
        }
        if !self.greets {
            for peer in peers {
                let welcomed = running.member.welcomed(peer, None);
                welcomed.expect("it does not know that it lost anything");
            }
        }
        self.drive(&mut running, Input::Apply { limit: None }, effects);
        running
    }

    fn disk<'a>(&self, running: &'a Running) -> &'a Kept {
        &running.kept
    }

    fn has_backups(&self) -> bool {
        true
    }

    fn apply(&self, kept: &mut Kept, write: &Write) {
        match write {
            Write::Step(write) => kept.image.apply(write, &self.settings[0]),
            Write::Disk(disk) => kept.image = Disk::clone(disk),
            Write::Incarnations(incarnations) => kept.incarnations = incarnations.clone(),
        }
    }

    fn step(&self, running: &mut Running, event: Event<Self>, effects: &mut Effects) {
        let stepped = self.try_step(running, event, effects);
        stepped.expect("the handshake succeeds under the assumptions of this model");
    }

    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        calls::repeated(call, round)
    }

    fn ticks(&self, running: &Running) -> Vec<Tick> {
        let member = &running.member;
        let state = member.state();
        let settings = state.settings();
        let own = state.record().clock.get(settings.me);
        let peers = settings.group.peers(settings.me);
        let ticks = peers.filter_map(|peer| {
            if member.must_greet(peer) {
                Some(Tick::Greet(peer))
            } else {
                let is_unsent = state.record().cursors.get(peer) < own;
                (is_unsent && !member.is_behind()).then_some(Tick::Flush(peer))
            }
        });
        ticks.collect()
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        if let Cause::DataLoss = seen.cause {
            // Each client has the number of its node.
            history
                .acknowledged
                .retain(|token| call_of(*token).0 != seen.node);
        }
        for effect in seen.effects {
            match effect {
                Effect::Reply { token, reply: true } => history.acknowledged.push(*token),
                Effect::Write(Write::Disk(disk)) => {
                    history.took_over = true;
                    history.resubmitted |= !disk.send_log.is_empty();
                }
                _ => {}
            }
        }
        history.acknowledged.sort_unstable();
    }

    fn write_name(&self, write: &Write) -> &'static str {
        match write {
            Write::Step(_) => "crash_step",
            Write::Disk(_) => "crash_take_over",
            Write::Incarnations(_) => "crash_incarnations",
        }
    }

    fn call_name(&self, _: &Call) -> &'static str {
        "submit"
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Greet(_) => "greet",
            Tick::Flush(_) => "flush",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec!["crash_step", "crash_take_over", "crash_incarnations"]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["greet", "flush"]
    }

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }

    fn call_text(&self, call: &Call) -> String {
        text::call(call)
    }

    fn message_text(&self, packet: &Packet) -> String {
        match packet {
            Packet::Greeting(Wire(wire)) => match Greeting::from_bytes(wire) {
                Ok(greeting) => text::greeting(&greeting),
                Err(error) => error.to_string(),
            },
            Packet::Welcome { wire, .. } => match Welcome::from_bytes(&wire.0) {
                Ok(welcome) => text::welcome(&welcome),
                Err(error) => error.to_string(),
            },
            Packet::Transfer { wire, .. } => text::transfer(&self.settings[0], &wire.0),
            Packet::Stored { upto, .. } => format!("stored to {upto}"),
            Packet::Closed { .. } => "closed".to_owned(),
        }
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Greet(peer) => format!("greet {}", text::name(*peer)),
            Tick::Flush(peer) => format!("flush for {}", text::name(*peer)),
        }
    }

    fn logged(&self, kept: &Kept) -> Option<Value> {
        Some(causal::trace::held(&self.settings[0], &kept.image))
    }

    fn displayed_disk(&self, kept: &Kept) -> Value {
        let mut disk = display::disk(&self.settings[0], &kept.image);
        disk["incarnations"] = with_whole_lists(changing(&kept.incarnations));
        disk
    }

    fn displayed_write(&self, write: &Write) -> String {
        match write {
            Write::Step(write) => display::write(&self.settings[0], write),
            Write::Disk(disk) => format!("replace the state by {}", display::sets(&disk.record)),
            Write::Incarnations(_) => "save the incarnations".to_owned(),
        }
    }

    fn displayed_memory(&self, running: &Running) -> Value {
        with_whole_lists(self.readable_memory(running))
    }

    fn displayed_message(&self, packet: &Packet) -> String {
        let text = self.message_text(packet);
        let Packet::Greeting(Wire(wire)) = packet else {
            return text;
        };
        let all = Greeting::from_bytes(wire).unwrap_or_default().incarnations;
        let [first, _, _, .., last] = all[..] else {
            return text;
        };
        let abbreviated = format!("{first} … {last} ({} incarnations)", all.len());
        text.replace(&joined(&all, " "), &abbreviated)
    }

    fn displayed_history(&self, history: &History) -> Value {
        readable::parts([("acknowledged calls", history.acknowledged.len().into())])
    }

    fn view(&self, kept: &Kept, _: Option<&Running>) -> Option<String> {
        Some(display::sets(&kept.image.record))
    }

    fn readable_memory(&self, running: &Running) -> Value {
        let member = changing(&running.member);
        readable::without(member, &["state", "incarnations"])
    }
}

/// Converts each list field to a string, so that a diff shows the whole list.
fn with_whole_lists(mut value: Value) -> Value {
    let fields = value
        .as_object_mut()
        .into_iter()
        .flat_map(|it| it.values_mut());
    for list in fields.filter(|field| field.is_array()) {
        *list = readable::compact(list).into();
    }
    value
}
