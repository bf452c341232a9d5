//! The file of a store: its tables in memory, and the parts that damage leaves of them.

use std::ops::RangeInclusive;

use concord_base::map::{FlatMap, FlatSet};
use concord_model_harness::shared::Shared;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::process::rebuild::{Index, Salvage, Table, Visit};
use concord_pullsync::process::{Listing, LossRecord, Losses, Place, Tables};
use concord_pullsync::store::{Tombstone, Version};
use concord_pullsync::{Batches, Chunk, IntervalSet};

use super::action::Loss;
use super::space::{BINS, Names};
use super::versions::Summary;

/// The maximum number of IDs that are listed for a set, since a bug may seal all 2^64.
const MAX_IDS: usize = 10_000;

/// Everything that a copy of the store's file holds.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Contents {
    /// The chunks in the order of their insertion.
    pub(super) chunks: Vec<Chunk<Names>>,
    /// The further stamps of the chunks that have any.
    pub(super) stamps: FlatMap<u8, Vec<u8>>,
    pub(super) evictable: FlatSet<u8>,
    pub(super) tombstones: FlatMap<u8, Tombstone<Names>>,
    pub(super) index: FlatMap<Place, u8>,
    pub(super) places: FlatMap<u8, Place>,
    pub(super) cursors: [u64; BINS as usize],
    pub(super) sets: FlatMap<(u8, u8), Shared<Sealed>>,
    pub(super) epochs: Shared<Vec<Epoch>>,
    closed_epoch: Option<u64>,
    pub(super) met: FlatMap<u8, u64>,
    batches: Option<Batches>,
    loss_records: [Option<Listing>; 2],
    /// The table of lost chunks, if it exists.
    lost: Option<Vec<u8>>,
    /// The numbers of new and of known chunks that a put has counted. Its check takes them, so they add no states.
    pub(super) counted: (u64, u64),
    pub(super) history: History,
}

/// The facts about a file that only the checks know.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct History {
    /// The version that a client has deleted, for each chunk that has not been indexed since.
    pub(super) deleted: FlatMap<u8, Summary>,
    /// The merge of the versions that clients have deleted at any time, even if the chunk has returned.
    pub(super) ever_deleted: FlatMap<u8, Summary>,
    /// The chunks that a client has uploaded, and has neither deleted nor given up since.
    pub(super) uploads: FlatSet<u8>,
    /// The indexed chunks that damage has destroyed, each with whether its address has survived.
    pub(super) destroyed: FlatMap<u8, bool>,
    pub(super) is_closed: bool,
}

/// An interval set with its IDs in ascending order.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Sealed {
    pub(super) set: IntervalSet,
    pub(super) ids: Vec<u64>,
}

impl Contents {
    pub(super) fn chunk(&self, address: u8) -> Option<&Chunk<Names>> {
        self.chunks.iter().find(|chunk| chunk.address == address)
    }

    pub(super) fn is_indexed(&self, address: u8) -> bool {
        self.places.contains(&address)
    }

    pub(super) fn is_upload(&self, address: u8) -> bool {
        self.chunk(address).is_some() && !self.evictable.contains(&address)
    }

    pub(super) fn is_repairing(&self) -> bool {
        self.loss_records[LossRecord::Repairing as usize].is_some()
    }

    /// Returns how completely the lost chunks are listed, if there are any.
    pub(super) fn listing(&self) -> Option<Listing> {
        self.loss_records.into_iter().flatten().next()
    }

    pub(super) fn is_listed_as_lost(&self, address: u8) -> bool {
        self.lost.iter().flatten().any(|lost| *lost == address)
    }

    /// Returns the number of chunks that are listed as lost, and have not returned.
    pub(super) fn count_lost(&self) -> u64 {
        let lost = self.lost.iter().flatten();
        lost.filter(|lost| self.chunk(**lost).is_none()).count() as u64
    }

