//! The records of a run, many to a record of redb.
//!
//! A chunk stands under the number of its run and its last key, so the first one from a key on is the only one that can
//! have it. In it, keys and values take turns, each behind its length in four bytes. Numbers are big-endian.

use std::ops::Range;

use super::{ReadableRuns, RunTable};

/// Bytes of a chunk with its key that fill a page of redb, which takes a power of two.
const ROOM: usize = (16 << 10) - 32;

/// Bytes of a length.
const LENGTH: usize = 4;

/// Chunks in the making.
#[derive(Default)]
pub(super) struct Chunks {
    /// Each with the place of its last key.
    chunks: Vec<(Vec<u8>, Range<usize>)>,
    bytes: usize,
}

impl Chunks {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether this record would not begin another chunk.
    pub(super) fn has_room(&self, key: &[u8], value: &[u8]) -> bool {
        let last = self.chunks.last();
        last.is_some_and(|(chunk, _)| chunk.len() + size(key, value) + key.len() <= ROOM)
    }

    /// Appends a record, whose key is above all before it.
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

    /// Appends them to a run.
    pub(super) fn store(&self, table: &mut RunTable<'_>, run: u64) -> Result<(), redb::Error> {
        for (chunk, last) in &self.chunks {
            table.insert(&*name(run, &chunk[last.clone()]), chunk.as_slice())?;
        }
        Ok(())
    }
}

/// A chunk of one record.
pub(super) fn of_record(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut chunk = Vec::with_capacity(size(key, value));
    put(key, &mut chunk);
    put(value, &mut chunk);
    chunk
}

/// The chunks of a run that have keys from this one on.
pub(super) fn of_run<'t, T: ReadableRuns>(
    table: &'t T,
    run: u64,
    first: &[u8],
) -> Result<impl Iterator<Item = Result<Vec<u8>, redb::Error>> + use<'t, T>, redb::Error> {
    let chunks = table.range(&*name(run, first)..&*end(run))?;
    Ok(chunks.map(|chunk| Ok(chunk?.1.value().to_vec())))
}

/// The value that a run has for a key.
pub(super) fn find(
    table: &impl ReadableRuns,
    run: u64,
    key: &[u8],
) -> Result<Option<Vec<u8>>, redb::Error> {
    let Some(chunk) = of_run(table, run, key)?.next().transpose()? else {
        return Ok(None);
    };
    let found = Place::seek(&chunk, key)?;
    Ok((chunk[found.key] == *key).then(|| chunk[found.value].to_vec()))
}

/// The least key above all of a run.
pub(super) fn key_behind(table: &impl ReadableRuns, run: u64) -> Result<Vec<u8>, redb::Error> {
    let start = name(run, &[]);
    let last = table.range(&*start..&*end(run))?.next_back().transpose()?;
    let behind = last.map(|(name, _)| [&name.value()[start.len()..], &[0]].concat());
    Ok(behind.unwrap_or_default())
}

/// Removes the chunks of a run that end before this key; without one, all.
pub(super) fn remove_before(
    table: &mut RunTable<'_>,
    run: u64,
    key: Option<&[u8]>,
) -> Result<(), redb::Error> {
    let end = key.map_or_else(|| end(run), |key| name(run, key));
    Ok(table.retain_in(&*name(run, &[])..&*end, |_, _| false)?)
}

/// Where a record is in its chunk.
pub(super) struct Place {
    pub(super) key: Range<usize>,
    pub(super) value: Range<usize>,
}

impl Place {
    /// Of the record that begins here.
    pub(super) fn at(chunk: &[u8], start: usize) -> Result<Self, redb::Error> {
        let place = part(chunk, start).and_then(|key| {
            let value = part(chunk, key.end)?;
            Some(Self { key, value })
        });
        place.ok_or_else(|| redb::Error::Corrupted("a chunk of a run ends too early".into()))
    }

    /// Of the first record from this key on, which is not above the last one of the chunk.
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

/// Above the names of all chunks of a run.
fn end(run: u64) -> Vec<u8> {
    name(run.saturating_add(1), &[])
}

fn size(key: &[u8], value: &[u8]) -> usize {
    2 * LENGTH + key.len() + value.len()
}

fn put(part: &[u8], chunk: &mut Vec<u8>) -> Range<usize> {
    // redb refuses a chunk with a part that is too long for this.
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

    #[test]
    fn fuzz_chunks() {
        let sample = [of_record(b"a", b"one"), of_record(b"z", b"")].concat();
        crate::fuzzer([sample]).run(|chunk| {
            let Ok(Place { key, value }) = Place::seek(chunk, b"m") else {
                return false;
            };
            let record = &chunk[key.start - LENGTH..value.end];
            assert_eq!(of_record(&chunk[key], &chunk[value]), record);
            true
        });
    }
}
