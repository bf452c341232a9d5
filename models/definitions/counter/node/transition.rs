//! The states and steps of a cluster with state transfer.

use std::sync::Arc;
use std::time::Duration;

use concord_systems::counter::transfer::{Entries, Incarnation, Lag, Message, Origin};
use serde::{Deserialize, Serialize};
use stateright::Model;

use super::host::{Disk, Host, NAMES};
use super::{DriverBug, Faults, Transfer, is_zero};
use crate::rounds::Rounds;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Cluster {
    pub(super) hosts: Vec<Arc<Host>>,
    pub(super) links: Vec<Link>,
    /// The increments that were acknowledged, as the sum of their amounts.
    pub(super) acknowledged: u64,
    pub(super) remaining: Faults,
    /// Whether a step removed an increment from a store, or acknowledged one without storing it.
    pub(super) has_lost: bool,
    /// For each node, the increments that it lost to damage and that another disk has had ever since. Empty until the
    /// first damage.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) recoverable: Vec<u64>,
    /// The increments that reached a disk by a message of an ended connection, in a chain with damage. The
    /// receiver may have reported its depth before, so they do not count as recoverable.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) delayed: u64,
    /// The number of entries that a mesh has sent, until its first fault.
    #[serde(skip_serializing_if = "is_zero")]
    pub(super) sent: u8,
}

/// One direction of a connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Link {
    pub(super) from: u8,
    pub(super) to: u8,
    pub(super) is_open: bool,
    /// Whether the link stays closed forever.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_cut: bool,
    /// Whether the link carries bytes, but no whole message until it speeds up.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_slow: bool,
    pub(super) in_flight: Option<Arc<Message>>,
    /// A message of an earlier connection that the receiver can still read, and its sender.
    pub(super) late: Option<(Arc<Message>, Incarnation)>,
}

impl Link {
    /// Returns whether the link may never deliver again.
    pub(super) fn is_blocked(&self) -> bool {
        self.is_cut || self.is_slow
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// A node performs the workload's increment with this index.
    Increment {
        call: u8,
    },
    Link {
        from: u8,
        to: u8,
        step: LinkStep,
    },
    Node {
        node: u8,
        step: NodeStep,
    },
    Heartbeat,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LinkStep {
    Connect,
    Send,
    /// The message is delivered, and its reply reaches the sender in the same step.
    Deliver,
    DeliverLate,
    Disconnect,
    Cut,
    SlowDown,
    /// The receiver has waited several heartbeats for the rest of a message.
    NoticeLag,
    SpeedUp,
    /// The receiver's bypasses and suspended transfers expire.
    EndBypass,
}

/// A fault or a backup of one node. Every step except `Backup` restarts the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum NodeStep {
    Crash,
    Close,
    LoseData,
    /// Backs up the disk while the process is running.
    Backup,
    /// Shuts the process down gracefully, and backs up the disk before it restarts.
    CloseAndBackup,
    Restore,
    /// Damages the entry with this index while the process is running.
    Damage(u8),
    /// Shuts the process down gracefully, and damages the entry with this index before it restarts.
    CloseAndDamage(u8),
}

/// The connection id of an open link.
const CURRENT: u64 = 0;
/// The connection id of a late message.
const EARLIER: u64 = 1;

/// The length of every timer.
const PERIOD: Duration = Duration::from_secs(1);

impl Model for Transfer {
    type State = Cluster;
    type Action = Action;

    fn init_states(&self) -> Vec<Cluster> {
        let host = |node| {
            let stored = self.amounts(node).take(self.stored.into());
            Arc::new(Host::new(self, node, stored))
        };
        let hosts: Vec<Arc<Host>> = (0..self.nodes).map(host).collect();
        let links = (0..self.nodes).flat_map(|from| {
            self.neighbors(from).map(move |to| Link {
                from,
                to,
                is_open: false,
                is_cut: false,
                is_slow: false,
                in_flight: None,
                late: None,
            })
        });
        let mut cluster = Cluster {
            acknowledged: self.stored_sum(),
            hosts,
            links: links.collect(),
            remaining: self.faults,
            has_lost: false,
            recoverable: Vec::new(),
            delayed: 0,
            sent: 0,
        };
        if self.is_mesh {
            cluster.catch_up(self);
        }
        vec![cluster]
    }

