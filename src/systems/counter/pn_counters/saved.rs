//! The stored form of a replica, which does not depend on the order in which keys and writers became known.

use std::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::group::Writer;
use super::packed::{Pack as _, Packer, Unpacker, is_packed, pack, unpack};
use super::ranges::{Name, Ranges};
use super::sub_counter::{Slot, SubCounter, SubCounters};
use super::{CounterDelta, KnownWriter, OWN, PnCounters, SubCounterId};
use crate::Generation;
use crate::transfer::Version;

/// A stored [`PnCounters`], which needs a new generation before it counts again.
///
/// The replica may have counted and sent more after it was saved. Under its old generation, its new counts and those
/// would overwrite each other. Under a new one, they add up.
///
/// ```
/// use concord_counter::{Generation, PnCounters, SavedCounters};
///
/// let mut a = PnCounters::new("a", Generation([1; 16]));
/// let mut b = PnCounters::new("b", Generation([2; 16]));
/// a.increment("likes", 1)?;
/// let file = serde_json::to_string(&a)?;
/// a.increment("likes", 5)?;
/// b.merge(&a.take_changes());
///
/// // Node `a` crashes. A real program draws the new generation at random.
/// let saved: SavedCounters = serde_json::from_str(&file)?;
/// let mut a = saved.restart(Generation([3; 16]))?;
/// a.increment("likes", 2)?;
/// a.merge(&b.changes_since(&a.summary()));
/// assert_eq!(a.value("likes"), 8);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// A replica cannot be loaded without that step:
///
/// ```compile_fail,E0277
/// let a: concord_counter::PnCounters = serde_json::from_str("").unwrap();
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SavedCounters {
    writer: Writer,
    /// The own writer of this replica is only a placeholder, so that a restart need not move any sub-counter.
    counters: PnCounters,
}

/// The form of text formats. In binary ones, `writer` is the whole replica, [packed](super::packed).
#[derive(Default, Serialize, Deserialize)]
#[serde(rename = "PnCounters", deny_unknown_fields)]
struct Listed {
    writer: String,
    unchanged: CounterDelta,
    changed: CounterDelta,
}

/// The error for a restart under a generation that the node has used before.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("this node has already used the generation {generation}; draw a new one at random")]
#[non_exhaustive]
pub struct RestartError {
    /// The refused generation.
    pub generation: Generation,
}

impl SavedCounters {
    /// Returns a replica of the same node, with the saved counts and the saved [changes](PnCounters::take_changes). It
    /// counts under `generation`, which the node must never have used, so draw it at random for each restart.
    ///
    /// The replica lacks all that came after the save, even its own counts. A [summary](PnCounters::summary) brings
    /// back those that a peer has.
    ///
    /// # Errors
    /// If the value was saved under `generation`, or has counts of this node under it. It cannot show a generation that
    /// was first used after the save.
    pub fn restart(&self, generation: Generation) -> Result<PnCounters, RestartError> {
        let mut next = self.writer.clone();
        next.generation = generation;
        if next == self.writer || self.counters.ids.contains_key(&next) {
            return Err(RestartError { generation });
        }
        let mut counters = self.counters.clone();
        let own = &mut counters.writers[OWN as usize].writer;
        counters.ids.remove(own);
        counters.ids.insert(next.clone(), OWN);
        *own = next;
        Ok(counters)
    }

    fn empty(writer: Writer) -> Self {
        // No node is spelled with a slash.
        let placeholder = Writer {
            node: "/".into(),
            generation: writer.generation,
        };
        let counters = PnCounters::of(placeholder);
        Self { writer, counters }
    }

    fn from_listed(listed: &Listed) -> Result<Self, String> {
        if is_packed(&listed.writer) && listed.unchanged.is_empty() && listed.changed.is_empty() {
            return unpack(&listed.writer, Self::unpack);
        }
        let mut saved = Self::empty(Writer::parse(&listed.writer)?);
        let counters = &mut saved.counters;
        counters.merge(&listed.unchanged);
        counters.forget_changes();
        for group in &listed.changed.0 {
            let known = counters.ids.get(&group.writer);
            let known = known.map(|&id| &counters.writers[id as usize].sub_counters);
            let position = |(key, direction): Name<&str>| {
                known?.position(Slot::new(counters.counters.id(key.as_bytes())?, direction))
            };
            if let Some(((key, _), _)) = group.iter().find(|it| position(it.0).is_some()) {
                return Err(format!(
                    "a sub-counter of {:?} for the key {key:?} is both changed and unchanged",
                    group.writer
                ));
            }
        }
        counters.merge(&listed.changed);
        // These merges have noted which counts were complete in between, which the packed form does not say.
        counters
            .writers
            .iter_mut()
            .for_each(|it| it.clock.partial = Ranges::default());
        Ok(saved)
    }

