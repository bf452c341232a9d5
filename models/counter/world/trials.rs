//! Calls that are tried on a copy of a node, because they would end its process, or need state that a world cannot keep.

use std::collections::BTreeSet;

use concord_counter::keys::saturate;
use concord_counter::process::{self, CommitMode, Cursor, Incoming, Process};
use concord_counter::transfer::{
    Config, Entries, Incarnation, Message, Origin, Replica, Sweep, Version,
};
use concord_counter::{DataKey, Direction, Generation};
use concord_model_harness::rounds::Rounds;

use super::deployment::path;
use super::node::Node;
use super::posts::action;
use super::properties::{Outcome, ensure};
use super::reference::{DIRECTIONS, Versions, store_key, sums_text};
use super::store::Store;
use crate::host::{self, RUNS};

/// The number of handles of one counter, which exceeds that of its slots.
const HANDLES: usize = 18;
/// The most keys that a thread's writer counts. Their counts fill more than one block.
const WRITER_KEYS: usize = 10;
/// The number of strangers that count one key, which exceeds that of the writers that a small cache lists.
const WRITERS: usize = 10;
/// The beginning of the counters that are counted during a scan, and so need not be listed.
const NEW: &str = "during the scan ";
/// The generation of an earlier process, whose cursors must let a scan begin anew.
const EARLIER: Generation = Generation([0xee; 16]);

/// A peer that is not part of the world.
pub(super) const STRANGER: Origin<'_> = Origin {
    node: "",
    connection: 0,
    incarnation: Incarnation::MAX,
};

impl Node {
    /// Returns a copy whose process is not killed.
    pub(super) fn spare_copy(&self) -> Self {
        let mut copy = self.clone();
        copy.storage.store.file.remaining = None;
        copy
    }

    /// Counts two keys in a transaction, while other threads commit and publish.
    pub(super) fn run_transaction(&mut self, key: usize) -> Outcome {
        self.try_rollback(key)
            .map_err(|halt| halt.after("a rollback"))?;
        self.own_staging().begin_transaction();
        self.count(key, Direction::Incr)?;
        self.flush()?;
        if self.has_unpublished() {
            self.sweep()?;
        }
        let mut failed = self.clone();
        failed.own_staging().end_transaction(false);
        failed
            .try_after_failure()
            .map_err(|halt| halt.after("a failed transaction"))?;
        self.count((key + 1) % self.deployment.keys, Direction::Decr)?;
        self.own_staging().end_transaction(true);
        Ok(())
    }

    /// Stages the counts of a transaction and takes them back, which must leave no trace (CTR-42).
    fn try_rollback(&self, key: usize) -> Outcome {
        let mut copy = self.spare_copy();
        let next = (key + 1) % self.deployment.keys;
        let [first, second] = [key, next].map(path);
        copy.own_staging().begin_transaction();
        let stage = |copy: &mut Process<Store>,
                     &(path, direction, amount): &(&str, Direction, u64)| {
            Process::count(copy, direction, path, amount).is_ok()
        };
        let mut counts = vec![
            (first, Direction::Incr, 1),
            (first, Direction::Incr, 0),
            (first, Direction::Decr, 2),
        ];
        counts.retain(|count| stage(&mut copy, count));
        // This count stays, and its counter takes the place of the first among the staged ones.
        if next != key {
            copy.count(next, Direction::Decr)?;
        }
        counts.extend(Some((second, Direction::Decr, 3)).filter(|count| stage(&mut copy, count)));
        for (path, direction, amount) in counts {
            if let Some(cached) = copy.own_staging().cache().get(path) {
                cached.unstage(direction, amount);
            }
        }
        copy.own_staging().end_transaction(true);
        copy.observe()?;
        copy.clone().read_all()?;
        copy.check_status()?;
        copy.flush()
    }