    /// Returns whether peers and clients could tell two files apart. The loss of any other write only repeats work.
    pub(super) fn differs_visibly(&self, other: &Self) -> bool {
        self.chunks != other.chunks
            || self.stamps != other.stamps
            || self.tombstones != other.tombstones
            || self.index != other.index
            || self.cursors != other.cursors
            || self.epochs != other.epochs
            || self
                .chunks
                .iter()
                .any(|chunk| self.is_upload(chunk.address) && !other.is_upload(chunk.address))
    }

    /// Returns the IDs and addresses of a bin from the ID `from` on, in ascending order.
    pub(super) fn entries_from(&self, bin: u8, from: u64) -> impl Iterator<Item = (u64, u8)> {
        let entries = self.index.iter_from(&(bin, from));
        entries.map_while(move |(place, address)| (place.0 == bin).then_some((place.1, *address)))
    }

    pub(super) fn entries(&self, bin: u8) -> impl Iterator<Item = (u64, u8)> {
        self.entries_from(bin, 0)
    }

    pub(super) fn sealed(&self, peer: u8, bin: u8) -> &[u64] {
        let sealed = self.sets.get(&(peer, bin));
        sealed.map_or(&[], |sealed| &sealed.ids)
    }

    /// Returns the lowest unsealed ID above `id`.
    pub(super) fn missing_above(&self, peer: u8, bin: u8, id: u64) -> u64 {
        self.sealed(peer, bin)
            .iter()
            .fold(id + 1, |next, sealed| next + u64::from(*sealed == next))
    }
}

/// The reason why a rebuild refuses a file. The tables themselves never fail.
pub(super) type Refusal = String;

impl Losses<Names> for Contents {
    type Error = Refusal;

    fn loss_record(&self, record: LossRecord) -> Result<Option<Listing>, Refusal> {
        Ok(self.loss_records[record as usize])
    }

    fn lists_lost(&self, address: &u8) -> Result<bool, Refusal> {
        Ok(self.is_listed_as_lost(*address))
    }
}

impl Tables<Names> for Contents {
    fn has_chunk(&mut self, address: &u8) -> Result<bool, Refusal> {
        Ok(self.chunk(*address).is_some())
    }

    fn version(&mut self, address: &u8) -> Result<Option<Version<Names>>, Refusal> {
        let stamps = self.stamps.get(address).cloned().unwrap_or_default();
        let chunk = self.chunk(*address).cloned();
        Ok(chunk.map(|chunk| Version { chunk, stamps }))
    }

    fn next_chunk(&mut self, after: Option<u8>) -> Result<Option<u8>, Refusal> {
        let addresses = self.chunks.iter().map(|chunk| chunk.address);
        Ok(addresses.filter(|address| Some(*address) > after).min())
    }

    fn insert_version(
        &mut self,
        Version { chunk, stamps }: &Version<Names>,
    ) -> Result<(), Refusal> {
        self.remove_chunk(&chunk.address)?;
        self.chunks.push(chunk.clone());
        if !stamps.is_empty() {
            self.stamps.insert(chunk.address, stamps.clone());
        }
        Ok(())
    }

    fn remove_chunk(&mut self, address: &u8) -> Result<bool, Refusal> {
        self.stamps.remove(address);
        let before = self.chunks.len();
        self.chunks.retain(|chunk| chunk.address != *address);
        Ok(self.chunks.len() < before)
    }

    fn set_evictable(&mut self, address: &u8, is_set: bool) -> Result<bool, Refusal> {
        let former = match is_set {
            true => self.evictable.insert(*address, ()),
            false => self.evictable.remove(address),
        };
        Ok(former.is_some())
    }

    fn has_tombstone(&mut self, address: &u8) -> Result<bool, Refusal> {
        Ok(self.tombstones.contains(address))
    }

