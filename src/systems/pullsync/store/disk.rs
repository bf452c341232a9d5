//! An in-memory storage.

use std::num::NonZeroU64;

use concord_base::map::{SortedMap, SortedSet};
use serde::Serialize;

use super::{Mode, Placed, Scan, Storage, Write};
use crate::epoch::Epoch;
use crate::error::StoreError;
use crate::interval::IntervalSet;
use crate::limits::EPOCHS;
use crate::process::Store;
use crate::process::repair::{Candidate, LostChunks, Missing};
use crate::space::{Chunk, Space};
use crate::version::{Tombstone, Version};

/// A node's storage as an in-memory value, which never fails. O(log n) per chunk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Disk<S: Space> {
    overlay: S::Peer,
    /// The data and stamp of all chunks, including cached ones.
    chunks: SortedMap<S::Address, (S::Data, S::Stamp)>,
    /// The further stamps of the chunks that several batches have paid for.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    stamps: SortedMap<S::Address, Vec<S::Stamp>>,
    /// The chunks that were uploaded to this node.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    uploads: SortedSet<S::Address>,
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    tombstones: SortedMap<S::Address, Tombstone<S>>,
    /// The pull index: chunk addresses by bin and bin ID. Each entry has its data in `chunks`, and an ID no higher than
    /// its bin's counter.
    index: SortedMap<(u8, u64), S::Address>,
    /// The bin and bin ID of each indexed chunk: the inverse of `index`.
    places: SortedMap<S::Address, (u8, u64)>,
    /// The highest ID ever assigned in each used bin. Never decreases.
    counters: SortedMap<u8, u64>,
    intervals: SortedMap<(S::Peer, u8), IntervalSet>,
    /// The store's latest epochs, oldest first.
    epochs: Vec<Epoch>,
    /// The latest epoch of each peer that reported one.
    met: SortedMap<S::Peer, u64>,
}

impl<S: Space> Disk<S> {
    /// Creates an empty disk for the node with this overlay.
    pub const fn of(overlay: S::Peer) -> Self {
        Self {
            overlay,
            chunks: SortedMap::new(),
            stamps: SortedMap::new(),
            uploads: SortedSet::new(),
            tombstones: SortedMap::new(),
            index: SortedMap::new(),
            places: SortedMap::new(),
            counters: SortedMap::new(),
            intervals: SortedMap::new(),
            epochs: Vec::new(),
            met: SortedMap::new(),
        }
    }

    /// Returns the node's overlay, which determines each chunk's bin.
    pub const fn overlay(&self) -> &S::Peer {
        &self.overlay
    }

    /// Applies a write.
    pub fn apply(&mut self, write: &Write<S>) {
        match write {
            Write::Put { mode, chunks } => {
                self.place_all(*mode, chunks);
            }
            Write::Delete { address } => {
                self.bury(address);
            }
            Write::Evict { address } => {
                self.remove(address);
            }
            Write::SetIntervals { peer, bin, set } => {
                self.intervals.insert((*peer, *bin), set.clone());
            }
            Write::RemoveIntervals { peer, bin } => {
                self.intervals.remove(&(*peer, *bin));
            }
            Write::BeginEpoch { id } => self.begin_epoch(*id),
            Write::MeetEpoch { peer, id } => self.remember_epoch(*peer, *id),
        }
    }

    /// Begins an epoch, as opening a cleanly closed store does. `id` must be random and nonzero.
    pub fn begin_epoch(&mut self, id: u64) {
        let cursors = (0..S::BINS).map(|bin| self.cursor(bin)).collect();
        self.epochs.push(Epoch { id, cursors });
        let surplus = self.epochs.len().saturating_sub(EPOCHS);
        self.epochs.drain(..surplus);
    }

