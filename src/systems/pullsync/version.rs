//! The versions of an address, and how they merge (spec 3.4).
//!
//! The owner of a single-owner chunk can sign several payloads for one address, and several batches can pay for it. A
//! merge keeps the greater payload and the stamps of both sides, so its result does not depend on the order of arrival.

use concord_base::map::SortedMap;
use serde::Serialize;

use super::error::StoreError;
use super::limits::{HASH_SIZE, SIGNATURE_SIZE};
use super::space::{Chunk, Delivery, Space};
use super::store::{Mode, Storage};

/// The maximum number of stamps of an address, which keeps its delivery within one message.
const MAX_STAMPS: usize = 1_000;

/// Everything that a node holds for an address.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Version<S: Space> {
    /// The payload, with the stamp that clients and upstream's nodes see.
    pub chunk: Chunk<S>,
    /// The stamps of the other batches that have paid for the address.
    pub stamps: Vec<S::Stamp>,
}

impl<S: Space> From<Chunk<S>> for Version<S> {
    fn from(chunk: Chunk<S>) -> Self {
        let stamps = Vec::new();
        Self { chunk, stamps }
    }
}

impl<S: Space> Version<S> {
    pub(crate) fn read(
        storage: &impl Storage<S>,
        address: &S::Address,
    ) -> Result<Option<Self>, StoreError> {
        let Some(chunk) = storage.chunk(address)? else {
            return Ok(None);
        };
        let stamps = storage.other_stamps(address)?;
        Ok(Some(Self { chunk, stamps }))
    }

    /// Returns the version as one chunk for each stamp, which is its form in a put.
    pub(crate) fn into_chunks(self) -> impl Iterator<Item = Chunk<S>> {
        let with_stamp = |stamp| Chunk {
            stamp,
            ..self.chunk.clone()
        };
        let others = Vec::from_iter(self.stamps.into_iter().map(with_stamp));
        [self.chunk].into_iter().chain(others)
    }

    /// Returns the versions in a put, each with its number of chunks. Only a pulled version can have several.
    pub(crate) fn group(mode: Mode, chunks: &[Chunk<S>]) -> impl Iterator<Item = (Self, usize)> {
        let groups = chunks.chunk_by(move |one, next| {
            mode == Mode::Sync && one.address == next.address && one.data == next.data
        });
        groups.map(|group| {
            let stamps = group.iter().map(|chunk| &chunk.stamp);
            let version = Self::new(group[0].clone(), &newest_of_each_batch::<S>(stamps));
            (version, group.len())
        })
    }

    /// Returns the version with these stamps, which shows the one of the chunk's batch if there is one.
    fn new(mut chunk: Chunk<S>, stamps: &[&S::Stamp]) -> Self {
        let mut stamps = Vec::from_iter(stamps.iter().copied().cloned());
        if !stamps.is_empty() {
            let is_shown = |stamp: &_| batch::<S>(stamp) == batch::<S>(&chunk.stamp);
            chunk.stamp = stamps.remove(stamps.iter().position(is_shown).unwrap_or(0));
        }
        Self { chunk, stamps }
    }

    /// Shows a stamp that the verifier accepts, and returns whether there is one.
    pub(crate) fn show_accepted(&mut self, verifier: &S::Verifier) -> bool {
        let is_accepted = |stamp: &_| S::is_stamped(verifier, &self.chunk.address, stamp);
        if is_accepted(&self.chunk.stamp) {
            return true;
        }
        let Some(index) = self.stamps.iter().position(is_accepted) else {
            return false;
        };
        std::mem::swap(&mut self.chunk.stamp, &mut self.stamps[index]);
        true
    }

    fn all_stamps(&self) -> impl Iterator<Item = &S::Stamp> {
        [&self.chunk.stamp].into_iter().chain(&self.stamps)
    }

    fn serial(&self) -> Option<&[u8]> {
        self.all_stamps().filter_map(serial::<S>).max()
    }

    /// Returns the key of the total order of payloads. Invalid data, which only a program can store, always loses.
    fn rank(&self) -> (bool, Option<&[u8]>, &S::Data) {
        let Chunk { address, data, .. } = &self.chunk;
        (S::is_valid(address, data), self.serial(), data)
    }

