//! The binary encoding of keys, values, addresses and blocks.
//!
//! Encoding is injective and decoding accepts only its output, so equal blocks have equal bytes and their hash can
//! serve as the address (section 5.1 of `docs/spec/counter.md`). Decoding never panics, and allocates no more than the
//! length of the input.

use std::sync::Arc;

use concord_counter::keys::Text;
use concord_merkle::{Block, Entry, Ids, value};
use sha2::{Digest, Sha256};

/// A type with a canonical binary encoding.
pub trait Bytes: Sized {
    /// Encodes the value. Different values have different encodings.
    fn to_bytes(&self) -> impl AsRef<[u8]>;

    /// Decodes a value. Returns `None` if `bytes` is not the encoding of any value.
    fn from_bytes(bytes: &[u8]) -> Option<Self>;
}

impl Bytes for Arc<str> {
    fn to_bytes(&self) -> impl AsRef<[u8]> {
        self.as_bytes()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        str::from_utf8(bytes).ok().map(Self::from)
    }
}

impl Bytes for value::Bytes {
    fn to_bytes(&self) -> impl AsRef<[u8]> {
        self.as_slice()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Some(Self::from(bytes))
    }
}

impl Bytes for u32 {
    fn to_bytes(&self) -> impl AsRef<[u8]> {
        self.to_be_bytes()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self::from_be_bytes)
    }
}

impl Bytes for [u8; 32] {
    fn to_bytes(&self) -> impl AsRef<[u8]> {
        self
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok()
    }
}

/// The key, value and address types of a Merkle store that can be encoded for a database.
pub trait Codec: Ids<Key: Bytes, Value: Bytes, Address: Bytes> {
    /// The name of these identifier types, which is part of the file format.
    const NAME: &'static str;

    /// Whether an address determines its block, so that no block is ever replaced.
    const IS_CONTENT_ADDRESSED: bool = false;

    /// Returns whether `address` is a valid address for `block`.
    fn fits(address: &Self::Address, block: &Block<Self>) -> bool;
}

/// Blocks addressed by a number, as in trace replay. Any number is valid for any block.
impl Codec for Text<u32> {
    const NAME: &'static str = "text/numbered";

    fn fits(_: &u32, _: &Block<Self>) -> bool {
        true
    }
}

/// Blocks addressed by the SHA-256 hash of their encoding.
impl Codec for Text<[u8; 32]> {
    const NAME: &'static str = "text/sha-256";
    const IS_CONTENT_ADDRESSED: bool = true;

    fn fits(address: &[u8; 32], block: &Block<Self>) -> bool {
        *address == sha256(block)
    }
}

/// Returns the SHA-256 hash of a block's encoding.
pub fn sha256<I: Codec>(block: &Block<I>) -> [u8; 32] {
    Sha256::digest(encode_block(block)).into()
}

/// The first byte of an encoded block: the version of its layout.
const BLOCK_LAYOUT: u8 = 1;

/// Encodes a block: layout version, height, number of parents, parents, key, value. Numbers are big-endian, 8 bytes for
/// the height and 4 otherwise. Each parent, the key and the value have a length prefix.
///
/// # Panics
/// If key, value or the list of parents is longer than 2^32 - 1.
pub fn encode_block<I: Codec>(block: &Block<I>) -> Vec<u8> {
    let mut out = vec![BLOCK_LAYOUT];
    out.extend(block.height.to_be_bytes());
    out.extend(length(block.parents.len()));
    for parent in &block.parents {
        put(parent, &mut out);
    }
    put(&block.key, &mut out);
    put(&block.value, &mut out);
    out
}

/// Decodes a block. Returns `None` if it is malformed, has height 0, or its parents are not strictly ascending.
pub fn decode_block<I: Codec>(bytes: &[u8]) -> Option<Block<I>> {
    let mut rest = bytes.strip_prefix(&[BLOCK_LAYOUT])?;
    let height = u64::from_be_bytes(take(&mut rest)?);
    let count = u32::from_be_bytes(take(&mut rest)?);
    // Not preallocated, since the count is untrusted.
    let mut parents: Vec<I::Address> = Vec::new();
    for _ in 0..count {
        let parent = part(&mut rest)?;
        if parents.last().is_some_and(|last| *last >= parent) {
            return None;
        }
        parents.push(parent);
    }
    let key = part(&mut rest)?;
    let value = part(&mut rest)?;
    (height > 0 && rest.is_empty()).then_some(Block {
        height,
        parents,
        key,
        value,
    })
}

