//! A file under a page cache, whose process can be killed at any change.

use std::fmt::{self, Display};
use std::ops::Range;

use concord_counter::wal::File;
use concord_model_harness::violation::joined;
use serde::{Deserialize, Serialize};

pub(super) const SECTOR: u64 = 32;

/// The number of bytes that a power failure keeps or loses together. It tears anchors and records.
const UNIT: usize = SECTOR as usize / 2;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Disk {
    /// The contents that a process reads.
    pub(super) cached: Vec<u8>,
    /// The contents that survive a power failure for certain.
    durable: Vec<u8>,
}

/// The unsynced changes that survive a power failure. The units that differ are numbered in file order, and a changed
/// length counts as one more.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Survivors {
    First(u8),
    Only(u8),
    AllBut(u8),
    /// Bit `i % 16` says whether change `i` survives.
    Mask(u16),
}

impl Display for Survivors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::First(0) | Self::Mask(0) => f.write_str("no unsynced change"),
            Self::First(count) => write!(f, "unsynced changes 1 to {count}"),
            Self::Only(kept) => write!(f, "only unsynced change {}", kept + 1),
            Self::AllBut(lost) => write!(f, "all but unsynced change {}", lost + 1),
            Self::Mask(kept) => {
                let (which, listed) = match kept.count_ones() {
                    ..=8 => ("only", *kept),
                    _ => ("all but", !kept),
                };
                let changes = (1..=16).filter(|change| listed >> (change - 1) & 1 == 1);
                let changes = joined(changes, ", ");
                write!(f, "{which} unsynced change {changes} of every 16")
            }
        }
    }
}

/// A change that a failing disk makes, at this offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Damage {
    FlipBit(u16),
    ZeroSector(u16),
    Truncate(u16),
}

impl Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FlipBit(offset) => write!(f, "a flipped bit in byte {offset}"),
            Self::ZeroSector(offset) => write!(f, "a zeroed sector at byte {offset}"),
            Self::Truncate(len) => write!(f, "a truncation to {len} bytes"),
        }
    }
}

impl Disk {
    pub(super) fn new(len: usize) -> Self {
        Self {
            cached: vec![0; len],
            durable: vec![0; len],
        }
    }

    pub(super) fn durable(&self) -> &[u8] {
        &self.durable
    }

    /// Returns the offsets of the units that are not synced.
    fn unsynced_units(&self) -> impl Iterator<Item = usize> {
        let units = self.cached.chunks(UNIT).enumerate();
        units.filter_map(|(index, unit)| {
            let durable = self.durable.get(index * UNIT..).unwrap_or_default();
            let (common, added) = unit.split_at(unit.len().min(durable.len()));
            let is_synced = durable.starts_with(common) && added.iter().all(|byte| *byte == 0);
            (!is_synced).then_some(index * UNIT)
        })
    }

    /// Returns the number of changes that a power failure can lose.
    pub(super) fn unsynced(&self) -> u8 {
        self.unsynced_units().count() as u8 + u8::from(self.cached.len() != self.durable.len())
    }

    /// Undoes the unsynced changes that do not survive.
    pub(super) fn lose_power(&mut self, survivors: Survivors) {
        let survives = |change: usize| match survivors {
            Survivors::First(count) => change < count.into(),
            Survivors::Only(kept) => change == usize::from(kept),
            Survivors::AllBut(lost) => change != usize::from(lost),
            Survivors::Mask(kept) => kept >> (change % 16) & 1 == 1,
        };
        let units = Vec::from_iter(self.unsynced_units());
        if survives(units.len()) {
            self.durable.resize(self.cached.len(), 0);
        }
        for (change, start) in (0..).zip(units) {
            let end = self.cached.len().min(self.durable.len()).min(start + UNIT);
            if survives(change) && start < end {
                self.durable[start..end].copy_from_slice(&self.cached[start..end]);
            }
        }
        self.cached.clone_from(&self.durable);
    }

    pub(super) fn damage(&mut self, damage: Damage) {
        for bytes in [&mut self.cached, &mut self.durable] {
            match damage {
                Damage::FlipBit(offset) => {
                    let byte = bytes.iter_mut().skip(offset.into()).take(1);
                    byte.for_each(|byte| *byte ^= 0x40);
                }
                Damage::ZeroSector(offset) => {
                    let sector = bytes.iter_mut().skip(offset.into()).take(SECTOR as usize);
                    sector.for_each(|byte| *byte = 0);
                }
                Damage::Truncate(len) => bytes.truncate(len.into()),
            }
        }
    }
}

/// A process's access to a disk.
pub(super) struct Process<'a> {
    pub(super) disk: &'a mut Disk,
    /// The number of changes and syncs after which the process is killed.
    pub(super) remaining: u8,
    /// The offset of the durable write that the kill has interrupted, if any.
    pub(super) interrupted: Option<u64>,
}

/// The error of every access after the kill.
#[derive(Debug)]
pub(super) struct Killed;

impl Process<'_> {
    /// Returns the disk for one change or sync, unless the process is killed first.
    fn change(&mut self) -> Result<&mut Disk, Killed> {
        self.remaining = self.remaining.checked_sub(1).ok_or(Killed)?;
        Ok(self.disk)
    }
}

fn put(bytes: &mut Vec<u8>, offset: u64, data: &[u8]) {
    let range = offset as usize..offset as usize + data.len();
    bytes.resize(bytes.len().max(range.end), 0);
    bytes[range].copy_from_slice(data);
}

impl File for Process<'_> {
    type Error = Killed;

    fn size(&self) -> Result<u64, Killed> {
        Ok(self.disk.cached.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), Killed> {
        let stored = self.disk.cached.get(offset as usize..).unwrap_or_default();
        let len = stored.len().min(out.len());
        out.fill(0);
        out[..len].copy_from_slice(&stored[..len]);
        Ok(())
    }

    fn write(&mut self, offset: u64, data: &[u8]) -> Result<(), Killed> {
        put(&mut self.change()?.cached, offset, data);
        Ok(())
    }

    fn write_durably(&mut self, offset: u64, data: &[u8]) -> Result<(), Killed> {
        self.write(offset, data)?;
        self.interrupted = (self.remaining == 0).then_some(offset);
        put(&mut self.change()?.durable, offset, data);
        Ok(())
    }

    fn zero(&mut self, range: Range<u64>) -> Result<(), Killed> {
        self.write(range.start, &vec![0; (range.end - range.start) as usize])
    }

    fn set_size(&mut self, size: u64) -> Result<(), Killed> {
        self.change()?.cached.resize(size as usize, 0);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Killed> {
        let disk = self.change()?;
        disk.durable.clone_from(&disk.cached);
        Ok(())
    }
}
