//! The store keys that the catalog reserves (spec 2, 13.2).

use bytes::Bytes;

/// The prefix of every key of the catalog.
pub const PREFIX: &[u8] = b"!dist|";

/// Key of the record of the catalog's version.
pub const VERSION: &[u8] = b"!dist|meta|version";

/// Key of the record of the next route id.
pub const NEXT_ROUTE_ID: &[u8] = b"!dist|meta|next_route_id";

/// The prefix of every route key.
pub const ROUTE_PREFIX: &[u8] = b"!dist|route|";

/// The smallest key above all route keys: the end of their scan.
pub const ROUTE_END: &[u8] = b"!dist|route}";

/// The prefix of every delta key (spec 13.2).
pub const DELTA_PREFIX: &[u8] = b"!dist|delta|";

/// Key of the record that holds the oldest version in the delta log (spec 13.2).
pub const DELTA_FLOOR: &[u8] = b"!dist|meta|delta_floor";

/// Returns the key of a route's record. Keys sort by id.
pub fn route(id: u64) -> Bytes {
    numbered(ROUTE_PREFIX, id)
}

/// Returns whether a key begins with the route prefix, whatever follows (spec 2).
pub fn is_route(key: &[u8]) -> bool {
    key.starts_with(ROUTE_PREFIX)
}

/// Returns the id in a route key, even 0. Returns `None` unless the key is the prefix followed by 8 bytes.
pub fn route_id(key: &[u8]) -> Option<u64> {
    number_after(ROUTE_PREFIX, key)
}

/// Returns the key of the delta that creates `version`. Keys sort by version.
pub fn delta(version: u64) -> Bytes {
    numbered(DELTA_PREFIX, version)
}

/// Returns whether a key begins with the delta prefix, whatever follows (spec 13.2).
pub fn is_delta(key: &[u8]) -> bool {
    key.starts_with(DELTA_PREFIX)
}

/// Returns the version in a delta key. Returns `None` unless the key is the prefix followed by 8 bytes, not all 0
/// (spec 13.2).
pub fn delta_version(key: &[u8]) -> Option<u64> {
    number_after(DELTA_PREFIX, key).filter(|version| *version != 0)
}

/// Returns the smallest key above all keys with this prefix, or `None` if the prefix is empty or all `ff` (spec 2).
pub fn successor(prefix: &[u8]) -> Option<Bytes> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut successor = prefix[..=last].to_vec();
    successor[last] += 1;
    Some(successor.into())
}

fn numbered(prefix: &[u8], number: u64) -> Bytes {
    [prefix, &number.to_be_bytes()].concat().into()
}

fn number_after(prefix: &[u8], key: &[u8]) -> Option<u64> {
    let suffix = key.strip_prefix(prefix)?;
    suffix.try_into().ok().map(u64::from_be_bytes)
}