/// Encodes an entry: the priority as 8 big-endian bytes, then the value.
pub fn encode_entry<I: Codec>(entry: &Entry<I>) -> Vec<u8> {
    let mut out = entry.priority.to_be_bytes().to_vec();
    out.extend(entry.value.to_bytes().as_ref());
    out
}

/// Decodes an entry. Returns `None` if it is malformed.
pub fn decode_entry<I: Codec>(bytes: &[u8]) -> Option<Entry<I>> {
    let (priority, value) = bytes.split_first_chunk()?;
    Some(Entry {
        priority: u64::from_be_bytes(*priority),
        value: Bytes::from_bytes(value)?,
    })
}

/// Concatenates two byte strings, prefixed with the length of the first.
pub(crate) fn pair(first: &[u8], second: &[u8]) -> Vec<u8> {
    let mut out = length(first.len()).to_vec();
    out.extend(first);
    out.extend(second);
    out
}

/// Splits the result of [`pair`]. Returns `None` if it is malformed.
pub(crate) fn unpair(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    rest.split_at_checked(length)
}

fn length(length: usize) -> [u8; 4] {
    let length = u32::try_from(length);
    let length = length.expect("nothing in a block is as long as 4 GiB");
    length.to_be_bytes()
}

fn put(part: &impl Bytes, out: &mut Vec<u8>) {
    let bytes = part.to_bytes();
    out.extend(length(bytes.as_ref().len()));
    out.extend(bytes.as_ref());
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, left) = rest.split_first_chunk()?;
    *rest = left;
    Some(*taken)
}

fn part<T: Bytes>(rest: &mut &[u8]) -> Option<T> {
    let (part, left) = unpair(rest)?;
    *rest = left;
    T::from_bytes(part)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    type Hashed = Text<[u8; 32]>;

    fn blocks() -> impl Strategy<Value = Block<Hashed>> {
        let parents = prop::collection::btree_set(any::<[u8; 32]>(), 0..4);
        let value = prop::collection::vec(any::<u8>(), 0..40);
        (1..=u64::MAX, parents, ".*", value).prop_map(|(height, parents, key, value)| Block {
            height,
            parents: BTreeSet::into_iter(parents).collect(),
            key: key.into(),
            value: value::Bytes::from_vec(value),
        })
    }

    proptest! {
        #[test]
        fn block_round_trips(block in blocks()) {
            let bytes = encode_block(&block);
            prop_assert_eq!(decode_block(&bytes), Some(block));
        }

        #[test]
        fn entry_round_trips(priority in any::<u64>(), value in prop::collection::vec(any::<u8>(), 0..40)) {
            let value = value::Bytes::from_vec(value);
            let entry = Entry::<Hashed> { priority, value };
            prop_assert_eq!(decode_entry(&encode_entry(&entry)), Some(entry));
        }
    }

    proptest! {
        #[test]
        fn pair_round_trips(first in prop::collection::vec(any::<u8>(), 0..9), second in prop::collection::vec(any::<u8>(), 0..9)) {
            let bytes = pair(&first, &second);
            prop_assert_eq!(unpair(&bytes), Some((first.as_slice(), second.as_slice())));
        }
    }

    #[test]
    fn fuzz_blocks() {
        let block = Block::<Hashed> {
            height: 2,
            parents: vec![[1; 32], [2; 32]],
            key: "/ké".into(),
            value: value::encode(7),
        };
        crate::fuzzer([encode_block(&block)]).run(|bytes| {
            if let Some(entry) = decode_entry::<Hashed>(bytes) {
                assert_eq!(encode_entry(&entry), bytes);
            }
            decode_block::<Hashed>(bytes)
                .map(|block| assert_eq!(encode_block(&block), bytes))
                .is_some()
        });
    }

    #[test]
    fn oversized_parent_count_is_rejected() {
        let mut bytes = vec![BLOCK_LAYOUT];
        bytes.extend(1_u64.to_be_bytes());
        bytes.extend(u32::MAX.to_be_bytes());
        assert_eq!(decode_block::<Hashed>(&bytes), None);
    }

    /// Checks one known block address. Addresses are part of the file format, so they must never change.
    #[test]
    fn the_address_of_a_block_is_pinned() {
        let block = Block::<Hashed> {
            height: 2,
            parents: vec![[1; 32]],
            key: "/STATS/incr/k/a/g".into(),
            value: value::encode(7),
        };
        let address = data_encoding::HEXLOWER.encode(&sha256(&block));
        let pinned = "4dcbb7256c6d9d46d7984a5689c845a9d1ceb4103655e2f427aec7e60b921127";
        assert_eq!(address, pinned);
    }
}
