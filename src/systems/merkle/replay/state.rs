//! The state of a replica's store.

use std::collections::VecDeque;
use std::sync::Arc;

use concord_base::map::SortedSet;
use serde::Serialize;

use super::strategy::Strategies;
use crate::block::{Block, Disk, Ids};

/// One replica of the Merkle-CRDT store: its disk image and its operations in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Store<I: Ids> {
    /// The disk image with all writes so far applied.
    pub(super) disk: Disk<I>,
    pub(super) strategies: Strategies,
    /// The local write whose block is being stored, if any (between steps 1 and 2 of CTR-17).
    pub(super) put: Option<Put<I>>,
    /// Announcements and repairs not yet begun, oldest first.
    pub(super) queue: VecDeque<Task<I>>,
    /// The announcement or repair in progress; there is at most one (spec 5.4).
    pub(super) exchange: Option<Exchange<I>>,
    /// The blocks that peers have announced since the last re-announcement.
    pub(super) seen: SortedSet<I::Address>,
    /// The blocks that arrived unreadable and are not requested again until a restart. Empty except with defect C-15.
    pub(super) stuck: SortedSet<I::Address>,
}

/// A local write, or a group of them, whose blocks are not all on disk yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Put<I: Ids> {
    /// The block that is being stored.
    pub(super) block: Arc<Block<I>>,
    /// Blocks of the group that are on disk, none of them merged; each is the parent of the next.
    pub(super) stored: Vec<(I::Address, Arc<Block<I>>)>,
    /// The remaining key-value pairs of the group, for which no block has been built yet.
    pub(super) rest: VecDeque<(I::Key, I::Value)>,
}

/// A queued job that fetches and merges blocks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) enum Task<I: Ids> {
    /// Merge these announced blocks (CTR-18).
    Announcement(Vec<I::Address>),
    /// Fetch the missing ancestors of the heads (CTR-20).
    Repair,
}

/// An announcement or a repair in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Exchange<I: Ids> {
    pub(super) stage: Stage<I>,
    /// The DAG traversal in progress, if any. `stage` continues when it ends.
    pub(super) walk: Option<Walk<I>>,
    /// The address of the block that is being fetched, if any.
    pub(super) fetching: Option<I::Address>,
    pub(super) merged: SortedSet<I::Address>,
    pub(super) missing: SortedSet<I::Address>,
    /// Whether this exchange set the dirty flag only to guard against a crash before its end.
    pub(super) marked: bool,
    /// Whether this announcement or repair failed to fetch an ancestor block.
    pub(super) hole: bool,
}

/// The current phase of processing an announcement or a repair.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) enum Stage<I: Ids> {
    /// A replica without heads makes every announced block a head (CTR-18 step 1).
    Seed {
        blocks: Vec<I::Address>,
        next: usize,
    },
    /// The replica traverses the DAG from each announced block (CTR-18 step 2).
    Walk {
        blocks: Vec<I::Address>,
        next: usize,
    },
    /// A repair visits all ancestors of the heads (CTR-20). `queue` pairs each block with the head it was reached from.
    Repair {
        queue: VecDeque<(I::Address, I::Address)>,
        visited: SortedSet<I::Address>,
    },
}

/// A traversal that fetches and merges a block's unprocessed ancestors (CTR-19).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Walk<I: Ids> {
    pub(super) root: I::Address,
    /// The work list: stored blocks to be merged.
    pub(super) list: VecDeque<I::Address>,
    /// The ancestors that this traversal has already requested. Never includes its starting block.
    pub(super) reserved: SortedSet<I::Address>,
    /// The block whose parents are being visited, and the index of the next parent.
    pub(super) current: Option<(I::Address, usize)>,
    /// Whether the traversal is waiting for the block of the parent that `current` points to.
    pub(super) awaited: bool,
}

impl<I: Ids> Store<I> {
    /// Opens a replica on `disk`. Repairs do not start automatically: see [`Store::needs_repair`].
    pub fn new(disk: Disk<I>) -> Self {
        Self::open(disk, Strategies::CORRECT)
    }

    /// Like [`Store::new`], with a choice of defects.
    pub fn open(disk: Disk<I>, strategies: Strategies) -> Self {
        Self {
            disk,
            strategies,
            put: None,
            queue: VecDeque::new(),
            exchange: None,
            seen: SortedSet::new(),
            stuck: SortedSet::new(),
        }
    }

    /// Returns the disk image with all writes so far applied.
    pub fn disk(&self) -> &Disk<I> {
        &self.disk
    }

    /// Consumes the store, and returns its disk image.
    pub fn into_disk(self) -> Disk<I> {
        self.disk
    }

    /// Returns the blocks that arrived unreadable, and are not requested again until a restart.
    pub fn stuck(&self) -> impl Iterator<Item = &I::Address> {
        self.stuck.iter().map(|(address, ())| address)
    }

    /// Returns whether an announcement or a repair is in progress.
    pub fn is_exchanging(&self) -> bool {
        self.exchange.is_some()
    }

    /// Returns the address of the outstanding fetch, if any.
    pub fn fetching(&self) -> Option<I::Address> {
        self.exchange
            .as_ref()
            .and_then(|exchange| exchange.fetching)
    }

    /// Returns whether blocks may be missing, so that a repair should run at start-up and hourly.
    pub fn needs_repair(&self) -> bool {
        self.disk.dirty
    }

    /// Returns the heads to announce again: those that no peer has announced since the last re-announcement (spec
    /// section 6).
    pub fn unannounced(&self) -> Vec<I::Address> {
        let heads = self.disk.heads.keys();
        heads
            .filter(|head| !self.seen.contains(head))
            .copied()
            .collect()
    }

    /// Returns whether any peer has announced a block since the last re-announcement.
    pub fn has_heard(&self) -> bool {
        !self.seen.is_empty()
    }

    /// Returns whether no block is missing unnoticed (CTR-S13): every parent of a processed block is processed, unless
    /// the store is marked dirty or is still fetching blocks.
    pub fn holes_are_known(&self) -> bool {
        self.disk.dirty || self.exchange.is_some() || self.disk.processed_is_closed()
    }
}