    fn set_tombstone(
        &mut self,
        address: &u8,
        tombstone: Option<Tombstone<Names>>,
    ) -> Result<(), Refusal> {
        match tombstone {
            Some(tombstone) => self.tombstones.insert(*address, tombstone),
            None => self.tombstones.remove(address),
        };
        Ok(())
    }

    fn place(&mut self, address: &u8) -> Result<Option<Place>, Refusal> {
        Ok(self.places.get(address).copied())
    }

    fn has_entry(&mut self, place: Place) -> Result<bool, Refusal> {
        Ok(self.index.contains(&place))
    }

    fn insert_entry(&mut self, place: Place, address: &u8) -> Result<(), Refusal> {
        self.index.insert(place, *address);
        self.places.insert(*address, place);
        Ok(())
    }

    fn remove_entry(&mut self, place: Place, address: &u8) -> Result<(), Refusal> {
        self.index.remove(&place);
        self.places.remove(address);
        Ok(())
    }

    fn counter(&mut self, bin: u8) -> Result<u64, Refusal> {
        Ok(self.cursors[usize::from(bin)])
    }

    fn set_counter(&mut self, bin: u8, id: u64) -> Result<(), Refusal> {
        self.cursors[usize::from(bin)] = id;
        Ok(())
    }

    fn count_synced(&mut self, new: u64, again: u64) -> Result<(), Refusal> {
        self.counted = (self.counted.0 + new, self.counted.1 + again);
        Ok(())
    }

    fn set_keys(&mut self) -> Result<Vec<(u8, u8)>, Refusal> {
        Ok(self.sets.keys().copied().collect())
    }

    fn insert_set(&mut self, peer: &u8, bin: u8, set: &IntervalSet) -> Result<(), Refusal> {
        let ids = Vec::from_iter(set.ranges().flat_map(|(from, to)| from..=to).take(MAX_IDS));
        let set = set.clone();
        self.sets
            .insert((*peer, bin), Shared::new(Sealed { set, ids }));
        Ok(())
    }

    fn remove_set(&mut self, peer: &u8, bin: u8) -> Result<bool, Refusal> {
        Ok(self.sets.remove(&(*peer, bin)).is_some())
    }

    fn epochs(&mut self) -> Result<Vec<Epoch>, Refusal> {
        Ok(self.epochs.to_vec())
    }

    fn set_epochs(&mut self, epochs: Vec<Epoch>) -> Result<(), Refusal> {
        self.epochs = Shared::new(epochs);
        Ok(())
    }

    fn closed_epoch(&mut self) -> Result<Option<u64>, Refusal> {
        Ok(self.closed_epoch)
    }

    fn set_closed_epoch(&mut self, id: u64) -> Result<(), Refusal> {
        self.closed_epoch = Some(id);
        Ok(())
    }

    fn set_peer_epoch(&mut self, peer: &u8, id: Option<u64>) -> Result<(), Refusal> {
        match id {
            Some(id) => self.met.insert(*peer, id),
            None => self.met.remove(peer),
        };
        Ok(())
    }

    fn batches(&mut self) -> Result<Option<Batches>, Refusal> {
        Ok(self.batches.clone())
    }

    fn set_batches(&mut self, batches: &Batches) -> Result<(), Refusal> {
        self.batches = Some(batches.clone());
        Ok(())
    }

    fn set_loss_record(
        &mut self,
        record: LossRecord,
        listing: Option<Listing>,
    ) -> Result<(), Refusal> {
        self.loss_records[record as usize] = listing;
        Ok(())
    }

    fn next_lost(&mut self, after: Option<u8>) -> Result<Option<u8>, Refusal> {
        let addresses = self.lost.iter().flatten().copied();
        Ok(addresses.filter(|address| Some(*address) > after).min())
    }

    fn insert_lost(&mut self, address: &u8) -> Result<(), Refusal> {
        self.remove_lost(address)?;
        self.lost.get_or_insert_default().push(*address);
        Ok(())
    }

