//! The lock-protected part of a shared counter, which runs a [`Replica`] and performs its disk writes.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use concord_systems::counter::shell::{Counted, Live};
use concord_systems::counter::transfer::{
    Cache, Changes, Entries, Incarnation, Message, Record, Replica, Reply, Retention, Summary,
    Table as _, Ticket, Update, Version,
};
use concord_systems::counter::{DataKey, Direction, saturate};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Disk, Write};

use super::archive::Store;
use super::budget::Budget;
use super::commit::CommitError;
use super::compat::{Progress, Source, walk};
use super::failure::{Applied, CallError, OpenError};
use super::network::{Address, Ids, Network};
use super::publication::Publication;
use super::shared::Durability;
use super::signals::{LARGE_TOTAL, Signals};
use super::staging::Staging;
use super::storage::Storage;
use super::ticket;
use crate::merkle::codec::{encode_block, sha256};

pub(super) type Sum = (Direction, DataKey);

/// The reply to a message, and the number of remote updates that it merged.
type Received = (Reply, u64);

pub(super) struct Engine<B: Backend<Disk<Ids>, Write<Ids>>, N> {
    pub(super) replica: Replica<Address>,
    pub(super) storage: Storage<B>,
    pub(super) network: N,
    pub(super) staging: Arc<Staging>,
    pub(super) signals: Arc<Signals>,
    pub(super) budget: Budget,
    durability: Durability,
    /// The first failed write, even if it was not part of a commit.
    pub(super) failed_write: Arc<OnceLock<CommitError<B::Error>>>,
    /// The part of each handle's and writer's total that is already in the cache.
    committed: HashMap<Sum, u64>,
    /// The encoded actions of users that the next commit writes.
    staged_actions: Vec<Vec<u8>>,
    /// Whether this process has committed a count.
    pub(super) has_counted: bool,
    pub(super) publication: Publication,
    pub(super) ticket: TicketState,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum TicketState {
    NotWanted,
    Wanted,
    Issued(Ticket),
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N: Network> Engine<B, N> {
    /// Creates the engine of an opened replica. Reads every entry, and caches as many as fit.
    pub(super) fn new(
        (storage, mut replica): (Storage<B>, Replica<Address>),
        network: N,
        live: Live,
        budget: Budget,
        durability: Durability,
    ) -> Result<Self, B::Error> {
        let signals = Arc::new(Signals::default());
        let mut cache = Cache::new(replica.config(), budget.counters());
        let mut summary = Summary::default();
        storage.scan("", &mut |key, version| {
            cache.preload(key, version);
            summary.replace(key, Version::default(), version);
            signals.note_total(version.total);
            ControlFlow::Continue(())
        })?;
        cache.end_preload(&storage)?;
        if !cache.has_all() {
            storage.fill_filters()?;
        }
        replica.set_summary(summary);
        Ok(Self {
            replica,
            storage,
            network,
            staging: Arc::new(Staging::new(cache, budget.staged(), live)),
            signals,
            budget,
            durability,
            failed_write: Arc::default(),
            committed: HashMap::new(),
            staged_actions: Vec::new(),
            has_counted: false,
            publication: Publication::new(),
            ticket: TicketState::NotWanted,
        })
    }

    /// Returns the sums of a counter, without the uncommitted counts of handles and writers.
    pub(super) fn sums(&mut self, key: &DataKey) -> Result<[u128; 2], CallError<B::Error>> {
        self.make_room()?;
        self.sums_in(&mut self.staging.cache(), key)
    }

    fn sums_in(&self, cache: &mut Cache, key: &DataKey) -> Result<[u128; 2], CallError<B::Error>> {
        // Reads of absent counters must not displace others.
        if cache.is_absent(key) {
            return Ok([0; 2]);
        }
        let cached = self.check(cache.fetch(key, &self.storage))?;
        Ok(cached.sums().expect("a fetch loads the sums"))
    }

    /// Loads a counter's sums into the in-memory counts, so that readers need no lock.
    pub(super) fn load(&mut self, key: &DataKey) -> Result<(), CallError<B::Error>> {
        self.make_room()?;
        // The lock keeps a staged amount from being missed, or added twice.
        let mut cache = self.staging.cache();
        let mut sums = self.sums_in(&mut cache, key)?;
        for direction in [Direction::Incr, Direction::Decr] {
            let committed = self.committed.get(&(direction, key.clone()));
            let sum = &mut sums[direction as usize];
            *sum = sum.saturating_sub(committed.copied().unwrap_or(0).into());
        }
        self.staging.live().load_exact(key, sums);
        Ok(())
    }

    /// Checks that the counter is running, and that a sum has room for `amount` (CTR-30).
    pub(super) fn admit(
        &mut self,
        (direction, key): &Sum,
        amount: u64,
    ) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        if !self.signals.has_alert() {
            return Ok(());
        }
        let sum = if self.staging.is_live(key.as_str()) {
            self.load(key)?;
            self.staging.live().reader(key).sum(*direction)
        } else {
            saturate(self.sums(key)?[*direction as usize])
        };
        sum.checked_add(amount).map(drop).ok_or(CallError::Overflow)
    }

    /// Returns all stored sub-counters, in key order.
    pub(super) fn entries(&self) -> Result<Entries, B::Error> {
        let mut entries = Entries::default();
        self.storage.scan("", &mut |key, version| {
            assert!(entries.try_push(key, version), "a scan ascends");
            ControlFlow::Continue(())
        })?;
        Ok(entries)
    }

    /// Adds an amount to a counter, visible to readers at once, and queues it and an encoded `action` for the next
    /// commit. Call [`Engine::admit`] first.
    pub(super) fn stage(
        &mut self,
        count: Option<(Sum, u64)>,
        action: Option<Vec<u8>>,
    ) -> Result<(), CallError<B::Error>> {
        if let Some(((direction, key), amount)) = count {
            self.make_room()?;
            let mut cache = self.staging.cache();
            let cached = self.check(cache.fetch(&key, &self.storage))?;
            let counter = (direction, key.as_str());
            self.staging.add(cached, counter, amount, &self.signals);
        }
        self.staged_actions.extend(action);
        Ok(())
    }

    /// Writes these in-memory totals and all staged amounts and actions, atomically. If there are none, succeeds even
    /// after a stop. If `syncs` is set, they are durable on return, unless the log [is unsynced](Store::unsynced_log).
    pub(super) fn commit(
        &mut self,
        totals: &[Counted],
        syncs: bool,
    ) -> Result<(), CallError<B::Error>> {
        let has_staged = self.staging.cache().staged_bytes() > 0 || !self.staged_actions.is_empty();
        if totals.is_empty() && !has_staged {
            return Ok(());
        }
        self.prepare_write()?;
        if let TicketState::Issued(issued) = self.ticket {
            self.ticket = TicketState::Wanted;
            if !ticket::revoke(issued) {
                self.signals.stop();
                return Err(CallError::Outdated);
            }
        }
        let mut cache = self.staging.cache();
        for (sum, total) in totals {
            let mut cached = self.check(cache.fetch(&sum.1, &self.storage))?;
            let before = self.committed.insert(sum.clone(), *total).unwrap_or(0);
            self.signals.note_total(cached.add(sum.0, total - before));
        }
        // A transaction in progress must reach the log in one record. None of the staged counts is acknowledged yet.
        if self.staging.is_in_transaction() {
            return Ok(());
        }
        // A transaction may have failed since the first check.
        self.ensure_running()?;
        let staged_bytes = cache.staged_bytes();
        let has_counts = staged_bytes > 0;
        // A transaction may also have been rolled back, which leaves nothing to write.
        if !has_counts && totals.is_empty() && self.staged_actions.is_empty() {
            return Ok(());
        }
        let had_unpublished = cache.unpublished_bytes() > 0;
        let mut record = Record::default();
        cache.commit(self.replica.log_height(), &mut record);
        self.has_counted |= has_counts;
        let actions = std::mem::take(&mut self.staged_actions);
        if !self.uses_log() {
            let update = self
                .replica
                .publish(cache.publish(usize::MAX), true, sha256);
            drop(cache);
            self.write(update, actions)?;
            return self.make_room_after_commit();
        }
        drop(cache);
        // The caller syncs several records, or those of a timer, without the lock, so that requests need not wait.
        let syncs = syncs
            && !matches!(self.durability, Durability::Every(_))
            && self.storage.store().and_then(Store::unsynced_log).is_none();
        let appended = self.storage.append(record, actions, syncs);
        self.check_write(appended)?;
        if has_counts {
            self.network.note_change();
        }
        // Otherwise the senders already wait for the next publication.
        if !had_unpublished {
            self.signals.changed.notify_all();
        }
        self.make_room_after_commit()?;
        self.advance_checkpoint(staged_bytes)
    }

    /// Evicts the counters that a commit has loaded beyond the capacity.
    fn make_room_after_commit(&mut self) -> Result<(), CallError<B::Error>> {
        self.evict_if_full()
            .map_err(|error| error.applied(Applied::Unknown))
    }

    /// Returns whether writes go to the write-ahead log. Blocks cannot, since peers fetch them from the database.
    fn uses_log(&self) -> bool {
        self.storage.has_log() && !self.replica.is_logging()
    }

    /// Checks that the counter is running, and prunes an unused block log before a write would add to it.
    fn prepare_write(&mut self) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        if self.replica.is_log_unused() {
            self.prune()?;
        }
        Ok(())
    }

