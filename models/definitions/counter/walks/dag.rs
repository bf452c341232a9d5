//! The invariants of the Merkle DAG in a node's block log.

use concord_systems::counter::transfer::Version;
use concord_systems::merkle::value::decode;
use concord_systems::merkle::{Block, Disk, SortedSet};

use super::node::Node;
use super::properties::{Outcome, ensure};
use crate::counter::node::host::Ids;

impl Node {
    pub(super) fn check_dag(&self) -> Outcome {
        if !self.is_running || !self.replica.is_logging() {
            return Ok(());
        }
        let name = self.name();
        let store = self.replica.blocks();
        ensure!(
            DAG_IS_SOUND,
            store.holes_are_known(),
            "{name} lacks a parent block, but is not dirty"
        );
        let disk = store.disk();
        let covered = ancestry(disk);
        let is_undisturbed =
            self.incarnation == 0 && !self.has_failed_fetch && !store.is_exchanging();
        for (address, block) in disk.blocks.iter() {
            if !disk.processed.contains(address) {
                continue;
            }
            let key = &block.key;
            if !covered.contains(address) {
                let is_flag = key.starts_with("/WITHHELD/");
                ensure!(
                    DAG_IS_SOUND,
                    is_flag || is_of_interrupted_export(block, disk, &covered),
                    "no head of {name} leads to its block of {key}"
                );
                continue;
            }
            let version = Version {
                priority: block.height,
                total: decode(&block.value),
            };
            ensure!(
                DAG_IS_SOUND,
                !(key.starts_with("/STATS/") && self.committed.lacks(key, version)),
                "{name} has processed a block of {key} that is newer than its entry"
            );
            ensure!(
                DAG_IS_SOUND,
                !(is_undisturbed
                    && block
                        .parents
                        .iter()
                        .any(|parent| disk.heads.contains(parent))),
                "a head of {name} is the parent of a block of {key}"
            );
        }
        Ok(())
    }
}

/// Returns the addresses of the heads and of their ancestors.
fn ancestry(disk: &Disk<Ids>) -> SortedSet<u64> {
    let mut covered = SortedSet::new();
    let mut pending = Vec::from_iter(disk.heads.keys().copied());
    while let Some(address) = pending.pop() {
        let is_new = covered.insert(address, ()).is_none();
        if is_new && let Some(block) = disk.blocks.get(&address) {
            pending.extend(&block.parents);
        }
    }
    covered
}

/// Returns whether a block follows the unique first block of an export that has never written its head (CTR-27).
fn is_of_interrupted_export<'a>(
    mut block: &'a Block<Ids>,
    disk: &'a Disk<Ids>,
    covered: &SortedSet<u64>,
) -> bool {
    while &*block.key != "/LOG" || block.value.is_empty() {
        let parent = block
            .parents
            .first()
            .filter(|parent| !covered.contains(parent));
        let Some(parent) = parent.and_then(|parent| disk.blocks.get(parent)) else {
            return false;
        };
        block = parent;
    }
    true
}
