//! Tables in which the cost of a large write depends on its size, not on the size of the table.
//!
//! A B-tree copies a page for each record of a scattered write. Large batches are therefore appended as a *run*:
//! sorted, in full chunks. Runs are merged incrementally, as in a size-tiered LSM tree, so they stay few and no write
//! waits for a whole merge. Small batches go into the B-tree, which takes precedence over all runs.
//!
//! All data is in redb and changes within the write's transaction, so a crash needs no recovery.

mod chunk;
mod filters;
mod manifest;
mod name;
mod salvage;
mod scan;
#[cfg(test)]
mod tests;

use redb::{
    ReadOnlyTable, ReadTransaction, ReadableTable, TableDefinition, TableError, TableHandle, Value,
    WriteTransaction,
};

use super::schema::{Table, note_runs, renew};
use chunk::Chunks;
pub(super) use chunk::chunk_len;
pub(crate) use filters::Filters;
use manifest::{Manifest, Merge};
use name::ChunkName;
pub(crate) use scan::Scan;

/// A key and its value.
pub(crate) type Record = (Vec<u8>, Vec<u8>);

/// The minimum number of records for which a write is stored as a sorted run instead of in the B-tree.
const MANY: usize = 32;

/// The number of bytes that each merge processes per byte written, so that it ends before its next inputs pile up.
const PACE: usize = 4;

/// The maximum number of bytes that a merge holds in memory.
const SLICE: usize = 1 << 20;

/// The redb table that holds the chunks of all runs, keyed by run number and last key, and the [`Manifest`].
type RunTable<'t> = redb::Table<'t, ChunkName, &'static [u8]>;
type ReadOnlyRunTable = ReadOnlyTable<ChunkName, &'static [u8]>;

/// A table that stores small writes in a B-tree and large writes as sorted runs. Records are added or replaced, never
/// removed.
pub(crate) struct Tiered<V: Value + 'static> {
    tree: Table<V>,
    /// The redb table that holds the sorted runs, created with the first run.
    runs: TableDefinition<'static, ChunkName, &'static [u8]>,
    /// Whether a key's value never changes once it is written.
    is_constant: bool,
}

impl<V: Value + 'static> Tiered<V> {
    /// Defines a tiered table that is stored in the redb tables with these names.
    pub(crate) const fn new(tree: &'static str, runs: &'static str) -> Self {
        Self {
            tree: TableDefinition::new(tree),
            runs: TableDefinition::new(runs),
            is_constant: false,
        }
    }

    /// Declares that values never change, so writing a run need not look up its keys in the tree.
    pub(crate) const fn constant(self) -> Self {
        Self {
            is_constant: true,
            ..self
        }
    }

    /// Returns the handle that names the table in errors.
    pub(crate) fn handle(&self) -> impl TableHandle + use<V> {
        self.tree
    }

    /// Creates the table, or empties it.
    pub(crate) fn renew(&self, to: &WriteTransaction) -> Result<(), redb::Error> {
        to.delete_table(self.runs)?;
        renew(to, self.tree)
    }

    /// Writes records. If a key occurs twice, the later record wins.
    pub(crate) fn write(
        &self,
        to: &WriteTransaction,
        mut records: Vec<Record>,
    ) -> Result<(), redb::Error> {
        records.reverse();
        records.sort_by(|(a, _), (b, _)| a.cmp(b));
        records.dedup_by(|(a, _), (b, _)| a == b);
        self.write_sorted(to, records.into_iter(), None)
    }

    /// Writes records whose keys ascend, and keeps `filters` current.
    pub(crate) fn write_sorted(
        &self,
        to: &WriteTransaction,
        mut records: impl Iterator<Item = (impl AsRef<[u8]>, impl AsRef<[u8]>)>,
        filters: Option<&Filters>,
    ) -> Result<(), redb::Error> {
        let first = Vec::from_iter(records.by_ref().take(MANY));
        if first.is_empty() {
            return Ok(());
        }
        let mut tree = to.open_table(self.tree)?;
        if first.len() < MANY {
            for (key, value) in &first {
                tree.insert(key.as_ref(), V::from_bytes(value.as_ref()))?;
            }
            return Ok(());
        }
        let may_outrank = !self.is_constant && tree.first()?.is_some();
        let mut chunks = Chunks::default();
        for (key, value) in first.into_iter().chain(records) {
            if may_outrank {
                tree.remove(key.as_ref())?;
            }
            chunks.push(key.as_ref(), value.as_ref());
        }
        note_runs(to)?;
        append(&mut to.open_table(self.runs)?, &chunks, filters)
    }

    /// Opens the table in a read transaction.
    pub(crate) fn open(&self, from: &ReadTransaction) -> Result<Reader<V>, redb::Error> {
        let runs = match from.open_table(self.runs) {
            Ok(runs) => Some((Manifest::read(&runs)?, runs)),
            Err(TableError::TableDoesNotExist(_)) => None,
            Err(error) => return Err(error.into()),
        };
        let tree = from.open_table(self.tree)?;
        Ok(Reader { tree, runs })
    }
}

