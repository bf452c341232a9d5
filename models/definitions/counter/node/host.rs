//! One node with state transfer: its disk, its backup, and the process that runs the core.

use std::sync::Arc;

use concord_systems::counter::transfer::{
    Cache, Capacity, Config, Defect, Entries, Incarnation, KeyRange, Record, Replica, Summary,
    Ticket, Update, Version,
};
use concord_systems::counter::{DataKey, Direction, Generation};
use concord_systems::map::FlatSet;
use concord_systems::map::SortedMap;
use serde::Serialize;

use super::damage::FLIPPED_BIT;
use super::{DriverBug, Transfer};
use crate::predicates::MAX_REPLICAS;

pub(super) const NAMES: [&str; MAX_REPLICAS] = ["a", "b", "c", "d", "e"];

/// The numbers of the sums: the increments of `k0` and of `k1`, and the decrements of `k0`.
pub(super) const KEYS: [u8; 3] = [0, 1, DECREMENTS];
pub(super) const DECREMENTS: u8 = 2;

pub(super) fn generation(number: u8) -> Generation {
    Generation(u128::from(number).to_be_bytes())
}

pub(super) fn counter(key: u8) -> (Direction, DataKey) {
    match key {
        DECREMENTS => (Direction::Decr, DataKey::new("k0")),
        _ => (Direction::Incr, DataKey::new(&format!("k{key}"))),
    }
}

pub(crate) fn summary<'a>(entries: impl Iterator<Item = (&'a str, Version)>) -> Summary {
    let mut summary = Summary::default();
    entries.for_each(|(key, version)| summary.replace(key, Version::default(), version));
    summary
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Disk {
    pub(super) table: SortedMap<Arc<str>, Version>,
    pub(super) ticket: Option<Ticket>,
    /// The ranges of an unfinished repair.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) lost: Vec<KeyRange>,
    /// Whether this disk has damaged a total, and the node has not noticed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_flipped_bit: bool,
}

impl Disk {
    fn store(&mut self, entries: &Entries) {
        for (key, version) in entries.iter() {
            self.table.insert(key.into(), version);
        }
    }

    /// Returns the sum of all sub-counters. Each increment adds its own power of two, so the sum is a set of increments.
    /// A bit that this disk flipped is left out: it is a fault, and a violation only once it is read or replicated.
    pub(super) fn sum(&self) -> u64 {
        let sum: u64 = self.table.values().map(|version| version.total).sum();
        if self.has_flipped_bit {
            sum % FLIPPED_BIT
        } else {
            sum
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Host {
    node: u8,
    pub(super) disk: Disk,
    pub(super) backup: Option<Disk>,
    /// The copies of the resume tickets' secrets that are kept outside the store, so that no backup contains them.
    secrets: FlatSet<[u8; 16]>,
    starts: u8,
    pub(super) replica: Replica,
    /// The sum as readers see it: loaded at the start, then raised by each update.
    pub(super) cached_sum: u64,
}

impl Host {
    /// Starts a node for the first time, with the given amounts already stored.
    pub(super) fn new(model: &Transfer, node: u8, stored: impl Iterator<Item = (u8, u64)>) -> Self {
        let disk = Disk::default();
        let replica = Replica::new(Config::new(NAMES[usize::from(node)], generation(0)));
        let mut host = Self {
            node,
            disk,
            backup: None,
            secrets: FlatSet::new(),
            starts: 0,
            replica,
            cached_sum: 0,
        };
        stored.for_each(|(key, amount)| host.count(key, amount));
        host.start(model);
        host
    }

    /// Starts a node on `disk` after `starts` earlier starts.
    pub(super) fn reopen(model: &Transfer, node: u8, starts: u8, disk: Disk) -> Self {
        let mut host = Self {
            disk,
            starts,
            ..Self::new(model, node, std::iter::empty())
        };
        host.start(model);
        host
    }

    pub(super) fn name(&self) -> &'static str {
        NAMES[usize::from(self.node)]
    }

    pub(super) fn incarnation(&self, model: &Transfer) -> Incarnation {
        let starts = if model.driver_bug == Some(DriverBug::PeersByName) {
            0
        } else {
            self.starts
        };
        u64::from(self.node) << 8 | u64::from(starts)
    }

    /// Starts a new process, which resumes the stored generation if that is allowed.
    pub(super) fn start(&mut self, model: &Transfer) {
        self.starts += 1;
        let is_kept = model.driver_bug == Some(DriverBug::SecretKept);
        let destroy = |secret: &_| match is_kept {
            true => self.secrets.contains(secret),
            false => self.secrets.remove(secret).is_some(),
        };
        let resumed = self
            .disk
            .ticket
            .and_then(|ticket| ticket.redeem_with(destroy, model.defect));
        let mut config = Config::new(self.name(), resumed.unwrap_or(generation(self.starts)));
        config.is_resumed = resumed.is_some();
        config.page_bytes = ENTRY_BYTES * usize::from(model.page_len);
        config.range_len = 1;
        config.max_pending_bytes = ENTRY_BYTES;
        if model.has_summaries {
            config.max_pending_bytes = 2 * ENTRY_BYTES;
            config.message_bytes = ENTRY_BYTES;
        }
        if model.has_coarse_ranges {
            config.coarse_len = 1;
        }
        config.max_depth = model.max_depth();
        config.defect = model.defect;
        if model.defect == Some(Defect::ResumeUnproved) {
            self.disk.ticket = Some(Ticket {
                generation: config.generation,
                secret: [0; 16],
            });
        }
        self.replica = Replica::new(config);
        if model.has_summaries {
            let entries = self.disk.table.iter();
            let summary = summary(entries.map(|(key, version)| (&**key, *version)));
            self.replica.set_summary(summary);
        }
        self.begin_repair(model);
        for peer in model.neighbors(self.node) {
            self.replica.require(NAMES[usize::from(peer)]);
        }
        let sums = KEYS.map(|key| {
            let (direction, key) = counter(key);
            let Ok(sum) = Replica::sum(&self.disk.table, direction, &key);
            sum
        });
        self.cached_sum = sums.iter().sum();
    }

    /// Ends the process gracefully.
    pub(super) fn close(&mut self) {
        let secret = [self.starts; 16];
        let generation = self.replica.config().generation;
        self.disk.ticket = Some(Ticket { generation, secret });
        self.secrets.insert(secret, ());
    }

    pub(super) fn count(&mut self, key: u8, amount: u64) {
        let Ok(update) = self
            .replica
            .commit(vec![(counter(key), amount)], &self.disk.table);
        self.apply(&update);
    }

    /// Like [`Host::count`], through a cache that has evicted every counter.
    pub(super) fn count_cached(&mut self, key: u8, amount: u64) {
        let mut cache = Cache::new(self.replica.config(), Capacity::of_bytes(0));
        for (key, version) in self.disk.table.iter() {
            cache.preload(key, *version);
        }
        let (direction, key) = counter(key);
        let Ok(mut cached) = cache.fetch(&key, &self.disk.table);
        cached.add(direction, amount);
        cache.commit(&mut Record::default());
        let published = self.replica.publish(cache.publish(usize::MAX));
        self.disk.store(&published);
        self.cached_sum += amount;
    }

    pub(super) fn apply(&mut self, update: &Update) {
        self.disk.store(&update.changes.entries);
        for (_, increase) in &update.changes.increases {
            self.cached_sum = self.cached_sum.wrapping_add(*increase);
        }
    }
}

/// The size of one entry in a page: the key `/STATS/incr/k0/a/<generation>`, its end, and its version.
const ENTRY_BYTES: usize = 49 + size_of::<usize>() + size_of::<Version>();
