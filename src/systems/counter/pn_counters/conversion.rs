//! Converts between a delta and the entries that nodes exchange.

use std::fmt;

use super::delta::{CounterDelta, CounterEntry};
use super::group::{Group, Writer};
use super::ranges::Name;
use crate::keys::{parse_prefix, prefix_of, push_prefix, push_writer};
use crate::path::is_normal;
use crate::transfer::actions::is_tag;
use crate::transfer::{Entries, Version};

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

/// The error for a key of a [`CounterDelta`] that a node would refuse, or confuse with another key.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "a node cannot hold the key {key:?}, which begins or ends with `/`, or has an empty segment, `.` or `..`; \
     escape the key, or remove it with `CounterDelta::retain`"
)]
#[non_exhaustive]
pub struct UnsupportedKeyError {
    /// The first such key.
    pub key: String,
}

impl TryFrom<&CounterDelta> for Entries {
    type Error = UnsupportedKeyError;

    fn try_from(delta: &CounterDelta) -> Result<Self, UnsupportedKeyError> {
        // Escaping would be no way out: every path of a node already stands for the key with the same text.
        match delta.iter().find(|entry| !is_normal(entry.key())) {
            Some(entry) => Err(UnsupportedKeyError {
                key: entry.key().into(),
            }),
            None => Ok(delta.iter().map(store_entry).collect()),
        }
    }
}

fn store_entry(entry: CounterEntry<'_>) -> (String, Version) {
    let mut key = String::new();
    push_prefix(entry.direction(), entry.key(), &mut key);
    push_writer(entry.node(), &entry.generation(), &mut key);
    (key, entry.version())
}

impl TryFrom<&Entries> for CounterDelta {
    type Error = EntryError;

    fn try_from(entries: &Entries) -> Result<Self, EntryError> {
        // The counts of actions are sub-counters, so a delta needs no tags.
        let mut parsed = Vec::with_capacity(entries.len());
        for (key, version) in entries.iter().filter(|(key, _)| !is_tag(key)) {
            let (writer, name) = parse_key(key).ok_or_else(|| EntryError { key: key.into() })?;
            if version != Version::default() {
                parsed.push((writer, name, version));
            }
        }
        parsed.sort();
        let groups = parsed
            .chunk_by(|a, b| a.0 == b.0)
            .map(|entries| Group::new(&entries[0].0, entries.iter().map(|it| (it.1, it.2))));
        Ok(Self(groups.collect()))
    }
}

fn parse_key(store_key: &str) -> Option<(Writer, Name<&str>)> {
    let prefix = prefix_of(store_key)?;
    let (direction, key) = parse_prefix(prefix)?;
    let writer = Writer::parse(&store_key[prefix.len()..]).ok()?;
    Some((writer, (key, direction)))
}

/// Shows the entries in the notation of nodes, with each version as `TOTAL@PRIORITY`, and then what a reply covers.
impl fmt::Debug for CounterDelta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Entries::from_iter(self.iter().map(store_entry)).fmt(f)?;
        for group in &self.0 {
            if !group.covers.is_default() {
                write!(f, " covering {:?} of {:?}", group.covers, group.writer)?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for CounterEntry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, version) = store_entry(*self);
        write!(f, "{key:?}: {version:?}")
    }
}
