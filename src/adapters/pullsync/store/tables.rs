//! The core's tables in a transaction of redb.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::limits::STAMP_SIZE;
use concord_pullsync::process::{Listing, LossRecord, Losses, Place, Tables};
use concord_pullsync::store::{Tombstone, Version, interval_key};
use concord_pullsync::{Address, Batches, Chunk, IntervalSet, Real};
use redb::{
    Key, ReadTransaction, ReadableTable, ReadableTableMetadata as _, Table, TableDefinition,
    TableHandle as _, Value, WriteTransaction,
};

use super::{
    AGAIN, BATCHES, Bins, CHUNKS, CLOSED_EPOCH, COUNTERS, EPOCHS, EVICTABLE, Hash, INDEX,
    INTERVALS, LOST, MET, NEW, PLACES, STAMPS, SYNCED, TOMBSTONES, flaw, owner,
};
use crate::database::schema::{Flaw, META};

/// The value of a loss record for [`Listing::Complete`].
const LISTED: &[u8] = b"listed";

/// The value of a loss record for [`Listing::Partial`].
const UNLISTED: &[u8] = b"unlisted";

/// Returns the key of a loss record in [`META`].
pub(super) const fn key_of(record: LossRecord) -> &'static str {
    match record {
        LossRecord::Repairing => "repair",
        LossRecord::Unrestored => "unrestored",
    }
}

pub(super) fn decode_listing(value: &[u8]) -> Listing {
    match value {
        LISTED => Listing::Complete,
        _ => Listing::Partial,
    }
}

pub(super) fn read_epochs(
    table: &impl ReadableTable<u64, (u64, Bins)>,
) -> Result<Vec<Epoch>, Flaw> {
    let mut epochs = Vec::new();
    for entry in table.iter()? {
        let (id, cursors) = entry?.1.value();
        let cursors = cursors.to_vec();
        epochs.push(Epoch { id, cursors });
    }
    Ok(epochs)
}

/// Returns the further stamps of an address.
pub(super) fn read_stamps(
    stamps: &impl ReadableTable<&'static Hash, (&'static [u8], &'static [u8])>,
    address: &Address,
) -> Result<Vec<Bytes>, Flaw> {
    let Some(record) = stamps.get(&address.0)? else {
        return Ok(Vec::new());
    };
    let (_, further) = record.value();
    Ok(split_stamps(further))
}

pub(super) fn split_stamps(stamps: &[u8]) -> Vec<Bytes> {
    Vec::from_iter(stamps.chunks(STAMP_SIZE).map(Bytes::copy_from_slice))
}

/// A table that is opened at its first use, and then stays open.
struct Lazy<'t, K: Key + 'static, V: Value + 'static> {
    to: &'t WriteTransaction,
    definition: TableDefinition<'static, K, V>,
    table: Option<Table<'t, K, V>>,
}

impl<'t, K: Key + 'static, V: Value + 'static> Lazy<'t, K, V> {
    const fn new(to: &'t WriteTransaction, definition: TableDefinition<'static, K, V>) -> Self {
        Self {
            to,
            definition,
            table: None,
        }
    }

    fn open(&mut self) -> Result<&mut Table<'t, K, V>, Flaw> {
        Ok(match &mut self.table {
            Some(table) => table,
            closed => closed.insert(self.to.open_table(self.definition)?),
        })
    }
}

/// A write transaction. The tables that a put needs for each chunk stay open.
pub(super) struct Writing<'t> {
    pub(super) to: &'t WriteTransaction,
    chunks: Lazy<'t, &'static Hash, (&'static [u8], &'static [u8])>,
    stamps: Lazy<'t, &'static Hash, (&'static [u8], &'static [u8])>,
    evictable: Lazy<'t, &'static Hash, bool>,
    tombstones: Lazy<'t, &'static Hash, (u64, &'static [u8])>,
    index: Lazy<'t, Place, &'static Hash>,
    places: Lazy<'t, &'static Hash, Place>,
    counters: Lazy<'t, u8, u64>,
}

impl<'t> Writing<'t> {
    pub(super) const fn new(to: &'t WriteTransaction) -> Self {
        Self {
            to,
            chunks: Lazy::new(to, CHUNKS),
            stamps: Lazy::new(to, STAMPS),
            evictable: Lazy::new(to, EVICTABLE),
            tombstones: Lazy::new(to, TOMBSTONES),
            index: Lazy::new(to, INDEX),
            places: Lazy::new(to, PLACES),
            counters: Lazy::new(to, COUNTERS),
        }
    }

    /// Returns whether any chunk has further stamps.
    pub(super) fn has_stamps(&mut self) -> Result<bool, Flaw> {
        Ok(!self.stamps.open()?.is_empty()?)
    }
}

/// A read transaction.
pub(super) struct Reading<'t>(pub(super) &'t ReadTransaction);

