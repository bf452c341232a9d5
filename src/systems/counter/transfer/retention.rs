//! Decides when the block log is kept and when it is pruned (CTR-26). Drivers supply only the timing and the I/O.

use std::ops::ControlFlow;

use serde::Serialize;

use super::log::BlockAddress;
use super::replica::Replica;
use super::table::Table;

/// How long a replica keeps its block log.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[non_exhaustive]
pub enum Retention {
    /// Nothing has asked for the log since the replica was opened.
    Unused,
    Pruned,
    /// Until the last peer that replicates by blocks is gone.
    ForPeers,
    /// Until the replica is closed.
    Permanent,
}

#[doc(hidden)]
impl<A: BlockAddress> Replica<A> {
    /// Keeps the log at least as long as `retention` says. Returns whether the log is off, so that the caller must
    /// [export](Replica::export) before it uses blocks.
    pub fn keep_log(&mut self, retention: Retention) -> bool {
        if self.log.retention != Retention::Permanent {
            self.log.retention = retention;
        }
        !self.is_logging()
    }

    /// Keeps a log that a starting node finds in its store only until its block peers, if any, are gone.
    pub fn keep_stored_log_for_peers(&mut self) {
        if !self.blocks().disk().heads.is_empty() {
            self.log.retention = Retention::ForPeers;
        }
    }

    /// Returns whether the log is unused. The caller must then prune it before a commit or a merge adds to it.
    pub fn is_log_unused(&self) -> bool {
        self.log.retention == Retention::Unused
    }

    /// Returns whether the caller may prune once no block peer is connected.
    pub fn may_prune(&self) -> bool {
        self.log.retention == Retention::ForPeers && !self.blocks().is_exchanging()
    }

    /// Returns whether the store has both a log and entries of other nodes, which shows that it replicates by blocks.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn has_merged_blocks<T: Table>(&self, table: &T) -> Result<bool, T::Error> {
        let mut has_others = false;
        if !self.blocks().disk().heads.is_empty() {
            table.scan("", &mut |key, _| {
                let writer = key.rsplit('/').nth(1).unwrap_or_default();
                if writer.is_empty() || writer == &*self.config.node {
                    return ControlFlow::Continue(());
                }
                has_others = true;
                ControlFlow::Break(())
            })?;
        }
        Ok(has_others)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use concord_merkle::{Disk, SortedMap};

    use super::super::{Config, Version};
    use super::*;
    use crate::Generation;

    /// Opens node `a` on a log with one head, and on one entry of `writer`.
    fn open(writer: &str) -> (Replica<u64>, SortedMap<Arc<str>, Version>) {
        let mut table = SortedMap::new();
        let key = format!("/STATS/incr/k/{writer}/0");
        table.insert(Arc::from(key), Version::default());
        let mut image = Disk::default();
        image.heads.insert(7, 1);
        let Ok(replica) = Replica::open(Config::new("a", Generation([1; 16])), image, &table);
        (replica, table)
    }

    #[test]
    fn log_is_prunable_only_while_kept_for_peers() {
        let (mut replica, _) = open("a");
        assert!(replica.is_log_unused() && !replica.may_prune());
        replica.keep_stored_log_for_peers();
        assert!(!replica.is_log_unused() && replica.may_prune());
        replica.pruned();
        assert!(!replica.is_log_unused() && !replica.may_prune());
        assert!(replica.keep_log(Retention::Permanent), "needs an export");
        replica.keep_log(Retention::ForPeers);
        assert!(!replica.is_log_unused() && !replica.may_prune());
    }

    #[test]
    fn only_entries_of_other_nodes_show_merged_blocks() {
        for (writer, expected) in [("a", false), ("b", true)] {
            let (replica, table) = open(writer);
            assert_eq!(replica.has_merged_blocks(&table), Ok(expected));
        }
    }
}
