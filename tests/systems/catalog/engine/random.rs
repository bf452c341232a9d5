//! Compares the engine with the oracle on random sequences of operations and queries.

use std::num::NonZeroU64;

use common::cases;
use concord_systems::catalog::delta::{Change, ChangeKind, Delta};
use concord_systems::catalog::engine::EngineRoute;
use concord_systems::catalog::strategy::{
    DeltaBase, EqualStarts, Fixes, Guard, HalfLoads, Halves, Overlapping, Ring, SecondLook, Stale,
    Strategies,
};
use concord_systems::catalog::{Engine, EngineOptions, Level, Route, Settings};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestCaseResult, TestRunner};

use super::oracle::Oracle;
use crate::{splitting_at, with_default_route};

type Key = Vec<u8>;

/// An operation on an engine. Versions are relative to the engine's.
#[derive(Clone, Debug)]
enum Op {
    UpdateRoute(Key, Option<Key>, u64),
    Begin(Key),
    Finish(Key),
    Record(Key),
    Snapshot(i64, Vec<Route>),
    Delta(i64, i64, Vec<Change>),
    /// Applies the delta that leads to this table.
    Move(Vec<Route>),
    Verify(u64, Option<u64>, Vec<Key>),
}

fn key() -> impl Strategy<Value = Key> {
    prop::collection::vec(prop::sample::select(&[0, b'a', b'b', b'c'][..]), 0..3)
}

