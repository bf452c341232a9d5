//! The types that are opaque to the protocol (addresses, data and stamps), in real and small model versions.

#[cfg(feature = "crypto")]
mod real;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

#[cfg(feature = "crypto")]
pub use real::Real;
use serde::{Deserialize, Serialize};

use super::limits::HASH_SIZE;

/// The identifier types and validity checks over which the protocol is generic.
pub trait Space:
    Copy + Eq + Ord + Hash + Debug + Default + Serialize + Send + Sync + 'static
{
    /// Number of bins of a store.
    const BINS: u8 = super::limits::BINS;

    /// A node's overlay address, by which its neighbours identify it.
    type Peer: Copy + Ord + Hash + Debug + Serialize + Send + Sync;
    /// A chunk address.
    type Address: Copy + Ord + Hash + Debug + Serialize + Send + Sync;
    /// Data of a chunk.
    type Data: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// A stamp, which authorizes the storage of a chunk.
    type Stamp: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The state needed to verify stamps.
    type Verifier: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// A stream identifier, assigned by the transport. It is never reused while the node runs.
    type Stream: Copy + Ord + Hash + Debug + Serialize + Send + Sync;

    /// Returns a chunk's bin on the node with this overlay, below [`super::limits::BINS`] (spec 2.3).
    fn bin(overlay: &Self::Peer, address: &Self::Address) -> u8;

    /// Returns the proximity order of two overlays (spec 2.3).
    fn proximity(own: &Self::Peer, peer: &Self::Peer) -> u8;

    /// Returns a name for a further process of `overlay`. It has the overlay's proximity, and differs for each rank
    /// (spec 9.6).
    fn alias(overlay: &Self::Peer, rank: u64) -> Self::Peer;

    /// Returns whether an address is all zeros (spec 7, rule 4d).
    fn is_zero(address: &Self::Address) -> bool;

    /// Returns whether `data` is a valid content-addressed or single-owner chunk for `address` (spec 2.2).
    fn is_valid(address: &Self::Address, data: &Self::Data) -> bool;

    /// Returns whether the stamp passes verification (spec 2.4).
    fn is_stamped(verifier: &Self::Verifier, address: &Self::Address, stamp: &Self::Stamp) -> bool;

    /// Returns the batch and the serial of a well-formed stamp, by which versions are merged (spec 3.4).
    fn split_stamp(stamp: &Self::Stamp) -> Option<(&[u8], &[u8])>;

    /// Returns the bytes of a chunk's data, from which its fingerprint is computed (spec 3.4).
    fn data_bytes(data: &Self::Data) -> &[u8];

    /// Hashes the concatenated parts of a version into its fingerprint (spec 3.4).
    fn digest(parts: &[&[u8]]) -> u64;

    /// Returns whether a delivery fits into one message (spec 6). That of a valid chunk with well-formed stamps does.
    fn fits(_delivery: &Delivery<Self>) -> bool {
        true
    }
}

/// A chunk with its stamp. Neither is necessarily valid.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(
    serialize = "",
    deserialize = "S::Address: Deserialize<'de>, S::Data: Deserialize<'de>, S::Stamp: Deserialize<'de>"
))]
pub struct Chunk<S: Space> {
    /// The address under which the chunk is stored.
    pub address: S::Address,
    /// The span and payload, after the ID and signature for a single-owner chunk.
    pub data: S::Data,
    /// The chunk's stamp, which may differ between nodes (spec 3).
    pub stamp: S::Stamp,
}

/// A chunk as received in a delivery message.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(
    serialize = "",
    deserialize = "S::Address: Deserialize<'de>, S::Data: Deserialize<'de>, S::Stamp: Deserialize<'de>"
))]
pub struct Delivery<S: Space> {
    /// The chunk's address, or `None` if the bytes sent have the wrong length. Such a chunk is always unsolicited.
    pub address: Option<S::Address>,
    /// The chunk's data, as in [`Chunk::data`].
    pub data: S::Data,
    /// The chunk's stamp.
    pub stamp: S::Stamp,
    /// The stamps of the other batches that have paid for the address (spec 3.4). Upstream sends none.
    #[serde(default = "Vec::new", skip_serializing_if = "Vec::is_empty")]
    pub stamps: Vec<S::Stamp>,
}

impl<S: Space> From<Chunk<S>> for Delivery<S> {
    fn from(chunk: Chunk<S>) -> Self {
        Self {
            address: Some(chunk.address),
            data: chunk.data,
            stamp: chunk.stamp,
            stamps: Vec::new(),
        }
    }
}

/// A 32-byte address of a chunk or of a node (its overlay address).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Address(pub [u8; HASH_SIZE]);

/// The IDs of the stamp batches that a node accepts. A valid stamp has 97 bytes and starts with one of them (spec 2.4).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct Batches(pub Arc<BTreeSet<[u8; HASH_SIZE]>>);

/// A [`Space`] of small integers, for models. An address's upper four bits are its bin, and 0 is the zero address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize)]
pub struct Small<const BINS: u8 = 32>;

/// The data of a chunk in [`Small`], reduced to its validity.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, serde::Deserialize,
)]
#[serde(rename_all = "snake_case")]
pub enum SmallData {
    /// Chunk data that passes validation under every address.
    Valid,
    /// Chunk data that fails validation under every address.
    Invalid,
}

impl<const BINS: u8> Space for Small<BINS> {
    const BINS: u8 = BINS;

    type Peer = u8;
    type Address = u8;
    type Data = SmallData;
    /// Whether the stamp is valid.
    type Stamp = bool;
    type Verifier = ();
    /// A stream identifier: the node that opened the stream, and that node's number for it.
    type Stream = (u8, u32);

    /// Returns a chunk's bin: the upper four bits of its address.
    fn bin(_: &u8, address: &u8) -> u8 {
        address >> 4
    }

    /// Returns the highest order, so all nodes are neighbours.
    fn proximity(_: &u8, _: &u8) -> u8 {
        BINS - 1
    }

    /// Puts the rank into the upper four bits, so overlays with aliases must be below 16.
    fn alias(overlay: &u8, rank: u64) -> u8 {
        overlay | (rank as u8) << 4
    }

    fn is_zero(address: &u8) -> bool {
        *address == 0
    }

    fn is_valid(_: &u8, data: &SmallData) -> bool {
        *data == SmallData::Valid
    }

    fn is_stamped((): &(), _: &u8, stamp: &bool) -> bool {
        *stamp
    }

    /// Returns `None`, because these stamps name no batch. Versions then differ only in their data.
    fn split_stamp(_: &bool) -> Option<(&[u8], &[u8])> {
        None
    }

    fn data_bytes(data: &SmallData) -> &[u8] {
        match data {
            SmallData::Valid => &[1],
            SmallData::Invalid => &[0],
        }
    }

    /// Returns the sum of the bytes, which is 2 for a valid chunk and 1 for an invalid one.
    fn digest(parts: &[&[u8]]) -> u64 {
        parts.concat().into_iter().map(u64::from).sum()
    }
}

impl Debug for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

impl Serialize for Address {
    fn serialize<T: serde::Serializer>(&self, serializer: T) -> Result<T::Ok, T::Error> {
        serializer.serialize_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}
