//! Updates the engine of the node that committed a split (spec 7).

use serde::Serialize;

use super::compare::reload_if_different;
use super::{Reading, Snapshot, Step, swallow_stale};
use crate::engine::{Engine, Next};
use crate::error::Error;
use crate::settings::Settings;
use crate::store::Store;

/// The operation that loads a committed split into the engine. Its atomic steps are the two reads of the snapshot at
/// the commit timestamp, and the update of the engine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Adopting(Stage);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Stage {
    Begun(u64),
    /// The catalog version has been read; the routes are read next.
    Reading(Reading),
    /// The snapshot has been read, and is applied to the engine next.
    Applying(Snapshot),
    /// The new table is installed next, with its id, so that later splits need not read all routes. It was read from
    /// the store, or derived from the engine's table by known splits.
    TakingOver(Box<Next>),
}

impl Adopting {
    /// Starts loading the split that was committed at `commit_ts` into the engine.
    pub const fn begin(commit_ts: u64) -> Self {
        Self(Stage::Begun(commit_ts))
    }

    /// Takes the next atomic step: a read of the store, or the update of the engine.
    ///
    /// # Errors
    /// The step can end with a read error, or with an engine error unless the engine already has a newer table.
    pub fn advance<S: Store>(
        self,
        store: &S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Step<Self, ()> {
        if matches!(self.0, Stage::Applying(_) | Stage::TakingOver(_))
            && let Some(reloaded) = reload_if_different(store, engine, settings).transpose()
        {
            return Step::Done(reloaded.map(drop));
        }
        let next = match self.0 {
            Stage::Begun(commit_ts) => Reading::begin_at(store, commit_ts).map(Stage::Reading),
            Stage::Reading(reading) => read(reading, store, engine, settings),
            Stage::Applying(snapshot) => {
                let applied = engine.apply_snapshot(snapshot.version, &snapshot.routes);
                return Step::Done(swallow_stale(applied));
            }
            Stage::TakingOver(next) => return Step::Done(swallow_stale(engine.take_over(*next))),
        };
        Step::go_on(next.map(Self))
    }

    /// Runs all remaining steps of loading the split into the engine.
    ///
    /// # Errors
    /// The errors of [`Adopting::advance`].
    pub fn finish<S: Store>(
        self,
        store: &S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Result<(), Error> {
        Step::Next(self).finish(|adopting| adopting.advance(store, engine, settings))
    }
}

/// Returns the stage that holds the new table. Derives the table from the engine's if the store knows the splits in
/// between, and reads all routes otherwise.
fn read<S: Store>(
    reading: Reading,
    store: &S,
    engine: &Engine,
    settings: &Settings,
) -> Result<Stage, Error> {
    let ts = reading.read_ts;
    let Some(info) = store.table_info(settings.level, ts, engine.table_id())? else {
        return reading.finish(store, settings).map(Stage::Applying);
    };
    if let Some(splits) = info.splits
        && let Some(next) = engine.after(splits, reading.version, &info.id)
    {
        return Ok(Stage::TakingOver(Box::new(next)));
    }
    let snapshot = reading.finish(store, settings)?;
    // Another thread may have changed the routes before they were read.
    let after = store.table_info(settings.level, ts, Some(&info.id));
    Ok(match after {
        Ok(Some(after)) if after.splits.is_some() => {
            let Snapshot {
                version, routes, ..
            } = snapshot;
            Stage::TakingOver(Box::new(Next::read(version, routes, info.id)))
        }
        _ => Stage::Applying(snapshot),
    })
}
