//! Counts the pairs that splits read from a store.

use std::cell::Cell;

use bytes::Bytes;
use concord_catalog::task::Call;
use concord_catalog::{Engine, EngineOptions, Level, Route, Settings, Store, Task};

use super::watched::Watched;

pub(super) fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&(2 * number).to_be_bytes())
}

/// Returns a table of `count` adjacent routes.
pub(super) fn table(count: u64) -> Vec<Route> {
    let end = |id| (id < count).then(|| key(id + 1));
    let routes = (1..=count).map(|id| Route::new(id, key(id), end(id), 1));
    routes.collect()
}

/// Returns the number of pairs that each split reads when two nodes alternately split a table of `count` routes.
fn read_by_splits<S: Store>(store: S, count: u64, level: Level) -> Vec<usize> {
    let settings = Settings::strict(level);
    let reads = Cell::new(0);
    let mut store = Watched { store, reads };
    let options = EngineOptions {
        default_route: true,
        ..EngineOptions::default()
    };
    let mut engines = [0, 1].map(|_| Engine::new(settings, options));
    let save = Call::Save {
        expected: 0,
        routes: table(count),
    };
    Task::run(save, &mut store, &mut engines[0], &settings).unwrap();
    let splits = (1..12).map(|version| {
        store.reads.set(0);
        let engine = &mut engines[version as usize % 2];
        let route_id = 3 * version;
        let key = [&key(route_id)[..], b"m"].concat().into();
        let split = Call::Split {
            expected: version,
            route_id,
            key,
        };
        Task::run(split, &mut store, engine, &settings).unwrap();
        engine.record_access(&[1]);
        store.reads.get()
    });
    splits.collect()
}

/// Asserts that a split reads as few pairs from a large table as from a small one. `open` returns an empty store for a
/// level and a number of routes.
pub(super) fn assert_split_reads_are_bounded<S: Store>(open: impl Fn(Level, u64) -> S) {
    for level in [Level::One, Level::Two] {
        let [small, large] =
            [50, 500].map(|count| read_by_splits(open(level, count), count, level));
        // Each node's first split loads the whole table.
        assert!(large[..2].iter().all(|read| *read > 500), "{large:?}");
        assert_eq!(small[2..], large[2..]);
        assert!(large[2..].iter().all(|read| *read < 13), "{large:?}");
    }
}
