//! The sending end of a transfer.

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::packet::Trailer;
use crate::Node;
use crate::replica::message::Message;
use crate::replica::{MessageId, Replica, Update};

/// The maximum size of a part with several messages, in windows. Each part costs the receiver a sync.
const WINDOWS_PER_PART: usize = 4;

/// The rest of a transfer.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Outbox {
    part: Option<Part>,
    /// The messages of later parts. Those of a backlog share their memory with the log.
    queue: VecDeque<Bytes>,
    queued_bytes: usize,
    /// Whether new messages are queued too. The log keeps none for a peer that needs a snapshot, so that peer would
    /// otherwise need one snapshot after another for as long as anyone writes.
    is_following: bool,
}

/// An encoded update with only a snapshot or messages. It stays the same while the replica changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Part {
    bytes: Bytes,
    digest: u64,
    /// The part's messages, or the heads of its snapshot. A peer that has them all does not need the part.
    ids: Vec<MessageId>,
}

impl Part {
    fn new(contents: &Update, ids: Vec<MessageId>) -> Self {
        let bytes = contents.to_bytes();
        let digest = xxh3_64(&bytes);
        Self { bytes, digest, ids }
    }

    /// Returns the number of this part's bytes that a packet of the peer acknowledges.
    fn acknowledged(&self, theirs: &Trailer) -> usize {
        if theirs.received_digest != self.digest {
            return 0;
        }
        theirs.received.min(self.bytes.len() as u64) as usize
    }
}

impl Outbox {
    /// Moves the contents of an update that the replica has just made into a new transfer.
    pub(super) fn take_from(replica: &Replica, Update(update): &mut Update) -> Self {
        let mut outbox = Self::default();
        for record in &mem::take(&mut update.messages) {
            outbox.push(record);
        }
        if update.snapshot.is_some() {
            let mut contents = Update::of_messages(Vec::new());
            contents.0.snapshot = update.snapshot.take();
            outbox.part = Some(Part::new(&contents, replica.store.heads().to_vec()));
            outbox.is_following = true;
            // These are in neither the snapshot nor the commit that will deliver them.
            for record in replica.store.waiting_records() {
                outbox.push(record);
            }
        }
        outbox
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.part.is_none()
    }

    /// Queues new messages behind a snapshot, until the queue exceeds the maximum size of the log.
    pub(super) fn follow(&mut self, replica: &Replica, records: &[Bytes]) {
        for record in records {
            self.is_following &= self.queued_bytes <= replica.store.backlog;
            if !self.is_following {
                return;
            }
            self.push(record);
        }
    }

    fn push(&mut self, record: &Bytes) {
        self.queued_bytes += record.len();
        self.queue.push_back(record.clone());
    }

    /// Moves on to the first part that `peer` still needs, or ends the transfer.
    pub(super) fn advance(
        &mut self,
        replica: &Replica,
        peer: Node,
        theirs: &Trailer,
        window: usize,
    ) {
        if self.part.is_none() && self.queue.is_empty() {
            return;
        }
        let missing = replica.store.missing(peer);
        let may_lack = |id: &MessageId| {
            let precedes = |first: &MessageId| first.origin() == id.origin() && first.seq <= id.seq;
            // `missing` covers only the messages that are delivered here.
            missing.iter().any(precedes) || !replica.store.contains(*id)
        };
        let is_needed = |part: &Part| {
            part.acknowledged(theirs) < part.bytes.len() && part.ids.iter().any(may_lack)
        };
        while !self.part.as_ref().is_some_and(is_needed) {
            if self.queue.is_empty() {
                *self = Self::default();
                return;
            }
            self.part = Some(self.next_part(replica, WINDOWS_PER_PART * window, &may_lack));
        }
    }

    /// Takes the next messages that the peer may lack from the queue. Only a single message can exceed `max_bytes`.
    fn next_part(
        &mut self,
        replica: &Replica,
        max_bytes: usize,
        may_lack: &dyn Fn(&MessageId) -> bool,
    ) -> Part {
        let mut records = Vec::new();
        let mut ids = Vec::new();
        let mut size = 0;
        while let Some(record) = self.queue.front()
            && (size == 0 || size + record.len() <= max_bytes)
        {
            if let Ok(message) = Message::decode(&replica.settings, record)
                && may_lack(&message.id)
            {
                size += record.len();
                records.push(record.clone());
                ids.push(message.id);
            }
            self.queued_bytes -= record.len();
            self.queue.pop_front();
        }
        Part::new(&Update::of_messages(records), ids)
    }

    /// Adds the piece that follows the peer's acknowledgment to a packet's trailer.
    pub(super) fn add_piece(&self, theirs: &Trailer, ours: &mut Trailer) {
        let Some(part) = &self.part else {
            return;
        };
        let start = part.acknowledged(theirs);
        let end = part.bytes.len().min(start + ours.window as usize);
        ours.digest = part.digest;
        ours.size = part.bytes.len() as u64;
        ours.offset = start as u64;
        ours.piece = part.bytes.slice(start..end);
    }

    pub(super) fn part_with(&self, digest: u64) -> Option<&Bytes> {
        let part = self.part.as_ref()?;
        (part.digest == digest).then_some(&part.bytes)
    }

    pub(super) const fn queue(&self) -> &VecDeque<Bytes> {
        &self.queue
    }
}
