//! The payload of a log record: the changes of one commit or merge (CTR-34).
//!
//! A payload is a sequence of items, each a tag byte and its fields. Numbers are varints, and byte strings have a length
//! prefix. A key is stored as the length of the prefix that it shares with the previous key, and the rest.

use prost::encoding::decode_varint;

use super::entries::{Entries, Version, sorted};
use crate::Direction;
use crate::keys::push_prefix;

/// A key and a version, where the key is a counter's path and the entry belongs to the last [`WRITER`].
const INCR: u8 = 0;
const DECR: u8 = 1;
/// A store key and a version.
const ENTRY: u8 = 2;
/// The last two segments of a store key: a node and its generation.
const WRITER: u8 = 3;
/// An action of a user, in a log of an earlier release.
const LOCAL: u8 = 4;

/// The minimum number of decoded entries that are sorted together.
const MIN_SORTED: usize = 1 << 14;

/// Encodes the payload of one record.
#[derive(Clone, Hash, Debug, Default)]
pub struct Record {
    bytes: Vec<u8>,
    last_key: Vec<u8>,
}

impl Record {
    /// Returns the payload.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Adds an entry with any store key.
    pub(super) fn push_entry(&mut self, key: &str, version: Version) {
        self.push_version(ENTRY, key.as_bytes(), version);
    }

    pub(super) fn push_writer(&mut self, writer: &str) {
        self.bytes.push(WRITER);
        self.push_bytes(writer.as_bytes());
    }

    /// Adds an entry of the last writer.
    #[inline(always)]
    pub(super) fn push_count(&mut self, direction: Direction, path: &[u8], version: Version) {
        let tag = match direction {
            Direction::Incr => INCR,
            Direction::Decr => DECR,
        };
        self.push_version(tag, path, version);
    }

    #[inline(always)]
    fn push_version(&mut self, tag: u8, key: &[u8], version: Version) {
        let shared = shared_len(&self.last_key, key);
        let rest = &key[shared..];
        self.last_key.truncate(shared);
        self.last_key.extend_from_slice(rest);
        self.bytes.push(tag);
        self.push_number(shared as u64);
        self.push_bytes(rest);
        self.push_number(version.priority);
        self.push_number(version.total);
    }

    #[inline]
    fn push_bytes(&mut self, bytes: &[u8]) {
        self.push_number(bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }

    /// Appends a varint. That of `prost` takes three times the instructions, because it goes through `BufMut`.
    #[inline]
    fn push_number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }
}

/// Returns the length of the common prefix, comparing eight bytes at a time.
#[inline]
pub(crate) fn shared_len(one: &[u8], other: &[u8]) -> usize {
    let mut len = 0;
    for (one, other) in one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0) {
        let difference = u64::from_le_bytes(*one) ^ u64::from_le_bytes(*other);
        if difference != 0 {
            return len + difference.trailing_zeros() as usize / 8;
        }
        len += 8;
    }
    let pairs = one[len..].iter().zip(&other[len..]);
    len + pairs.take_while(|(one, other)| one == other).count()
}

/// The combined changes of several records.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Replay {
    /// The greatest version of each entry.
    pub entries: Entries,
    /// The encoded actions of users, in order. Only the storage formats up to 6 logged them apart from the entries.
    pub local: Vec<Vec<u8>>,
}

