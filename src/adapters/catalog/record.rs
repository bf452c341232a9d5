//! The binary encoding of one version of a key: a value or a tombstone. Its timestamp is stored in the database key.
//!
//! Decoding accepts only the output of encoding, and never panics.

use bytes::Bytes;
use concord_catalog::store::rules::Version;

/// The first byte of a record that marks a deletion.
const TOMBSTONE: u8 = 0;

/// The first byte of a record that holds a value. The expiry follows (8 bytes, big-endian), then the value.
const VALUE: u8 = 1;

/// Encodes one version of a key, without its timestamp.
pub(super) fn encode(version: &Version) -> Vec<u8> {
    let Some(value) = &version.value else {
        return vec![TOMBSTONE];
    };
    let mut bytes = Vec::with_capacity(9 + value.len());
    bytes.push(VALUE);
    bytes.extend(version.expire_at.to_be_bytes());
    bytes.extend(value.as_ref());
    bytes
}

/// Decodes a stored record into the version of a key with timestamp `ts`.
///
/// # Errors
/// Returns a description of the problem if the bytes are malformed.
pub(super) fn decode(ts: u64, bytes: &[u8]) -> Result<Version, &'static str> {
    match bytes.split_first() {
        Some((&TOMBSTONE, [])) => Ok(Version::tombstone(ts)),
        Some((&TOMBSTONE, _)) => Err("a tombstone with bytes after its first, expected none"),
        Some((&VALUE, rest)) => match rest.split_first_chunk() {
            Some((expire_at, value)) => {
                let expire_at = u64::from_be_bytes(*expire_at);
                Ok(Version::put(ts, Bytes::copy_from_slice(value), expire_at))
            }
            None => Err("a value that ends within its expiry, expected 8 bytes"),
        },
        Some(_) => Err("a first byte above 1, expected 0 or 1"),
        None => Err("no bytes, expected at least 1"),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn version_record_round_trips(ts: u64, expire_at: u64, value in prop::option::of(prop::collection::vec(any::<u8>(), 0..40))) {
            let version = match value {
                Some(value) => Version::put(ts, value.into(), expire_at),
                None => Version::tombstone(ts),
            };
            prop_assert_eq!(decode(ts, &encode(&version)), Ok(version));
        }
    }

    #[test]
    fn malformed_version_records_give_distinct_errors() {
        let flaws = [&[][..], &[0, 0], &[1, 0, 0], &[2]].map(|bytes| decode(1, bytes));
        let flaws = flaws.map(|flaw| flaw.expect_err("none is a version"));
        assert!(
            flaws
                .iter()
                .enumerate()
                .all(|(at, flaw)| !flaws[..at].contains(flaw))
        );
    }

    #[test]
    fn fuzz_versions() {
        let samples = [Version::tombstone(7), Version::put(7, "value".into(), 9)];
        crate::fuzzer(samples.iter().map(encode)).run(|bytes| {
            let version = decode(7, bytes);
            version.map(|it| assert_eq!(encode(&it), bytes)).is_ok()
        });
    }
}
