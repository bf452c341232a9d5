//! The *path* of a counter is its key in normal form (CTR-2), without the leading slash. The hash tables of nodes
//! store paths.

use std::hash::{BuildHasher, Hasher};

use foldhash::SharedSeed;
use foldhash::fast::{FixedState, FoldHasher};

/// Removes the leading slash of a key, if it has one. For a valid key, the result is the path.
#[inline(always)]
pub(crate) fn strip(key: &str) -> &str {
    key.strip_prefix('/').unwrap_or(key)
}

/// Returns whether `text` is a path.
pub(crate) fn is_normal(text: &str) -> bool {
    let mut segments = text.as_bytes().split(|byte| *byte == b'/');
    text.is_empty() || segments.all(|segment| !matches!(segment, b"" | b"." | b".."))
}

/// The hash function of a table whose keys clients choose. They cannot make keys collide without knowing its seed.
///
/// Foldhash multiplies two parts of a key, each mixed with a secret. Its `FixedState` seeds only one of them, so a
/// key whose other part cancels the public one has the hash 0 under every seed.
#[derive(Clone, Debug)]
pub(crate) struct KeyHasher {
    state: u64,
    secrets: SharedSeed,
}

impl KeyHasher {
    pub(crate) fn new(seed: u128) -> Self {
        let [state, secrets] = [0, 1].map(|part| FixedState::with_seed(part).hash_one(seed));
        Self {
            state,
            secrets: SharedSeed::from_u64(secrets),
        }
    }

    /// Hashes a path. Unlike `Hash` for `str`, this appends no terminator.
    #[inline(always)]
    pub(crate) fn hash(&self, path: &[u8]) -> u64 {
        let mut hasher = FoldHasher::with_seed(self.state, &self.secrets);
        hasher.write(path);
        hasher.finish()
    }
}

impl Hasher for KeyHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.state = self.hash(bytes);
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.state
    }
}

impl BuildHasher for KeyHasher {
    type Hasher = Self;

    #[inline]
    fn build_hasher(&self) -> Self {
        self.clone()
    }
}

/// Compares two paths like `==`, but without calling `memcmp` for common lengths.
#[inline(always)]
pub(crate) fn is_same(one: &[u8], other: &[u8]) -> bool {
    #[inline(always)]
    fn ends_agree<const N: usize>(one: &[u8], other: &[u8]) -> bool {
        one.first_chunk::<N>() == other.first_chunk() && one.last_chunk::<N>() == other.last_chunk()
    }
    match other.len() {
        length if length != one.len() => false,
        8..=16 => ends_agree::<8>(one, other),
        17..=32 => ends_agree::<16>(one, other),
        33..=64 => ends_agree::<32>(one, other),
        4..8 => ends_agree::<4>(one, other),
        _ => {
            std::hint::cold_path();
            one == other
        }
    }
}