impl Losses<Real> for Reading<'_> {
    type Error = Flaw;

    fn loss_record(&self, record: LossRecord) -> Result<Option<Listing>, Flaw> {
        let value = self.0.open_table(META)?.get_owned(key_of(record))?;
        Ok(value.map(|value| decode_listing(value.value())))
    }

    fn lists_lost(&self, address: &Address) -> Result<bool, Flaw> {
        Ok(self.0.open_table(LOST)?.get(&address.0)?.is_some())
    }
}

impl Losses<Real> for Writing<'_> {
    type Error = Flaw;

    fn loss_record(&self, record: LossRecord) -> Result<Option<Listing>, Flaw> {
        let meta = self.to.open_table(META)?;
        let value = meta.get(key_of(record))?;
        Ok(value.map(|value| decode_listing(value.value())))
    }

    fn lists_lost(&self, address: &Address) -> Result<bool, Flaw> {
        Ok(self.to.open_table(LOST)?.get(&address.0)?.is_some())
    }
}

impl Tables<Real> for Writing<'_> {
    fn has_chunk(&mut self, address: &Address) -> Result<bool, Flaw> {
        Ok(self.chunks.open()?.get(&address.0)?.is_some())
    }

    fn version(&mut self, address: &Address) -> Result<Option<Version<Real>>, Flaw> {
        let stamps = read_stamps(self.stamps.open()?, address)?;
        let body = self.chunks.open()?.get(&address.0)?;
        Ok(body.map(|body| {
            let (data, stamp) = body.value();
            let chunk = Chunk {
                address: *address,
                data: Bytes::copy_from_slice(data),
                stamp: Bytes::copy_from_slice(stamp),
            };
            Version { chunk, stamps }
        }))
    }

    fn next_chunk(&mut self, after: Option<Address>) -> Result<Option<Address>, Flaw> {
        next_key(self.chunks.open()?, after)
    }

    fn insert_version(&mut self, Version { chunk, stamps }: &Version<Real>) -> Result<(), Flaw> {
        let body = (chunk.data.as_ref(), chunk.stamp.as_ref());
        self.chunks.open()?.insert(&chunk.address.0, body)?;
        let table = self.stamps.open()?;
        if stamps.is_empty() {
            table.remove(&chunk.address.0)?;
        } else {
            table.insert(&chunk.address.0, (body.1, &stamps.concat()[..]))?;
        }
        Ok(())
    }

    fn remove_chunk(&mut self, address: &Address) -> Result<bool, Flaw> {
        self.stamps.open()?.remove(&address.0)?;
        Ok(self.chunks.open()?.remove(&address.0)?.is_some())
    }

    fn set_evictable(&mut self, address: &Address, is_set: bool) -> Result<bool, Flaw> {
        let table = self.evictable.open()?;
        let former = match is_set {
            true => table.insert(&address.0, true)?,
            false => table.remove(&address.0)?,
        };
        Ok(former.is_some())
    }

    fn has_tombstone(&mut self, address: &Address) -> Result<bool, Flaw> {
        Ok(self.tombstones.open()?.get(&address.0)?.is_some())
    }

    fn set_tombstone(
        &mut self,
        address: &Address,
        tombstone: Option<Tombstone<Real>>,
    ) -> Result<(), Flaw> {
        let table = self.tombstones.open()?;
        match tombstone {
            Some(it) => table.insert(&address.0, (it.fingerprint, &it.stamps.concat()[..]))?,
            None => table.remove(&address.0)?,
        };
        Ok(())
    }

    fn place(&mut self, address: &Address) -> Result<Option<Place>, Flaw> {
        let place = self.places.open()?.get(&address.0)?;
        Ok(place.map(|place| place.value()))
    }

    fn has_entry(&mut self, place: Place) -> Result<bool, Flaw> {
        Ok(self.index.open()?.get(place)?.is_some())
    }

    fn insert_entry(&mut self, place: Place, address: &Address) -> Result<(), Flaw> {
        self.index.open()?.insert(place, &address.0)?;
        self.places.open()?.insert(&address.0, place)?;
        Ok(())
    }

    fn remove_entry(&mut self, place: Place, address: &Address) -> Result<(), Flaw> {
        self.index.open()?.remove(place)?;
        self.places.open()?.remove(&address.0)?;
        Ok(())
    }

    fn counter(&mut self, bin: u8) -> Result<u64, Flaw> {
        let counter = self.counters.open()?.get(bin)?;
        Ok(counter.map_or(0, |counter| counter.value()))
    }

    fn set_counter(&mut self, bin: u8, id: u64) -> Result<(), Flaw> {
        self.counters.open()?.insert(bin, id)?;
        Ok(())
    }

    fn count_synced(&mut self, new: u64, again: u64) -> Result<(), Flaw> {
        let mut table = self.to.open_table(SYNCED)?;
        for (name, more) in [(NEW, new), (AGAIN, again)] {
            if more > 0 {
                let before = table.get(name)?.map_or(0, |count| count.value());
                table.insert(name, before + more)?;
            }
        }
        Ok(())
    }

    fn set_keys(&mut self) -> Result<Vec<(Address, u8)>, Flaw> {
        let mut keys = Vec::new();
        for entry in self.to.open_table(INTERVALS)?.iter()? {
            let (key, _) = entry?;
            keys.push(owner(key.value()).ok_or_else(|| flaw(key.value()))?);
        }
        Ok(keys)
    }

    fn insert_set(&mut self, peer: &Address, bin: u8, set: &IntervalSet) -> Result<(), Flaw> {
        let key = interval_key(peer, bin.into());
        let mut table = self.to.open_table(INTERVALS)?;
        table.insert(key.as_str(), set.encode().as_bytes())?;
        Ok(())
    }

    fn remove_set(&mut self, peer: &Address, bin: u8) -> Result<bool, Flaw> {
        let key = interval_key(peer, bin.into());
        let mut table = self.to.open_table(INTERVALS)?;
        Ok(table.remove(key.as_str())?.is_some())
    }

    fn epochs(&mut self) -> Result<Vec<Epoch>, Flaw> {
        read_epochs(&self.to.open_table(EPOCHS)?)
    }

    /// Numbers the epochs so that the last one follows the previous last one.
    fn set_epochs(&mut self, epochs: Vec<Epoch>) -> Result<(), Flaw> {
        let table = self.to.open_table(EPOCHS)?;
        let last = table.last()?.map_or(0, |(number, _)| number.value());
        drop(table);
        // The table is small, and redb would compile its code for removals only for this place.
        self.to.delete_table(EPOCHS)?;
        let mut table = self.to.open_table(EPOCHS)?;
        let first = (last + 2).saturating_sub(epochs.len() as u64);
        for (number, epoch) in (first..).zip(epochs) {
            let cursors =
                Bins::try_from(epoch.cursors).expect("an epoch has a cursor for each bin");
            table.insert(number, (epoch.id, cursors))?;
        }
        Ok(())
    }

    fn closed_epoch(&mut self) -> Result<Option<u64>, Flaw> {
        let meta = self.to.open_table(META)?;
        let id = meta.get(CLOSED_EPOCH)?;
        Ok(id.and_then(|id| id.value().try_into().ok().map(u64::from_be_bytes)))
    }

    fn set_closed_epoch(&mut self, id: u64) -> Result<(), Flaw> {
        let mut meta = self.to.open_table(META)?;
        meta.insert(CLOSED_EPOCH, &id.to_be_bytes()[..])?;
        Ok(())
    }

    fn set_peer_epoch(&mut self, peer: &Address, id: Option<u64>) -> Result<(), Flaw> {
        let mut table = self.to.open_table(MET)?;
        match id {
            Some(id) => table.insert(&peer.0, id)?,
            None => table.remove(&peer.0)?,
        };
        Ok(())
    }

    fn batches(&mut self) -> Result<Option<Batches>, Flaw> {
        // Opening the table would create it.
        let mut tables = self.to.list_tables()?;
        if !tables.any(|table| table.name() == BATCHES.name()) {
            return Ok(None);
        }
        let mut batches = BTreeSet::new();
        for entry in self.to.open_table(BATCHES)?.iter()? {
            batches.insert(*entry?.0.value());
        }
        Ok(Some(Batches(Arc::new(batches))))
    }

    fn set_batches(&mut self, batches: &Batches) -> Result<(), Flaw> {
        self.to.delete_table(BATCHES)?;
        let mut table = self.to.open_table(BATCHES)?;
        for batch in batches.0.iter() {
            table.insert(batch, ())?;
        }
        Ok(())
    }

    fn set_loss_record(
        &mut self,
        record: LossRecord,
        listing: Option<Listing>,
    ) -> Result<(), Flaw> {
        let mut meta = self.to.open_table(META)?;
        match listing {
            Some(Listing::Complete) => meta.insert(key_of(record), LISTED)?,
            Some(Listing::Partial) => meta.insert(key_of(record), UNLISTED)?,
            None => meta.remove(key_of(record))?,
        };
        Ok(())
    }

    fn next_lost(&mut self, after: Option<Address>) -> Result<Option<Address>, Flaw> {
        next_key(&self.to.open_table(LOST)?, after)
    }

    fn insert_lost(&mut self, address: &Address) -> Result<(), Flaw> {
        self.to.open_table(LOST)?.insert(&address.0, ())?;
        Ok(())
    }

    fn remove_lost(&mut self, address: &Address) -> Result<bool, Flaw> {
        Ok(self.to.open_table(LOST)?.remove(&address.0)?.is_some())
    }

    fn delete_lost_table(&mut self) -> Result<(), Flaw> {
        self.to.delete_table(LOST)?;
        Ok(())
    }
}

/// Returns the lowest key of a table above `after`.
fn next_key<V: Value + 'static>(
    table: &Table<'_, &'static Hash, V>,
    after: Option<Address>,
) -> Result<Option<Address>, Flaw> {
    let start = match &after {
        Some(after) => Bound::Excluded(&after.0),
        None => Bound::Unbounded,
    };
    let mut entries = table.range((start, Bound::Unbounded))?;
    let next = entries.next().transpose()?;
    Ok(next.map(|(key, _)| Address(*key.value())))
}
