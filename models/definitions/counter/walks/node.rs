//! One process, which drives the replica, the cache and the storage as `adapters::counter::Engine` does.

use std::sync::Arc;

use concord_systems::counter::transfer::{
    Cache, Entries, Incarnation, Message, Published, Record, Replica, Reply, Retention, Sweep,
    Update, Version,
};
use concord_systems::counter::{CounterDelta, DataKey, Direction, Generation, PnCounters};
use concord_systems::merkle::Write;

use super::deployment::{Deployment, ENTRY_BYTES, Feature, NAMES, path};
use super::properties::{Outcome, ensure};
use super::reference::{Versions, store_key};
use super::sessions::Session;
use super::storage::Storage;
use super::store::Store;
use crate::counter::node::host::{address, summary};
use crate::shared::Shared;

/// The total from which a node checks for overflows, and distrusts the increases of a merge (CTR-30).
const LARGE_TOTAL: u64 = 1 << 48;

#[derive(Clone)]
pub(super) struct Node {
    pub(super) index: usize,
    pub(super) deployment: Deployment,
    pub(super) incarnation: Incarnation,
    /// The end of this generation's store keys.
    pub(super) writer: Arc<str>,
    pub(super) is_running: bool,
    pub(super) replica: Shared<Replica<u64>>,
    pub(super) cache: Shared<Cache>,
    pub(super) storage: Shared<Storage>,
    pub(super) sessions: Shared<Vec<Session>>,
    /// The processes that must not be reported as sources (CTR-44).
    pub(super) bypassed: Vec<Incarnation>,
    /// The processes whose transfer was suspended, and that were sent no depth since (CTR-43).
    pub(super) interrupted: Vec<Incarnation>,
    pub(super) exports: u64,
    /// Whether the block peer has connected since the last export.
    pub(super) owes_export: bool,
    pub(super) has_failed_fetch: bool,
    counts: usize,
    /// The end of the current sweep for the peers, and the commits before its beginning.
    sweep: Option<(Sweep, Versions)>,
    /// The reference for reads: the specification, after the same counts and merges.
    pub(super) oracle: Shared<PnCounters>,
    /// The reference for the table.
    pub(super) published: Versions,
    /// The reference for the table together with the unpublished commits.
    pub(super) committed: Versions,
    /// The reference for the staged amounts, as totals.
    pub(super) staged: Versions,
}

impl Node {
    /// Opens the core on a recovered store. [`Node::configure`] completes the start.
    pub(super) fn open(
        index: usize,
        deployment: Deployment,
        incarnation: Incarnation,
        resumed: Option<Generation>,
        store: Store,
    ) -> Self {
        let generation = resumed.unwrap_or(Generation(u128::from(incarnation).to_be_bytes()));
        let mut config = deployment.config(index, generation);
        config.is_resumed = resumed.is_some();
        let entries = store.database.entries.clone();
        let mut cache = Cache::new(&config, deployment.capacity(index));
        for (key, version) in entries.iter_from("") {
            cache.preload(key, version);
        }
        let blocks = (*store.database.blocks).clone();
        let storage = Storage::new(store);
        let Ok(()) = cache.end_preload(&storage);
        let Ok(mut replica) = Replica::open(config, blocks, &storage);
        replica.set_summary(summary(entries.iter_from("")));
        let mut oracle = PnCounters::new(NAMES[index], generation);
        oracle.merge(&delta(&entries.iter_from("").collect()));
        Self {
            index,
            deployment,
            incarnation,
            writer: format!("/{}/{generation}", NAMES[index]).into(),
            is_running: false,
            replica: Shared::new(replica),
            cache: Shared::new(cache),
            storage: Shared::new(storage),
            sessions: Shared::default(),
            bypassed: Vec::new(),
            interrupted: Vec::new(),
            exports: 0,
            owes_export: false,
            has_failed_fetch: false,
            counts: 0,
            sweep: None,
            oracle: Shared::new(oracle),
            published: entries.clone(),
            committed: entries,
            staged: Versions::default(),
        }
    }

    pub(super) fn configure(&mut self) -> Outcome {
        if self.replica.has_stale_log() {
            self.prune()?;
        }
        for peer in self.required() {
            self.replica.require(NAMES[peer]);
        }
        if self.keeps_blocks() {
            self.keep_blocks(Retention::Permanent)?;
        } else {
            self.replica.keep_stored_log_for_peers();
        }
        self.replica
            .begin_repair(self.storage.store.database.lost.clone());
        self.is_running = true;
        self.check_dag()?;
        self.check_blocks(&self.published)
    }

