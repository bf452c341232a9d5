//! The message between replicas of [`PnCounters`](crate::PnCounters), and its conversion to the entries of nodes.

use std::fmt;

use concord_merkle::key::escape;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use crate::keys::{parse_prefix, prefix_of, push_prefix, push_writer};
use crate::path::is_normal;
use crate::transfer::actions::is_tag;
use crate::transfer::{Entries, Version};
use crate::{Direction, Generation};

/// Some or all sub-counters of a [`PnCounters`](crate::PnCounters), for another replica to merge.
///
/// A delta converts to and from the [`Entries`] that nodes exchange, without loss:
///
/// ```
/// use concord_counter::transfer::Entries;
/// use concord_counter::{CounterDelta, Generation, PnCounters};
///
/// let mut counters = PnCounters::new("a", Generation([0xab; 16]));
/// counters.increment("likes", 3)?;
/// let delta = counters.take_changes();
///
/// let entries = Entries::from(&delta);
/// let (key, version) = entries.iter().next().unwrap();
/// assert_eq!(key, "/STATS/incr/likes/a/abababababababababababababababab");
/// assert_eq!(version.total, 3);
/// assert_eq!(CounterDelta::try_from(&entries)?, delta);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize)]
#[serde(transparent)]
pub struct CounterDelta(Vec<Group>);

/// The entries of one writer, so that a merge looks it up only once. Groups and entries are sorted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    writer: Writer,
    entries: Vec<Entry>,
}

/// A node and its generation. It is spelled like the last two segments of a store key (CTR-3).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Writer {
    node: SmolStr,
    pub(super) generation: Generation,
}

/// The state of one sub-counter of a writer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    /// The counter's key in normal form, without its leading slash.
    pub(super) key: SmolStr,
    pub(super) direction: Direction,
    pub(super) total: u64,
    /// A node keeps the version with the higher priority, so a replica must relay it with the total (CTR-22).
    pub(super) priority: u64,
}

/// The error for an entry whose store key names no sub-counter.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "{key:?} is not of the form /STATS/incr/KEY/NODE/GENERATION or /STATS/decr/KEY/NODE/GENERATION, \
     with a generation of 32 hex digits"
)]
#[non_exhaustive]
pub struct EntryError {
    /// The store key of the entry.
    pub key: String,
}

impl CounterDelta {
    /// Groups distinct entries by writer, and leaves out those that were never written.
    pub(super) fn new(mut entries: Vec<(&Writer, Entry)>) -> Self {
        entries.retain(|(_, entry)| entry.is_written());
        entries.sort_unstable();
        let mut groups: Vec<Group> = Vec::new();
        for (writer, entry) in entries {
            match groups.last_mut() {
                Some(group) if group.writer == *writer => group.entries.push(entry),
                _ => groups.push(Group {
                    writer: writer.clone(),
                    entries: vec![entry],
                }),
            }
        }
        Self(groups)
    }

    /// Returns the number of sub-counters.
    pub fn len(&self) -> usize {
        self.0.iter().map(|group| group.entries.len()).sum()
    }

    /// Returns whether there is no sub-counter, and so nothing to send.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn by_writer(&self) -> impl Iterator<Item = (&Writer, &[Entry])> {
        let groups = self.0.iter();
        groups.map(|group| (&group.writer, &group.entries[..]))
    }

    fn entries(&self) -> impl Iterator<Item = (&Writer, &Entry)> {
        let groups = self.by_writer();
        groups.flat_map(|(writer, entries)| entries.iter().map(move |entry| (writer, entry)))
    }
}

impl Writer {
    pub(super) fn new(node: &str, generation: Generation) -> Self {
        // The name must be one segment of a path. No other name is escaped to a single percent sign.
        let node = match node {
            "" => "%".into(),
            _ => escape(node).into(),
        };
        Self { node, generation }
    }

    fn parse(text: &str) -> Option<Self> {
        let (node, generation) = text.split_once('/')?;
        Some(Self {
            node: node.into(),
            generation: Generation::parse(generation)?,
        })
    }
}

impl Entry {
    pub(super) const fn new(key: SmolStr, direction: Direction, version: Version) -> Self {
        Self {
            key,
            direction,
            total: version.total,
            priority: version.priority,
        }
    }

    const fn version(&self) -> Version {
        Version {
            priority: self.priority,
            total: self.total,
        }
    }

    fn is_written(&self) -> bool {
        self.version() != Version::default()
    }
}

impl From<&CounterDelta> for Entries {
    fn from(delta: &CounterDelta) -> Self {
        let entries = delta.entries().map(|(writer, entry)| {
            let mut key = String::new();
            push_prefix(entry.direction, &entry.key, &mut key);
            push_writer(&writer.node, &writer.generation, &mut key);
            (key, entry.version())
        });
        entries.collect()
    }
}

impl TryFrom<&Entries> for CounterDelta {
    type Error = EntryError;

    fn try_from(entries: &Entries) -> Result<Self, EntryError> {
        let mut parsed = Vec::with_capacity(entries.len());
        // The counts of actions are sub-counters, so a delta needs no tags.
        for (key, version) in entries.iter().filter(|(key, _)| !is_tag(key)) {
            let entry = parse_entry(key, version);
            parsed.push(entry.ok_or_else(|| EntryError { key: key.into() })?);
        }
        let parsed = parsed.iter().map(|(writer, entry)| (writer, entry.clone()));
        Ok(Self::new(parsed.collect()))
    }
}

fn parse_entry(store_key: &str, version: Version) -> Option<(Writer, Entry)> {
    let prefix = prefix_of(store_key)?;
    let (direction, key) = parse_prefix(prefix)?;
    let writer = Writer::parse(&store_key[prefix.len()..])?;
    Some((writer, Entry::new(key.into(), direction, version)))
}

/// Shows the nodes' entries, with each version as `TOTAL@PRIORITY`.
impl fmt::Debug for CounterDelta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Entries::from(self).fmt(f)
    }
}

impl fmt::Debug for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.node, self.generation)
    }
}

impl Serialize for Writer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format!("{self:?}"))
    }
}

impl<'de> Deserialize<'de> for Writer {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::parse(&text).ok_or_else(|| {
            let expected = "a node, a slash and 32 lower-case hex digits";
            D::Error::custom(format_args!("invalid writer {text:?}, expected {expected}"))
        })
    }
}

/// Accepts only the one form that serialization gives each delta.
impl<'de> Deserialize<'de> for CounterDelta {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let groups = Vec::<Group>::deserialize(deserializer)?;
        validate(&groups).map_err(D::Error::custom)?;
        Ok(Self(groups))
    }
}

fn validate(groups: &[Group]) -> Result<(), String> {
    if !groups.is_sorted_by(|a, b| a.writer < b.writer) {
        return Err("the writers of a delta must be distinct and ascending".into());
    }
    for Group { writer, entries } in groups {
        if entries.is_empty() || !entries.iter().all(Entry::is_written) {
            return Err(format!("the writer {writer:?} is listed without a count"));
        }
        if !entries.is_sorted_by(|a, b| (&a.key, a.direction) < (&b.key, b.direction)) {
            return Err(format!(
                "the entries of {writer:?} must be distinct and ascending"
            ));
        }
        if let Some(Entry { key, .. }) = entries.iter().find(|entry| !is_normal(&entry.key)) {
            return Err(format!("the key {key:?} has an empty segment, `.` or `..`"));
        }
    }
    Ok(())
}
