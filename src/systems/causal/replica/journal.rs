//! The bytes of a replica's journal, and the recovery of a store from them (spec 6.11).
//!
//! An entry is a header and a body. The header has these big-endian fields:
//!
//! | bytes | field |
//! |---|---|
//! | 8 | the length of the body |
//! | 8 | the journal's id |
//! | 8 | the length of the journal that was synced when the entry was written |
//! | 4 | the CRC-32 of the body |
//! | 4 | the CRC-32 of the entry's offset and the fields above |
//!
//! An entry is thus valid only at its own position in its own journal. As in Alagappan et al., "Protocol-Aware Recovery
//! for Consensus-Based Storage" (FAST 2018), a later entry proves that invalid bytes were durable, and so are damaged
//! rather than torn.
//!
//! No later entry survives a cut. So after each sync, the header of the first entry is written again with the new synced
//! length. This *mark* is not synced itself: it is exact after a kill, and may be too low after a power failure, but never
//! too high. It lies within one sector, which a disk writes whole or not at all.
//!
//! A journal ends with the byte [`END`], which each append overwrites. Without it, a journal that was cut between two
//! entries would equal an earlier state of itself.
//!
//! Models: `causal/damage`, `causal/repairs`, `causal/losses`, `causal/walks`.

use std::ops::Range;

use bytes::Bytes;

use super::{Store, Update};
use crate::{Clock, Settings};

const HEADER: usize = 32;

/// The last byte of a journal of [`Format::Sealed`]. No entry starts with it.
pub const END: u8 = 0xff;

/// The length of a header of [`Format::Plain`].
const PLAIN_HEADER: usize = 12;

/// The unit in which a disk may fail to persist an unsynced write.
const SECTOR: usize = 512;

/// The layout of a journal's entries.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Format {
    /// The layout of earlier releases: the body's length, its CRC-32, and the body.
    Plain,
    /// The current layout, with the journal's id. The first entry is a label, which is synced before the journal is
    /// used.
    Sealed(u64),
}

/// A range of a journal that holds no valid entry.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Gap {
    /// The position in the journal.
    pub bytes: Range<usize>,
    /// Whether a crash can have left the bytes. Otherwise they are damaged.
    pub is_torn: bool,
    /// The number of valid updates before the gap.
    pub preceding: usize,
}

/// The result of reading a journal.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Contents {
    /// The positions of the bodies of the valid entries, except the label.
    pub bodies: Vec<Range<usize>>,
    /// The invalid ranges, in order. An empty range stands for a missing [`END`].
    pub gaps: Vec<Gap>,
    /// The end of the last valid entry.
    pub end: usize,
}

/// The fields of a header that passed its checks.
struct Header {
    body: Range<usize>,
    checksum: u32,
    synced: usize,
}

/// Returns the entry that holds `body` at `offset` of the journal `id`, of which `synced` bytes are durable, and
/// an [`END`] after it.
pub fn seal(id: u64, offset: u64, synced: u64, body: &[u8]) -> Vec<u8> {
    let mut entry = Vec::with_capacity(HEADER + body.len() + 1);
    for field in [body.len() as u64, id, synced] {
        entry.extend(field.to_be_bytes());
    }
    entry.extend(crc32fast::hash(body).to_be_bytes());
    entry.extend(header_checksum(offset, &entry).to_be_bytes());
    entry.extend(body);
    entry.push(END);
    entry
}

/// Returns the new first bytes of the journal `id` with this `label`, which record that `synced` bytes are durable.
pub(crate) fn mark(id: u64, synced: u64, label: &[u8]) -> Vec<u8> {
    let mut entry = seal(id, 0, synced, label);
    entry.truncate(HEADER);
    entry
}

fn header_checksum(offset: u64, fields: &[u8]) -> u32 {
    let mut bytes = [0; 8 + HEADER - 4];
    bytes[..8].copy_from_slice(&offset.to_be_bytes());
    bytes[8..].copy_from_slice(fields);
    crc32fast::hash(&bytes)
}

fn field<const N: usize>(journal: &[u8], offset: usize) -> Option<[u8; N]> {
    journal.get(offset..)?.first_chunk().copied()
}

impl Format {
    /// Infers the format of a journal whose checkpoint is lost, from its first valid header.
    pub fn detect(journal: &[u8]) -> Self {
        let sealed = (0..journal.len()).find_map(|offset| {
            // Zeroed ranges are long, and no id is 0.
            let id = u64::from_be_bytes(field(journal, offset + 8)?);
            let format = (id != 0).then_some(Self::Sealed(id))?;
            format.header(journal, offset).map(|_| format)
        });
        sealed.unwrap_or(Self::Plain)
    }

    /// Returns the position of the body of the entry at `offset`, if that entry is valid.
    pub fn body(self, journal: &[u8], offset: usize) -> Option<Range<usize>> {
        self.entry(journal, offset).map(|header| header.body)
    }

    const fn header_len(self) -> usize {
        match self {
            Self::Plain => PLAIN_HEADER,
            Self::Sealed(_) => HEADER,
        }
    }

    fn header(self, journal: &[u8], offset: usize) -> Option<Header> {
        let long = |at| field(journal, offset + at).map(u64::from_be_bytes);
        let short = |at| field(journal, offset + at).map(u32::from_be_bytes);
        // Bodies are never empty, because zero-filled space would look like such an entry.
        let len = long(0).filter(|len| *len > 0)?;
        let (checksum, synced) = match self {
            Self::Plain => (short(8)?, offset),
            Self::Sealed(id) => {
                let fields = journal.get(offset..offset + HEADER - 4)?;
                if long(8)? != id || short(28)? != header_checksum(offset as u64, fields) {
                    return None;
                }
                (short(24)?, usize::try_from(long(16)?).ok()?)
            }
        };
        let start = offset + self.header_len();
        let end = start.saturating_add(usize::try_from(len).unwrap_or(usize::MAX));
        Some(Header {
            body: start..end,
            checksum,
            synced,
        })
    }

