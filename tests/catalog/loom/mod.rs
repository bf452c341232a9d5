//! Tests the catalog's thread-safe engine under loom.

pub use concord_catalog::*;

// The production shell, compiled with loom's primitives.
#[path = "../../../src/systems/catalog/shell/mod.rs"]
#[allow(dead_code, unused_imports, reason = "each case takes what it needs")]
pub mod shell;

mod accesses;
mod pairs;
mod shared_store;
mod snapshots;
mod splits;
mod syncs;

use std::num::NonZeroU64;

use loom::thread::{self, JoinHandle};

use shell::SharedEngine;

/// Returns an empty level 1 engine.
fn engine(threshold: u64, stripes: usize) -> SharedEngine {
    let options = EngineOptions {
        split_threshold: NonZeroU64::new(threshold),
        stripes,
        ..EngineOptions::default()
    };
    SharedEngine::new(Settings::strict(Level::One), options)
}

/// Installs a table of one route whose id and group equal `version`.
fn install(engine: &SharedEngine, version: u64, end: Option<&'static str>) -> Result<(), Error> {
    let route = Route::new(version, "a".into(), end.map(Into::into), version);
    engine.apply_snapshot(version, &[route])
}

fn routine<T: 'static>(
    engine: &SharedEngine,
    run: impl FnOnce(&SharedEngine) -> T + 'static,
) -> JoinHandle<T> {
    let engine = engine.clone();
    thread::spawn(move || run(&engine))
}

/// Records `count` accesses to `key` on a new thread.
fn accesses(engine: &SharedEngine, key: &'static [u8], count: u64) -> JoinHandle<()> {
    let mut accessor = engine.accessor();
    thread::spawn(move || {
        for _ in 0..count {
            accessor.record(key);
        }
    })
}

fn joined<T>(thread: JoinHandle<T>) -> T {
    thread.join().expect("a panic ends the case")
}

fn loads(engine: &SharedEngine) -> Vec<u64> {
    engine.stats().iter().map(|route| route.load).collect()
}
