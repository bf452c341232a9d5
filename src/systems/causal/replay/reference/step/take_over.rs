//! State transfer: a node that lacks messages adopts the state of other members (spec 6.8).

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::SortedSet;
use thiserror::Error;

use super::send::Payload;
use super::wire::text_operation;
use crate::replay::reference::delivery::Found;
use crate::replay::reference::holdings::{Held, Holdings, Unreadable};
use crate::replay::reference::log::{Log, framed_record};
use crate::replay::reference::record::Record;
use crate::replay::reference::state::{Disk, State};
use crate::replay::{Change, Entry, Operation, Profile, RecoverError, text};
use crate::{Clock, Name, Node, framed};

/// A way to adopt the state of peers, given as encoded [`Holdings`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Rejoin {
    /// Replaces the node's own state, which was lost or restored from a backup.
    TakeOver {
        /// Each peer with its encoded state snapshot.
        peers: Vec<(Node, Bytes)>,
        /// The sequence number of the last message that the node submitted before it lost its state.
        common: u64,
    },
    /// Joins a peer's state into the node's own, because the missing messages are no longer available.
    Join { holdings: Bytes },
}

/// Why a node cannot adopt its peers' state.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum TakeOverError {
    /// A message of an earlier incarnation depends on a message that no peer has.
    #[error("own message {seq} waits for a message that no peer has")]
    Missing { seq: u64 },
    /// The node's own clock entry is at its maximum.
    #[error("the clock entry of this node is at its largest value")]
    ClockOverflow,
    /// A peer's state snapshot is invalid.
    #[error("cannot decode the state that {peer} sent: {source}")]
    Unreadable { peer: Name, source: Unreadable },
    /// The state that results from the peers' snapshots is invalid for this node.
    #[error(transparent)]
    Recover(#[from] RecoverError),
}

impl TakeOverError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Missing { .. } => "missing_message",
            Self::ClockOverflow => "clock_overflow",
            Self::Unreadable { .. } => "unreadable_holdings",
            Self::Recover(_) => "unrecoverable",
        }
    }
}

impl State {
    /// Returns this node's state after it adopts the peers' state snapshots in `rejoin`.
    ///
    /// # Errors
    /// If a snapshot is from another group, or cannot be adopted.
    pub fn rejoined(&self, rejoin: &Rejoin) -> Result<Self, TakeOverError> {
        let settings = self.settings();
        let read = |peer: Option<Node>, bytes: &Bytes| -> Result<Held, TakeOverError> {
            let holdings = Holdings::from_bytes(bytes);
            let held = holdings.and_then(|holdings| holdings.read(settings));
            held.map_err(|source| {
                let peer = peer.map_or_else(
                    || Name::new("a peer"),
                    |peer| settings.group.name(peer).clone(),
                );
                TakeOverError::Unreadable { peer, source }
            })
        };
        let disk = match rejoin {
            Rejoin::TakeOver { peers, common } => {
                let peers = peers.iter();
                let held = peers.map(|(peer, bytes)| Ok((*peer, read(Some(*peer), bytes)?)));
                let held: Vec<(Node, Held)> = held.collect::<Result<_, TakeOverError>>()?;
                self.taken_over(&held, *common)?
            }
            Rejoin::Join { holdings } => self.joined(&read(None, holdings)?)?,
        };
        // A newly built disk has no torn tail and nothing to redo.
        Ok(Self::recover(self.shared_settings(), disk, &mut Vec::new())?.0)
    }

    /// Returns this node's disk after merging another member's state snapshot into it.
    fn joined(&self, held: &Held) -> Result<Disk, TakeOverError> {
        let settings = &self.settings;
        let known = held.clock.get(settings.me);
        if known > self.own() {
            return Err(TakeOverError::Missing { seq: known });
        }
        let mut disk = self.disk.clone();
        disk.record.join(&held.clock, &held.payload);
        // The disk is saved as new files, whose records are numbered from 0. Later purges refer to those numbers.
        disk.receive_log = Log::read(settings.profile, disk.receive_log.bytes());
        for entry in &held.log {
            if entry.message.sender != settings.me {
                let framed = framed_record(settings.profile, &entry.record);
                disk.receive_log.append(&framed);
            }
        }
        Ok(disk)
    }

