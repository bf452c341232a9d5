//! Compares the reads, the listings and the status of a node with its reference.

use concord_counter::DataKey;
use concord_counter::transfer::{Incarnation, Listing, Message, Replica, RootDigest, Version};

use super::deployment::path;
use super::node::Node;
use super::posts::{action, tagged};
use super::properties::{Outcome, ensure};
use super::reference::{DIRECTIONS, StoreKey, entry_text, store_key, sums_text};
use super::sessions::report;
use super::trials::STRANGER;

impl Node {
    pub(super) fn expected_sums(&self, path: &str) -> [u128; 2] {
        DIRECTIONS.map(|direction| self.oracle.sum(path, direction))
    }

    pub(super) fn check_sums(&self, path: &str, sums: [u128; 2]) -> Outcome {
        let expected = self.expected_sums(path);
        ensure!(
            READS_ARE_EXACT,
            sums == expected,
            "{} reads /{path} as {}, expected {}",
            self.name(),
            sums_text(sums),
            sums_text(expected)
        );
        Ok(())
    }

    /// Reads a counter, and returns whether the node answered.
    pub(super) fn read(&mut self, path: &str) -> Outcome<bool> {
        let key = DataKey::new(path);
        if self.replica.refuses_read(&key) {
            ensure!(
                READS_ARE_EXACT,
                self.replica.is_repairing(),
                "{} refuses a read, although it is not repairing",
                self.name()
            );
            return Ok(false);
        }
        let sums = match self.cached_sums(key.as_str()) {
            Some(sums) => sums,
            None => self.sums(&key)?,
        };
        self.observe()?;
        self.check_sums(path, sums)?;
        Ok(true)
    }

    /// Lists the counters, and reads each from the cache and from the table.
    pub(super) fn read_all(&mut self) -> Outcome {
        let name = self.name();
        self.try_counts()?;
        self.check_tags()?;
        let page_len = self.deployment.scale;
        let mut listed = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(current) = cursor {
            let page = Listing::read(&self.storage, &current, page_len)?;
            ensure!(
                READS_ARE_EXACT,
                page.next.as_ref().is_none_or(|next| *next > current),
                "{name} lists its counters, but does not get past {current}"
            );
            listed.extend(page.paths);
            cursor = page.next;
        }
        let mut positions = self.cache().positions();
        let mut cached = Vec::new();
        for _ in positions.clone() {
            cached.extend(self.cache().list(&mut positions, usize::MAX));
        }
        let mut stored = 0;
        let mut counted = 0;
        for path in self.deployment.paths() {
            let expected = self.published.sums(path);
            let key = DataKey::new(path);
            let sums =
                DIRECTIONS.map(|direction| Replica::exact_sum(&self.storage, direction, &key).ok());
            ensure!(
                READS_ARE_EXACT,
                sums == expected.map(Some),
                "the table of {name} sums /{path} to {}, expected {}",
                sums_text(sums.map(Option::unwrap_or_default)),
                sums_text(expected)
            );
            let is_stored = expected != [0; 2];
            let is_counted = self.expected_sums(path) != [0; 2];
            let is_new = is_counted && self.committed.sums(path) == [0; 2];
            let is_listed = listed.iter().any(|other| *other == path);
            let is_listed_as_new = self.cache().new_paths().any(|other| other == path);
            let is_listed_as_cached = cached.iter().any(|other| *other == path);
            let is_exact = is_listed == is_stored
                && is_listed_as_new == is_new
                && (is_listed_as_cached == is_counted || !self.cache().has_all());
            ensure!(
                READS_ARE_EXACT,
                is_exact,
                "{name} lists /{path} as stored: {is_listed}, as new: {is_listed_as_new}, and as cached: {is_listed_as_cached}, expected {is_stored}, {is_new} and {is_counted}"
            );
            stored += u64::from(is_stored);
            counted += u64::from(is_counted);
        }
        let count = Listing::count(&self.storage, page_len)?;
        ensure!(
            READS_ARE_EXACT,
            count == stored,
            "{name} finds {count} stored counters, expected {stored}"
        );
        ensure!(
            READS_ARE_EXACT,
            self.cache().total_counters() == counted,
            "the cache of {name} knows of {} counters, expected {counted}",
            self.cache().total_counters()
        );
        // Cached counters go first, since the other reads evict them.
        for path in self.deployment.paths() {
            if let Some(sums) = self.cached_sums(path) {
                self.check_sums(path, sums)?;
            }
        }
        self.deployment
            .paths()
            .try_for_each(|path| self.read(path).map(drop))
    }

