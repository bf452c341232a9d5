//! The file of visited states. A record is the fingerprint's low half, the id and any high half, all little-endian.
//!
//! Each round appends a sorted run. Runs are never merged: they are sorted only so that a scan reads its Bloom filter
//! sequentially, without cache misses.

use std::io::{self, Read as _};
use std::sync::{Mutex, PoisonError};

use super::log::Log;
use crate::fingerprint::{Fingerprint, Hashing};
use crate::pool::ThreadPool;

/// The number of records that a thread processes at once.
const SHARE: usize = 1 << 14;

pub(super) fn record_size(hashing: Hashing) -> usize {
    hashing.bits() as usize / 8 + 4
}

/// Encodes a state's fingerprint and id as a file record. Only the first [`record_size`] bytes are significant.
pub(super) fn record(fingerprint: Fingerprint, id: u32) -> [u8; 20] {
    let mut record = [0; 20];
    record[..8].copy_from_slice(&fingerprint.low.to_le_bytes());
    record[8..12].copy_from_slice(&id.to_le_bytes());
    record[12..].copy_from_slice(&fingerprint.high.to_le_bytes());
    record
}

#[inline]
fn parts(record: &[u8]) -> (Fingerprint, u32) {
    let half = |at: usize| {
        record[at..]
            .first_chunk()
            .copied()
            .map_or(0, u64::from_le_bytes)
    };
    let id = record[8..]
        .first_chunk()
        .copied()
        .map_or(0, u32::from_le_bytes);
    let (low, high) = (half(0), half(12));
    (Fingerprint { low, high }, id)
}

/// Scans the first `states` records of the file, and calls `meet` with the fingerprints and ids of those that are
/// `wanted`, plus a few false positives.
pub(super) fn pass(
    log: &mut Log,
    size: usize,
    states: usize,
    wanted: impl ExactSizeIterator<Item = u64>,
    pool: ThreadPool,
    meet: impl Fn(&[Fingerprint], &[u32]) + Sync,
) -> io::Result<()> {
    if states == 0 || wanted.len() == 0 {
        return Ok(());
    }
    let filter = Filter::of(wanted);
    let file = Mutex::new((log.read(states as u64 * size as u64)?, states));
    let passed = pool.each(vec![(); pool.threads()], |()| {
        let share = SHARE.min(states);
        let (mut records, mut ids) = (vec![0; size * share], vec![0; share]);
        let mut fingerprints = vec![Fingerprint { low: 0, high: 0 }; share];
        loop {
            let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
            let (reader, left) = &mut *file;
            if *left == 0 {
                return Ok(());
            }
            records.truncate(*left * size);
            *left -= records.len() / size;
            reader.read_exact(&mut records)?;
            drop(file);
            let mut met = 0;
            for record in records.chunks_exact(size) {
                // Which records are wanted is unpredictable, so avoid a branch.
                (fingerprints[met], ids[met]) = parts(record);
                met += usize::from(filter.may_have(fingerprints[met].low));
            }
            meet(&fingerprints[..met], &ids[..met]);
        }
    });
    passed.into_iter().collect()
}

/// A Bloom filter with 16 bits per fingerprint. A fingerprint's high bits select a word, and its low bits select three
/// bits in that word.
struct Filter(Vec<u64>);

impl Filter {
    fn of(fingerprints: impl ExactSizeIterator<Item = u64>) -> Self {
        let mut filter = Filter(vec![0; fingerprints.len().div_ceil(4)]);
        for fingerprint in fingerprints {
            let (word, bits) = filter.place(fingerprint);
            filter.0[word] |= bits;
        }
        filter
    }

    fn may_have(&self, fingerprint: u64) -> bool {
        let (word, bits) = self.place(fingerprint);
        self.0[word] & bits == bits
    }

    fn place(&self, fingerprint: u64) -> (usize, u64) {
        let word = (u128::from(fingerprint) * self.0.len() as u128) >> 64;
        let bit = |from: u32| 1 << (fingerprint >> from & 63);
        (word as usize, bit(0) | bit(6) | bit(12))
    }
}
