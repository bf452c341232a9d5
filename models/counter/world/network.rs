//! The connections between nodes, and the oracles for their messages and replies.

use std::sync::Arc;

use concord_counter::process::{Incoming, Store as _};
use concord_counter::transfer::{Incarnation, Message, RangeDigest, Reply, Sweep};
use concord_model_harness::rounds::Rounds;
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::view;
use concord_model_harness::world::Witnessed;
use concord_search::model::MarkKind;

use super::action::{Action, LinkStep, Outage, Route};
use super::deployment::{Deployment, DriverBug, ENTRY_BYTES, Feature, NAMES};
use super::events::Flight;
use super::node::Node;
use super::posts::SHARED;
use super::properties::{Outcome, ensure};
use super::reference::Versions;
use super::sessions::{Writers, report};
use super::{Cluster, message_text, reply_text};

/// The number of rounds after which senders must be silent. It is far above the length of any pass.
const MAX_ROUNDS: usize = 2_000;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Lane {
    pub(super) route: Route,
    /// Whether the link carries nothing until it heals. Its connection may still be open.
    pub(super) is_cut: bool,
    /// The number of its connections so far.
    connections: u64,
    /// Whether the sender has changed since it last had nothing to send.
    is_awake: bool,
    pub(super) connection: Option<Shared<Connection>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Connection {
    number: u64,
    outage: Outage,
    receiver: Incarnation,
    sender: Sender,
    has_receiver: bool,
    /// Whether no reply arrives any more. Each end notices that in a step of its own.
    pub(super) is_broken: bool,
    pub(super) traffic: Traffic,
    /// The message whose reply the sender awaits, and the sender's state, against which its delivery is checked.
    in_flight: Option<(Arc<Message>, Arc<Snapshot>)>,
    /// The sweep that publishes the commits from before the connection.
    sweep: Sweep,
    /// The sender's entries when the connection began.
    initial: Versions,
    /// The sender's state at a time when it had no further part of a split queue to send.
    earlier: Arc<Snapshot>,
    /// The sender's depths since it last sent one, as bits. The last part of a queue has the depth of the first.
    depths: u32,
    last_depth: Option<u8>,
    last_report: Option<Writers>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
enum Sender {
    #[default]
    Closed,
    /// It waits for its sweep, or for the end of an earlier connection.
    Standby,
    Active,
}

#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) enum Traffic {
    #[default]
    Idle,
    /// The slices of the message in flight that the receiver has not yet handled.
    Message(Shared<Incoming>),
    /// A reply that waits for a sync.
    Merged(Reply),
    Reply(Reply),
    Lost,
}

/// A sender's table, and the writers whose entries it may omit.
#[derive(PartialEq, Eq, Hash, Default)]
pub(super) struct Snapshot {
    table: Versions,
    sources: Writers,
    /// Whether the digests of the message may be those of an earlier table. The queue then has the changes since.
    has_old_digests: bool,
}

impl Connection {
    fn in_flight(&self) -> (Arc<Message>, Arc<Snapshot>) {
        self.in_flight.clone().expect("a message is in flight")
    }

    /// Tells the sender that this connection to `peer` has ended. Its core decides what the next one continues with.
    fn suspend(&self, node: &mut Node, peer: usize) {
        let receiver = self.receiver;
        node.kept.retain(|(other, _)| *other != receiver);
        if let Some((lost, sender)) = &self.in_flight {
            let bytes = match self.outage {
                Outage::Oversized => usize::MAX,
                Outage::Long | Outage::Short => lost.entry_count() * ENTRY_BYTES,
            };
            node.replica.keep_if_oversized(receiver, lost, bytes);
            if self.outage != Outage::Long
                && node.replica.clone().take_kept_message(receiver).is_some()
            {
                node.kept.push((receiver, Arc::clone(sender)));
            }
        }
        node.suspend_sending(peer, receiver, self.outage);
    }

    fn slices(&self, message: &Message, deployment: Deployment) -> Vec<Message> {
        // Every third connection has the slices of a real node, so that its messages stay whole.
        match self.number as usize % 3 {
            2 => message.clone().into_slices(),
            habit => message.clone().into_slices_of(deployment.scale << habit),
        }
    }
}

impl Snapshot {
    fn owed_to(&self, receiver: &Node) -> Versions {
        let mut owed = self.table.beyond(&receiver.published);
        owed.0
            .retain(|key, _| !self.sources.iter().any(|source| key.ends_with(&**source)));
        owed
    }

    fn differs(&self, range: &RangeDigest, other: &Versions) -> bool {
        // The root digest has no last key, and covers all entries.
        let is_inside = |(key, _): &(&str, _)| range.last.is_empty() || **key <= *range.last;
        let [ours, theirs] =
            [&self.table, other].map(|table| table.iter_from(&range.first).take_while(is_inside));
        !ours.eq(theirs)
    }
}

impl Lane {
    pub(super) fn new(route: Route) -> Self {
        Self {
            route,
            is_cut: false,
            connections: 0,
            is_awake: false,
            connection: None,
        }
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.connection
            .as_ref()
            .is_some_and(|connection| !connection.is_broken)
    }

    fn is_active_for(&self, receiver: Incarnation) -> bool {
        let connection = self.connection.as_ref();
        connection.is_some_and(|open| open.sender == Sender::Active && open.receiver == receiver)
    }

    pub(super) fn is_standing_by(&self) -> bool {
        let connection = self.connection.as_ref();
        connection.is_some_and(|open| open.sender == Sender::Standby)
    }

    fn is_stalled(&self) -> bool {
        self.is_cut && self.is_healthy()
    }

    /// Returns the step that moves the traffic on, if any.
    fn next_step(&self) -> Option<LinkStep> {
        let connection = self.connection.as_ref().filter(|_| !self.is_stalled())?;
        let has_sender = connection.sender != Sender::Closed;
        match connection.traffic {
            Traffic::Message(..) | Traffic::Merged(..) if connection.has_receiver => {
                Some(LinkStep::Deliver)
            }
            Traffic::Reply(_) if has_sender => Some(LinkStep::Send),
            Traffic::Idle if has_sender && self.is_awake => Some(LinkStep::Send),
            _ => None,
        }
    }

    /// Returns the message or the reply that can still arrive, if there is one.
    pub(super) fn in_flight(&self) -> Option<view::Message> {
        let Route { from, to, .. } = self.route;
        let connection = self.connection.as_ref()?;
        let (from, to, kind, items) = match &connection.traffic {
            Traffic::Message(_) if connection.has_receiver => {
                let (message, _) = connection.in_flight.as_ref()?;
                let kind = match **message {
                    Message::Merge { .. } => "merge",
                    Message::Compare(_) => "compare",
                };
                (from, to, kind, message.entry_count())
            }
            Traffic::Reply(_) if connection.sender != Sender::Closed => (to, from, "reply", 0),
            _ => return None,
        };
        Some(view::Message::new(from, to, kind, items))
    }

    /// Describes the traffic that can still arrive. A message has arrived once its first slice is handled.
    pub(super) fn flight(&self, deployment: Deployment) -> Option<Flight> {
        let view::Message { from, to, .. } = self.in_flight()?;
        let connection = self.connection.as_ref()?;
        let (message, _) = connection.in_flight.as_ref()?;
        let (label, has_entries) = match &connection.traffic {
            Traffic::Reply(reply) => (reply_text(reply), false),
            Traffic::Message(incoming)
                if incoming.next_slice() == connection.slices(message, deployment).first() =>
            {
                let is_merge = matches!(**message, Message::Merge { .. });
                (message_text(message), is_merge && message.entry_count() > 0)
            }
            _ => return None,
        };
        Some(Flight {
            from,
            to,
            label: label + self.route.suffix(),
            has_entries,
        })
    }

    fn close_at(&mut self, node: usize) {
        let Route { from, to, .. } = self.route;
        let Some(connection) = self
            .connection
            .as_mut()
            .filter(|_| node == from || node == to)
        else {
            return;
        };
        connection.is_broken = true;
        if node == from {
            connection.sender = Sender::Closed;
        } else {
            connection.has_receiver = false;
        }
        if connection.sender == Sender::Closed && !connection.has_receiver {
            self.connection = None;
        }
    }

    fn open(&mut self) -> &mut Connection {
        self.connection.as_mut().expect("the lane has a connection")
    }
}

impl Cluster {
    pub(super) fn link_actions(&self, actions: &mut Vec<Action>) {
        for link in self.lanes.chunks(2) {
            let Route { from, to, .. } = link[0].route;
            let mut may_connect = self.nodes[from].is_running
                && self.nodes[to].is_running
                && !link.iter().any(|lane| lane.is_cut || lane.is_healthy());
            for lane in link {
                let mut offer = |is_enabled: bool, step| {
                    actions.extend(is_enabled.then_some(Action::Link(lane.route, step)))
                };
                offer(lane.is_cut, LinkStep::Heal);
                let Some(connection) = &lane.connection else {
                    offer(may_connect, LinkStep::Connect);
                    may_connect = false;
                    continue;
                };
                if let Some(step) = lane.next_step() {
                    offer(true, step);
                    offer(!connection.is_broken, LinkStep::Drain);
                }
                if connection.is_broken {
                    offer(connection.sender != Sender::Closed, LinkStep::SenderTimeout);
                    offer(connection.has_receiver, LinkStep::ReceiverTimeout);
                } else {
                    offer(from == self.turn, LinkStep::Break(connection.outage));
                    offer(from == self.turn, LinkStep::Cut);
                    offer(from == self.turn && self.nodes.len() > 2, LinkStep::Lag);
                    offer(self.may_expire(lane.route), LinkStep::Expire);
                    let flaps = self.deployment.feature == Feature::Flapping;
                    offer(flaps, LinkStep::ResetSender);
                    offer(flaps, LinkStep::ResetReceiver);
                }
            }
        }
    }

    /// Returns whether the sender of a link is bypassed, and no stalled link keeps renewing a bypass at its receiver.
    pub(super) fn may_expire(&self, Route { from, to, .. }: Route) -> bool {
        let is_stalled = |lane: &Lane| lane.route.to == to && lane.is_stalled();
        let sender = self.nodes[from].incarnation;
        self.nodes[to].bypassed.contains(&sender) && !self.lanes.iter().any(is_stalled)
    }

    /// Breaks the connection of a lane and closes its end at `node`, if it has one there.
    pub(super) fn close_at(&mut self, index: usize, node: usize) {
        if self.flight(index).is_some_and(|flight| flight.to == node) {
            self.tell_end(MarkKind::Lost, index);
        }
        self.lanes[index].close_at(node);
    }

    /// Checks a node that has changed, and lets its senders look for a message.
    pub(super) fn note_change(&mut self, node: usize) -> Outcome {
        if !self.nodes[node].is_running {
            return Ok(());
        }
        for lane in &mut self.lanes {
            lane.is_awake |= lane.route.from == node;
        }
        self.check_actions(node)?;
        self.nodes[node].check_status()
    }

    pub(super) fn step_link(
        &mut self,
        index: usize,
        step: LinkStep,
        witnessed: &mut Witnessed,
    ) -> Outcome {
        use LinkStep::*;
        let route = self.lanes[index].route;
        // A link heals even if its sender is down.
        let is_sender_down = step == Heal && !self.nodes[route.from].is_running;
        let end = if is_sender_down { route.to } else { route.from };
        let node = step.actor(route).unwrap_or(end);
        match step {
            Drain => {
                self.note_work(node);
                return self.drain(index..index + 1, witnessed);
            }
            Break(_) | Cut | Stall | Lag | ResetSender | ResetReceiver => {
                self.tell(MarkKind::Fault, node);
            }
            _ => {}
        }
        self.working(node, |cluster| {
            cluster.take_link_step(index, step, witnessed)
        })
    }

    fn take_link_step(
        &mut self,
        index: usize,
        step: LinkStep,
        witnessed: &mut Witnessed,
    ) -> Outcome {
        let lane = &mut self.lanes[index];
        let Route { from, to, .. } = lane.route;
        match step {
            LinkStep::Connect => self.connect(index)?,
            LinkStep::Send => self.send(index)?,
            LinkStep::Deliver => self.deliver(index, witnessed)?,
            LinkStep::Drain => unreachable!("it consists of other steps"),
            LinkStep::Break(_) | LinkStep::Cut => {
                if let LinkStep::Break(outage) = step {
                    lane.open().outage = outage;
                }
                lane.open().is_broken = true;
                lane.is_cut = step == LinkStep::Cut;
                self.is_steady = false;
            }
            LinkStep::Heal => lane.is_cut = false,
            LinkStep::Lag | LinkStep::Stall => {
                lane.is_cut = step == LinkStep::Stall;
                self.is_steady = false;
                self.nodes[to].bypass(lane.open().number);
                self.note_change(to)?;
            }
            LinkStep::Expire => {
                self.nodes[to].elapse();
                self.note_change(to)?;
            }
            LinkStep::SenderTimeout | LinkStep::ResetSender => {
                self.is_steady = false;
                if lane.open().sender == Sender::Active {
                    lane.open().suspend(&mut self.nodes[from], to);
                }
                self.nodes[from].close_session(lane.open().number, to);
                self.close_at(index, from);
                self.nodes[from].try_ending_repair()?;
                self.note_change(from)?;
            }
            LinkStep::ReceiverTimeout | LinkStep::ResetReceiver => {
                self.is_steady = false;
                if lane.open().outage != Outage::Long {
                    self.nodes[to].bypass(lane.open().number);
                }
                self.nodes[to].close_session(lane.open().number, from);
                self.close_at(index, to);
                self.nodes[to].try_ending_repair()?;
                self.note_change(to)?;
            }
        }
        Ok(())
    }

    /// Runs the connections of these lanes in turns, until all are silent.
    pub(super) fn drain(
        &mut self,
        lanes: std::ops::Range<usize>,
        witnessed: &mut Witnessed,
    ) -> Outcome {
        let mut rounds = Rounds::at_most(MAX_ROUNDS, "the traffic of the connections");
        while self.lanes[lanes.clone()]
            .iter()
            .any(|lane| lane.next_step().is_some())
        {
            rounds.count();
            for index in lanes.clone() {
                if let Some(step) = self.lanes[index].next_step() {
                    self.tell_inner(Action::Link(self.lanes[index].route, step));
                    self.step_link(index, step, witnessed)?;
                }
            }
        }
        Ok(())
    }

    /// Returns whether every two nodes have a healthy connection in each direction, and no other.
    pub(super) fn is_full_mesh(&self) -> bool {
        let mut open = self.lanes.iter().filter(|lane| lane.connection.is_some());
        open.clone().count() == self.nodes.len() * (self.nodes.len() - 1)
            && open.all(Lane::is_healthy)
    }

    fn connect(&mut self, index: usize) -> Outcome {
        let Route { from, to, .. } = self.lanes[index].route;
        let [sender, receiver] = [from, to].map(|node| self.nodes[node].incarnation);
        if !self.told.is_exchange {
            story::at_once(MarkKind::Message, &NAMES[from], &NAMES[to], &"connect");
        }
        // Each lane counts by itself, so that connections commute. The stride exceeds the number of lanes, and is prime
        // because the remainders of a number select the habits of its connection.
        const STRIDE: u64 = 43;
        self.lanes[index].connections += 1;
        let earlier = self.lanes[index].connections + self.deployment.scale as u64;
        let number = STRIDE * earlier + (index / 2 + index % 2 * self.lanes.len() / 2) as u64;
        self.nodes[from].open_session(number, to, receiver)?;
        self.lanes[index].connection = Some(Shared::new(Connection {
            number,
            outage: [Outage::Long, Outage::Oversized, Outage::Long, Outage::Short]
                [number as usize % 4],
            receiver,
            sender: Sender::Standby,
            has_receiver: true,
            sweep: self.nodes[from].cache().sweep_end(),
            initial: self.nodes[from].committed.clone(),
            ..Connection::default()
        }));
        self.note_change(from)?;
        self.nodes[to].open_session(number, from, sender)?;
        self.note_change(to)
    }

    /// Publishes a slice of the earlier commits, or tries to become the active sender.
    fn activate(&mut self, index: usize) -> Outcome {
        let route = self.lanes[index].route;
        let Connection {
            receiver, sweep, ..
        } = *self.lanes[index].open();
        let node = &mut *self.nodes[route.from];
        let has_started = node.start_sending(receiver, sweep);
        if !has_started && !node.cache().has_swept(sweep) {
            node.sweep()?;
            return self.note_change(route.from);
        }
        let has_rival = self.lanes[index ^ 1].is_active_for(receiver);
        let lane = &mut self.lanes[index];
        let missing = lane.open().initial.beyond(&node.published);
        ensure!(
            PUBLISHES_IN_TIME,
            missing.is_empty(),
            "the {route} should begin with all earlier commits published, but {missing} is not"
        );
        ensure!(
            SENDS_EVERY_CHANGE,
            has_started != has_rival,
            "exactly one connection to a peer should send, but the {route} makes that {}",
            if has_rival { "two" } else { "none" }
        );
        lane.is_awake = has_started;
        if !has_started {
            return Ok(());
        }
        lane.open().sender = Sender::Active;
        let Some(message) = node.replica.take_kept_message(receiver) else {
            return Ok(());
        };
        lane.open().last_report = report(&message);
        let kept = node.kept.iter().find(|(peer, _)| *peer == receiver);
        let sender = kept.map(|(_, sender)| Arc::clone(sender));
        self.transmit(index, message, sender.unwrap_or_default())
    }

    fn send(&mut self, index: usize) -> Outcome {
        self.tell_end(MarkKind::Message, index);
        let lane = &mut self.lanes[index];
        let route = lane.route;
        let connection = lane.open();
        if connection.sender == Sender::Standby {
            return self.activate(index);
        }
        let peer = connection.receiver;
        let node = &mut *self.nodes[route.from];
        let mut is_prepared = false;
        if let Traffic::Reply(reply) = std::mem::take(&mut connection.traffic) {
            connection.in_flight = None;
            node.replica.replied(peer, &reply);
            // A deadline can end this preparation after any slice.
            for _ in 0..connection.number % 3 {
                node.prepare_message(peer)?;
                is_prepared = true;
            }
        }
        let was_drained = node.replica.is_drained();
        let message = node.next_message(peer)?;
        let now = Arc::new(Snapshot {
            table: node.published.clone(),
            sources: node.sources_of(peer),
            has_old_digests: node.overtaken.contains(&peer),
        });
        let depth = node.depth();
        connection.depths |= 1 << depth;
        let new_report = message.as_ref().and_then(report);
        let is_report = new_report.is_some();
        if is_prepared && is_report && !node.overtaken.contains(&peer) {
            node.overtaken.push(peer);
        }
        connection.last_report = new_report.or(connection.last_report.take());
        if let Some(report) = &connection.last_report {
            ensure!(
                SENDS_EVERY_CHANGE,
                node.is_current_report(report, peer),
                "the {route} should have listed the sender's current sources, but its last list is {report:?}"
            );
        }
        if let Some(Message::Merge { depth: Some(_), .. }) = message {
            node.interrupted.retain(|other| *other != peer);
        }
        let omits = connection.last_report.is_some() && !node.interrupted.contains(&peer);
        let session = node.session(connection.number);
        if omits {
            session.omitted.get_or_insert_default();
        }
        if !is_report
            && let Some(Message::Compare(ranges)) = &message
            && ranges.iter().all(|range| range.len == 0)
        {
            session.owes_pass = false;
        }
        let Some(message) = message else {
            ensure!(
                SENDS_EVERY_CHANGE,
                !session.owes_pass,
                "the {route} should compare all entries again, because its receiver has lost a source, but falls silent"
            );
            ensure!(
                SENDS_EVERY_CHANGE,
                connection.last_depth == Some(depth),
                "the {route} should report \"all sent\" at depth {depth}, but falls silent"
            );
            if connection.has_receiver {
                let owed = now.owed_to(&self.nodes[route.to]);
                ensure!(
                    SENDS_EVERY_CHANGE,
                    owed.is_empty(),
                    "the {route} should still send {owed}, but falls silent"
                );
            }
            connection.earlier = now;
            lane.is_awake = false;
            self.tell_outcome(&"and has nothing to send");
            return Ok(());
        };
        let claims_drained =
            node.replica.is_drained() || (was_drained && message.entry_count() > 0);
        ensure!(
            SENDS_EVERY_CHANGE,
            !claims_drained,
            "the {route} still awaits a reply, but its sender considers everything delivered"
        );
        let mut snapshot = now;
        if let Message::Merge { entries, depth } = &message {
            let is_stored = entries
                .iter()
                .all(|(key, version)| !node.published.lacks(key, version));
            let ascends = entries.iter().is_sorted_by(|left, right| left.0 < right.0);
            ensure!(
                COUNTED_EXACTLY_ONCE,
                is_stored && ascends,
                "the {route} should send only stored entries in the order of their keys, but sends {:#}",
                Versions::of(entries)
            );
            if let Some(depth) = *depth {
                ensure!(
                    COMPLETE_HAS_ALL,
                    connection.depths.unbounded_shr(depth.into()) & 1 == 1,
                    "the {route} reports \"all sent\" at depth {depth}, which its sender has not had since its last report"
                );
                connection.depths = 0;
                connection.last_depth = Some(depth);
                std::mem::swap(&mut snapshot, &mut connection.earlier);
            }
        } else if !is_report {
            node.try_losing_sources(peer, &snapshot.sources)?;
            connection.earlier = Arc::clone(&snapshot);
            self.is_steady = false;
        }
        self.transmit(index, message, snapshot)
    }

    fn transmit(&mut self, index: usize, message: Message, sender: Arc<Snapshot>) -> Outcome {
        self.count_message(self.lanes[index].route.from);
        let Route { from, to, .. } = self.lanes[index].route;
        if story::is_told() {
            let text = message_text(&message);
            self.tell_outcome(&format_args!("and sends {text}"));
            if !self.lanes[index].open().has_receiver {
                story::at_once(MarkKind::Lost, &NAMES[from], &NAMES[to], &text);
            }
        }
        let connection = self.lanes[index].open();
        let incoming = Incoming::new(connection.slices(&message, self.deployment));
        connection.in_flight = Some((Arc::new(message), sender));
        self.prefetch(index, incoming)?;
        self.tell_sent(index);
        Ok(())
    }

    fn count_message(&mut self, sender: usize) {
        if self.deployment.audience.is_observed {
            self.nodes[sender].clients.tally.sent += 1;
        }
    }

    /// Lets the receiver look up the entries of the next slice. Any steps can come between that and the merge.
    fn prefetch(&mut self, index: usize, mut incoming: Incoming) -> Outcome {
        let route = self.lanes[index].route;
        let connection = self.lanes[index].open();
        let has_entries = incoming
            .next_slice()
            .is_some_and(|slice| slice.entry_count() > 0);
        if connection.has_receiver && has_entries {
            // Half of the connections stop after one slice, which leaves the other lookups to the merge.
            let stops = connection.number % 4 < 2;
            self.nodes[route.to].repeat("a prefetch", |node| {
                Ok(!node.prefetch(connection.number, &mut incoming)? || stops)
            })?;
        }
        connection.traffic = Traffic::Message(Shared::new(incoming));
        Ok(())
    }

    fn deliver(&mut self, index: usize, witnessed: &mut Witnessed) -> Outcome {
        self.tell_end(MarkKind::Message, index);
        let route = self.lanes[index].route;
        let connection = self.lanes[index].open();
        let (_, sender) = connection.in_flight();
        let mut incoming = match std::mem::replace(&mut connection.traffic, Traffic::Lost) {
            Traffic::Message(incoming) => Incoming::clone(&incoming),
            Traffic::Merged(reply) => {
                self.nodes[route.to].storage.store.sync_log()?;
                return self.reply(index, reply);
            }
            _ => unreachable!("a message is in flight"),
        };
        let Some(message) = incoming.next_slice().cloned() else {
            return self.reply(index, incoming.reply);
        };
        if let Message::Merge { entries, .. } = &message {
            let [from, to] = [route.from, route.to].map(|node| &self.nodes[node]);
            let is_first_copy = |(key, version): (&str, _)| {
                // Any node may write the entries of actions, so all relay them.
                key.ends_with(SHARED)
                    || (key.ends_with(&*from.writer) && to.published.lacks(key, version))
            };
            ensure!(
                SENT_ONCE,
                !self.is_steady || entries.iter().all(is_first_copy),
                "the {route} should carry only new counts of its sender, but carries {}",
                Versions::of(entries)
            );
        }
        let node = &mut *self.nodes[route.to];
        // After it has answered, the receiver may publish for a checkpoint.
        let compared = node.published.clone();
        let answered = incoming.reply.len();
        let (was_complete, was_repairing) =
            (node.replica.is_complete(), node.replica.is_repairing());
        let has_merged = node.handle(connection.number, &message, &mut incoming)?;
        let is_completed = !was_complete && node.replica.is_complete();
        witnessed.record("merged", has_merged);
        witnessed.record("completed", is_completed && !node.committed.is_empty());
        witnessed.record("repaired", was_repairing && !node.replica.is_repairing());
        let reply = &incoming.reply[answered..];
        match &message {
            Message::Compare(ranges) if report(&message).is_none() && !sender.has_old_digests => {
                let expected =
                    Vec::from_iter(ranges.iter().map(|range| sender.differs(range, &compared)));
                ensure!(
                    COMPARISONS_ARE_EXACT,
                    reply == expected,
                    "the reply on the {route} says for each range whether it differs: {reply:?}, expected {expected:?}"
                );
            }
            Message::Merge { depth: Some(_), .. } => {
                let mut owed = sender.owed_to(node);
                owed.join(&std::mem::take(&mut connection.initial).beyond(&node.published));
                ensure!(
                    COMPLETE_HAS_ALL,
                    owed.is_empty(),
                    "the {route} reports \"all sent\", but its receiver still lacks {owed}"
                );
            }
            _ => {}
        }
        if incoming.next_slice().is_some() {
            self.prefetch(index, incoming)?;
        } else if incoming.needs_sync && !node.storage.store.is_synced() {
            // The sync holds no lock, so any steps can come before it.
            connection.traffic = Traffic::Merged(incoming.reply);
        } else {
            self.reply(index, incoming.reply)?;
        }
        if has_merged && self.deployment.bug == Some(DriverBug::NoRelay) {
            return Ok(());
        }
        self.note_change(route.to)
    }

    /// Sends the reply to the message in flight, which tells the sender that its entries are durable (CTR-22).
    fn reply(&mut self, index: usize, reply: Reply) -> Outcome {
        self.count_message(self.lanes[index].route.to);
        let lane = &mut self.lanes[index];
        if let Message::Merge { entries, .. } = &*lane.open().in_flight().0 {
            self.nodes[lane.route.to].check_durable(&Versions::of(entries))?;
        }
        if !lane.open().is_broken {
            lane.open().traffic = Traffic::Reply(reply);
            self.tell_sent(index);
        } else if story::is_told() {
            let Route { from, to, .. } = lane.route;
            story::at_once(
                MarkKind::Lost,
                &NAMES[to],
                &NAMES[from],
                &reply_text(&reply),
            );
        }
        Ok(())
    }
}
