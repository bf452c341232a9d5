//! The space of real nodes, which validates chunks by their hashes and signatures.

use bytes::Bytes;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::{Address, Batches, Delivery, Space};
use crate::limits::{HASH_SIZE, MAX_MESSAGE, STAMP_SIZE};
use crate::message::Message;
use crate::{chunk, wire};

/// The production [`Space`], with addresses, data and stamps as in the specification.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize)]
pub struct Real;

impl Space for Real {
    type Peer = Address;
    type Address = Address;
    type Data = Bytes;
    type Stamp = Bytes;
    type Verifier = Batches;
    type Stream = u64;

    fn bin(overlay: &Address, address: &Address) -> u8 {
        chunk::proximity(overlay, address)
    }

    fn proximity(own: &Address, peer: &Address) -> u8 {
        chunk::proximity(own, peer)
    }

    fn alias(overlay: &Address, rank: u64) -> Address {
        let hash = Sha256::new().chain_update(overlay.0);
        let mut alias: [u8; HASH_SIZE] = hash.chain_update(rank.to_be_bytes()).finalize().into();
        // The first 32 bits determine the proximity order.
        alias[..4].copy_from_slice(&overlay.0[..4]);
        Address(alias)
    }

    fn is_zero(address: &Address) -> bool {
        *address == Address::default()
    }

    fn is_valid(address: &Address, data: &Bytes) -> bool {
        chunk::kind(&address.0, data) != chunk::Kind::Invalid
    }

    fn is_stamped(batches: &Batches, _: &Address, stamp: &Bytes) -> bool {
        stamp.len() == STAMP_SIZE && batches.0.contains(&stamp[..HASH_SIZE])
    }

    fn split_stamp(stamp: &Bytes) -> Option<(&[u8], &[u8])> {
        (stamp.len() == STAMP_SIZE).then(|| stamp.split_at(HASH_SIZE))
    }

    fn data_bytes(data: &Bytes) -> &[u8] {
        data
    }

    fn digest(parts: &[&[u8]]) -> u64 {
        let hash = chunk::keccak(parts);
        u64::from_le_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    fn fits(delivery: &Delivery<Self>) -> bool {
        wire::Message::untyped(Message::Delivery(delivery.clone())).encoded_len() <= MAX_MESSAGE
    }
}
