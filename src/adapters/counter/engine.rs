//! The lock-protected part of a shared counter, which runs a [`Replica`] and performs its disk writes.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Condvar};

use concord_systems::counter::shell::{Counted, Live};
use concord_systems::counter::transfer::{
    Changes, Entries, Incarnation, Message, Replica, Reply, Retention, Table as _, Ticket, Update,
};
use concord_systems::counter::{DataKey, Direction};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Disk, Write};

use super::archive::ExtraWrite;
use super::compat::{Progress, Source, walk};
use super::failure::{Applied, CallError, OpenError};
use super::network::{Address, Ids, Network};
use super::storage::Storage;
use super::ticket;
use crate::merkle::LARGE_TOTAL;
use crate::merkle::codec::{encode_block, sha256};

pub(super) type Sum = (Direction, DataKey);

/// The reply to a message, and the number of remote updates that it merged.
type Received = (Reply, u64);

/// The signals that threads use without holding the shared counter's lock.
#[derive(Default)]
pub(super) struct Signals {
    /// A condition variable that is notified when there may be a new message for a peer, or a peer has replied.
    pub(super) changed: Condvar,
    /// Whether [`Engine::stage`] was called since the last commit.
    pub(super) has_staged: AtomicBool,
    /// Whether the replica is repairing, so that a read must ask it first. Only set before the node starts.
    pub(super) is_repairing: AtomicBool,
    /// The reasons to check a count before it is made, in one word so that counting costs one load. Bits are only set,
    /// and only under the lock.
    alerts: AtomicU8,
}

/// The alert that a failure may have left memory ahead of the disk.
const STOPPED: u8 = 1;

/// The alert that some sub-counter has reached [`LARGE_TOTAL`], so that a sum may be near its maximum.
const LARGE: u8 = 2;

impl Signals {
    /// Returns whether a count might be refused.
    #[inline]
    pub(super) fn has_alert(&self) -> bool {
        self.alerts.load(Ordering::Relaxed) != 0
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.alerts.load(Ordering::Relaxed) & STOPPED != 0
    }

    /// Stops the counter: it refuses all further counts and writes.
    pub(super) fn stop(&self) {
        self.alerts.fetch_or(STOPPED, Ordering::Relaxed);
    }

    /// Turns the overflow checks on if `total` is large.
    pub(super) fn note_total(&self, total: u64) {
        if total >= LARGE_TOTAL {
            self.alerts.fetch_or(LARGE, Ordering::Relaxed);
        }
    }
}

