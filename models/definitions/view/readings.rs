//! The part of each subject's node that an invariant can read.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::sync::Arc;

use concord_catalog::Engine;
use concord_catalog::engine::EngineRoute;
use concord_causal::replica::{MessageId, Store};
use concord_counter::keys::saturate;

use super::Reader;
use crate::catalog::display::view;
use crate::causal::text::id_text;
use crate::violation::{braced, joined};

/// A counter node. Each map has every key of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Counter {
    /// The value that a client reads, which is never below 0. It stays unchanged while a repair refuses the read.
    pub values: BTreeMap<&'static str, u64>,
    /// The total amount of the increments that clients have requested at this node, across its restarts.
    pub incremented: BTreeMap<&'static str, u128>,
    /// The total amount of the decrements that clients have requested at this node, across its restarts.
    pub decremented: BTreeMap<&'static str, u128>,
}

impl Counter {
    /// Records the requested amounts of a key, and the sums that the node reads unless it does not answer.
    pub(crate) fn set(&mut self, key: &'static str, requested: [u128; 2], sums: Option<[u128; 2]>) {
        let [incremented, decremented] = requested;
        self.incremented.insert(key, incremented);
        self.decremented.insert(key, decremented);
        let value = self.values.entry(key).or_default();
        if let Some([increments, decrements]) = sums {
            *value = saturate(increments.saturating_sub(decrements));
        }
    }
}

/// Omits the counters that read 0.
impl Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let values = self.values.iter().filter(|(_, value)| **value > 0);
        f.write_str(&braced(
            values.map(|(key, value)| format!("/{key}: {value}")),
        ))
    }
}

/// A causal node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Causal {
    /// The messages that the node has delivered.
    pub delivered: BTreeSet<MessageId>,
    /// The messages that the node has received, and that wait for their causes.
    pub waiting: BTreeSet<MessageId>,
    /// The elements of the replicated set, each as `user/mailbox#tag`.
    pub elements: BTreeSet<String>,
}

impl Causal {
    /// Reads a store, given all messages that were ever submitted.
    pub(crate) fn of(store: &Store, submitted: &mut dyn Iterator<Item = MessageId>) -> Self {
        let mut causal = Self::default();
        causal
            .delivered
            .extend(submitted.filter(|id| store.contains(*id)));
        causal.waiting.extend(store.waiting());
        for (user, set) in store.sets().iter() {
            for (pair, _) in set.iter() {
                let element = format!("{user}/{}#{}", pair.value, pair.tag);
                causal.elements.insert(element);
            }
        }
        causal
    }
}

impl Display for Causal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = |set: &BTreeSet<MessageId>| braced(set.iter().copied().map(id_text));
        write!(f, "delivered {}", ids(&self.delivered))?;
        if !self.waiting.is_empty() {
            write!(f, ", waiting {}", ids(&self.waiting))?;
        }
        write!(f, ", elements {}", braced(&self.elements))
    }
}

/// A pullsync node. One byte stands for the address of a chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Pullsync {
    /// The chunks that the node stores.
    pub chunks: BTreeSet<u8>,
    /// The chunks that the node offers to its peers, by their bin and their ID within that bin.
    pub index: BTreeMap<(u8, u64), u8>,
    /// The IDs that the node has recorded as synced, by the peer's position in the view and the bin.
    pub synced: BTreeMap<(usize, u8), BTreeSet<u64>>,
    /// The chunks that the node has requested, and still waits for.
    pub waiting: BTreeSet<u8>,
}

impl Display for Pullsync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chunks {}", braced(&self.chunks))?;
        if !self.waiting.is_empty() {
            write!(f, ", waiting {}", braced(&self.waiting))?;
        }
        Ok(())
    }
}

/// A node of the catalog, whose engine holds a copy of the table. It has no routes before its first start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Catalog(Option<Arc<Engine>>);

impl Reader<'_, Catalog> {
    /// Records the engine of a node, or that it is down.
    pub(crate) fn engine(&mut self, node: u8, engine: Option<&Arc<Engine>>) {
        // A crash and a start are always separate steps, so all processes can share a number.
        let reading = self.node(node.into(), engine.map(|_| 0));
        if engine.is_some() {
            reading.0 = engine.cloned();
        }
    }
}

impl Catalog {
    /// Returns the version of the table, or 0 if the engine has not loaded the catalog.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.0.as_deref().map_or(0, Engine::version)
    }

    /// Returns the routes, sorted by their first keys.
    #[must_use]
    pub fn routes(&self) -> &[EngineRoute] {
        self.0.as_deref().map_or(&[], Engine::routes)
    }

    /// Returns the group that the engine names as the owner of a key.
    #[must_use]
    pub fn owner(&self, key: &[u8]) -> Option<u64> {
        Some(self.0.as_ref()?.lookup(key)?.group)
    }
}

impl Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.as_deref().map_or_else(String::new, view))
    }
}

/// The broadcaster, which is the only node of its view. Each message is a distinct number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Broadcast {
    /// The maximum number of waiting messages.
    pub capacity: u64,
    /// The messages in the queue, oldest first.
    pub waiting: Vec<u32>,
    /// The messages that consumers have taken, in that order.
    pub delivered: Vec<u32>,
    /// The number of messages that were dropped to make room.
    pub dropped: u64,
}

impl Display for Broadcast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "delivered [{}], waiting [{}], dropped {}",
            joined(&self.delivered, ", "),
            joined(&self.waiting, ", "),
            self.dropped
        )
    }
}
