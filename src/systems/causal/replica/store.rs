//! The durable state of a replica.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use bytes::Bytes;
use concord_base::map::SortedMap;
use concord_base::provable;
use prost::Message as _;
use serde::Serialize;

use super::history::{History, MessageId, Origin};
use super::id_list::IdList;
use super::message::Message;
use super::snapshot::{Snapshot, apply};
use super::waiting::Waiting;
use super::wire::{self, Kind, Update, UpdateError};
use super::{BACKLOG, Delivery};
use crate::orset::Set;
use crate::process::Parameters;
use crate::{Clock, Name, Node, Settings};

/// The durable state of a replica: a checkpoint with all later updates applied.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Store {
    pub(crate) snapshot: Snapshot,
    /// The latest delivered messages of each incarnation, kept while some peer lacks them.
    log: SortedMap<Origin, VecDeque<Bytes>>,
    log_bytes: usize,
    waiting: Waiting<Message>,
    /// The messages that each peer last reported having, indexed by member.
    peers: Vec<Peer>,
    /// The maximum of `log_bytes`, which is [`BACKLOG`] outside models.
    #[serde(skip)]
    pub(super) backlog: usize,
}

/// A peer's latest report of the messages that it has. A report from another incarnation always replaces it, because a
/// peer restored from a backup goes backwards.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Peer {
    heads: IdList,
    /// The latest messages of this replica that the peer has confirmed, and that its `heads` may not reveal.
    confirmed: IdList,
    /// The peer's incarnation that sent the report.
    incarnation: u64,
    /// The number of messages that the peer had delivered. It orders the reports of one incarnation.
    delivered: u64,
}

/// The most significant kind of change that an update made to a store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Progress {
    /// The store is unchanged.
    None,
    /// The only change is that a peer reported different heads (latest delivered messages).
    Heads,
    /// The store has new messages.
    Data,
}

/// The messages that a change delivered, and the peers whose backlog overflowed. See [`Commit`](super::Commit).
#[derive(Default)]
pub(super) struct UpdateResult {
    pub(super) delivered: Vec<Delivery>,
    pub(super) late: Vec<Node>,
}

provable!(
    mod causal_queue {
        impl Store {
            /// Queues a message for delivery, and returns whether it is new.
            fn enqueue(&mut self, message: Message) -> bool {
                self.waiting.insert(message, &self.snapshot.history)
            }

            /// Delivers every message whose dependencies are delivered, then trims the log.
            fn settle(&mut self, settings: &Settings) -> UpdateResult {
                let mut delivered = Vec::new();
                self.waiting.settle(
                    &mut self.snapshot.history,
                    |message, past, history| apply(&mut self.snapshot.sets, message, past, history),
                    |message| {
                        delivered.push(Delivery {
                            sender: message.id.member,
                            seq: message.id.seq,
                            opaque: message.plain.operation.is_none(),
                        });
                        self.log_bytes += message.record.len();
                        let log = self.log.or_default(message.id.origin());
                        log.push_back(message.record);
                    },
                );
                let late = self.trim(settings);
                UpdateResult { delivered, late }
            }
        }
    }
);

impl Store {
    /// Returns the store of a member with an empty disk and a clock of zeros.
    pub fn new(settings: &Settings) -> Self {
        let members = settings.group.size();
        Self {
            snapshot: Snapshot {
                history: History::empty(members),
                sets: SortedMap::new(),
            },
            log: SortedMap::new(),
            log_bytes: 0,
            waiting: Waiting::new(),
            peers: vec![Peer::default(); members],
            backlog: BACKLOG,
        }
    }

    /// Returns the store of a member that has never run. The messages that the group's initial clock counts have the
    /// incarnation 0, and every peer has confirmed them.
    ///
    /// # Errors
    /// If that clock does not fit the group, or has an entry beyond 32 bits.
    pub fn initial(settings: &Settings) -> Result<Self, UpdateError> {
        let Settings { group, me, initial } = settings;
        if initial.entries().len() != group.size() {
            return Err(UpdateError::Inconsistent("number of entries"));
        }
        let mut store = Self::new(settings);
        let members = group.nodes().filter(|member| initial.get(*member) > 0);
        let spans = members.map(|member| wire::Span {
            first: wire::Id::of(group, MessageId::new((member, 0), 1)),
            last: initial.get(member),
            parents: Vec::new(),
        });
        let snapshot = wire::Snapshot {
            spans: spans.collect(),
            elements: Vec::new(),
        };
        store.snapshot = Snapshot::decode(group, &snapshot)?;
        let own = store.snapshot.history.heads_of(*me).to_vec();
        for peer in group.peers(*me) {
            store.peers[peer.index()].heads = own.clone().into();
        }
        Ok(store)
    }

