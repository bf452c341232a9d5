//! The contents of a replica, by which it is stored, compared, hashed and displayed.

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use super::delta::{CounterDelta, Writer};
use super::sub_counter::{Slot, SubCounter};
use super::{Counter, OWN, PnCounters};
use crate::Generation;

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
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(transparent)]
pub struct SavedCounters(Contents);

/// The stored form of a replica, which does not depend on the order in which keys and writers became known.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename = "PnCounters", deny_unknown_fields)]
struct Contents<D = CounterDelta> {
    writer: Writer,
    unchanged: D,
    changed: D,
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
        let Contents {
            writer,
            unchanged,
            changed,
        } = &self.0;
        let mut next = writer.clone();
        next.generation = generation;
        if next == *writer || unchanged.group(&next).or(changed.group(&next)).is_some() {
            return Err(RestartError { generation });
        }
        let mut counters = PnCounters::of(next);
        counters.merge(unchanged);
        counters.forget_changes();
        counters.merge(changed);
        Ok(counters)
    }
}

/// Saves a replica in memory, for example in a model.
impl From<&PnCounters> for SavedCounters {
    fn from(counters: &PnCounters) -> Self {
        Self(Contents {
            writer: counters.writers[OWN as usize].writer.clone(),
            unchanged: CounterDelta::new(counters.select(|it| !it.is_changed(), SmolStr::clone)),
            changed: counters.delta(&mut counters.changed.clone()),
        })
    }
}

/// The stored form loads as [`SavedCounters`].
impl Serialize for PnCounters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Borrowing the keys spares two atomic operations for each long one.
        let select = |is_changed| self.select(|it| it.is_changed() == is_changed, SmolStr::as_str);
        let contents = Contents {
            writer: self.writers[OWN as usize].writer.clone(),
            unchanged: select(false),
            changed: if self.changed.is_empty() {
                Vec::new()
            } else {
                select(true)
            },
        };
        contents.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SavedCounters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let contents: Contents = Contents::deserialize(deserializer)?;
        for changed in contents.changed.groups() {
            let writer = &changed.writer;
            let Some(unchanged) = contents.unchanged.group(writer) else {
                continue;
            };
            if let Some(entry) = changed.entries.iter().find(|it| unchanged.contains(it)) {
                return Err(D::Error::custom(format_args!(
                    "a sub-counter of {writer:?} for the key {:?} is both changed and unchanged",
                    entry.key
                )));
            }
        }
        Ok(Self(contents))
    }
}

impl PartialEq for PnCounters {
    fn eq(&self, other: &Self) -> bool {
        let sizes = |it: &Self| (it.counters.len(), it.writers.len());
        if sizes(self) != sizes(other) {
            return false;
        }
        let state = |it: &SubCounter| (it.version, it.is_changed());
        // The two may have numbered their keys and their writers differently.
        let mut keys = vec![0; self.counters.len()];
        for row in self.counters.rows() {
            let own = |counter: &Counter| counter.own.each_ref().map(state);
            match other.counters.get(&row.key) {
                Some(theirs) if own(theirs) == own(&row.value) => {
                    keys[row.value.id() as usize] = theirs.id()
                }
                _ => return false,
            }
        }
        let mut writers = self.writer_ids().zip(other.writer_ids());
        writers.all(|(ours, theirs)| {
            let (ours, theirs) = (
                &self.writers[ours as usize],
                &other.writers[theirs as usize],
            );
            let (our_list, their_list) = (&ours.sub_counters.list, &theirs.sub_counters.list);
            ours.writer == theirs.writer
                && our_list.len() == their_list.len()
                && our_list.iter().all(|our| {
                    let slot = Slot::new(keys[our.slot.key() as usize], our.slot.direction());
                    let position = theirs.sub_counters.position(slot);
                    position
                        .is_some_and(|position| state(&their_list[position as usize]) == state(our))
                })
        })
    }
}

impl Eq for PnCounters {}

impl Hash for PnCounters {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.writers.len().hash(state);
        for writer in self.writer_ids() {
            let mut digests = [0_u128; 2];
            for (_, sub_counter) in self.sub_counters(writer) {
                let sum = &mut digests[usize::from(sub_counter.is_changed())];
                *sum = sum.wrapping_add(sub_counter.digest(&self.counters));
            }
            (&self.writers[writer as usize].writer, digests).hash(state);
        }
    }
}

impl fmt::Debug for PnCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SavedCounters(contents) = self.into();
        f.debug_struct("PnCounters")
            .field("writer", &contents.writer)
            .field("unchanged", &contents.unchanged)
            .field("changed", &contents.changed)
            .finish()
    }
}
