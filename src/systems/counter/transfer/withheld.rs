//! Withheld entries: merged entries for which the log creates no block, because their writer's own block should arrive
//! (CTR-29).
//!
//! A node of the block protocol that resumes stops when it merges a new block of its own generation. The log therefore
//! makes no block for an entry of such a node until it is clear that the original block will not arrive.

use std::sync::Arc;

use concord_base::map::{SortedMap, SortedSet};
use serde::Serialize;

use super::entries::{Entries, Version};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Withheld {
    /// The peers that may replicate by blocks.
    pub(super) peers: SortedSet<Arc<str>>,
    /// The withheld entries by key, each with its version and its age: the timer periods since it was withheld or a
    /// block for its key arrived.
    pub(super) entries: SortedMap<Arc<str>, (Version, u32)>,
}

impl Withheld {
    /// Returns whether the sub-counter with this key was written by a peer that may replicate by blocks.
    pub(super) fn applies_to(&self, key: &str) -> bool {
        is_of(&self.peers, key)
    }

    pub(super) fn insert(&mut self, key: &str, version: Version) {
        self.entries.or_default(key.into()).0 = version;
    }

    /// Records that a block with this key and version is now in the log. The entry is no longer withheld unless it is
    /// newer, in which case its age is reset.
    pub(super) fn cover(&mut self, key: &Arc<str>, version: Version) {
        match self.entries.get_mut(key) {
            Some((withheld, age)) if *withheld > version => *age = 0,
            Some(_) => drop(self.entries.remove(key)),
            None => {}
        }
    }

    /// Removes and returns the entries that are older than `max_age`, or whose writer is not among the peers any more.
    pub(super) fn take_due(&mut self, max_age: u32) -> Entries {
        let mut due = Entries::default();
        self.entries.retain(|key, (version, age)| {
            let stays = *age <= max_age && is_of(&self.peers, key);
            if !stays {
                due.push(key, *version);
            }
            stays
        });
        due
    }
}

fn is_of(peers: &SortedSet<Arc<str>>, key: &str) -> bool {
    !peers.is_empty()
        && key
            .rsplit('/')
            .nth(1)
            .is_some_and(|node| peers.get(node).is_some())
}
