//! The thread that owns the replica and its files. Other threads send it closures.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use concord_causal::replica::transfer::Packet;
use concord_causal::replica::{MessageId, Replica, UpdateError};
use concord_causal::shell::{self, Unanswered};
use concord_causal::{FramedRequest, Name, Node as Member, SubmitError, Submitted};

use super::super::directory::Folder;
use super::super::error::StoreError;
use super::super::replica::DurableReplica;
use super::duplicates::Incarnations;
use super::{Event, Shared};
use crate::integrity;

/// The number of heartbeats that a peer may miss before its status is unknown.
const MAX_MISSED_HEARTBEATS: u32 = 6;

/// The minimum silence after which a peer's status is unknown, since a sync can delay its replies.
const MIN_SILENCE: Duration = Duration::from_secs(2);

/// The minimum silence after which the unfinished transfers of a peer are discarded, to free their memory.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// A closure to run on the thread that owns the replica. An error stops the node.
pub(super) type Job = Box<dyn FnOnce(&mut OwnerState, &Shared) -> Result<(), StoreError> + Send>;

pub(super) struct OwnerState {
    pub(super) durable: DurableReplica<Folder>,
    /// The result of the latest exchange with each member, indexed by member.
    pub(super) contacts: Vec<Contact>,
    /// The recently heard incarnations of each member.
    incarnations: Vec<Incarnations>,
    recovery: Recovery,
    /// Whether it was reported that no peer has the messages that a repair needs.
    is_loss_reported: bool,
    /// Whether the directory held no message at the start.
    was_empty: bool,
}

/// The result of the latest exchange with a peer since this node started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    None,
    Heard(Instant),
    Incompatible,
}

/// The node's progress in refetching its state from peers after a data loss. Each stage is reported once.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Recovery {
    NotNeeded,
    Behind,
    CaughtUp,
}

/// The state of a node relative to its peers.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The random number that identifies this run of the node's process.
    pub incarnation: u64,
    /// The latest delivered messages of each member. Nodes with equal heads have delivered the same messages.
    pub heads: Vec<MessageId>,
    /// The status of each other member.
    pub peers: BTreeMap<Name, PeerStatus>,
    /// Whether the node still fetches messages that damage destroyed, and so refuses requests.
    pub repairing: bool,
}

/// The synchronization status of one peer, as far as this node knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PeerStatus {
    /// The peer has not been heard since the node started, or for six heartbeats. It may have messages that the node lacks.
    Unknown,
    /// The peer reported messages that the node has not delivered.
    Ahead,
    /// The node has delivered all messages that the peer reported.
    Current,
    /// The peer runs an earlier release, and exchanges no messages until it is upgraded.
    Incompatible,
}

impl Shared {
    /// Runs a job on the thread that owns the replica, and waits for its result.
    pub(super) fn ask<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut OwnerState, &Self) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, Unanswered> {
        self.shell.ask(|answer| -> Job {
            Box::new(|owned, shared| job(owned, shared).map(|result| answer.give(result)))
        })
    }

    pub(super) fn wake_senders(&self) {
        (0..self.peers.len()).for_each(|number| self.shell.sender(number).set());
    }
}

/// Runs jobs until the node is closed.
pub(super) fn own(
    owner: shell::Owner<Job>,
    durable: DurableReplica<Folder>,
    shared: &Shared,
) -> Result<(), StoreError> {
    let mut owned = OwnerState {
        was_empty: durable.replica().store().heads().is_empty(),
        durable,
        contacts: vec![Contact::None; shared.settings.group.size()],
        incarnations: vec![Incarnations::default(); shared.settings.group.size()],
        recovery: Recovery::NotNeeded,
        is_loss_reported: false,
    };
    let mut last_expiry = Instant::now();
    owner.serve(|job| {
        job(&mut owned, shared)?;
        // No timer is needed, because every heartbeat and every failed dial is a job.
        if last_expiry.elapsed() >= TRANSFER_TIMEOUT {
            owned.durable.transfers().expire();
            last_expiry = Instant::now();
        }
        for peer in owned.durable.take_late() {
            let peer = shared.settings.group.name(peer);
            (shared.tell)(Event::Late { peer });
        }
        owned.continue_repair(shared)?;
        owned.durable.tidy()
    })?;
    owned.durable.close()
}

