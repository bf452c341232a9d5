//! Tests the laws of hotspot splits on random tables and accesses.

use common::cases;
use concord_catalog::{Engine, Level, Route, Settings};
use proptest::prelude::*;

use crate::splitting_at;

type Key = Vec<u8>;

fn key() -> impl Strategy<Value = Key> {
    prop::collection::vec(prop::sample::select(&[0, b'a', b'b', b'c'][..]), 0..3)
}

/// Generates a valid table, with gaps and with ids in any order.
fn sound_table() -> impl Strategy<Value = Vec<Route>> {
    let cuts = prop::collection::btree_set(key(), 0..6);
    let owners = prop::collection::vec((1u64..4, 0u8..4, any::<bool>()), 6);
    let ids = Just(vec![1u64, 2, 3, 4, 5, 6]).prop_shuffle();
    (cuts, owners, ids, any::<bool>()).prop_map(|(cuts, owners, ids, unbounded)| {
        let cuts: Vec<Key> = cuts.into_iter().collect();
        let mut routes = Vec::new();
        for (at, (start, ((group, state, kept), id))) in
            cuts.iter().zip(owners.into_iter().zip(ids)).enumerate()
        {
            let end = cuts.get(at + 1);
            if kept && (end.is_some() || unbounded) {
                let (start, end) = (start.clone().into(), end.map(|end| end.clone().into()));
                routes.push(Route {
                    state: state.into(),
                    ..Route::new(id, start, end, group)
                });
            }
        }
        routes
    })
}

proptest! {
    #![proptest_config(cases(400))]

    /// Splits preserve every key's group and state, and leave no overlap.
    #[test]
    fn splits_preserve_coverage(
        table in sound_table(),
        threshold in 1u64..4,
        accesses in prop::collection::vec(key(), 0..40),
    ) {
        let mut engine = Engine::new(Settings::strict(Level::One), splitting_at(threshold));
        engine.apply_snapshot(1, &table).expect("it has no flaw");
        for accessed in &accesses {
            let before = engine.clone();
            engine.record_access(accessed);
            for key in accesses.iter().flat_map(|key| [key.clone(), [&key[..], &[0]].concat()]) {
                let [was, is] = [&before, &engine].map(|engine| {
                    let owner = engine.lookup(&key);
                    owner.map(|route| (route.group, route.state))
                });
                prop_assert_eq!(is, was);
            }
            let pairs = engine.routes().windows(2);
            prop_assert!(pairs.into_iter().all(|pair| pair[0].end.as_ref().is_some_and(|end| *end <= pair[1].start)));
        }
    }

    /// Loads add up to the accesses that found a route, except those of routes that became hot.
    #[test]
    fn loads_sum_to_the_counted_accesses(
        table in sound_table(),
        threshold in 0u64..5,
        accesses in prop::collection::vec((key(), any::<bool>()), 0..60),
    ) {
        let mut engine = Engine::new(Settings::strict(Level::One), splitting_at(threshold));
        engine.apply_snapshot(1, &table).expect("it has no flaw");
        let (mut found, mut discarded) = (0, 0);
        let mut pending = Vec::new();
        for (key, is_late) in accesses {
            let begun = engine.access_begin(&key);
            found += u64::from(begun.is_some());
            if begun.is_some_and(|access| access.hot) {
                pending.push(key);
            }
            if is_late {
                continue;
            }
            for key in pending.drain(..) {
                let load = engine.lookup(&key).map_or(0, |route| route.load);
                discarded += if load >= threshold { load } else { 0 };
                engine.access_finish(&key);
            }
        }
        let loads: u64 = engine.routes().iter().map(|route| route.load).sum();
        prop_assert_eq!(loads, found - discarded);
    }
}