impl Replay {
    /// Decodes the payloads of records. Returns `None` if one is malformed.
    pub fn decode<'a>(payloads: impl IntoIterator<Item = &'a [u8]>) -> Option<Self> {
        Self::decode_batch(&mut payloads.into_iter(), usize::MAX)
    }

    /// Like [`Replay::decode`], but stops after the record with which `max_entries` entries are in memory.
    pub fn decode_batch(
        payloads: &mut dyn Iterator<Item = &[u8]>,
        max_entries: usize,
    ) -> Option<Self> {
        Self::decode_sorting(payloads, max_entries, MIN_SORTED)
    }

    /// Like [`Replay::decode_batch`], but sorts at least `min_sorted` entries together. The models make that small.
    #[doc(hidden)]
    pub fn decode_sorting(
        payloads: &mut dyn Iterator<Item = &[u8]>,
        max_entries: usize,
        min_sorted: usize,
    ) -> Option<Self> {
        let mut replay = Self::default();
        // Duplicates are removed by sorting. A hash table would need a random seed, since clients choose the keys.
        let mut unsorted = Entries::default();
        for payload in payloads {
            replay.add(payload, &mut unsorted)?;
            // A join copies all entries, so it waits for as many new ones.
            if unsorted.len() >= min_sorted.max(replay.entries.len()) {
                replay.entries.join(&sorted(std::mem::take(&mut unsorted)));
            }
            if replay.entries.len() + unsorted.len() >= max_entries {
                break;
            }
        }
        replay.entries.join(&sorted(unsorted));
        Some(replay)
    }

    /// Adds the local bytes of a record, and appends its entries to `unsorted`. Returns `None` if it is malformed.
    fn add(&mut self, mut payload: &[u8], unsorted: &mut Entries) -> Option<()> {
        let rest = &mut payload;
        let mut writer = None;
        let mut key = Vec::new();
        while let Some(&tag) = rest.split_off_first() {
            let direction = match tag {
                INCR => Some(Direction::Incr),
                DECR => Some(Direction::Decr),
                ENTRY => None,
                WRITER => {
                    writer = Some(str::from_utf8(bytes(rest)?).ok()?);
                    continue;
                }
                LOCAL => {
                    self.local.push(bytes(rest)?.to_vec());
                    continue;
                }
                _ => return None,
            };
            key.truncate(length(rest).filter(|shared| *shared <= key.len())?);
            key.extend(bytes(rest)?);
            let version = Version {
                priority: decode_varint(rest).ok()?,
                total: decode_varint(rest).ok()?,
            };
            let key = str::from_utf8(&key).ok()?;
            if let Some(direction) = direction {
                let writer = writer?;
                unsorted.push_with(version, |own_key| {
                    push_prefix(direction, key, own_key);
                    own_key.push_str(writer);
                });
            } else {
                unsorted.push(key, version);
            }
        }
        Some(())
    }
}

fn length(rest: &mut &[u8]) -> Option<usize> {
    decode_varint(rest).ok()?.try_into().ok()
}

fn bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = length(rest)?;
    rest.split_off(..len)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::entries::tests::reference;
    use super::super::{Cache, Capacity, Config};
    use super::*;
    use crate::Generation;

    fn record_of(entries: &Entries) -> Record {
        let mut cache = Cache::new(
            &Config::new("a", Generation([0; 16])),
            Capacity::of_bytes(0),
        );
        cache.parse(entries).record(entries)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(24, 256)))]

        #[test]
        fn replay_joins_records_in_any_order(first in reference(), second in reference()) {
            let records = [&first, &second].map(|entries| record_of(&Entries::from_iter(entries.clone())));
            let replay = Replay::decode(records.iter().map(Record::bytes)).expect("valid records");
            prop_assert_eq!(replay.entries, first.into_iter().chain(second).collect());
        }
    }

    #[test]
    fn batch_is_bounded_by_its_distinct_keys() {
        let entries = |first: usize, priority| -> Entries {
            let version = Version { priority, total: 1 };
            let keys = first..first + MIN_SORTED;
            keys.map(|key| (key.to_string(), version)).collect()
        };
        let logged = [
            entries(0, 1),
            entries(0, 3),
            entries(0, 2),
            entries(MIN_SORTED, 1),
            entries(0, 4),
        ];
        let records = logged.each_ref().map(record_of);
        let mut payloads = records.iter().map(Record::bytes);
        let batch = Replay::decode_batch(&mut payloads, 2 * MIN_SORTED).expect("valid records");
        assert!(batch.entries == logged[1].iter().chain(logged[3].iter()).collect());
        assert_eq!(payloads.len(), 1);
    }

    /// Stores that a crash left must open in later releases.
    #[test]
    fn encoding_is_stable() {
        let version = Version {
            priority: 2,
            total: 300,
        };
        let mut record = Record::default();
        record.push_writer("a/0");
        record.push_count(Direction::Incr, b"key", version);
        record.push_count(Direction::Decr, b"ken", version);
        record.push_entry("k", version);
        let expected =
            b"\x03\x03a/0\0\0\x03key\x02\xac\x02\x01\x02\x01n\x02\xac\x02\x02\x01\0\x02\xac\x02";
        assert_eq!(record.bytes(), expected);
        let replay = Replay::decode([record.bytes(), b"\x04\x01x"]).expect("valid records");
        assert_eq!(replay.local, [b"x"]);
        let keys = ["/STATS/decr/ken/a/0", "/STATS/incr/key/a/0", "k"];
        assert_eq!(
            replay.entries,
            keys.map(|key| (key, version)).into_iter().collect()
        );
    }

    #[test]
    fn malformed_payloads_are_rejected() {
        for payload in [
            &b"\x05"[..],
            b"\0\0\x01k\x01\x01",
            b"\x02\x01\x01k\x01\x01",
            b"\x02\0\x01\xff\x01\x01",
            b"\x02\0\x01k\x01",
            b"\x04\x02x",
        ] {
            assert_eq!(Replay::decode([payload]), None, "{payload:?}");
        }
    }
}
