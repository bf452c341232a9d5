//! Rebuilds a damaged chunk store, and keeps the record of its lost chunks until they return or are given up (spec 3.3).

use std::path::Path;

use concord_systems::pullsync::{Address, Real, Space as _, StoreError};
use redb::{
    Durability, ReadTransaction, ReadableTable, Table, TableDefinition, TableHandle as _, Value,
    WriteTransaction,
};

use super::{CHUNKS, COUNTERS, ChunkStore, EPOCHS, Hash, INDEX, PLACES, SYNCED, StoreFormat};
use crate::database::file::begin;
use crate::database::rebuild::rebuild;
use crate::database::salvage::{Gap, Salvage};
use crate::database::schema::{Flaw, META};
use crate::error::Error;
use crate::integrity::{Event, OnDamage};

/// The addresses of the indexed chunks that are known to be lost. Exists only with [`REPAIR`] or [`UNRESTORED`].
const LOST: TableDefinition<'_, &Hash, ()> = TableDefinition::new("lost");

/// The key of the record in [`META`] that marks a pending repair.
const REPAIR: &str = "repair";

/// The key of the record in [`META`] that replaces [`REPAIR`] if a repair ends without all chunks.
const UNRESTORED: &str = "unrestored";

/// The value of either record if [`LOST`] lists every indexed chunk that was lost.
const LISTED: &[u8] = b"listed";

/// The value of either record if chunks with unknown addresses may be lost too.
const UNLISTED: &[u8] = b"unlisted";

/// The chunks that a repair did not restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Unrestored {
    /// The number of indexed chunks that are known to be missing. Lost cached chunks are never counted.
    pub chunks: u64,
    /// Whether the count is exact. Otherwise the damage also destroyed the addresses of lost chunks.
    pub is_exact: bool,
}

