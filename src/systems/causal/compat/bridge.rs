//! Compatibility with directories and peers of earlier releases, which identify a message by member and sequence number
//! alone (spec 6.10).
//!
//! Such a peer drops the incarnations of the messages that it delivers. They are needed again when it is upgraded or
//! sends its state, so they are stored at the peer as annotations: messages that wait in its receive log forever. They
//! are not sent in a state snapshot, because a node of storage format 2 fails at its next delivery after
//! adopting one.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use concord_base::map::from_insertions;
use thiserror::Error;

use super::incarnation::{Element, Greeting, Holdings, Welcome};
use crate::replica::{Commit, MessageId, Replica, Store, Update, UpdateError, wire};
use crate::{Name, Node, ReceiveError, Settings, State, framed};

/// The prefix of the `operation` field of an annotation: a dummy message that stores an incarnation number at a peer of
/// an earlier release.
const ANNOTATION: &str = "concord:incarnation ";

/// The state of one connection to a peer of an earlier release.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bridge {
    peer: Node,
    stage: Stage,
    /// The incarnation of this node that the peer expects in a handshake request.
    expected: u64,
    /// The incarnations of this node that the peer had stored as annotations when its state was fetched.
    annotated: BTreeSet<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The peer's state is unknown, and must be fetched as a snapshot.
    Fetch,
    /// The peer's state is fetched, and it will accept messages after another handshake.
    Greet,
    Ready,
    /// The peer's release predates the handshake.
    Plain,
}

/// A request to a peer of an earlier release.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum LegacyRequest {
    /// A handshake request. Pass the reply to [`Bridge::welcomed`].
    Greeting(Greeting),
    /// A batch of this node's messages, as frames. Once the peer confirms it, call [`Bridge::confirmed`].
    Bulk {
        frames: Bytes,
        /// The last message in the batch.
        last: MessageId,
    },
}

/// Why a peer of an earlier release cannot be served until it is upgraded.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum Incompatible {
    /// A member's history has forked: two of its messages have the same sequence number.
    #[error(
        "it runs an earlier release, which cannot follow a member that wrote on a lost, restored or cloned directory"
    )]
    Forked,
    /// The peer needs a snapshot, but its release does not support snapshots.
    #[error("it runs an earlier release, which cannot receive a snapshot")]
    NoSnapshots,
    /// The peer sent invalid data.
    #[error(transparent)]
    Invalid(#[from] UpdateError),
}

impl Store {
    /// Converts the state of an earlier release. `met` holds the last known incarnation of each member, or is empty.
    ///
    /// # Errors
    /// If the state is not of the framed profile, or its annotations are invalid.
    pub fn migrate(state: &State, met: &[u64]) -> Result<Self, UpdateError> {
        let (settings, holdings) = (state.settings(), state.holdings());
        let is_new = holdings.clock.values().all(|count| *count == 0);
        let peers = settings.group.peers(settings.me).filter_map(|peer| {
            let cursor = state.record().cursors.get(peer);
            let head = (cursor > 0).then_some(MessageId::new((settings.me, 0), cursor));
            let met = met.get(peer.index()).copied().unwrap_or(0);
            (!is_new || met != 0).then(|| report(settings, peer, head.as_slice(), met))
        });
        let checkpoint = wire::Checkpoint {
            snapshot: snapshot_of(&holdings),
            log: state.unconfirmed().map(|it| it.record.clone()).collect(),
            waiting: messages_of(&holdings),
            peers: peers.collect(),
        };
        let mut store = Self::restore(settings, &checkpoint)?;
        // Without a known incarnation, only the messages that a peer sent can reveal that it lost its directory.
        for peer in settings.group.peers(settings.me) {
            let ids = store.waiting().chain(store.heads().iter().copied());
            let last = ids.filter(|id| id.member == peer).max();
            let report = &mut store.peers[peer.index()];
            if report.legacy.unwrap_or(0) == 0 {
                report.heads = [&report.heads, last.as_slice()].concat().into();
            }
        }
        Ok(store)
    }
}

