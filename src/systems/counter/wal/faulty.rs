//! Seeded bugs: the faulty twins of the log's functions. A twin has the name of the function that branches to it.

use std::mem;

use super::recovery::{Scan, payload_at};
use super::{Checkpoint, Config, Defect, File, Recovered, Wal, anchor};

/// Returns before the record is durable.
#[cold]
pub(super) fn append<F: File>(wal: &mut Wal, file: &mut F, payload: &[u8]) -> Result<(), F::Error> {
    let (offset, record) = wal.place(file, payload)?;
    file.write(offset, &record)
}

pub(super) const PLACE: &[Defect] = &[Defect::NoSync, Defect::UnsyncedNotFlagged];

/// Encodes a record as if all earlier ones were durable.
#[cold]
pub(super) fn place<F: File>(
    wal: &mut Wal,
    file: &mut F,
    payload: &[u8],
) -> Result<(u64, Vec<u8>), F::Error> {
    let defect = wal.config.defect.take();
    let durable = mem::replace(&mut wal.durable, wal.last);
    let placed = wal.place(file, payload);
    wal.durable = durable;
    wal.config.defect = defect;
    placed
}

/// Frees the space of the records before their fold is durable.
#[cold]
pub(super) fn begin_fold(wal: &mut Wal) -> Checkpoint {
    wal.used.clear();
    wal.end()
}

/// Points the anchor to a copy of the area that may not be durable.
#[cold]
pub(super) fn move_area<F: File>(wal: &mut Wal, file: &mut F, start: u64) -> Result<(), F::Error> {
    wal.copy_area(file, start)?;
    wal.anchor.area_start = start;
    wal.write_anchor(file, &wal.anchor.encode())
}

/// Erases the anchor before the truncation is durable.
#[cold]
pub(super) fn remove<F: File>(wal: &mut Wal, file: &mut F) -> Result<(), F::Error> {
    file.set_size(wal.anchor.database_len)?;
    wal.write_anchor(file, &[0; anchor::SIZE])
}

/// Writes only the first copy of the anchor.
#[cold]
pub(super) fn write_anchor<F: File>(
    wal: &mut Wal,
    file: &mut F,
    bytes: &[u8],
) -> Result<(), F::Error> {
    file.write_durably(anchor::offset(&wal.config, 0), bytes)?;
    wal.current_copy = 0;
    Ok(())
}

pub(super) const READ: &[Defect] = &[Defect::NoChecksum, Defect::GapIgnored];

/// Recovers records with a wrong checksum, or those that follow a lost one.
#[cold]
pub(super) fn read<F: File>(
    file: &F,
    config: &Config,
    wal: Option<&Wal>,
    checkpoint: Checkpoint,
) -> Result<Recovered, F::Error> {
    let mut scan = Scan::begin(file, config, wal, checkpoint)?;
    if config.has(Defect::NoChecksum) {
        find_unchecked_records(&mut scan);
    } else {
        scan.find_records();
        fill_gaps(&mut scan);
    }
    Ok(scan.finish())
}

#[cold]
fn find_unchecked_records(scan: &mut Scan) {
    let mut offset = 0;
    while let Some(start) = scan.next_header(offset) {
        offset = scan.add(start, payload_at(&scan.log.bytes, start));
    }
}

/// Puts an empty record in the place of each lost unsynced one.
#[cold]
fn fill_gaps(scan: &mut Scan) {
    for previous in scan.log.last..scan.end() {
        scan.log.records.entry(previous + 1).or_default();
    }
}
