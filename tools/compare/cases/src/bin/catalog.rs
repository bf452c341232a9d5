//! The lookup of each routed request.

use bytes::Bytes;
use concord_cases::{sample_each, scattered};
use concord_catalog::shell::SharedEngine;
use concord_catalog::{EngineOptions, Level, Route, Settings};

fn main() {
    concord_cases::main(&[("catalog/lookup", look_up)]);
}

fn look_up() {
    const ROUTES: u64 = 1_000;
    let key = |number| [scattered(number), scattered(!number)].map(u64::to_be_bytes);
    let mut starts: Vec<[[u8; 8]; 2]> = (1..ROUTES).map(key).collect();
    starts.sort_unstable();
    let bytes = |key: &[[u8; 8]; 2]| Bytes::copy_from_slice(key.as_flattened());
    let ends = starts.iter().map(bytes).map(Some).chain([None]);
    let starts = [Bytes::new()].into_iter().chain(starts.iter().map(bytes));
    let routes = (1..).zip(starts.zip(ends));
    let routes: Vec<Route> = routes
        .map(|(id, (start, end))| Route::new(id, start, end, id))
        .collect();
    let options = EngineOptions {
        stripes: 2,
        ..EngineOptions::default()
    };
    let engine = SharedEngine::new(Settings::strict(Level::One), options);
    engine.apply_snapshot(1, &routes).expect("it is sound");
    let mut reader = engine.reader();
    let asked: Vec<_> = (ROUTES..2 * ROUTES).map(key).collect();
    sample_each(&asked, 20, |key| {
        assert!(reader.lookup(key.as_flattened()).is_some());
    });
}
