//! Damaged entries: the fault, the rebuild that follows it, and the reads that a repair must not answer too low.
//!
//! A node verifies an entry before each use, so damage has no effect until it is found. The step that damages an entry
//! is therefore also the one in which the node finds it, restarts and rebuilds its store.

use concord_systems::counter::transfer::{KeyRange, Rebuild};

use super::host::{Disk, Host, KEYS, counter};
use super::properties::sum_text;
use super::transition::Cluster;
use super::{DriverBug, Transfer};

/// The bit that damage sets in a total. No increment has this amount.
pub(super) const FLIPPED_BIT: u64 = 1 << 32;

impl Disk {
    /// Flips a bit in the total of the entry with this index.
    pub(super) fn flip(&mut self, entry: u8) -> Option<()> {
        let key = self.table.keys().nth(entry.into())?.clone();
        self.table.get_mut(&key)?.total ^= FLIPPED_BIT;
        self.has_flipped_bit = true;
        Some(())
    }

    /// Rebuilds the store without the entry with this index. As in a B-tree, only its neighbors tell what is lost.
    pub(super) fn rebuild(&mut self, model: &Transfer, entry: u8) {
        let keys: Vec<_> = self.table.keys().cloned().collect();
        let index = usize::from(entry);
        let bound = |index: usize| Some(keys.get(index)?.as_bytes().to_vec());
        let gap = KeyRange {
            after: index.checked_sub(1).and_then(bound),
            before: bound(index + 1),
        };
        let pending = std::mem::take(&mut self.lost);
        let rebuild = Rebuild::plan(Some(pending), vec![gap], model.defect);
        self.table.remove(&keys[index]);
        self.ticket = self.ticket.filter(|_| rebuild.keeps_ticket);
        self.lost = rebuild.lost;
    }
}

impl Host {
    /// Continues the repair that the disk records.
    pub(super) fn begin_repair(&mut self, model: &Transfer) {
        self.replica.begin_repair(self.disk.lost.clone());
        if model.driver_bug == Some(DriverBug::RepairInMemory) {
            self.disk.lost.clear();
        }
    }

    pub(super) fn end_repair(&mut self) {
        if self.replica.end_repair() {
            self.disk.lost.clear();
        }
    }
}

impl Cluster {
    /// Updates the increments that each node must get back, after `node` has lost some of the sum `before`.
    pub(super) fn note_loss(&mut self, node: u8, before: u64) {
        self.recoverable.resize(self.hosts.len(), 0);
        self.recoverable[usize::from(node)] |= before & !self.hosts[usize::from(node)].disk.sum();
        let surviving = self.sums().fold(0, |all, sum| all | sum) & !self.delayed;
        for increments in &mut self.recoverable {
            *increments &= surviving;
        }
    }
}

/// Describes a read that a node would answer without an increment that it lost and a peer has.
pub(super) fn low_read(model: &Transfer, cluster: &Cluster) -> Option<String> {
    let mut hosts = cluster.hosts.iter().zip(&cluster.recoverable);
    hosts.find_map(|(host, recoverable)| {
        KEYS.into_iter().find_map(|key| {
            let missing = recoverable & model.sum_of_key(key) & !host.cached_sum;
            (missing != 0 && !host.replica.refuses_read(&counter(key).1)).then(|| {
                format!(
                    "{} answers a read of {} without {}, which it lost to damage and a peer has",
                    host.name(),
                    &counter(key).1.as_str()[1..],
                    sum_text(missing)
                )
            })
        })
    })
}

/// Returns whether a node refuses the read of one key and answers that of another.
pub(super) fn serves_during_repair(cluster: &Cluster) -> bool {
    cluster.hosts.iter().any(|host| {
        let [first, second] = [0, 1].map(|key| host.replica.refuses_read(&counter(key).1));
        first != second
    })
}

pub(super) fn unfinished_repair(_: &Transfer, cluster: &Cluster) -> Option<String> {
    let mut hosts = cluster.hosts.iter();
    let host = hosts.find(|host| host.replica.is_repairing())?;
    Some(format!("{} never ends its repair", host.name()))
}
