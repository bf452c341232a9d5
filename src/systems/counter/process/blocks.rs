//! The block log, which a process keeps for peers that replicate by blocks (CTR-26 to CTR-29).

use super::{Process, Result, Store, Write};
use crate::transfer::{Entries, Retention};

impl<S: Store> Process<S> {
    /// Removes the block log, if the store supports pruning. No announcement or repair may be in progress.
    pub fn prune(&mut self) -> Result<(), S> {
        self.ensure_running()?;
        let is_pruned = self.storage.prune();
        if self.check(is_pruned)? {
            self.replica.pruned();
        } else {
            self.replica.keep_log(Retention::Permanent);
        }
        self.storage.store.wake();
        Ok(())
    }

    /// Turns the block log on, and keeps it at least as long as `retention` says.
    pub fn keep_blocks(&mut self, retention: Retention) -> Result<(), S> {
        self.ensure_running()?;
        if self.replica.keep_log(retention) {
            self.export()?;
        }
        Ok(())
    }

    /// Turns the block log on permanently, for a process that is being opened. Announces nothing.
    pub(super) fn keep_blocks_from_open(&mut self) -> std::result::Result<(), S::Error> {
        if self.replica.keep_log(Retention::Permanent) {
            self.storage.export(&mut self.replica)?;
        }
        Ok(())
    }

    /// Writes all entries as blocks, and announces them.
    pub fn export(&mut self) -> Result<(), S> {
        self.close_log()?;
        let head = self.storage.export(&mut self.replica);
        let head = self.check(head)?;
        self.storage.store.announce(Some(head));
        Ok(())
    }

    /// Records whether a peer may replicate by blocks, and persists any resulting blocks: see
    /// [`set_block_peer`](crate::transfer::Replica::set_block_peer).
    pub fn set_block_peer(&mut self, peer: &str, uses_blocks: bool) -> Result<(), S> {
        self.ensure_running()?;
        let mut update = self.replica.set_block_peer(peer, uses_blocks, S::HASH);
        self.write(&mut update, Vec::new())
    }

    /// Writes blocks for the entries withheld from the log for more than `max_age` timer periods: see
    /// [`age_withheld`](crate::transfer::Replica::age_withheld).
    pub fn age_withheld(&mut self, max_age: u32) -> Result<(), S> {
        self.ensure_running()?;
        let mut update = self.replica.age_withheld(max_age, S::HASH);
        self.write(&mut update, Vec::new())
    }

    /// Makes the writes of an announcement or a repair durable, and returns the entries that changed. The block log
    /// must be on.
    pub fn merge_blocks(&mut self, writes: Vec<Write<S::Address>>) -> Result<Entries, S> {
        // No commit is unpublished (CTR-38): the export that turned the log on has published, as has each commit since.
        let merged = self.replica.join_blocks(writes, &self.storage, S::HASH);
        let merged = self.check(merged)?;
        let merge = self
            .staging
            .cache()
            .begin_merge(merged, None, &self.storage);
        let merge = self.check(merge)?;
        let changed = self.apply_merge(merge)?;
        self.storage.release(&mut self.replica);
        Ok(changed)
    }
}
