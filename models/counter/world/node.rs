//! One node: the process that real nodes run, and the oracles that check each of its calls.

use std::ops::{ControlFlow, Deref, DerefMut};
use std::sync::Arc;

use concord_counter::process::{
    self, Applied, CommitMode, Incoming, MemoryStore, Options, Process, Staging, Store as _,
    SyncPolicy,
};
use concord_counter::shell::{Counted, Live};
use concord_counter::transfer::{Cache, Entries, Incarnation, Message, Origin, Sweep, Table as _};
use concord_counter::{CounterDelta, Direction, Generation, PnCounters};
use concord_model_harness::rounds::Rounds;
use concord_model_harness::shared::Shared;
use concord_model_harness::story;

use super::clients::Clients;
use super::deployment::{Deployment, DriverBug, Feature, NAMES, path};
use super::network::Snapshot;
use super::posts::{SHARED, tagged};
use super::process::Compared;
use super::properties::{Outcome, ensure};
use super::reference::{Versions, entry_text, store_key};
use super::sessions::Session;
use super::store::Store;

/// The number of slices and pauses after which a process must have done the work that a caller waits for.
const MAX_SLICES: usize = 2_000;
/// The memory that a cache has for the names of writers, beyond its capacity.
const WRITER_LIST_BYTES: usize = 1 << 10;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Node {
    pub(super) index: usize,
    pub(super) deployment: Deployment,
    pub(super) incarnation: Incarnation,
    /// The end of this generation's store keys.
    pub(super) writer: Arc<str>,
    pub(super) is_running: bool,
    process: Shared<Compared>,
    pub(super) sessions: Shared<Vec<Session>>,
    /// The processes that must not be reported as sources (CTR-44).
    pub(super) bypassed: Vec<Incarnation>,
    /// The processes whose transfer was suspended, and that were sent no depth since (CTR-43).
    pub(super) interrupted: Vec<Incarnation>,
    /// The processes for which a report has overtaken a prepared message.
    pub(super) overtaken: Vec<Incarnation>,
    /// The state in which a message that stays in flight was sent, for each receiver (CTR-45).
    pub(super) kept: Vec<(Incarnation, Arc<Snapshot>)>,
    /// The sums of the increments and decrements that clients have requested of each key, also of earlier processes.
    pub(super) requested: Shared<Vec<[u128; 2]>>,
    pub(super) clients: Shared<Clients>,
    pub(super) counts: usize,
    /// The end of the current sweep for the peers, and the commits before its beginning.
    sweep: Option<(Sweep, Versions)>,
    /// The reference for reads: the specification, after the same counts and merges.
    pub(super) oracle: Shared<PnCounters>,
    /// The entries of the table after the last call.
    pub(super) published: Versions,
    /// The reference for the table together with the unpublished commits.
    pub(super) committed: Versions,
    /// The reference for the staged amounts, as totals.
    pub(super) staged: Versions,
}

impl Deref for Node {
    type Target = Process<Store>;

    fn deref(&self) -> &Process<Store> {
        &self.process.0
    }
}

impl DerefMut for Node {
    fn deref_mut(&mut self) -> &mut Process<Store> {
        &mut self.process.0
    }
}

impl Node {
    /// Opens a process on a recovered store. [`Node::configure`] completes the start.
    pub(super) fn open(
        index: usize,
        deployment: Deployment,
        starts: u64,
        resumed: Option<Generation>,
        mut store: Store,
    ) -> Outcome<Self> {
        // Each node counts its own starts, so that those of different nodes commute. The factor exceeds every index.
        let incarnation = 7 * starts + index as u64;
        let generation = resumed.unwrap_or(Generation(u128::from(starts).to_be_bytes()));
        let writer: Arc<str> = format!("/{}/{generation}", NAMES[index]).into();
        let mut config = deployment.config(index, generation);
        config.is_resumed = resumed.is_some();
        let entries = store.database.entries.clone();
        store.running = Default::default();
        store.running.incarnation = incarnation;
        store.running.logged = entries.clone();
        if !deployment.has_small_thresholds() {
            store.running.max_skipped = MemoryStore::default().max_skipped();
        }
        if deployment.bug == Some(DriverBug::EvictedTotalForgotten) {
            store.running.hidden_writer = Some(Arc::clone(&writer));
        }
        let options = Options {
            config,
            budget: deployment.budget(index),
            syncs: match deployment.feature {
                Feature::PeriodicSync if index == 1 => SyncPolicy::OnDemand,
                Feature::PeriodicSync => SyncPolicy::Periodic,
                _ => SyncPolicy::EachCount,
            },
            issues_ticket: true,
        };
        let process = Process::open(store, options, Live::new())?;
        let mut oracle = PnCounters::new(NAMES[index], generation);
        oracle.merge(&delta(&entries.iter_from("").collect()));
        Ok(Self {
            index,
            deployment,
            incarnation,
            writer,
            is_running: false,
            process: Shared::new(Compared(process)),
            sessions: Shared::default(),
            bypassed: Vec::new(),
            interrupted: Vec::new(),
            overtaken: Vec::new(),
            kept: Vec::new(),
            requested: Shared::new(vec![[0; 2]; deployment.keys]),
            clients: Shared::default(),
            counts: 0,
            sweep: None,
            oracle: Shared::new(oracle),
            published: entries.clone(),
            committed: entries,
            staged: Versions::default(),
        })
    }