    /// Removes the block log, if the backend supports pruning. No announcement or repair may be in progress.
    pub(super) fn prune(&mut self) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        let is_pruned = self.storage.prune();
        if self.check(is_pruned)? {
            self.replica.pruned();
        } else {
            self.replica.keep_log(Retention::Permanent);
        }
        self.signals.changed.notify_all();
        Ok(())
    }

    /// Writes an update, then announces it. Returns its changes. They are durable unless the log
    /// [is unsynced](Store::unsynced_log).
    fn write(
        &mut self,
        update: Update<Address>,
        actions: Vec<Vec<u8>>,
    ) -> Result<Changes, CallError<B::Error>> {
        let entries = &update.changes.entries;
        if self.uses_log() && !entries.is_empty() {
            let mut record = Record::default();
            record.push_entries(entries);
            // Clients that do not wait for their own syncs must not wait for those of a merge (CTR-41).
            let syncs = self.durability == Durability::EachIncrement;
            let appended = self.storage.append(record, actions, syncs);
            self.check_write(appended)?;
            self.storage.insert(entries.clone());
        } else if !update.writes.is_empty() || !actions.is_empty() {
            self.close_log()?;
            let written = self.storage.write(update.writes, actions);
            written.map_err(|(applied, source)| self.stop(applied, source))?;
        }
        for (_, version) in update.changes.entries.iter() {
            self.signals.note_total(version.total);
        }
        if let Some(head) = update.head {
            self.storage.release(&mut self.replica);
            // A failed announcement is repeated by the timer.
            let _ = self.network.announce(&[head]);
        } else if !self.replica.is_logging() && !update.changes.entries.is_empty() {
            self.network.note_change();
        }
        self.signals.changed.notify_all();
        Ok(update.changes)
    }

    /// Writes a merge, then makes it visible to readers. Returns the entries that changed.
    fn apply_merge(&mut self, update: Update<Address>) -> Result<Entries, CallError<B::Error>> {
        let partly = |error: CallError<B::Error>| error.applied(Applied::Partly);
        let counted = self
            .staging
            .cache()
            .count_new(&update.changes, &self.storage);
        self.check(counted)?;
        let changes = self.write(update, Vec::new()).map_err(partly)?;
        self.raise_sums(&changes).map_err(partly)?;
        if self.replica.is_forked(&changes.entries) {
            self.signals.stop();
            return Err(CallError::Outdated);
        }
        self.advance_checkpoint(0).map_err(partly)?;
        Ok(changes.entries)
    }

    /// Makes a written merge visible to readers.
    fn raise_sums(&mut self, changes: &Changes) -> Result<(), CallError<B::Error>> {
        let mut cache = self.staging.cache();
        let live = self.staging.used_live();
        let mut outdated = Vec::new();
        for ((direction, key), increase) in &changes.increases {
            // An increase is modulo 2^64, so it is exact only if all totals are small and none fell.
            let is_exact = *increase < LARGE_TOTAL && !self.signals.has_alert();
            cache.raise(*direction, key, is_exact.then_some(*increase));
            match live {
                Some(live) if is_exact => live.raise(key, *direction, *increase),
                Some(live) if live.loaded(key.as_str()).is_some() => outdated.push(key),
                _ => {}
            }
        }
        drop(cache);
        outdated.into_iter().try_for_each(|key| self.load(key))
    }

    /// Returns the next message for a peer.
    pub(super) fn next_message(
        &mut self,
        peer: Incarnation,
    ) -> Result<Option<Message>, CallError<B::Error>> {
        self.ensure_running()?;
        let message = self.replica.next_message(peer, &self.storage);
        self.check(message)
    }

    /// Handles a peer's message. Also returns the entries that changed. Sync the log before sending the reply.
    pub(super) fn receive(
        &mut self,
        origin: (&str, u64, Incarnation),
        message: Message,
    ) -> Result<(Entries, Received), CallError<B::Error>> {
        self.ensure_running()?;
        if message.entry_count() > 0 {
            self.prepare_write()?;
            if self.must_publish_before(&message)? {
                self.publish()?;
            }
        }
        let received = self.replica.receive(origin, message, &self.storage, sha256);
        let (update, reply) = self.check(received)?;
        let merged = update.merged;
        Ok((self.apply_merge(update)?, (reply, merged)))
    }

    /// Returns whether a message brings back unpublished counts, from a copy of the store (CTR-38).
    pub(super) fn must_publish_before(
        &self,
        message: &Message,
    ) -> Result<bool, CallError<B::Error>> {
        let has_unpublished = self.staging.cache().unpublished_bytes() > 0;
        Ok(has_unpublished
            && self.check(self.replica.must_publish_before(message, &self.storage))?)
    }

    /// Turns the block log on, and keeps it at least as long as `retention` says.
    pub(super) fn keep_blocks(&mut self, retention: Retention) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        if self.replica.keep_log(retention) {
            self.export()?;
        }
        Ok(())
    }

    /// Turns the block log on permanently, for a counter that is being opened. Announces nothing.
    pub(super) fn keep_blocks_from_open(&mut self) -> Result<(), OpenError<B::Error>> {
        if self.replica.keep_log(Retention::Permanent) {
            let exported = self.storage.export(&mut self.replica);
            exported.map_err(OpenError::Database)?;
        }
        Ok(())
    }

    /// Writes all entries as blocks, and announces them.
    pub(super) fn export(&mut self) -> Result<(), CallError<B::Error>> {
        self.close_log()?;
        let head = self.storage.export(&mut self.replica);
        let head = self.check(head)?;
        let _ = self.network.announce(&[head]);
        Ok(())
    }

    /// Records whether a peer may replicate by blocks, and persists any resulting blocks: see
    /// [`Replica::set_block_peer`].
    pub(super) fn set_block_peer(
        &mut self,
        peer: &str,
        uses_blocks: bool,
    ) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        let update = self.replica.set_block_peer(peer, uses_blocks, sha256);
        self.write(update, Vec::new()).map(drop)
    }

    /// Writes blocks for the entries withheld from the log for more than `max_age` timer periods: see
    /// [`Replica::age_withheld`].
    pub(super) fn age_withheld(&mut self, max_age: u32) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        let update = self.replica.age_withheld(max_age, sha256);
        self.write(update, Vec::new()).map(drop)
    }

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
            None => (self.storage.archive.as_ref()?.block)(&self.storage.disk, address),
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
            let log = self.replica.blocks_mut();
            if let Some(archive) = &self.storage.archive {
                let mut lookups = log.lookups(&input);
                // The join with the table decides which entries change.
                lookups.keys.clear();
                log.supply((archive.records)(&self.storage.disk, &lookups)?);
            }
            let mut outputs = Vec::new();
            log.step(input, &mut outputs);
            Ok(outputs)
        });
        let (writes, progress) = self.check(walked)?;
        // No commit is unpublished (CTR-38): the export that turned the log on has published, as has each commit since.
        let update = self.replica.merge_blocks(writes, &self.storage, sha256);
        let update = self.check(update)?;
        let changed = self.apply_merge(update)?;
        self.storage.release(&mut self.replica);
        Ok((changed, progress))
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Engine<B, N> {
    pub(super) fn ensure_running(&self) -> Result<(), CallError<B::Error>> {
        if self.signals.is_stopped() {
            Err(CallError::Stopped)
        } else {
            Ok(())
        }
    }

    fn stop(&self, applied: Applied, source: B::Error) -> CallError<B::Error> {
        // The cause comes first, so that every caller who is refused finds it.
        if let Some(source) = self.storage.copy_of(&source) {
            self.failed_write
                .get_or_init(|| CommitError::failed(CallError::Database { applied, source }));
        }
        self.signals.stop();
        CallError::Database { applied, source }
    }

    /// Passes `result` on. On an error, stops the counter and reports that nothing was applied.
    pub(super) fn check<T>(&self, result: Result<T, B::Error>) -> Result<T, CallError<B::Error>> {
        result.map_err(|source| self.stop(Applied::No, source))
    }

    /// Like [`Engine::check`], for a write that may have been applied.
    pub(super) fn check_write<T>(
        &self,
        result: Result<T, B::Error>,
    ) -> Result<T, CallError<B::Error>> {
        result.map_err(|source| self.stop(Applied::Unknown, source))
    }

    /// Folds the log and removes it. Then issues a ticket that lets the next process resume this generation, if
    /// resuming was requested. A later commit begins a new log, and revokes the ticket.
    ///
    /// A failure loses nothing: the next process recovers the log, and starts a new generation.
    pub(super) fn close(&mut self) {
        if self.close_log().is_err() {
            return;
        }
        let generation = self.replica.config().generation;
        if let TicketState::Wanted = self.ticket
            && let Ok(Some(ticket)) = self
                .storage
                .on_store(|store| ticket::issue(store, generation))
        {
            self.ticket = TicketState::Issued(ticket);
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Drop for Engine<B, N> {
    fn drop(&mut self) {
        self.close();
    }
}
