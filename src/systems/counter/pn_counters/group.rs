//! The entries of one writer in a delta, and the range of keys that they cover.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Range;

use concord_merkle::key::escape;
use smol_str::SmolStr;

use super::clock::Cover;
use super::ranges::{Name, Ranges, between};
use super::sub_counter::{direction_of, join};
use crate::keys::push_writer;
use crate::transfer::Version;
use crate::{Direction, Generation};

/// A node and its generation. It is spelled like the last two segments of a store key (CTR-3).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Writer {
    pub(super) node: SmolStr,
    pub(super) generation: Generation,
}

/// The entries of one writer, so that a merge looks it up only once. In a delta, groups and entries are sorted, and no
/// group is empty.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Group {
    pub(super) writer: Writer,
    /// The keys of all entries in their order, so that a key needs no allocation.
    pub(super) keys: String,
    pub(super) entries: Vec<Entry>,
    /// This is the default outside a reply.
    pub(super) covers: Ranges<Cover>,
}

/// The state of one sub-counter of a writer.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Entry {
    /// The start of its key in [`Group::keys`].
    pub(super) start: usize,
    /// Twice the length of its key, plus its direction.
    pub(super) head: u64,
    /// A node keeps the version with the higher priority, so a replica must relay it with the total (CTR-22).
    pub(super) version: Version,
}

impl Entry {
    /// Returns the place of its key in [`Group::keys`].
    #[inline]
    pub(super) const fn key(&self) -> Range<usize> {
        self.start..self.start + (self.head >> 1) as usize
    }

    #[inline]
    pub(super) const fn direction(&self) -> Direction {
        direction_of(self.head)
    }
}

impl Group {
    /// Returns a group with these entries, which must be sorted for a delta.
    #[inline]
    pub(super) fn new<'a>(
        writer: &Writer,
        entries: impl ExactSizeIterator<Item = (Name<&'a str>, Version)>,
    ) -> Self {
        // Few keys are longer, and looking them all up twice would cost more than growing.
        let mut keys = String::with_capacity(48 * entries.len());
        let entries = entries.map(|((key, direction), version)| {
            let start = keys.len();
            keys.push_str(key);
            let head = (key.len() as u64) << 1 | direction as u64;
            Entry {
                start,
                head,
                version,
            }
        });
        Self {
            writer: writer.clone(),
            entries: entries.collect(),
            keys,
            covers: Ranges::default(),
        }
    }

    #[inline]
    pub(super) fn name(&self, entry: &Entry) -> Name<&str> {
        (&self.keys[entry.key()], entry.direction())
    }

    /// Returns the key of an entry without the test that it is whole characters.
    #[inline]
    pub(super) fn key_bytes(&self, entry: &Entry) -> &[u8] {
        &self.keys.as_bytes()[entry.key()]
    }

    #[inline]
    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (Name<&str>, Version)> {
        self.entries.iter().map(|it| (self.name(it), it.version))
    }

    /// Returns some of the entries, which must be in their order.
    ///
    /// Consecutive entries still cover the keys from a name before the first to one after the last. Neighboring parts
    /// choose the same name, so together they cover all that the whole did. Other selections cover nothing.
    pub(super) fn select<'a>(
        &self,
        entries: impl ExactSizeIterator<Item = &'a Entry> + Clone,
    ) -> Self {
        let mut part = Self::new(
            &self.writer,
            entries.clone().map(|it| (self.name(it), it.version)),
        );
        if self.covers.is_default() {
            return part;
        }
        let positions = entries.map(|it| {
            self.entries
                .element_offset(it)
                .expect("it is of this group")
        });
        let start = positions.clone().next().expect("no group is empty");
        let end = start + positions.len();
        if positions.eq(start..end) {
            let name = |position: usize| self.name(&self.entries[position]);
            let mut is_inside = Ranges::constant(start == 0);
            for (edge, is_entered) in [(start, true), (end, false)] {
                if (1..self.entries.len()).contains(&edge) {
                    is_inside.push(&between(name(edge - 1), name(edge)), is_entered);
                }
            }
            let restrict = |cover, is_inside| if is_inside { cover } else { Cover::default() };
            part.covers = self.covers.zip(&is_inside, restrict);
        }
        part
    }

    /// Returns the greater copy of each sub-counter in some groups of one writer. The result covers nothing.
    pub(super) fn union(groups: &[Self]) -> Self {
        let mut entries = Vec::from_iter(groups.iter().flat_map(Self::iter));
        // The stable sort merges sorted runs in linear time.
        entries.sort_by_key(|(name, _)| *name);
        entries.dedup_by(|(name, version), (kept_name, kept)| {
            if name == kept_name {
                *kept = join(*kept, *version);
            }
            name == kept_name
        });
        Self::new(&groups[0].writer, entries.iter().copied())
    }

    /// Checks a group that was read.
    pub(super) fn validate(&self) -> Result<(), String> {
        let writer = &self.writer;
        let is_written = |entry: &Entry| entry.version != Version::default();
        if self.entries.is_empty() || !self.entries.iter().all(is_written) {
            return Err(format!("the writer {writer:?} is listed without a count"));
        }
        let name = |entry| (self.key_bytes(entry), entry.direction());
        if !self.entries.iter().map(name).is_sorted_by(|a, b| a < b) {
            return Err(format!(
                "the entries of {writer:?} must be distinct and ascending"
            ));
        }
        let is_valid = |it: Cover| it.since.is_valid() && it.until.is_valid();
        if !self.covers.is_valid() || !self.covers.values().all(is_valid) {
            return Err(format!("the covered ranges of {writer:?} are invalid"));
        }
        Ok(())
    }
}

impl Ord for Group {
    fn cmp(&self, other: &Self) -> Ordering {
        let fields = |(name, Version { total, priority })| (name, total, priority);
        self.writer
            .cmp(&other.writer)
            .then_with(|| self.iter().map(fields).cmp(other.iter().map(fields)))
            .then_with(|| self.covers.cmp(&other.covers))
    }
}

impl PartialOrd for Group {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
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

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let parts = text.split_once('/');
        let parsed = parts.and_then(|(node, rest)| Some((node.into(), Generation::parse(rest)?)));
        let (node, generation) = parsed.ok_or_else(|| {
            let expected = "a node, a slash and 32 lower-case hex digits";
            format!("invalid writer {text:?}, expected {expected}")
        })?;
        Ok(Self { node, generation })
    }

    pub(super) fn text(&self) -> String {
        let mut text = String::with_capacity(self.node.len() + 33);
        push_writer(&self.node, &self.generation, &mut text);
        text
    }
}

impl fmt::Debug for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}