    fn supersedes(&self, other: &Self) -> bool {
        // Equal payloads are the usual case, and need no validation.
        self.chunk.data != other.chunk.data && self.rank() > other.rank()
    }

    /// Returns the version that replaces this indexed one under a new ID when `new` is put, if there is one.
    pub(crate) fn merged(&self, mode: Mode, new: &Self) -> Option<Self> {
        let winner = if self.supersedes(new) { self } else { new };
        // Upstream's nodes see one stamp, and a client gives them another by uploading it.
        let shown = if mode == Mode::Upload { new } else { self };
        let chunk = Chunk {
            stamp: shown.chunk.stamp.clone(),
            ..winner.chunk.clone()
        };
        let stamps = self.all_stamps().chain(new.all_stamps());
        let merged = Self::new(chunk, &newest_of_each_batch::<S>(stamps));
        let is_offered_again = match mode {
            Mode::Upload => merged != *self,
            // A peer with a lesser version may have sealed this one's ID, and then have deleted or rejected the chunk.
            Mode::Sync => self.chunk.data != new.chunk.data || self.payments() != new.payments(),
            Mode::Cache => false,
        };
        is_offered_again.then_some(merged)
    }

    fn payments(&self) -> Vec<&S::Stamp> {
        newest_of_each_batch::<S>(self.all_stamps())
    }

    /// Returns a hash that tells the valid versions of one address apart.
    pub(crate) fn fingerprint(&self) -> u64 {
        // The address or the signature determines the payload up to trailing zeros, so its bytes need no hashing.
        let data = S::data_bytes(&self.chunk.data);
        let length = (data.len() as u64).to_le_bytes();
        let mut parts = vec![
            &length[..],
            &data[..data.len().min(HASH_SIZE + SIGNATURE_SIZE)],
        ];
        let stamps = self.payments().into_iter().filter_map(S::split_stamp);
        parts.extend(stamps.flat_map(|(batch, serial)| [batch, serial]));
        S::digest(&parts)
    }
}

/// The record of a version that a client has deleted. It keeps peers from bringing that version back (spec 3.6).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Tombstone<S: Space> {
    /// The version's fingerprint, which identifies its payload without keeping any of it.
    pub fingerprint: u64,
    /// The version's well-formed stamps, ordered by batch.
    pub stamps: Vec<S::Stamp>,
}

impl<S: Space> Tombstone<S> {
    pub(crate) fn of(version: &Version<S>) -> Self {
        Self {
            fingerprint: version.fingerprint(),
            stamps: version.payments().into_iter().cloned().collect(),
        }
    }

    /// Returns whether a version is the deleted one or an older one. Any other has an upload that was not deleted.
    pub fn covers(&self, version: &Version<S>) -> bool {
        let stamps = Vec::from_iter(&self.stamps);
        if newest_of_each_batch::<S>(self.stamps.iter().chain(version.all_stamps())) != stamps {
            return false;
        }
        let restamped = Version::new(version.chunk.clone(), &stamps);
        // Another payload with the same serial may be the greater one, so only a lower serial proves that it is older.
        restamped.fingerprint() == self.fingerprint || version.serial() < restamped.serial()
    }
}

/// Returns pulled chunks without the versions that a client has deleted.
///
/// Call it right before the put, because a deletion can come between a chunk's offer and its delivery.
pub(crate) fn without_deleted<S: Space>(
    storage: &impl Storage<S>,
    chunks: &[Chunk<S>],
) -> Result<Vec<Chunk<S>>, StoreError> {
    let mut kept = Vec::new();
    let mut rest = chunks.iter();
    for (version, count) in Version::group(Mode::Sync, chunks) {
        let tombstone = storage.tombstone(&version.chunk.address)?;
        let is_deleted = tombstone.is_some_and(|tombstone| tombstone.covers(&version));
        kept.extend(rest.by_ref().take(count).filter(|_| !is_deleted).cloned());
    }
    Ok(kept)
}

fn batch<S: Space>(stamp: &S::Stamp) -> Option<&[u8]> {
    S::split_stamp(stamp).map(|(batch, _)| batch)
}

fn serial<S: Space>(stamp: &S::Stamp) -> Option<&[u8]> {
    S::split_stamp(stamp).map(|(_, serial)| serial)
}

