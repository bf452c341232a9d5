//! Bootstrap: a starting node loads the catalog. If the catalog is empty, the node first *seeds* it with its own routes,
//! if it has any (spec 9).

use serde::Serialize;

use super::compare::reload_if_different;
use super::{Reading, SavePlan, Snapshot, Step};
use crate::engine::{Engine, EngineRoute};
use crate::error::Error;
use crate::route::Route;
use crate::settings::Settings;
use crate::store::Store;

/// A bootstrap in progress. Its atomic steps are the two reads of a snapshot, preparing the save (from the engine's
/// current routes), committing it, the two reads of a competing node's save, and the update of the engine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Bootstrapping(Stage);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Stage {
    Begun,
    /// The catalog version has been read; the routes are read next.
    Reading(Reading),
    /// The catalog's snapshot has been read (spec 9, step 1).
    Found(Snapshot),
    /// The save of this node's routes to the empty catalog is prepared, but not committed.
    Saving(SavePlan),
    /// Another node wrote the initial table first, so the catalog must be read again.
    Late,
    /// The version that the competing node saved has been read; its routes are read next.
    LateReading(Reading),
    /// The snapshot remains to be applied to the engine (spec 9, step 3).
    Applying(Snapshot),
}

/// The state of a bootstrap after a step. Its result is the node's final table.
pub type BootstrapStep = Step<Bootstrapping, Snapshot>;

impl Bootstrapping {
    /// Starts a bootstrap.
    pub const fn begin() -> Self {
        Self(Stage::Begun)
    }

    /// Creates a bootstrap that has already read the catalog's snapshot (spec 9, step 1).
    pub const fn from_snapshot(snapshot: Snapshot) -> Self {
        Self(Stage::Found(snapshot))
    }

    /// Returns the snapshot that the bootstrap read first, or `None` unless that read was its latest step.
    pub const fn found(&self) -> Option<&Snapshot> {
        match &self.0 {
            Stage::Found(snapshot) => Some(snapshot),
            _ => None,
        }
    }

    /// Returns whether another node wrote the initial table first, and this node is about to load that table.
    pub const fn is_late(&self) -> bool {
        matches!(self.0, Stage::Late | Stage::LateReading(_))
    }

    /// Takes the next atomic step of the bootstrap.
    ///
    /// # Errors
    /// The step can end with a read error, an engine error (including a stale version), or a save error.
    /// `VersionMismatch` is not an error if the other node's table can be adopted.
    pub fn advance<S: Store>(
        self,
        store: &mut S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> BootstrapStep {
        let next = match self.0 {
            Stage::Begun => Reading::begin(store).map(Stage::Reading),
            Stage::Reading(reading) => reading.finish(store, settings).map(Stage::Found),
            Stage::Found(found) if found.is_unseeded() => {
                // An empty first table would replace the routes of every node that starts later (H5).
                if engine.routes().is_empty() {
                    return Step::Done(Ok(found));
                }
                match SavePlan::prepare(store, settings, 0, seed(engine.routes())) {
                    Ok(plan) => Ok(Stage::Saving(plan)),
                    Err(error) => late(error),
                }
            }
            Stage::Saving(plan) => match plan.apply(store, settings) {
                Ok(saved) => Ok(Stage::Applying(saved.into_snapshot())),
                Err(error) => late(error),
            },
            Stage::Late => Reading::begin(store).map(Stage::LateReading),
            Stage::LateReading(reading) => match reading.finish(store, settings) {
                Ok(found) if found.is_unseeded() => Err(Error::VersionMismatch { expected: 0 }),
                found => found.map(Stage::Applying),
            },
            Stage::Found(snapshot) | Stage::Applying(snapshot) => {
                if let Some(reloaded) = reload_if_different(store, engine, settings).transpose() {
                    return Step::Done(reloaded);
                }
                let applied = engine.apply_snapshot(snapshot.version, &snapshot.routes);
                return Step::Done(applied.map(|()| snapshot));
            }
        };
        Step::go_on(next.map(Self))
    }

    /// Runs the remaining steps of the bootstrap, and returns the snapshot that the node loaded.
    ///
    /// # Errors
    /// The errors of [`Bootstrapping::advance`].
    pub fn finish<S: Store>(
        self,
        store: &mut S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Result<Snapshot, Error> {
        Step::Next(self).finish(|bootstrap| bootstrap.advance(store, engine, settings))
    }
}

/// Converts an engine's routes to descriptors with the ids 1, 2, 3 and so on.
pub(crate) fn seed(routes: &[EngineRoute]) -> Vec<Route> {
    let routes = (1..).zip(routes).map(|(id, route)| Route {
        state: route.state,
        ..Route::new(id, route.start.clone(), route.end.clone(), route.group)
    });
    routes.collect()
}

fn late(error: Error) -> Result<Stage, Error> {
    match error {
        Error::VersionMismatch { .. } => Ok(Stage::Late),
        error => Err(error),
    }
}