    fn actions(&self, cluster: &Cluster, actions: &mut Vec<Action>) {
        let remaining = cluster.remaining;
        let mut offer = |is_enabled: bool, action| actions.extend(is_enabled.then_some(action));
        for node in 0..self.nodes {
            let next = self
                .amounts(node)
                .find(|(_, amount)| cluster.acknowledged & amount == 0);
            if let Some((_, amount)) = next {
                let call = amount.trailing_zeros() as u8;
                offer(true, Action::Increment { call });
            }
        }
        for link in &cluster.links {
            let Link {
                from, to, is_open, ..
            } = *link;
            for (is_enabled, step) in [
                (!is_open && !link.is_cut, LinkStep::Connect),
                (
                    from == 0 && !link.is_cut && remaining.cuts > 0,
                    LinkStep::Cut,
                ),
                (is_open && link.in_flight.is_none(), LinkStep::Send),
                (link.in_flight.is_some() && !link.is_slow, LinkStep::Deliver),
                (
                    from == 0 && !link.is_blocked() && remaining.slowdowns > 0,
                    LinkStep::SlowDown,
                ),
                (
                    link.in_flight.is_some() && link.is_slow,
                    LinkStep::NoticeLag,
                ),
                (link.is_slow, LinkStep::SpeedUp),
                (
                    self.has_bypasses() && from == 0 && !link.is_slow,
                    LinkStep::EndBypass,
                ),
                (link.late.is_some(), LinkStep::DeliverLate),
                (is_open && remaining.disconnects > 0, LinkStep::Disconnect),
            ] {
                offer(is_enabled, Action::Link { from, to, step });
            }
        }
        for (node, host) in (0..self.faulty_nodes).zip(&cluster.hosts) {
            let may_back_up = remaining.restores > 0 && host.backup.is_none();
            for (is_enabled, step) in [
                (remaining.crashes > 0, NodeStep::Crash),
                (remaining.closes > 0, NodeStep::Close),
                (remaining.data_losses > 0, NodeStep::LoseData),
                (may_back_up, NodeStep::Backup),
                (
                    may_back_up && remaining.closes > 0,
                    NodeStep::CloseAndBackup,
                ),
                (
                    remaining.restores > 0 && host.backup.is_some(),
                    NodeStep::Restore,
                ),
            ] {
                offer(is_enabled, Action::Node { node, step });
            }
            for entry in (0..host.disk.table.len() as u8).filter(|_| remaining.damages > 0) {
                for (is_enabled, step) in [
                    (true, NodeStep::Damage(entry)),
                    (remaining.closes > 0, NodeStep::CloseAndDamage(entry)),
                ] {
                    offer(is_enabled, Action::Node { node, step });
                }
            }
        }
        let is_connected = cluster.links.iter().any(|link| link.is_open);
        offer(is_connected, Action::Heartbeat);
    }

    fn next_state(&self, last: &Cluster, action: Action) -> Option<Cluster> {
        let mut cluster = last.clone();
        match action {
            Action::Increment { call } => {
                let ((node, key), amount) = (self.calls[usize::from(call)], 1 << call);
                cluster.acknowledged |= amount;
                if self.has_summaries {
                    cluster.host(node).count_cached(key, amount);
                } else {
                    cluster.host(node).count(key, amount);
                }
            }
            Action::Link { from, to, step } => {
                let link = last
                    .links
                    .iter()
                    .position(|link| (link.from, link.to) == (from, to))?;
                cluster.step_link(self, link, step)?;
            }
            Action::Node {
                node,
                step: NodeStep::Damage(entry),
            } if self.driver_bug == Some(DriverBug::DamageTrusted) => {
                cluster.remaining.damages -= 1;
                cluster.host(node).disk.flip(entry)?;
            }
            Action::Node { node, step } => cluster.step_node(self, node, step),
            Action::Heartbeat => {}
        }
        if cluster.remaining != self.faults {
            cluster.sent = 0;
        }
        cluster.has_lost |= self.lost_increments(last, action, &cluster).is_some();
        Some(cluster)
    }
}

impl Transfer {
    /// Returns a node that lacks an increment after a step, its sum, and the sum of the increments that it must have.
    pub(super) fn lost_increments(
        &self,
        before: &Cluster,
        action: Action,
        after: &Cluster,
    ) -> Option<(u8, u64, u64)> {
        (0..)
            .zip(before.sums().zip(after.sums()))
            .find_map(|(at, (earlier, sum))| {
                let required = match action {
                    Action::Increment { call } if self.calls[usize::from(call)].0 == at => {
                        earlier | 1 << call
                    }
                    Action::Node {
                        node,
                        step: NodeStep::LoseData | NodeStep::Restore,
                    } if node == at => 0,
                    Action::Node {
                        node,
                        step: NodeStep::Damage(entry) | NodeStep::CloseAndDamage(entry),
                    } if node == at => {
                        let mut versions = before.hosts[usize::from(node)].disk.table.values();
                        earlier & !versions.nth(entry.into())?.total
                    }
                    _ => earlier,
                };
                (sum & required != required).then_some((at, sum, required))
            })
    }
}

impl Cluster {
    /// Returns the counter's sum on each node's disk.
    pub(super) fn sums(&self) -> impl Iterator<Item = u64> {
        self.hosts.iter().map(|host| host.disk.sum())
    }

