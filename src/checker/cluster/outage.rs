//! Faults with lasting effects: backups, permanent death, one-way links and restarts after fatal errors.
//!
//! These faults have their budgets in the [`Cluster`] and are counted in the hosts, because saved counterexamples hold
//! digests of a [`State`], whose fields must therefore stay the same.

use serde::Serialize;

use super::Cluster;
use super::actions::{Action, ActionOf};
use super::change::{Change, CountsChange, NetworkChange};
use super::extension::ProtocolExtension as _;
use super::interruption::{Fault, Interruption};
use super::protocol::{Effect, Protocol};
use super::state::{Host, State, Writes};
use super::transition::Step;

pub(super) const BACK_UP: &str = "back_up";
pub(super) const DIE: &str = "die";
pub(super) const CUT_LINK: &str = "cut_link";

/// The budgets of the lasting faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Outages {
    pub(super) backups: u8,
    pub(super) deaths: u8,
    pub(super) one_way_links: u8,
    pub(super) restarts: u8,
}

/// The lasting faults of one node: its backups, restarts, cut links, death and fatal error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(super) struct HostOutages {
    pub(super) backups: u8,
    pub(super) restarts: u8,
    /// The nodes whose links to this host are cut, one bit each.
    pub(super) cut_from: u8,
    pub(super) is_dead: bool,
    /// Whether the node stopped with a fatal error and has not been restarted.
    pub(super) has_failed: bool,
}

impl Outages {
    pub(super) const fn named(&mut self) -> [(&'static str, &mut u8); 4] {
        [
            ("backups", &mut self.backups),
            ("deaths", &mut self.deaths),
            ("one_way_links", &mut self.one_way_links),
            ("restarts", &mut self.restarts),
        ]
    }
}

impl HostOutages {
    /// Packs the fields into one integer, without loss. Bits 0 and 3 are always clear.
    pub(super) fn packed(self) -> u32 {
        let flags = u8::from(self.is_dead) << 1 | u8::from(self.has_failed) << 2;
        u32::from_le_bytes([flags, self.backups, self.restarts, self.cut_from])
    }
}

impl<P: Protocol> Cluster<P> {
    /// Allows `count` backups, each a copy of one disk at any instant, also between two writes of a step. The node's
    /// next data loss restores the backup instead of wiping the disk, so [`Faults::data_losses`] must be set too.
    /// This replaces the copies of [`Protocol::has_backups`].
    ///
    /// [`Faults::data_losses`]: super::Faults::data_losses
    #[must_use]
    pub const fn with_backups(mut self, count: u8) -> Self {
        self.outages.backups = count;
        self
    }

    /// Allows `count` stopped nodes to die: they lose their disk, never start again, and receive no messages. The
    /// history observes [`Cause::DataLoss`](super::Cause::DataLoss). A node is stopped before its first start, and
    /// after a crash or a close.
    #[must_use]
    pub const fn with_deaths(mut self, count: u8) -> Self {
        self.outages.deaths = count;
        self
    }

    /// Allows `count` links to fail forever in one direction. Queries need both directions.
    #[must_use]
    pub const fn with_one_way_links(mut self, count: u8) -> Self {
        self.outages.one_way_links = count;
        self
    }

    /// Allows `count` restarts of nodes that stopped with a fatal error; see [`Protocol::has_failed`].
    #[must_use]
    pub const fn with_restarts(mut self, count: u8) -> Self {
        self.outages.restarts = count;
        self
    }

    /// Returns whether a node has died; see [`Cluster::with_deaths`].
    pub fn is_dead(&self, state: &State<P>, node: usize) -> bool {
        self.outages.deaths > 0 && state.hosts[node].outages().is_dead
    }

    /// Returns whether the link from one node to another has failed; see [`Cluster::with_one_way_links`].
    pub fn is_cut(&self, state: &State<P>, from: usize, to: usize) -> bool {
        self.outages.one_way_links > 0 && state.hosts[to].outages().cut_from >> from & 1 == 1
    }

    fn has_budget(state: &State<P>, budget: u8, spent: fn(HostOutages) -> u8) -> bool {
        let hosts = state.hosts.iter();
        budget > 0 && hosts.map(|host| spent(host.outages())).sum::<u8>() < budget
    }