    pub(super) fn name(&self) -> &'static str {
        NAMES[self.index]
    }

    pub(super) fn count(&mut self, key: usize, direction: Direction) -> Outcome {
        let amount = self.deployment.amount(key, self.counts);
        self.counts += 1;
        let path = path(key);
        let counted = match direction {
            Direction::Incr => self.oracle.increment(&path, amount),
            Direction::Decr => self.oracle.decrement(&path, amount),
        };
        // A node refuses the same overflow before it stages the amount (CTR-30).
        if counted.is_err() {
            return Ok(());
        }
        if self.cache.get(&path).is_none() {
            self.make_room()?;
        }
        let Ok(mut cached) = self.cache.fetch(&DataKey::new(&path), &*self.storage);
        let total = cached.add(direction, amount);
        let sums = cached.sums();
        if amount > 0 {
            let key = store_key(direction, &path, &self.writer);
            let committed = self.committed.get(&key).total;
            let staged = self.staged.0.or_default(key.into());
            staged.total += amount;
            let expected = committed + staged.total;
            ensure!(
                COUNTED_EXACTLY_ONCE,
                total == expected,
                "{} has counted {expected} of /{path}, but its sub-counter is {total}",
                self.name()
            );
        }
        sums.map_or(Ok(()), |sums| self.check_sums(&path, sums))
    }

    pub(super) fn commit(&mut self) -> Outcome {
        if self.staged.is_empty() {
            return Ok(());
        }
        self.prepare_write()?;
        let height = self.stored_height();
        let mut written = std::mem::take(&mut self.staged);
        written.0.retain(|key, version| {
            let old = self.committed.get(key);
            version.priority = old.priority.max(height) + 1;
            version.total += old.total;
            true
        });
        self.committed.join(&written);
        let mut record = Record::default();
        self.cache.commit(self.replica.log_height(), &mut record);
        if self.replica.is_logging() {
            let update = self
                .replica
                .publish(self.cache.publish(usize::MAX), true, address);
            self.write(&update, &written)?;
        } else {
            let syncs = self.deployment.feature != Feature::PeriodicSync;
            self.storage.store.append(record, written, syncs)?;
        }
        self.make_room()
    }

    fn prepare_write(&mut self) -> Outcome {
        if self.replica.is_log_unused() {
            self.prune()?;
        }
        Ok(())
    }

    pub(super) fn make_room(&mut self) -> Outcome {
        if !self.cache.is_full() {
            return Ok(());
        }
        let published = self.cache.evict();
        ensure!(
            PUBLISHES_IN_TIME,
            !self.cache.is_full() || !self.staged.is_empty(),
            "the cache of {} stays full",
            self.name()
        );
        self.insert(published)
    }

    pub(super) fn has_unpublished(&self) -> bool {
        self.cache.unpublished_bytes() > 0
    }

    pub(super) fn publish_slice(&mut self) -> Outcome {
        let before = self.cache.unpublished_bytes();
        // Slices are small, so that commits interrupt a sweep, unless that would take dozens of them.
        let slice = (before / 4).max(1 + self.deployment.scale % 2 * ENTRY_BYTES);
        let (end, earlier) = self
            .sweep
            .take()
            .unwrap_or((self.cache.sweep_end(), self.committed.clone()));
        let published = self.cache.publish(slice);
        ensure!(
            PUBLISHES_IN_TIME,
            self.cache.unpublished_bytes() < before,
            "the sweep of {} makes no progress",
            self.name()
        );
        self.insert(published)?;
        if self.cache.has_swept(end) {
            let missing = earlier.beyond(&self.published);
            ensure!(
                PUBLISHES_IN_TIME,
                missing.is_empty(),
                "the sweep of {} ends without {missing}",
                self.name()
            );
        } else {
            self.sweep = Some((end, earlier));
        }
        Ok(())
    }

    pub(super) fn publish(&mut self) -> Outcome {
        while self.has_unpublished() {
            self.publish_slice()?;
        }
        Ok(())
    }

    fn insert(&mut self, published: Published) -> Outcome {
        let entries = self
            .replica
            .publish(published, false, address)
            .changes
            .entries;
        if entries.is_empty() {
            return Ok(());
        }
        let versions = Versions::of(&entries);
        let is_committed = entries
            .iter()
            .all(|(key, version)| self.committed.get(key) == version);
        ensure!(
            COUNTED_EXACTLY_ONCE,
            is_committed,
            "{} publishes {versions}, but has committed {}",
            self.name(),
            self.committed
        );
        // No walk forks a generation, so the node's own entries stand in for those of a second process.
        let detects_fork = self.replica.is_forked(&entries) || !self.replica.config().is_resumed;
        ensure!(
            SINGLE_WRITER,
            detects_fork,
            "{} would not notice a second writer",
            self.name()
        );
        self.published.join(&versions);
        self.storage.memtable.insert(entries);
        self.storage.check(&self.published)
    }

    pub(super) fn advance_fold(&mut self) -> Outcome {
        match self.storage.pending {
            _ if self.storage.fold.is_some() => self.storage.end_fold()?,
            None => self.storage.begin_checkpoint(self.cache.sweep_end())?,
            Some((checkpoint, sweep)) if self.cache.has_swept(sweep) => {
                self.storage.pending = None;
                self.storage.begin_fold(Some(checkpoint));
            }
            Some(_) => self.publish_slice()?,
        }
        Ok(())
    }

    pub(super) fn close_log(&mut self) -> Outcome {
        self.publish()?;
        self.storage.close_log()?;
        let missing = self.published.beyond(&self.storage.store.database.entries);
        ensure!(
            RECORDS_SURVIVE,
            missing.is_empty(),
            "{} removes its log without folding {missing}",
            self.name()
        );
        Ok(())
    }

    /// Makes an update durable, which must change exactly the `expected` entries.
    pub(super) fn write(&mut self, update: &Update<u64>, expected: &Versions) -> Outcome {
        let entries = &update.changes.entries;
        ensure!(
            COUNTED_EXACTLY_ONCE,
            entries.iter().eq(expected.iter_from("")),
            "{} changes {}, expected {expected}",
            self.name(),
            Versions::of(entries)
        );
        if entries.is_empty() && update.writes.is_empty() {
            return Ok(());
        }
        if !self.replica.is_logging() && !entries.is_empty() {
            let mut record = Record::default();
            record.push_entries(entries);
            // A node syncs before it replies. Here any later step may do so, which allows more power failures.
            let syncs = self.deployment.feature != Feature::PeriodicSync;
            self.storage.store.append(record, expected.clone(), syncs)?;
            self.storage.memtable.insert(entries.clone());
        } else {
            self.close_log()?;
            let height = self.stored_height();
            let database = self.storage.store.transaction()?;
            for write in &update.writes {
                match write {
                    Write::Entry(key, entry) => drop(
                        database
                            .entries
                            .0
                            .insert(Arc::clone(key), Version::of(entry)),
                    ),
                    write => database.blocks.apply(write),
                }
            }
            ensure!(
                BLOCKS_FOLLOW_RETENTION,
                update.head.is_none() || self.stored_height() >= height,
                "the head of {} falls below {height}",
                self.name()
            );
            self.check_blocks(expected)?;
        }
        self.published.join(expected);
        self.committed.join(expected);
        self.storage.check(&self.published)
    }

    pub(super) fn receive(&mut self, connection: u64, message: &Message) -> Outcome<Reply> {
        let mut newer = Versions::default();
        if let Message::Merge { entries, .. } = message
            && !entries.is_empty()
        {
            self.prepare_write()?;
            let is_returned = |(key, version): (&str, _)| {
                key.ends_with(&*self.writer) && self.published.lacks(key, version)
            };
            let expected = entries.iter().any(is_returned);
            let Ok(must_publish) = self.replica.must_publish_before(message, &*self.storage);
            ensure!(
                PUBLISHES_IN_TIME,
                must_publish == expected,
                "{} publishes before it merges {}: {must_publish}, expected {expected}",
                self.name(),
                Versions::of(entries)
            );
            if must_publish {
                self.publish()?;
            }
            newer = Versions::of(entries).beyond(&self.committed);
            self.oracle.merge(&delta(entries));
        }
        let session = self.note_message(connection, message);
        let origin = (NAMES[session.peer], connection, session.origin);
        let Ok((update, reply)) =
            self.replica
                .receive(origin, message.clone(), &*self.storage, address);
        self.apply_merge(&update, &newer)?;
        self.note_omissions(&newer, origin.2);
        self.end_repair()?;
        Ok(reply)
    }

    pub(super) fn apply_merge(&mut self, update: &Update<u64>, expected: &Versions) -> Outcome {
        let Ok(()) = self.cache.count_new(&update.changes, &*self.storage);
        self.write(update, expected)?;
        for ((direction, key), increase) in &update.changes.increases {
            let is_exact = self
                .committed
                .0
                .values()
                .all(|version| version.total < LARGE_TOTAL);
            self.cache
                .raise(*direction, key, is_exact.then_some(*increase));
        }
        ensure!(
            SINGLE_WRITER,
            !self.replica.is_forked(&update.changes.entries),
            "{} takes {expected} for a fork of its generation",
            self.name()
        );
        Ok(())
    }
}

pub(super) fn delta(entries: &Entries) -> CounterDelta {
    CounterDelta::try_from(entries).expect("nodes write only sub-counters")
}
