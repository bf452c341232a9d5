//! The message between replicas of [`PnCounters`](crate::PnCounters).

use std::{fmt, ptr, slice};

use super::group::{Entry, Group, Writer};
use super::ranges::Name;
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
/// A reply to a [summary](crate::CounterSummary) also says which ranges of keys it covers, so that the next summary can
/// ask for only the rest. A selection of consecutive entries keeps its share of them. Its range is bounded by the shortest
/// texts that separate its first and last key from their neighbors. `==` compares these ranges too.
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
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct CounterDelta(pub(super) Vec<Group>);

/// One sub-counter in a [`CounterDelta`]: all that one generation of a node has added to a key, or subtracted from it.
#[derive(Clone, Copy)]
pub struct CounterEntry<'a> {
    group: &'a Group,
    entry: &'a Entry,
}

/// The iterator of [`CounterDelta::iter`].
#[derive(Clone)]
pub struct CounterEntries<'a> {
    groups: slice::Iter<'a, Group>,
    current: Option<(&'a Group, slice::Iter<'a, Entry>)>,
}

impl CounterDelta {
    /// Returns the union of groups whose entries are sorted.
    pub(super) fn union(mut groups: Vec<Group>) -> Self {
        if groups.is_sorted_by(|a, b| a.writer < b.writer) {
            return Self(groups);
        }
        groups.sort_by(|a, b| a.writer.cmp(&b.writer));
        let of_each_writer = groups.chunk_by(|a, b| a.writer == b.writer);
        Self(Vec::from_iter(of_each_writer.map(|groups| match groups {
            [only] => only.clone(),
            _ => Group::union(groups),
        })))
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
        *self = self.iter().filter(|entry| keep(*entry)).collect();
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
            if let Some((group, entries)) = &mut self.current
                && let Some(entry) = entries.next()
            {
                return Some(CounterEntry { group, entry });
            }
            let group = self.groups.next()?;
            self.current = Some((group, group.entries.iter()));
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
        // The iterator ends first, so the delta stays as it was if it panics.
        let mut added = Self::from_iter(entries);
        added.0.append(&mut self.0);
        *self = Self::union(added.0);
    }
}

/// Keeps the greater copy of each sub-counter, as a merge does. O(n log n).
impl<'a> FromIterator<CounterEntry<'a>> for CounterDelta {
    fn from_iter<I: IntoIterator<Item = CounterEntry<'a>>>(entries: I) -> Self {
        let entries = Vec::from_iter(entries);
        // Entries of one group that are still in their order need no sorting.
        let runs = entries.chunk_by(|a, b| {
            ptr::eq(a.group, b.group) && ptr::from_ref(a.entry) < ptr::from_ref(b.entry)
        });
        let select = |run: &[CounterEntry<'_>]| run[0].group.select(run.iter().map(|it| it.entry));
        Self::union(runs.map(select).collect())
    }
}

impl<'a> CounterEntry<'a> {
    /// Returns the key of the counter.
    #[inline]
    pub fn key(&self) -> &'a str {
        self.group.name(self.entry).0
    }

    /// Returns whether the total consists of increments or of decrements.
    #[inline]
    pub const fn direction(&self) -> Direction {
        self.entry.direction()
    }

    /// Returns the sum of all amounts so far, including those of earlier deltas.
    #[inline]
    pub const fn total(&self) -> u64 {
        self.version().total
    }

    /// Returns the name of the node that counted, escaped as one segment of a path: `a/b` is `a%2Fb`.
    #[inline]
    pub fn node(&self) -> &'a str {
        &self.group.writer.node
    }

    /// Returns the generation under which the node counted.
    #[inline]
    pub const fn generation(&self) -> Generation {
        self.group.writer.generation
    }

    #[inline]
    pub(super) const fn version(&self) -> Version {
        self.entry.version
    }

    /// Returns the writer, the key and the direction, by which a delta is sorted.
    pub(super) fn place(&self) -> (&'a Writer, Name<&'a str>) {
        (&self.group.writer, self.group.name(self.entry))
    }
}

impl PartialEq for CounterEntry<'_> {
    fn eq(&self, other: &Self) -> bool {
        (self.place(), self.version()) == (other.place(), other.version())
    }
}

impl Eq for CounterEntry<'_> {}