    fn remove_lost(&mut self, address: &u8) -> Result<bool, Refusal> {
        let was_listed = self.lists_lost(address)?;
        self.lost
            .get_or_insert_default()
            .retain(|lost| lost != address);
        Ok(was_listed)
    }

    fn delete_lost_table(&mut self) -> Result<(), Refusal> {
        self.lost = None;
        Ok(())
    }
}

/// A file after a loss.
pub(super) struct Damaged<'a> {
    file: &'a Contents,
    loss: Loss,
    /// The chunk whose data is destroyed.
    pub(super) chunk: Option<u8>,
    /// The chunk whose entries are destroyed in both tables of the pull index. The counters are then lost too.
    pub(super) entry: Option<u8>,
    /// The tables of which the file has no trace.
    pub(super) absent: &'a [Table],
}

impl<'a> Damaged<'a> {
    pub(super) fn new(file: &'a Contents, loss: Loss) -> Self {
        let oldest = file.chunks.first().map(|chunk| chunk.address);
        let newest = file.chunks.last().map(|chunk| chunk.address);
        let (chunk, entry) = match loss {
            Loss::OldestChunk | Loss::OldestChunkAndPlaces | Loss::OldestChunkAndIndex => {
                (oldest, None)
            }
            Loss::NewestEntry => (None, newest),
            Loss::NewestChunkAndEntry => (newest, newest),
            Loss::Format | Loss::LostTable => (None, None),
        };
        Damaged {
            file,
            loss,
            chunk,
            entry,
            absent: &[],
        }
    }
}

impl Salvage<Names, Contents> for Damaged<'_> {
    type Gap = RangeInclusive<u8>;

    fn has_format(&self) -> bool {
        self.loss != Loss::Format
    }

    fn loss_record(&self, record: LossRecord) -> Option<Listing> {
        self.file.loss_records[record as usize].filter(|_| self.has_format())
    }

    fn may_have(&self, table: Table) -> bool {
        !self.absent.contains(&table) && (table != Table::Lost || self.file.lost.is_some())
    }

    fn copy(&self, table: Table, to: &mut Contents) -> Result<bool, Refusal> {
        let file = self.file;
        match table {
            Table::Chunks => {
                to.chunks.clone_from(&file.chunks);
                to.chunks.retain(|chunk| Some(chunk.address) != self.chunk);
                return Ok(self.chunk.is_some());
            }
            Table::Counters if self.entry.is_some() => return Ok(true),
            Table::Counters => to.cursors = file.cursors,
            Table::Epochs => to.epochs = file.epochs.clone(),
            Table::Evictable => to.evictable.clone_from(&file.evictable),
            Table::Intervals => to.sets = file.sets.clone(),
            Table::Lost if self.loss == Loss::LostTable => {
                to.lost = Some(Vec::new());
                return Ok(file.lost.is_some());
            }
            Table::Lost => to.lost = Some(file.lost.clone().unwrap_or_default()),
            Table::Stamps => to.stamps.clone_from(&file.stamps),
            Table::Synced => {}
            Table::Tombstones => to.tombstones.clone_from(&file.tombstones),
        }
        Ok(false)
    }

    fn entries(
        &self,
        index: Index,
        visit: &mut Visit<'_, Names, Refusal>,
    ) -> Result<Vec<Self::Gap>, Refusal> {
        if let (Index::ByAddress, Loss::OldestChunkAndPlaces)
        | (Index::ByPlace, Loss::OldestChunkAndIndex) = (index, self.loss)
        {
            return Ok(vec![0..=u8::MAX]);
        }
        for (place, address) in self.file.index.iter() {
            if Some(*address) != self.entry {
                visit(*address, *place)?;
            }
        }
        Ok(Vec::from_iter(self.entry.map(|address| address..=address)))
    }

    fn contains(gap: &Self::Gap, address: &u8) -> bool {
        gap.contains(address)
    }

    fn refusal(reason: &str) -> Refusal {
        reason.to_owned()
    }
}
