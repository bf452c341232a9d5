//! Disk lookups for the records that a counter does not keep in memory.

use concord_systems::counter::transfer::{Ticket, Visitor};
use concord_systems::counter::{DataKey, Direction, Generation, Place, Space};
use concord_systems::merkle::{Lookups, Records};
use redb::WriteTransaction;

use super::network::{Address, Ids};
use super::ticket;
use crate::database::Database;
use crate::error::Error;
use crate::merkle::{MerkleTables, Next};

/// The database of a counter.
pub(crate) type Store = Database<MerkleTables<Ids>>;

/// A write to other tables in the counter's database, which is committed together with counts.
pub(crate) type ExtraWrite = Box<dyn FnOnce(&WriteTransaction) -> Result<(), redb::Error> + Send>;

/// The on-demand lookups and extra writes that a counter's database file supports, but a generic backend `B` does not.
/// `E` is their error.
#[derive(Debug)]
pub(super) struct Archive<B, E> {
    /// Looks up the encoded block with this address on the disk.
    pub(super) block: fn(&B, &Address) -> Option<Vec<u8>>,
    pub(super) records: fn(&B, &Lookups<Ids>) -> Result<Records<Ids>, E>,
    /// Loads all sub-counters of one counter from the disk.
    pub(super) counter: fn(&B, &DataKey) -> Result<Records<Ids>, E>,
    pub(super) scan: fn(&B, &str, &mut Visitor<'_>) -> Result<(), E>,
    /// Writes to other tables of the database, without a sync.
    pub(super) write_extra: fn(&mut B, Vec<ExtraWrite>) -> Result<(), E>,
    pub(super) issue_ticket: fn(&mut B, Generation) -> Result<Option<Ticket>, E>,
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
        scan: |store, first, visit| store.read(|from| Tables::scan(from, first, visit)),
        write_extra: |store, writes| {
            store.write_by(|to| writes.into_iter().try_for_each(|write| write(to)))
        },
        issue_ticket: ticket::issue,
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
