//! The contents of a replica, by which it is compared, hashed, displayed and stored.

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::delta::{CounterDelta, Writer};
use super::{OWN, PnCounters};

/// The stored form of a replica, which does not depend on the order in which keys and writers became known.
#[derive(PartialEq, Hash, Serialize, Deserialize)]
#[serde(rename = "PnCounters", deny_unknown_fields)]
struct Contents {
    writer: Writer,
    unchanged: CounterDelta,
    changed: CounterDelta,
}

impl PnCounters {
    fn contents(&self) -> Contents {
        Contents {
            writer: self.writers[OWN as usize].clone(),
            unchanged: self.select(|sub_counter| !sub_counter.is_changed),
            changed: self.select(|sub_counter| sub_counter.is_changed),
        }
    }
}

impl PartialEq for PnCounters {
    fn eq(&self, other: &Self) -> bool {
        self.contents() == other.contents()
    }
}

impl Eq for PnCounters {}

impl Hash for PnCounters {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.contents().hash(state);
    }
}

impl fmt::Debug for PnCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let contents = self.contents();
        f.debug_struct("PnCounters")
            .field("writer", &contents.writer)
            .field("unchanged", &contents.unchanged)
            .field("changed", &contents.changed)
            .finish()
    }
}

impl Serialize for PnCounters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.contents().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for PnCounters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let contents = Contents::deserialize(deserializer)?;
        let mut counters = Self::of(contents.writer);
        counters.merge(&contents.unchanged);
        _ = counters.take_changes();
        counters.merge(&contents.changed);
        Ok(counters)
    }
}