    fn host(&mut self, node: u8) -> &mut Host {
        Arc::make_mut(&mut self.hosts[usize::from(node)])
    }

    /// Returns whether the first node can no longer send, so that no other can get what only it has.
    pub(super) fn has_dead_node(&self) -> bool {
        let mut outgoing = self.links.iter().filter(|link| link.from == 0).peekable();
        outgoing.peek().is_some() && outgoing.all(Link::is_blocked)
    }

    /// Opens all links, and delivers messages until no node has one to send.
    fn catch_up(&mut self, model: &Transfer) {
        for link in 0..self.links.len() {
            self.step_link(model, link, LinkStep::Connect);
        }
        let mut has_sent = true;
        let mut rounds = Rounds::of("the first catch-up");
        while std::mem::take(&mut has_sent) {
            rounds.count();
            for link in 0..self.links.len() {
                has_sent |= self.step_link(model, link, LinkStep::Send).is_some();
                self.step_link(model, link, LinkStep::Deliver);
            }
        }
    }

    fn step_link(&mut self, model: &Transfer, link: usize, step: LinkStep) -> Option<()> {
        let Link { from, to, .. } = self.links[link];
        let name = NAMES[usize::from(from)];
        let [sender, receiver] =
            [from, to].map(|node| self.hosts[usize::from(node)].incarnation(model));
        match step {
            LinkStep::Connect => {
                self.links[link].is_open = self.host(from).replica.start_sending(receiver);
                self.host(to).replica.set_depth(name, CURRENT, None);
            }
            LinkStep::Send => {
                let Host { replica, disk, .. } = self.host(from);
                let Ok(message) = replica.next_message(receiver, &disk.table);
                let message = message?;
                if model.is_mesh {
                    self.sent += message.entry_count() as u8;
                }
                self.links[link].in_flight = Some(Arc::new(message));
            }
            LinkStep::Deliver => {
                let message = self.links[link].in_flight.take()?;
                let reply = self.deliver(
                    to,
                    Origin {
                        node: name,
                        connection: CURRENT,
                        incarnation: sender,
                    },
                    message,
                );
                self.host(from).replica.replied(receiver, &reply);
            }
            LinkStep::DeliverLate => {
                let (message, sender) = self.links[link].late.take()?;
                let before = self.host(to).disk.sum();
                self.deliver(
                    to,
                    Origin {
                        node: name,
                        connection: EARLIER,
                        incarnation: sender,
                    },
                    message,
                );
                if model.has_damage && model.nodes > 2 {
                    self.delayed |= self.host(to).disk.sum() & !before;
                }
                self.host(to).replica.stop_receiving(name, EARLIER);
            }
            LinkStep::Disconnect => {
                self.remaining.disconnects -= 1;
                self.disconnect(model, link);
            }
            LinkStep::Cut => {
                self.remaining.cuts -= 1;
                self.disconnect(model, link);
                self.links[link].is_cut = true;
            }
            LinkStep::SlowDown => {
                self.remaining.slowdowns -= 1;
                self.links[link].is_slow = true;
            }
            LinkStep::SpeedUp => self.links[link].is_slow = false,
            LinkStep::NoticeLag | LinkStep::EndBypass => {
                let before = Arc::clone(&self.hosts[usize::from(to)]);
                let replica = &mut self.host(to).replica;
                if step == LinkStep::EndBypass {
                    replica.elapse(PERIOD);
                } else if lag_of_slow_link().is_excessive()
                    && model.driver_bug != Some(DriverBug::LagIgnored)
                {
                    replica.bypass(sender, PERIOD);
                }
                if *replica == before.replica {
                    return None;
                }
            }
        }
        Some(())
    }

