//! The bit vector with which a puller selects offered chunks (spec 5).

use bytes::Bytes;
use serde::Serialize;

/// A nonempty bit vector. Bit `i` is `1 << (i % 8)` of byte `i / 8` (spec 5). Surplus bytes and bits are preserved but
/// ignored.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct BitVector {
    /// The backing bytes, which hold at least `length` bits.
    bytes: Vec<u8>,
    /// The number of bits, at least 1.
    length: usize,
}

/// The error for a bit vector length that is 0 or exceeds the given bytes (spec 5).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
#[error("the length is {length} bits, expected 1 to {most}")]
pub struct InvalidLength {
    /// The requested length in bits.
    pub length: usize,
    /// The number of bits in the given bytes, or `usize::MAX` for a new vector.
    pub most: usize,
}

/// The error for a bit index at or beyond the vector's length (D8). The vector is unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
#[error("bit {index} of {length}")]
pub struct IndexOutOfRange {
    /// The requested bit index.
    pub index: usize,
    /// The vector's length in bits.
    pub length: usize,
}

impl BitVector {
    /// Creates a vector of `length` unset bits in `length / 8 + 1` bytes. The extra byte for multiples of 8 is part of
    /// the wire format.
    pub fn new(length: usize) -> Result<Self, InvalidLength> {
        Self::checked(length, usize::MAX)?;
        let bytes = vec![0; length / 8 + 1];
        Ok(Self { bytes, length })
    }

    /// Creates a vector from the first `length` bits of `bytes`. Surplus bytes are preserved.
    pub fn from_bytes(bytes: &[u8], length: usize) -> Result<Self, InvalidLength> {
        Self::checked(length, bytes.len().saturating_mul(8))?;
        let bytes = bytes.to_vec();
        Ok(Self { bytes, length })
    }

    /// Returns whether a bit is set.
    pub fn get(&self, index: usize) -> Result<bool, IndexOutOfRange> {
        let (byte, mask) = self.place(index)?;
        Ok(self.bytes[byte] & mask != 0)
    }

    /// Sets a bit.
    pub fn set(&mut self, index: usize) -> Result<(), IndexOutOfRange> {
        let (byte, mask) = self.place(index)?;
        self.bytes[byte] |= mask;
        Ok(())
    }

    /// Clears a bit.
    pub fn unset(&mut self, index: usize) -> Result<(), IndexOutOfRange> {
        let (byte, mask) = self.place(index)?;
        self.bytes[byte] &= !mask;
        Ok(())
    }

    /// Returns the number of bits.
    #[allow(clippy::len_without_is_empty, reason = "there is at least one")]
    pub fn len(&self) -> usize {
        self.length
    }

    /// Returns the indices of the set bits below [`Self::len`], in ascending order.
    pub fn ones(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.length).filter(|index| self.get(*index) == Ok(true))
    }

    /// Returns all backing bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns a copy of [`Self::bytes`].
    pub fn to_bytes(&self) -> Bytes {
        Bytes::copy_from_slice(&self.bytes)
    }

    fn checked(length: usize, most: usize) -> Result<(), InvalidLength> {
        if length == 0 || length > most {
            return Err(InvalidLength { length, most });
        }
        Ok(())
    }

    /// Returns the byte index and mask of a bit.
    fn place(&self, index: usize) -> Result<(usize, u8), IndexOutOfRange> {
        let length = self.length;
        if index >= length {
            return Err(IndexOutOfRange { index, length });
        }
        Ok((index / 8, 1 << (index % 8)))
    }
}
