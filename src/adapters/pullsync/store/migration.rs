//! Brings the store of an earlier release to the current format.
//!
//! No record has ever changed its form, and releases have only added tables. A migration therefore adds the missing
//! ones. The table of evictable chunks starts empty, so the chunks of earlier formats count as uploads.

use redb::{ReadableTable as _, TableHandle as _, WriteTransaction};

use super::{CHUNKS, EPOCHS, EVICTABLE, MET, PLACES, STAMPS, TOMBSTONES};
use crate::database::schema::{Flaw, note_uploads};

/// Migrates a store, and returns whether that has changed it.
///
/// The table of batches stays missing until the node records them. The interval sets are then kept, as they are in any
/// store whose batches are unknown.
pub(super) fn migrate(to: &WriteTransaction) -> Result<bool, Flaw> {
    let names = Vec::from_iter(to.list_tables()?.map(|table| table.name().to_owned()));
    let is_missing = |name: &str| !names.iter().any(|other| other == name);
    let lacks_tables = [
        EPOCHS.name(),
        MET.name(),
        STAMPS.name(),
        EVICTABLE.name(),
        TOMBSTONES.name(),
    ]
    .into_iter()
    .any(is_missing);
    // Only a write transaction creates a table when it opens it.
    to.open_table(EPOCHS)?;
    to.open_table(MET)?;
    to.open_table(EVICTABLE)?;
    note_uploads(to)?;
    let had_stale_tombstones = remove_stale_tombstones(to)?;
    Ok(remove_stale_stamps(to)? || had_stale_tombstones || lacks_tables)
}

/// Removes the tombstones of indexed chunks, and returns whether there were any.
///
/// Release 0.2.0 does not know their table. After a downgrade, it stores deleted chunks again without removing them.
fn remove_stale_tombstones(to: &WriteTransaction) -> Result<bool, Flaw> {
    let places = to.open_table(PLACES)?;
    let mut tombstones = to.open_table(TOMBSTONES)?;
    let mut stale = Vec::new();
    for entry in tombstones.iter()? {
        let address = *entry?.0.value();
        if places.get(&address)?.is_some() {
            stale.push(address);
        }
    }
    for address in &stale {
        tombstones.remove(address)?;
    }
    Ok(!stale.is_empty())
}

/// Removes the further stamps of the chunks that are gone or have another stamp, and returns whether there were any.
///
/// A release before format 6 does not know their table. After a downgrade, it deletes and replaces chunks without them.
fn remove_stale_stamps(to: &WriteTransaction) -> Result<bool, Flaw> {
    let chunks = to.open_table(CHUNKS)?;
    let mut stamps = to.open_table(STAMPS)?;
    let mut stale = Vec::new();
    for entry in stamps.iter()? {
        let (address, record) = entry?;
        let (shown, _) = record.value();
        let chunk = chunks.get(address.value())?;
        if chunk.is_none_or(|chunk| chunk.value().1 != shown) {
            stale.push(*address.value());
        }
    }
    for address in &stale {
        stamps.remove(address)?;
    }
    Ok(!stale.is_empty())
}
