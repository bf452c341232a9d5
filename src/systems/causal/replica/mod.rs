//! The core that nodes run: causal delivery that survives lost, restored and cloned disks (spec 6.9).
//!
//! Guarantee: a message delivered by one live replica is eventually delivered by all that are connected to it, exactly
//! once and in causal order, and replicas with equal heads have equal sets. Assumption: every start uses an incarnation
//! that the member has never used.
//!
//! A message is identified by its member, incarnation and sequence number, so an outdated disk cannot reuse an
//! identifier. Safety never depends on a replica's knowledge of its peers; that knowledge only selects what to send.

pub(super) mod buffer;
mod canonical;
mod cursor;
mod history;
mod id_list;
pub mod journal;
mod message;
mod queues;
mod snapshot;
mod spans;
mod store;
pub mod transfer;
mod waiting;
pub(super) mod wire;

use std::sync::Arc;

pub use history::MessageId;
use message::Message;
pub use message::PlainMessage;
use serde::Serialize;
use store::UpdateResult;
pub use store::{Progress, Store};
pub(crate) use waiting::LIST_CAPACITY;
use wire::Kind;
pub use wire::{Update, UpdateError};

use crate::{FramedRequest, Node, Settings, SubmitError, Submitted, framed};

/// The maximum total size, in bytes, of the messages that a node keeps for its peers. A peer that lacks more gets the
/// whole state.
pub const BACKLOG: usize = 64 << 20;

/// The highest sequence number, because the entries of a message's vector clock have 32 bits.
const MAX_SEQ: u64 = u32::MAX as u64;

/// One member of a group, without files or connections. [`Process`](crate::Process) adds the files.
///
/// ```
/// use concord_causal::replica::{Replica, Store};
/// use concord_causal::{FramedRequest, Group, Node, Settings};
///
/// let group = Group::new(["a".into(), "b".into()])?;
/// let [mut a, mut b] = [Node(0), Node(1)].map(|me| {
///     let settings = Settings::new(group.clone(), me);
///     let store = Store::new(&settings);
///     Replica::new(settings.into(), store, 1)
/// });
/// a.submit(&FramedRequest::Create { user: "u".into(), mailbox: "inbox".into(), tag: "t".into() })?;
/// b.receive(a.offer(Node(1)))?;
/// assert_eq!(b.store().sets(), a.store().sets());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Replica {
    settings: Arc<Settings>,
    incarnation: u64,
    store: Store,
}

/// One delivered message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Delivery {
    pub sender: Node,
    /// The message's sequence number.
    pub seq: u64,
    /// Whether the payload was not a well-formed operation.
    pub opaque: bool,
}

/// A change of the [`Store`]. It must be written before any other result of its step is used.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Commit {
    /// The update that repeats the change when passed to [`Store::apply`].
    pub update: Update,
    /// Whether the write must be synced. It need not be if it only records which messages a peer has.
    pub needs_sync: bool,
    /// The messages that the step delivered, in order, excluding those adopted through a snapshot.
    pub delivered: Vec<Delivery>,
    /// The peers whose backlog overflowed in this step. They will get a snapshot instead.
    pub late: Vec<Node>,
}

impl Replica {
    /// Starts an incarnation, whose number must be nonzero and never used before by this member.
    pub fn new(settings: Arc<Settings>, store: Store, incarnation: u64) -> Self {
        Self {
            settings,
            incarnation,
            store,
        }
    }

    /// Returns the group and this replica's identity in it.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the number that identifies this run (incarnation) of the replica.
    pub const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Returns the durable state, with all commits applied.
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Checks a request's preconditions, and delivers its message locally.
    ///
    /// # Errors
    /// The first failed precondition (spec 7.3). Nothing changes.
    pub fn submit(&mut self, request: &FramedRequest) -> Result<(Submitted, Commit), SubmitError> {
        let message = self.draft(request)?;
        let submitted = Submitted {
            seq: message.id.seq,
            clock: message.plain.stamp.clone(),
            wire: framed::frame(&message.record),
        };
        let update = Update::of_messages(vec![message.record.clone()]);
        let UpdateResult { delivered, late } = self.store.submit(&self.settings, message);
        let commit = Commit {
            update,
            needs_sync: true,
            delivered,
            late,
        };
        Ok((submitted, commit))
    }

