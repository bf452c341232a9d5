//! Counts the messages that a subscriber has missed between two connections to a publisher (BRC-10).
//!
//! A connection has no gaps, so the publisher states its [`Position`] only once, and the subscriber counts on from there.

use std::collections::BTreeMap;

/// The subscription with which a peer asks for positions, and the beginning of each answer. An answer has one frame, so
/// no publication looks like one. Without a position, it says that the publisher has closed.
pub(super) const POSITION: &[u8] = b"\0concord/position";

/// The number of topics whose publications are counted. The losses of further ones are of unknown size.
const MAX_TOPICS: usize = 4096;

/// A place in the stream of one publisher and topic.
#[derive(Clone, Copy)]
pub(super) struct Position {
    /// A random number that is new whenever a publisher is opened.
    incarnation: u64,
    /// The number of earlier publications.
    count: u64,
}

impl Position {
    pub(super) fn encode(self) -> Vec<u8> {
        let numbers = [self.incarnation, self.count].map(u64::to_be_bytes);
        [POSITION, numbers.as_flattened()].concat()
    }

    pub(super) fn decode(frame: &[u8]) -> Option<Self> {
        let (&[incarnation, count], []) = frame.strip_prefix(POSITION)?.as_chunks() else {
            return None;
        };
        Some(Self {
            incarnation: u64::from_be_bytes(incarnation),
            count: u64::from_be_bytes(count),
        })
    }
}

/// A publisher's count of its publications on each topic.
#[derive(Default)]
pub(super) struct Published {
    incarnation: u64,
    counts: BTreeMap<Vec<u8>, u64>,
}

impl Published {
    pub(super) const fn new(incarnation: u64) -> Self {
        Self {
            incarnation,
            counts: BTreeMap::new(),
        }
    }

    pub(super) fn record(&mut self, topic: &[u8]) {
        if let Some(count) = self.counts.get_mut(topic) {
            *count += 1;
        } else if self.counts.len() < MAX_TOPICS {
            self.counts.insert(topic.to_vec(), 1);
        }
    }

    /// Returns the position of the next publication, unless earlier ones may not have been counted.
    pub(super) fn position(&self, topic: &[u8]) -> Option<Position> {
        let unpublished = (self.counts.len() < MAX_TOPICS).then_some(0);
        Some(Position {
            incarnation: self.incarnation,
            count: self.counts.get(topic).copied().or(unpublished)?,
        })
    }
}

/// How far a subscriber has followed the publisher at one address.
#[derive(Clone, Copy)]
pub(super) enum Cursor {
    /// The subscription begins with this connection, so earlier messages are not missed.
    Joining,
    /// The publisher was down or has closed, so all messages of the next one are due.
    BeforeFirst,
    At(Position),
    /// The publisher states no positions, as a ZeroMQ socket does.
    Unknown,
}

impl Cursor {
    /// Moves to the beginning of a connection, and returns the number of messages that it has skipped. A loss that
    /// cannot be ruled out counts as at least one, so that the consumer resynchronizes.
    pub(super) fn resume(&mut self, position: Option<Position>) -> u64 {
        let lost = match (*self, position) {
            (Self::Joining, _) => 0,
            (Self::BeforeFirst, Some(now)) => now.count,
            (Self::At(last), Some(now)) if last.incarnation == now.incarnation => {
                now.count.saturating_sub(last.count)
            }
            (_, now) => now.map_or(1, |now| now.count.max(1)),
        };
        *self = position.map_or(Self::Unknown, Self::At);
        lost
    }

    /// Moves past a message that has arrived.
    pub(super) const fn advance(&mut self) {
        if let Self::At(position) = self {
            position.count = position.count.saturating_add(1);
        }
    }
}