    /// Counts every key in a copy of the cache, which must continue each sub-counter.
    pub(super) fn try_counts(&self) -> Outcome {
        let mut cache = self.cache().clone();
        for path in (0..self.deployment.keys).map(path) {
            let mut cached = cache.fetch(&DataKey::new(path), &self.storage)?;
            for direction in DIRECTIONS {
                let key = store_key(direction, path, &self.writer);
                let total = self.committed.get(&key).total + self.staged.get(&key).total;
                let (found, expected) = (cached.add(direction, 1), total.saturating_add(1));
                ensure!(
                    COUNTED_EXACTLY_ONCE,
                    found == expected,
                    "one more {} of /{path} would take {}'s own total to {found}, expected {expected}",
                    ["increment", "decrement"][direction as usize],
                    self.name()
                );
            }
        }
        Ok(())
    }

    /// Runs a pass over this node's table to a peer for which every range differs. A node that has just started on
    /// equal entries has kept no digest, and must agree with each one.
    pub(super) fn check_pass(&self, mut sender: Replica) -> Outcome {
        const PEER: Incarnation = Incarnation::MAX;
        let mut fresh = Replica::new(sender.config().clone());
        let mut root_digest = RootDigest::default();
        for (key, version) in self.published.iter_from("") {
            root_digest.replace(key, Version::default(), version);
        }
        fresh.set_root_digest(root_digest);
        sender.start_sending(PEER);
        let mut unsent = self.published.iter_from("").peekable();
        // Each entry takes at most a coarse range, a fine range and a merge.
        for _ in 0..3 * (self.published.0.len() + 1) {
            let Some(message) = sender.next_message(PEER, &self.storage)? else {
                break;
            };
            if let Message::Merge { entries, .. } = &message {
                for entry in entries.iter() {
                    unsent.next_if(|next| *next == entry);
                }
            } else if report(&message).is_none() {
                let (_, reply) = fresh.receive(STRANGER, message, &self.storage)?;
                ensure!(
                    COMPARISONS_ARE_EXACT,
                    !reply.contains(&true),
                    "{} keeps a digest that no longer matches its entries",
                    self.name()
                );
            }
            // A range that a reply omits counts as different.
            sender.replied(PEER, &Vec::new());
        }
        ensure!(
            SENDS_EVERY_CHANGE,
            unsent.peek().is_none(),
            "{} should send all entries to a peer that has none, but skips {}",
            self.name(),
            unsent
                .next()
                .map(|(key, version)| entry_text(key, version))
                .unwrap_or_default()
        );
        for replica in [&sender, &fresh] {
            let ranges = replica.kept_digests();
            let bytes: usize = ranges
                .map(|range| range.first.len() + range.last.len())
                .sum();
            ensure!(
                DIGESTS_ARE_BOUNDED,
                bytes <= replica.config().max_digest_bytes,
                "after a comparison with a peer, {} keeps digests with {bytes} bytes of keys, expected at most {}",
                self.name(),
                replica.config().max_digest_bytes
            );
        }
        Ok(())
    }

    /// Checks the conditions that hold between any two steps of a running node.
    pub(super) fn check_status(&self) -> Outcome {
        let name = self.name();
        ensure!(
            PUBLISHES_IN_TIME,
            (self.cache().staged_bytes() == 0) == self.staged.is_empty(),
            "{name} misjudges the size of its staged counts {}",
            self.staged
        );
        let is_published = self.committed.0.values().eq(self.published.0.values());
        ensure!(
            PUBLISHES_IN_TIME,
            self.has_unpublished() != is_published,
            "{name} misjudges the size of its unpublished counts {}",
            self.committed.beyond(&self.published)
        );
        for (key, version) in self.storage.store.destroyed.iter_from("") {
            let is_refused = match tagged(key) {
                Some(number) => self.replica.refuses_removal(&action(number)),
                None => self
                    .replica
                    .refuses_read(&DataKey::new(StoreKey::parse(key).path)),
            };
            ensure!(
                READS_SURVIVE_DAMAGE,
                is_refused || !self.committed.lacks(key, version),
                "{name} has lost {} to damage, but does not refuse the calls that need it",
                entry_text(key, version)
            );
        }
        self.check_completeness().map(drop)
    }
}
