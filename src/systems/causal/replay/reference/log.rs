//! Log files as sequences of complete records, with an optional torn tail (spec 5 and 6.1).

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Range;

use bytes::Bytes;
use concord_base::map::SortedMap;
use serde::{Serialize, Serializer};

use crate::framed;
use crate::replay::Profile;

/// One of the two logs of a node.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum LogName {
    /// The log of the node's own messages that some peer has not confirmed.
    Send,
    /// The log of received messages that are not yet delivered.
    Receive,
}

/// The contents of a log file, split into records by the profile's framing.
///
/// Records are numbered in order of completion, from 0 when the log is opened. Numbers are never reused. Equality,
/// hashing and serialization depend only on the bytes: the records in order, then the tail.
#[derive(Clone, Debug)]
pub struct Log {
    profile: Profile,
    records: SortedMap<u64, Framed>,
    next: u64,
    /// Bytes after the last complete record.
    tail: Bytes,
}

/// A record with its framing.
#[derive(Clone, Debug)]
struct Framed {
    raw: Bytes,
    /// The offset of the record's body in `raw`.
    start: usize,
}

impl fmt::Display for LogName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Send => "send log",
            Self::Receive => "receive log",
        })
    }
}

impl Log {
    /// Creates an empty log.
    pub const fn new(profile: Profile) -> Self {
        Self {
            profile,
            records: SortedMap::new(),
            next: 0,
            tail: Bytes::new(),
        }
    }

    /// Parses the contents of a log file. O(bytes); records are slices of `bytes`.
    pub fn read(profile: Profile, bytes: Bytes) -> Self {
        let mut log = Self::new(profile);
        log.append(&bytes);
        log
    }

    /// Appends bytes and returns the numbers of the newly completed records. A torn tail is parsed together with the
    /// new bytes (D7, D8). O(bytes + tail).
    pub fn append(&mut self, bytes: &Bytes) -> Range<u64> {
        let first = self.next;
        let buffer = self.with_tail(bytes);
        let mut at = 0;
        while let Some((start, length)) = first_record(self.profile, &buffer[at..]) {
            let raw = buffer.slice(at..at + length);
            self.records.insert(self.next, Framed { raw, start });
            self.next += 1;
            at += length;
        }
        self.tail = if at == buffer.len() {
            Bytes::new()
        } else {
            buffer.slice(at..)
        };
        first..self.next
    }

    /// Returns the number of complete records.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no complete records.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Returns the numbered records without framing, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (u64, Bytes)> + '_ {
        let records = self.records.iter();
        records.map(|(id, record)| (*id, self.unframed(record)))
    }

    /// Returns record `id` without framing, unless it was removed. O(log n).
    pub fn get(&self, id: u64) -> Option<Bytes> {
        self.records.get(&id).map(|record| self.unframed(record))
    }

    /// Removes a record, if it is there. O(log n).
    pub fn remove(&mut self, id: u64) {
        self.records.remove(&id);
    }

    /// Removes the `count` oldest records, or all if there are fewer. O(log n) each.
    pub fn truncate_front(&mut self, count: usize) {
        let oldest: Vec<u64> = self.records.keys().copied().take(count).collect();
        for id in oldest {
            self.records.remove(&id);
        }
    }

    /// Returns the torn tail: the bytes after the last complete record.
    pub const fn tail(&self) -> &Bytes {
        &self.tail
    }

    /// Removes the torn tail and returns its length.
    pub fn cut(&mut self) -> usize {
        std::mem::take(&mut self.tail).len()
    }

    /// Returns the contents of the log file. O(bytes).
    pub fn bytes(&self) -> Bytes {
        let records = self.records.values().map(|record| &record.raw);
        let parts: Vec<&[u8]> = records.chain([&self.tail]).map(AsRef::as_ref).collect();
        parts.concat().into()
    }

    fn with_tail(&self, bytes: &Bytes) -> Bytes {
        if self.tail.is_empty() {
            return bytes.clone();
        }
        [self.tail.as_ref(), bytes.as_ref()].concat().into()
    }

    fn unframed(&self, record: &Framed) -> Bytes {
        let end = record.raw.len() - terminator(self.profile);
        record.raw.slice(record.start..end)
    }
}

/// Frames a record: appends LF in the text profile, and prepends the length in the framed profile.
pub(crate) fn framed_record(profile: Profile, record: &[u8]) -> Bytes {
    match profile {
        Profile::Text => [record, b"\n"].concat().into(),
        Profile::Framed => framed::frame(record),
    }
}

/// Returns the first record's body offset and framed length, or `None` if it is incomplete.
fn first_record(profile: Profile, raw: &[u8]) -> Option<(usize, usize)> {
    match profile {
        Profile::Text => {
            let end = raw.iter().position(|byte| *byte == b'\n')?;
            Some((0, end + terminator(profile)))
        }
        Profile::Framed => {
            let (body, length) = framed::first_frame(raw).ok()?;
            Some((body.start, length))
        }
    }
}

/// Returns the length of a record's terminator.
const fn terminator(profile: Profile) -> usize {
    match profile {
        Profile::Text => 1,
        Profile::Framed => 0,
    }
}

impl PartialEq for Log {
    fn eq(&self, other: &Self) -> bool {
        self.tail == other.tail && self.records.values().eq(other.records.values())
    }
}

impl Eq for Log {}

impl Hash for Log {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.records.len().hash(state);
        for record in self.records.values() {
            record.raw.hash(state);
        }
        self.tail.hash(state);
    }
}

impl Serialize for Log {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let records = self.records.values().map(|record| &record.raw);
        serializer.collect_seq(records.chain([&self.tail]))
    }
}

impl PartialEq for Framed {
    fn eq(&self, other: &Self) -> bool {
        self.raw == other.raw
    }
}
