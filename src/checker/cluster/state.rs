//! The global state of a cluster model: nodes and their disks, the network, clients and fault budgets.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use concord_search::reads::cluster::{View, note};
use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};

use super::bounds::Faults;
use super::extension::ProtocolExtension as _;
use super::link_fault::SPLIT;
use super::network::{Network, Timer};
use super::outage::HostOutages;
use super::protocol::{Effect, Protocol};
use super::schedule::Schedule;
use super::structural::structural;

/// One state of a cluster. States share their parts: a transition copies only the node that acts.
///
/// The accessor methods record the read for memoization, which direct field access does not; see
/// [`Protocol::claims_note_reads`].
#[derive(Serialize)]
#[serde(bound = "")]
pub struct State<P: Protocol> {
    pub hosts: Vec<Arc<Host<P>>>,
    /// The messages in flight.
    pub network: Arc<Network<P::Message>>,
    /// The progress of each client.
    pub clients: Vec<Client>,
    /// The remaining fault budgets.
    pub left: Faults,
    /// The bit mask of the isolated nodes. On the real network, all bits are set while a partition lasts, and
    /// [`State::connected`] tells which nodes it separates.
    pub isolated: u8,
    /// The bit mask of the crash points at which a node with pending work crashed, in the order of
    /// [`Protocol::crash_points`]. The highest bit is a crash between steps. Starting a node clears the mask, which
    /// would otherwise double all later states.
    pub struck: u32,
    /// The history variables, which only properties read.
    pub ghost: Arc<P::Ghost>,
    /// Saved counterexamples omit it, so that they replay under other bounds on the order.
    #[serde(skip)]
    pub(super) schedule: Schedule,
}

/// The fields of a [`State`] that track clients and faults.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Counts {
    /// The progress of each client.
    pub clients: Vec<Client>,
    /// The remaining fault budgets.
    pub left: Faults,
    /// The bit mask of the isolated nodes.
    pub isolated: u8,
    /// The bit mask of the crash points that were hit; see [`State::struck`].
    pub struck: u32,
    pub(super) schedule: Schedule,
}

/// A client's progress through its program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
pub struct Client {
    /// The number of calls that the client has made.
    pub made: u8,
    /// Whether the latest call is unanswered.
    pub waiting: bool,
}

/// One node: its running machine and its disk.
///
/// It dereferences to [`Running`], which has the fields `machine` and `lives`.
pub struct Host<P: Protocol> {
    running: Running<P>,
    /// The durable disk contents and the unsynced writes. `None` while the node runs without unsynced writes, because
    /// the machine's own image then equals the disk.
    stored: Option<Box<Stored<P>>>,
    /// The backup of the disk, which a data loss restores.
    backup: Option<Arc<P::Disk>>,
    outages: HostOutages,
    /// The timer to which the messages of an unfinished step belong.
    owner: Option<Timer>,
    /// The node's number plus 1 if this host records its reads for memoization, otherwise 0.
    watched: u8,
}

/// The running machine of a node, and its number of incarnations.
pub struct Running<P: Protocol> {
    /// The node's state machine, or `None` while the node is stopped.
    pub machine: Option<P::Machine>,
    /// The number of times that the node was started.
    pub lives: u8,
}

#[derive(Serialize)]
#[serde(bound = "")]
struct Stored<P: Protocol> {
    /// The disk contents that survive any crash.
    synced: P::Disk,
    /// The writes since the last sync, in order. Empty while the node is stopped.
    unsynced: Vec<P::Write>,
}

impl<P: Protocol> Stored<P> {
    fn at_rest(synced: P::Disk) -> Box<Self> {
        let unsynced = Vec::new();
        Box::new(Self { synced, unsynced })
    }
}

structural!(State {
    hosts,
    network,
    clients,
    left,
    isolated,
    struck,
    ghost,
    schedule,
} without Debug);
structural!(Running { machine, lives });
structural!(Stored { synced, unsynced });

impl<P: Protocol> Deref for Host<P> {
    type Target = Running<P>;

    fn deref(&self) -> &Running<P> {
        self.note(View::host);
        &self.running
    }
}

impl<P: Protocol> DerefMut for Host<P> {
    fn deref_mut(&mut self) -> &mut Running<P> {
        self.note(View::host);
        &mut self.running
    }
}

