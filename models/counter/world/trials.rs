//! Calls that are tried on a copy of a node, because they would end its process, or need state that a world cannot keep.

use std::collections::BTreeSet;

use concord_counter::keys::saturate;
use concord_counter::process::{self, CommitMode, Cursor, Incoming, Process};
use concord_counter::transfer::{Incarnation, Message, Origin, Version};
use concord_counter::{DataKey, Direction};

use super::deployment::path;
use super::node::{Node, delta};
use super::posts::action;
use super::properties::{Outcome, ensure};
use super::reference::{DIRECTIONS, Versions, store_key, sums_text};
use super::store::Store;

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

    /// Checks that a process whose write or transaction has failed makes nothing further durable or visible to peers.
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
        // Each call should be refused, but only its effects matter.
        _ = copy.commit(&[], CommitMode::Synced);
        _ = copy.act(&action(0), Direction::Incr);
        _ = copy.publish_slice();
        for key in 0..self.deployment.keys {
            _ = copy.sums(&DataKey::new(path(key)));
        }
        _ = copy.close();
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

    /// Counts through handles across two commits and a merge, and reads without the lock.
    pub(super) fn try_handles(&self) -> Outcome {
        let mut copy = self.spare_copy();
        // Any counter will do. The choice changes with the incarnation, so that it is not always the same one.
        let path = path(self.incarnation as usize % self.deployment.keys);
        let key = DataKey::new(path);
        // The counts below must not overflow, so a counter whose sums are already huge is skipped.
        if self
            .expected_sums(path)
            .iter()
            .any(|sum| *sum > u128::from(u64::MAX / 2))
        {
            return Ok(());
        }
        copy.load(&key)?;
        copy.observe()?;
        let live = copy.staging.live().clone();
        let check = |copy: &Self| -> Outcome {
            let sums = DIRECTIONS.map(|direction| live.reader(&key).sum(direction));
            let expected = copy.expected_sums(path).map(saturate);
            ensure!(
                READS_ARE_EXACT,
                sums == expected,
                "a thread of {} reads /{path} as {}, expected {}",
                self.name(),
                sums_text(sums),
                sums_text(expected)
            );
            Ok(())
        };
        // Commits and messages carry totals, not amounts. The handle and the stranger each count 1 per round, so the
        // total of each is `round`.
        for round in 1..=2 {
            live.handle(&key, Direction::Incr).add_one();
            copy.expect_count(Direction::Incr, path, 1);
            copy.commit_with(
                &[((Direction::Incr, key.clone()), round)],
                CommitMode::Synced,
            )?;
            Process::count(&mut *copy, Direction::Decr, path, 1)?;
            copy.expect_count(Direction::Decr, path, 1);
            copy.observe()?;
            let theirs = store_key(Direction::Decr, path, &format!("/stranger/{:032x}", 0));
            // This call bypasses the references for the store and for reads, so both are updated by hand.
            copy.receive_unchecked(&theirs, round)?;
            copy.committed
                .0
                .insert(theirs.as_str().into(), version(round));
            copy.oracle
                .merge(&delta(&[(theirs, version(round))].into_iter().collect()));
            // The merge must reach a reader of the loaded counter without a further load.
            check(&copy)?;
            // The store now has the handle's total too, and loading again must not add it a second time.
            copy.load(&key)?;
            copy.observe()?;
            check(&copy)?;
        }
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
        let mut incoming = message(&key, 2);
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
        self.receive(STRANGER, &mut message(key, total)).map(drop)
    }

    /// Lists the counters in pages, as a client's scan does.
    pub(super) fn try_scan(&self) -> Outcome {
        let mut copy = self.spare_copy();
        let mut listed = BTreeSet::new();
        let mut cursor = Cursor::Start;
        copy.repeat("a scan", |copy| {
            let page = copy.list(&cursor, self.deployment.scale)?;
            listed.extend(page.paths);
            Ok(page.next.map(|next| cursor = next).is_none())
        })?;
        ensure!(
            READS_ARE_EXACT,
            self.oracle.iter().map(|(path, _)| path).eq(&listed),
            "a scan of {} lists the counters {listed:?}, expected {:?}",
            self.name(),
            Vec::from_iter(self.oracle.iter().map(|(path, _)| path))
        );
        Ok(())
    }
}

fn message(key: &str, total: u64) -> Incoming {
    Incoming::new(vec![Message::Merge {
        entries: [(key, version(total))].into_iter().collect(),
        depth: None,
    }])
}

const fn version(total: u64) -> Version {
    Version {
        priority: total,
        total,
    }
}
