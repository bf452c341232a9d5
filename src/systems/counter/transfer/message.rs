//! The messages with which one replica transfers its entries to another (CTR-23).

use std::ops::ControlFlow;

use serde::Serialize;
use xxhash_rust::xxh3::Xxh3Default;

use super::SLICE_LEN;
use super::entries::{Entries, Version};
use super::table::Table;

/// A message from a sender to a receiver. The receiver answers each one with a [`Reply`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Message {
    /// Asks the receiver in which of these key ranges its entries differ from the sender's.
    Compare(Vec<RangeDigest>),
    /// Asks the receiver to join these entries into its own.
    Merge {
        entries: Entries,
        /// The number of hops within which the sender has caught up with all nodes (CTR-25). Set only if this message
        /// gives the receiver all of the sender's remaining entries.
        depth: Option<u8>,
    },
}

impl Message {
    /// Returns the number of entries that the message carries.
    pub fn entry_count(&self) -> usize {
        match self {
            Self::Compare(_) => 0,
            Self::Merge { entries, .. } => entries.len(),
        }
    }

    /// Splits the message into at least one slice, each of which takes a receiver a short time. Receiving them in order
    /// has the effect of the message, and their concatenated replies are its reply.
    pub fn into_slices(self) -> Vec<Self> {
        self.into_slices_of(SLICE_LEN)
    }

    /// Like [`Message::into_slices`], with at most `max_len` entries in each slice of a merge.
    pub fn into_slices_of(self, max_len: usize) -> Vec<Self> {
        let mut slices = Vec::new();
        match self {
            Self::Compare(ranges) => {
                let mut slice = Vec::new();
                let mut len = 0_u64;
                // The ranges of a report have the length 0, so they stay together.
                for range in ranges {
                    len = len.saturating_add(range.len);
                    if len > max_len as u64 && !slice.is_empty() {
                        slices.push(Self::Compare(std::mem::take(&mut slice)));
                        len = range.len;
                    }
                    slice.push(range);
                }
                slices.push(Self::Compare(slice));
            }
            Self::Merge { entries, depth } if entries.len() > max_len => {
                for start in (0..entries.len()).step_by(max_len) {
                    let end = entries.len().min(start + max_len);
                    let mut slice = Entries::default();
                    for (key, version) in (start..end).map(|index| entries.get(index)) {
                        slice.push(key, version);
                    }
                    slices.push(Self::Merge {
                        entries: slice,
                        depth: depth.filter(|_| end == entries.len()),
                    });
                }
            }
            small @ Self::Merge { .. } => slices.push(small),
        }
        slices
    }
}

/// The receiver's answer: for each range of a [`Message::Compare`], whether its entries differ. Empty for a
/// [`Message::Merge`].
pub type Reply = Vec<bool>;

/// A digest of the sender's entries from `first` to `last`, inclusive.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct RangeDigest {
    pub first: String,
    pub last: String,
    /// The number of the sender's entries in the range, which bounds the receiver's scan.
    pub len: u64,
    /// The 128-bit XXH3 hash of the range's keys and versions. Peers are trusted, so it need not resist forgery.
    pub digest: [u8; 16],
}

impl RangeDigest {
    /// Returns the digest of the entries of `page` at `indices`, which must not be empty.
    pub(super) fn of(page: &Entries, indices: std::ops::Range<usize>) -> Self {
        let mut digester = Digester::new();
        for (key, version) in indices.clone().map(|index| page.get(index)) {
            digester.add(key, version);
        }
        digester.finish(page.key(indices.start), page.key(indices.end - 1))
    }

    /// Returns whether the entries of `table` in this key range differ from the sender's.
    pub(super) fn differs<E>(&self, table: &dyn Table<Error = E>) -> Result<bool, E> {
        let mut digester = Digester::new();
        table.scan(&self.first, &mut |key, version| {
            if key > self.last.as_str() || digester.len > self.len {
                return ControlFlow::Break(());
            }
            digester.add(key, version);
            ControlFlow::Continue(())
        })?;
        Ok(digester.finish("", "").digest != self.digest)
    }
}

/// Computes the digest of ascending entries.
pub(super) struct Digester {
    hasher: Xxh3Default,
    len: u64,
}

impl Digester {
    pub(super) fn new() -> Self {
        Self {
            hasher: Xxh3Default::new(),
            len: 0,
        }
    }

    pub(super) fn add(&mut self, key: &str, version: Version) {
        let numbers = [key.len() as u64, version.priority, version.total];
        self.hasher
            .update(numbers.map(u64::to_be_bytes).as_flattened());
        self.hasher.update(key.as_bytes());
        self.len += 1;
    }

    pub(super) fn finish(&self, first: &str, last: &str) -> RangeDigest {
        RangeDigest {
            first: first.to_owned(),
            last: last.to_owned(),
            len: self.len,
            digest: self.hasher.digest128().to_be_bytes(),
        }
    }
}
