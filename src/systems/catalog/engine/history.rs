//! The history ring: the tables of an engine's most recent versions (spec 13.6).
//!
//! Splits move no key to another group. So consecutive versions that differ only by splits share the first one's table
//! for lookups, and store only the routes that were split. The engine's route list is then unshared, and is split in
//! place.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};

use super::{Engine, EngineRoute, table};
use crate::limits::HISTORY;
use crate::store::summary::Halves;

/// A ring buffer of an engine's route tables for the last [`HISTORY`] catalog versions, in recording order.
#[derive(Clone, Default)]
pub struct History {
    /// One entry per version, oldest first. The last entry has no `undo`.
    entries: Vec<Entry>,
}

#[derive(Clone)]
struct Entry {
    /// A table that maps each key to the right group. It has the exact routes of its version only if `undo` is `None`.
    groups: Table,
    undo: Option<Arc<Undo>>,
}

/// The data needed to rebuild a history entry's route table from the next entry's, by undoing splits.
struct Undo {
    /// The routes that the next version split. Each half has the group of its parent.
    parents: Vec<EngineRoute>,
    /// The entry's exact route table, rebuilt on first use.
    table: OnceLock<Table>,
}

/// The route table of one catalog version.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Table {
    /// The catalog version; 0 for an engine's initial table.
    pub version: u64,
    /// The routes, sorted by start and without overlap.
    pub routes: Arc<Vec<EngineRoute>>,
}

impl Table {
    /// Returns the group that owns `key`. O(log n).
    pub fn group(&self, key: &[u8]) -> Option<u64> {
        // Routes do not overlap, so no other route can cover the key.
        table::owner(&self.routes, key).map(|at| self.routes[at].group)
    }
}

impl History {
    /// Records a table, whose version must be above all recorded ones. Evicts the oldest table if the ring is full.
    pub(super) fn record(&mut self, version: u64, routes: &Arc<Vec<EngineRoute>>) {
        if self.entries.len() == HISTORY {
            self.entries.remove(0);
        }
        let routes = Arc::clone(routes);
        let groups = Table { version, routes };
        self.entries.push(Entry { groups, undo: None });
    }

    /// Notes that the next table results from applying `splits` to `routes`. Does nothing unless `routes` is the newest
    /// recorded table and no key changes its group. The caller must record the result next, under a new version.
    pub(super) fn note_splits(&mut self, routes: &Arc<Vec<EngineRoute>>, splits: &[Halves]) {
        let Some((last, earlier)) = self.entries.split_last_mut() else {
            return;
        };
        let parent = |halves: &Halves| {
            let parent = &routes[table::owner(routes, &halves[0].start)?];
            let keeps_group = halves.iter().all(|half| half.group == parent.group);
            keeps_group.then(|| parent.clone())
        };
        if Arc::ptr_eq(&last.groups.routes, routes)
            && let Some(parents) = splits.iter().map(parent).collect()
        {
            let table = OnceLock::new();
            last.undo = Some(Arc::new(Undo { parents, table }));
            if let Some(before) = earlier.last().filter(|before| before.undo.is_some()) {
                last.groups.routes = Arc::clone(&before.groups.routes);
            }
        }
    }

    /// Returns a table in which each key has the group that it has at `version`. Its ranges may be coarser.
    pub(super) fn groups_at(&self, version: u64) -> Option<&Table> {
        let mut latest_first = self.entries.iter().rev().map(|entry| &entry.groups);
        latest_first.find(|table| table.version == version)
    }

    #[inline]
    fn table<'a>(&'a self, entry: &'a Entry) -> &'a Table {
        match &entry.undo {
            None => &entry.groups,
            Some(undo) => undo
                .table
                .get_or_init(|| self.rebuild(entry.groups.version)),
        }
    }

    /// Rebuilds the exact table of `version`: copies the next table that is stored in full, and undoes the splits in
    /// between.
    fn rebuild(&self, version: u64) -> Table {
        let mut later = self
            .entries
            .iter()
            .skip_while(|entry| entry.groups.version != version);
        let undos: Vec<_> = later
            .clone()
            .map_while(|entry| entry.undo.as_ref())
            .collect();
        let end = later.nth(undos.len()).expect("the last entry has no undo");
        let mut routes = end.groups.routes.to_vec();
        for parent in undos.iter().rev().flat_map(|undo| &undo.parents) {
            table::merge(&mut routes, parent);
        }
        let routes = Arc::new(routes);
        Table { version, routes }
    }

    fn tables(&self) -> impl Iterator<Item = &Table> {
        self.entries.iter().map(|entry| self.table(entry))
    }
}

// A history compares, hashes and prints as its list of tables, however these are kept.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        let mut pairs = self.tables().zip(other.tables());
        self.entries.len() == other.entries.len() && pairs.all(|(ours, theirs)| ours == theirs)
    }
}

impl Eq for History {}

impl Hash for History {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.entries.len().hash(state);
        self.tables().for_each(|table| table.hash(state));
    }
}

impl fmt::Debug for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = Vec::from_iter(self.tables());
        f.debug_struct("History").field("tables", &tables).finish()
    }
}

impl Serialize for History {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("History", 1)?;
        fields.serialize_field("tables", &Vec::from_iter(self.tables()))?;
        fields.end()
    }
}

impl Engine {
    /// Returns the table of a version, if it is still in the history, which is empty at level 1. If a route was split
    /// since that version, the first call rebuilds the table in O(n); [`Engine::owner_at`] avoids that.
    pub fn history_at(&self, version: u64) -> Option<&Table> {
        let mut entries = self.history.entries.iter();
        let entry = entries.rfind(|entry| entry.groups.version == version)?;
        Some(self.history.table(entry))
    }

    /// Returns the table that the history recorded for the engine's current version. It lacks routes that
    /// `update_route` added since (H22).
    pub fn history_current(&self) -> Option<&Table> {
        self.history_at(self.version)
    }

    /// Returns the group that owns `key` at `version`: `None` if the version is unknown, `Some(None)` if no route owns
    /// the key. O(log n).
    pub fn owner_at(&self, version: u64, key: &[u8]) -> Option<Option<u64>> {
        self.history
            .groups_at(version)
            .map(|table| table.group(key))
    }
}