    fn deliver(&mut self, to: u8, origin: Origin<'_>, message: Arc<Message>) -> Vec<bool> {
        let host = self.host(to);
        let message = Arc::unwrap_or_clone(message);
        let Ok((update, reply)) = host.replica.receive(origin, message, &host.disk.table);
        host.apply(&update);
        host.end_repair();
        reply
    }

    fn disconnect(&mut self, model: &Transfer, link: usize) {
        let Link { from, to, .. } = self.links[link];
        let [sender, receiver] =
            [from, to].map(|node| self.hosts[usize::from(node)].incarnation(model));
        let replica = &mut self.host(from).replica;
        if model.driver_bug == Some(DriverBug::LostMessageAcknowledged) {
            replica.replied(receiver, &Vec::new());
        }
        if model.has_weak_links {
            replica.suspend_sending(NAMES[usize::from(to)], receiver, PERIOD);
        } else {
            replica.stop_sending(receiver);
        }
        if model.has_bypasses() {
            self.host(to).replica.bypass(sender, PERIOD);
        }
        self.host(to)
            .replica
            .stop_receiving(NAMES[usize::from(from)], CURRENT);
        let link = &mut self.links[link];
        link.is_open = false;
        // A late comparison changes nothing.
        let has_entries = |message: &Arc<Message>| message.entry_count() > 0;
        if let Some(message) = link.in_flight.take().filter(has_entries) {
            link.late = Some((message, sender));
        }
    }

    fn step_node(&mut self, model: &Transfer, node: u8, step: NodeStep) {
        if step == NodeStep::Backup {
            let host = self.host(node);
            host.backup = Some(host.disk.clone());
            return;
        }
        for link in 0..self.links.len() {
            let Link { from, to, .. } = self.links[link];
            if from == node || to == node {
                self.disconnect(model, link);
            }
            if to == node {
                self.links[link].late = None;
            }
        }
        let remaining = &mut self.remaining;
        let host = Arc::make_mut(&mut self.hosts[usize::from(node)]);
        let before = host.disk.sum();
        match step {
            NodeStep::Crash => remaining.crashes -= 1,
            NodeStep::Close | NodeStep::CloseAndBackup => {
                remaining.closes -= 1;
                host.close();
                if step == NodeStep::CloseAndBackup {
                    host.backup = Some(host.disk.clone());
                }
            }
            NodeStep::LoseData => {
                remaining.data_losses -= 1;
                host.disk = Disk::default();
            }
            NodeStep::Restore => {
                remaining.restores -= 1;
                host.disk = host.backup.take().unwrap_or_default();
            }
            NodeStep::Damage(entry) | NodeStep::CloseAndDamage(entry) => {
                remaining.damages -= 1;
                if step == NodeStep::CloseAndDamage(entry) {
                    remaining.closes -= 1;
                    host.close();
                }
                host.disk.rebuild(model, entry);
            }
            NodeStep::Backup => {}
        }
        host.start(model);
        match step {
            NodeStep::Damage(_) | NodeStep::CloseAndDamage(_) => self.note_loss(node, before),
            // A node cannot know that its whole disk was replaced, so it refuses no read.
            NodeStep::LoseData | NodeStep::Restore => self.recoverable.clear(),
            _ => {}
        }
    }
}

/// Returns the lag of a connection that had caught up, and on which a message then trickles in.
fn lag_of_slow_link() -> Lag {
    let mut lag = Lag::new(PERIOD);
    lag.note_message(Some(&Message::Merge {
        entries: Entries::default(),
        depth: Some(0),
    }));
    for _ in 0..3 {
        lag.note_wait(PERIOD);
    }
    lag
}
