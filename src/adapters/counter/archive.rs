//! Disk lookups for the records that a counter does not keep in memory.

use concord_systems::counter::{DataKey, Direction, Place, Space};
use concord_systems::merkle::{Lookups, Records};

use super::network::{Address, Ids};
use crate::database::Database;
use crate::error::Error;
use crate::merkle::{MerkleTables, Next};

/// The database of a counter.
pub(crate) type Store = Database<MerkleTables<Ids>>;

/// The on-demand lookups and the log that a counter's database file supports, but a generic backend `B` does not.
/// `E` is their error.
#[derive(Debug)]
pub(super) struct Archive<B, E> {
    /// Looks up the encoded block with this address on the disk.
    pub(super) block: fn(&B, &Address) -> Option<Vec<u8>>,
    pub(super) records: fn(&B, &Lookups<Ids>) -> Result<Records<Ids>, E>,
    /// Loads all sub-counters of one counter from the disk.
    pub(super) counter: fn(&B, &DataKey) -> Result<Records<Ids>, E>,
    /// The identity functions, which show generic code that `B` is a [`Store`].
    pub(super) store: fn(&mut B) -> &mut Store,
    pub(super) store_ref: fn(&B) -> &Store,
    pub(super) error: fn(Error) -> E,
    pub(super) error_ref: fn(&E) -> &Error,
}

type Tables = MerkleTables<Ids>;

impl Archive<Store, Error> {
    pub(super) const OF_STORE: Self = Self {
        block: |store, address| {
            let found = store.read(|from| Ok(Tables::block(from, address)?));
            // A failed store reports its error at the next write, and the requester can ask another peer.
            found.ok().flatten()
        },
        records: |store, lookups| store.read(|from| Tables::records(from, lookups)),
        counter: sub_counters,
        store: |store| store,
        store_ref: |store| store,
        error: |error| error,
        error_ref: |error| error,
    };
}

fn sub_counters(store: &Store, key: &DataKey) -> Result<Records<Ids>, Error> {
    store.read(|from| {
        let mut records = Records::default();
        for direction in [Direction::Incr, Direction::Decr] {
            let view = Ids::view(direction, key);
            Tables::entries_from(from, Ids::floor(&view).as_bytes(), |full, entry| {
                match Ids::place(&view, &full) {
                    Place::Outside => return Next::Stop,
                    Place::Nested => {}
                    Place::Own => records.entries.push((full, entry)),
                }
                Next::Go
            })?;
        }
        Ok(records)
    })
}
