//! Decides whether an engine can go on from its table, or must reload the catalog (spec 14.4).
//!
//! A store that was restored from a backup issues its lost version numbers again, and even its timestamps. Only the
//! routes show that an engine has a lost version, so they are compared.

use std::cmp::Ordering;

use super::deltas::changes_at;
use super::{Changes, Reading, Snapshot, routes_at};
use crate::engine::Engine;
use crate::error::Error;
use crate::keys;
use crate::settings::{Level, Settings};
use crate::store::Store;
use crate::store::summary::TableId;

/// How an engine relates to the catalog.
pub(super) enum Comparison {
    /// The engine is up to date, or a newer snapshot or the deltas bring it up to date.
    Follows,
    /// The engine is up to date. With the id of its table, the next comparison need not read the routes.
    Confirmed(TableId),
    /// The engine must reload the catalog.
    Differs,
}

/// Compares an engine with the catalog. The engine must not have changed since `reading` began.
pub(super) fn compare<S: Store>(
    store: &S,
    reading: Reading,
    engine: &Engine,
    settings: &Settings,
) -> Result<Comparison, Error> {
    let cursor = engine.version();
    match cursor.cmp(&reading.version) {
        // An unwritten catalog has no table to follow, and the engine's may be the last copy.
        Ordering::Greater if reading.version == 0 => {
            Err(Error::DeltaVersionFuture { cursor, durable: 0 })
        }
        Ordering::Greater => Ok(Comparison::Differs),
        Ordering::Equal if cursor == 0 => Ok(Comparison::Follows),
        Ordering::Equal => compare_routes(store, reading.read_ts, engine, settings),
        // The newer snapshot replaces everything that the engine has.
        Ordering::Less if settings.level == Level::One => Ok(Comparison::Follows),
        Ordering::Less => match can_apply_deltas(store, reading, engine, settings) {
            Ok(true) => Ok(Comparison::Follows),
            Err(error @ Error::Backend { .. }) => Err(error),
            // A reload needs neither the log nor earlier tables.
            Ok(false) | Err(_) => Ok(Comparison::Differs),
        },
    }
}

/// Reloads an engine that differs from the catalog, and returns the snapshot that it loaded.
///
/// A split or a bootstrap calls this before it installs a table. Afterwards, no sync could tell that the engine's history
/// has lost versions.
pub(super) fn reload_if_different<S: Store>(
    store: &S,
    engine: &mut Engine,
    settings: &Settings,
) -> Result<Option<Snapshot>, Error> {
    if engine.version() == 0 {
        return Ok(None);
    }
    let reading = Reading::begin(store)?;
    let Comparison::Differs = compare(store, reading, engine, settings)? else {
        return Ok(None);
    };
    let snapshot = reading.finish(store, settings)?;
    engine.reload(engine.version(), &snapshot)?;
    Ok(Some(snapshot))
}

/// Compares the engine's routes with those at `ts`. Reads them only if the store cannot tell that they are unchanged.
fn compare_routes<S: Store>(
    store: &S,
    ts: u64,
    engine: &Engine,
    settings: &Settings,
) -> Result<Comparison, Error> {
    // Take the id first: if the store is restored during the scan, the id is void.
    let info = store.table_info(settings.level, ts, engine.mirrored())?;
    let splits = info.as_ref().and_then(|info| info.splits.as_ref());
    if splits.is_some_and(Vec::is_empty) {
        return Ok(Comparison::Follows);
    }
    if !engine.mirrors(&routes_at(store, ts, settings)?) {
        return Ok(Comparison::Differs);
    }
    Ok(info.map_or(Comparison::Follows, |info| Comparison::Confirmed(info.id)))
}

/// Returns whether the log has all deltas that the engine lacks, and the first of them was made for the engine's table.
fn can_apply_deltas<S: Store>(
    store: &S,
    reading: Reading,
    engine: &Engine,
    settings: &Settings,
) -> Result<bool, Error> {
    let cursor = engine.version();
    let Changes::Deltas(deltas) = changes_at(store, reading, cursor, u64::MAX, settings)? else {
        return Ok(false);
    };
    // The first delta replaces all routes that an engine starts with.
    if cursor == 0 {
        return Ok(true);
    }
    let committed = store.latest_commit_ts(&keys::delta(cursor + 1))?;
    let before = committed.unwrap_or(0).saturating_sub(1);
    match compare_routes(store, before, engine, settings) {
        Ok(comparison) => Ok(!matches!(comparison, Comparison::Differs)),
        // That table is gone, so see whether the deltas lead to the current one.
        Err(Error::ReadTsCompacted { .. }) => {
            let mut trial = engine.clone();
            for delta in &deltas {
                trial.apply_delta(delta)?;
            }
            Ok(trial.mirrors(&routes_at(store, reading.read_ts, settings)?))
        }
        Err(error) => Err(error),
    }
}
