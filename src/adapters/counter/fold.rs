//! Applies the counter's log records to its tables: in a fold, after a crash, or while a damaged store is rebuilt.

use concord_systems::counter::transfer::{Replay, Version};
use redb::WriteTransaction;

use super::network::Ids;
use crate::database::schema::Flaw;
use crate::merkle::MerkleTables;
use crate::stats::{decode_changes, write_local};

/// Writes entries, which must ascend, and the encoded actions of users.
pub(super) fn apply<'a>(
    to: &WriteTransaction,
    entries: impl Iterator<Item = (&'a str, Version)>,
    actions: &[Vec<u8>],
) -> Result<(), redb::Error> {
    MerkleTables::<Ids>::write_versions(to, entries)?;
    actions.iter().try_for_each(|action| {
        let malformed = || redb::Error::Corrupted("a logged action is malformed".into());
        write_local::<Ids>(to, &decode_changes(action).ok_or_else(malformed)?)
    })
}

/// Applies the records that a crash left.
pub(crate) fn replay(
    to: &WriteTransaction,
    records: &mut dyn Iterator<Item = &[u8]>,
) -> Result<(), Flaw> {
    let Replay { entries, local } = decode(records)?;
    let entries = entries.iter().map(|(key, version)| (&**key, *version));
    Ok(apply(to, entries, &local)?)
}

pub(super) fn decode<'a>(records: impl Iterator<Item = &'a [u8]>) -> Result<Replay, Flaw> {
    Replay::decode(records).ok_or_else(|| Flaw::Record("a record of the log is malformed".into()))
}