    /// Returns this node's disk after replacing its state with the merged snapshots of `peers`. Received messages are
    /// kept. The node's own messages get new vector clocks, except those up to `common` that a peer has.
    fn taken_over(&self, peers: &[(Node, Held)], common: u64) -> Result<Disk, TakeOverError> {
        let settings = &self.settings;
        let me = settings.me;
        let mut record = Record::new(settings.initial.clone(), me);
        for (_, held) in peers {
            record.join(&held.clock, &held.payload);
        }
        let logs = peers.iter().flat_map(|(_, held)| &held.log);
        let waiting = self.deliver_all(logs.chain(self.received()), &mut record);
        if let Some(own) = waiting.iter().find(|entry| entry.message.sender == me) {
            let seq = own.message.seq();
            return Err(TakeOverError::Missing { seq });
        }
        let last = record.clock.get(me);
        record.cursors = Clock::from_entries(record.cursors.entries().iter().map(|_| last));
        let mut sent = Vec::new();
        for entry in &self.sent {
            let seq = entry.message.seq();
            if seq > common || seq > last {
                let entry = self.stamped_anew(entry, &record)?;
                record.change(
                    &Change::Delivered(Arc::clone(&entry.message)),
                    &settings.strategies,
                );
                sent.push(entry);
            }
        }
        let log = |entries: &[Entry]| {
            let records = entries.iter();
            let framed = records.map(|entry| framed_record(settings.profile, &entry.record));
            let framed: Vec<Bytes> = framed.collect();
            Log::read(settings.profile, framed.concat().into())
        };
        Ok(Disk {
            record,
            send_log: log(&sent),
            receive_log: log(&waiting),
            clock_file: None,
            areas: SortedSet::new(),
        })
    }

    /// Delivers all deliverable entries, including this node's own, and returns the rest.
    fn deliver_all<'a>(
        &self,
        entries: impl Iterator<Item = &'a Entry>,
        record: &mut Record,
    ) -> Vec<Entry> {
        let mut pending = self.settings.no_entries();
        let mut seen = BTreeSet::new();
        for (id, entry) in entries.enumerate() {
            if seen.insert((entry.message.sender, entry.message.seq())) {
                pending.insert(id as u64, entry.clone());
            }
        }
        while let Some(found) = pending.next(&record.clock) {
            if let Found::Apply { entry, .. } = found {
                let message = entry.message;
                let change = Change::Delivered(Arc::clone(&message));
                record.change(&change, &self.settings.strategies);
                pending.delivered(message.sender, message.seq());
            }
        }
        pending.iter().map(|(_, entry)| entry.clone()).collect()
    }

    /// Gives a message of this node a new vector clock, as if it were submitted now.
    fn stamped_anew(&self, entry: &Entry, record: &Record) -> Result<Entry, TakeOverError> {
        const DECODED: &str = "the send log holds messages that were decoded before";
        let settings = &self.settings;
        let payload = match settings.profile {
            Profile::Text => {
                let payload = text::parse_message(&entry.record).expect(DECODED).payload;
                let operation = text_operation(&payload);
                Payload::Text(
                    payload,
                    operation.and_then(|operation| match operation {
                        Operation::Text(operation) => Some(operation),
                        Operation::Framed(_) => None,
                    }),
                )
            }
            Profile::Framed => {
                Payload::Framed(Box::new(framed::Msg::decode(&entry.record).expect(DECODED)))
            }
        };
        let mut stamp = record.clock.clone();
        let next = settings.after(stamp.get(settings.me));
        stamp.set(settings.me, next.map_err(|_| TakeOverError::ClockOverflow)?);
        let draft = settings.stamped(payload, stamp);
        let draft = draft.map_err(|_| TakeOverError::ClockOverflow)?;
        Ok(Entry {
            record: draft.record,
            message: draft.message,
        })
    }
}
