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
        let covered = disk.ancestry();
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

    /// Checks that an export delivers every entry that the log had `before` it, whichever blocks a peer lacks (CTR-27).
    /// A peer's walk ends at any block that it has, so it is only sure to reach the new blocks and their parents.
    pub(super) fn check_export(&self, before: &Disk<Ids>) -> Outcome {
        let blocks = &self.replica.blocks().disk().blocks;
        let mut delivered = Vec::new();
        for (address, block) in blocks.iter() {
            if !before.blocks.contains(address) {
                delivered.push(block);
                delivered.extend(block.parents.iter().filter_map(|parent| blocks.get(parent)));
            }
        }
        for address in before.ancestry().keys() {
            if let Some(old) = blocks.get(address)
                && before.processed.contains(address)
                && old.key.starts_with("/STATS/")
            {
                ensure!(
                    BLOCKS_FOLLOW_RETENTION,
                    delivered
                        .iter()
                        .any(|block| block.key == old.key && block.height >= old.height),
                    "the export of {} does not lead to a block of {}",
                    self.name(),
                    old.key
                );
            }
        }
        Ok(())
    }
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
            .iter()
            .find(|parent| !covered.contains(parent));
        let Some(parent) = parent.and_then(|parent| disk.blocks.get(parent)) else {
            return false;
        };
        block = parent;
    }
    true
}
