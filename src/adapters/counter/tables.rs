//! The table of a counter's store, which has its entries.

use std::ops::ControlFlow;

use concord_counter::transfer::{Entries, Table, Version, Visitor};
use concord_merkle::value;
use redb::{ReadTransaction, WriteTransaction};

use super::{fold, migration};
use crate::database::Database;
use crate::database::runs::{Filters, Reader, Tiered};
use crate::database::salvage::{Gap, Salvage};
use crate::database::schema::{Flaw, Schema, note_actions};
use crate::merkle::flaw;

/// The database of a counter.
pub(super) type CounterDatabase = Database<CounterTables>;

/// The version of each store key, as its priority and its total in big-endian order.
const ENTRIES: Tiered<&[u8]> = Tiered::new("entries", "entries.runs");

/// The schema of a counter's store, whose image is its entries.
///
/// ```
/// # mod concord { pub use concord_adapters as adapters; pub mod systems { pub use concord_merkle as merkle; } }
/// use concord::adapters::{CounterTables, Database, Durability, Offline, SharedCounter};
/// use concord::systems::merkle::driver::Backend as _;
///
/// let folder = tempfile::tempdir()?;
/// let file = folder.path().join("likes.redb");
/// let counter = SharedCounter::open(&file, "a", Offline, Durability::OnDemand)?;
/// counter.writer().increment("likes")?;
/// counter.close()?;
/// assert_eq!(Database::<CounterTables>::open(&file)?.load()?.len(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct CounterTables;

impl Schema for CounterTables {
    type Disk = Entries;
    /// Versions that replace the stored ones.
    type Write = Entries;

    fn format() -> String {
        "concord/1 replicated store, text/sha-256".to_owned()
    }

    fn clear(to: &WriteTransaction) -> Result<(), redb::Error> {
        ENTRIES.renew(to)?;
        migration::clear_blocks(to)?;
        note_actions(to)
    }

    fn load(from: &ReadTransaction) -> Result<Entries, Flaw> {
        let mut entries = Entries::default();
        check(from, &mut |key, version| {
            assert!(entries.try_push(key, version), "a scan ascends");
            ControlFlow::Continue(())
        })?;
        Ok(entries)
    }

    /// Checks every record and keeps none, since a process reads its entries on demand.
    fn load_working(from: &ReadTransaction) -> Result<Entries, Flaw> {
        check(from, &mut |_, _| ControlFlow::Continue(()))?;
        Ok(Entries::default())
    }

    fn apply(to: &WriteTransaction, entries: &Entries) -> Result<(), redb::Error> {
        write_versions(to, entries.iter(), None)
    }

    fn replay(to: &WriteTransaction, records: &mut dyn Iterator<Item = &[u8]>) -> Result<(), Flaw> {
        fold::replay(to, records)
    }
}

/// Reads every record that a start needs, so that damage shows while the store can still be rebuilt. Visits the entries.
fn check(from: &ReadTransaction, visit: &mut Visitor<'_>) -> Result<(), Flaw> {
    migration::unmerged_entries(from)?;
    migration::actions::recorded(from)?;
    Snapshot::open(from)?.scan("", None, visit)
}

/// Writes entries, whose keys must ascend.
pub(super) fn write_versions<'a>(
    to: &WriteTransaction,
    entries: impl Iterator<Item = (&'a str, Version)>,
    filters: Option<&Filters>,
) -> Result<(), redb::Error> {
    let records = entries.map(|(key, version)| (key, encode(version)));
    ENTRIES.write_sorted(to, records, filters)
}

/// Joins the intact entries of a damaged file with those of its log. Returns the gaps of the entries.
pub(super) fn salvage(
    from: &Salvage,
    mut logged: Entries,
    to: &WriteTransaction,
) -> Result<Vec<Gap>, redb::Error> {
    let gaps = ENTRIES.salvage(from, to, &mut |key, entry| {
        let logged = str::from_utf8(key)
            .ok()
            .and_then(|key| logged.version_mut(key));
        if let Some((logged, stored)) = logged.zip(decode(entry)) {
            *logged = stored.max(*logged);
        }
    })?;
    write_versions(to, logged.iter(), None)?;
    Ok(gaps)
}

/// The stored entries at one instant.
pub(super) struct Snapshot(Reader<&'static [u8]>);

impl Snapshot {
    pub(super) fn open(from: &ReadTransaction) -> Result<Self, redb::Error> {
        ENTRIES.open(from).map(Self)
    }

    /// Visits the entries from the key `first` on, without allocating per entry. For `filters`, see
    /// [`Reader::scan_filtered`].
    pub(super) fn scan(
        &self,
        first: &str,
        filters: Option<&Filters>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), Flaw> {
        let mut entries = self.0.scan_filtered(first.as_bytes(), filters)?;
        while let Some((key, entry)) = entries.record() {
            let decoded = str::from_utf8(key).ok().zip(decode(entry));
            let (key, version) = decoded.ok_or_else(|| flaw(ENTRIES.handle(), key, "no entry"))?;
            if visit(key, version).is_break() {
                break;
            }
            entries.advance()?;
        }
        Ok(())
    }

    /// Returns the stored version of a key, or the default if it has none.
    pub(super) fn get(&self, key: &str) -> Result<Version, redb::Error> {
        let stored = self.0.get(key.as_bytes())?;
        Ok(stored.as_deref().and_then(decode).unwrap_or_default())
    }

    pub(super) fn fill(&self, filters: &Filters) -> Result<(), Flaw> {
        Ok(self.0.fill(filters)?)
    }
}

impl Table for Snapshot {
    type Error = Flaw;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Flaw> {
        Self::scan(self, first, None, visit)
    }
}

fn encode(version: Version) -> [u8; 16] {
    (u128::from(version.priority) << u64::BITS | u128::from(version.total)).to_be_bytes()
}

fn decode(entry: &[u8]) -> Option<Version> {
    let (priority, total) = entry.split_first_chunk()?;
    Some(Version {
        priority: u64::from_be_bytes(*priority),
        total: value::decode(total),
    })
}
