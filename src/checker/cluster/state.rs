//! One state of a cluster.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};

use super::bounds::Faults;
use super::network::Network;
use super::outage::HostOutages;
use super::protocol::{Effect, Protocol};
use super::reads::{View, note};
use super::structural::structural;

/// One state of a cluster. Its parts are shared between states: a transition copies only the node
/// that acts.
///
/// Each field can also be read by a method of its name. Those note the read: see
/// [`Protocol::claims_note_reads`].
#[derive(Serialize)]
#[serde(bound = "")]
pub struct State<P: Protocol> {
    pub hosts: Vec<Arc<Host<P>>>,
    /// The messages in flight.
    pub network: Arc<Network<P::Message>>,
    /// How far each client is.
    pub clients: Vec<Client>,
    /// The faults that may still strike.
    pub left: Faults,
    /// The isolated nodes, one bit each.
    pub isolated: u8,
    /// The crash points that struck, since a node was last started, while the node had work in
    /// hand: one bit each, in the order of [`Protocol::crash_points`]; the highest bit is a crash at
    /// rest. Forgotten at the next start, lest it double every later state.
    pub struck: u32,
    /// History for the properties.
    pub ghost: Arc<P::Ghost>,
}

/// The clients and faults of a [`State`], whose fields these are.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Counts {
    /// [`State::clients`]
    pub clients: Vec<Client>,
    /// [`State::left`]
    pub left: Faults,
    /// [`State::isolated`]
    pub isolated: u8,
    /// [`State::struck`]
    pub struck: u32,
}

/// How far a client is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default, Serialize)]
pub struct Client {
    /// Number of calls made.
    pub made: u8,
    /// Whether the latest call is unanswered.
    pub waiting: bool,
}

/// One node: what runs on it and what its disk holds.
///
/// `machine` and `lives` are its fields, one step behind it.
pub struct Host<P: Protocol> {
    running: Running<P>,
    /// The disk where it differs from the machine's own image: when the node is stopped, or when
    /// something is not synced.
    stored: Option<Box<Stored<P>>>,
    /// The image that a data loss restores.
    backup: Option<Arc<P::Disk>>,
    outages: HostOutages,
    /// The node, counted from 1, whose reads are noted; 0 if none are.
    watched: u8,
}

/// What runs on a node.
pub struct Running<P: Protocol> {
    /// The core, if it runs.
    pub machine: Option<P::Machine>,
    /// How often it was started.
    pub lives: u8,
}

#[derive(Serialize)]
#[serde(bound = "")]
struct Stored<P: Protocol> {
    /// What survives any crash.
    synced: P::Disk,
    /// Written later, in order; empty when stopped.
    unsynced: Vec<P::Write>,
}

structural!(State {
    hosts,
    network,
    clients,
    left,
    isolated,
    struck,
    ghost,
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
    }
}

impl<P: Protocol> Eq for Host<P> {}

impl<P: Protocol> Hash for Host<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (**self).hash(hasher);
        self.stored.hash(hasher);
        // Where there are none, hosts hash as they do without this field.
        if let Some(backup) = &self.backup {
            backup.hash(hasher);
        }
        if self.outages != HostOutages::default() {
            self.outages.hash(hasher);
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
    /// History for the properties.
    #[must_use]
    pub fn ghost(&self) -> &P::Ghost {
        note(View::GHOST);
        &self.ghost
    }

    /// How far each client is.
    #[must_use]
    pub fn clients(&self) -> &[Client] {
        note(View::CLIENTS);
        &self.clients
    }

    /// The faults that may still strike.
    #[must_use]
    pub fn left(&self) -> &Faults {
        note(View::LEFT);
        &self.left
    }

    /// The isolated nodes, one bit each.
    #[must_use]
    pub fn isolated(&self) -> u8 {
        note(View::ISOLATED);
        self.isolated
    }

    /// The crash points that struck, one bit each.
    #[must_use]
    pub fn struck(&self) -> u32 {
        note(View::STRUCK);
        self.struck
    }

    /// Clients and faults; that they are read is not noted.
    pub(super) fn counts(&self) -> Counts {
        self.counts_with(self.clients.clone())
    }

    /// The same, for clients that the caller has at hand.
    pub(super) fn counts_with(&self, clients: Vec<Client>) -> Counts {
        Counts {
            clients,
            left: self.left,
            isolated: self.isolated,
            struck: self.struck,
        }
    }

    pub(super) fn set_counts(&mut self, counts: Counts) {
        Counts {
            clients: self.clients,
            left: self.left,
            isolated: self.isolated,
            struck: self.struck,
        } = counts;
    }

    /// Which faults may still strike nodes, queries and publications: one of each that may.
    pub(super) fn node_faults(&self) -> Faults {
        note(View::NODE_FAULTS);
        self.left.open().of_nodes()
    }

    /// Which faults may still strike messages: one of each that may.
    pub(super) fn message_faults(&self) -> Faults {
        note(View::MESSAGE_FAULTS);
        self.left.open().of_messages()
    }

    /// The machine of `node`, if it runs.
    #[must_use]
    pub fn machine(&self, node: usize) -> Option<&P::Machine> {
        self.hosts[node].machine.as_ref()
    }

    /// The running machines with their nodes.
    pub fn machines(&self) -> impl Iterator<Item = (usize, &P::Machine)> {
        let hosts = self.hosts.iter().enumerate();
        hosts.filter_map(|(node, host)| Some((node, host.machine.as_ref()?)))
    }

    /// Whether messages pass between two nodes; a node always reaches itself.
    #[must_use]
    pub fn connected(&self, a: usize, b: usize) -> bool {
        a == b || self.isolated() & (1 << a | 1 << b) == 0
    }
}

