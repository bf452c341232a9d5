//! The log's data in the first page of the file: the two copies of the anchor, and the mark.
//!
//! The *mark* is the sequence number of a record that was durable. It tells a damaged end of the log from a torn one.
//! It is written after each sync, without a further one, so it is exact after a crash of the process, and may be low after
//! a power failure.

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::{Config, File};

/// The size of an anchor and of the mark: three numbers and their checksum, in little-endian order.
pub(super) const SIZE: usize = 32;

/// The division of a file between its database and its log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Anchor {
    pub(super) id: u64,
    pub(super) database_len: u64,
    pub(super) area_start: u64,
}

impl Anchor {
    pub(super) fn encode(self) -> [u8; SIZE] {
        encode([self.id, self.database_len, self.area_start])
    }

    /// Returns the first intact copy of the anchor, and its index.
    pub(super) fn read<F: File>(
        file: &F,
        config: &Config,
    ) -> Result<Option<(Self, usize)>, F::Error> {
        for copy in 0..2 {
            if let Some([id, database_len, area_start]) = read(file, offset(config, copy))?
                && database_len != MARK_TAG
            {
                let anchor = Self {
                    id,
                    database_len,
                    area_start,
                };
                return Ok(Some((anchor, copy)));
            }
        }
        Ok(None)
    }
}

/// The second number of the mark. No anchor has it, so a misplaced mark is not taken for one.
const MARK_TAG: u64 = 0;

/// The position of the mark, as the index of a further copy of the anchor.
const MARK: usize = 2;

/// Returns the position of a copy of the anchor. Each has its own sector.
pub(super) fn offset(config: &Config, copy: usize) -> u64 {
    (1 + copy as u64) * config.sector
}

pub(super) fn write_mark<F: File>(
    file: &mut F,
    config: &Config,
    id: u64,
    sequence: u64,
) -> Result<(), F::Error> {
    file.write(offset(config, MARK), &encode([id, MARK_TAG, sequence]))
}

/// Returns the mark of the log with this id, or 0 if there is none.
pub(super) fn read_mark<F: File>(file: &F, config: &Config, id: u64) -> Result<u64, F::Error> {
    Ok(match read(file, offset(config, MARK))? {
        Some([found, MARK_TAG, sequence]) if found == id => sequence,
        _ => 0,
    })
}

fn encode(numbers: [u64; 3]) -> [u8; SIZE] {
    let mut bytes = [0; SIZE];
    let (fields, checksum) = bytes.split_at_mut(size_of_val(&numbers));
    fields.copy_from_slice(numbers.map(u64::to_le_bytes).as_flattened());
    checksum.copy_from_slice(&xxh3_64(fields).to_le_bytes());
    bytes
}

fn read<F: File>(file: &F, offset: u64) -> Result<Option<[u64; 3]>, F::Error> {
    let mut bytes = [0; SIZE];
    file.read(offset, &mut bytes)?;
    let (words, _) = bytes.as_chunks();
    let numbers = std::array::from_fn(|index| u64::from_le_bytes(words[index]));
    Ok((encode(numbers) == bytes).then_some(numbers))
}