impl ChunkStore {
    /// Opens a store like [`ChunkStore::open`] but begins no epoch, and rebuilds a damaged one if `on_damage` allows.
    pub(in crate::pullsync) fn open_or_rebuild(
        path: &Path,
        overlay: Address,
        cache: usize,
        on_damage: OnDamage,
        report: &dyn Fn(Event<'_>),
    ) -> Result<Self, Error> {
        let format = StoreFormat { overlay, cache };
        let store = match Self::open_file(path, &format) {
            Err(cause) if on_damage != OnDamage::Refuse => {
                rebuild(path, &format, cause, report, &mut |old, to| {
                    fill(old, to, &overlay)
                })?;
                let store = Self::open_file(path, &format)?;
                if !store.is_repairing() {
                    report(Event::Repaired);
                }
                store
            }
            opened => opened?,
        };
        if let Some(tail) = store.monitor.torn_tail() {
            report(Event::TornTail(&tail));
        }
        Ok(store)
    }

    /// Returns whether the store has lost chunks to damage, and peers have yet to be asked for them. Until then, an
    /// absent chunk may be one that the store had acknowledged.
    pub fn is_repairing(&self) -> bool {
        self.was_repairing && self.repaired.get().is_none()
    }

    /// Returns whether a repair should fetch this chunk: it is not indexed, and is either known to be lost, or
    /// `is_plausible` while the addresses of some lost chunks are unknown.
    pub(in crate::pullsync) fn misses(
        &self,
        address: &Address,
        is_plausible: bool,
    ) -> Result<bool, StoreError> {
        self.read(|from| {
            let Some(is_exact) = pending(from)? else {
                return Ok(false);
            };
            let is_lost =
                (is_plausible && !is_exact) || from.open_table(LOST)?.get(&address.0)?.is_some();
            Ok(is_lost && from.open_table(PLACES)?.get(&address.0)?.is_none())
        })
    }

    /// Returns whether an absent chunk may be one that the store lost to damage, and that no repair restored. That
    /// holds until the chunk is deleted, or the loss is accepted.
    ///
    /// # Errors
    /// If the database fails.
    pub fn is_lost(&self, address: &Address) -> Result<bool, StoreError> {
        self.read(|from| match is_listed(from, UNRESTORED)? {
            None => Ok(false),
            Some(false) => Ok(true),
            Some(true) => Ok(from.open_table(LOST)?.get(&address.0)?.is_some()),
        })
    }

    /// Ends a pending repair durably, and returns its result, or `None` if there is nothing to end. Missing chunks stay
    /// [lost](Self::is_lost), unless `accepts_loss` is set, which also gives up those of an earlier repair.
    pub(in crate::pullsync) fn end_repair(
        &self,
        accepts_loss: bool,
    ) -> Result<Option<Unrestored>, StoreError> {
        let unrestored = self.read(|from| {
            let earlier = is_listed(from, UNRESTORED)?.filter(|_| accepts_loss);
            let Some(is_exact) = pending(from)?.or(earlier) else {
                return Ok(None);
            };
            let held = from.open_table(CHUNKS)?;
            let mut chunks = 0;
            for entry in from.open_table(LOST)?.iter()? {
                chunks += u64::from(held.get(entry?.0.value())?.is_none());
            }
            Ok(Some(Unrestored { chunks, is_exact }))
        })?;
        if let Some(Unrestored { chunks, is_exact }) = unrestored {
            self.commit(|| {
                let to = begin(&self.redb, Durability::Immediate)?;
                let mut meta = to.open_table(META)?;
                meta.remove(REPAIR)?;
                if accepts_loss || (chunks == 0 && is_exact) {
                    meta.remove(UNRESTORED)?;
                    to.delete_table(LOST)?;
                } else {
                    meta.insert(UNRESTORED, if is_exact { LISTED } else { UNLISTED })?;
                }
                drop(meta);
                Ok(to.commit()?)
            })?;
            self.repaired.get_or_init(|| ());
        }
        Ok(unrestored)
    }
}

/// Removes a deleted chunk from those that a repair did not restore, and returns whether it was among them.
pub(super) fn forget(to: &WriteTransaction, address: &Address) -> Result<bool, Flaw> {
    let has_lost = to.open_table(META)?.get(UNRESTORED)?.is_some();
    Ok(has_lost && to.open_table(LOST)?.remove(&address.0)?.is_some())
}

/// Returns `None` unless a repair is pending, and otherwise whether all lost chunks are listed.
pub(super) fn pending(from: &ReadTransaction) -> Result<Option<bool>, Flaw> {
    is_listed(from, REPAIR)
}

fn is_listed(from: &ReadTransaction, record: &str) -> Result<Option<bool>, Flaw> {
    let record = from.open_table(META)?.get(record)?;
    Ok(record.map(|record| record.value() == LISTED))
}

/// Copies the intact chunks, indexes them again, and records the lost ones.
///
/// Epochs are dropped, so peers delete their interval sets for this store even if a lost counter makes it assign an ID
/// again. The store's own interval sets are dropped because they may cover lost chunks. That also makes the epochs of
/// peers and the accepted batches unnecessary.
fn fill(old: &Salvage, to: &WriteTransaction, overlay: &Address) -> Result<(), Flaw> {
    let has_format = old.format().is_some();
    if !has_format && !may_have(old, CHUNKS.name()) && !may_have(old, EPOCHS.name()) {
        return Err(Flaw::Record(
            "its format record is lost, and it has no table of chunks".to_owned(),
        ));
    }
    let chunk_gaps = old.copy(CHUNKS, to)?;
    let lost_gaps = old.copy(LOST, to)?;
    old.copy(COUNTERS, to)?;
    old.copy(SYNCED, to)?;
    let mut tables = Reindexing {
        overlay,
        has_format,
        chunks: to.open_table(CHUNKS)?,
        index: to.open_table(INDEX)?,
        places: to.open_table(PLACES)?,
        counters: to.open_table(COUNTERS)?,
        lost: to.open_table(LOST)?,
    };
    // The two tables are inverses, so each fills the other's gaps.
    let place_gaps = old.visit(PLACES.name(), &mut |address, place| {
        tables.restore(address, place)
    })?;
    let index_gaps = old.visit(INDEX.name(), &mut |place, address| {
        tables.restore(address, place)
    })?;
    let has_lost_entries = !place_gaps.is_empty() && !index_gaps.is_empty();
    if has_lost_entries {
        tables.index_unplaced(&place_gaps)?;
    }
    // An earlier repair may be pending or incomplete. Its record shares a page with the format.
    let earlier = old.meta(REPAIR).or_else(|| old.meta(UNRESTORED));
    let has_unlisted = (has_lost_entries && !chunk_gaps.is_empty())
        || !lost_gaps.is_empty()
        || earlier.as_deref() == Some(UNLISTED)
        || (!has_format && may_have(old, LOST.name()));
    let has_losses = has_unlisted || !chunk_gaps.is_empty() || tables.lost.first()?.is_some();
    drop(tables);
    if has_losses {
        let record = if has_unlisted { UNLISTED } else { LISTED };
        to.open_table(META)?.insert(REPAIR, record)?;
    } else {
        to.delete_table(LOST)?;
    }
    Ok(())
}

/// Returns whether a table has an intact record or a gap.
fn may_have(old: &Salvage, table: &str) -> bool {
    let visited = old.visit(table, &mut |_, _| Err(()));
    !visited.is_ok_and(|gaps| gaps.is_empty())
}

/// The tables of a new store that has its chunks, while its pull index is restored.
struct Reindexing<'t> {
    overlay: &'t Address,
    /// Whether the old store's format record, which names its overlay, is intact.
    has_format: bool,
    chunks: Table<'t, &'static Hash, (&'static [u8], &'static [u8])>,
    index: Table<'t, (u8, u64), &'static Hash>,
    places: Table<'t, &'static Hash, (u8, u64)>,
    counters: Table<'t, u8, u64>,
    lost: Table<'t, &'static Hash, ()>,
}

