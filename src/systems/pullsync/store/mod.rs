//! A node's storage: chunks, the pull index, bin counters and interval sets (spec 3).

mod disk;
mod page;
mod recording;

pub use disk::Disk;
pub use page::{Page, Timer, check, collect};
pub use recording::{Failing, Recording};
use serde::{Deserialize, Serialize};

use super::epoch::Epoch;
use super::error::StoreError;
use super::interval::IntervalSet;
use super::space::{Chunk, Space};
pub use super::version::{Tombstone, Version, delivery_of, fingerprints, has_offered};

/// The origin of a chunk being stored, which determines whether it is indexed (spec 3).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// Uploaded to this node. The chunk is indexed, so neighbours can pull it. No eviction deletes it.
    Upload,
    /// Pulled from a neighbour. The chunk is indexed, so other neighbours can pull it.
    Sync,
    /// Cached only. The data is stored but not indexed.
    Cache,
}

/// The result of a put for one chunk (spec 12.5).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Placed {
    /// The chunk's bin on this node, below [`super::limits::BINS`].
    pub bin: u8,
    /// The chunk's ID in the pull index, at least 1, or `None` if it is not indexed.
    pub bin_id: Option<u64>,
    /// For [`Mode::Cache`], whether the data was already stored. Otherwise, whether the chunk was already indexed;
    /// `bin_id` is then its previous ID. An indexed chunk changes only if another version of it is put.
    pub exists: bool,
}

impl Placed {
    /// Returns the results for the `count` chunks of one version, of which the first has this result.
    pub(crate) fn repeated(self, count: usize) -> impl Iterator<Item = Self> {
        (0..count).map(move |index| Self {
            exists: self.exists || index > 0,
            ..self
        })
    }
}

/// A consistent snapshot of some entries of a bin, and of its counter.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Scan<S: Space> {
    /// The bin IDs and addresses, in ascending order of ID.
    pub entries: Vec<(u64, S::Address)>,
    /// The highest ID ever assigned in the bin, or 0.
    pub counter: u64,
}

/// A node's storage (spec 3). Every call is atomic, and a failed call has no effect.
pub trait Storage<S: Space> {
    /// Returns whether a chunk is in the pull index, which lists the chunks that peers can pull.
    fn has(&self, address: &S::Address) -> Result<bool, StoreError>;

    /// Returns a chunk if its data is stored, even if it is only cached.
    fn chunk(&self, address: &S::Address) -> Result<Option<Chunk<S>>, StoreError>;

    /// Returns whether a chunk is stored and may have been put in [`Mode::Upload`] since its last deletion. This node may
    /// then have the only copy.
    fn is_upload(&self, address: &S::Address) -> Result<bool, StoreError>;

    /// Returns the first `limit` entries of `bin` with `from <= id <= to`, and the bin's counter.
    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<S>, StoreError>;

    /// Returns the highest ID ever assigned in each of the [`Space::BINS`] bins.
    fn cursors(&self) -> Result<Vec<u64>, StoreError>;

    /// Stores chunks, and returns their placements in order. Except in cache mode, a chunk that is not yet indexed gets
    /// the next ID of its bin. An indexed one is merged with its stored version, and then gets the next ID if peers must
    /// see it again (spec 3.4). An indexed chunk has no tombstone.
    fn put(&mut self, mode: Mode, chunks: &[Chunk<S>]) -> Result<Vec<Placed>, StoreError>;

    /// Removes a chunk's data and index entry, and returns whether it existed. Its ID is never reused.
    fn evict(&mut self, address: &S::Address) -> Result<bool, StoreError>;

    /// Like [`Storage::evict`], but leaves a tombstone of the chunk, unless its address already has one (spec 3.6).
    fn delete(&mut self, address: &S::Address) -> Result<bool, StoreError>;

    /// Returns the tombstone of an address that was deleted, and has not been indexed since.
    fn tombstone(&self, address: &S::Address) -> Result<Option<Tombstone<S>>, StoreError>;

    /// Returns the interval set of a peer's bin, if there is one.
    fn intervals(&self, peer: &S::Peer, bin: u8) -> Result<Option<IntervalSet>, StoreError>;

    /// Replaces the interval set of a peer's bin.
    fn set_intervals(
        &mut self,
        peer: &S::Peer,
        bin: u8,
        set: &IntervalSet,
    ) -> Result<(), StoreError>;

    /// Deletes the interval sets of `peer` in bins below `below`, and returns their number. `None` selects all peers or
    /// all bins.
    fn reset_intervals(
        &mut self,
        peer: Option<&S::Peer>,
        below: Option<u8>,
    ) -> Result<u64, StoreError>;

    /// Deletes the interval set of a peer's bin, and returns whether it existed.
    fn remove_intervals(&mut self, peer: &S::Peer, bin: u8) -> Result<bool, StoreError>;

    /// Returns the stamps of an address besides the one that [`Storage::chunk`] returns (spec 3.4).
    fn other_stamps(&self, address: &S::Address) -> Result<Vec<S::Stamp>, StoreError>;

    /// Returns the store's latest epochs, oldest first (spec 3.2).
    fn epochs(&self) -> Result<Vec<Epoch>, StoreError>;

    /// Returns the latest epoch that a peer reported with its last cursors, if any.
    fn epoch_met(&self, peer: &S::Peer) -> Result<Option<u64>, StoreError>;

    /// Saves a peer's latest epoch, or that it reported none. A crash may lose this write, provided that all later
    /// writes are lost too.
    fn meet_epoch(&mut self, peer: &S::Peer, id: Option<u64>) -> Result<(), StoreError>;
}

/// One atomic write to a storage.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Write<S: Space> {
    /// Chunks are stored.
    Put {
        mode: Mode,
        /// The chunks that change the storage, in the order in which they get IDs.
        chunks: Vec<Chunk<S>>,
    },
    /// A chunk is deleted, and leaves a tombstone.
    Delete { address: S::Address },
    /// A chunk is removed without a tombstone.
    Evict { address: S::Address },
    /// An interval set is replaced.
    SetIntervals {
        /// The peer whose bin IDs the set covers.
        peer: S::Peer,
        /// The peer's bin that the set belongs to.
        bin: u8,
        /// The new set.
        set: IntervalSet,
    },
    /// An interval set is deleted.
    RemoveIntervals {
        /// The peer whose bin IDs the set covers.
        peer: S::Peer,
        /// The peer's bin that the set belongs to.
        bin: u8,
    },
    /// The store is opened, and an epoch begins at the current cursors.
    BeginEpoch { id: u64 },
    /// A peer's latest epoch is saved, or `None` if it reported none.
    MeetEpoch { peer: S::Peer, id: Option<u64> },
}

/// Returns the storage key of an interval set: 64 lowercase hex digits, `|`, and the bin (spec 4).
pub fn interval_key(peer: &super::Address, bin: i32) -> String {
    format!("{peer:?}|{bin}")
}
