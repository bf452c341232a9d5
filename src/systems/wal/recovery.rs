//! The framing of records, and their recovery after a crash (CTR-35).
//!
//! A record is the log's id, its sequence number, the length of its payload, the payload, and the XXH3 hash of all that.
//! Numbers have eight bytes, in little-endian order. Clients never learn the id, so a key cannot imitate a record.

use std::collections::BTreeMap;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use super::anchor::Mark;
use super::{Checkpoint, Config, File, Wal};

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

/// Returns the position of the payload of the record at `start`, unless the record reaches beyond `bytes`.
fn payload_at(bytes: &[u8], start: usize) -> Option<Range<usize>> {
    let len = usize::try_from(number(bytes, start + 2 * NUMBER_SIZE)?).ok()?;
    let end = len.checked_add(start + HEADER_SIZE)?;
    number(bytes, end).map(|_| start + HEADER_SIZE..end)
}

/// Returns the position of the payload of the record at `start`, if the record is intact.
fn intact_payload_at(bytes: &[u8], start: usize) -> Option<Range<usize>> {
    let payload = payload_at(bytes, start)?;
    let checksum = xxh3_64(&bytes[start..payload.end]);
    (number(bytes, payload.end)? == checksum).then_some(payload)
}

/// The contents of a log after a crash.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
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
        let mut scan = Scan::begin(file, &config, wal, checkpoint)?;
        scan.find_records();
        Ok(scan.finish())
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

/// A search of the log's area for records.
struct Scan {
    log: Recovered,
    /// The positions in the file of the headers of broken records, by sequence number.
    broken: BTreeMap<u64, Range<u64>>,
}

impl Scan {
    /// Reads the area and the mark.
    fn begin<F: File>(
        file: &F,
        config: &Config,
        wal: Option<&Wal>,
        checkpoint: Checkpoint,
    ) -> Result<Self, F::Error> {
        let size = file.size()?;
        let area = wal.map_or(size.saturating_sub(UNANCHORED_BYTES)..size, Wal::area);
        let mut bytes = vec![0; (area.end - area.start) as usize];
        file.read(area.start, &mut bytes)?;
        let mark = Mark::read(file, config, checkpoint.id)?;
        let log = Recovered {
            checkpoint,
            bytes,
            records: BTreeMap::new(),
            // Without the mark, damage to the last records would pass for a torn write.
            last: checkpoint.folded.max(mark.durable),
            written: mark.written,
            torn: None,
            area,
            has_anchor: wal.is_some(),
        };
        Ok(Self {
            log,
            broken: BTreeMap::new(),
        })
    }

    fn find_records(&mut self) {
        let mut offset = 0;
        while let Some(start) = self.next_header(offset) {
            offset = self.add(start, intact_payload_at(&self.log.bytes, start));
        }
    }

    /// Returns the first position of the log's id from `offset` on.
    fn next_header(&self, offset: usize) -> Option<usize> {
        let id = self.log.checkpoint.id.to_le_bytes();
        let mut windows = self.log.bytes[offset..].windows(id.len());
        Some(offset + windows.position(|found| found == id)?)
    }

    /// Adds the record at `start`, which is broken if it has no payload. Returns the offset at which the search goes on.
    fn add(&mut self, start: usize, payload: Option<Range<usize>>) -> usize {
        let Self { log, broken } = self;
        let flagged = number(&log.bytes, start + NUMBER_SIZE).unwrap_or_default();
        let sequence = flagged & !FOLLOWS_UNSYNCED;
        let Some(payload) = payload else {
            let header = log.area.start + start as u64;
            broken.insert(sequence, header..header + HEADER_SIZE as u64);
            // The length in a broken record cannot be trusted, so the search goes on at the next byte.
            return start + 1;
        };
        log.records.insert(sequence, payload.clone());
        // A record without the flag was written after all earlier ones were durable, so a gap before it is damage.
        if flagged == sequence {
            log.last = log.last.max(sequence);
        }
        payload.end
    }

    /// Returns the greatest sequence number of an intact record, or 0.
    fn end(&self) -> u64 {
        self.log.records.keys().next_back().copied().unwrap_or(0)
    }

    /// Returns the log, which ends at the first gap among its unsynced records.
    fn finish(self) -> Recovered {
        let end = self.end();
        let Self {
            mut log,
            mut broken,
        } = self;
        // Later records may include the counts of a missing one, and would restore only a part of its commit.
        while log.last < end && log.records.contains_key(&(log.last + 1)) {
            log.last += 1;
        }
        log.written = log.written.max(end);
        log.torn = broken.remove(&log.last.saturating_add(1));
        log
    }
}