impl Replica {
    /// Answers the handshake request of a peer of an earlier release (spec 6.8).
    ///
    /// # Errors
    /// If the greeting is invalid, or the peer needs a state that it cannot represent.
    pub fn greeted(
        &mut self,
        greeting: &Greeting,
    ) -> Result<(Option<Commit>, Welcome), Incompatible> {
        let peer = wire::peer(&self.settings, &greeting.node)?;
        let present = greeting.incarnations.last().copied().unwrap_or(0);
        let met = self.met(peer);
        // Relayed messages do not count: they may be newer than the greeting, and a false alarm can stop the peer.
        let behind = greeting.is_behind(met, || {
            let reported = self.store.heads_of(peer).iter();
            let own = reported.filter(|id| id.member == peer);
            own.map(|id| id.seq).max().unwrap_or(0)
        });
        let mut welcome = Welcome {
            incarnation: self.incarnation,
            met,
            behind,
            ..Welcome::default()
        };
        self.speaking[peer.index()] = 0;
        if behind || greeting.asks {
            welcome.holdings = Some(self.holdings()?);
            return Ok((None, welcome));
        }
        let commit = self.record_peer(peer, present, greeting.holdings.as_ref())?;
        self.speaking[peer.index()] = present;
        welcome.took_over = greeting.holdings.is_some();
        Ok((commit, welcome))
    }

    /// Returns whether batches of messages are accepted from the peer incarnation that sent `greeting`.
    pub fn accepts_bulks(&self, greeting: &Greeting) -> bool {
        let speaking =
            wire::peer(&self.settings, &greeting.node).map(|it| self.speaking[it.index()]);
        speaking.is_ok_and(|it| it != 0 && greeting.incarnations.last() == Some(&it))
    }

    /// Stores and delivers a batch of framed messages from a peer of an earlier release.
    ///
    /// # Errors
    /// If a message fails the validation of spec 6.3. Nothing changes.
    pub fn receive_bulk(&mut self, frames: &Bytes) -> Result<Option<Commit>, UpdateError> {
        let records = framed::unframe(frames).map_err(ReceiveError::Framed)?;
        if framed::senders(frames).contains(self.settings.group.name(self.settings.me)) {
            return Err(UpdateError::FromSelf);
        }
        self.apply(Update::of_messages(records))
    }

    fn met(&self, peer: Node) -> u64 {
        self.store.peers[peer.index()].legacy.unwrap_or(0)
    }

    /// Records a peer's incarnation, and merges its state snapshot if one is given.
    fn record_peer(
        &mut self,
        peer: Node,
        incarnation: u64,
        holdings: Option<&Holdings>,
    ) -> Result<Option<Commit>, UpdateError> {
        let mut sender = report(&self.settings, peer, self.store.heads_of(peer), incarnation);
        let mut update = Update::of_messages(Vec::new());
        if let Some(holdings) = holdings {
            let snapshot = snapshot_of(holdings);
            sender.heads = heads_of(&snapshot);
            (update.0.messages, update.0.snapshot) = (messages_of(holdings), Some(snapshot));
        }
        update.0.sender = Some(sender);
        self.apply(update)
    }

    /// Returns a snapshot of the replica's state, in the format of earlier releases.
    fn holdings(&self) -> Result<Holdings, Incompatible> {
        if !self.store.is_linear() {
            return Err(Incompatible::Forked);
        }
        let names = self.settings.group.names().iter().map(ToString::to_string);
        let spans = self.store.snapshot.history.spans().iter();
        let firsts = spans.map(|(origin, span)| MessageId::new(*origin, span.first));
        Ok(Holdings {
            clock: from_insertions(names.zip(self.store.clock().entries().to_vec())),
            elements: self.elements().collect(),
            log: firsts.filter_map(|id| self.annotation(id)).collect(),
        })
    }

    /// Returns the elements of all sets without their incarnations.
    pub(crate) fn elements(&self) -> impl Iterator<Item = Element> {
        let dots = self.store.snapshot.dots();
        dots.map(|(user, pair, id, contents)| Element {
            user: user.to_string(),
            mailbox: None,
            value: pair.value.to_string(),
            tag: pair.tag.to_string(),
            node: self.settings.group.name(id.member).to_string(),
            seq: id.seq,
            contents: contents.cloned(),
        })
    }