    /// Replaces [`BACKLOG`], so that a model can exceed it. A checkpoint does not store the value.
    #[must_use]
    pub fn with_backlog(self, backlog: usize) -> Self {
        Self { backlog, ..self }
    }

    /// Sets the limits that a checkpoint does not store.
    pub(crate) fn with_parameters(mut self, parameters: Parameters) -> Self {
        self.waiting.set_capacity(parameters.list_capacity);
        self.with_backlog(parameters.backlog)
    }

    /// Returns the encoded messages that are kept for peers.
    pub fn logged(&self) -> impl Iterator<Item = &Bytes> {
        self.log.values().flatten()
    }

    /// Applies an update atomically, and returns the delivered messages in order.
    ///
    /// # Errors
    /// If the update is malformed or from another group. Nothing changes.
    pub fn apply(
        &mut self,
        settings: &Settings,
        update: &Update,
    ) -> Result<(Progress, Vec<Delivery>), UpdateError> {
        let (progress, settled) = self.update(settings, update)?;
        Ok((progress, settled.delivered))
    }

    /// Like [`Self::apply`], but also returns the peers whose backlog has overflowed.
    pub(super) fn update(
        &mut self,
        settings: &Settings,
        Update(update): &Update,
    ) -> Result<(Progress, UpdateResult), UpdateError> {
        // Everything that can fail comes before the first change, so that a rejected update changes nothing.
        let sender = update.sender.as_ref();
        let sender = sender.map(|it| Peer::decode(settings, it)).transpose()?;
        let messages = decode_messages(settings, &update.messages)?;
        let joined = match &update.snapshot {
            Some(snapshot) => {
                (self.snapshot).join(&Snapshot::decode(&settings.group, snapshot)?)?
            }
            None => None,
        };

        let mut progress = Progress::None;
        if let Some((node, report)) = sender {
            progress = self.peers[node.index()].replace(report);
        }
        if let Some(joined) = joined {
            let old = mem::replace(&mut self.snapshot, joined).history;
            self.waiting.wake_all();
            let new = &self.snapshot.history;
            // A log must end with the last message of its incarnation.
            (self.log).retain(|origin, _| old.last(*origin) == new.last(*origin));
            self.log_bytes = self.log.values().flatten().map(Bytes::len).sum();
            progress = Progress::Data;
        }
        for message in messages {
            if self.enqueue(message) {
                progress = Progress::Data;
            }
        }
        Ok(match progress {
            Progress::None => (progress, UpdateResult::default()),
            // A report alone delivers nothing, but it may allow the log to be trimmed.
            _ => (progress, self.settle(settings)),
        })
    }

    /// Delivers a message that this replica submitted. Equivalent to [`Self::apply`] with only that message.
    pub(super) fn submit(&mut self, settings: &Settings, message: Message) -> UpdateResult {
        self.enqueue(message);
        self.settle(settings)
    }

    /// Drops the messages that no peer can use, and the oldest ones beyond [`BACKLOG`]. Returns the peers that need a
    /// snapshot because of this.
    fn trim(&mut self, settings: &Settings) -> Vec<Node> {
        if self.log_bytes <= self.backlog && self.trim_by_incarnation(settings) {
            return Vec::new();
        }
        self.trim_by_peer(settings)
    }

