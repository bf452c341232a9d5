//! A sync: one update of an engine from the durable catalog (spec 10, 13.5).

use std::collections::VecDeque;

use serde::Serialize;

use super::{Changes, Reading, Snapshot, Step, changes_since, faulty};
use crate::delta::Delta;
use crate::engine::Engine;
use crate::error::Error;
use crate::limits::DEFAULT_BATCH;
use crate::route::Route;
use crate::store::Store;
use crate::strategy::{Level, Settings};

/// A sync in progress. At level 1, its atomic steps read the version, read the routes at that timestamp if the version
/// is newer, and update the engine. At level 2, they read the changes and apply one delta at a time.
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
}

/// An engine that a sync can update: either single-threaded or shared between threads.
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

    /// Returns the catalog version that the sync has read, and whether it is newer than the engine's; `None` before the
    /// read (spec 15.6, `watch_read`).
    pub fn read(&self) -> Option<(u64, bool)> {
        match &self.0 {
            Stage::Begun { .. } => None,
            Stage::UpToDate(version) => Some((*version, false)),
            Stage::Reading(reading) => Some((reading.version, true)),
            Stage::Applying(snapshot) => Some((snapshot.version, true)),
            Stage::Advancing(deltas) => deltas.back().map(|delta| (delta.version, true)),
        }
    }

    /// Returns whether the engine was found up to date, in which case the next step just ends the sync.
    pub const fn is_up_to_date(&self) -> bool {
        matches!(self.0, Stage::UpToDate(_))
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
            Stage::Begun { batch } => match settings.level {
                Level::One => Reading::begin(store).map(|reading| newer(reading, engine)),
                Level::Two => changes_since(store, engine.version(), batch, settings)
                    .map(|changes| missed(changes, engine)),
            },
            Stage::UpToDate(_) => return Step::Done(Ok(())),
            Stage::Reading(reading) => {
                let reading = faulty::move_on(reading, store, settings);
                reading
                    .and_then(|reading| reading.finish(store, settings))
                    .map(Stage::Applying)
            }
            Stage::Applying(snapshot) => {
                let applied = engine.apply_snapshot(snapshot.version, &snapshot.routes);
                return Step::Done(swallow_stale(applied));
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

fn newer(reading: Reading, engine: &impl Follower) -> Stage {
    if reading.version > engine.version() {
        Stage::Reading(reading)
    } else {
        Stage::UpToDate(reading.version)
    }
}

fn missed(changes: Changes, engine: &impl Follower) -> Stage {
    match changes {
        Changes::Reset(snapshot) => Stage::Applying(snapshot),
        Changes::Deltas(deltas) if deltas.is_empty() => Stage::UpToDate(engine.version()),
        Changes::Deltas(deltas) => Stage::Advancing(deltas.into()),
    }
}

/// Ignores the error that the engine already has a newer table.
fn swallow_stale(applied: Result<(), Error>) -> Result<(), Error> {
    match applied {
        Err(Error::SnapshotVersionStale { .. }) => Ok(()),
        applied => applied,
    }
}
