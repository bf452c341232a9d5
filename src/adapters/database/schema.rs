//! Schemas: how a replica's durable state (its *disk image*) and the writes to it map to database tables.

use redb::{ReadTransaction, ReadableTable, TableDefinition, Value, WriteTransaction};

use crate::cluster::ClusterName;

/// A table whose keys are byte strings.
pub(crate) type Table<V> = TableDefinition<'static, &'static [u8], V>;

/// The table of named single records: the file format, and any single values of the schema.
pub(crate) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");

/// The key of the record in [`META`] that holds the file format.
pub(crate) const FORMAT: &str = "format";

/// The key of the record in [`META`] that holds the name of the node's cluster, if it has one.
pub(super) const CLUSTER: &str = "cluster";

/// The suffix of the format name for a file with [runs](super::runs). It makes older releases, which would overlook the
/// runs or misread their compressed chunks, reject the file.
const WITH_RUNS: &str = ", with compressed runs";

/// The suffix that the storage formats up to 6 gave a file with runs.
const WITH_PLAIN_RUNS: &str = ", with runs";

/// The suffix of the format name for a file whose entries may have no blocks. It makes older releases, which would
/// never replicate these entries, reject the file.
const PRUNED: &str = ", pruned";

/// The suffix of the format name for a file whose entries include the actions of users. It makes older releases, which
/// would count these actions again, reject the file.
const WITH_ACTIONS: &str = ", with actions";

/// The suffix of the format name while a file has a [log](super::log).
const WITH_LOG: &str = ", with log";

/// The suffix of the format name for a chunk store that tells uploads from other chunks. It makes older releases reject
/// the file, which would keep stale marks of evictable chunks, and stale interval sets of bin 0.
const WITH_UPLOADS: &str = ", with marked uploads";

/// A mapping from a replica's durable state (its disk image) and its writes to database tables. A schema can delegate
/// part of its image to another schema, as long as their table names differ. The record `format` of the table `meta` is
/// reserved.
pub trait Schema: 'static {
    /// The replica's durable state, as loaded into memory.
    type Disk;
    /// One atomic write to the disk.
    type Write;

    /// Returns the name and version of the file format. Files of other formats are rejected.
    fn format() -> String;

    /// Creates the tables, discarding any previous contents.
    ///
    /// # Errors
    /// If the database fails.
    fn clear(to: &WriteTransaction) -> Result<(), redb::Error>;

    /// Loads the whole durable state from the tables, and validates every record.
    ///
    /// # Errors
    /// If the database fails, or a record is invalid.
    fn load(from: &ReadTransaction) -> Result<Self::Disk, Flaw>;

    /// Like [`Schema::load`], but omits the records that a replica can look up in the tables on demand.
    ///
    /// # Errors
    /// As [`Schema::load`].
    fn load_working(from: &ReadTransaction) -> Result<Self::Disk, Flaw> {
        Self::load(from)
    }

    /// Applies one atomic write to the tables, within the transaction `to`.
    ///
    /// # Errors
    /// If the database fails.
    fn apply(to: &WriteTransaction, write: &Self::Write) -> Result<(), redb::Error>;

    /// Applies the log records that a crash left, in order. Only the counter's schema has a log.
    fn replay(_: &WriteTransaction, _: &mut dyn Iterator<Item = &[u8]>) -> Result<(), Flaw> {
        Err(Flaw::unexpected_log())
    }
}

/// An error loading a replica's durable state from the database.
#[derive(Debug)]
#[non_exhaustive]
pub enum Flaw {
    /// The database failed.
    Database(redb::Error),
    /// A record is invalid. The text names the record and the problem.
    Record(String),
}

impl Flaw {
    pub(super) fn unexpected_log() -> Self {
        Self::Record("a log in a kind of store that has none".to_owned())
    }
}

impl<E: Into<redb::Error>> From<E> for Flaw {
    fn from(error: E) -> Self {
        Self::Database(error.into())
    }
}

pub(crate) fn write_format(to: &WriteTransaction, format: &str) -> Result<(), redb::Error> {
    to.open_table(META)?.insert(FORMAT, format.as_bytes())?;
    Ok(())
}

