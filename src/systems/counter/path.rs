//! The *path* of a counter is its key in normal form (CTR-2), without the leading slash. All hash tables store paths.

use std::borrow::Cow;
use std::hash::{BuildHasher as _, Hasher as _};

use concord_merkle::key::norm;
use foldhash::fast::FixedState;

/// Removes the leading slash of a key, if it has one. For the usual spellings, the result is the path.
#[inline(always)]
pub(crate) fn strip(key: &str) -> &str {
    key.strip_prefix('/').unwrap_or(key)
}

/// Returns whether `text` is a path.
pub(crate) fn is_normal(text: &str) -> bool {
    let mut segments = text.as_bytes().split(|byte| *byte == b'/');
    text.is_empty() || segments.all(|segment| !matches!(segment, b"" | b"." | b".."))
}

/// Returns the path of a key in any spelling.
pub(crate) fn of(key: &str) -> Cow<'_, str> {
    respelled(key).map_or(strip(key).into(), Cow::Owned)
}

/// Returns the path of a key, unless [`strip`] returns it.
#[cold]
pub(crate) fn respelled(key: &str) -> Option<String> {
    if is_normal(strip(key)) {
        return None;
    }
    let mut normal = norm(key);
    normal.remove(0);
    Some(normal)
}

/// Hashes a path. Unlike `Hash` for `str`, this appends no terminator.
#[inline(always)]
pub(crate) fn hash(hasher: &FixedState, path: &[u8]) -> u64 {
    let mut hasher = hasher.build_hasher();
    hasher.write(path);
    hasher.finish()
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
        4..8 => ends_agree::<4>(one, other),
        _ => {
            std::hint::cold_path();
            one == other
        }
    }
}
