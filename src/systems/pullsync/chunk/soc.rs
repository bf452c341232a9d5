//! Single-owner chunks: signed chunks whose address derives from an ID and the signer (spec 2.2).

use k256::ecdsa::{RecoveryId, Signature, VerifyingKey};

use super::keccak::keccak;
use super::{Address, SizeError, bmt};
use crate::limits::{HASH_SIZE, SIGNATURE_SIZE};

/// The length of an owner's identifier in bytes.
pub const OWNER_SIZE: usize = 20;

/// A parsed single-owner chunk (spec 2.2).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Soc {
    /// The identifier that the owner chose.
    pub id: [u8; HASH_SIZE],
    /// The signer: the last 20 bytes of the public key's hash.
    pub owner: [u8; OWNER_SIZE],
    /// The address of the wrapped content-addressed chunk.
    pub wrapped: Address,
    /// The only address under which the chunk is valid.
    pub address: Address,
}

/// Why data is not a single-owner chunk. Variants are in the order of the checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SocError {
    /// The data is too short for ID, signature and span.
    #[error("{0} bytes, expected at least 105")]
    WrongChunkSize(usize),
    /// The wrapped chunk after the signature is too large.
    #[error("{0} bytes of wrapped chunk, expected at most 4104")]
    TooLarge(usize),
    /// No public key can be recovered from the signature in bytes 32 to 97.
    #[error("the signature does not recover a key")]
    InvalidSignature,
}

impl Soc {
    /// Parses a single-owner chunk and recovers its owner. Costs one key recovery and one [`bmt::address`].
    pub fn parse(data: &[u8]) -> Result<Self, SocError> {
        let too_short = SocError::WrongChunkSize(data.len());
        let (id, rest) = data.split_first_chunk().ok_or(too_short)?;
        let (signature, wrapped) = rest.split_first_chunk().ok_or(too_short)?;
        let wrapped = bmt::address(wrapped).map_err(|error| match error {
            SizeError::TooShort { .. } => too_short,
            SizeError::TooLarge { length, .. } => SocError::TooLarge(length),
        })?;
        let signed = keccak(&[id, &wrapped.0]);
        let owner = signer(&signed, signature).ok_or(SocError::InvalidSignature)?;
        Ok(Self {
            id: *id,
            owner,
            wrapped,
            address: soc_address(id, &owner),
        })
    }
}

/// Returns a single-owner chunk's address, `keccak256(id | owner)` (spec 2.2, step 5).
pub fn soc_address(id: &[u8; HASH_SIZE], owner: &[u8; OWNER_SIZE]) -> Address {
    Address(keccak(&[id, owner]))
}

/// Recovers the owner from a signature, or returns `None` if it is invalid (spec 2.2, steps 2 to 4).
fn signer(signed: &[u8; HASH_SIZE], signature: &[u8; SIGNATURE_SIZE]) -> Option<[u8; OWNER_SIZE]> {
    let [scalars @ .., v] = signature;
    if !(27..=34).contains(v) {
        return None;
    }
    let id = RecoveryId::from_byte((v - 27) % 4)?;
    // Parsing rejects scalars that are 0 or beyond the curve order. Parsing and recovery accept a high s; only
    // signature verification, which is not used, rejects it.
    let signature = Signature::from_slice(scalars).ok()?;
    let message = keccak(&[b"\x19Ethereum Signed Message:\n32", signed]);
    let key = VerifyingKey::recover_from_prehash(&message, &signature, id).ok()?;
    let point = key.to_sec1_point(false);
    // Skip the tag byte of the point encoding.
    let (_, coordinates) = point.as_bytes().split_first()?;
    keccak(&[coordinates]).last_chunk().copied()
}