    /// Returns the dummy message (annotation) that announces the incarnation of `id` to a peer of an earlier release.
    /// Returns `None` unless `id` is its incarnation's first message.
    fn annotation(&self, id: MessageId) -> Option<Bytes> {
        let span = self.store.snapshot.history.spans().get(&id.origin())?;
        if id.incarnation == 0 || id.seq != span.first {
            return None;
        }
        let group = &self.settings.group;
        let mut msg = framed::Msg {
            replica: group.name(id.member).clone(),
            vclock: from_insertions(group.names().iter().map(|name| (name.clone(), u32::MAX))),
            operation: format!("{ANNOTATION}{}", id.incarnation).into(),
            ..framed::Msg::default()
        };
        // The seq is at most `u32::MAX`, so the entry is nonzero. A take-over keeps one message per entry.
        msg.vclock
            .insert(msg.replica.clone(), u32::MAX - (id.seq - 1) as u32);
        Some(msg.encode())
    }
}

impl Bridge {
    /// Returns the state of a new connection.
    pub const fn new(peer: Node) -> Self {
        Self {
            peer,
            stage: Stage::Fetch,
            expected: 0,
            annotated: BTreeSet::new(),
        }
    }

    /// Returns the next request, or `None` if the peer has all of this node's messages. A batch exceeds `max_bytes`
    /// only if it has a single message.
    ///
    /// # Errors
    /// If the peer cannot be served until it is upgraded.
    pub fn next(
        &self,
        replica: &Replica,
        max_bytes: usize,
    ) -> Result<Option<LegacyRequest>, Incompatible> {
        let (settings, store) = (replica.settings(), replica.store());
        let greeting = |holdings| {
            let greeting = Greeting {
                holdings,
                ..self.greeting(replica)
            };
            Ok(Some(LegacyRequest::Greeting(greeting)))
        };
        if self.stage == Stage::Fetch {
            return greeting(None);
        }
        // An annotation of an unknown incarnation would mislabel the next messages.
        let is_unknown = |it: &u64| store.snapshot.history.last((settings.me, *it)) == 0;
        if !store.is_linear() || self.annotated.iter().any(is_unknown) {
            return Err(Incompatible::Forked);
        }
        let records = match store.own_records(settings, self.peer) {
            Some(records) => records,
            None if self.stage == Stage::Plain => return Err(Incompatible::NoSnapshots),
            None => return greeting(Some(replica.holdings()?)),
        };
        if self.stage == Stage::Greet {
            return greeting(None);
        }
        let (mut frames, mut last) = (Vec::new(), None);
        for (id, record) in records {
            let annotation = replica.annotation(id).map(|it| framed::frame(&it));
            let more = [annotation.unwrap_or_default(), framed::frame(record)].concat();
            if last.is_some() && frames.len() + more.len() > max_bytes {
                break;
            }
            frames.extend(more);
            last = Some(id);
        }
        Ok(last.map(|last| LegacyRequest::Bulk {
            frames: frames.into(),
            last,
        }))
    }

    /// Returns a handshake request without a state snapshot. On an idle connection, it detects a restart of the peer.
    pub fn greeting(&self, replica: &Replica) -> Greeting {
        let settings = replica.settings();
        Greeting {
            node: settings.group.name(settings.me).to_string(),
            incarnations: vec![self.expected, replica.incarnation],
            met: replica.met(self.peer),
            asks: self.stage == Stage::Fetch,
            holdings: None,
            // The peer would take an annotation for a lost message.
            given: u32::MAX.into(),
        }
    }

    /// Handles the reply to the handshake request `greeting`. It is `None` if the peer's release predates the
    /// handshake.
    ///
    /// # Errors
    /// If the peer's state snapshot is invalid.
    pub fn welcomed(
        &mut self,
        replica: &mut Replica,
        greeting: &Greeting,
        welcome: Option<&Welcome>,
    ) -> Result<Option<Commit>, UpdateError> {
        let Some(welcome) = welcome else {
            self.stage = Stage::Plain;
            return replica.record_peer(self.peer, 0, None);
        };
        if welcome.empty_handed {
            self.stage = Stage::Fetch;
            return Ok(None);
        }
        let settings = replica.settings();
        let me = settings.group.name(settings.me).clone();
        let sent = greeting.holdings.as_ref().filter(|_| welcome.took_over);
        self.expected = welcome.met;
        self.stage = Stage::Ready;
        if let Some(holdings) = &welcome.holdings {
            self.stage = Stage::Greet;
            let own = annotations_of(holdings).remove(&me).unwrap_or_default();
            self.annotated = from_insertions(own.into_values());
        }
        // After a join, the peer has at least the state that it was sent.
        let holdings = welcome.holdings.as_ref().or(sent);
        replica.record_peer(self.peer, welcome.incarnation, holdings)
    }