impl OwnerState {
    pub(super) const fn replica(&self) -> &Replica {
        self.durable.replica()
    }

    pub(super) fn submit(
        &mut self,
        shared: &Shared,
        request: &FramedRequest,
    ) -> Result<Result<Submitted, SubmitError>, StoreError> {
        let result = self.durable.submit(request)?;
        if result.is_ok() {
            shared.wake_senders();
        }
        Ok(result)
    }

    /// Handles a packet from `peer`, and returns the packet to send back, with a piece of at most `window` bytes.
    pub(super) fn receive(
        &mut self,
        shared: &Shared,
        peer: Member,
        packet: Packet,
        window: usize,
    ) -> Result<Result<Option<Packet>, UpdateError>, StoreError> {
        let incarnation = packet.update().incarnation();
        let own_before = self.own_count();
        let (commit, answer) = match self.durable.receive(packet, window)? {
            Ok(received) => received,
            Err(error) => return Ok(Err(error)),
        };
        // Peers keep messages until this node confirms them, so an empty directory that needs a snapshot was lost.
        let is_lost = self.was_empty && commit.is_some_and(|commit| commit.update.has_snapshot());
        self.report_loss(shared, own_before, is_lost);
        self.contacts[peer.index()] = Contact::Heard(Instant::now());
        if incarnation.is_some_and(|number| self.incarnations[peer.index()].hear(number)) {
            let peer = shared.settings.group.name(peer);
            (shared.tell)(Event::Duplicate { peer });
        }
        Ok(Ok(answer))
    }

    /// Ends a pending repair once the node has all messages that its peers have reported since the start.
    fn continue_repair(&mut self, shared: &Shared) -> Result<(), StoreError> {
        let is_heard = |peer: Member| matches!(self.contacts[peer.index()], Contact::Heard(_));
        match self.durable.continue_repair(is_heard)? {
            None => {}
            Some(0) => (shared.tell)(Event::Store(integrity::Event::Repaired)),
            Some(_) if self.is_loss_reported => {}
            Some(messages) => {
                self.is_loss_reported = true;
                (shared.tell)(Event::Unrepairable { messages });
            }
        }
        Ok(())
    }

    /// Returns the number of this member's messages that are delivered.
    fn own_count(&self) -> u64 {
        let replica = self.replica();
        replica.store().clock().get(replica.settings().me)
    }

    /// Reports the stages of a recovery after a merge, before which `own_before` own messages were delivered.
    fn report_loss(&mut self, shared: &Shared, own_before: u64, is_lost: bool) {
        let me = shared.settings.me;
        let store = self.durable.replica().store();
        let mut heads = shared
            .settings
            .group
            .peers(me)
            .flat_map(|peer| store.heads_of(peer));
        let is_behind = heads.any(|head| head.member == me && !store.contains(*head));
        let has_gained = self.own_count() > own_before;
        if self.recovery == Recovery::NotNeeded && (is_lost || is_behind || has_gained) {
            self.recovery = Recovery::Behind;
            (shared.tell)(Event::Behind);
        }
        if self.recovery == Recovery::Behind && !is_behind {
            self.recovery = Recovery::CaughtUp;
            (shared.tell)(Event::CaughtUp);
        }
    }

    pub(super) fn status(&self, shared: &Shared) -> Status {
        let max_silence = shared
            .heartbeat()
            .saturating_mul(MAX_MISSED_HEARTBEATS)
            .max(MIN_SILENCE);
        let replica = self.replica();
        let (settings, store) = (replica.settings(), replica.store());
        let peers = settings.group.peers(settings.me).map(|peer| {
            let status = match self.contacts[peer.index()] {
                Contact::Incompatible => PeerStatus::Incompatible,
                _ if store.is_behind(peer) => PeerStatus::Ahead,
                Contact::Heard(time) if time.elapsed() < max_silence => PeerStatus::Current,
                Contact::Heard(_) | Contact::None => PeerStatus::Unknown,
            };
            (settings.group.name(peer).clone(), status)
        });
        Status {
            incarnation: replica.incarnation(),
            heads: store.heads().to_vec(),
            peers: peers.collect(),
            repairing: self.durable.is_repairing(),
        }
    }
}
