//! The byte encoding of counter values (CTR-6).

use smallvec::SmallVec;

/// The bytes of a value. An eight-byte total is stored inline.
pub type Bytes = SmallVec<u8, 16>;

/// Encodes a total as eight big-endian bytes.
pub fn encode(value: u64) -> Bytes {
    Bytes::from(&value.to_be_bytes())
}

/// Decodes the first eight bytes as big-endian. Shorter input decodes to 0, and extra bytes are ignored.
pub fn decode(bytes: &[u8]) -> u64 {
    bytes.first_chunk().copied().map_or(0, u64::from_be_bytes)
}