/// Records in the file's format name that it contains sorted runs, so that older releases reject it.
pub(super) fn note_runs(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, WITH_RUNS)
}

/// Records in the file's format name that its blocks were pruned, so that older releases reject it.
pub(crate) fn note_pruned(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, PRUNED)
}

/// Returns whether [`note_pruned`] has marked the file.
pub(crate) fn is_pruned(from: &ReadTransaction) -> Result<bool, redb::Error> {
    Ok(read_format(from)?.is_some_and(|format| format.contains(PRUNED)))
}

/// Records in the file's format name that the actions of users are entries, so that older releases reject it.
pub(crate) fn note_actions(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, WITH_ACTIONS)
}

/// Returns whether [`note_actions`] has marked a file of this format.
pub(crate) fn has_actions(format: Option<&str>) -> bool {
    format.is_some_and(|format| format.contains(WITH_ACTIONS))
}

pub(super) fn note_log(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, WITH_LOG)
}

pub(super) fn note_no_log(to: &WriteTransaction) -> Result<(), redb::Error> {
    change_format(to, |format| Some(format.replacen(WITH_LOG, "", 1)))
}

/// Records in the file's format name that its uploads are marked, so that older releases reject it.
pub(crate) fn note_uploads(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, WITH_UPLOADS)
}

fn note(to: &WriteTransaction, suffix: &str) -> Result<(), redb::Error> {
    change_format(to, |format| {
        (!format.contains(suffix)).then(|| format + suffix)
    })
}

/// Replaces the file's format name, unless `change` returns `None`.
fn change_format(
    to: &WriteTransaction,
    change: impl FnOnce(String) -> Option<String>,
) -> Result<(), redb::Error> {
    let mut meta = to.open_table(META)?;
    let format = meta
        .get(FORMAT)?
        .map(|format| String::from_utf8_lossy(format.value()).into_owned());
    if let Some(format) = format.and_then(change) {
        meta.insert(FORMAT, format.as_bytes())?;
    }
    Ok(())
}

/// Returns whether a file has the expected format, with any of the known suffixes.
pub(crate) fn is_format(found: &str, expected: &str) -> bool {
    let suffixes = found.strip_prefix(expected);
    suffixes.is_some_and(|suffixes| {
        suffixes
            .replacen(WITH_UPLOADS, "", 1)
            .replacen(WITH_RUNS, "", 1)
            .replacen(WITH_PLAIN_RUNS, "", 1)
            .replacen(PRUNED, "", 1)
            .replacen(WITH_ACTIONS, "", 1)
            .replacen(WITH_LOG, "", 1)
            .is_empty()
    })
}

/// Creates a table, or empties it.
pub(crate) fn renew<V: Value + 'static>(
    to: &WriteTransaction,
    table: Table<V>,
) -> Result<(), redb::Error> {
    to.delete_table(table)?;
    to.open_table(table)?;
    Ok(())
}

/// Returns the format that the file records, if any.
pub(crate) fn read_format(from: &ReadTransaction) -> Result<Option<String>, redb::Error> {
    let table = match from.open_table(META) {
        Ok(table) => table,
        Err(redb::TableError::Storage(error)) => return Err(error.into()),
        Err(_) => return Ok(None),
    };
    let format = table.get(FORMAT)?;
    Ok(format.map(|format| String::from_utf8_lossy(format.value()).into_owned()))
}

/// Returns the cluster name that the file records, if any.
pub(crate) fn read_cluster(from: &ReadTransaction) -> Result<Option<ClusterName>, Flaw> {
    let Some(name) = from.open_table(META)?.get_owned(CLUSTER)? else {
        return Ok(None);
    };
    let name = String::from_utf8_lossy(name.value()).parse::<ClusterName>();
    name.map(Some)
        .map_err(|error| Flaw::Record(error.to_string()))
}

pub(crate) fn write_cluster(to: &WriteTransaction, name: &ClusterName) -> Result<(), redb::Error> {
    to.open_table(META)?
        .insert(CLUSTER, name.as_str().as_bytes())?;
    Ok(())
}
