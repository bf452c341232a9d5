//! The database tables that persist a replica of the Merkle-DAG store.

pub mod codec;

use std::cmp::Ordering;
use std::marker::PhantomData;
use std::sync::Arc;

use concord_merkle::{Block, Disk, Write};
use data_encoding::HEXLOWER;
use redb::{ReadTransaction, ReadableTable, TableDefinition, TableHandle, WriteTransaction};

use crate::database::runs::{Record, Tiered};
use crate::database::schema::{FORMAT, Flaw, META, Schema, Table, renew};
use codec::{Bytes, Codec, decode_block, decode_entry, encode_block, encode_entry};

const BLOCKS: Tiered<&[u8]> = Tiered::new("blocks", "blocks.runs");
const ENTRIES: Tiered<&[u8]> = Tiered::new("entries", "entries.runs");
const PROCESSED: Tiered<()> = Tiered::new("processed", "processed.runs").constant();
const HEADS: Table<u64> = TableDefinition::new("heads");

/// The key of the dirty flag in the table `meta`. A missing key means false.
const DIRTY: &str = "dirty";

/// The schema of a [`Disk`]: one table for each of its maps, and the dirty flag in `meta`.
#[derive(Debug)]
pub struct MerkleTables<I>(PhantomData<I>);

impl<I: Codec> Schema for MerkleTables<I> {
    type Disk = Disk<I>;
    type Write = Write<I>;

    fn format() -> String {
        format!("concord/1 replicated store, {}", I::NAME)
    }

    fn clear(to: &WriteTransaction) -> Result<(), redb::Error> {
        BLOCKS.renew(to)?;
        ENTRIES.renew(to)?;
        PROCESSED.renew(to)?;
        renew(to, HEADS)?;
        // Keep only the format.
        let format = to
            .open_table(META)?
            .get(FORMAT)?
            .map(|format| format.value().to_vec());
        to.delete_table(META)?;
        let mut meta = to.open_table(META)?;
        if let Some(format) = format {
            meta.insert(FORMAT, format.as_slice())?;
        }
        Ok(())
    }

    fn load(from: &ReadTransaction) -> Result<Disk<I>, Flaw> {
        let mut disk = Self::start(from)?;
        Self::check_blocks(from, |address, block, is_processed| {
            if is_processed {
                disk.processed.insert(address, ());
            }
            disk.blocks.insert(address, Arc::new(block));
        })?;
        Self::check_heads(&disk)?;
        let entries = ENTRIES.open(from)?;
        let mut entries = entries.scan(b"")?;
        while let Some((key, entry)) = entries.record() {
            let decoded = Bytes::from_bytes(key).zip(decode_entry(entry));
            let (key, entry) = decoded.ok_or_else(|| flaw(ENTRIES.handle(), key, "no entry"))?;
            disk.entries.insert(key, entry);
            entries.advance()?;
        }
        Ok(disk)
    }

    fn apply(to: &WriteTransaction, write: &Write<I>) -> Result<(), redb::Error> {
        let mut batch = Batch::default();
        batch.add(to, write)?;
        let blocks = if I::IS_CONTENT_ADDRESSED {
            BLOCKS.constant()
        } else {
            BLOCKS
        };
        blocks.write(to, batch.blocks)?;
        ENTRIES.write(to, batch.entries)?;
        PROCESSED.write(to, batch.processed)
    }
}

/// The records that one write adds to the three large tables. Each table is written in one batch.
#[derive(Default)]
struct Batch {
    blocks: Vec<Record>,
    entries: Vec<Record>,
    processed: Vec<Record>,
}