    /// Drops the messages that no peer can use. Returns `false` if it had to leave an incarnation to
    /// [`Self::trim_by_peer`].
    ///
    /// One peer that needs an incarnation's whole log ends the search. The slowest peer usually needs all logs, so the
    /// next search starts with the same peer, and only a log that shrinks costs a visit to every peer.
    fn trim_by_incarnation(&mut self, settings: &Settings) -> bool {
        let mut slowest = 0;
        let mut is_complete = true;
        self.log.retain(|origin, records| {
            let member = origin.0;
            let logged = records.len() as u64;
            let mut needed = 0;
            let mut is_exact = true;
            for index in (slowest..self.peers.len()).chain(0..slowest) {
                let peer = &self.peers[index];
                if index == settings.me.index() {
                    continue;
                }
                let theirs = (peer.heads.of_member(member)).chain(peer.confirmed.of_member(member));
                match self.snapshot.history.count_missing(*origin, theirs) {
                    Some(count) if count == logged => {
                        slowest = index;
                        return true;
                    }
                    Some(count) if count < logged => needed = needed.max(count),
                    // The peer gets a snapshot, because its first missing message is gone.
                    Some(_) => {}
                    None => is_exact = false,
                }
            }
            is_complete &= is_exact;
            while is_exact
                && records.len() as u64 > needed
                && let Some(record) = records.pop_front()
            {
                self.log_bytes -= record.len();
            }
            !records.is_empty()
        });
        is_complete
    }

    /// Implements [`Self::trim`] for any store, by one walk of the history for each peer.
    fn trim_by_peer(&mut self, settings: &Settings) -> Vec<Node> {
        let mut needed = BTreeMap::new();
        let mut timely = Vec::new();
        for peer in settings.group.peers(settings.me) {
            let missing = self.missing(peer);
            for from in &missing {
                // If the first missing message is gone, the peer gets a snapshot and has no use for the later ones.
                if let Some(records) = self.records(*from) {
                    let count = needed.entry(from.origin()).or_insert(0);
                    *count = records.len().max(*count);
                }
            }
            // Only a peer that the log could serve until now becomes late in this call.
            if self.log_bytes > self.backlog && self.has_records(&missing) {
                timely.push((peer, missing));
            }
        }
        self.log.retain(|origin, records| {
            let needed = needed.get(origin).copied().unwrap_or(0);
            // The latest message stays, so that one large message does not cost a snapshot.
            while (records.len() > needed || (self.log_bytes > self.backlog && records.len() > 1))
                && let Some(record) = records.pop_front()
            {
                self.log_bytes -= record.len();
            }
            !records.is_empty()
        });
        timely.retain(|(_, missing)| !self.has_records(missing));
        timely.into_iter().map(|(peer, _)| peer).collect()
    }

    /// Returns the first message of each incarnation that `peer` lacks.
    pub(super) fn missing(&self, peer: Node) -> Vec<MessageId> {
        let peer = &self.peers[peer.index()];
        let theirs = peer.heads.iter().chain(&*peer.confirmed).copied();
        self.snapshot.history.missing(theirs)
    }

    fn missing_own(&self, settings: &Settings, peer: Node) -> Vec<MessageId> {
        let mut missing = self.missing(peer);
        missing.retain(|id| id.member == settings.me);
        missing
    }

    /// Returns the message `from` and the later ones of its incarnation, or `None` if the log no longer has them all.
    fn records(&self, from: MessageId) -> Option<impl ExactSizeIterator<Item = &Bytes>> {
        let records = self.log.get(&from.origin())?;
        let count = self.snapshot.history.last(from.origin()) + 1 - from.seq;
        let start = records.len().checked_sub(usize::try_from(count).ok()?)?;
        Some(records.range(start..))
    }

    fn has_records(&self, missing: &[MessageId]) -> bool {
        missing.iter().all(|from| self.records(*from).is_some())
    }

    fn all_records(
        &self,
        missing: Vec<MessageId>,
    ) -> Option<impl Iterator<Item = (MessageId, &Bytes)>> {
        let ranges = missing.into_iter().map(|from| {
            let ids = (from.seq..).map(move |seq| MessageId { seq, ..from });
            Some(ids.zip(self.records(from)?))
        });
        Some(ranges.collect::<Option<Vec<_>>>()?.into_iter().flatten())
    }

    /// Returns this node's messages that `peer` lacks, in order, or `None` if the log no longer has them all.
    pub(super) fn own_records(
        &self,
        settings: &Settings,
        peer: Node,
    ) -> Option<impl Iterator<Item = (MessageId, &Bytes)>> {
        self.all_records(self.missing_own(settings, peer))
    }

