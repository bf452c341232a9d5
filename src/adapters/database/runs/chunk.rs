//! Chunks: consecutive records of a sorted run, packed into one redb record.
//!
//! A chunk's key is its run number and its last record key, so a record can only be in the first chunk at or after its
//! key. Inside, keys and values alternate, each with a four-byte length prefix. Numbers are big-endian.
//!
//! A chunk is stored in LZ4's block format if that makes it smaller. A counter's entries repeat their writers' names,
//! so they shrink to a fraction, and so does the work of every merge of runs.

use std::ops::Range;

use super::{Filters, ReadableRuns, RunTable};
use crate::database::salvage::Gap;

/// The capacity of a chunk with its key. Even a chunk that does not shrink then fits into a redb page of 16 KiB.
const ROOM: usize = (16 << 10) - 32;

/// The first byte of a compressed chunk, which is followed by its plain size. No length prefix begins with it, because
/// a value in redb has at most 3 GiB.
const COMPRESSED: u8 = 0xff;

/// The factor by which LZ4 can shrink its input at most.
const MAX_RATIO: usize = 255;

/// The size of a length prefix, in bytes.
const LENGTH: usize = 4;

/// A builder that packs sorted records into chunks.
#[derive(Default)]
pub(super) struct Chunks {
    /// The encoded chunks, each with the byte range of its last key.
    chunks: Vec<(Vec<u8>, Range<usize>)>,
    bytes: usize,
}

impl Chunks {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether this record fits into the current chunk.
    pub(super) fn has_room(&self, key: &[u8], value: &[u8]) -> bool {
        let last = self.chunks.last();
        last.is_some_and(|(chunk, _)| chunk.len() + size(key, value) + key.len() <= ROOM)
    }

    /// Appends a record, whose key must be greater than all previous keys.
    pub(super) fn push(&mut self, key: &[u8], value: &[u8]) {
        if !self.has_room(key, value) {
            self.chunks.push((Vec::with_capacity(ROOM), 0..0));
        }
        if let Some((chunk, last)) = self.chunks.last_mut() {
            *last = put(key, chunk);
            put(value, chunk);
        }
        self.bytes += size(key, value);
    }

    /// Writes the chunks to `table`, as the next chunks of run number `run`.
    pub(super) fn store(
        &self,
        table: &mut RunTable<'_>,
        run: u64,
        filters: Option<&Filters>,
    ) -> Result<(), redb::Error> {
        for (chunk, last) in &self.chunks {
            filters.inspect(|filters| filters.add(run, chunk));
            table.insert(
                &*name(run, &chunk[last.clone()]),
                compress(chunk).as_deref().unwrap_or(chunk),
            )?;
        }
        Ok(())
    }
}

/// Returns the compressed form of a chunk, if that is smaller.
fn compress(chunk: &[u8]) -> Option<Vec<u8>> {
    let size = u32::try_from(chunk.len()).ok()?.to_be_bytes();
    let compressed = [&[COMPRESSED], &size[..], &lz4_flex::block::compress(chunk)].concat();
    (compressed.len() < chunk.len()).then_some(compressed)
}

/// Returns the records of a stored chunk.
pub(super) fn decompress(stored: &[u8]) -> Result<Vec<u8>, redb::Error> {
    let [COMPRESSED, rest @ ..] = stored else {
        return Ok(stored.to_vec());
    };
    let chunk = rest.split_first_chunk().and_then(|(size, block)| {
        let size = u32::from_be_bytes(*size) as usize;
        // A false size must not allocate gigabytes.
        if size / MAX_RATIO > block.len() {
            return None;
        }
        let chunk = lz4_flex::block::decompress(block, size).ok()?;
        (chunk.len() == size).then_some(chunk)
    });
    chunk.ok_or_else(|| redb::Error::Corrupted("a chunk of a run cannot be decompressed".into()))
}

/// Returns a chunk that holds one record.
pub(super) fn of_record(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut chunk = Vec::with_capacity(size(key, value));
    put(key, &mut chunk);
    put(value, &mut chunk);
    chunk
}

/// Returns the number of records in a row of a run table. The manifest's row has an empty key, and no records.
pub(crate) fn chunk_len(key: &[u8], stored: &[u8]) -> u64 {
    if key.is_empty() {
        return 0;
    }
    decompress(stored).map_or(0, |chunk| records(&chunk).count() as u64)
}

/// Returns the positions of a chunk's records, up to the first that is malformed.
pub(super) fn records(chunk: &[u8]) -> impl Iterator<Item = RecordSpan> {
    let at = |start| RecordSpan::checked_at(chunk, start);
    std::iter::successors(at(0), move |record| at(record.value.end))
}

/// Returns the chunks of a run that hold keys at or after `first`.
pub(super) fn of_run<'t, T: ReadableRuns>(
    table: &'t T,
    run: u64,
    first: &[u8],
) -> Result<impl Iterator<Item = Result<Vec<u8>, redb::Error>> + use<'t, T>, redb::Error> {
    let chunks = table.range(&*name(run, first)..&*end(run))?;
    Ok(chunks.map(|chunk| decompress(chunk?.1.value())))
}

/// Looks up a key in a run.
pub(super) fn find(
    table: &impl ReadableRuns,
    run: u64,
    key: &[u8],
) -> Result<Option<Vec<u8>>, redb::Error> {
    let Some(chunk) = of_run(table, run, key)?.next().transpose()? else {
        return Ok(None);
    };
    let found = RecordSpan::seek(&chunk, key)?;
    Ok((chunk[found.key] == *key).then(|| chunk[found.value].to_vec()))
}

