//! Operations of a node as sequences of atomic steps (spec 11).
//!
//! Each action that is atomic in a real system is one step, so a caller can interleave anything between steps. The
//! mutex that serializes a node's splits belongs to the caller; nothing here depends on it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::durable::{
    Adopting, Bootstrapping, Reading, SavePlan, Saved, Snapshot, Split, SplitPlan, Step, Syncing,
};
use super::engine::Engine;
use super::error::Error;
use super::route::Route;
use super::settings::Settings;
use super::store::Store;

/// An operation that a node is asked to perform.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Reads the catalog's version and routes (spec 6.1).
    Snapshot,
    /// Replaces the whole route table (spec 6.2).
    Save {
        /// The catalog version that the save replaces.
        expected: u64,
        /// The new table, in any order.
        routes: Vec<Route>,
    },
    /// Splits a route of the durable catalog (spec 7).
    Split {
        /// The catalog version that the split changes.
        expected: u64,
        route_id: u64,
        /// The split key: the first key of the right child route.
        key: Bytes,
    },
    /// Loads the catalog into a starting node. If the catalog is empty, saves the node's routes first (spec 9).
    Bootstrap,
    /// Updates the engine to the catalog's newer version, if any (spec 10, 13.5).
    Sync {
        /// The maximum number of deltas, at level 2. Zero or less selects the default.
        batch: i64,
    },
    /// Counts an access to a key's route, and splits the route if its load reaches the threshold (spec 8). Level 1
    /// only.
    Access {
        /// The accessed key.
        key: Bytes,
    },
}

/// An operation in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Task {
    /// An operation that has taken no step yet.
    Begun(Call),
    /// A snapshot read that has the version, but not yet the routes.
    Reading(Reading),
    /// A save that is prepared, but not yet committed.
    Saving(SavePlan),
    /// A split that is planned, but not yet committed.
    Splitting(SplitPlan),
    /// A split that is committed, but not yet loaded into the node's engine.
    Adopting(Box<Split>, Adopting),
    Bootstrapping(Bootstrapping),
    Syncing(Syncing),
    /// An access that raised its route's load to the threshold; the split of the route is next.
    Accessing {
        /// The accessed key.
        key: Bytes,
    },
}

/// The state of an operation after a step.
pub type Progress = Step<Task, Returned>;

/// The result of an operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Returned {
    /// The snapshot that was read.
    Snapshot(Snapshot),
    /// The committed save.
    Saved(Saved),
    /// The committed split.
    Split(Box<Split>),
    /// The node's table after the bootstrap.
    Bootstrapped(Snapshot),
    /// A sync has ended: the engine is at least at the catalog version that was read.
    Synced,
    /// An access has ended. It was counted if a route owns the key.
    Accessed,
}

impl Task {
    /// Creates the task for an operation, without taking a step.
    pub const fn new(call: Call) -> Self {
        Self::Begun(call)
    }

    /// Takes the next atomic step of the operation. `settings` must be the engine's.
    ///
    /// # Errors
    /// The step can end the operation with its error.
    pub fn advance<S: Store>(
        self,
        store: &mut S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Progress {
        match self {
            Self::Begun(call) => begin(call, store, engine, settings),
            Self::Reading(reading) => {
                Step::Done(reading.finish(store, settings).map(Returned::Snapshot))
            }
            Self::Saving(plan) => Step::Done(plan.apply(store, settings).map(Returned::Saved)),
            Self::Splitting(plan) => Step::go_on(plan.commit(store, settings).map(|split| {
                let adopting = Adopting::begin(split.commit_ts);
                Self::Adopting(Box::new(split), adopting)
            })),
            Self::Adopting(split, adopting) => match adopting.advance(store, engine, settings) {
                Step::Next(adopting) => Step::Next(Self::Adopting(split, adopting)),
                Step::Done(adopted) => Step::Done(adopted.map(|()| Returned::Split(split))),
            },
            Self::Bootstrapping(bootstrap) => bootstrap
                .advance(store, engine, settings)
                .within(Self::Bootstrapping, Returned::Bootstrapped),
            Self::Syncing(sync) => go_on_syncing(sync, store, engine, settings),
            Self::Accessing { key } => {
                engine.access_finish(&key);
                Step::Done(Ok(Returned::Accessed))
            }
        }
    }

    /// Runs all steps of an operation, and returns its result.
    ///
    /// # Errors
    /// The errors of the operation.
    pub fn run<S: Store>(
        call: Call,
        store: &mut S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Result<Returned, Error> {
        Step::Next(Self::new(call)).finish(|task| task.advance(store, engine, settings))
    }
}

fn begin<S: Store>(
    call: Call,
    store: &mut S,
    engine: &mut Engine,
    settings: &Settings,
) -> Progress {
    match call {
        Call::Snapshot => Step::go_on(Reading::begin(store).map(Task::Reading)),
        Call::Save { expected, routes } => {
            let plan = SavePlan::prepare(store, settings, expected, routes);
            Step::go_on(plan.map(Task::Saving))
        }
        Call::Split {
            expected,
            route_id,
            key,
        } => {
            let plan = SplitPlan::prepare(store, settings, expected, route_id, &key);
            Step::go_on(plan.map(Task::Splitting))
        }
        Call::Bootstrap => Bootstrapping::begin()
            .advance(store, engine, settings)
            .within(Task::Bootstrapping, Returned::Bootstrapped),
        Call::Sync { batch } => go_on_syncing(Syncing::begin(batch), store, engine, settings),
        Call::Access { key } => match engine.access_begin(&key) {
            Some(access) if access.hot => Step::Next(Task::Accessing { key }),
            _ => Step::Done(Ok(Returned::Accessed)),
        },
    }
}

fn go_on_syncing<S: Store>(
    sync: Syncing,
    store: &S,
    engine: &mut Engine,
    settings: &Settings,
) -> Progress {
    match sync.advance(store, engine, settings) {
        Step::Next(sync) if sync.is_up_to_date() => Step::Done(Ok(Returned::Synced)),
        step => step.within(Task::Syncing, |()| Returned::Synced),
    }
}
