//! Tests the watcher thread on the database store.

use std::fs;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use concord_adapters::catalog::{MvccStore, Options, Watcher};
use concord_catalog::codec::encode_number;
use concord_catalog::durable::Syncing;
use concord_catalog::shell::SharedEngine;
use concord_catalog::store::{CommitAt, Mutation};
use concord_catalog::{EngineOptions, Level, Route, SavePlan, Settings, Store, keys};

const CACHE: usize = 1 << 20;

/// A timeout that only a hang reaches.
const PATIENCE: Duration = Duration::from_secs(240);

fn save(store: &mut MvccStore, settings: &Settings, expected: u64, group: u64) {
    let route = Route::new(1, Bytes::new(), None, group);
    let plan = SavePlan::prepare(store, settings, expected, vec![route]).unwrap();
    plan.apply(store, settings).unwrap();
}

/// Waits until the engine is at `version`.
fn reaches(engine: &SharedEngine, version: u64) {
    let begun = Instant::now();
    while engine.version() != version {
        assert!(begun.elapsed() < PATIENCE, "it is at {}", engine.version());
        std::thread::yield_now();
    }
}

#[test]
fn an_engine_follows_the_catalog_until_the_watcher_is_dropped() {
    for level in [Level::One, Level::Two] {
        let settings = Settings::strict(level);
        let folder = tempfile::tempdir().unwrap();
        let mut store = MvccStore::open(folder.path().join("catalog.redb"), CACHE).unwrap();
        let options = EngineOptions {
            default_route: true,
            ..EngineOptions::default()
        };
        let engine = SharedEngine::new(settings, options);
        let options = Options {
            interval: Duration::from_millis(1),
            ..Options::default()
        };
        let watcher = Watcher::start(store.clone(), engine.clone(), settings, options, |error| {
            panic!("{error}")
        });
        let watcher = watcher.unwrap();
        for version in 0..3 {
            save(&mut store, &settings, version, version + 7);
            reaches(&engine, version + 1);
        }
        assert_eq!(engine.lookup(b"k").map(|found| found.group()), Some(9));
        drop(watcher);
        save(&mut store, &settings, 3, 1);
        assert_eq!(engine.version(), 3);
    }
}

#[test]
fn engine_follows_a_file_that_is_restored_and_saved_again() {
    for level in [Level::One, Level::Two] {
        let settings = Settings::strict(level);
        let folder = tempfile::tempdir().unwrap();
        let [file, backup] = ["catalog", "backup"].map(|name| folder.path().join(name));
        let mut engine = SharedEngine::new(settings, EngineOptions::default());
        let mut serve = |expected, group| {
            let mut store = MvccStore::open(&file, CACHE).unwrap();
            save(&mut store, &settings, expected, group);
            // The second sync finds the engine up to date, and remembers that.
            for _ in 0..2 {
                Syncing::begin(0)
                    .finish(&store, &mut engine, &settings)
                    .unwrap();
                assert_eq!(engine.lookup(b"k").map(|found| found.group()), Some(group));
            }
            store.close().unwrap();
        };
        serve(0, 1);
        fs::copy(&file, &backup).unwrap();
        serve(1, 2);
        fs::copy(&backup, &file).unwrap();
        serve(1, 3);
    }
}

#[test]
fn failed_sync_is_reported_and_retried() {
    let settings = Settings::strict(Level::One);
    let folder = tempfile::tempdir().unwrap();
    let mut store = MvccStore::open(folder.path().join("catalog.redb"), CACHE).unwrap();
    save(&mut store, &settings, 0, 7);
    let sound = store.get_at(&keys::route(1), 1).unwrap();
    // The store takes this batch for a save.
    let batch = [
        Mutation::put(keys::route(1), "?".into()),
        Mutation::put(keys::VERSION.into(), encode_number(2)),
    ];
    store.apply(&batch, 1, CommitAt::After(0)).unwrap();
    let engine = SharedEngine::new(settings, EngineOptions::default());
    let options = Options {
        interval: Duration::from_millis(1),
        ..Options::default()
    };
    let (tell, told) = mpsc::channel();
    let failed = move |error: &concord_catalog::Error| {
        // The test stops receiving once the record is repaired.
        let _ = tell.send(error.code());
    };
    let watcher = Watcher::start(store.clone(), engine.clone(), settings, options, failed);
    let watcher = watcher.unwrap();
    for _ in 0..2 {
        assert_eq!(told.recv(), Ok("catalog_invalid_route_record"));
    }
    assert_eq!(engine.version(), 0);
    store.put_at(keys::route(1), sound, 3, 0).unwrap();
    reaches(&engine, 2);
    drop(watcher);
}
