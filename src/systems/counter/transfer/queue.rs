//! The changes that wait for one peer (CTR-24).

use std::sync::Arc;

use concord_base::map::SortedMap;
use serde::Serialize;

use super::entries::{ENTRY_OVERHEAD, Entries, Version};
use super::thresholds::Thresholds;

/// A set of entries with the greatest version of each key. No operation copies a large queue.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Queue {
    flat: Entries,
    /// The entries whose keys are not in `flat`.
    tree: SortedMap<Arc<str>, Version>,
    #[serde(skip)]
    tree_bytes: usize,
}

impl Queue {
    pub(super) fn is_empty(&self) -> bool {
        self.bytes() == 0
    }

    pub(super) fn bytes(&self) -> usize {
        self.flat.bytes() + self.tree_bytes
    }

    pub(super) fn join(&mut self, changes: &Entries, thresholds: &Thresholds) {
        if self.tree.is_empty() && self.flat.bytes() <= thresholds.flat_queue_bytes {
            self.flat.join(changes);
            return;
        }
        for (key, version) in changes.iter() {
            let len = self.tree.len();
            let queued = self.flat.version_mut(key);
            let queued = queued.unwrap_or_else(|| self.tree.or_default(key.into()));
            *queued = queued.join(version);
            if self.tree.len() > len {
                self.tree_bytes += key.len() + ENTRY_OVERHEAD;
            }
        }
    }

    /// Removes the entries of one message, which is full at `bytes`. Returns none only if the queue is empty.
    pub(super) fn take(&mut self, bytes: usize, thresholds: &Thresholds) -> Entries {
        if self.flat.is_empty() {
            self.flatten(bytes, thresholds);
        }
        self.flat.take_first(bytes)
    }

    /// Moves a slice of the tree into the array, unless that already has `bytes`. Returns whether it moved any entry.
    pub(super) fn flatten(&mut self, bytes: usize, thresholds: &Thresholds) -> bool {
        let mut moved = Entries::default();
        while self.flat.bytes() + moved.bytes() <= bytes && moved.len() < thresholds.slice_len {
            let Some((key, &version)) = self.tree.iter().next() else {
                break;
            };
            moved.push(key, version);
            self.tree.remove(&Arc::clone(key));
        }
        if moved.is_empty() {
            return false;
        }
        self.tree_bytes -= moved.bytes();
        self.flat.join(&moved);
        true
    }
}
