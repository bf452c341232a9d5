//! Invalid inputs, derived from valid ones.

use rand::seq::IndexedRandom as _;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// Large numbers as fixed-width integers, varints and decimal text.
const HUGE: &[&[u8]] = &[
    b"\xff\xff\xff\xff",
    b"\x00\xff\xff\xff",
    b"\xff\xff\xff\xff\xff\xff\xff\xff",
    b"\x00\x00\x00\x00\xff\xff\xff\xff",
    b"\xff\xff\xff\xff\x0f",
    b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
    b"268435455",
    b"4294967295",
    b"9223372036854775807",
    b"18446744073709551615",
    b"340282366920938463463374607431768211456",
];

/// Brackets of JSON and `Debug` text, and a protobuf group.
const BRACKETS: &[(&str, &str)] = &[("[", "]"), ("{\"a\": ", "}"), ("A(", ")"), ("\x0b", "\x0c")];

/// Enough levels to overflow the stack of a test thread with frames of 128 bytes.
const DEPTH: usize = 20_000;

/// A seeded source of mutations.
pub struct Mutator {
    rng: ChaCha8Rng,
    alphabet: Vec<u8>,
}

impl Mutator {
    /// Returns a mutator for a format whose typical bytes are `alphabet`, which must not be empty.
    pub fn new(seed: u64, alphabet: &[u8]) -> Self {
        Self::with_rng(ChaCha8Rng::seed_from_u64(seed), alphabet)
    }

    /// Like [`Mutator::new`], with a given generator.
    pub fn with_rng(rng: ChaCha8Rng, alphabet: &[u8]) -> Self {
        let alphabet = alphabet.to_vec();
        Mutator { rng, alphabet }
    }

    /// Returns `raw` with a huge number in a random place, which may be that of a length or a count.
    pub fn inflated(&mut self, raw: &[u8]) -> Vec<u8> {
        let huge = HUGE[self.rng.random_range(0..HUGE.len())];
        let mut start = self.rng.random_range(0..=raw.len());
        let is_digit = |byte: &&u8| byte.is_ascii_digit();
        let length = if huge[0].is_ascii_digit() {
            start += raw[start..]
                .iter()
                .position(u8::is_ascii_digit)
                .unwrap_or(0);
            raw[start..].iter().take_while(is_digit).count()
        } else if self.rng.random() {
            huge.len()
        } else {
            1
        };
        let rest = raw.get(start + length..).unwrap_or_default();
        [&raw[..start], huge, rest].concat()
    }

    /// Returns deeply nested inputs: around `raw`, within it, and unclosed.
    pub fn nested(&mut self, raw: &[u8]) -> Vec<Vec<u8>> {
        let mut inputs = Vec::new();
        for (open, close) in BRACKETS {
            let [open, close] = [open, close].map(|it| it.repeat(DEPTH).into_bytes());
            let (before, after) = raw.split_at(self.rng.random_range(0..=raw.len()));
            inputs.push([&open, raw, &close].concat());
            inputs.push([before, &open, &close, after].concat());
            inputs.push([raw, &open].concat());
        }
        inputs
    }

    /// Returns `raw` with one to three changes.
    pub fn damaged(&mut self, raw: &[u8]) -> Vec<u8> {
        let mut raw = raw.to_vec();
        for _ in 0..self.rng.random_range(1..=3) {
            self.change(&mut raw);
        }
        raw
    }

    /// Returns up to 64 bytes, rarely up to 600: either random ones, or characters of the format.
    pub fn arbitrary(&mut self) -> Vec<u8> {
        let max = if self.rng.random_ratio(1, 16) {
            600
        } else {
            64
        };
        let length = self.rng.random_range(0..=max);
        let mut raw = vec![0; length];
        if self.rng.random() {
            self.rng.fill_bytes(&mut raw);
        } else {
            raw.fill_with(|| self.character());
        }
        raw
    }

    fn change(&mut self, raw: &mut Vec<u8>) {
        let place = self.rng.random_range(0..=raw.len());
        let end = self.rng.random_range(place..=raw.len().min(place + 8));
        match self.rng.random_range(0..7) {
            0 if place < raw.len() => raw[place] ^= 1 << self.rng.random_range(0..8),
            1 if place < raw.len() => raw[place] = self.rng.random(),
            2 => raw.truncate(place),
            3 => drop(raw.drain(place..end)),
            4 => raw.insert(place, self.rng.random()),
            5 => {
                let copy = raw[place..end].to_vec();
                let to = self.rng.random_range(0..=raw.len());
                raw.splice(to..to, copy);
            }
            _ => raw.insert(place, self.character()),
        }
    }

    fn character(&mut self) -> u8 {
        let character = self.alphabet.choose(&mut self.rng);
        *character.expect("a format has characters")
    }
}