impl Reindexing<'_> {
    /// Restores an entry of the pull index from its stored bytes, or records its chunk as lost.
    fn restore(&mut self, address: &[u8], place: &[u8]) -> Result<(), Flaw> {
        let address = <&Hash>::from_bytes(address);
        let place @ (bin, id) = <(u8, u64)>::from_bytes(place);
        if bin != Real::bin(self.overlay, &Address(*address)) {
            if self.has_format {
                return Ok(());
            }
            return Err(Flaw::Record(
                "its format record is lost, and its bins belong to another overlay".to_owned(),
            ));
        }
        if self.counter(bin)? < id {
            self.counters.insert(bin, id)?;
        }
        if self.chunks.get(address)?.is_none() {
            self.lost.insert(address, ())?;
        } else if self.places.get(address)?.is_none() && self.index.get(place)?.is_none() {
            self.index.insert(place, address)?;
            self.places.insert(address, place)?;
        }
        Ok(())
    }

    /// Gives a new ID to each chunk whose entry may be lost. Indexing one that was only cached is harmless.
    fn index_unplaced(&mut self, gaps: &[Gap]) -> Result<(), Flaw> {
        for entry in self.chunks.iter()? {
            let address = *entry?.0.value();
            let is_in = |gap: &Gap| {
                gap.after.as_deref().is_none_or(|key| key < &address[..])
                    && gap.before.as_deref().is_none_or(|key| &address[..] < key)
            };
            if gaps.iter().any(is_in) && self.places.get(&address)?.is_none() {
                let bin = Real::bin(self.overlay, &Address(address));
                let id = self.counter(bin)? + 1;
                self.counters.insert(bin, id)?;
                self.index.insert((bin, id), &address)?;
                self.places.insert(&address, (bin, id))?;
            }
        }
        Ok(())
    }

    fn counter(&self, bin: u8) -> Result<u64, Flaw> {
        Ok(self.counters.get(bin)?.map_or(0, |counter| counter.value()))
    }
}