impl<P: Protocol> Clone for Host<P> {
    fn clone(&self) -> Self {
        Host {
            running: self.running.clone(),
            stored: self.stored.clone(),
            backup: self.backup.clone(),
            outages: self.outages,
            owner: self.owner,
            watched: self.watched,
        }
    }
}

impl<P: Protocol> PartialEq for Host<P> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
            && self.stored == other.stored
            && self.backup == other.backup
            && self.outages == other.outages
            && self.owner == other.owner
    }
}

impl<P: Protocol> Eq for Host<P> {}

impl<P: Protocol> Hash for Host<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
        self.stored.hash(hasher);
        // Without backups and outages, a host hashes as if it did not have these fields.
        if let Some(backup) = &self.backup {
            backup.hash(hasher);
        }
        if self.outages != HostOutages::default() {
            self.outages.hash(hasher);
        }
        if let Some(owner) = &self.owner {
            owner.hash(hasher);
        }
    }
}

impl<P: Protocol> Serialize for Host<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_outages = self.outages != HostOutages::default();
        let fields = 3 + usize::from(self.backup.is_some()) + usize::from(has_outages);
        let mut host = serializer.serialize_struct("Host", fields)?;
        host.serialize_field("machine", &self.machine)?;
        host.serialize_field("lives", &self.lives)?;
        host.serialize_field("stored", &self.stored)?;
        if let Some(backup) = &self.backup {
            host.serialize_field("backup", &**backup)?;
        }
        if has_outages {
            host.serialize_field("outages", &self.outages)?;
        }
        host.end()
    }
}

impl<P: Protocol> State<P> {
    /// Returns the history variables.
    #[must_use]
    pub fn ghost(&self) -> &P::Ghost {
        note(View::GHOST);
        &self.ghost
    }

    /// Returns the progress of each client.
    #[must_use]
    pub fn clients(&self) -> &[Client] {
        note(View::CLIENTS);
        &self.clients
    }

    /// Returns the remaining fault budgets.
    #[must_use]
    pub fn left(&self) -> &Faults {
        note(View::LEFT);
        &self.left
    }

    /// Returns the bit mask of the isolated nodes.
    #[must_use]
    pub fn isolated(&self) -> u8 {
        note(View::ISOLATED);
        self.isolated
    }

    /// Returns the bit mask of the crash points that were hit since a node was last started.
    #[must_use]
    pub fn struck(&self) -> u32 {
        note(View::STRUCK);
        self.struck
    }

    /// Returns the state's client progress, fault budgets, isolated nodes and crash points. Unlike the public
    /// accessors, it does not mark them as read by the property that is being memoized.
    pub(super) fn counts(&self) -> Counts {
        self.counts_with(self.clients.clone())
    }

    /// Like [`Self::counts`], which returns the parts of the state outside the nodes and the network, but with the
    /// given progress of the clients.
    pub(super) fn counts_with(&self, clients: Vec<Client>) -> Counts {
        Counts {
            clients,
            left: self.left,
            isolated: self.isolated,
            struck: self.struck,
            schedule: self.schedule,
        }
    }

    pub(super) fn set_counts(&mut self, counts: Counts) {
        Counts {
            clients: self.clients,
            left: self.left,
            isolated: self.isolated,
            struck: self.struck,
            schedule: self.schedule,
        } = counts;
    }

    /// Returns the remaining budgets for faults of nodes, queries and publications, each capped at 1.
    pub(super) fn node_faults(&self) -> Faults {
        note(View::NODE_FAULTS);
        self.left.open().of_nodes()
    }

    /// Returns the remaining budgets for message faults, each capped at 1.
    pub(super) fn message_faults(&self) -> Faults {
        note(View::MESSAGE_FAULTS);
        self.left.open().of_messages()
    }

    /// Returns the machine of `node`, or `None` if the node is stopped.
    #[must_use]
    pub fn machine(&self, node: usize) -> Option<&P::Machine> {
        self.hosts[node].machine.as_ref()
    }

    /// Returns the running machines with their node numbers.
    pub fn machines(&self) -> impl Iterator<Item = (usize, &P::Machine)> {
        let hosts = self.hosts.iter().enumerate();
        hosts.filter_map(|(node, host)| Some((node, host.machine.as_ref()?)))
    }

