//! The transfers between a process and its peers, and the repair that they complete (spec section 12).

use std::collections::VecDeque;

use super::alerts::LARGE_TOTAL;
use super::{Append, Applied, Error, Process, Result, Store, SyncPolicy};
use crate::transfer::{
    Cache, Entries, Incarnation, KeyRange, Keys, Merged, Message, Origin, PendingMerge, Reply,
    Sweep,
};
use crate::{DataKey, path};

/// A peer's message, which a process [receives](Process::receive) in slices so that requests need not wait for all of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Incoming {
    slices: VecDeque<Message>,
    /// The keys of the next slice, once they are parsed.
    keys: Option<Keys>,
    /// The entries of the next slice that must be looked up in the table, once a prefetch has begun.
    wanted: Option<Entries>,
    /// The reply to the slices so far.
    pub reply: Reply,
    /// The number of remote commits that their changes stand for.
    pub merged: u64,
    /// Whether the log must be synced before the reply, after which the peer relies on its entries (CTR-22).
    pub needs_sync: bool,
}

impl Incoming {
    /// Takes the [slices](Message::into_slices) of a message.
    pub fn new(slices: Vec<Message>) -> Self {
        Self {
            slices: slices.into(),
            keys: None,
            wanted: None,
            reply: Reply::new(),
            merged: 0,
            needs_sync: false,
        }
    }

    /// Returns the slice that is received next, unless none is left.
    pub fn next_slice(&self) -> Option<&Message> {
        self.slices.front()
    }

    /// Returns the entries of the next slice with their keys, if it is a merge.
    fn parse(&mut self, cache: &mut Cache) -> Option<(&Entries, &mut Keys)> {
        let Message::Merge { entries, .. } = self.slices.front()? else {
            return None;
        };
        Some((
            entries,
            self.keys.get_or_insert_with(|| cache.parse(entries)),
        ))
    }
}

impl<S: Store> Process<S> {
    /// Continues the repair of the ranges that the store has `lost` (CTR-31). Returns `true` if it has ended instead,
    /// because there are none. To accept the loss, pass none.
    pub fn begin_repair(&mut self, lost: Vec<KeyRange>) -> std::result::Result<bool, S::Error> {
        if lost.is_empty() {
            return self.record_end_of_repair().map(|()| true);
        }
        self.replica.begin_repair(lost);
        Ok(false)
    }

    /// Ends a repair if the replica allows it, and returns whether it did. Call it whenever the node may have become
    /// complete.
    pub fn end_repair(&mut self) -> Result<bool, S> {
        if self.is_stopped() || !self.replica.is_repairing() || !self.replica.end_repair() {
            return Ok(false);
        }
        let recorded = self.record_end_of_repair();
        self.check_write(recorded).map(|()| true)
    }

    fn record_end_of_repair(&mut self) -> std::result::Result<(), S::Error> {
        // The entries that the peers have restored must be durable first.
        self.storage.store.sync_log()?;
        self.storage.store.forget_lost()
    }

    /// Begins a transfer to a peer, unless another connection sends to it or `earlier` has not ended.
    ///
    /// That is the sweep at the beginning of the connection: the peer's completeness must cover every commit before it
    /// (CTR-25).
    pub fn start_sending(&mut self, peer: Incarnation, earlier: Sweep) -> bool {
        self.staging.cache().has_swept(earlier) && self.replica.start_sending_slowly(peer)
    }

    /// Does a slice of the work for a peer's next message, and returns whether more may remain.
    pub fn prepare_message(&mut self, peer: Incarnation) -> Result<bool, S> {
        self.ensure_running()?;
        let has_more = self.replica.prepare_message(peer, &self.storage);
        self.check(has_more)
    }

    /// Looks up some of the next slice's stored versions that the cache lacks, and returns whether more remain.
    pub fn prefetch(&mut self, connection: u64, incoming: &mut Incoming) -> Result<bool, S> {
        self.ensure_running()?;
        let wanted = incoming.wanted.take().unwrap_or_else(|| {
            let mut cache = self.staging.cache();
            let parsed = incoming.parse(&mut cache);
            parsed.map_or_else(Entries::default, |(entries, keys)| {
                cache.unknown(entries, keys)
            })
        });
        let has_more =
            self.replica
                .prefetch(connection, incoming.wanted.insert(wanted), &self.storage);
        self.check(has_more)
    }

    /// Returns whether [`Self::receive`] would neither wait for a fold nor publish counts from before the sweep
    /// `earlier` (CTR-38). Otherwise does a slice of that work.
    pub fn prepare_merge(&mut self, incoming: &mut Incoming, earlier: Sweep) -> Result<bool, S> {
        self.ensure_running()?;
        let has_room = self.fold_if_full()?;
        let has_swept = self.staging.cache().has_swept(earlier);
        if has_room && (has_swept || !self.must_publish_before(incoming)) {
            return Ok(true);
        }
        self.publish_slice().map(|_| false)
    }