    /// Returns an update that names this replica's latest messages (its heads), but carries no messages or snapshot.
    pub(super) fn update_for(
        &self,
        settings: &Settings,
        incarnation: u64,
        peer: Node,
        kind: Kind,
    ) -> Update {
        let history = &self.snapshot.history;
        // The peer may not know a later incarnation among this replica's heads. It could then not tell which of its own
        // heads this replica has, so these are named too.
        let mut confirmed = self.peers[peer.index()].heads.to_vec();
        confirmed.retain(|id| {
            let mut heads = history.heads_of(id.member).iter();
            history.contains(*id) && heads.all(|head| head.origin() != id.origin())
        });
        let sender = Peer {
            heads: history.heads().to_vec().into(),
            confirmed: confirmed.into(),
            incarnation,
            delivered: history.counts().entries().iter().sum(),
        };
        Update(wire::Fields {
            kind: kind.into(),
            sender: Some(sender.encode(settings, settings.me)),
            ..wire::Fields::default()
        })
    }

    /// Adds the messages that `peer` lacks to an update, or a snapshot if the log no longer has them all.
    pub(super) fn add_missing(&self, settings: &Settings, peer: Node, Update(update): &mut Update) {
        match self.all_records(self.missing(peer)) {
            Some(records) => update.messages = records.map(|it| it.1.clone()).collect(),
            None => update.snapshot = Some(self.snapshot.encode(&settings.group)),
        }
    }

    /// Returns whether this replica has a message of every incarnation among the heads that `peer` last reported.
    pub(super) fn knows_incarnations_of(&self, peer: Node) -> bool {
        let mut heads = self.peers[peer.index()].heads.iter();
        heads.all(|head| self.snapshot.history.last(head.origin()) > 0)
    }

    /// Returns whether `peer` last reported messages that are not delivered here.
    pub fn is_behind(&self, peer: Node) -> bool {
        let mut heads = self.peers[peer.index()].heads.iter();
        heads.any(|head| !self.contains(*head))
    }

    /// Returns whether `peer` lacks messages of this node that are no longer in the log.
    pub fn is_late(&self, settings: &Settings, peer: Node) -> bool {
        !self.has_records(&self.missing_own(settings, peer))
    }

    /// Returns whether a message is delivered.
    pub fn contains(&self, id: MessageId) -> bool {
        self.snapshot.history.contains(id)
    }

    /// Returns the number of delivered messages of each member.
    pub const fn clock(&self) -> &Clock {
        self.snapshot.history.counts()
    }

    /// Returns the latest messages of each member: one, unless its incarnations have forked. Stores with equal
    /// heads have delivered the same messages.
    pub fn heads(&self) -> &[MessageId] {
        self.snapshot.history.heads()
    }

    /// Returns the latest delivered messages (heads) of `peer`, as it last reported them.
    pub fn heads_of(&self, peer: Node) -> &[MessageId] {
        &self.peers[peer.index()].heads
    }

    /// Returns whether no two delivered messages have the same member and sequence number.
    pub fn is_linear(&self) -> bool {
        self.snapshot.history.is_linear()
    }

    /// Returns the nonempty OR-set of each user.
    pub const fn sets(&self) -> &SortedMap<Name, Set<MessageId>> {
        &self.snapshot.sets
    }

    /// Returns the OR-set of a user.
    pub fn set(&self, user: &Name) -> &Set<MessageId> {
        self.snapshot.set(Some(user))
    }

    /// Returns the received messages that wait for a dependency.
    pub fn waiting(&self) -> impl Iterator<Item = MessageId> {
        self.waiting.iter().map(|message| message.id)
    }

    /// Returns the encoded messages that wait for a dependency.
    pub(super) fn waiting_records(&self) -> impl Iterator<Item = &Bytes> {
        self.waiting.iter().map(|message| &message.record)
    }

    /// Returns the sequence numbers of this node's messages that are kept for some peer, in ascending order.
    pub fn unconfirmed(&self, settings: &Settings) -> Vec<u64> {
        let own = self
            .log
            .iter()
            .filter(|(origin, _)| origin.0 == settings.me);
        let seqs = own.flat_map(|(origin, records)| {
            let last = self.snapshot.history.last(*origin);
            last + 1 - records.len() as u64..=last
        });
        let mut seqs: Vec<u64> = seqs.collect();
        seqs.sort_unstable();
        seqs
    }