    /// Returns whether no partition separates two nodes. A node always reaches itself.
    #[must_use]
    pub fn connected(&self, a: usize, b: usize) -> bool {
        a == b
            || self.isolated() & (1 << a | 1 << b) == 0
            || self.isolated == SPLIT && self.network.spares(a as u8, b as u8)
    }
}

/// The way in which a node's step ends: normally, by a shutdown or by a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepEnd {
    /// The node keeps running.
    Runs,
    /// The node shut down gracefully, so all its writes reach the disk.
    Closed,
    /// The node crashed, and this many of its unsynced writes survive.
    Crashed(usize),
}

impl<P: Protocol> Host<P> {
    /// Creates a node that was never started.
    pub(super) fn blank(protocol: &P, node: usize) -> Self {
        Self {
            running: Running {
                machine: None,
                lives: 0,
            },
            stored: Some(Stored::at_rest(protocol.blank(node))),
            backup: None,
            outages: HostOutages::default(),
            owner: None,
            watched: 0,
        }
    }

    /// Returns a host with this one's backup and outages.
    fn with(&self, machine: Option<P::Machine>, lives: u8, stored: Option<Box<Stored<P>>>) -> Self {
        Self {
            running: Running { machine, lives },
            stored,
            backup: self.backup.clone(),
            outages: self.outages,
            owner: None,
            watched: 0,
        }
    }

    /// Makes this host record its reads for memoization, as reads of node number `node`.
    pub(super) fn watched(mut self, node: usize) -> Self {
        self.watched = node as u8 + 1;
        self
    }

    pub(super) fn unwatched(self) -> Self {
        Self { watched: 0, ..self }
    }

    fn note(&self, view: fn(usize) -> View) {
        if self.watched > 0 {
            note(view(usize::from(self.watched) - 1));
        }
    }

    /// Returns whether the node is running.
    pub(super) fn runs(&self) -> bool {
        self.note(View::runs);
        self.running.machine.is_some()
    }

    pub(super) fn outages(&self) -> HostOutages {
        self.note(View::runs);
        self.outages
    }

    pub(super) fn with_outages(self, outages: HostOutages) -> Self {
        Self { outages, ..self }
    }

    /// Returns whether the node is within a step; see [`super::extension::ProtocolExtension::is_busy`].
    pub(super) fn is_busy(&self, protocol: &P) -> bool {
        self.note(View::runs);
        (self.running.machine.as_ref()).is_some_and(|machine| protocol.extension().is_busy(machine))
    }

    pub(super) fn owner(&self) -> Option<Timer> {
        self.note(View::host);
        self.owner
    }

    pub(super) fn with_owner(self, owner: Option<Timer>) -> Self {
        Self { owner, ..self }
    }

    /// Returns the disk that the latest backup saved.
    pub(super) fn backup(&self) -> Option<&P::Disk> {
        self.backup.as_deref()
    }

    pub(super) fn with_backup(self, backup: Option<P::Disk>) -> Self {
        let backup = backup.map(Arc::new);
        Self { backup, ..self }
    }