/// Returns the smallest key that is greater than all keys of a run.
pub(super) fn key_behind(table: &impl ReadableRuns, run: u64) -> Result<Vec<u8>, redb::Error> {
    let start = name(run, &[]);
    let last = table.range(&*start..&*end(run))?.next_back().transpose()?;
    let behind = last.map(|(name, _)| [&name.value()[start.len()..], &[0]].concat());
    Ok(behind.unwrap_or_default())
}

/// Removes the chunks of a run that end before `key`, or all chunks if `key` is `None`.
pub(super) fn remove_before(
    table: &mut RunTable<'_>,
    run: u64,
    key: Option<&[u8]>,
) -> Result<(), redb::Error> {
    let end = key.map_or_else(|| end(run), |key| name(run, key));
    Ok(table.retain_in(&*name(run, &[])..&*end, |_, _| false)?)
}

/// Returns the record keys that a run may have lost with a gap among the chunks, or `None` if the gap is outside it.
/// The lost records lie between the last keys of the intact chunks on either side.
pub(super) fn lost_keys(gap: &Gap, run: u64) -> Option<Gap> {
    let start = name(run, &[]);
    let overlaps = gap.after.as_ref().is_none_or(|after| *after < end(run))
        && gap.before.as_ref().is_none_or(|before| *before > start);
    let last_key = |name: &Option<Vec<u8>>| Some(name.as_ref()?.strip_prefix(&*start)?.to_vec());
    overlaps.then(|| Gap {
        after: last_key(&gap.after),
        before: last_key(&gap.before),
    })
}

/// The position of a record in its chunk.
pub(super) struct RecordSpan {
    pub(super) key: Range<usize>,
    pub(super) value: Range<usize>,
}

impl RecordSpan {
    /// Locates the record that begins at offset `start`.
    pub(super) fn at(chunk: &[u8], start: usize) -> Result<Self, redb::Error> {
        let place = Self::checked_at(chunk, start);
        place.ok_or_else(|| redb::Error::Corrupted("a chunk of a run ends too early".into()))
    }

    fn checked_at(chunk: &[u8], start: usize) -> Option<Self> {
        let key = part(chunk, start)?;
        let value = part(chunk, key.end)?;
        Some(Self { key, value })
    }

    /// Locates the first record at or after `first`, which must not exceed the chunk's last key.
    pub(super) fn seek(chunk: &[u8], first: &[u8]) -> Result<Self, redb::Error> {
        let mut place = Self::at(chunk, 0)?;
        while chunk[place.key.clone()] < *first {
            place = Self::at(chunk, place.value.end)?;
        }
        Ok(place)
    }
}

fn name(run: u64, last: &[u8]) -> Vec<u8> {
    [&run.to_be_bytes(), last].concat()
}

/// Returns an exclusive upper bound for the redb keys of a run's chunks.
fn end(run: u64) -> Vec<u8> {
    name(run.saturating_add(1), &[])
}

fn size(key: &[u8], value: &[u8]) -> usize {
    2 * LENGTH + key.len() + value.len()
}

fn put(part: &[u8], chunk: &mut Vec<u8>) -> Range<usize> {
    // The cast is safe, because redb rejects a chunk with a part that is too long for 32 bits.
    chunk.extend((part.len() as u32).to_be_bytes());
    chunk.extend(part);
    chunk.len() - part.len()..chunk.len()
}

fn part(chunk: &[u8], start: usize) -> Option<Range<usize>> {
    let (length, rest) = chunk.get(start..)?.split_first_chunk()?;
    let length = u32::from_be_bytes(*length) as usize;
    (length <= rest.len()).then(|| start + LENGTH..start + LENGTH + length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn repetitive() -> Vec<u8> {
        let records = [b"a", b"b"].map(|key| of_record(key, &[7; 40]));
        records.concat()
    }

    /// Stores must open in later releases.
    #[test]
    fn plain_and_compressed_chunks_are_read() -> Result<(), redb::Error> {
        // LZ4's sequences are ten literals and a match, five and a match, and five last literals.
        let compressed = [
            &b"\xff\0\0\0\x62"[..],
            b"\xaf\0\0\0\x01a\0\0\0\x28\x07\x01\0\x14",
            b"\x5f\0\0\0\x01b\x31\0\x14",
            b"\x50\x07\x07\x07\x07\x07",
        ];
        for stored in [repetitive(), compressed.concat()] {
            assert_eq!(decompress(&stored)?, repetitive());
            assert_eq!(chunk_len(b"name", &stored), 2);
        }
        Ok(())
    }

    #[test]
    fn chunk_is_compressed_only_if_it_shrinks() {
        assert!(compress(&repetitive()).is_some());
        assert_eq!(compress(&of_record(b"a", b"one")), None);
    }

    #[test]
    fn fuzz_compressed_chunks() {
        crate::fuzzer(compress(&repetitive())).run(|stored| {
            let Ok(chunk) = decompress(stored) else {
                return false;
            };
            assert!(chunk.len() <= MAX_RATIO * stored.len());
            true
        });
    }

    #[test]
    fn fuzz_chunks() {
        let sample = [of_record(b"a", b"one"), of_record(b"z", b"")].concat();
        crate::fuzzer([sample]).run(|chunk| {
            let Ok(RecordSpan { key, value }) = RecordSpan::seek(chunk, b"m") else {
                return false;
            };
            let record = &chunk[key.start - LENGTH..value.end];
            assert_eq!(of_record(&chunk[key], &chunk[value]), record);
            true
        });
    }
}