pub(super) struct Engine<B: Backend<Disk<Ids>, Write<Ids>>, N> {
    pub(super) replica: Replica<Address>,
    pub(super) storage: Storage<B>,
    pub(super) network: N,
    live: Live,
    signals: Arc<Signals>,
    /// The part of each in-memory total that is already committed to the disk.
    committed: HashMap<Sum, u64>,
    /// The amounts that the next commit adds, by direction and counter.
    staged: BTreeMap<Sum, u64>,
    staged_writes: Vec<ExtraWrite>,
    pub(super) ticket: TicketState,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum TicketState {
    NotWanted,
    Wanted,
    Issued(Ticket),
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N: Network> Engine<B, N> {
    pub(super) fn new(
        (storage, replica): (Storage<B>, Replica<Address>),
        network: N,
        live: Live,
        signals: Arc<Signals>,
    ) -> Self {
        Self {
            replica,
            storage,
            network,
            live,
            signals,
            committed: HashMap::new(),
            staged: BTreeMap::new(),
            staged_writes: Vec::new(),
            ticket: TicketState::NotWanted,
        }
    }

    pub(super) fn ensure_running(&self) -> Result<(), CallError<B::Error>> {
        if self.signals.is_stopped() {
            Err(CallError::Stopped)
        } else {
            Ok(())
        }
    }

    fn stop(&mut self, applied: Applied, source: B::Error) -> CallError<B::Error> {
        self.signals.stop();
        CallError::Database { applied, source }
    }

    /// Passes `result` on. On an error, stops the counter and reports that nothing was applied.
    fn check<T>(&mut self, result: Result<T, B::Error>) -> Result<T, CallError<B::Error>> {
        result.map_err(|source| self.stop(Applied::No, source))
    }

    /// Loads a counter's stored sums into memory, so that readers no longer need the lock.
    pub(super) fn load(&mut self, key: &DataKey) -> Result<(), CallError<B::Error>> {
        let mut sums = [0; 2];
        for direction in [Direction::Incr, Direction::Decr] {
            let stored = Replica::<Address>::exact_sum(&self.storage, direction, key);
            let stored = self.check(stored)?;
            let sum = (direction, key.clone());
            let [committed, staged] =
                [self.committed.get(&sum), self.staged.get(&sum)].map(|part| *part.unwrap_or(&0));
            sums[direction as usize] = stored.saturating_sub(committed.into()) + u128::from(staged);
        }
        self.live.load_exact(key, sums);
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
        if self.live.loaded(key.as_str()).is_none() {
            self.load(key)?;
        }
        let sum = self.live.reader(key).sum(*direction);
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

    /// Adds an amount to a counter, visible to readers at once, and queues it and `write` for the next commit.
    ///
    /// Per-thread counts only grow by ones, which makes their reads atomic. Larger amounts use this method instead.
    /// Call [`Engine::admit`] first.
    pub(super) fn stage(&mut self, count: Option<(Sum, u64)>, write: Option<ExtraWrite>) {
        if let Some((sum, amount)) = count.filter(|(_, amount)| *amount > 0) {
            self.live.raise(&sum.1, sum.0, amount);
            let staged = self.staged.entry(sum).or_default();
            *staged = staged.saturating_add(amount);
            self.signals.note_total(*staged);
        }
        self.staged_writes.extend(write);
        self.signals.has_staged.store(true, Ordering::SeqCst);
    }

    /// Makes these in-memory totals and all staged amounts and writes durable, in one transaction.
    pub(super) fn commit(&mut self, totals: &[Counted]) -> Result<(), CallError<B::Error>> {
        self.prepare_write()?;
        if let TicketState::Issued(issued) = self.ticket {
            self.ticket = TicketState::Wanted;
            if !ticket::revoke(issued) {
                self.signals.stop();
                return Err(CallError::Outdated);
            }
        }
        let mut increases = Vec::from_iter(std::mem::take(&mut self.staged));
        increases.extend(totals.iter().map(|(sum, total)| {
            let before = self.committed.insert(sum.clone(), *total);
            (sum.clone(), total - before.unwrap_or(0))
        }));
        let update = self.replica.commit(increases, &self.storage, sha256);
        let update = self.check(update)?;
        let extra = std::mem::take(&mut self.staged_writes);
        self.write(update, extra)?;
        self.signals.has_staged.store(false, Ordering::SeqCst);
        Ok(())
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
        let is_pruned = self.storage.disk.prune();
        if self.check(is_pruned)? {
            self.replica.pruned();
        } else {
            self.replica.keep_log(Retention::Permanent);
        }
        self.signals.changed.notify_all();
        Ok(())
    }

    /// Makes an update durable, then announces it. Returns its changes.
    fn write(
        &mut self,
        update: Update<Address>,
        extra: Vec<ExtraWrite>,
    ) -> Result<Changes, CallError<B::Error>> {
        let written = self.storage.write(update.writes, extra);
        written.map_err(|(applied, source)| self.stop(applied, source))?;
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

    /// Makes a merge durable, then visible to readers. Returns the entries that changed.
    fn apply_merge(&mut self, update: Update<Address>) -> Result<Entries, CallError<B::Error>> {
        let written = self.write(update, Vec::new());
        let changes = written.map_err(CallError::partly_applied)?;
        for ((direction, key), increase) in &changes.increases {
            // An increase is modulo 2^64, so it is exact only if all totals are small and none fell.
            if *increase < LARGE_TOTAL && !self.signals.has_alert() {
                self.live.raise(key, *direction, *increase);
            } else if self.live.loaded(key.as_str()).is_some() {
                self.load(key).map_err(CallError::partly_applied)?;
            }
        }
        if self.replica.is_forked(&changes.entries) {
            self.signals.stop();
            return Err(CallError::Outdated);
        }
        Ok(changes.entries)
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

    /// Handles a peer's message. Also returns the entries that changed.
    pub(super) fn receive(
        &mut self,
        origin: (&str, u64, Incarnation),
        message: Message,
    ) -> Result<(Entries, Received), CallError<B::Error>> {
        self.ensure_running()?;
        if message.entry_count() > 0 {
            self.prepare_write()?;
        }
        let received = self.replica.receive(origin, message, &self.storage, sha256);
        let (update, reply) = self.check(received)?;
        let merged = update.merged;
        Ok((self.apply_merge(update)?, (reply, merged)))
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
        self.ensure_running()?;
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
        let update = self.replica.merge_blocks(writes, &self.storage, sha256);
        let update = self.check(update)?;
        let changed = self.apply_merge(update)?;
        self.storage.release(&mut self.replica);
        Ok((changed, progress))
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Engine<B, N> {
    /// Issues a ticket that lets the next process resume this generation, if resuming was requested. A later commit
    /// revokes the ticket.
    pub(super) fn issue_ticket(&mut self) {
        if let (TicketState::Wanted, false, Some(archive)) = (
            self.ticket,
            self.signals.is_stopped(),
            &self.storage.archive,
        ) {
            // After a failure, the next process starts a new generation, which loses nothing.
            if let Ok(Some(ticket)) =
                (archive.issue_ticket)(&mut self.storage.disk, self.replica.config().generation)
            {
                self.ticket = TicketState::Issued(ticket);
            }
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Drop for Engine<B, N> {
    fn drop(&mut self) {
        self.issue_ticket();
    }
}
