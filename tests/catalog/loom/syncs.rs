//! Tests syncs while other threads change the engine and the store.

use crate::explore::{both_ways, explore};
use crate::process::own_process;

use super::durable::Syncing;
use super::shared_store::SharedStore;
use super::shell::SharedEngine;
use super::store::Memory;
use super::{EngineOptions, Level, Route, SavePlan, Settings, Store, joined, routine};

const LEVELS: [Settings; 2] = [Settings::strict(Level::One), Settings::strict(Level::Two)];

/// Returns the save of `version`, whose one route has the group `version`.
fn plan(store: &impl Store, settings: &Settings, version: u64) -> SavePlan {
    let routes = vec![Route::new(1, "a".into(), None, version)];
    SavePlan::prepare(store, settings, version - 1, routes).expect("it is the next version")
}

/// Returns a store at this version. It has so many keys that it keeps a summary, with which a sync confirms a table.
pub(super) fn store_at(settings: &Settings, version: u64) -> Memory {
    let mut store = Memory::default();
    for key in 0..40 {
        store
            .delete_at(vec![key].into(), 1)
            .expect("it is in memory");
    }
    for version in 1..=version {
        let plan = plan(&store, settings, version);
        plan.apply(&mut store, settings).expect("it is alone");
    }
    store
}

pub(super) fn sync(store: &impl Store, engine: &SharedEngine, settings: &Settings) {
    let synced = Syncing::begin(0).finish(store, &mut engine.clone(), settings);
    assert_eq!(synced, Ok(()));
}

fn synced_engine(store: &Memory, settings: Settings) -> SharedEngine {
    let engine = SharedEngine::new(settings, EngineOptions::default());
    sync(store, &engine, &settings);
    engine
}

/// Returns the engine's version, and the group of its route.
fn table(engine: &SharedEngine) -> (u64, u64) {
    let found = engine.lookup(b"b").expect("every table has it");
    (found.version(), found.group())
}

/// The sync finds the table equal to the catalog's. It must not note that on a table that has changed since.
#[test]
fn sync_does_not_confirm_a_concurrent_registration() {
    for settings in LEVELS {
        let store = std::sync::Arc::new(store_at(&settings, 1));
        both_ways("catalog: confirmation", 5, Some(2), move || {
            let engine = synced_engine(&store, settings);
            let other = routine(&engine, |engine| engine.update_route("b".into(), None, 9));
            sync(&store, &engine, &settings);
            joined(other);
            let is_registered = table(&engine) == (1, 9);
            sync(&store, &engine, &settings);
            assert_eq!(table(&engine), (1, 1), "the registration outlives a sync");
            is_registered
        });
    }
}

/// Runs a sync while another thread saves version 3 and syncs too. `seen` is the engine's version before both.
fn overtaken_sync(settings: Settings, seen: u64) {
    let [earlier, stored] = [seen, 2].map(|version| store_at(&settings, version));
    let save = plan(&stored, &settings, 3);
    explore("catalog: overtaken sync", 20, Some(2), move || {
        let engine = synced_engine(&earlier, settings);
        let (mut store, save) = (SharedStore::new(stored.clone()), save.clone());
        let its_store = store.clone();
        let other = routine(&engine, move |engine| sync(&its_store, engine, &settings));
        save.apply(&mut store, &settings).expect("it is alone");
        sync(&store, &engine, &settings);
        let (version, _) = table(&engine);
        joined(other);
        // The other sync may reload the engine from a lost version to version 2, but cannot lower version 3.
        assert!(version == 3 || seen > 2, "the sync ends at {version}");
        assert!(version != 3 || table(&engine) == (3, 3), "the version fell");
        sync(&store, &engine, &settings);
        assert_eq!(table(&engine), (3, 3));
    });
}

#[test]
fn overtaken_sync_never_lowers_the_version() {
    own_process!();
    for settings in LEVELS {
        overtaken_sync(settings, 1);
        overtaken_sync(settings, 2);
    }
}

#[test]
fn concurrent_syncs_follow_a_restored_store() {
    own_process!();
    for settings in LEVELS {
        overtaken_sync(settings, 4);
    }
}