    /// Returns the durable disk contents, which survive any crash.
    #[must_use]
    pub fn durable<'a>(&'a self, protocol: &P) -> &'a P::Disk {
        self.note(View::disk);
        match (&self.stored, &self.running.machine) {
            (Some(stored), _) => &stored.synced,
            (None, Some(machine)) => protocol.disk(machine),
            (None, None) => unreachable!("a stopped node has a stored disk"),
        }
    }

    /// Returns the durable disk contents and the unsynced writes for `Debug` output, if they are stored separately.
    pub(super) fn stored(&self) -> &impl Debug {
        &self.stored
    }

    /// Returns the disk contents of a stopped node.
    #[must_use]
    #[doc(hidden)]
    pub fn stored_disk(&self) -> Option<&P::Disk> {
        self.stored.as_ref().map(|stored| &stored.synced)
    }

    /// Returns the writes that a crash may lose, oldest first.
    #[must_use]
    pub fn unsynced(&self) -> &[P::Write] {
        self.note(View::host);
        self.stored.as_ref().map_or(&[], |s| &s.unsynced)
    }

    /// Returns the disk image with all writes applied, synced or not.
    pub(super) fn written(&self, protocol: &P) -> P::Disk {
        self.image(protocol, &[], self.unsynced().len())
    }

    /// Returns the disk contents after `effects`, keeping only the oldest `kept` of the writes that are still unsynced.
    pub(super) fn image(&self, protocol: &P, effects: &[Effect<P>], kept: usize) -> P::Disk {
        Writes::of(self, effects).applied(protocol, self, kept)
    }

    /// Returns the index, from 0, of the current or last incarnation.
    pub(super) fn life(&self) -> u8 {
        self.lives.saturating_sub(1)
    }

    /// Returns a copy of the host whose disk is empty or restored from its backup.
    pub(super) fn wiped(&self, protocol: &P, node: usize) -> Self {
        let disk = self.backup_or_blank(protocol, node);
        self.with(None, self.lives, Some(Stored::at_rest(disk)))
    }

    /// Returns the disk contents after a data loss: the backup, or else an empty disk.
    pub(super) fn backup_or_blank(&self, protocol: &P, node: usize) -> P::Disk {
        self.note(View::host);
        let new = match &self.backup {
            Some(backup) => P::Disk::clone(backup),
            None => protocol.blank(node),
        };
        protocol
            .extension()
            .replace_disk(self.durable(protocol), new)
    }

    /// Returns the host after a step that resulted in `machine` and executed `effects`.
    pub(super) fn after(
        &self,
        protocol: &P,
        machine: P::Machine,
        lives: u8,
        effects: &[Effect<P>],
        end: StepEnd,
    ) -> Self {
        let writes = Writes::of(self, effects);
        let kept = match end {
            StepEnd::Runs if writes.unsynced() == 0 => {
                return self.with(Some(machine), lives, None);
            }
            StepEnd::Runs => 0,
            StepEnd::Closed => writes.unsynced(),
            StepEnd::Crashed(kept) => kept,
        };
        let mut stored = Stored::at_rest(writes.applied(protocol, self, kept));
        if end == StepEnd::Runs {
            stored.unsynced = writes.all[writes.synced..]
                .iter()
                .copied()
                .cloned()
                .collect();
        }
        self.with(
            (end == StepEnd::Runs).then_some(machine),
            lives,
            Some(stored),
        )
    }
}

/// The pending writes of a disk: those that were unsynced before a step, and those of the step.
pub(super) struct Writes<'a, P: Protocol> {
    /// The writes, oldest first.
    pub(super) all: Vec<&'a P::Write>,
    /// The number of writes that were unsynced before the step.
    pub(super) earlier: usize,
    /// The number of writes at the start of `all` that the step has synced.
    pub(super) synced: usize,
}

impl<'a, P: Protocol> Writes<'a, P> {
    /// Returns the pending writes of `host` after `effects`.
    pub(super) fn of(host: &'a Host<P>, effects: &'a [Effect<P>]) -> Self {
        let mut all: Vec<&P::Write> = host.unsynced().iter().collect();
        let earlier = all.len();
        let mut synced = 0;
        for effect in effects {
            match effect {
                Effect::Write(write) => all.push(write),
                Effect::Sync => synced = all.len(),
                Effect::Send { .. } | Effect::Broadcast(_) | Effect::Reply { .. } => {}
            }
        }
        Self {
            all,
            earlier,
            synced,
        }
    }

    /// Returns the host's disk with the synced writes and the oldest `kept` of the others.
    fn applied(&self, protocol: &P, host: &Host<P>, kept: usize) -> P::Disk {
        let mut disk = host.durable(protocol).clone();
        for write in &self.all[..self.synced + kept] {
            protocol.apply(&mut disk, write);
        }
        disk
    }

    /// Returns the number of writes that a crash may lose.
    pub(super) fn unsynced(&self) -> usize {
        self.all.len() - self.synced
    }

    /// Returns the step's last write that reaches the disk in a crash that keeps `kept` unsynced writes, if any does.
    pub(super) fn last_durable(&self, kept: usize) -> Option<&'a P::Write> {
        let surviving = self.synced + kept;
        (surviving > self.earlier).then(|| self.all[surviving - 1])
    }

    /// Returns the name of the crash that keeps `kept` unsynced writes.
    pub(super) fn point(&self, protocol: &P, kept: usize) -> &'static str {
        let last = self.last_durable(kept);
        last.map_or("crash", |write| protocol.write_name(write))
    }
}