    pub(super) fn configure(&mut self) -> Outcome {
        for peer in self.required() {
            self.replica.require(NAMES[peer]);
        }
        let lost = self.storage.store.database.lost.clone();
        if !lost.is_empty() {
            self.begin_repair(lost)?;
        }
        self.observe()?;
        self.is_running = true;
        Ok(())
    }

    pub(super) fn name(&self) -> &'static str {
        NAMES[self.index]
    }

    /// Returns the cache for reading. Earlier states may share it.
    pub(super) fn cache(&self) -> impl Deref<Target = Cache> {
        self.staging.cache()
    }

    /// Returns the sums of a counter if the cache has them.
    pub(super) fn cached_sums(&mut self, path: &str) -> Option<[u128; 2]> {
        // A lookup marks the counter as used.
        self.own_staging().try_read(path)
    }

    /// Returns the staging area for a change, after copying it if earlier states share it.
    pub(super) fn own_staging(&mut self) -> &Staging {
        &self.deref_mut().staging
    }

    /// Returns the record of the node's answers and messages, if a user's view needs it.
    pub(super) fn observed(&mut self) -> Option<&mut Clients> {
        let is_observed = self.deployment.audience.is_observed;
        is_observed.then(|| &mut *self.clients)
    }

    /// Counts for a client, and checks the result against the references.
    pub(super) fn count(&mut self, key: usize, direction: Direction) -> Outcome {
        let amount = self.deployment.amount(key, self.counts);
        self.counts += 1;
        self.requested[key][direction as usize] += u128::from(amount);
        let path = path(key);
        let receipt = match Process::count(&mut self.process.0, direction, path, amount) {
            Err(process::Error::Overflow) => None,
            counted => Some(counted?),
        };
        let is_admitted = receipt.is_some();
        if !is_admitted {
            story::outcome(&format_args!(
                "but the count of /{path} is refused as an overflow"
            ));
        }
        if let Some(clients) = self.observed() {
            clients.count(key, direction, amount, is_admitted);
        }
        let fits = self.expect_count(direction, path, amount);
        ensure!(
            COUNTED_EXACTLY_ONCE,
            is_admitted == fits,
            "{} {} a count of {amount} for /{path}, although its total would {}",
            self.name(),
            if is_admitted { "accepts" } else { "refuses" },
            if fits { "fit" } else { "overflow" }
        );
        self.observe()?;
        // A Redis client gets the sums of the receipt, and a later read gets those of the cache.
        let replied = receipt.and_then(|receipt| receipt.sums);
        for sums in [replied, self.cached_sums(path)].into_iter().flatten() {
            self.check_sums(path, sums)?;
        }
        let is_full = self.cache().staged_bytes() > self.deployment.budget(self.index).staged;
        let needs_commit = is_admitted && is_full && !self.staging.is_in_transaction();
        ensure!(
            PUBLISHES_IN_TIME,
            receipt.is_some_and(|receipt| receipt.needs_commit) == needs_commit,
            "{} misjudges whether its staged counts fill their memory",
            self.name()
        );
        if !needs_commit {
            Ok(())
        } else if self.deployment.audience.is_observed {
            // The view shows every committed count, so the sync that precedes the answers cannot wait.
            self.flush()
        } else {
            self.commit_with(&[], CommitMode::Written)
        }
    }

    /// Adds a count to the references, unless it would overflow (CTR-30).
    pub(super) fn expect_count(&mut self, direction: Direction, path: &str, amount: u64) -> bool {
        let counted = match direction {
            Direction::Incr => self.oracle.increment(path, amount),
            Direction::Decr => self.oracle.decrement(path, amount),
        };
        if counted.is_ok() && amount > 0 {
            let key = store_key(direction, path, &self.writer);
            self.staged.0.or_default(key.into()).total += amount;
        }
        counted.is_ok()
    }

    /// Flushes the staged counts, after which clients are told that they are as durable as the policy promises.
    pub(super) fn flush(&mut self) -> Outcome {
        // Timers and clients also ask for syncs under the other policies.
        // Every seventh count stands for such a request.
        let syncs =
            self.deployment.feature != Feature::PeriodicSync || self.counts.is_multiple_of(7);
        self.commit_with(
            &[],
            if syncs {
                CommitMode::Synced
            } else {
                CommitMode::Written
            },
        )
    }

    /// Commits the staged counts and these `totals` of handles, and checks the written versions against the references.
    pub(super) fn commit_with(&mut self, totals: &[Counted], mode: CommitMode) -> Outcome {
        let name = self.name();
        let was_published = !self.has_unpublished();
        let committed = self.commit(totals, mode);
        ensure!(
            COUNTED_EXACTLY_ONCE,
            !matches!(committed, Err(process::Error::Store(Applied::No, _)))
                || self.storage.store.running.logged == self.committed,
            "{name} has written a commit, but tells its clients that they can repeat their counts"
        );
        committed?;
        // The counts of an open transaction stay staged, so the store must be unchanged.
        if self.staging.is_in_transaction() {
            return self.observe();
        }
        let running = &self.process.0.storage.store.running;
        let mut written = std::mem::take(&mut self.staged);
        let mut outranks = true;
        // This keeps every entry, and turns its staged amount into the expected version. The process chooses the priority.
        written.0.retain(|key, version| {
            let old = self.committed.get(key);
            version.total += old.total;
            version.priority = running.logged.get(key).priority;
            outranks &= version.priority > old.priority;
            true
        });
        ensure!(
            COUNTED_EXACTLY_ONCE,
            outranks,
            "{name} should commit {written} above the earlier priority, but does not"
        );
        ensure!(
            SINGLE_WRITER,
            written.is_empty() || running.ticket.is_none(),
            "{name} commits {written}, although a ticket lets another process resume its generation"
        );
        if !written.is_empty() {
            self.check_after_commit(was_published)?;
        }
        self.committed.join(&written);
        self.observe()?;
        if mode == CommitMode::Synced {
            self.storage.store.sync_log()?;
            self.check_durable(&self.committed)?;
        }
        if let Some(clients) = self.observed() {
            clients.acknowledge();
        }
        Ok(())
    }

    /// Checks the duties of a commit beside its record (CTR-36).
    fn check_after_commit(&self, was_published: bool) -> Outcome {
        let name = self.name();
        ensure!(
            PUBLISHES_IN_TIME,
            self.has_counted() && (!was_published || self.storage.store.running.wakeup.is_set()),
            "{name} should announce its commit to its senders and in its status, but does not"
        );
        let capacity = self.deployment.budget(self.index).counters;
        let cache = self.cache();
        ensure!(
            PUBLISHES_IN_TIME,
            cache.counters() <= capacity.counters
                && cache.peer_version_bytes() <= capacity.bytes + WRITER_LIST_BYTES,
            "after a commit, {name} caches {} counters and {} bytes of versions, which exceed its memory",
            cache.counters(),
            cache.peer_version_bytes()
        );
        Ok(())
    }

    /// Checks entries that the node has just acknowledged as durable.
    pub(super) fn check_durable(&self, entries: &Versions) -> Outcome {
        let endangered = self.storage.store.endangered(entries);
        ensure!(
            RECORDS_SURVIVE,
            endangered.is_empty(),
            "{} acknowledges {endangered}, which a power failure can lose",
            self.name()
        );
        Ok(())
    }

    pub(super) fn has_unpublished(&self) -> bool {
        self.cache().unpublished_bytes() > 0
    }

    /// Takes a step of the sweep for the peers.
    pub(super) fn sweep(&mut self) -> Outcome {
        let before = self.published.clone();
        let begun = self.sweep.take();
        let (end, earlier) = begun.unwrap_or((self.cache().sweep_end(), self.committed.clone()));
        let len = self.publish_slice()?;
        self.observe()?;
        let new = self.published.beyond(&before);
        ensure!(
            PUBLISHES_IN_TIME,
            len == new.0.len() && (len > 0 || self.storage.store.running.fold.is_some()),
            "{} should publish some of its committed counts and return their number, but publishes {new} and returns {len}",
            self.name()
        );
        if self.cache().has_swept(end) {
            let missing = earlier.beyond(&self.published);
            ensure!(
                PUBLISHES_IN_TIME,
                missing.is_empty(),
                "{} should have published all its earlier commits, but has omitted {missing}",
                self.name()
            );
        } else {
            self.sweep = Some((end, earlier));
        }
        Ok(())
    }

    pub(super) fn publish(&mut self) -> Outcome {
        self.repeat("a publication", |node| {
            if node.has_unpublished() {
                node.sweep()?;
            }
            Ok(!node.has_unpublished())
        })
    }

    /// Calls `slice` until it reports the end of its work.
    pub(super) fn repeat(
        &mut self,
        work: &'static str,
        mut slice: impl FnMut(&mut Self) -> Outcome<bool>,
    ) -> Outcome {
        let mut slices = Rounds::at_most(MAX_SLICES, work);
        while !slice(self)? {
            slices.count();
        }
        Ok(())
    }

    /// Folds and removes the log, and issues a ticket. The process can go on afterwards.
    pub(super) fn close_log(&mut self) -> Outcome {
        self.close()?;
        self.observe()?;
        let missing = self.committed.beyond(&self.storage.store.database.entries);
        ensure!(
            RECORDS_SURVIVE,
            missing.is_empty(),
            "{} removes its log, but its database lacks {missing}",
            self.name()
        );
        Ok(())
    }

    /// Checks the store and the table after a call, which may have evicted, published or folded.
    pub(super) fn observe(&mut self) -> Outcome {
        let name = self.name();
        let logged = &self.storage.store.running.logged;
        ensure!(
            COUNTED_EXACTLY_ONCE,
            *logged == self.committed,
            "{name} has written {:#}, expected {:#}",
            logged.beyond(&self.committed),
            self.committed.beyond(logged)
        );
        if let Some(table) = self.changed_table()? {
            let vanished = self.published.beyond(&table);
            ensure!(
                COUNTED_EXACTLY_ONCE,
                vanished.is_empty(),
                "{name} had published {vanished}, but its table no longer has that"
            );
            let new = table.beyond(&self.published);
            let is_committed = |(key, version)| self.committed.get(key) == version;
            ensure!(
                COUNTED_EXACTLY_ONCE,
                new.iter_from("").all(is_committed),
                "{name} publishes {new:#}, but has committed {:#}",
                self.committed
            );
            ensure!(
                PUBLISHES_IN_TIME,
                self.storage.store.running.wakeup.is_set(),
                "{name} publishes {new}, but lets its senders sleep"
            );
            self.published = table;
        }
        if self.storage.store.running.wakeup.is_set() {
            self.storage.store.running.wakeup = Default::default();
        }
        Ok(())
    }

    /// Returns the entries of the table, unless they are those after the last call.
    fn changed_table(&self) -> Outcome<Option<Versions>> {
        let mut rest = self.published.iter_from("");
        let mut is_equal = true;
        self.storage.scan("", &mut |key, version| {
            is_equal &= rest.next() == Some((key, version));
            ControlFlow::Continue(())
        })?;
        if is_equal && rest.next().is_none() {
            return Ok(None);
        }
        Ok(Some(Versions::of(&self.entries()?)))
    }

    /// Makes the calls of a connection that has read a message, for its next slice. That is `message`. Returns
    /// whether it had newer entries.
    pub(super) fn handle(
        &mut self,
        connection: u64,
        message: &Message,
        incoming: &mut Incoming,
    ) -> Outcome<bool> {
        let mut newer = Versions::default();
        if let Message::Merge { entries, .. } = message
            && !entries.is_empty()
        {
            // Other threads can undo this preparation, so the merge must also work without it.
            if connection.is_multiple_of(2) {
                let earlier = self.cache().sweep_end();
                self.repeat("the preparation of a merge", |node| {
                    Ok(node.prepare_merge(incoming, earlier)?)
                })?;
                self.observe()?;
            }
            let is_returned = |(key, version): (&str, _)| {
                key.ends_with(&*self.writer) && self.published.lacks(key, version)
            };
            let expected = entries.iter().any(is_returned);
            // This parses the keys, which changes the cache.
            let must_publish = self.deref_mut().must_publish_before(incoming);
            ensure!(
                PUBLISHES_IN_TIME,
                must_publish == expected,
                "{} should {}publish its own commits before it merges {}, but does the opposite",
                self.name(),
                if expected { "" } else { "not " },
                Versions::of(entries)
            );
            self.check_known_versions(entries)?;
            newer = Versions::of(entries).beyond(&self.committed);
            self.oracle.merge(&delta(entries));
        }
        let session = self.note_message(connection, message);
        let origin = Origin {
            node: NAMES[session.peer],
            connection,
            incarnation: session.origin,
        };
        let depth = self.depth();
        let was_complete = self.replica.is_complete();
        let changed = self.receive(origin, incoming)?;
        ensure!(
            PUBLISHES_IN_TIME,
            self.replica.is_complete() == was_complete
                || self.storage.store.running.wakeup.is_set(),
            "{} reaches depth {depth}, but lets its senders sleep",
            self.name()
        );
        // The count entries that a merge adds to its message have a reference of their own.
        let mut implied = Versions::of(&changed)
            .beyond(&newer)
            .beyond(&self.committed);
        implied
            .0
            .retain(|key, _| key.ends_with(SHARED) && tagged(key).is_none());
        if !implied.is_empty() {
            newer.join(&implied);
            self.oracle.merge(&delta(&implied.iter_from("").collect()));
        }
        self.observe_merge(&changed, &newer)?;
        self.check_join(&newer)?;
        self.note_omissions(&newer, origin.incarnation);
        // Another connection can do this between two slices, and before the sync.
        self.try_ending_repair()?;
        Ok(!newer.is_empty())
    }

    /// Checks the entries of a join that has just become visible. Any read and any message may include them from now on,
    /// so this covers them all (CTR-22).
    pub(super) fn check_join(&self, joined: &Versions) -> Outcome {
        // The other policies promise only that the entries are in the store, which `observe` checks.
        if self.deployment.feature == Feature::PeriodicSync {
            return Ok(());
        }
        let endangered = self.storage.store.endangered(joined);
        ensure!(
            JOINS_ARE_DURABLE,
            endangered.is_empty(),
            "{} lets clients read and peers receive {endangered}, which a power failure can lose",
            self.name()
        );
        Ok(())
    }

    /// Checks the stored versions with which the cache would spare a merge of these entries the search of the table.
    fn check_known_versions(&mut self, entries: &Entries) -> Outcome {
        let mut cache = self.own_staging().cache();
        let mut keys = cache.parse(entries);
        let known = cache.stored_versions(entries, &mut keys);
        drop(cache);
        for ((key, _), known) in entries.iter().zip(known) {
            let stored = self.published.get(key);
            ensure!(
                COUNTED_EXACTLY_ONCE,
                known.is_none_or(|known| known == stored),
                "{} would merge against the cached entry {} at priority {}, but stores {} at priority {}",
                self.name(),
                entry_text(key, known.unwrap_or_default()),
                known.unwrap_or_default().priority,
                entry_text(key, stored),
                stored.priority
            );
        }
        Ok(())
    }

    /// Checks a merge, which must have changed exactly the `expected` entries.
    pub(super) fn observe_merge(&mut self, changed: &Entries, expected: &Versions) -> Outcome {
        self.committed.join(expected);
        self.observe()?;
        let hidden = expected.beyond(&self.published);
        ensure!(
            COUNTED_EXACTLY_ONCE,
            changed.iter().eq(expected.iter_from("")) && hidden.is_empty(),
            "the merge at {} changes {:#}, expected {expected:#}",
            self.name(),
            Versions::of(changed)
        );
        Ok(())
    }
}

pub(super) fn delta(entries: &Entries) -> CounterDelta {
    CounterDelta::try_from(entries).expect("nodes write only sub-counters and tags")
}
