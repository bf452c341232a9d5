//! The storage of a shared counter: it performs the replica's writes, and serves its scans of entries.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use concord_systems::counter::Generation;
use concord_systems::counter::transfer::{Config, Replica, Table, Version, Visitor};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, SortedMap, Write};

use super::archive::{Archive, ExtraWrite};
use super::failure::Applied;
use super::network::{Address, Ids};
use crate::merkle::codec::sha256;

/// A storage backend, wrapped so that a replica can scan its entries.
pub(super) struct Storage<B: Backend<Disk<Ids>, Write<Ids>>> {
    pub(super) disk: B,
    /// The functions that load records from the disk on demand. If `None`, all entries are kept in `entries`.
    pub(super) archive: Option<Archive<B, B::Error>>,
    entries: SortedMap<Arc<str>, Version>,
}

/// A disk error, and whether the write was applied.
pub(super) type WriteError<E> = (Applied, E);

impl<B: Backend<Disk<Ids>, Write<Ids>>> Storage<B> {
    /// Opens a replica and its storage on `disk`, whose loaded contents are `image`. Prunes an incomplete block log.
    pub(super) fn open(
        disk: B,
        archive: Option<Archive<B, B::Error>>,
        image: Disk<Ids>,
        config: Config,
    ) -> Result<(Self, Replica<Address>), B::Error> {
        let entries = image.entries.iter().filter(|_| archive.is_none());
        let entries = entries
            .map(|(key, entry)| (Arc::clone(key), Version::of(entry)))
            .collect();
        let mut storage = Self {
            disk,
            archive,
            entries,
        };
        let mut replica = Replica::open(config, image, &storage)?;
        if replica.has_stale_log() && storage.disk.prune()? {
            replica.pruned();
        }
        Ok((storage, replica))
    }

    /// Makes `writes` and `extra` durable with one sync. `extra` is ignored unless `archive` is set.
    pub(super) fn write(
        &mut self,
        writes: Vec<Write<Ids>>,
        extra: Vec<ExtraWrite>,
    ) -> Result<(), WriteError<B::Error>> {
        let not_applied = |source| (Applied::No, source);
        match &self.archive {
            Some(archive) if !extra.is_empty() => {
                (archive.write_extra)(&mut self.disk, extra).map_err(not_applied)?
            }
            _ if writes.is_empty() => return Ok(()),
            Some(_) => {}
            None => {
                for write in &writes {
                    if let Write::Entry(key, entry) = write {
                        self.entries.insert(Arc::clone(key), Version::of(entry));
                    }
                }
            }
        }
        self.disk
            .write_last(&Write::Batch(writes))
            .map_err(not_applied)?;
        self.disk
            .sync()
            .map_err(|source| (Applied::Unknown, source))
    }

    /// Drops the replica's in-memory blocks and processed marks, if they can be reloaded from the disk.
    pub(super) fn release(&self, replica: &mut Replica<Address>) {
        if self.archive.is_some() {
            replica.blocks_mut().release_records();
        }
    }

    /// Writes all entries as blocks (CTR-27), and returns the new head.
    pub(super) fn export(&mut self, replica: &mut Replica<Address>) -> Result<Address, B::Error> {
        let nonce = random().to_be_bytes();
        loop {
            let update = replica.export(&nonce, self, sha256)?;
            self.write(update.writes, Vec::new())
                .map_err(|(_, source)| source)?;
            self.release(replica);
            if let Some(head) = update.head {
                return Ok(head);
            }
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>> Table for Storage<B> {
    type Error = B::Error;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), B::Error> {
        match &self.archive {
            Some(archive) => (archive.scan)(&self.disk, first, visit),
            None => self
                .entries
                .scan(first, visit)
                .map_err(|never| match never {}),
        }
    }
}

/// Loads the contents of `disk`, and returns the disk with them. If its block log was pruned, first rebuilds the log
/// from the entries.
pub(super) fn load_with_blocks<B: Backend<Disk<Ids>, Write<Ids>>>(
    mut disk: B,
    archive: Option<Archive<B, B::Error>>,
    generation: Generation,
) -> Result<(B, Disk<Ids>), B::Error> {
    let image = disk.load()?;
    let is_settled = image
        .blocks
        .keys()
        .all(|block| image.processed.contains(block));
    if is_settled && !image.heads.is_empty() {
        return Ok((disk, image));
    }
    let (mut storage, mut replica) =
        Storage::open(disk, archive, image, Config::new("", generation))?;
    if !replica.is_logging() {
        storage.export(&mut replica)?;
    }
    let image = storage.disk.load()?;
    Ok((storage.disk, image))
}

/// Returns a random number. Unlike `getrandom`, this cannot fail.
pub(super) fn random() -> u64 {
    RandomState::new().hash_one(())
}