    /// Checks that a process whose write or transaction has failed refuses all further counts and writes (CTR-33).
    pub(super) fn try_after_failure(&self) -> Outcome {
        let mut copy = self.spare_copy();
        let before = copy.storage.store.running.clone();
        // Readers take no lock, so they see whatever the failed call has left in the cache.
        for path in self.deployment.paths() {
            let [logged, staged] = [&before.logged, &self.staged].map(|it| it.sums(path));
            let read = copy.cached_sums(path).unwrap_or_default();
            ensure!(
                JOINS_ARE_DURABLE,
                // The two sums are those of the increments and of the decrements.
                (0..2).all(|sum| read[sum] <= logged[sum] + staged[sum]),
                "{} lets clients read /{path} as {}, but has stored only {} and staged {}",
                self.name(),
                sums_text(read),
                sums_text(logged),
                sums_text(staged)
            );
        }
        let key = DataKey::new(path(0));
        let foreign = store_key(Direction::Incr, path(0), "/stranger/0");
        let results = [
            Process::count(&mut *copy, Direction::Incr, path(0), 1).map(drop),
            copy.commit(&[((Direction::Incr, key), 1)], CommitMode::Synced),
            copy.act(&action(0), Direction::Incr).map(drop),
            copy.merge(Entries::from_iter([(&foreign, version(1))]))
                .map(drop),
            copy.receive_unchecked(&foreign, 1),
            copy.close(),
        ];
        let refusals = results.map(|result| result.is_err());
        ensure!(
            COUNTED_EXACTLY_ONCE,
            refusals == [true; 6],
            "{} should refuse a count, a commit, an action, a snapshot, a message and a close, but refuses only {refusals:?}",
            self.name()
        );
        // These calls may succeed, as long as they publish nothing that the log lacks.
        _ = copy.publish_slice();
        for key in 0..self.deployment.keys {
            _ = copy.sums(&DataKey::new(path(key)));
        }
        let after = &copy.storage.store.running;
        let unlogged = Versions::of(&copy.entries()?).beyond(&before.logged);
        ensure!(
            COUNTED_EXACTLY_ONCE,
            unlogged.is_empty() && after.logged == before.logged,
            "{} should change nothing more, but publishes {unlogged} and writes {}",
            self.name(),
            after.logged.beyond(&before.logged)
        );
        Ok(())
    }

    /// Counts through handles and writers across two commits and merges, and reads without the lock.
    pub(super) fn try_handles(&self) -> Outcome {
        let mut copy = self.spare_copy();
        let live = copy.own_staging().live().clone();
        // Any counter will do. The choice changes with the incarnation, so that it is not always the same one.
        let hot = path(self.incarnation as usize % self.deployment.keys);
        let key = DataKey::new(hot);
        // The reader exists before its counter is loaded, and must get this count exactly once.
        drop(live.reader(&key));
        copy.merge_from_stranger(&[(hot, Direction::Incr, 0, version(1))])?;
        copy.load(&key)?;
        copy.observe()?;

        for round in 1..=2 {
            // The last handles share the slots of the first, and the next round reuses all slots.
            let handles = Vec::from_iter((0..HANDLES).map(|_| live.handle(&key, Direction::Incr)));
            for handle in &handles {
                copy.count_live(Direction::Incr, hot, || handle.add_one())?;
            }
            let mut local = live.local_handle(&key, Direction::Decr);
            copy.count_live(Direction::Decr, hot, || local.add_one())?;
            let mut writer = live.writer();
            for path in (0..self.deployment.keys.min(WRITER_KEYS)).map(path) {
                copy.count_live(Direction::Incr, path, || _ = writer.increment(path))?;
                copy.count_live(Direction::Decr, path, || _ = writer.decrement(path))?;
            }
            copy.check_readers(hot)?;

            // The totals of a flush whose write has failed must come again.
            live.flush().counted(&mut Vec::new());
            let (mut flush, mut totals) = (live.flush(), Vec::new());
            flush.counted(&mut totals);
            copy.commit_with(&totals, CommitMode::Synced)?;
            flush.done();

            // A request and a merge must reach the readers without a further load. The second merge nearly fills the sum.
            if copy.expect_count(Direction::Decr, hot, 1) {
                Process::count(&mut *copy, Direction::Decr, hot, 1)?;
                copy.observe()?;
            }
            copy.check_readers(hot)?;
            let room = u64::MAX - saturate(copy.expected_sums(hot)[0]);
            let total = if round == 1 {
                1
            } else {
                room.saturating_sub(1).max(1)
            };
            copy.merge_from_stranger(&[(hot, Direction::Incr, round, version(total))])?;
            copy.check_readers(hot)?;
            // The store now has the handles' totals too, and loading again must not add them a second time.
            copy.load(&key)?;
            copy.observe()?;
            copy.check_readers(hot)?;
        }
        // These counts fill the sum, and the last ones are refused.
        let handle = live.handle(&key, Direction::Incr);
        (0..3).try_for_each(|_| copy.count_live(Direction::Incr, hot, || handle.add_one()))
    }