/// Returns the well-formed stamp with the highest serial of each batch, ordered by batch.
fn newest_of_each_batch<'a, S: Space>(
    stamps: impl Iterator<Item = &'a S::Stamp>,
) -> Vec<&'a S::Stamp> {
    let mut kept: Vec<&S::Stamp> = Vec::new();
    for stamp in stamps.filter(|stamp| S::split_stamp(stamp).is_some()) {
        match kept.binary_search_by_key(&batch::<S>(stamp), |other| batch::<S>(other)) {
            Ok(index) if serial::<S>(kept[index]) < serial::<S>(stamp) => kept[index] = stamp,
            Ok(_) => {}
            Err(index) => kept.insert(index, stamp),
        }
    }
    // The highest serial must stay, because it ranks the payload.
    while kept.len() > MAX_STAMPS {
        let oldest = (0..kept.len()).min_by_key(|index| serial::<S>(kept[*index]));
        kept.remove(oldest.expect("there are stamps"));
    }
    kept
}

/// Fails if a put would acknowledge an upload whose payload loses against the one that the address has by then.
pub(crate) fn refuse_superseded<S: Space>(
    storage: &impl Storage<S>,
    mode: Mode,
    chunks: &[Chunk<S>],
) -> Result<(), StoreError> {
    if mode != Mode::Upload {
        return Ok(());
    }
    let mut earlier = SortedMap::<S::Address, Version<S>>::new();
    for chunk in chunks {
        let new = Version::from(chunk.clone());
        let held = match earlier.remove(&chunk.address) {
            None if storage.has(&chunk.address)? => Version::read(storage, &chunk.address)?,
            held => held,
        };
        let next = match held {
            None => new,
            Some(held) if held.supersedes(&new) && unpadded(&held.chunk) != unpadded(chunk) => {
                let (_, serial, _) = held.rank();
                return Err(StoreError::superseded(
                    &chunk.address,
                    serial.unwrap_or_default(),
                ));
            }
            Some(held) => held.merged(mode, &new).unwrap_or(held),
        };
        earlier.insert(chunk.address, next);
    }
    Ok(())
}

/// Returns a chunk's data without its trailing zeros, which do not change the payload (spec 2.1).
fn unpadded<S: Space>(chunk: &Chunk<S>) -> &[u8] {
    let data = S::data_bytes(&chunk.data);
    let last = data.iter().rposition(|byte| *byte != 0);
    &data[..last.map_or(0, |index| index + 1)]
}

/// Returns the fingerprints of an offer. A chunk that cannot be found gets 0, so the puller asks for it.
pub fn fingerprints<S: Space>(
    storage: &impl Storage<S>,
    hashes: &[S::Address],
) -> Result<Vec<u64>, StoreError> {
    let mut fingerprints = Vec::new();
    for address in hashes {
        let version = Version::read(storage, address)?;
        fingerprints.push(version.map_or(0, |version| version.fingerprint()));
    }
    Ok(fingerprints)
}

/// Returns the delivery of a stored chunk, with all its stamps.
pub fn delivery_of<S: Space>(
    storage: &impl Storage<S>,
    chunk: Chunk<S>,
) -> Result<Delivery<S>, StoreError> {
    Ok(Delivery {
        stamps: storage.other_stamps(&chunk.address)?,
        ..chunk.into()
    })
}

/// Returns the test whether a storage has the offered version of an address, or has deleted it. Without fingerprints,
/// any indexed version counts.
pub fn has_offered<'a, S: Space>(
    storage: &'a impl Storage<S>,
    hashes: &[S::Address],
    fingerprints: &[u64],
) -> impl Fn(&S::Address) -> Result<bool, StoreError> + 'a {
    let mut offered = SortedMap::new();
    if fingerprints.len() == hashes.len() {
        for (address, fingerprint) in hashes.iter().zip(fingerprints) {
            offered.insert(*address, *fingerprint);
        }
    }
    move |address| match (storage.has(address)?, offered.get(address)) {
        (true, Some(fingerprint)) => {
            let held = Version::read(storage, address)?;
            Ok(held.is_some_and(|held| held.fingerprint() == *fingerprint))
        }
        (false, Some(fingerprint)) => {
            let tombstone = storage.tombstone(address)?;
            Ok(tombstone.is_some_and(|tombstone| tombstone.fingerprint == *fingerprint))
        }
        (is_indexed, None) => Ok(is_indexed),
    }
}
