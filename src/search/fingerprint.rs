//! Fingerprints: hashes of the bytes that `Hash` writes. Those that files or other processes may see use XXH3.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128_with_seed};

/// The longest input that XXH3 hashes without setting up its accumulators.
const BLOCK: usize = 240;

/// A 64-bit or 128-bit hash that identifies a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fingerprint {
    pub low: u64,
    /// The upper 64 bits, which are zero if and only if the fingerprint has 64 bits.
    pub high: u64,
}

/// The seed and the width of the fingerprint function.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Hashing {
    pub seed: u64,
    pub is_wide: bool,
}

impl Hashing {
    /// Returns the fingerprint of a value.
    #[inline(always)]
    pub fn fingerprint<S: Hash + ?Sized>(self, value: &S) -> Fingerprint {
        let mut hasher = BlockHasher {
            block: [0; BLOCK],
            len: 0,
            seed: self.spread_seed(),
        };
        value.hash(&mut hasher);
        self.truncate(hasher.digest())
    }

    /// Like [`Hashing::fingerprint`], but compiled once for each type instead of into every caller.
    #[inline(never)]
    pub(crate) fn shared_fingerprint<S: Hash + ?Sized>(self, value: &S) -> Fingerprint {
        self.fingerprint(value)
    }

    /// Returns a 64-bit fingerprint that is faster to compute, but differs from [`Hashing::fingerprint`]. It must not
    /// outlive its search.
    #[inline(always)]
    pub(crate) fn transient<S: Hash + ?Sized>(self, value: &S) -> Fingerprint {
        let mut hasher = self.word_hasher();
        value.hash(&mut hasher);
        Fingerprint {
            low: hasher.finish(),
            high: 0,
        }
    }

    /// Returns the hasher on which [`Hashing::transient`] is built.
    #[inline(always)]
    pub(crate) fn word_hasher(self) -> WordHasher {
        WordHasher {
            front: PI[0] ^ self.spread_seed(),
            back: PI[1],
        }
    }

    /// Returns the fingerprint of a value that is already encoded.
    #[inline(always)]
    pub(crate) fn of_bytes(self, bytes: &[u8]) -> Fingerprint {
        self.truncate(match self.is_wide {
            true => xxh3_128_with_seed(bytes, self.spread_seed()),
            false => xxh3_64_with_seed(bytes, self.spread_seed()).into(),
        })
    }

    /// Returns the scrambled seed. XXH3 only adds the seed to its key, so small seeds would give closely related
    /// functions.
    #[inline(always)]
    fn spread_seed(self) -> u64 {
        self.seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }

    #[inline(always)]
    fn truncate(self, hash: u128) -> Fingerprint {
        let high = ((hash >> 64) as u64).max(1);
        Fingerprint {
            low: hash as u64,
            high: if self.is_wide { high } else { 0 },
        }
    }

    pub(crate) fn bits(self) -> u32 {
        if self.is_wide { 128 } else { 64 }
    }
}

/// Returns a 64-bit hash that is equal in every run and process.
pub fn hash<S: Hash + ?Sized>(value: &S) -> u64 {
    Hashing::default().shared_fingerprint(value).low
}

/// Permutes the numbers so that each bit of the result depends on all bits of `number`, as SplitMix64 does.
/// The walks of a seed depend on its values.
#[inline(always)]
pub(crate) fn scramble(mut number: u64) -> u64 {
    number = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    number = (number ^ number >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ number >> 31
}

/// A hasher that applies one-shot XXH3 to fixed-size blocks, each prefixed with the previous block's hash. XXH3's
/// streaming hasher costs more to set up than a small state costs to compute.
struct BlockHasher {
    block: [u8; BLOCK],
    len: usize,
    seed: u64,
}

impl BlockHasher {
    #[inline(always)]
    fn digest(&self) -> u128 {
        xxh3_128_with_seed(&self.block[..self.len], self.seed)
    }

    #[inline(never)]
    fn write_across_blocks(&mut self, mut bytes: &[u8]) {
        while let Some((head, rest @ [_, ..])) = bytes.split_at_checked(BLOCK - self.len) {
            self.write(head);
            let chained = self.digest();
            self.len = 0;
            self.write_u128(chained);
            bytes = rest;
        }
        self.write(bytes);
    }
}

impl Hasher for BlockHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let end = self.len.wrapping_add(bytes.len());
        match self.block.get_mut(self.len..end) {
            Some(room) => {
                room.copy_from_slice(bytes);
                self.len = end;
            }
            None => self.write_across_blocks(bytes),
        }
    }

    /// Writes a `usize` in a short, prefix-free encoding, because lengths and discriminants are small and frequent.
    #[inline]
    fn write_usize(&mut self, number: usize) {
        self.write_u8(number.min(0xff) as u8);
        if number >= 0xff {
            self.write_across_blocks(&number.to_le_bytes());
        }
    }

    fn finish(&self) -> u64 {
        self.digest() as u64
    }
}

/// The first fractional digits of pi, as arbitrary constants. The last one is odd.
const PI: [u64; 3] = [
    0x243f_6a88_85a3_08d3,
    0x1319_8a2e_0370_7344,
    0xa409_3822_299f_31d1,
];

/// A hasher without a buffer: it mixes in each number that `Hash` writes by one wide multiplication, as wyhash does.
///
/// Unlike there, the product is not folded. A round permutes 128 bits of state, so long values collide no more often
/// than short ones.
#[derive(Clone, Copy)]
pub(crate) struct WordHasher {
    front: u64,
    back: u64,
}

