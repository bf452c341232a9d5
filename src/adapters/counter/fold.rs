//! Applies the counter's log records to its tables, after a crash or while a damaged store is rebuilt.

use concord_counter::transfer::Replay;
use redb::WriteTransaction;

use super::{migration, tables};
use crate::database::schema::Flaw;

/// The minimum number of entries that a recovery collects before it writes them.
const MIN_REPLAYED: usize = 1 << 16;

/// The size of the log for each further entry that a recovery may collect, so that its memory follows the cache's.
const LOG_BYTES_PER_REPLAYED: usize = 64;

/// Applies the records that a crash left.
pub(super) fn replay(
    to: &WriteTransaction,
    records: &mut dyn Iterator<Item = &[u8]>,
) -> Result<(), Flaw> {
    let records: Vec<&[u8]> = records.collect();
    let bytes: usize = records.iter().map(|record| record.len()).sum();
    let max_entries = MIN_REPLAYED.max(bytes / LOG_BYTES_PER_REPLAYED);
    // A later batch replaces the entries of an earlier one, and the log's versions of a key only rise.
    let mut records = records.into_iter();
    while records.len() > 0 {
        let batch = Replay::decode_batch(&mut records, max_entries).ok_or_else(malformed)?;
        tables::write_versions(to, batch.entries.iter(), None)?;
        migration::actions::replay(to, &batch.local)?;
    }
    Ok(())
}

pub(super) fn decode<'a>(records: impl Iterator<Item = &'a [u8]>) -> Result<Replay, Flaw> {
    Replay::decode(records).ok_or_else(malformed)
}

fn malformed() -> Flaw {
    Flaw::Record("a record of the log is malformed".into())
}
