//! The message between replicas of [`PnCounters`](crate::PnCounters).

use std::{fmt, iter, ptr, slice};

use concord_merkle::key::escape;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use super::sub_counter::join;
use crate::keys::push_writer;
use crate::transfer::Version;
use crate::{Direction, Generation};

/// Some or all sub-counters of a [`PnCounters`](crate::PnCounters), for another replica to merge.
///
/// Any selection of a delta's entries is a delta, and so is the union of several:
///
/// ```
/// use concord_counter::{CounterDelta, Generation, PnCounters};
///
/// let mut counters = PnCounters::new("a", Generation([1; 16]));
/// counters.increment("public/likes", 3)?;
/// counters.increment("private/logins", 1)?;
/// let mut unsent = counters.take_changes();
/// counters.increment("public/likes", 2)?;
/// unsent.extend(&counters.take_changes());
///
/// let public: CounterDelta = unsent.iter().filter(|it| it.key().starts_with("public/")).collect();
/// let totals = Vec::from_iter(public.iter().map(|it| (it.key(), it.total())));
/// assert_eq!(totals, [("public/likes", 5)]);
/// # Ok::<(), concord_counter::OverflowError>(())
/// ```
///
/// A delta converts to and from the [`Entries`](crate::transfer::Entries) that nodes exchange. A node's counter `/likes`
/// is the key `likes`. The conversion fails for a key that is not such a path, so it never merges or drops keys:
///
/// ```
/// use concord_counter::transfer::Entries;
/// use concord_counter::{CounterDelta, Generation, PnCounters};
///
/// let mut counters = PnCounters::new("a", Generation([0xab; 16]));
/// counters.increment("likes", 3)?;
/// let delta = counters.take_changes();
///
/// let entries = Entries::try_from(&delta)?;
/// let (key, version) = entries.iter().next().unwrap();
/// assert_eq!(key, "/STATS/incr/likes/a/abababababababababababababababab");
/// assert_eq!(version.total, 3);
/// assert_eq!(CounterDelta::try_from(&entries)?, delta);
///
/// counters.increment("/likes", 1)?;
/// assert_eq!(Entries::try_from(&counters.snapshot()).unwrap_err().key, "/likes");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize)]
#[serde(transparent)]
pub struct CounterDelta(Vec<Group>);

/// The entries of one writer, so that a merge looks it up only once. In a delta, groups and entries are sorted, and no
/// group is empty.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "K: From<String>"))]
pub(super) struct Group<K = SmolStr> {
    pub(super) writer: Writer,
    pub(super) entries: Vec<Entry<K>>,
}

/// A node and its generation. It is spelled like the last two segments of a store key (CTR-3).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Writer {
    pub(super) node: SmolStr,
    pub(super) generation: Generation,
}

/// The state of one sub-counter of a writer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "K: From<String>"))]
pub(super) struct Entry<K = SmolStr> {
    #[serde(deserialize_with = "key_of_any_length")]
    pub(super) key: K,
    pub(super) direction: Direction,
    #[serde(with = "concord_base::wide")]
    total: u64,
    /// A node keeps the version with the higher priority, so a replica must relay it with the total (CTR-22).
    #[serde(with = "concord_base::wide")]
    priority: u64,
}

/// One sub-counter in a [`CounterDelta`]: all that one generation of a node has added to a key, or subtracted from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct CounterEntry<'a> {
    pub(super) writer: &'a Writer,
    pub(super) entry: &'a Entry,
}

/// The iterator of [`CounterDelta::iter`].
#[derive(Clone)]
pub struct CounterEntries<'a> {
    groups: slice::Iter<'a, Group>,
    current: Option<(&'a Writer, slice::Iter<'a, Entry>)>,
}

/// Puts groups of distinct writers, each with sorted entries, into the form of a delta.
#[inline]
pub(super) fn sorted<K>(groups: impl Iterator<Item = Group<K>>) -> Vec<Group<K>> {
    let mut groups = Vec::from_iter(groups.filter(|group| !group.entries.is_empty()));
    groups.sort_by(|a, b| a.writer.cmp(&b.writer));
    groups
}

impl CounterDelta {
    /// Creates a delta from [`sorted`] groups.
    pub(super) const fn new(groups: Vec<Group>) -> Self {
        Self(groups)
    }

    /// Returns the number of sub-counters. O(w) for w writers.
    pub fn len(&self) -> usize {
        self.0.iter().map(|group| group.entries.len()).sum()
    }

    /// Returns whether there is no sub-counter, and so nothing to send.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the sub-counters in ascending order of node, generation, key and direction.
    pub fn iter(&self) -> CounterEntries<'_> {
        CounterEntries {
            groups: self.0.iter(),
            current: None,
        }
    }

    /// Keeps only the sub-counters for which `keep` returns true. O(n).
    pub fn retain(&mut self, mut keep: impl FnMut(CounterEntry<'_>) -> bool) {
        self.0.retain_mut(|Group { writer, entries }| {
            entries.retain(|entry| keep(CounterEntry { writer, entry }));
            !entries.is_empty()
        });
    }

    pub(super) fn groups(&self) -> &[Group] {
        &self.0
    }

    pub(super) fn group(&self, writer: &Writer) -> Option<&Group> {
        let position = self.0.binary_search_by(|it| it.writer.cmp(writer)).ok()?;
        Some(&self.0[position])
    }
}

impl<'a> IntoIterator for &'a CounterDelta {
    type Item = CounterEntry<'a>;
    type IntoIter = CounterEntries<'a>;

    fn into_iter(self) -> CounterEntries<'a> {
        self.iter()
    }
}

impl<'a> Iterator for CounterEntries<'a> {
    type Item = CounterEntry<'a>;