    /// Adds 1 through `add` if the process admits that, as it must unless the sum is full.
    fn count_live(&mut self, direction: Direction, path: &str, add: impl FnOnce()) -> Outcome {
        let is_admitted = self.admit(direction, &DataKey::new(path), 1).is_ok();
        if is_admitted {
            add();
        }
        ensure!(
            COUNTED_EXACTLY_ONCE,
            is_admitted == self.expect_count(direction, path, 1),
            "{} misjudges whether a thread's count of /{path} would overflow",
            self.name()
        );
        self.observe()
    }

    fn check_readers(&self, path: &str) -> Outcome {
        let reader = self.staging.live().reader(&DataKey::new(path));
        let found = (
            DIRECTIONS.map(|it| reader.sum(it)),
            reader.value(),
            reader.difference(),
        );
        let sums = self.expected_sums(path).map(saturate);
        let expected = (sums, self.oracle.value(path), self.oracle.difference(path));
        ensure!(
            READS_ARE_EXACT,
            found == expected,
            "a thread of {} reads the sums, the value and the difference of /{path} as {found:?}, expected {expected:?}",
            self.name()
        );
        Ok(())
    }

    /// Merges one message with all oracles. Each entry has a path, a direction, the number of a writer and a version.
    fn merge_from_stranger(&mut self, entries: &[(&str, Direction, usize, Version)]) -> Outcome {
        let entries = entries.iter().map(|&(path, direction, writer, version)| {
            (
                store_key(direction, path, &format!("/stranger/{writer:032x}")),
                version,
            )
        });
        let message = merge(entries.collect());
        self.open_session(STRANGER.connection, self.index, STRANGER.incarnation)?;
        let mut incoming = Incoming::new(vec![message.clone()]);
        self.repeat("a prefetch", |node| {
            Ok(!node.prefetch(STRANGER.connection, &mut incoming)?)
        })?;
        self.handle(STRANGER.connection, &message, &mut incoming)?;
        self.close_session(STRANGER.connection, self.index);
        Ok(())
    }

    /// Merges entries that only a long life or a faulty peer brings, and then their successors.
    pub(super) fn try_rare_entries(&self) -> Outcome {
        let mut copy = self.spare_copy();
        let [first, last] = [0, self.deployment.keys - 1].map(path);
        copy.read(first)?;
        for step in 0..3 {
            let at = |priority: u64, total: u64| Version {
                priority: priority + step,
                total: total + step,
            };
            // The priority outgrows 32 bits, the sum outgrows 64 bits, and an entry begins without a count.
            let mut entries = vec![
                (first, Direction::Incr, 0, at(u32::MAX.into(), 1)),
                (first, Direction::Decr, 0, at(1, u64::MAX - 2)),
                (first, Direction::Decr, 1, at(1, u64::MAX - 2)),
                (last, Direction::Incr, 1, at(1, 0)),
            ];
            // Later messages skip writers, so that their lookups take several scans.
            let writers = (2..WRITERS).step_by(1 + step as usize);
            entries.extend(writers.map(|writer| (first, Direction::Incr, writer, at(1, 1))));
            // The first writer comes alone, so that no other takes the room for its version.
            copy.merge_from_stranger(&entries[..1])?;
            copy.merge_from_stranger(&entries)?;
            copy.read(first)?;
        }
        let key = DataKey::new(first);
        ensure!(
            READS_ARE_EXACT,
            Replica::sum(&copy.storage, Direction::Decr, &key)? == u64::MAX,
            "a sum of {} beyond 64 bits does not saturate",
            self.name()
        );
        copy.clone().read_all()?;

        // Neither a client nor a peer reaches a counter through a key that is not in normal form (CTR-2).
        let counters = copy.cache().total_counters();
        let abnormal = format!("x/../{first}");
        let counted = Process::count(&mut *copy, Direction::Incr, &abnormal, 1);
        copy.load(&key)?;
        copy.receive_unchecked(&store_key(Direction::Incr, &abnormal, "/stranger/0"), 1)?;
        ensure!(
            READS_ARE_EXACT,
            matches!(counted, Err(process::Error::Key(_)))
                && copy.cache().total_counters() == counters,
            "{} takes {abnormal} for a counter",
            self.name()
        );
        copy.check_readers(first)
    }