    fn draft(&self, request: &FramedRequest) -> Result<Message, SubmitError> {
        let snapshot = &self.store.snapshot;
        let payload = request.msg_for(snapshot.set(request.user()))?;
        let id = snapshot.history.next(self.settings.me, self.incarnation);
        if id.seq > MAX_SEQ {
            return Err(SubmitError::ClockOverflow(id.seq - 1));
        }
        Ok(Message::new(
            &self.settings,
            id,
            snapshot.history.heads(),
            payload,
        ))
    }

    /// Returns the message that [`Self::submit`] would deliver, without its incarnations.
    #[cfg(feature = "trace")]
    pub(super) fn preview(&self, request: &FramedRequest) -> Option<PlainMessage> {
        self.draft(request).ok().map(|message| *message.plain)
    }

    /// Returns a request for `peer` that names this replica's latest messages (its heads), but carries no messages.
    pub fn probe(&self, peer: Node) -> Update {
        self.store
            .update_for(&self.settings, self.incarnation, peer, Kind::Request)
    }

    /// Returns a request with this replica's heads, and those of its own messages that `peer` lacks. Liveness requires
    /// that requests are repeated for every peer, even without new messages.
    pub fn offer(&self, peer: Node) -> Update {
        let mut update = self.probe(peer);
        // If the log no longer has them all, none is sent. The peer's incomplete reply then leads to a snapshot.
        let own = self.store.own_records(&self.settings, peer);
        update.0.messages = own.into_iter().flatten().map(|it| it.1.clone()).collect();
        update
    }

    /// Handles a request or reply from a peer. Returns the change to persist, and the update to send back afterwards.
    ///
    /// A reply carries all messages that the requester lacks. If the replier still lacks messages, one more request
    /// carries them.
    ///
    /// # Errors
    /// If the update is malformed or from another group. Nothing changes.
    pub fn receive(
        &mut self,
        update: Update,
    ) -> Result<(Option<Commit>, Option<Update>), UpdateError> {
        let peer = update.peer(&self.settings)?;
        let kind = update.kind()?;
        // The update is applied first, because the answer depends on the peer's new report and on its messages.
        let commit = self.apply(update)?;
        let kind = self.answer_kind(peer, kind);
        Ok((commit, kind.map(|kind| self.answer(peer, kind))))
    }

    /// Returns the kind of the answer to an applied update from `peer`, or `None` if it needs no answer.
    fn answer_kind(&self, peer: Node, kind: Kind) -> Option<Kind> {
        match kind {
            Kind::Request if self.store.is_behind(peer) => Some(Kind::IncompleteReply),
            Kind::Request => Some(Kind::Reply),
            Kind::IncompleteReply => Some(Kind::Request),
            Kind::Reply | Kind::Local => None,
        }
    }

    /// Returns an update with this replica's heads, and the messages of any member that `peer` lacks.
    fn answer(&self, peer: Node, kind: Kind) -> Update {
        let mut answer = self
            .store
            .update_for(&self.settings, self.incarnation, peer, kind);
        if kind == Kind::Request || self.store.knows_incarnations_of(peer) {
            // An unknown incarnation hides which older messages the peer has. Its next request makes that known.
            self.store.add_missing(&self.settings, peer, &mut answer);
        }
        answer
    }

    /// Applies an update, and returns the change to persist if the store changed.
    ///
    /// # Errors
    /// If the update is malformed or from another group. Nothing changes.
    pub fn apply(&mut self, update: Update) -> Result<Option<Commit>, UpdateError> {
        let (progress, result) = self.store.update(&self.settings, &update)?;
        Ok(Commit::of(update, progress, result))
    }
}

impl Commit {
    /// Returns the change to persist for an applied update, if the store changed.
    fn of(mut update: Update, progress: Progress, result: UpdateResult) -> Option<Self> {
        let UpdateResult { delivered, late } = result;
        // The store already had these messages, so the journal needs only the peer's report.
        if progress == Progress::Heads {
            (update.0.messages, update.0.snapshot) = Default::default();
        }
        (progress != Progress::None).then_some(Self {
            update,
            // Safety does not depend on a peer's report, so a crash may lose it.
            needs_sync: progress == Progress::Data,
            delivered,
            late,
        })
    }
}
