//! Resuming the generation of a store (CTR-21).
//!
//! A graceful close writes a [`Ticket`] to the store, and creates an empty file named after its secret in shared
//! memory, which backups and volume snapshots do not contain. Only the process that removes this file may resume.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use concord_systems::counter::Generation;
use concord_systems::counter::transfer::Ticket;
use concord_systems::merkle::driver::Backend as _;
use data_encoding::HEXLOWER;
use redb::WriteTransaction;

use super::archive::Store;
use crate::database::schema::{Flaw, META};
use crate::error::Error;

/// The ticket in the table `meta`: the generation, then the secret.
const TICKET: &str = "ticket";

/// The generation that release ce9eec1 resumed without a proof.
const UNPROVED: &str = "generation";

/// A file system in memory on Linux. Where it is missing, every start begins a new generation.
const SHARED_MEMORY: &str = "/dev/shm";

/// Uses up the ticket of a store. Returns the generation that the store names, and whether this process may continue it.
pub(super) fn redeem(store: &Store) -> Result<(Option<Generation>, bool), Error> {
    let ticket = record::<2>(store, TICKET)?.map(|[generation, secret]| Ticket {
        generation: Generation(generation),
        secret,
    });
    let unproved = record::<1>(store, UNPROVED)?.map(|[generation]| Generation(generation));
    let generation = ticket.map(|ticket| ticket.generation).or(unproved);
    Ok((generation, ticket.is_some_and(revoke)))
}

/// Destroys the second copy of a ticket's secret, and returns whether it still existed.
pub(super) fn revoke(ticket: Ticket) -> bool {
    ticket
        .redeem(|secret| fs::remove_file(path(secret)).is_ok())
        .is_some()
}

/// Lets the next process resume `generation`. Returns the ticket, unless the system cannot keep its secret. Revoke it
/// before writing under the generation again.
pub(super) fn issue(store: &mut Store, generation: Generation) -> Result<Option<Ticket>, Error> {
    let mut secret = [0; 16];
    if getrandom::fill(&mut secret).is_err() {
        return Ok(None);
    }
    store.write_by(|to: &WriteTransaction| {
        let mut meta = to.open_table(META)?;
        meta.insert(TICKET, [generation.0, secret].as_flattened())?;
        meta.remove(UNPROVED)?;
        Ok(())
    })?;
    store.sync()?;
    let is_kept = File::create_new(path(&secret)).is_ok();
    Ok(is_kept.then_some(Ticket { generation, secret }))
}

fn path(secret: &[u8; 16]) -> PathBuf {
    Path::new(SHARED_MEMORY).join(format!("concord-ticket-{}", HEXLOWER.encode(secret)))
}

/// Reads a record of `N` times 16 bytes from the table `meta`.
fn record<const N: usize>(store: &Store, name: &str) -> Result<Option<[[u8; 16]; N]>, Error> {
    store.read(|from| {
        let Some(record) = from.open_table(META)?.get(name)? else {
            return Ok(None);
        };
        let (parts, rest) = record.value().as_chunks();
        let parts = parts.try_into().ok().filter(|_| rest.is_empty());
        let wrong_length = || {
            Flaw::Record(format!(
                "record {name} of table meta does not have {} bytes",
                16 * N
            ))
        };
        parts.map(Some).ok_or_else(wrong_length)
    })
}
