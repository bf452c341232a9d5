//! A sync: one update of an engine from the durable catalog (spec 10, 13.5).

use std::collections::VecDeque;

use serde::Serialize;

use super::compare::{Comparison, compare};
use super::deltas::changes_at;
use super::{Changes, Reading, Snapshot, Step, swallow_stale};
use crate::delta::Delta;
use crate::engine::Engine;
use crate::error::Error;
use crate::limits::DEFAULT_BATCH;
use crate::route::Route;
use crate::settings::{Level, Settings};
use crate::store::Store;
use crate::store::summary::TableId;

/// A sync in progress. At level 1, its atomic steps read the version, read the routes at that timestamp if the version
/// is newer, and update the engine. At level 2, they read the changes and apply one delta at a time.
///
/// An engine whose table the store does not have, as after a restore from a backup, reloads the catalog. Only then can
/// its version fall (spec 14.4).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Syncing(Stage);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Stage {
    /// The sync has not read anything yet. `batch` is the maximum number of deltas at level 2.
    Begun { batch: i64 },
    /// The engine is up to date with this catalog version.
    UpToDate(u64),
    /// A catalog version newer than the engine's has been read; its routes are read next.
    Reading(Reading),
    /// A snapshot remains to be applied to the engine.
    Applying(Snapshot),
    /// These deltas remain to be applied to the engine.
    Advancing(VecDeque<Delta>),
    /// The engine differed from the catalog when it was at version `seen`, and remains to be reloaded.
    Reloading { seen: u64, snapshot: Snapshot },
}

/// An engine that a sync can update: [`Engine`] or [`SharedEngine`](crate::shell::SharedEngine).
pub trait Follower {
    /// Returns the catalog version of the current table.
    fn version(&self) -> u64;

    /// Replaces the table with a snapshot (spec 8).
    ///
    /// # Errors
    /// The errors of [`Engine::apply_snapshot`].
    fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error>;

    /// Applies a delta to the table (spec 13.5).
    ///
    /// # Errors
    /// The errors of [`Engine::apply_delta`].
    fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error>;

    /// Returns a copy of the engine, which a sync compares with the catalog. With `None`, a sync sees only the version, and
    /// misses a restore of the store as upstream does (H8).
    fn to_engine(&self) -> Option<Engine>;

    /// Calls [`Engine::confirm`], unless the table has changed since [`Self::to_engine`] returned `seen`.
    fn confirm_table(&mut self, seen: &Engine, table: TableId);

    /// Calls [`Engine::reload`].
    ///
    /// # Errors
    /// The errors of that method.
    fn reload_table(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error>;
}

impl Follower for Engine {
    fn version(&self) -> u64 {
        self.version()
    }

    fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error> {
        self.apply_snapshot(version, routes)
    }

    fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error> {
        self.apply_delta(delta)
    }

    fn to_engine(&self) -> Option<Engine> {
        Some(self.clone())
    }

    fn confirm_table(&mut self, _: &Engine, table: TableId) {
        self.confirm(table);
    }

    fn reload_table(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error> {
        self.reload(seen, snapshot)
    }
}

/// The state of a sync after a step.
pub type SyncStep = Step<Syncing, ()>;

impl Syncing {
    /// Starts a sync. At level 2, `batch` is the maximum number of deltas; zero or less selects the default.
    pub const fn begin(batch: i64) -> Self {
        let batch = if batch > 0 {
            batch
        } else {
            DEFAULT_BATCH as i64
        };
        Self(Stage::Begun { batch })
    }

    /// Returns the catalog version that the sync has read, and whether the engine lacks its table; `None` before the
    /// read (spec 15.6, `watch_read`).
    pub fn read(&self) -> Option<(u64, bool)> {
        match &self.0 {
            Stage::Begun { .. } => None,
            Stage::UpToDate(version) => Some((*version, false)),
            Stage::Reading(reading) => Some((reading.version, true)),
            Stage::Applying(snapshot) | Stage::Reloading { snapshot, .. } => {
                Some((snapshot.version, true))
            }
            Stage::Advancing(deltas) => deltas.back().map(|delta| (delta.version, true)),
        }
    }

    /// Returns whether the engine was found up to date, in which case the next step just ends the sync.
    pub const fn is_up_to_date(&self) -> bool {
        matches!(self.0, Stage::UpToDate(_))
    }

    /// Returns whether the next step reads the store.
    #[cfg(feature = "trace")]
    pub(crate) const fn will_read(&self) -> bool {
        matches!(self.0, Stage::Begun { .. } | Stage::Reading(_))
    }

    /// Takes the next atomic step of the sync. If the engine is up to date, ending takes one extra step, so that
    /// callers can inspect the version that was read.
    ///
    /// # Errors
    /// The step can end with a read error, or with an engine error unless the engine already has a newer table.
    pub fn advance<S: Store, F: Follower>(
        self,
        store: &S,
        engine: &mut F,
        settings: &Settings,
    ) -> SyncStep {
        let next = match self.0 {
            Stage::Begun { batch } => begin(store, engine, batch, settings),
            Stage::UpToDate(_) => return Step::Done(Ok(())),
            Stage::Reading(reading) => reading.finish(store, settings).map(Stage::Applying),
            Stage::Applying(snapshot) => {
                let applied = engine.apply_snapshot(snapshot.version, &snapshot.routes);
                return Step::Done(swallow_stale(applied));
            }
            Stage::Reloading { seen, snapshot } => {
                return Step::Done(swallow_stale(engine.reload_table(seen, &snapshot)));
            }
            Stage::Advancing(mut deltas) => {
                let applied = deltas.pop_front().map(|delta| engine.apply_delta(&delta));
                let applied = applied.map_or(Ok(()), swallow_stale);
                if deltas.is_empty() {
                    return Step::Done(applied);
                }
                applied.map(|()| Stage::Advancing(deltas))
            }
        };
        Step::go_on(next.map(Self))
    }

    /// Runs the remaining steps of the sync.
    ///
    /// # Errors
    /// The errors of [`Syncing::advance`].
    pub fn finish<S: Store, F: Follower>(
        self,
        store: &S,
        engine: &mut F,
        settings: &Settings,
    ) -> Result<(), Error> {
        Step::Next(self).finish(|sync| sync.advance(store, engine, settings))
    }
}

/// Reads the catalog's version, and returns the stage that brings the engine there.
fn begin<S: Store>(
    store: &S,
    engine: &mut impl Follower,
    batch: i64,
    settings: &Settings,
) -> Result<Stage, Error> {
    // Read the engine first: it can then be ahead of the reading only if the store has lost versions.
    let copy = engine.to_engine();
    let seen = copy
        .as_ref()
        .map_or_else(|| engine.version(), Engine::version);
    let reading = Reading::begin(store)?;
    if let Some(copy) = copy {
        match compare(store, reading, &copy, settings)? {
            Comparison::Follows => {}
            Comparison::Confirmed(table) => engine.confirm_table(&copy, table),
            Comparison::Differs => {
                let snapshot = reading.finish(store, settings)?;
                return Ok(Stage::Reloading { seen, snapshot });
            }
        }
    }
    Ok(match settings.level {
        Level::One if reading.version > seen => Stage::Reading(reading),
        Level::One => Stage::UpToDate(reading.version),
        Level::Two => match changes_at(store, reading, seen, batch.unsigned_abs(), settings)? {
            Changes::Reset(snapshot) => Stage::Applying(snapshot),
            Changes::Deltas(deltas) if deltas.is_empty() => Stage::UpToDate(seen),
            Changes::Deltas(deltas) => Stage::Advancing(deltas.into()),
        },
    })
}