    /// Checks that a process commits nothing once another one may have resumed its generation (CTR-21).
    pub(super) fn try_lost_ticket(&self) -> Outcome {
        let mut copy = self.spare_copy();
        copy.close()?;
        copy.storage.store.running.ticket = None;
        let before = copy.storage.store.running.logged.clone();
        _ = Process::count(&mut *copy, Direction::Incr, "new", 1);
        let results = [(); 2].map(|()| copy.commit(&[], CommitMode::Synced).is_ok());
        ensure!(
            SINGLE_WRITER,
            results == [false; 2] && copy.storage.store.running.logged == before,
            "{} should stop if another process had used its ticket, but would commit",
            self.name()
        );
        Ok(())
    }

    /// Checks that a repair ends for good if an operator accepts the loss (CTR-31).
    pub(super) fn try_accepting_loss(&self) -> Outcome {
        if !self.replica.is_repairing() {
            return Ok(());
        }
        let mut copy = self.spare_copy();
        let has_ended = copy.begin_repair(Vec::new())?;
        ensure!(
            READS_SURVIVE_DAMAGE,
            has_ended && copy.storage.store.database.lost.is_empty(),
            "{} would keep its lost ranges if an operator accepted the loss",
            self.name()
        );
        Ok(())
    }

    /// Checks that a resumed process stops at the count of a second process under its generation. No cluster has one.
    pub(super) fn try_fork(&self) -> Outcome {
        if !self.replica.config().is_resumed {
            return Ok(());
        }
        let mut copy = self.spare_copy();
        let result = copy.receive_unchecked(&store_key(Direction::Incr, "forked", &self.writer), 1);
        ensure!(
            SINGLE_WRITER,
            matches!(result, Err(process::Error::Outdated)) && copy.ensure_running().is_err(),
            "{} should stop if another process counted under its generation, but would go on",
            self.name()
        );
        Ok(())
    }

    /// Lets a snapshot bring an entry between the lookup of its stored version and the merge of a message that has it too.
    pub(super) fn try_merge_after_prefetch(&self) -> Outcome {
        let mut copy = self.spare_copy();
        // The cache keeps no versions of the node's other generations, so this one is looked up.
        let writer = format!("/{}/{:032x}", self.name(), u128::MAX);
        let key = store_key(Direction::Incr, path(0), &writer);
        copy.receive_unchecked(&key, 1)?;
        let mut incoming = Incoming::new(vec![entry_message(&key, 2)]);
        copy.prefetch(STRANGER.connection, &mut incoming)?;
        let imported = copy.merge([(&key, version(2))].into_iter().collect())?;
        copy.check_join(&Versions::of(&imported))?;
        let changed = copy.receive(STRANGER, &mut incoming)?;
        ensure!(
            COUNTED_EXACTLY_ONCE,
            changed.is_empty(),
            "{} would count {} from a snapshot, and again from a message",
            self.name(),
            Versions::of(&changed)
        );
        Ok(())
    }

    fn receive_unchecked(&mut self, key: &str, total: u64) -> process::Result<(), Store> {
        let mut incoming = Incoming::new(vec![entry_message(key, total)]);
        self.receive(STRANGER, &mut incoming).map(drop)
    }