    /// Returns the number of this node's messages that `peer` has confirmed.
    pub fn acked(&self, settings: &Settings, peer: Node) -> u64 {
        let missing = self.missing_own(settings, peer).into_iter();
        let counts = missing.map(|from| self.snapshot.history.last(from.origin()) + 1 - from.seq);
        self.clock().get(settings.me) - counts.sum::<u64>()
    }

    /// Encodes the store as a checkpoint.
    pub fn to_bytes(&self, settings: &Settings) -> Vec<u8> {
        let peers = settings.group.peers(settings.me);
        let peers = peers.map(|peer| self.peers[peer.index()].encode(settings, peer));
        let checkpoint = wire::Checkpoint {
            snapshot: self.snapshot.encode(&settings.group),
            log: self.log.values().flatten().cloned().collect(),
            waiting: self.waiting_records().cloned().collect(),
            peers: peers.collect(),
        };
        checkpoint.encode_to_vec()
    }

    /// Decodes a checkpoint.
    ///
    /// # Errors
    /// If the checkpoint is malformed or from another group.
    pub fn from_bytes(settings: &Settings, bytes: &Bytes) -> Result<Self, UpdateError> {
        Self::restore(settings, &wire::decode(bytes)?)
    }

    pub(crate) fn restore(
        settings: &Settings,
        checkpoint: &wire::Checkpoint,
    ) -> Result<Self, UpdateError> {
        let mut store = Self::new(settings);
        store.snapshot = Snapshot::decode(&settings.group, &checkpoint.snapshot)?;
        for peer in &checkpoint.peers {
            let (node, peer) = Peer::decode(settings, peer)?;
            store.peers[node.index()] = peer;
        }
        let history = &store.snapshot.history;
        for Message { id, record, .. } in decode_messages(settings, &checkpoint.log)?
            .into_iter()
            .rev()
        {
            let records = store.log.or_default(id.origin());
            // `Store::records` finds a message by its distance from the incarnation's last one, so a log must end there
            // and have no gap.
            if !history.contains(id) || id.seq + records.len() as u64 != history.last(id.origin()) {
                return Err(UpdateError::Inconsistent("log"));
            }
            store.log_bytes += record.len();
            records.push_front(record);
        }
        for message in decode_messages(settings, &checkpoint.waiting)? {
            store.enqueue(message);
        }
        store.settle(settings);
        Ok(store)
    }
}

impl Peer {
    /// Replaces the peer's report, unless the new one is stale or names the same messages.
    fn replace(&mut self, new: Self) -> Progress {
        // Two connections join each pair, so reports overtake each other. A stale one would cost a snapshot.
        let is_stale = new.incarnation == self.incarnation && new.delivered < self.delivered;
        let is_same = (&new.heads, &new.confirmed) == (&self.heads, &self.confirmed);
        if is_stale || is_same {
            return Progress::None;
        }
        *self = new;
        Progress::Heads
    }

    fn encode(&self, settings: &Settings, node: Node) -> wire::Peer {
        wire::Peer {
            name: settings.group.name(node).to_string(),
            heads: wire::Id::all(&settings.group, &self.heads),
            confirmed: wire::Id::all(&settings.group, &self.confirmed),
            incarnation: self.incarnation,
            delivered: self.delivered,
        }
    }

    fn decode(settings: &Settings, wire: &wire::Peer) -> Result<(Node, Self), UpdateError> {
        let peer = Self {
            heads: wire::Id::read_all(&settings.group, &wire.heads)?.into(),
            confirmed: wire::Id::read_all(&settings.group, &wire.confirmed)?.into(),
            incarnation: wire.incarnation,
            delivered: wire.delivered,
        };
        Ok((wire::peer(settings, &wire.name)?, peer))
    }
}

fn decode_messages(settings: &Settings, records: &[Bytes]) -> Result<Vec<Message>, UpdateError> {
    let mut messages = Vec::new();
    for record in records {
        messages.push(Message::decode(settings, record)?);
    }
    Ok(messages)
}

#[cfg(test)]
mod tests;