/// Stores `chunks` as a new run, and advances each merge in progress in proportion to the run's size.
fn append(
    table: &mut RunTable<'_>,
    chunks: &Chunks,
    filters: Option<&Filters>,
) -> Result<(), redb::Error> {
    let mut manifest = Manifest::read(table)?;
    let run = manifest.add(chunks.bytes());
    if let Some(filters) = filters {
        // This includes the output of a merge that has just begun. That of an older one already has records.
        for new in manifest.newest_first().take_while(|new| *new >= run) {
            filters.create(new, manifest.max_bytes(new));
        }
    }
    chunks.store(table, run, filters)?;
    for merge in manifest.merges() {
        let mut share = PACE * chunks.bytes();
        while share > 0 {
            let (bytes, is_done) = advance(table, &merge, share.min(SLICE), filters)?;
            manifest.advance(&merge, bytes, is_done);
            if is_done {
                filters.inspect(|filters| filters.remove(&merge.inputs));
                break;
            }
            share = share.saturating_sub(bytes);
        }
    }
    manifest.write(table)
}

/// Moves about `share` bytes from a merge's inputs to its output. Returns the amount, and whether the merge is done.
fn advance(
    table: &mut RunTable<'_>,
    merge: &Merge,
    share: usize,
    filters: Option<&Filters>,
) -> Result<(usize, bool), redb::Error> {
    let first = chunk::key_behind(table, merge.output)?;
    let mut inputs = Scan::default();
    for run in &merge.inputs {
        inputs.add(chunk::of_run(table, *run, &first)?, &first)?;
    }
    let mut merged = Chunks::default();
    while let Some((key, value)) = inputs.record()
        && (merged.bytes() < share || merged.has_room(key, value))
    {
        merged.push(key, value);
        inputs.advance()?;
    }
    let left = inputs.record().map(|(key, _)| key.to_vec());
    drop(inputs);
    merged.store(table, merge.output, filters)?;
    // A partly merged chunk stays whole: the output takes precedence over it.
    for run in &merge.inputs {
        chunk::remove_before(table, *run, left.as_deref())?;
    }
    Ok((merged.bytes(), left.is_none()))
}

/// A read-only view of a [`Tiered`] table in one transaction.
pub(crate) struct Reader<V: Value + 'static> {
    tree: ReadOnlyTable<&'static [u8], V>,
    runs: Option<(Manifest, ReadOnlyRunTable)>,
}

impl<V: Value + 'static> Reader<V> {
    /// Looks up a key. Reads at most one chunk per run.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, redb::Error> {
        if let Some(value) = self.tree.get(key)? {
            return Ok(Some(V::as_bytes(&value.value()).as_ref().to_vec()));
        }
        let Some((manifest, table)) = &self.runs else {
            return Ok(None);
        };
        let found = |run| chunk::find(table, run, key).transpose();
        manifest.newest_first().find_map(found).transpose()
    }

    /// Returns a scan of the records at or after `first`.
    pub(crate) fn scan(&self, first: &[u8]) -> Result<Scan<'_>, redb::Error> {
        self.scan_filtered(first, None)
    }

    /// Like [`Reader::scan`]. With `filters`, only the records of the group `first` are complete and current.
    pub(crate) fn scan_filtered(
        &self,
        first: &[u8],
        filters: Option<&Filters>,
    ) -> Result<Scan<'_>, redb::Error> {
        let mut scan = Scan::default();
        let records = self.tree.range(first..)?.map(|record| {
            let (key, value) = record?;
            let value = value.value();
            Ok(chunk::of_record(key.value(), V::as_bytes(&value).as_ref()))
        });
        scan.add(records, first)?;
        if let Some((manifest, table)) = &self.runs {
            let lookup = filters.map(|filters| filters.lookup(first));
            for run in manifest.newest_first() {
                if lookup
                    .as_ref()
                    .is_none_or(|lookup| lookup.needs(run, &scan))
                {
                    scan.add(chunk::of_run(table, run, first)?, first)?;
                }
            }
        }
        Ok(scan)
    }

    /// Reads every run, and creates its filter. No other thread may use the filters meanwhile.
    pub(crate) fn fill(&self, filters: &Filters) -> Result<(), redb::Error> {
        let Some((manifest, table)) = &self.runs else {
            return Ok(());
        };
        for run in manifest.newest_first() {
            filters.create(run, manifest.max_bytes(run));
            for chunk in chunk::of_run(table, run, &[])? {
                filters.add(run, &chunk?);
            }
        }
        Ok(())
    }
}

/// A readable [`RunTable`], from either a read or a write transaction.
trait ReadableRuns: ReadableTable<ChunkName, &'static [u8]> {}

impl<T: ReadableTable<ChunkName, &'static [u8]>> ReadableRuns for T {}