    /// Lists the counters in pages, as a client's scan does, also while other clients fill the cache.
    pub(super) fn try_scan(&self) -> Outcome {
        let mut calm = self.spare_copy();
        let mut busy = self.spare_copy();
        let mut new = (0..2 * self.deployment.keys).map(|number| format!("{NEW}{number}"));
        let outdated = Cursor::Cached(EARLIER, 0..0);
        let scans = [
            scan(&mut calm, outdated, self.deployment.scale, |_| Ok(()))?,
            scan(&mut busy, Cursor::Start, 1, |it| count_each(it, &mut new))?,
        ];
        let expected = Vec::from_iter(self.oracle.iter().map(|(path, _)| path));
        ensure!(
            READS_ARE_EXACT,
            scans.iter().all(|listed| listed.iter().eq(&expected)),
            "two scans of {} list the counters {scans:?}, expected {expected:?}",
            self.name()
        );
        Ok(())
    }
}

/// Crosses the sizes that are no parameters, on a store in memory: a page of the cache's slots, the largest block of a
/// thread's writer, and a page of stored counters. Steady commits must not keep the scan from ending.
pub(super) fn try_large_transaction() -> Outcome {
    let paths = Vec::from_iter((0..66_000).map(|number| format!("{number:05}")));
    let (written, requested) = paths.split_at(4_000);
    let mut process = host::open(Config::new("a", Generation([1; 16])), Entries::default());
    process.staging.begin_transaction();
    count_each(&mut process, requested).expect(RUNS);
    process.staging.end_transaction(true);
    let mut writer = process.staging.live().writer();
    let mut totals = Vec::new();
    written.iter().for_each(|path| _ = writer.increment(path));
    process.staging.live().flush().counted(&mut totals);
    process.commit(&totals, CommitMode::Synced).expect(RUNS);

    let outdated = Cursor::Publishing(EARLIER, Sweep::default());
    let listed = scan(&mut process, outdated, usize::MAX, |process| {
        count_each(process, (0..16).map(|number| format!("{NEW}{number}")))?;
        process.commit(&[], CommitMode::Synced)
    });
    let entries = process.snapshot().expect(RUNS);
    let is_counted_once = |(key, version): (&str, Version)| version.total == 1 || key.contains(NEW);
    ensure!(
        READS_ARE_EXACT,
        listed.expect(RUNS).iter().eq(&paths) && entries.iter().all(is_counted_once),
        "a process that counts {} keys in one commit does not list each of them, with one count",
        paths.len()
    );
    Ok(())
}

/// Returns the counters on all pages from `cursor` on, except the new ones. Calls `between` between two pages.
fn scan<S: process::Store>(
    process: &mut Process<S>,
    mut cursor: Cursor,
    page_len: usize,
    mut between: impl FnMut(&mut Process<S>) -> process::Result<(), S>,
) -> process::Result<BTreeSet<String>, S> {
    let mut listed = BTreeSet::new();
    let mut pages = Rounds::of("a scan");
    loop {
        pages.count();
        let page = process.list(&cursor, page_len)?;
        listed.extend(page.paths.into_iter().filter(|path| !path.starts_with(NEW)));
        let Some(next) = page.next else {
            return Ok(listed);
        };
        cursor = next;
        between(process)?;
    }
}

fn count_each<S: process::Store>(
    process: &mut Process<S>,
    paths: impl IntoIterator<Item: AsRef<str>>,
) -> process::Result<(), S> {
    for path in paths {
        Process::count(&mut *process, Direction::Incr, path.as_ref(), 1)?;
    }
    Ok(())
}

pub(super) fn entry_message(key: &str, total: u64) -> Message {
    merge(Entries::from_iter([(key, version(total))]))
}

const fn merge(entries: Entries) -> Message {
    Message::Merge {
        entries,
        depth: None,
    }
}

pub(super) const fn version(total: u64) -> Version {
    Version {
        priority: total,
        total,
    }
}