/// How a step ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The node runs on.
    Runs,
    /// It stopped in order; everything written reaches the disk.
    Closed,
    /// It crashed; this many of the unsynced writes survive.
    Crashed(usize),
}

impl<P: Protocol> Host<P> {
    /// A node that was never started.
    pub(super) fn blank(protocol: &P, node: usize) -> Self {
        let stored = Stored {
            synced: protocol.blank(node),
            unsynced: Vec::new(),
        };
        Self::of(None, 0, Some(stored))
    }

    fn of(machine: Option<P::Machine>, lives: u8, stored: Option<Stored<P>>) -> Self {
        Self {
            running: Running { machine, lives },
            stored: stored.map(Box::new),
            backup: None,
            outages: HostOutages::default(),
            watched: 0,
        }
    }

    /// The same host, whose reads are noted as those of `node`.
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

    /// Whether the node runs.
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

    pub(super) fn backup(&self) -> Option<&P::Disk> {
        self.backup.as_deref()
    }

    pub(super) fn with_backup(self, backup: Option<P::Disk>) -> Self {
        let backup = backup.map(Arc::new);
        Self { backup, ..self }
    }

    /// What is durable: survives any crash.
    #[must_use]
    pub fn durable<'a>(&'a self, protocol: &P) -> &'a P::Disk {
        self.note(View::disk);
        match (&self.stored, &self.running.machine) {
            (Some(stored), _) => &stored.synced,
            (None, Some(machine)) => protocol.disk(machine),
            (None, None) => unreachable!("a stopped node has a stored disk"),
        }
    }

    /// The disk where it differs from the machine's own image, for people.
    pub(super) fn stored(&self) -> &impl Debug {
        &self.stored
    }

    /// What the disk of a stopped node holds.
    pub(super) fn stored_disk(&self) -> Option<&P::Disk> {
        self.stored.as_ref().map(|stored| &stored.synced)
    }

    /// The writes that a crash may lose, oldest first.
    #[must_use]
    pub fn unsynced(&self) -> &[P::Write] {
        self.note(View::host);
        self.stored.as_ref().map_or(&[], |s| &s.unsynced)
    }

    /// The image with every write applied.
    pub(super) fn written(&self, protocol: &P) -> P::Disk {
        self.image(protocol, &[], self.unsynced().len())
    }

    /// Returns the disk after `effects`, with the oldest `kept` of the writes that are then unsynced.
    pub(super) fn image(&self, protocol: &P, effects: &[Effect<P>], kept: usize) -> P::Disk {
        let writes = Writes::of(self, effects);
        let mut disk = self.durable(protocol).clone();
        for write in &writes.all[..writes.synced + kept] {
            protocol.apply(&mut disk, write);
        }
        disk
    }

    /// Which life runs, or ran last, counted from 0.
    pub(super) fn life(&self) -> u8 {
        self.lives.saturating_sub(1)
    }

    /// A copy on an empty disk, or on what the backup holds.
    pub(super) fn wiped(&self, protocol: &P, node: usize) -> Self {
        let stored = Stored {
            synced: self.backup_or_blank(protocol, node),
            unsynced: Vec::new(),
        };
        Self {
            backup: self.backup.clone(),
            outages: self.outages,
            ..Self::of(None, self.lives, Some(stored))
        }
    }

    /// What a lost disk comes back as.
    pub(super) fn backup_or_blank(&self, protocol: &P, node: usize) -> P::Disk {
        self.note(View::host);
        match &self.backup {
            Some(backup) => P::Disk::clone(backup),
            None => protocol.blank(node),
        }
    }

    /// The node after a step left `machine` and carried out `effects`.
    pub(super) fn after(
        &self,
        protocol: &P,
        machine: P::Machine,
        lives: u8,
        effects: &[Effect<P>],
        end: End,
    ) -> Self {
        let (backup, outages) = (self.backup.clone(), self.outages);
        let writes = Writes::of(self, effects);
        if end == End::Runs && writes.unsynced() == 0 {
            return Self {
                backup,
                outages,
                ..Self::of(Some(machine), lives, None)
            };
        }
        let survive = match end {
            End::Runs => writes.synced,
            End::Closed => writes.all.len(),
            End::Crashed(kept) => writes.synced + kept,
        };
        let mut synced = self.durable(protocol).clone();
        for write in &writes.all[..survive] {
            protocol.apply(&mut synced, write);
        }
        let (machine, unsynced) = match end {
            End::Runs => (
                Some(machine),
                writes.all[survive..].iter().map(|&w| w.clone()).collect(),
            ),
            End::Closed | End::Crashed(_) => (None, Vec::new()),
        };
        Self {
            backup,
            outages,
            ..Self::of(machine, lives, Some(Stored { synced, unsynced }))
        }
    }
}

/// The writes on their way to a disk: those unsynced before a step and those of the step.
pub(super) struct Writes<'a, P: Protocol> {
    /// Oldest first.
    pub(super) all: Vec<&'a P::Write>,
    /// How many of them were unsynced before the step.
    pub(super) earlier: usize,
    /// How many of them are synced now.
    pub(super) synced: usize,
}

impl<'a, P: Protocol> Writes<'a, P> {
    /// The writes of `host` once `effects` were carried out.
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

    /// How many a crash may lose.
    pub(super) fn unsynced(&self) -> usize {
        self.all.len() - self.synced
    }

    /// Name of the crash that leaves `kept` unsynced writes: after the last write of the step that
    /// reached the disk, `crash` if none did.
    pub(super) fn point(&self, protocol: &P, kept: usize) -> &'static str {
        match self.synced + kept {
            survive if survive > self.earlier => protocol.write_name(self.all[survive - 1]),
            _ => "crash",
        }
    }
}
