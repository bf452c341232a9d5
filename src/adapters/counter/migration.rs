//! Migrates a counter's store from earlier storage formats. No other module knows their records.
//!
//! Formats 1 and 2 kept a block for every change beside the entries. Later formats did so on request, or for a peer of
//! format 2. The migration removes the blocks in one transaction, so a crash leaves the old store or the new one.

pub(super) mod actions;

use concord_counter::keys::Text;
use concord_counter::transfer::{Entries, Version};
use concord_merkle::driver::Backend as _;
use concord_merkle::value;
use redb::{ReadTransaction, ReadableTable as _, TableDefinition, WriteTransaction};

use super::tables::{self, CounterDatabase, Snapshot};
use super::ticket::TICKET;
use crate::database::runs::Tiered;
use crate::database::schema::{Flaw, META, Table, is_pruned, note_pruned, renew};
use crate::error::Error;
use crate::merkle::codec::decode_block;
use crate::merkle::flaw;

const BLOCKS: Tiered<&[u8]> = Tiered::new("blocks", "blocks.runs");
/// The addresses of the blocks whose versions the entries include.
const MERGED: Tiered<()> = Tiered::new("processed", "processed.runs");
const HEADS: Table<u64> = TableDefinition::new("heads");

/// The record in the table `meta` that said whether blocks were missing.
const DIRTY: &str = "dirty";

/// The record in the table `meta` where format 2 kept the generation to resume, without a ticket.
const UNPROVED: &str = "generation";

/// Brings the store of `node` to the current format, and changes nothing if it has that format.
pub(super) fn migrate(store: &mut CounterDatabase, node: &str) -> Result<(), Error> {
    prune(store)?;
    actions::migrate(store, node)
}

/// Removes the blocks and the other records of earlier formats, after merging the versions that only the blocks have.
fn prune(store: &mut CounterDatabase) -> Result<(), Error> {
    let (is_current, has_blocks) = store.read(|from| {
        let has_blocks = BLOCKS.open(from)?.scan(b"")?.record().is_some();
        let has_unproved = from.open_table(META)?.get(UNPROVED)?.is_some();
        Ok((is_pruned(from)? && !has_blocks && !has_unproved, has_blocks))
    })?;
    if is_current {
        return Ok(());
    }
    let unmerged = store.read(unmerged_entries)?;
    store.write_by(|to| {
        tables::write_versions(to, unmerged.iter(), None)?;
        convert_generation(to)?;
        clear_blocks(to)
    })?;
    store.sync()?;
    if has_blocks {
        store.compact()?;
    }
    Ok(())
}

/// Returns the versions that only a block has, because its merge was interrupted. Their writer may have lost them.
///
/// The versions in blocks that never arrived need no care: the first pass of any peer that has them sends them.
pub(super) fn unmerged_entries(from: &ReadTransaction) -> Result<Entries, Flaw> {
    let stored = Snapshot::open(from)?;
    let (blocks, marks) = (BLOCKS.open(from)?, MERGED.open(from)?);
    let (mut blocks, mut marks) = (blocks.scan(b"")?, marks.scan(b"")?);
    let mut newer = Vec::new();
    while let Some((address, block)) = blocks.record() {
        while marks.record().is_some_and(|(marked, _)| marked < address) {
            marks.advance()?;
        }
        if marks.record().is_none_or(|(marked, _)| marked != address) {
            let block = decode_block::<Text<[u8; 32]>>(block)
                .ok_or_else(|| flaw(BLOCKS.handle(), address, "no block"))?;
            let version = Version {
                priority: block.height,
                total: value::decode(&block.value),
            };
            // The other blocks are fillers and flags.
            if block.key.starts_with("/STATS/") && version > stored.get(&block.key)? {
                newer.push((block.key, version));
            }
        }
        blocks.advance()?;
    }
    Ok(newer.into_iter().collect())
}

/// Replaces the generation of format 2 with a ticket whose secret was never created, so that it cannot be resumed.
fn convert_generation(to: &WriteTransaction) -> Result<(), redb::Error> {
    let mut meta = to.open_table(META)?;
    let generation = meta.remove(UNPROVED)?.map(|record| record.value().to_vec());
    if let Some(generation) = generation
        && meta.get(TICKET)?.is_none()
    {
        meta.insert(TICKET, &*[&*generation, &[0; 16]].concat())?;
    }
    Ok(())
}

/// Leaves the tables of the blocks empty, as the current format has them.
pub(super) fn clear_blocks(to: &WriteTransaction) -> Result<(), redb::Error> {
    BLOCKS.renew(to)?;
    MERGED.renew(to)?;
    renew(to, HEADS)?;
    to.open_table(META)?.remove(DIRTY)?;
    note_pruned(to)
}