    /// Merges entries that came on no connection, such as a [snapshot](Self::snapshot), and returns those that have
    /// changed. They are durable once the log is synced.
    pub fn merge(&mut self, entries: Entries) -> Result<Entries, S> {
        // They may bring back unpublished counts, from a copy of the store (CTR-38).
        self.publish()?;
        let merged = self.replica.import(entries, &self.storage);
        self.write_merged(self.check(merged)?, self.merge_mode())
    }

    fn merge_mode(&self) -> Append {
        // Clients that do not wait for their own syncs must not wait for those of a merge (CTR-41).
        Append::synced_if(self.syncs == SyncPolicy::EachCount)
    }

    /// Like [`Self::apply_merge`], for changes that the cache has not seen yet.
    pub(super) fn write_merged(&mut self, merged: Merged, mode: Append) -> Result<Entries, S> {
        let merge = self
            .staging
            .cache()
            .begin_merge(merged, None, &self.storage);
        self.apply_merge(self.check(merge)?, mode)
    }

    /// Writes a merge, then makes it visible to readers. Returns the entries that changed.
    fn apply_merge(&mut self, merge: PendingMerge, mode: Append) -> Result<Entries, S> {
        let partly = |error: Error<S::Error>| error.applied(Applied::Partly);
        // Write first: if the write fails, no reader may have seen these counts.
        if !merge.changed().is_empty() {
            let appended = self.storage.store.append(merge.record(), mode);
            self.check_write(appended).map_err(partly)?;
            self.storage.insert(merge.changed().clone());
            for (_, version) in merge.changed().iter() {
                self.staging.alerts.note_total(version.total);
            }
            self.storage.store.note_change();
        }
        self.storage.store.wake();
        self.raise_sums(&merge).map_err(partly)?;
        if self.replica.is_forked(merge.changed()) {
            self.staging.alerts.stop();
            return Err(Error::Outdated);
        }
        self.advance_checkpoint(0).map_err(partly)?;
        Ok(merge.into_changed())
    }

    /// Makes a written merge visible to readers.
    fn raise_sums(&mut self, merge: &PendingMerge) -> Result<(), S> {
        let mut cache = self.staging.cache();
        cache.raise(merge);
        let Some(live) = self.staging.used_live() else {
            return Ok(());
        };
        let mut outdated = Vec::new();
        for (direction, path, increase) in merge.increases() {
            if !path::is_normal(path) {
                continue;
            }
            // An increase is modulo 2^64, so it is exact only if all totals are small and none fell.
            if increase < LARGE_TOTAL && !self.staging.alerts.has_any() {
                live.raise(path, direction, increase);
            } else if live.loaded(path).is_some() {
                outdated.push(DataKey::new(path));
            }
        }
        drop(cache);
        outdated.iter().try_for_each(|key| self.load(key))
    }

    /// Returns the next message for a peer.
    pub fn next_message(&mut self, peer: Incarnation) -> Result<Option<Message>, S> {
        self.ensure_running()?;
        let message = self.replica.next_message(peer, &self.storage);
        self.check(message)
    }

    /// Handles the next slice of a peer's message, and returns the entries that have changed.
    pub fn receive(&mut self, origin: Origin<'_>, incoming: &mut Incoming) -> Result<Entries, S> {
        self.ensure_running()?;
        let has_entries = incoming
            .next_slice()
            .is_some_and(|slice| slice.entry_count() > 0);
        if has_entries && self.must_publish_before(incoming) {
            self.publish()?;
        }
        incoming.wanted = None;
        let Some(message) = incoming.slices.pop_front() else {
            return Ok(Entries::default());
        };
        let keys = incoming.keys.take();
        let cache = &*self.staging;
        let received = self
            .replica
            .receive_cached(origin, message, keys, cache, &self.storage);
        let (merge, reply) = self.check(received)?;
        incoming.reply.extend(reply);
        incoming.merged = incoming.merged.saturating_add(merge.commits());
        // Even an entry that is no news may still be unsynced, from an earlier merge or commit.
        incoming.needs_sync |= has_entries;
        self.apply_merge(merge, self.merge_mode())
    }

    /// Returns whether the next slice brings back unpublished counts, from a copy of the store (CTR-38).
    pub fn must_publish_before(&self, incoming: &mut Incoming) -> bool {
        let mut cache = self.staging.cache();
        let parsed = incoming.parse(&mut cache);
        parsed.is_some_and(|(entries, keys)| cache.must_publish_before(entries, keys))
    }
}
