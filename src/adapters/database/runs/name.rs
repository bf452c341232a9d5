//! The redb type of a chunk's key.

use std::borrow::Cow;
use std::cmp::Ordering;

use redb::{Key, TypeName, Value};

/// The number of bytes that a separator keeps after the first in which its neighbours differ.
const PRECISION: usize = 3;

/// Bytes, stored exactly like `&[u8]`, whose separators in a branch page lie just above the key on their left.
///
/// A chunk is named after its last record, so a lookup searches for a key between two names. redb's own separators lie
/// just below the key on their right, and would lead it to the previous chunk first.
#[derive(Debug)]
pub(super) struct ChunkName;

impl Value for ChunkName {
    type SelfType<'a> = &'a [u8];
    type AsBytes<'a> = &'a [u8];

    fn fixed_width() -> Option<usize> {
        None
    }

    fn from_bytes<'a>(data: &'a [u8]) -> &'a [u8]
    where
        Self: 'a,
    {
        data
    }

    fn as_bytes<'a, 'b: 'a>(value: &'a &'b [u8]) -> &'a [u8]
    where
        Self: 'b,
    {
        value
    }

    fn type_name() -> TypeName {
        <&[u8]>::type_name()
    }
}

impl Key for ChunkName {
    fn compare(left: &[u8], right: &[u8]) -> Ordering {
        left.cmp(right)
    }

    fn separator<'a>(left: &'a [u8], right: &'a [u8]) -> Cow<'a, [u8]> {
        let shared = left.iter().zip(right).take_while(|(a, b)| a == b).count();
        match left.get(..=shared + PRECISION) {
            Some([kept @ .., last]) if *last < u8::MAX => [kept, &[last + 1]].concat().into(),
            _ => left.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn name() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(&[0, 1, 254, 255][..]), 0..8)
    }

    proptest! {
        #[test]
        fn separator_lies_between_its_neighbours(names in prop::collection::btree_set(name(), 2)) {
            let [left, right] = [names.first(), names.last()].map(|name| name.expect("there are two"));
            let separator = ChunkName::separator(left, right);
            prop_assert!(**left <= *separator && *separator < **right);
        }
    }

    #[test]
    fn separator_is_short_and_near_the_left_name() {
        assert_eq!(
            *ChunkName::separator(b"k1234/writer", b"k2000/writer"),
            *b"k1235"
        );
    }
}