impl Batch {
    /// Collects the records for the large tables, and applies the rest of `write` directly.
    fn add<I: Codec>(
        &mut self,
        to: &WriteTransaction,
        write: &Write<I>,
    ) -> Result<(), redb::Error> {
        match write {
            Write::Block(address, block) => self.blocks.push(record(address, encode_block(block))),
            Write::Entry(key, entry) => self.entries.push(record(key, encode_entry(entry))),
            Write::Processed(address) => self.processed.push(record(address, Vec::new())),
            Write::Heads { remove, add } => {
                let mut heads = to.open_table(HEADS)?;
                for head in remove {
                    heads.remove(head.to_bytes().as_ref())?;
                }
                heads.insert(add.0.to_bytes().as_ref(), add.1)?;
            }
            Write::Dirty(dirty) => {
                let flag: &[u8] = &[u8::from(*dirty)];
                to.open_table(META)?.insert(DIRTY, flag)?;
            }
            Write::Batch(writes) => writes.iter().try_for_each(|write| self.add(to, write))?,
        }
        Ok(())
    }
}

fn record(key: &impl Bytes, value: Vec<u8>) -> Record {
    (key.to_bytes().as_ref().to_vec(), value)
}

impl<I: Codec> MerkleTables<I> {
    /// Loads only the heads and the dirty flag into a new disk image.
    fn start(from: &ReadTransaction) -> Result<Disk<I>, Flaw> {
        let dirty = match from.open_table(META)?.get(DIRTY)? {
            None => false,
            Some(flag) => match flag.value() {
                [0] => false,
                [1] => true,
                other => return Err(flaw(META, other, "not a flag")),
            },
        };
        let mut disk = Disk {
            dirty,
            ..Disk::default()
        };
        for record in from.open_table(HEADS)?.iter()? {
            let (address, height) = record?;
            let at = Bytes::from_bytes(address.value());
            let at = at.ok_or_else(|| flaw(HEADS, address.value(), NO_HEAD))?;
            disk.heads.insert(at, height.value());
        }
        Ok(disk)
    }

    /// Validates all stored blocks, and passes each to `take` in address order, with whether it is marked as processed.
    fn check_blocks(
        from: &ReadTransaction,
        mut take: impl FnMut(I::Address, Block<I>, bool),
    ) -> Result<(), Flaw> {
        let unknown = |address: &[u8]| flaw(PROCESSED.handle(), address, "not a stored block");
        let (blocks, marks) = (BLOCKS.open(from)?, PROCESSED.open(from)?);
        let (mut blocks, mut marks) = (blocks.scan(b"")?, marks.scan(b"")?);
        while let Some((address, block)) = blocks.record() {
            let bad = || flaw(BLOCKS.handle(), address, "no block of this address");
            let at = Bytes::from_bytes(address).ok_or_else(bad)?;
            let block = decode_block(block).ok_or_else(bad)?;
            if !I::fits(&at, &block) {
                return Err(bad());
            }
            let marked = marks.record().map(|(marked, _)| marked);
            let is_processed = match marked.map(|marked| marked.cmp(address)) {
                Some(Ordering::Less) => return Err(unknown(marked.unwrap_or_default())),
                Some(Ordering::Equal) => true,
                Some(Ordering::Greater) | None => false,
            };
            if is_processed {
                marks.advance()?;
            }
            take(at, block, is_processed);
            blocks.advance()?;
        }
        match marks.record() {
            Some((marked, _)) => Err(unknown(marked)),
            None => Ok(()),
        }
    }

    /// Checks that every head is a stored block of the recorded height.
    fn check_heads(disk: &Disk<I>) -> Result<(), Flaw> {
        for (address, height) in disk.heads.iter() {
            let block = disk.blocks.get(address);
            if block.is_none_or(|block| block.height != *height) {
                return Err(flaw(HEADS, address.to_bytes().as_ref(), NO_HEAD));
            }
        }
        Ok(())
    }
}

const NO_HEAD: &str = "not a stored block of this height";

/// Returns the error for an invalid record.
pub(crate) fn flaw(table: impl TableHandle, record: &[u8], found: &str) -> Flaw {
    let table = table.name();
    let record = HEXLOWER.encode(record);
    Flaw::Record(format!("record {record} of table {table} is {found}"))
}
