//! Runs the core's rebuild and repair on a damaged file (spec 3.3).

use std::path::Path;

use concord_pullsync::process::rebuild::{self, Index, Table, Visit};
use concord_pullsync::process::{Listing, LossRecord, Place, repair};
use concord_pullsync::{Address, Real, StoreError};
use redb::{TableHandle as _, Value};

use super::tables::{Reading, Writing, decode_listing, key_of};
use super::{
    CHUNKS, COUNTERS, ChunkStore, EPOCHS, EVICTABLE, Hash, INDEX, INTERVALS, LOST, PLACES, STAMPS,
    SYNCED, StoreFormat, TOMBSTONES,
};
use crate::database::rebuild::rebuild;
use crate::database::salvage::{Gap, Salvage};
use crate::database::schema::Flaw;
use crate::error::Error;
use crate::integrity::{Event, OnDamage};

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
    /// Opens a store like [`ChunkStore::open`] but does not [prepare](Self::prepare) it, and rebuilds a damaged one if `on_damage` allows.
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
                    rebuild::fill(old, &mut Writing::new(to), &overlay)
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
    pub const fn is_repairing(&self) -> bool {
        self.is_repairing
    }

    /// Returns whether an absent chunk may be one that the store lost to damage, and that no repair restored. That
    /// holds until the chunk is deleted, or the loss is accepted.
    ///
    /// # Errors
    /// If the database fails.
    pub fn is_lost(&self, address: &Address) -> Result<bool, StoreError> {
        self.read(|from| repair::is_lost(&Reading(from), address))
    }
}

impl<'t> rebuild::Salvage<Real, Writing<'t>> for Salvage {
    type Gap = Gap;

    fn has_format(&self) -> bool {
        self.format().is_some()
    }

    fn loss_record(&self, record: LossRecord) -> Option<Listing> {
        Some(decode_listing(&self.meta(key_of(record))?))
    }

    fn may_have(&self, table: Table) -> bool {
        self.may_have_table(match table {
            Table::Chunks => CHUNKS.name(),
            Table::Counters => COUNTERS.name(),
            Table::Epochs => EPOCHS.name(),
            Table::Evictable => EVICTABLE.name(),
            Table::Intervals => INTERVALS.name(),
            Table::Lost => LOST.name(),
            Table::Stamps => STAMPS.name(),
            Table::Synced => SYNCED.name(),
            Table::Tombstones => TOMBSTONES.name(),
        })
    }

    fn copy(&self, table: Table, tables: &mut Writing<'t>) -> Result<bool, Flaw> {
        let to = tables.to;
        let gaps = match table {
            Table::Chunks => self.copy(CHUNKS, to),
            Table::Counters => self.copy(COUNTERS, to),
            Table::Epochs => self.copy(EPOCHS, to),
            Table::Evictable => self.copy(EVICTABLE, to),
            Table::Intervals => self.copy(INTERVALS, to),
            Table::Lost => self.copy(LOST, to),
            Table::Stamps => self.copy(STAMPS, to),
            Table::Synced => self.copy(SYNCED, to),
            Table::Tombstones => self.copy(TOMBSTONES, to),
        };
        Ok(!gaps?.is_empty())
    }

    fn entries(&self, index: Index, visit: &mut Visit<'_, Real, Flaw>) -> Result<Vec<Gap>, Flaw> {
        let mut entry = |address: &[u8], place: &[u8]| {
            let address = Address(*<&Hash>::from_bytes(address));
            visit(address, Place::from_bytes(place))
        };
        match index {
            Index::ByAddress => self.visit(PLACES.name(), &mut entry),
            Index::ByPlace => self.visit(INDEX.name(), &mut |place, address| entry(address, place)),
        }
    }

    fn contains(gap: &Gap, address: &Address) -> bool {
        let address = &address.0[..];
        gap.after.as_deref().is_none_or(|key| key < address)
            && gap.before.as_deref().is_none_or(|key| address < key)
    }

    fn refusal(reason: &str) -> Flaw {
        Flaw::Record(reason.to_owned())
    }
}