    /// Returns the IDs and addresses in a bin of the pull index, in ascending order.
    pub fn entries(&self, bin: u8) -> impl Iterator<Item = (u64, S::Address)> + '_ {
        self.entries_from(bin, 0)
    }

    /// Returns the addresses of all chunks, including cached ones, in ascending order.
    pub fn held(&self) -> impl Iterator<Item = &S::Address> {
        self.chunks.keys()
    }

    /// Returns the interval sets, by peer and bin.
    pub fn sets(&self) -> impl Iterator<Item = (&(S::Peer, u8), &IntervalSet)> {
        self.intervals.iter()
    }

    /// Returns the interval set of a peer's bin.
    pub(super) fn set(&self, peer: &S::Peer, bin: u8) -> Option<&IntervalSet> {
        self.intervals.get(&(*peer, bin))
    }

    /// Stores chunks. Returns each chunk's bin and bin ID, and whether storing it changed the disk.
    pub(super) fn place_all(&mut self, mode: Mode, chunks: &[Chunk<S>]) -> Vec<(Placed, bool)> {
        let mut all = Vec::new();
        for (version, count) in Version::group(mode, chunks) {
            let (placed, has_changed) = self.place(mode, version, Version::merged);
            all.extend(placed.repeated(count).map(|placed| (placed, has_changed)));
        }
        all
    }

    pub(super) fn remember_epoch(&mut self, peer: S::Peer, id: Option<u64>) {
        match id {
            Some(id) => self.met.insert(peer, id),
            None => self.met.remove(&peer),
        };
    }

    /// Replaces a chunk by its tombstone, and returns whether it existed.
    pub(super) fn bury(&mut self, address: &S::Address) -> bool {
        if let Some(version) = self.version(address)
            && !self.tombstones.contains(address)
        {
            self.tombstones.insert(*address, Tombstone::of(&version));
        }
        self.remove(address)
    }

    /// Removes a chunk, and returns whether it existed.
    pub(super) fn remove(&mut self, address: &S::Address) -> bool {
        if let Some(place) = self.places.remove(address) {
            self.index.remove(&place);
        }
        self.stamps.remove(address);
        self.uploads.remove(address);
        self.chunks.remove(address).is_some()
    }

    /// Deletes the interval set of a peer's bin, and returns the deleted keys.
    pub(super) fn remove_bin(&mut self, peer: &S::Peer, bin: u8) -> Vec<(S::Peer, u8)> {
        self.remove_sets(|owner, of| owner == peer && of == bin)
    }

    /// Deletes the interval sets of bins below `below`, and returns the deleted keys.
    pub(super) fn remove_below(
        &mut self,
        peer: Option<&S::Peer>,
        below: Option<u8>,
    ) -> Vec<(S::Peer, u8)> {
        self.remove_sets(|owner, of| {
            peer.is_none_or(|peer| owner == peer) && below.is_none_or(|below| of < below)
        })
    }

    fn remove_sets(&mut self, gone: impl Fn(&S::Peer, u8) -> bool) -> Vec<(S::Peer, u8)> {
        let mut removed = Vec::new();
        self.intervals.retain(|key, _| {
            let goes = gone(&key.0, key.1);
            if goes {
                removed.push(*key);
            }
            !goes
        });
        removed
    }

    fn entries_from(&self, bin: u8, from: u64) -> impl Iterator<Item = (u64, S::Address)> + '_ {
        self.index
            .iter_from(&(bin, from))
            .take_while(move |((of, _), _)| *of == bin)
            .map(|((_, id), address)| (*id, *address))
    }

    /// Returns the highest ID ever assigned in a bin, or 0.
    fn cursor(&self, bin: u8) -> u64 {
        self.counters.get(&bin).copied().unwrap_or(0)
    }

    /// Stores a version, and returns its placement and whether the disk has changed. If its address is indexed, `merge`
    /// returns the version that replaces the held one.
    pub(crate) fn place(
        &mut self,
        mode: Mode,
        version: Version<S>,
        merge: impl FnOnce(&Version<S>, Mode, &Version<S>) -> Option<Version<S>>,
    ) -> (Placed, bool) {
        let address = version.chunk.address;
        let bin = S::bin(&self.overlay, &address);
        let former = self.places.get(&address).copied();
        let exists = match mode {
            Mode::Upload | Mode::Sync => former.is_some(),
            Mode::Cache => self.chunks.contains(&address),
        };
        let mut has_changed = !exists;
        if !exists {
            self.insert(version);
            if mode != Mode::Cache {
                self.tombstones.remove(&address);
                self.enter(bin, address);
            }
        } else if let Some(place) = former
            && let Some(next) = self
                .version(&address)
                .and_then(|held| merge(&held, mode, &version))
        {
            self.insert(next);
            // Peers may have sealed the old ID, and then see the change only under a new one.
            self.index.remove(&place);
            self.enter(bin, address);
            has_changed = true;
        }
        if mode == Mode::Upload {
            has_changed |= self.uploads.insert(address, ()).is_none();
        }
        let place = former.or_else(|| self.places.get(&address).copied());
        let placed = Placed {
            bin,
            bin_id: place.map(|(_, id)| id),
            exists,
        };
        (placed, has_changed)
    }

    fn version(&self, address: &S::Address) -> Option<Version<S>> {
        let chunk = self.stored_chunk(address)?;
        let stamps = self.stamps.get(address).cloned().unwrap_or_default();
        Some(Version { chunk, stamps })
    }

    fn stored_chunk(&self, address: &S::Address) -> Option<Chunk<S>> {
        let (data, stamp) = self.chunks.get(address)?.clone();
        Some(Chunk {
            address: *address,
            data,
            stamp,
        })
    }

    fn insert(&mut self, Version { chunk, stamps }: Version<S>) {
        self.chunks.insert(chunk.address, (chunk.data, chunk.stamp));
        if stamps.is_empty() {
            self.stamps.remove(&chunk.address);
        } else {
            self.stamps.insert(chunk.address, stamps);
        }
    }

    /// Adds a chunk to the pull index under the next ID of its bin.
    fn enter(&mut self, bin: u8, address: S::Address) {
        let id = self.cursor(bin) + 1;
        let place = (bin, id);
        self.counters.insert(bin, id);
        self.index.insert(place, address);
        self.places.insert(address, place);
    }
}

