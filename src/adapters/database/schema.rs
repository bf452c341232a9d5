//! What a database keeps, and how its writes become those of tables.

use redb::{ReadTransaction, ReadableTable, TableDefinition, Value, WriteTransaction};

/// A table whose keys are byte strings.
pub(crate) type Table<V> = TableDefinition<'static, &'static [u8], V>;

/// One record by name: the format of the file, and whatever single values a schema has.
pub(crate) const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");

/// Name of the format in [`META`].
pub(crate) const FORMAT: &str = "format";

/// Ends the format of a file with [runs](super::runs). Releases that would overlook them refuse it.
const WITH_RUNS: &str = ", with runs";

/// Follows the format of a file whose entries may have no blocks. Releases that would never replicate these refuse it.
const PRUNED: &str = ", pruned";

/// How an image and its writes are kept in tables. A schema may keep a part of its image by calling
/// another's functions, as long as the names of their tables differ; the record `format` of table
/// `meta` belongs to the database.
pub trait Schema: 'static {
    /// The image.
    type Disk;
    /// One atomic write to it.
    type Write;

    /// Names the format of the file with its version; files of another are refused.
    fn format() -> String;

    /// Makes the tables, empty. What they held before is gone.
    ///
    /// # Errors
    /// Those of the database.
    fn clear(to: &WriteTransaction) -> Result<(), redb::Error>;

    /// Reads the whole image and checks every record.
    ///
    /// # Errors
    /// Those of the database, or the first record that no write makes.
    fn load(from: &ReadTransaction) -> Result<Self::Disk, Flaw>;

    /// The same without what a replica can do without, as long as it finds it in the tables.
    ///
    /// # Errors
    /// As [`Schema::load`].
    fn load_working(from: &ReadTransaction) -> Result<Self::Disk, Flaw> {
        Self::load(from)
    }

    /// Removes the history as [`Backend::prune`](concord_systems::merkle::driver::Backend::prune) describes. Returns
    /// whether there was any, or `None` if this schema does not support pruning.
    ///
    /// # Errors
    /// Those of the database.
    fn prune(_to: &WriteTransaction) -> Result<Option<bool>, redb::Error> {
        Ok(None)
    }

    /// Carries out one write.
    ///
    /// # Errors
    /// Those of the database.
    fn apply(to: &WriteTransaction, write: &Self::Write) -> Result<(), redb::Error>;
}

/// Why an image cannot be loaded.
#[derive(Debug)]
#[non_exhaustive]
pub enum Flaw {
    /// The database says so.
    Database(redb::Error),
    /// A record that no write makes: which, and what is wrong with it.
    Record(String),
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

/// Lets the format say that the file has runs.
pub(super) fn note_runs(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, WITH_RUNS)
}

/// Lets the format say that the file was pruned.
pub(crate) fn note_pruned(to: &WriteTransaction) -> Result<(), redb::Error> {
    note(to, PRUNED)
}

fn note(to: &WriteTransaction, suffix: &str) -> Result<(), redb::Error> {
    let mut meta = to.open_table(META)?;
    let format = meta
        .get(FORMAT)?
        .map(|format| String::from_utf8_lossy(format.value()).into_owned());
    if let Some(format) = format.filter(|format| !format.contains(suffix)) {
        meta.insert(FORMAT, (format + suffix).as_bytes())?;
    }
    Ok(())
}

/// Returns whether a file has the expected format, with any of the known suffixes.
pub(super) fn is_format(found: &str, expected: &str) -> bool {
    let suffixes = found.strip_prefix(expected);
    suffixes.is_some_and(|suffixes| {
        suffixes
            .replacen(WITH_RUNS, "", 1)
            .replacen(PRUNED, "", 1)
            .is_empty()
    })
}

/// Makes a table, or empties it.
pub(crate) fn renew<V: Value + 'static>(
    to: &WriteTransaction,
    table: Table<V>,
) -> Result<(), redb::Error> {
    to.delete_table(table)?;
    to.open_table(table)?;
    Ok(())
}

/// The format of a file; none if nothing says so.
pub(crate) fn read_format(from: &ReadTransaction) -> Result<Option<String>, redb::Error> {
    let table = match from.open_table(META) {
        Ok(table) => table,
        Err(redb::TableError::Storage(error)) => return Err(error.into()),
        Err(_) => return Ok(None),
    };
    let format = table.get(FORMAT)?;
    Ok(format.map(|format| String::from_utf8_lossy(format.value()).into_owned()))
}
