//! The framing of records, and their recovery after a crash (CTR-35).
//!
//! A record is the log's id, its sequence number, the length of its payload, the payload, and the XXH3 hash of all that.
//! Numbers have eight bytes, in little-endian order. Clients never learn the id, so a key cannot imitate a record.

use std::collections::BTreeMap;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use super::anchor::Mark;
use super::{Checkpoint, Config, Defect, File, Wal};

const NUMBER_SIZE: usize = size_of::<u64>();
const HEADER_SIZE: usize = 3 * NUMBER_SIZE;

/// The flag in a sequence number which says that the previous record may not have been durable. A power failure can
/// then keep this record and lose that one.
const FOLLOWS_UNSYNCED: u64 = 1 << 63;

/// The number of bytes at the end of a file that are searched for records if both anchors are missing.
const UNANCHORED_BYTES: u64 = 256 << 20;

pub(super) fn encode_record(
    id: u64,
    sequence: u64,
    follows_unsynced: bool,
    payload: &[u8],
) -> Vec<u8> {
    let mut record = Vec::with_capacity(HEADER_SIZE + payload.len() + NUMBER_SIZE);
    let flag = if follows_unsynced {
        FOLLOWS_UNSYNCED
    } else {
        0
    };
    let header = [id, sequence | flag, payload.len() as u64];
    record.extend(header.map(u64::to_le_bytes).as_flattened());
    record.extend(payload);
    record.extend(xxh3_64(&record).to_le_bytes());
    record
}

fn number(bytes: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*bytes.get(offset..)?.first_chunk()?))
}

/// Returns the payload of the record at the start of `bytes`, if it is intact.
fn decode_payload<'a>(bytes: &'a [u8], config: &Config) -> Option<&'a [u8]> {
    let len = usize::try_from(number(bytes, 2 * NUMBER_SIZE)?).ok()?;
    let end = len.checked_add(HEADER_SIZE)?;
    let is_intact = number(bytes, end)? == xxh3_64(&bytes[..end]);
    (is_intact || config.has(Defect::NoChecksum)).then(|| &bytes[HEADER_SIZE..end])
}

/// The contents of a log after a crash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recovered {
    checkpoint: Checkpoint,
    /// The contents of `area`.
    bytes: Vec<u8>,
    /// The payloads of the intact records by sequence number, including folded ones that were not yet overwritten.
    records: BTreeMap<u64, Range<usize>>,
    /// The sequence number of the last record that counts: it was durable, or follows such a one without a gap.
    last: u64,
    /// The sequence number of the last record that is known to have been written.
    written: u64,
    /// The position in the file of the header of the record after `last`, if that record is broken.
    torn: Option<Range<u64>>,
    /// The part of the file that was searched.
    area: Range<u64>,
    /// Whether an anchor gave the position of `area`. Otherwise the end of the file was searched.
    has_anchor: bool,
}

impl Recovered {
    /// Reads the records of the log that `checkpoint` names. `wal` is the result of [`Wal::open`].
    pub fn read<F: File>(
        file: &F,
        config: Config,
        wal: Option<&Wal>,
        checkpoint: Checkpoint,
    ) -> Result<Self, F::Error> {
        let size = file.size()?;
        let area = wal.map_or(size.saturating_sub(UNANCHORED_BYTES)..size, Wal::area);
        let mut bytes = vec![0; (area.end - area.start) as usize];
        file.read(area.start, &mut bytes)?;
        let id = checkpoint.id.to_le_bytes();
        let mut records = BTreeMap::new();
        let mut broken = BTreeMap::new();
        let mark = Mark::read(file, &config, checkpoint.id)?;
        // Without the mark, damage to the last records would pass for a torn write.
        let mut last = checkpoint.folded.max(mark.durable);
        let mut offset = 0;
        while let Some(skipped) = bytes[offset..]
            .windows(id.len())
            .position(|found| found == id)
        {
            offset += skipped;
            let flagged = number(&bytes, offset + NUMBER_SIZE).unwrap_or_default();
            let sequence = flagged & !FOLLOWS_UNSYNCED;
            if let Some(payload) = decode_payload(&bytes[offset..], &config) {
                let start = offset + HEADER_SIZE;
                offset = start + payload.len();
                records.insert(sequence, start..offset);
                // A record without the flag was written after all earlier ones were durable, so a gap before it is
                // damage.
                if flagged == sequence {
                    last = last.max(sequence);
                }
            } else {
                let start = area.start + offset as u64;
                broken.insert(sequence, start..start + HEADER_SIZE as u64);
                // The length in a broken record cannot be trusted, so the search goes on at the next byte.
                offset += 1;
            }
        }
        // Later records may include the counts of a missing one, and would restore only a part of its commit.
        let end = records.keys().next_back().copied().unwrap_or_default();
        while last < end && (records.contains_key(&(last + 1)) || config.has(Defect::GapIgnored)) {
            last += 1;
            // Only the seeded bug gets here without a record.
            records.entry(last).or_default();
        }
        Ok(Self {
            checkpoint,
            bytes,
            records,
            last,
            written: mark.written.max(end),
            torn: broken.remove(&last.saturating_add(1)),
            area,
            has_anchor: wal.is_some(),
        })
    }

    /// Returns the payloads of all intact records, in order. The first ones may be folded, and have gaps.
    pub fn all(&self) -> impl Iterator<Item = &[u8]> {
        self.records
            .values()
            .map(|payload| &self.bytes[payload.clone()])
    }

    /// Returns the payloads of the intact records that the database lacks, in order.
    pub fn unfolded(&self) -> impl Iterator<Item = &[u8]> {
        let records = self.records.iter();
        let unfolded = records
            .filter(|(sequence, _)| self.checkpoint.folded < **sequence && **sequence <= self.last);
        unfolded.map(|(_, payload)| &self.bytes[payload.clone()])
    }

    /// Returns the number of records that were durable, but are neither folded nor intact. A crash alone leaves none.
    pub fn lost(&self) -> u64 {
        self.last - self.checkpoint.folded - self.unfolded().count() as u64
    }

    /// Returns the number of unsynced records that are known to be lost, as a power failure can cause.
    pub fn discarded(&self) -> u64 {
        self.written.saturating_sub(self.last)
    }

    /// Returns the position of the log if it is damaged: records are lost, or no anchor protects them from the database.
    /// The store must then be rebuilt.
    pub fn damage(&self) -> Option<Range<u64>> {
        let is_exposed = !self.has_anchor && self.unfolded().next().is_some();
        (self.lost() > 0 || is_exposed).then(|| self.area.clone())
    }

    /// Returns the position of the header of an incomplete last record, if one is recognizable. Otherwise returns that
    /// of the log, if records are [discarded](Self::discarded).
    pub fn torn(&self) -> Option<Range<u64>> {
        let area = (self.discarded() > 0).then(|| self.area.clone());
        self.torn.clone().or(area)
    }

    /// Returns the checkpoint that the database must store together with the unfolded records.
    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            folded: self.last,
            ..self.checkpoint
        }
    }
}