impl WordHasher {
    /// Mixes in a number and its size in bytes, so that equal numbers of different sizes hash differently.
    #[inline(always)]
    fn mix(&mut self, number: u64, size: usize) {
        let product = u128::from(self.front ^ number) * u128::from(PI[2]);
        self.front = self.back ^ (product >> 64) as u64;
        self.back = (product as u64).wrapping_add(size as u64);
    }
}

impl Hasher for WordHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.mix(u64::from_le_bytes(*word), 8);
        }
        if !rest.is_empty() {
            let last = rest.iter().rfold(0, |all, it| all << 8 | u64::from(*it));
            self.mix(last, rest.len());
        }
    }

    #[inline(always)]
    fn write_u8(&mut self, number: u8) {
        self.mix(number.into(), 1);
    }

    #[inline(always)]
    fn write_u16(&mut self, number: u16) {
        self.mix(number.into(), 2);
    }

    #[inline(always)]
    fn write_u32(&mut self, number: u32) {
        self.mix(number.into(), 4);
    }

    #[inline(always)]
    fn write_u64(&mut self, number: u64) {
        self.mix(number, 8);
    }

    #[inline(always)]
    fn write_usize(&mut self, number: usize) {
        self.mix(number as u64, 8);
    }

    #[inline(always)]
    fn finish(&self) -> u64 {
        let mut last = *self;
        // These rounds spread the last number over all bits.
        for _ in 0..3 {
            last.mix(0, 0);
        }
        last.front ^ last.back
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATES: usize = 1 << 18;

    fn colliding_pairs(hashes: impl Iterator<Item = u64>) -> f64 {
        let mut hashes = Vec::from_iter(hashes);
        hashes.sort_unstable();
        let runs = hashes.chunk_by(|a, b| a == b).map(<[_]>::len);
        runs.map(|run| run * (run - 1) / 2).sum::<usize>() as f64
    }

    /// Asserts that transient fingerprints and the halves of wide ones never collide, and that 26-bit windows collide as often as
    /// random numbers do.
    fn assert_birthday_bound<S: Hash>(state: impl Fn(usize) -> S) {
        let expected = (STATES * STATES / 2) as f64 / f64::from(1 << 26);
        for seed in 0..fuzzer::sized(1, 2) {
            let hashing = Hashing {
                seed,
                is_wide: true,
            };
            let all = (0..STATES).map(|n| hashing.fingerprint(&state(n)));
            let halves: (Vec<_>, Vec<_>) = all.map(|it| (it.low, it.high)).unzip();
            let transient = Vec::from_iter((0..STATES).map(|n| hashing.transient(&state(n)).low));
            for half in [halves.0, halves.1, transient] {
                assert_eq!(colliding_pairs(half.iter().copied()), 0.0, "seed {seed}");
                for shift in [0, 19, 38] {
                    let pairs = colliding_pairs(half.iter().map(|hash| hash << shift >> 38));
                    let deviations = (pairs - expected).abs() / expected.sqrt();
                    assert!(
                        deviations < 5.0,
                        "seed {seed}: {pairs} pairs, not {expected}"
                    );
                }
            }
        }
    }

    #[test]
    fn signed_states_meet_the_birthday_bound() {
        let digits = |n: usize| [0, 6, 12].map(|shift| (n >> shift & 63) as i64 - 32);
        assert_birthday_bound(|n| <(_, _, _)>::from(digits(n)));
        assert_birthday_bound(|n| digits(n).map(|digit| digit as i32));
        assert_birthday_bound(|n| n as i64 - 100_000);
    }

    #[test]
    fn sparse_states_of_several_blocks_meet_the_birthday_bound() {
        assert_birthday_bound(|n| {
            let mut bytes = [0_u8; 512];
            bytes[n % 512] |= 0x01;
            bytes[n / 512] |= 0x80;
            bytes
        });
    }

    #[test]
    fn nested_states_meet_the_birthday_bound() {
        // Every way to split 19 equal elements into lists.
        assert_birthday_bound(|n| {
            let places = Vec::from_iter(0..19);
            let lists = places.chunk_by(|place, _| n >> place & 1 == 1);
            Vec::from_iter(lists.map(|list| vec![Some(255_usize); list.len()]))
        });
    }

    #[test]
    fn permuted_states_meet_the_birthday_bound() {
        assert_birthday_bound(|mut n| {
            let mut items = [0_u64, 1, 2, 3, 4, 5, 6, 7, 8];
            for last in (1..9).rev() {
                items.swap(last, n % (last + 1));
                n /= last + 1;
            }
            items
        });
    }

    #[test]
    fn transient_fingerprint_depends_on_the_size_of_a_number() {
        let hashing = Hashing::default();
        assert_ne!(hashing.transient(&1_u8), hashing.transient(&1_u32));
    }

    #[test]
    fn sequences_of_numbers_and_slices_meet_the_birthday_bound() {
        struct Writes(usize);

        impl Hash for Writes {
            fn hash<H: Hasher>(&self, hasher: &mut H) {
                // The block hasher sees only bytes, so these writes form a prefix code.
                for digit in (0..9).map(|place| self.0 >> (2 * place) & 3) {
                    match digit {
                        0 => hasher.write_u8(62),
                        1 => hasher.write_u8(63),
                        2 => hasher.write_u64(64),
                        _ => hasher.write(&[65; 9]),
                    }
                }
            }
        }

        assert_birthday_bound(Writes);
    }

    #[test]
    fn seed_changes_the_fingerprint() {
        let hashing = Hashing {
            seed: 1,
            is_wide: false,
        };
        assert_ne!(hashing.fingerprint(&7).low, hash(&7));
        assert_ne!(hashing.transient(&7), Hashing::default().transient(&7));
    }
}