    /// Reads the form of [`PnCounters::pack`].
    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        let mut saved = Self::empty(Writer::unpack(input)?);
        let counters = &mut saved.counters;
        let len = input.len()?;
        counters.counters.reserve(len);
        let mut previous = None;
        for _ in 0..len {
            let key = input.text().filter(|key| Some(*key) > previous)?;
            counters.counters.insert(key);
            previous = Some(key);
        }
        let mut is_counted = vec![false; len];
        // A writer without sub-counters ends the list.
        while let len @ 1.. = input.len()? {
            let writer = Writer::unpack(input).filter(|it| !counters.ids.contains_key(it))?;
            let mut rows = vec![(0, Version::default()); len];
            input.column(&mut rows, |it| &mut it.0)?;
            input.column(&mut rows, |it| &mut it.1.total)?;
            input.column(&mut rows, |it| &mut it.1.priority)?;
            let mut list = Vec::with_capacity(len);
            let mut next = 0_u32;
            for (head, version) in rows {
                let slot = Slot(next.checked_add((head >> 1).try_into().ok()?)?);
                *is_counted.get_mut(slot.key() as usize)? = true;
                if version == Version::default() {
                    return None;
                }
                list.push(SubCounter {
                    slot,
                    version,
                    is_changed: head & 1 == 1,
                });
                next = slot.0 + 1;
            }
            counters.adopt(&writer, list);
        }
        (!is_counted.contains(&false)).then_some(saved)
    }
}

impl PnCounters {
    /// Adds a new writer with all its sub-counters. That is a merge which need not look anything up.
    fn adopt(&mut self, writer: &Writer, list: Vec<SubCounter>) {
        let writer = self.admit(writer, 0);
        let KnownWriter {
            clock,
            sub_counters,
            maxima,
            ..
        } = &mut self.writers[writer as usize];
        for (position, sub_counter) in (0..).zip(&list) {
            let SubCounter { slot, version, .. } = *sub_counter;
            let (counter, _) = self.counters.counter_mut(slot.key());
            counter.sums[slot.direction() as usize] += u128::from(version.total);
            clock.observe(version.total, version.priority);
            maxima.raise(position, version.priority);
            if sub_counter.is_changed {
                self.changed.push(SubCounterId { writer, position });
            }
        }
        *sub_counters = SubCounters::new(list);
    }

    /// Writes each key once, and then the sub-counters of each writer, with the distances between their ranks.
    fn pack(&self, out: &mut Packer) {
        out.number(self.len() as u64);
        for &key in self.counters.ascending() {
            out.text(self.counters.key(key));
        }
        let ranks = self.counters.ranks();
        for writer in self.writer_ids() {
            let mut sub_counters = self.ascending(writer);
            if sub_counters.is_empty() {
                continue;
            }
            out.number(sub_counters.len() as u64);
            self.writers[writer as usize].writer.pack(out);
            // Each slot becomes the number of ranks that lie between it and the previous one.
            let mut next = 0;
            for SubCounter { slot, .. } in &mut sub_counters {
                let Slot(rank) = slot.renumbered(ranks);
                *slot = Slot(rank - next);
                next = rank + 1;
            }
            out.column(&sub_counters, |it| {
                u64::from(it.slot.0) << 1 | u64::from(it.is_changed)
            });
            out.column(&sub_counters, |it| it.version.total);
            out.column(&sub_counters, |it| it.version.priority);
        }
        out.number(0);
    }

    fn packed_as(&self, writer: &Writer) -> String {
        pack(64 * self.len(), |out| {
            writer.pack(out);
            self.pack(out);
        })
    }

    /// Returns the sub-counters that are in the next delta, or the others.
    pub(super) fn marked(&self, is_changed: bool) -> CounterDelta {
        if is_changed && self.changed.is_empty() {
            return CounterDelta::default();
        }
        self.select(|it| it.is_changed == is_changed)
    }

    /// Serializes the sub-counters as those of a replica of `writer`.
    fn serialize_as<S: Serializer>(
        &self,
        writer: &Writer,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let mut listed = Listed::default();
        if serializer.is_human_readable() {
            listed.writer = writer.text();
            listed.unchanged = self.marked(false);
            listed.changed = self.marked(true);
        } else {
            listed.writer = self.packed_as(writer);
        }
        listed.serialize(serializer)
    }
}

/// Saves a replica in memory, for example in a model.
impl From<&PnCounters> for SavedCounters {
    fn from(counters: &PnCounters) -> Self {
        let packed = counters.packed_as(&counters.writers[OWN as usize].writer);
        unpack(&packed, Self::unpack).expect("a replica's own form is valid")
    }
}

/// The stored form loads as [`SavedCounters`].
impl Serialize for PnCounters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.serialize_as(&self.writers[OWN as usize].writer, serializer)
    }
}

impl Serialize for SavedCounters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.counters.serialize_as(&self.writer, serializer)
    }
}

impl<'de> Deserialize<'de> for SavedCounters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_listed(&Listed::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl fmt::Debug for SavedCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let contents = fmt::from_fn(|f| {
            f.debug_struct("Contents")
                .field("writer", &self.writer)
                .field("unchanged", &self.counters.marked(false))
                .field("changed", &self.counters.marked(true))
                .finish()
        });
        f.debug_tuple("SavedCounters").field(&contents).finish()
    }
}
