//! The lock-protected part of a shared counter: its process, with the schedule of its publications and its encoded blocks.

use std::ops::{Deref, DerefMut};

use concord_systems::counter::process::Process;
use concord_systems::counter::transfer::Entries;
use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Disk, Write};

use super::compat::{Progress, Source, walk};
use super::failure::CallError;
use super::network::{Address, Ids};
use super::publication::Publication;
use super::storage::Storage;
use crate::merkle::codec::encode_block;

pub(super) struct Engine<B: Backend<Disk<Ids>, Write<Ids>>, N> {
    pub(super) process: Process<Storage<B, N>>,
    pub(super) publication: Publication,
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Engine<B, N> {
    pub(super) fn heads(&self) -> Vec<Address> {
        self.replica.blocks().disk().heads.keys().copied().collect()
    }

    /// Returns the heads that the re-announcement timer should announce now (spec section 6).
    pub(super) fn announcements(&mut self) -> Vec<Address> {
        let heads = self.replica.blocks().unannounced();
        self.replica
            .blocks_mut()
            .step(merkle::Input::Reannounce, &mut Vec::new());
        heads
    }

    /// Returns the bytes of a stored block.
    pub(super) fn block(&self, address: &Address) -> Option<Vec<u8>> {
        match self.replica.blocks().disk().blocks.get(address) {
            Some(block) => Some(encode_block(block)),
            None => (self.storage.store.archive.as_ref()?.block)(&self.storage.store.disk, address),
        }
    }

    /// Continues an announcement or a repair until it needs a block that must be fetched, or ends. Returns the entries
    /// that changed. The log must be on.
    pub(super) fn advance(
        &mut self,
        input: merkle::Input<Ids>,
        from: &mut impl Source,
    ) -> Result<(Entries, Progress), CallError<B::Error>> {
        self.ensure_running()?;
        let walked = walk(input, from, |input| {
            let Process {
                replica, storage, ..
            } = &mut self.process;
            let log = replica.blocks_mut();
            if let Some(archive) = &storage.store.archive {
                let mut lookups = log.lookups(&input);
                // The join with the table decides which entries change.
                lookups.keys.clear();
                log.supply((archive.records)(&storage.store.disk, &lookups)?);
            }
            let mut outputs = Vec::new();
            log.step(input, &mut outputs);
            Ok(outputs)
        });
        let (writes, progress) = self.check(walked)?;
        Ok((self.merge_blocks(writes)?, progress))
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Deref for Engine<B, N> {
    type Target = Process<Storage<B, N>>;

    fn deref(&self) -> &Self::Target {
        &self.process
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> DerefMut for Engine<B, N> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.process
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Drop for Engine<B, N> {
    fn drop(&mut self) {
        // A failure loses nothing.
        let _ = self.process.close();
        // A writer that outlives the engine must fail, because nothing would commit its counts (CTR-15).
        self.staging.alerts.stop();
    }
}
