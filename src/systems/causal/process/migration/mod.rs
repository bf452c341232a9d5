//! Converts a directory of storage format 1 or 2 to a [`Store`], without changing a file (spec 6.10).
//!
//! The start then writes an ordinary checkpoint, whose rename commits the migration. A crash before it leaves the
//! earlier files as they were. Format 3 needs no conversion, because only the layout of its journal differs.
//!
//! These formats identify a message by its member and sequence number alone, and the store gives it the incarnation 0.

mod files;

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_base::map::{SortedMap, from_insertions};
pub(super) use files::read;

use crate::orset::{Contents, Edit, Pair, Set};
use crate::replica::{PlainMessage, Store, UpdateError, wire};
use crate::{Clock, Group, MessageId, Name, Node, Settings, framed};

/// The state of a node of storage format 1 or 2.
pub(crate) struct EarlierState {
    /// The number of delivered messages of each member.
    clock: Clock,
    /// For each peer, the last message of this node that it has confirmed.
    cursors: Clock,
    sets: SortedMap<Name, Set<MessageId>>,
    /// The node's latest messages, in order.
    pub(crate) sent: Vec<Bytes>,
    /// The messages that are not yet delivered, and the annotations.
    pub(crate) received: Vec<Bytes>,
}

/// A record by which an upgraded peer stored the start of an incarnation at a node of storage format 2.
///
/// That node dropped the incarnations of the messages that it delivered. An annotation is a dummy message whose clock
/// is unreachable, so it stayed in the receive log.
pub(crate) struct Annotation {
    first: MessageId,
}

impl Annotation {
    /// Returns `None` for an ordinary message.
    pub(crate) fn read(group: &Group, record: &Bytes) -> Option<Self> {
        let msg = framed::Msg::decode(record).ok()?;
        let incarnation = msg.operation.strip_prefix("concord:incarnation ")?;
        let origin = (group.node(&msg.replica)?, incarnation.parse().ok()?);
        // The sender's own entry counts down from the maximum.
        let seq = u64::from(u32::MAX - msg.vclock.get(&msg.replica)?) + 1;
        let mut others = msg.vclock.iter().filter(|(name, _)| **name != msg.replica);
        let is_unreachable = others.any(|(_, seq)| *seq == u32::MAX);
        let first = MessageId::new(origin, seq);
        is_unreachable.then_some(Self { first })
    }
}

impl EarlierState {
    /// Returns a state without elements, whose logs are empty.
    pub(crate) const fn new(clock: Clock, cursors: Clock) -> Self {
        Self {
            clock,
            cursors,
            sets: SortedMap::new(),
            sent: Vec::new(),
            received: Vec::new(),
        }
    }

    /// Adds an element on behalf of the message `seq` of `member`.
    pub(crate) fn add(
        &mut self,
        user: &Name,
        pair: Pair,
        member: Node,
        seq: u64,
        contents: Contents,
    ) {
        if !self.sets.contains(user) {
            self.sets.insert(user.clone(), Set::new());
        }
        if let Some(set) = self.sets.get_mut(user) {
            set.add(pair, MessageId::new((member, 0), seq), contents);
        }
    }

    /// Applies a delivered message (spec 7.2).
    fn deliver(&mut self, message: &PlainMessage) {
        self.clock.merge(&message.stamp);
        let Some(edit) = message.operation.as_ref().map(Edit::of) else {
            return;
        };
        if let Some(set) = self.sets.get_mut(edit.user) {
            let is_observed = |add: &MessageId| add.seq <= message.stamp.get(add.member);
            for tag in edit.removed {
                set.remove_where(&Pair::new(edit.mailbox, tag), is_observed);
            }
        }
        if let Some((tag, contents)) = edit.added {
            let pair = Pair::new(edit.mailbox, tag);
            self.add(
                edit.user,
                pair,
                message.sender,
                message.seq(),
                contents.cloned(),
            );
        }
    }

    /// Builds the store, which delivers the received messages that are ready.
    pub(crate) fn into_store(self, settings: &Settings) -> Result<Store, UpdateError> {
        let group = &settings.group;
        let annotations = self
            .received
            .iter()
            .filter_map(|it| Annotation::read(group, it));
        let starts =
            annotations.map(|Annotation { first }| ((first.member, first.seq), first.incarnation));
        let snapshot = self.snapshot(group, &from_insertions(starts));
        let peers = group.peers(settings.me).map(|peer| {
            let cursor = self.cursors.get(peer);
            let head = (cursor > 0).then_some(MessageId::new((settings.me, 0), cursor));
            wire::Peer {
                name: group.name(peer).to_string(),
                heads: wire::Id::all(group, head.as_slice()),
                ..wire::Peer::default()
            }
        });
        let mut waiting = self.received;
        waiting.retain(|record| Annotation::read(group, record).is_none());
        let checkpoint = wire::Checkpoint {
            snapshot,
            log: self.sent,
            waiting,
            peers: peers.collect(),
        };
        Store::restore(settings, &checkpoint)
    }

    /// Encodes the delivered messages and the sets. `starts` has each annotated incarnation by its first message.
    fn snapshot(&self, group: &Group, starts: &BTreeMap<(Node, u64), u64>) -> wire::Snapshot {
        let id = |member, seq| {
            let start = starts.range((member, 0)..=(member, seq)).next_back();
            wire::Id {
                member: group.name(member).to_string(),
                incarnation: start.map_or(0, |(_, incarnation)| *incarnation),
                seq,
            }
        };
        let mut snapshot = wire::Snapshot::default();
        for member in group.nodes() {
            let mut last = self.clock.get(member);
            while last > 0 {
                let start = starts.range((member, 0)..=(member, last)).next_back();
                let first = start.map_or(1, |((_, first), _)| *first);
                snapshot.spans.push(wire::Span {
                    first: id(member, first),
                    last,
                    parents: Vec::from_iter((first > 1).then(|| id(member, first - 1))),
                });
                last = first - 1;
            }
        }
        for (user, set) in self.sets.iter() {
            for (pair, adds) in set.iter() {
                let elements = adds.iter().map(|(add, contents)| wire::Element {
                    user: user.to_string(),
                    value: pair.value.to_string(),
                    tag: pair.tag.to_string(),
                    id: id(add.member, add.seq),
                    contents: contents.clone(),
                });
                snapshot.elements.extend(elements);
            }
        }
        snapshot
    }
}
