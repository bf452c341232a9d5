//! Lets a restarted process keep writing under its store's generation, if the store is provably the latest copy
//! (CTR-21).
//!
//! A graceful close writes a [`Ticket`] to the store, and creates an empty file named after its secret in shared
//! memory, which backups and volume snapshots do not contain. Only the process that removes this file may resume.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use concord_counter::Generation;
use concord_counter::transfer::Ticket;
use concord_merkle::driver::Backend as _;
use data_encoding::HEXLOWER;
use redb::WriteTransaction;

use super::tables::CounterDatabase;
use crate::database::schema::{Flaw, META};
use crate::error::Error;

/// The key of the record in the table `meta` that holds the resume ticket: the generation, then the secret.
pub(super) const TICKET: &str = "ticket";

/// The directory for ticket secrets: usually a memory file system on Linux. See [`is_trusted`].
const SHARED_MEMORY: &str = "/dev/shm";

/// Returns whether no backup of `store` can contain a secret. Otherwise tickets prove nothing, and every start begins
/// a new generation.
pub(super) fn is_trusted(store: &Path) -> bool {
    is_separate_memory(Path::new(SHARED_MEMORY), store)
}

/// Returns whether `directory` is on a memory file system that does not also hold `store`.
#[cfg(target_os = "linux")]
fn is_separate_memory(directory: &Path, store: &Path) -> bool {
    use std::os::unix::fs::MetadataExt as _;

    /// `TMPFS_MAGIC` and `RAMFS_MAGIC` of statfs(2).
    const MEMORY: [u32; 2] = [0x0102_1994, 0x8584_58f6];
    let is_memory =
        rustix::fs::statfs(directory).is_ok_and(|found| MEMORY.contains(&(found.f_type as u32)));
    let devices = [directory, store].map(|path| fs::metadata(path).map(|file| file.dev()));
    is_memory && matches!(devices, [Ok(one), Ok(other)] if one != other)
}

#[cfg(not(target_os = "linux"))]
fn is_separate_memory(_: &Path, _: &Path) -> bool {
    false
}

/// Consumes a store's resume ticket. Returns the generation that the store records, and whether this process may resume
/// it.
pub(super) fn redeem(store: &CounterDatabase) -> Result<(Option<Generation>, bool), Error> {
    let ticket = read(store)?;
    Ok((
        ticket.map(|ticket| ticket.generation),
        ticket.is_some_and(revoke),
    ))
}

/// Invalidates a ticket by deleting its file in shared memory, and returns whether that file still existed.
pub(super) fn revoke(ticket: Ticket) -> bool {
    ticket
        .redeem(|secret| fs::remove_file(path(secret)).is_ok())
        .is_some()
}

/// Issues a ticket that lets the next process resume `generation`. Returns `None` if the system cannot create or keep
/// its secret. Revoke the ticket before writing under the generation again.
pub(super) fn issue(
    store: &mut CounterDatabase,
    generation: Generation,
) -> Result<Option<Ticket>, Error> {
    let mut secret = [0; 16];
    if getrandom::fill(&mut secret).is_err() {
        return Ok(None);
    }
    store.write_by(|to: &WriteTransaction| {
        let mut meta = to.open_table(META)?;
        meta.insert(TICKET, [generation.0, secret].as_flattened())?;
        Ok(())
    })?;
    store.sync()?;
    let is_kept = File::create_new(path(&secret)).is_ok();
    Ok(is_kept.then_some(Ticket { generation, secret }))
}

fn path(secret: &[u8; 16]) -> PathBuf {
    Path::new(SHARED_MEMORY).join(format!("concord-ticket-{}", HEXLOWER.encode(secret)))
}

fn read(store: &CounterDatabase) -> Result<Option<Ticket>, Error> {
    store.read(|from| {
        let Some(record) = from.open_table(META)?.get_owned(TICKET)? else {
            return Ok(None);
        };
        let (&[generation, secret], []) = record.value().as_chunks() else {
            return Err(Flaw::Record(format!(
                "record {TICKET} of table meta does not have 32 bytes"
            )));
        };
        Ok(Some(Ticket {
            generation: Generation(generation),
            secret,
        }))
    })
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn only_a_memory_file_system_without_the_store_is_trusted() {
        let memory = Path::new(SHARED_MEMORY);
        let disk = Path::new(env!("CARGO_MANIFEST_DIR"));
        assert!(is_separate_memory(memory, disk));
        assert!(!is_separate_memory(disk, memory));
        assert!(!is_separate_memory(memory, memory));
        assert!(!is_separate_memory(&memory.join("missing"), disk));
    }
}