/// Generates a possibly invalid route.
fn any_route() -> impl Strategy<Value = Route> {
    (0u64..5, key(), prop::option::of(key()), 0u64..4, 0u8..5).prop_map(
        |(id, start, end, group, state)| Route {
            state: state.into(),
            ..Route::new(id, start.into(), end.map(Into::into), group)
        },
    )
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

fn any_change() -> impl Strategy<Value = Change> {
    let kind = prop_oneof![
        5 => Just(ChangeKind::Upsert),
        3 => Just(ChangeKind::Delete),
        1 => Just(ChangeKind::Unknown),
    ];
    (
        kind,
        0u64..6,
        prop::option::weighted(0.9, any_route()),
        0u8..8,
    )
        .prop_map(|(kind, id, route, odd)| match odd {
            0 => Change::new(kind, id, route),
            _ => match (kind, route) {
                (ChangeKind::Upsert, Some(route)) => Change::upsert(route),
                _ => Change::delete(id),
            },
        })
}

fn op() -> impl Strategy<Value = Op> {
    let version = prop_oneof![1 => -2i64..=0, 4 => Just(1i64), 2 => 2i64..5];
    let tables = prop_oneof![
        3 => sound_table().prop_shuffle().boxed(),
        1 => prop::collection::vec(any_route(), 0..4).boxed(),
    ];
    let bounds = (-3i64..4, prop_oneof![6 => Just(1i64), 1 => 0i64..3]);
    prop_oneof![
        2 => (key(), prop::option::of(key()), 0u64..4).prop_map(|(start, end, group)| Op::UpdateRoute(start, end, group)),
        4 => key().prop_map(Op::Begin),
        4 => key().prop_map(Op::Finish),
        4 => key().prop_map(Op::Record),
        4 => (version, tables).prop_map(|(version, routes)| Op::Snapshot(version, routes)),
        4 => (bounds, prop::collection::vec(any_change(), 0..4)).prop_map(|((previous, by), changes)| Op::Delta(previous, by, changes)),
        8 => sound_table().prop_map(Op::Move),
        4 => (0u64..4, prop::option::of(0u64..60), prop::collection::vec(key(), 0..3)).prop_map(|(group, observed, keys)| Op::Verify(group, observed, keys)),
    ]
}

/// Returns the changes from one table to another, ignoring routes without an id.
fn changes(from: &[EngineRoute], to: &[Route]) -> Vec<Change> {
    let gone = from
        .iter()
        .filter(|route| route.id != 0 && to.iter().all(|new| new.id != route.id));
    let gone = gone.map(|route| Change::delete(route.id));
    gone.chain(to.iter().cloned().map(Change::upsert)).collect()
}

/// Applies an operation to the engine and the oracle, and compares the results.
fn step(engine: &mut Engine, oracle: &mut Oracle, op: Op) -> TestCaseResult {
    let version = |by: i64| oracle.version.saturating_add_signed(by);
    match op {
        Op::UpdateRoute(start, end, group) => {
            oracle.update_route(&start, end.as_deref(), group);
            engine.update_route(start.into(), end.map(Into::into), group);
        }
        Op::Begin(key) => {
            let begun = engine
                .access_begin(&key)
                .map(|access| (access.load, access.hot));
            prop_assert_eq!(begun, oracle.begin(&key));
        }
        Op::Finish(key) => {
            let before = oracle.routes.len();
            oracle.finish(&key);
            prop_assert_eq!(engine.access_finish(&key), oracle.routes.len() != before);
        }
        Op::Record(key) => {
            engine.record_access(&key);
            if let Some((_, true)) = oracle.begin(&key) {
                oracle.finish(&key);
            }
        }
        Op::Snapshot(by, routes) => {
            let version = version(by);
            let applied = engine.apply_snapshot(version, &routes);
            let applied = applied.map_err(|error| error.code());
            prop_assert_eq!(applied, oracle.apply_snapshot(version, &routes));
        }
        Op::Delta(base, by, changes) => {
            let previous = version(base);
            let delta = Delta {
                version: previous.saturating_add_signed(by),
                ..Delta::new(previous, changes)
            };
            return apply(engine, oracle, &delta);
        }
        Op::Move(to) => {
            let previous = version(0);
            let changes = changes(&oracle.routes, &to);
            return apply(engine, oracle, &Delta::new(previous, changes));
        }
        Op::Verify(group, observed, keys) => {
            let verdict = engine.verify_commit(group, observed, &keys);
            let verdict = verdict.map_err(|error| error.code());
            prop_assert_eq!(verdict, oracle.verify(group, observed, &keys));
        }
    }
    Ok(())
}

fn apply(engine: &mut Engine, oracle: &mut Oracle, delta: &Delta) -> TestCaseResult {
    let applied = engine.apply_delta(delta).map_err(|error| error.code());
    prop_assert_eq!(applied, oracle.apply_delta(delta));
    Ok(())
}

/// Compares the engine and the oracle on every query.
fn compare(engine: &Engine, oracle: &Oracle, keys: &[Key]) -> TestCaseResult {
    prop_assert_eq!(engine.routes(), &oracle.routes[..]);
    prop_assert_eq!(engine.version(), oracle.version);
    for key in keys {
        let owner = oracle.owner(key).map(|at| &oracle.routes[at]);
        prop_assert_eq!(engine.lookup(key), owner);
        for end in keys.iter().map(Some).chain([None]) {
            let found: Vec<&EngineRoute> =
                engine.intersecting(key, end.map(Vec::as_slice)).collect();
            prop_assert_eq!(found, oracle.intersecting(key, end.map(Vec::as_slice)));
        }
    }
    for version in 0..oracle.version + 2 {
        let remembered = engine.history_at(version).map(|table| &*table.routes);
        prop_assert_eq!(remembered, oracle.history(version));
        for key in keys {
            prop_assert_eq!(engine.owner_at(version, key), oracle.owner_at(version, key));
        }
    }
    let current = engine.history_current().map(|table| &*table.routes);
    prop_assert_eq!(current, oracle.history(oracle.version));
    Ok(())
}

/// A test case: an engine's configuration, its operations and the keys to query.
#[derive(Clone, Debug)]
struct Life {
    level: Level,
    default_route: bool,
    threshold: u64,
    ops: Vec<Op>,
    keys: Vec<Key>,
}

fn life() -> impl Strategy<Value = Life> {
    let level = prop::sample::select(vec![Level::One, Level::Two]);
    let ops = prop::collection::vec(op(), 0..120);
    let keys = prop::collection::vec(key(), 1..4);
    (level, any::<bool>(), 0u64..4, ops, keys).prop_map(
        |(level, default_route, threshold, ops, keys)| Life {
            level,
            default_route,
            threshold,
            ops,
            keys,
        },
    )
}

fn live(life: Life, strategies: Strategies) -> TestCaseResult {
    let settings = Settings {
        strategies,
        ..Settings::strict(life.level)
    };
    let mut engine = Engine::new(
        settings,
        EngineOptions {
            default_route: life.default_route,
            split_threshold: NonZeroU64::new(life.threshold),
            ..EngineOptions::default()
        },
    )
    .with_fixes(Fixes::NONE);
    let is_second = life.level == Level::Two;
    let mut oracle = Oracle::new(is_second, life.default_route, life.threshold);
    for op in life.ops {
        step(&mut engine, &mut oracle, op)?;
        compare(&engine, &oracle, &life.keys)?;
    }
    Ok(())
}

#[test]
fn oracle_detects_every_mutant() {
    let of = |change: fn(&mut Strategies)| {
        let mut strategies = Strategies::CORRECT;
        change(&mut strategies);
        strategies
    };
    let mutants = [
        of(|s| s.equal_starts = EqualStarts::Reversed),
        of(|s| s.halves = Halves::Active),
        of(|s| s.half_loads = HalfLoads::Kept),
        of(|s| s.second_look = SecondLook::Skipped),
        of(|s| s.stale = Stale::Installed),
        of(|s| s.overlapping = Overlapping::Installed),
        of(|s| s.delta_base = DeltaBase::Unchecked),
        of(|s| s.ring = Ring::Replaced),
        of(|s| s.guard = Guard::Observed),
        of(|s| s.guard = Guard::Current),
    ];
    for mutant in mutants {
        let config = Config {
            cases: 1000,
            max_shrink_iters: 0,
            failure_persistence: None,
            ..Config::default()
        };
        let mut runner = TestRunner::new_with_rng(config, TestRunner::deterministic().new_rng());
        let agreed = runner.run(&life(), |life| live(life, mutant));
        assert!(agreed.is_err(), "{mutant:?}");
    }
}

proptest! {
    #![proptest_config(cases(400))]

    #[test]
    fn engine_matches_the_oracle(life in life()) {
        live(life, Strategies::CORRECT)?;
    }

    /// Applies more catalog updates than the ring holds, without registrations.
    #[test]
    fn history_ring_matches_the_oracle_beyond_its_capacity(tables in prop::collection::vec((sound_table(), 0u64..3), 0..80)) {
        let mut engine = Engine::new(Settings::strict(Level::Two), with_default_route());
        let mut oracle = Oracle::new(true, true, 0);
        for (table, skipped) in tables {
            let op = match skipped {
                0 => Op::Move(table),
                skipped => Op::Snapshot(skipped as i64 + 1, table),
            };
            let before = engine.version();
            step(&mut engine, &mut oracle, op)?;
            prop_assert_eq!(engine.version(), before + 1 + skipped);
        }
        compare(&engine, &oracle, &[b"a".to_vec(), b"b".to_vec()])?;
    }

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
