//! Compact storage of predicate values for every state.

/// A vector of `u64` predicate masks that stores only selected bits of each, in as few bytes as possible.
pub struct PackedBits {
    /// The indices of the stored bits, ascending.
    kept: Vec<u32>,
    stride: usize,
    bytes: Vec<u8>,
}

impl PackedBits {
    /// Creates a vector that stores the bits in `mask`.
    pub(crate) fn of(mask: u64) -> Self {
        let kept: Vec<u32> = (0..u64::BITS).filter(|bit| mask >> bit & 1 == 1).collect();
        PackedBits {
            stride: kept.len().div_ceil(8),
            kept,
            bytes: Vec::new(),
        }
    }

    pub(crate) fn push(&mut self, bits: u64) {
        for kept in self.kept.chunks(8) {
            let bits = kept
                .iter()
                .zip(0..)
                .map(|(bit, place)| (bits >> bit & 1) << place);
            self.bytes.push(bits.sum::<u64>() as u8);
        }
    }

    /// Returns bit `bit` of the word at index `word`.
    pub fn get(&self, word: u32, bit: u32) -> bool {
        let place = self.kept.binary_search(&bit);
        let place = place.expect("only bits that are kept are asked for");
        self.bytes[word as usize * self.stride + place / 8] >> (place % 8) & 1 == 1
    }
}
