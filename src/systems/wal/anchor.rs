//! The log's data in the first page of the file: the two copies of the anchor, and the mark.
//!
//! The *mark* has the sequence number of a record that was durable, which tells a damaged end of the log from a torn
//! one, and the number of unsynced records after it. It is written after each record and each sync, but is not synced
//! itself. So it is exact after a crash of the process, and may be low after a power failure.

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

/// The number of low bits that hold the mark's sequence number. The high bits count the unsynced records, saturating.
const SEQUENCE_BITS: u32 = 48;

/// The sequence numbers of the last durable record, and of the last that was written.
#[derive(Clone, Copy, Default)]
pub(super) struct Mark {
    pub(super) durable: u64,
    pub(super) written: u64,
}

impl Mark {
    pub(super) fn write<F: File>(
        self,
        file: &mut F,
        config: &Config,
        id: u64,
    ) -> Result<(), F::Error> {
        let unsynced = (self.written - self.durable).min(u64::MAX >> SEQUENCE_BITS);
        file.write(
            offset(config, MARK),
            &encode([id, MARK_TAG, unsynced << SEQUENCE_BITS | self.durable]),
        )
    }

    /// Returns the mark of the log with this id, or the default if there is none.
    pub(super) fn read<F: File>(file: &F, config: &Config, id: u64) -> Result<Self, F::Error> {
        Ok(match read(file, offset(config, MARK))? {
            Some([found, MARK_TAG, numbers]) if found == id => {
                let durable = numbers % (1 << SEQUENCE_BITS);
                Self {
                    durable,
                    written: durable + (numbers >> SEQUENCE_BITS),
                }
            }
            _ => Self::default(),
        })
    }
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