    #[inline]
    fn next(&mut self) -> Option<CounterEntry<'a>> {
        loop {
            if let Some((writer, entries)) = &mut self.current
                && let Some(entry) = entries.next()
            {
                return Some(CounterEntry { writer, entry });
            }
            let group = self.groups.next()?;
            self.current = Some((&group.writer, group.entries.iter()));
        }
    }
}

impl fmt::Debug for CounterEntries<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.clone()).finish()
    }
}

/// Keeps the greater copy of each sub-counter, as a merge does. O(n + k log k) for n entries and k new ones.
impl<'a> Extend<CounterEntry<'a>> for CounterDelta {
    fn extend<I: IntoIterator<Item = CounterEntry<'a>>>(&mut self, entries: I) {
        // If the iterator panics, the delta stays as it was.
        let mut added = Vec::new();
        let mut entries = entries.into_iter().peekable();
        while let Some(CounterEntry { writer, entry }) = entries.next() {
            // The entries of one group share their writer.
            let rest = iter::from_fn(|| entries.next_if(|next| ptr::eq(next.writer, writer)));
            let mut entries = Vec::with_capacity(8);
            entries.push(entry.clone());
            entries.extend(rest.map(|next| next.entry.clone()));
            let writer = writer.clone();
            added.push(Group { writer, entries });
        }
        self.0.append(&mut added);
        self.0.sort_by(|a, b| a.writer.cmp(&b.writer));
        self.0.dedup_by(|next, kept| {
            let is_repeated = next.writer == kept.writer;
            if is_repeated {
                kept.entries.append(&mut next.entries);
            }
            is_repeated
        });
        self.0.iter_mut().for_each(Group::normalize);
    }
}

/// Keeps the greater copy of each sub-counter, as a merge does. O(n log n).
impl<'a> FromIterator<CounterEntry<'a>> for CounterDelta {
    fn from_iter<I: IntoIterator<Item = CounterEntry<'a>>>(entries: I) -> Self {
        let mut delta = Self::default();
        delta.extend(entries);
        delta
    }
}

impl<'a> CounterEntry<'a> {
    /// Returns the key of the counter.
    #[inline]
    pub fn key(&self) -> &'a str {
        &self.entry.key
    }

    /// Returns whether the total consists of increments or of decrements.
    #[inline]
    pub const fn direction(&self) -> Direction {
        self.entry.direction
    }

    /// Returns the sum of all amounts so far, including those of earlier deltas.
    #[inline]
    pub const fn total(&self) -> u64 {
        self.entry.total
    }

    /// Returns the name of the node that counted, escaped as one segment of a path: `a/b` is `a%2Fb`.
    #[inline]
    pub fn node(&self) -> &'a str {
        &self.writer.node
    }

    /// Returns the generation under which the node counted.
    #[inline]
    pub const fn generation(&self) -> Generation {
        self.writer.generation
    }
}

impl Group {
    /// Returns whether the group has any version of the sub-counter of `entry`.
    pub(super) fn contains(&self, entry: &Entry) -> bool {
        let found = self
            .entries
            .binary_search_by_key(&entry.name(), Entry::name);
        found.is_ok()
    }

    fn is_ascending(&self) -> bool {
        self.entries.is_sorted_by(|a, b| a.name() < b.name())
    }

    /// Sorts the entries, and joins those of one sub-counter.
    fn normalize(&mut self) {
        if self.is_ascending() {
            return;
        }
        // The stable sort merges sorted runs in linear time.
        self.entries.sort_by(|a, b| a.name().cmp(&b.name()));
        self.entries.dedup_by(|next, kept| {
            let is_repeated = next.name() == kept.name();
            if is_repeated {
                let joined = join(kept.version(), next.version());
                (kept.total, kept.priority) = (joined.total, joined.priority);
            }
            is_repeated
        });
    }
}

impl Writer {
    pub(super) fn new(node: &str, generation: Generation) -> Self {
        // The name must be one segment of a path. No other name is escaped to a single percent sign.
        let node = match node {
            "" => "%".into(),
            _ if node.contains(['/', '%', '.']) => escape(node).into(),
            _ => node.into(),
        };
        Self { node, generation }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let (node, generation) = text.split_once('/')?;
        Some(Self {
            node: node.into(),
            generation: Generation::parse(generation)?,
        })
    }
}

impl<K> Entry<K> {
    #[inline]
    pub(super) const fn new(key: K, direction: Direction, version: Version) -> Self {
        Self {
            key,
            direction,
            total: version.total,
            priority: version.priority,
        }
    }
}

impl Entry {
    #[inline]
    pub(super) const fn version(&self) -> Version {
        Version {
            priority: self.priority,
            total: self.total,
        }
    }

    pub(super) fn is_written(&self) -> bool {
        self.version() != Version::default()
    }

    #[inline]
    fn name(&self) -> (&str, Direction) {
        (&self.key, self.direction)
    }
}

/// `SmolStr` asks for a borrowed string, which ciborium limits to 4,096 bytes.
fn key_of_any_length<'de, D: Deserializer<'de>, K: From<String>>(
    deserializer: D,
) -> Result<K, D::Error> {
    String::deserialize(deserializer).map(K::from)
}

impl fmt::Debug for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.node, self.generation)
    }
}

impl Serialize for Writer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut text = String::with_capacity(self.node.len() + 33);
        push_writer(&self.node, &self.generation, &mut text);
        serializer.serialize_str(&text)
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
    for group @ Group { writer, entries } in groups {
        if entries.is_empty() || !entries.iter().all(Entry::is_written) {
            return Err(format!("the writer {writer:?} is listed without a count"));
        }
        if !group.is_ascending() {
            return Err(format!(
                "the entries of {writer:?} must be distinct and ascending"
            ));
        }
    }
    Ok(())
}
