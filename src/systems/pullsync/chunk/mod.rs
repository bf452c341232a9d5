//! Chunks, their addresses and proximity (spec 2).

mod bmt;
mod keccak;
mod soc;

pub use bmt::address;
use bytes::{BufMut as _, Bytes, BytesMut};
pub(crate) use keccak::keccak;
use serde::Serialize;
pub use soc::{OWNER_SIZE, Soc, SocError, soc_address};

use super::limits::{BINS, CHUNK_SIZE, HASH_SIZE, SPAN_SIZE};
use super::space::Address;

/// The result of validating a chunk's data against its address (spec 2).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A content-addressed chunk (spec 2.1).
    Cac,
    /// A single-owner chunk (spec 2.2).
    Soc,
    /// The data does not match the address.
    Invalid,
}

/// The error for chunk data of an invalid length.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SizeError {
    /// The chunk data is shorter than the minimum.
    #[error("{length} bytes, expected at least {least}")]
    TooShort {
        /// The data's length in bytes.
        length: usize,
        /// The minimum length.
        least: usize,
    },
    /// The chunk data is longer than the maximum.
    #[error("{length} bytes, expected at most {most}")]
    TooLarge {
        /// The data's length in bytes.
        length: usize,
        /// The maximum length.
        most: usize,
    },
}

/// Returns the address and data of a content-addressed chunk with 1 to 4096 bytes of payload. Its span is the payload's
/// length (spec 2.1).
pub fn new(payload: &[u8]) -> Result<(Address, Bytes), SizeError> {
    let length = payload.len();
    if length == 0 {
        return Err(SizeError::TooShort { length, least: 1 });
    }
    if length > CHUNK_SIZE {
        return Err(SizeError::TooLarge {
            length,
            most: CHUNK_SIZE,
        });
    }
    let mut data = BytesMut::with_capacity(SPAN_SIZE + length);
    data.put_u64_le(length as u64);
    data.put_slice(payload);
    Ok((address(&data)?, data.freeze()))
}

/// Validates `data` against an address of any length (spec 2). Costs one Merkle tree for a content-addressed chunk, and
/// otherwise at most two trees and one key recovery.
pub fn kind(address: &[u8], data: &[u8]) -> Kind {
    if address.len() != HASH_SIZE {
        Kind::Invalid
    } else if bmt::address(data).is_ok_and(|own| own.0 == *address) {
        Kind::Cac
    } else if Soc::parse(data).is_ok_and(|soc| soc.address.0 == *address) {
        Kind::Soc
    } else {
        Kind::Invalid
    }
}

/// Returns the proximity order of two addresses: the number of equal leading bits, at most 31 (spec 2.3).
pub fn proximity(one: &Address, other: &Address) -> u8 {
    let [one, other] = [one, other].map(|address| {
        let [first, second, third, fourth, ..] = address.0;
        u32::from_be_bytes([first, second, third, fourth])
    });
    (one ^ other).leading_zeros().min(u32::from(BINS) - 1) as u8
}