    /// Returns whether a backup may be taken: its budget remains, and a later data loss could restore it.
    pub(super) fn may_back_up(&self, state: &State<P>) -> bool {
        Self::has_budget(state, self.outages.backups, |it| it.backups)
            && state.node_faults().data_losses > 0
    }

    /// Returns whether a stopped node may start.
    pub(super) fn may_start(&self, state: &State<P>, node: usize) -> bool {
        let outages = state.hosts[node].outages();
        !outages.is_dead
            && (!outages.has_failed
                || Self::has_budget(state, self.outages.restarts, |it| it.restarts))
    }

    /// Appends the lasting faults that can affect a node between steps.
    pub(super) fn outage_actions(&self, state: &State<P>, node: u8, actions: &mut Vec<Action<P>>) {
        let host = &state.hosts[usize::from(node)];
        if self.outages == Outages::default() || host.outages().is_dead {
            return;
        }
        if self.may_back_up(state) && self.is_faulty(1 << node) {
            let current = host.backup_or_blank(&self.protocol, usize::from(node));
            let is_new = |kept: &usize| host.image(&self.protocol, &[], *kept) != current;
            let kept = (0..=host.unsynced().len()).filter(is_new);
            actions.extend(kept.map(|kept| ActionOf::BackUp {
                node,
                kept: kept as u8,
            }));
        }
        if !host.runs() && Self::has_budget(state, self.outages.deaths, |it| it.is_dead.into()) {
            actions.push(ActionOf::Die { node });
        }
        let cuts = |it: HostOutages| it.cut_from.count_ones() as u8;
        if Self::has_budget(state, self.outages.one_way_links, cuts) {
            let is_open = |from: &u8| *from != node && !self.drops(state, *from, node);
            let senders = (0..state.hosts.len() as u8).filter(is_open);
            actions.extend(senders.map(|from| ActionOf::CutLink { to: node, from }));
        }
    }

    /// Returns the points between two writes of a step at which a backup may be taken. Backups between steps cover all
    /// other instants.
    pub(super) fn backups_during(host: &Host<P>, step: &Step<P>) -> Vec<Interruption> {
        let effects = (1..).zip(&step.effects);
        let writes = effects.filter(|(_, effect)| matches!(effect, Effect::Write(_)));
        let points = writes.map(|(effects, _)| {
            let kept = Writes::of(host, &step.effects[..effects]).unsynced();
            Interruption::new(effects, kept, Fault::Backup)
        });
        let mut points: Vec<_> = points.collect();
        points.pop();
        points
    }

    /// Returns whether messages from one node to another are dropped.
    pub(super) fn drops(&self, state: &State<P>, from: u8, to: u8) -> bool {
        self.is_dead(state, to.into()) || self.is_cut(state, from.into(), to.into())
    }

    /// Returns the state change of a lasting fault between steps, or `None` for any other action.
    pub(super) fn outage_change(&self, host: &Host<P>, action: &Action<P>) -> Option<Change<P>> {
        let mut outages = host.outages();
        let (node, after, silenced) = match *action {
            ActionOf::BackUp { node, kept } => {
                let image = host.image(&self.protocol, &[], kept.into());
                // A record that no fault erases would keep equal backups apart.
                let blank = self.protocol.blank(node.into());
                let image = self.protocol.extension().replace_disk(&blank, image);
                outages.backups += 1;
                (node, host.clone().with_backup(Some(image)), 0)
            }
            ActionOf::Die { node } => {
                outages.is_dead = true;
                let after = host.clone().with_backup(None);
                (node, after.wiped(&self.protocol, node.into()), u8::MAX)
            }
            ActionOf::CutLink { from, to } => {
                outages.cut_from |= 1 << from;
                (to, host.clone(), 1 << from)
            }
            _ => return None,
        };
        Some(Change {
            host: Some((node.into(), after.with_outages(outages))),
            crashed: None,
            traffic: NetworkChange {
                silenced: (silenced != 0).then_some((node, silenced)),
                ..NetworkChange::default()
            },
            tally: CountsChange::default(),
        })
    }
}