impl<S: Space> Storage<S> for Disk<S> {
    fn has(&self, address: &S::Address) -> Result<bool, StoreError> {
        Ok(self.places.contains(address))
    }

    fn chunk(&self, address: &S::Address) -> Result<Option<Chunk<S>>, StoreError> {
        Ok(self.stored_chunk(address))
    }

    fn is_upload(&self, address: &S::Address) -> Result<bool, StoreError> {
        Ok(self.uploads.contains(address))
    }

    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<S>, StoreError> {
        let inside = self
            .entries_from(bin, from)
            .take_while(|(id, _)| *id <= to)
            .take(limit);
        Ok(Scan {
            entries: inside.collect(),
            counter: self.cursor(bin),
        })
    }

    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        Ok((0..S::BINS).map(|bin| self.cursor(bin)).collect())
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<S>]) -> Result<Vec<Placed>, StoreError> {
        let placed = self.place_all(mode, chunks).into_iter();
        Ok(placed.map(|(placed, _)| placed).collect())
    }

    fn other_stamps(&self, address: &S::Address) -> Result<Vec<S::Stamp>, StoreError> {
        Ok(self.stamps.get(address).cloned().unwrap_or_default())
    }

    fn evict(&mut self, address: &S::Address) -> Result<bool, StoreError> {
        Ok(self.remove(address))
    }

    fn delete(&mut self, address: &S::Address) -> Result<bool, StoreError> {
        Ok(self.bury(address))
    }

    fn tombstone(&self, address: &S::Address) -> Result<Option<Tombstone<S>>, StoreError> {
        Ok(self.tombstones.get(address).cloned())
    }

    fn intervals(&self, peer: &S::Peer, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        Ok(self.set(peer, bin).cloned())
    }

    fn set_intervals(
        &mut self,
        peer: &S::Peer,
        bin: u8,
        set: &IntervalSet,
    ) -> Result<(), StoreError> {
        self.intervals.insert((*peer, bin), set.clone());
        Ok(())
    }

    fn reset_intervals(
        &mut self,
        peer: Option<&S::Peer>,
        below: Option<u8>,
    ) -> Result<u64, StoreError> {
        Ok(self.remove_below(peer, below).len() as u64)
    }

    fn remove_intervals(&mut self, peer: &S::Peer, bin: u8) -> Result<bool, StoreError> {
        Ok(!self.remove_bin(peer, bin).is_empty())
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        Ok(self.epochs.clone())
    }

    fn epoch_met(&self, peer: &S::Peer) -> Result<Option<u64>, StoreError> {
        Ok(self.met.get(peer).copied())
    }

    fn meet_epoch(&mut self, peer: &S::Peer, id: Option<u64>) -> Result<(), StoreError> {
        self.remember_epoch(*peer, id);
        Ok(())
    }
}

/// A disk in memory is never damaged, and never ends without a clean close. It does not record its verifier, so it
/// must always run with the same one.
impl<S: Space> Store<S> for Disk<S> {
    fn begin_epoch(&mut self, id: NonZeroU64) -> Result<(), StoreError> {
        Self::begin_epoch(self, id.get());
        Ok(())
    }

    fn end_epoch(&mut self) -> Result<(), StoreError> {
        Ok(())
    }

    fn accept(&mut self, _: &S::Verifier) -> Result<(), StoreError> {
        Ok(())
    }

    fn is_repairing(&self) -> bool {
        false
    }

    fn misses(&self, _: &Candidate<S>) -> Result<bool, StoreError> {
        Ok(false)
    }

    fn end_repair(&mut self, _: LostChunks) -> Result<Option<Missing>, StoreError> {
        Ok(None)
    }
}