    fn entry(self, journal: &[u8], offset: usize) -> Option<Header> {
        let header = self.header(journal, offset)?;
        let body = journal.get(header.body.clone())?;
        (crc32fast::hash(body) == header.checksum).then_some(header)
    }

    /// Returns the offset of the first valid entry after `start`, or the length of the journal.
    fn next_entry(self, journal: &[u8], start: usize) -> usize {
        // Plain headers have no checksum, so a body full of small numbers would make the search quadratic.
        let mut budget = 64 * journal.len();
        let next = (start + 1..journal.len()).find(|offset| {
            let body = self.header(journal, *offset).map(|header| header.body);
            let body = body.filter(|body| body.end <= journal.len() && body.len() <= budget);
            body.is_some_and(|body| {
                budget -= body.len();
                self.entry(journal, *offset).is_some()
            })
        });
        next.unwrap_or(journal.len())
    }

    /// Returns whether an interrupted append can have left the invalid entry at `start`: it is cut short, or has zeros
    /// in place of a sector.
    fn looks_torn(self, journal: &[u8], start: usize) -> bool {
        let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
        let header = self.header(journal, start);
        let end = (header.as_ref()).map_or(start + self.header_len(), |header| header.body.end);
        if end > journal.len() {
            // If the rest of the file matches the checksum, only the length is wrong.
            return header.is_none_or(|header| {
                crc32fast::hash(&journal[header.body.start..]) != header.checksum
            });
        }
        let mut sectors = (start / SECTOR..end.div_ceil(SECTOR)).map(|sector| sector * SECTOR);
        let has_hole = sectors.any(|sector| {
            let part = &journal[sector.max(start)..journal.len().min(sector + SECTOR)];
            match part {
                // The sector is as it was before the append.
                [END, rest @ ..] if sector <= start => is_zero(rest),
                // A length begins with zeros of its own.
                _ => (sector > start || part.len() >= size_of::<u64>()) && is_zero(part),
            }
        });
        // Earlier releases also allowed zeros from any byte on.
        has_hole || (self == Self::Plain && is_zero(&journal[end - 1..]))
    }

    /// Finds all valid entries of a journal, and classifies the ranges between them.
    pub fn scan(self, journal: &[u8]) -> Contents {
        let mut contents = Contents::default();
        let has_label = self != Self::Plain;
        // The length that is known to have been durable. It includes at least the start of a label.
        let mut synced = usize::from(has_label);
        let mut offset = 0;
        loop {
            if let Some(header) = self.entry(journal, offset) {
                synced = synced.max(header.synced);
                let is_label = has_label && offset == 0;
                offset = header.body.end;
                contents.end = offset;
                contents.bodies.extend((!is_label).then_some(header.body));
                continue;
            }
            let is_complete = if has_label {
                offset >= synced && journal[offset..] == [END]
            } else {
                offset == journal.len()
            };
            if is_complete {
                break;
            }
            let next = self.next_entry(journal, offset);
            contents.gaps.push(Gap {
                bytes: offset..next,
                is_torn: self.looks_torn(journal, offset),
                preceding: contents.bodies.len(),
            });
            offset = next;
            if offset == journal.len() {
                break;
            }
        }
        for gap in &mut contents.gaps {
            gap.is_torn &= gap.bytes.start >= synced;
        }
        contents
    }

    /// Applies all valid entries of a journal to `store`. This is safe after a gap, because a message waits until its
    /// dependencies are delivered. An entry that is no update of this group counts as a damaged gap.
    pub fn replay(self, journal: &Bytes, store: &mut Store, settings: &Settings) -> Contents {
        let mut contents = self.scan(journal);
        let mut preceding = 0;
        contents.bodies.retain(|body| {
            let update = Update::from_bytes(&journal.slice(body.clone()));
            let is_applied = update.is_ok_and(|update| store.apply(settings, &update).is_ok());
            if is_applied {
                preceding += 1;
            } else {
                contents.gaps.push(Gap {
                    bytes: body.start - self.header_len()..body.end,
                    is_torn: false,
                    preceding,
                });
            }
            is_applied
        });
        contents.gaps.sort_by_key(|gap| gap.bytes.start);
        contents
    }
}

/// Returns a lower bound on the clock that a store had before its journal was damaged. `checkpoint` is the store
/// without the journal, and `salvaged` has the valid entries applied.
///
/// A replica delivers its own messages at once, so one that now waits has lost a dependency.
pub fn clock_before_damage(settings: &Settings, checkpoint: &Store, salvaged: &Store) -> Clock {
    let own = |store: &Store| {
        let ids = store.waiting().filter(|id| id.member == settings.me);
        ids.collect::<std::collections::BTreeSet<_>>()
    };
    let before = own(checkpoint);
    let after = own(salvaged);
    let mut clock = salvaged.clock().clone();
    for id in after.difference(&before) {
        clock.set(id.member, id.seq.max(clock.get(id.member)));
    }
    clock
}

/// Returns the number of messages that `store` lacks to reach the clock `floor`.
pub fn shortfall(store: &Store, floor: &Clock) -> u64 {
    let pairs = floor.entries().iter().zip(store.clock().entries());
    let missing = pairs.map(|(floor, count)| floor.saturating_sub(*count));
    missing.fold(0, u64::saturating_add)
}
