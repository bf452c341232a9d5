//! Rebuilds a counter's damaged file, and stores the key ranges that it lost until peers have supplied them (CTR-31).

use std::path::Path;

use concord_counter::transfer::{KeyRange, Rebuild, Replay};
use concord_merkle::driver::Backend as _;
use redb::{
    ReadableTable as _, TableDefinition, TableError, TableHandle as _, Value as _, WriteTransaction,
};

use super::memory::Memory;
use super::tables::{self, CounterDatabase};
use super::ticket::TICKET;
use super::{fold, migration};
use crate::database::salvage::{Gap, Salvage};
use crate::database::schema::{Flaw, META, has_actions};
use crate::error::Error;
use crate::integrity::{Event, OnDamage};
use crate::stats::salvage_local;

/// The bounds of a [`KeyRange`].
type Bounds = (Option<&'static [u8]>, Option<&'static [u8]>);

/// The lost ranges. The table exists only from a rebuild until the end of the repair.
const LOST: TableDefinition<'_, Bounds, ()> = TableDefinition::new("lost");

/// Opens or creates the file of a counter without peers, which refuses both damage and an unfinished repair.
pub(super) fn open_intact(path: &Path) -> Result<CounterDatabase, Error> {
    let store = CounterDatabase::open_working(path, Memory::DEFAULT.pages())?;
    ensure_repaired(&store)?;
    Ok(store)
}

/// Fails if the store lacks entries that only peers can supply.
pub(super) fn ensure_repaired(store: &CounterDatabase) -> Result<(), Error> {
    if read_lost(store)?.is_some_and(|lost| !lost.is_empty()) {
        return Err(store.damaged(
            "entries are lost, and only a node can finish their repair: start one with its peers, or with \
             --accept-loss",
        ));
    }
    Ok(())
}

/// Opens or creates the file of a node. Rebuilds a damaged file if `on_damage` allows it.
pub(super) fn open(
    path: &Path,
    memory: Memory,
    on_damage: OnDamage,
    report: &dyn Fn(Event<'_>),
) -> Result<CounterDatabase, Error> {
    let store = match CounterDatabase::open_working(path, memory.pages()) {
        Err(cause) if on_damage != OnDamage::Refuse => {
            CounterDatabase::rebuild(path, cause, report, &mut |old, new| {
                fill(old, new, on_damage)
            })?;
            CounterDatabase::open_working(path, memory.pages())?
        }
        opened => opened?,
    };
    if let Some(tail) = store.monitor().torn_tail() {
        report(Event::TornTail(&tail));
    }
    Ok(store)
}

/// Durably records that the repair has ended.
pub(super) fn forget_lost(store: &mut CounterDatabase) -> Result<(), Error> {
    store.write_by(|to| Ok(to.delete_table(LOST).map(drop)?))?;
    store.sync()
}

fn fill(old: &Salvage, new: &WriteTransaction, on_damage: OnDamage) -> Result<(), Flaw> {
    let log = salvage_log(old)?;
    // This creates the tables of earlier formats even if they are empty. The migration then restores the count entries
    // that follow from intact tags.
    let has_lost_actions = salvage_local(old, new)? || log.has_lost_actions;
    if has_lost_actions && on_damage != OnDamage::AcceptLoss {
        ensure_migrated(old)?;
    }
    migration::actions::replay(new, &log.replay.local)?;
    let gaps = tables::salvage(old, log.replay.entries, new)?.into_iter();
    let gaps = gaps.chain(log.has_lost_entries.then(Gap::default));
    let gaps = gaps.map(|Gap { after, before }| KeyRange { after, before });
    let rebuild = Rebuild::plan(salvage_lost(old), gaps.collect());
    let mut lost = new.open_table(LOST)?;
    for range in &rebuild.lost {
        lost.insert((range.after.as_deref(), range.before.as_deref()), ())?;
    }
    if let Some(ticket) = old.meta(TICKET).filter(|_| rebuild.keeps_ticket) {
        new.open_table(META)?.insert(TICKET, &*ticket)?;
    }
    Ok(())
}

/// Fails unless the actions of a damaged file are known to be entries, which peers can supply.
fn ensure_migrated(old: &Salvage) -> Result<(), Flaw> {
    let condition = match old.format() {
        Some(format) if has_actions(Some(&format)) => return Ok(()),
        Some(_) => "",
        // No migration is ever undone, so even an outdated name shows that the file had one.
        None if old.surviving_formats().any(|it| has_actions(Some(&it))) => return Ok(()),
        None => "the store's format is lost; if release 0.1.4 or earlier was the last to open it, ",
    };
    Err(Flaw::Record(format!(
        "{condition}records of users' likes, retweets and replies may be lost, and no peer has them (--accept-loss \
         starts without them)"
    )))
}

/// The intact changes in the log of a damaged file.
#[derive(Default)]
struct LoggedChanges {
    replay: Replay,
    /// Whether a record may be lost. It could have had any key.
    has_lost_entries: bool,
    /// Whether an earlier release may have logged an action that is lost.
    has_lost_actions: bool,
}

fn salvage_log(old: &Salvage) -> Result<LoggedChanges, Flaw> {
    let Some(log) = old.log()? else {
        return Ok(LoggedChanges::default());
    };
    // Entries are joined, so folded ones do no harm, and may restore those of a damaged page. Actions are not.
    let mut replay = fold::decode(log.recovered.all())?;
    // In a damaged file, the loss of unsynced records may be damage too. They hold no actions.
    let has_lost_entries = log.recovered.lost() + log.recovered.discarded() > 0;
    let has_lost_actions = if log.has_checkpoint {
        replay.local = fold::decode(log.recovered.unfolded())?.local;
        log.has_local && log.recovered.lost() > 0
    } else {
        !std::mem::take(&mut replay.local).is_empty()
    };
    Ok(LoggedChanges {
        replay,
        has_lost_entries,
        has_lost_actions,
    })
}

/// Returns the lost ranges that a damaged file records, or `None` if some of these records may be lost.
fn salvage_lost(old: &Salvage) -> Option<Vec<KeyRange>> {
    let mut lost = Vec::new();
    let Ok(gaps) = old.visit(LOST.name(), &mut |bounds, _| {
        lost.push(range(Bounds::from_bytes(bounds)));
        Ok::<(), std::convert::Infallible>(())
    });
    gaps.is_empty().then_some(lost)
}

/// Returns the lost ranges, or `None` unless a repair is unfinished. There are none if the damage hit no entry.
pub(super) fn read_lost(store: &CounterDatabase) -> Result<Option<Vec<KeyRange>>, Error> {
    store.read(|from| {
        let table = match from.open_table(LOST) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(None),
            table => table?,
        };
        let ranges = table.iter()?.map(|record| Ok(range(record?.0.value())));
        ranges.collect::<Result<_, _>>().map(Some)
    })
}

fn range((after, before): (Option<&[u8]>, Option<&[u8]>)) -> KeyRange {
    KeyRange {
        after: after.map(<[u8]>::to_vec),
        before: before.map(<[u8]>::to_vec),
    }
}