    /// Records that the peer has stored this node's messages up to `last`.
    ///
    /// # Errors
    /// If the bridge's peer is not another member of the replica's group.
    pub fn confirmed(
        &self,
        replica: &mut Replica,
        last: MessageId,
    ) -> Result<Option<Commit>, UpdateError> {
        let mut update = Update::of_messages(Vec::new());
        let met = replica.met(self.peer);
        update.0.sender = Some(report(&replica.settings, self.peer, &[last], met));
        replica.apply(update)
    }
}

fn report(settings: &Settings, peer: Node, heads: &[MessageId], incarnation: u64) -> wire::Peer {
    wire::Peer {
        name: settings.group.name(peer).to_string(),
        heads: wire::Id::all(&settings.group, heads),
        legacy: Some(incarnation),
        ..wire::Peer::default()
    }
}

/// Decodes a record that announces an incarnation (an annotation) as its member, its first sequence number and the
/// incarnation number. Returns `None` for other records.
pub(crate) fn read_annotation(record: &Bytes) -> Option<(Name, u64, u64)> {
    let msg = framed::Msg::decode(record).ok()?;
    let incarnation = msg.operation.strip_prefix(ANNOTATION)?.parse().ok()?;
    let first = u64::from(u32::MAX - msg.vclock.get(&msg.replica)?) + 1;
    let mut others = msg.vclock.iter().filter(|(name, _)| **name != msg.replica);
    let is_unreachable = others.any(|(_, seq)| *seq == u32::MAX);
    is_unreachable.then_some((msg.replica, first, incarnation))
}

/// Returns the incarnations that a snapshot's receive log announces, by member and first sequence number.
fn annotations_of(holdings: &Holdings) -> BTreeMap<Name, BTreeMap<u64, u64>> {
    let mut members: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    for (member, first, incarnation) in holdings.log.iter().filter_map(read_annotation) {
        let starts = members.entry(member).or_default();
        starts.insert(first, incarnation);
    }
    members
}

/// Returns the messages in a snapshot's receive log, except the dummy messages that announce incarnations.
fn messages_of(holdings: &Holdings) -> Vec<Bytes> {
    let records = holdings.log.iter().cloned();
    records.filter(|it| read_annotation(it).is_none()).collect()
}

/// Converts a state snapshot of an earlier release to the current format, restoring the messages' incarnations.
fn snapshot_of(holdings: &Holdings) -> wire::Snapshot {
    let starts = annotations_of(holdings);
    let id = |member: &String, seq: u64| {
        let start = starts
            .get(member.as_str())
            .and_then(|it| it.range(..=seq).next_back());
        wire::Id {
            member: member.clone(),
            incarnation: start.map_or(0, |(_, incarnation)| *incarnation),
            seq,
        }
    };
    let mut spans = Vec::new();
    for (member, &count) in &holdings.clock {
        let annotated = starts.get(member.as_str()).into_iter();
        let firsts = annotated.flat_map(BTreeMap::keys).copied().chain([1]);
        let firsts: BTreeSet<u64> =
            from_insertions(firsts.filter(|first| (1..=count).contains(first)));
        let lasts = firsts.iter().skip(1).map(|next| next - 1).chain([count]);
        spans.extend(firsts.iter().zip(lasts).map(|(&first, last)| wire::Span {
            first: id(member, first),
            last,
            parents: Vec::from_iter((first > 1).then(|| id(member, first - 1))),
        }));
    }
    let elements = holdings.elements.iter();
    let elements = elements.map(|element| wire::Element {
        user: element.user.clone(),
        value: element.value.clone(),
        tag: element.tag.clone(),
        id: id(&element.node, element.seq),
        contents: element.contents.clone(),
    });
    let elements = elements.collect();
    wire::Snapshot { spans, elements }
}

/// Returns each member's last message in a snapshot. The message ranges of a member must be in order.
fn heads_of(snapshot: &wire::Snapshot) -> Vec<wire::Id> {
    let members = (snapshot.spans).chunk_by(|one, other| one.first.member == other.first.member);
    let heads = members.filter_map(<[_]>::last).map(|span| wire::Id {
        seq: span.last,
        ..span.first.clone()
    });
    heads.collect()
}
