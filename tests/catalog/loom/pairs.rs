//! Tests that any two concurrent calls have the results of one of their two orders. `catalog/sequences` checks those.

use std::fmt::Debug;
use std::num::NonZeroU64;
use std::sync::{Arc, OnceLock};

use crate::explore::{explore, model};
use crate::process::own_process;

use super::delta::{Change, Delta};
use super::durable::{Follower as _, Snapshot};
use super::shell::SharedEngine;
use super::store::Memory;
use super::syncs::{store_at, sync};
use super::{EngineOptions, Level, Route, Settings, joined, routine};

/// An engine that has loaded version 1 of its store.
#[derive(Clone)]
struct Node {
    engine: SharedEngine,
    store: Arc<Memory>,
    settings: Settings,
}

/// The name of a call, and a function that makes it and formats its result.
type Call = (&'static str, fn(&Node) -> String);

/// A snapshot with two routes, in which the key `b` has another index and another group than in version 1.
fn table(version: u64) -> Snapshot {
    let routes = vec![
        Route::new(2, "".into(), Some("b".into()), 1),
        Route::new(3, "b".into(), None, version + 10),
    ];
    Snapshot {
        version,
        routes,
        read_ts: 0,
    }
}

fn text(result: impl Debug) -> String {
    format!("{result:?}")
}

const REGISTER: Call = ("update_route", |node| {
    node.engine.update_route("b".into(), Some("c".into()), 8);
    String::new()
});

const REGISTER_ELSEWHERE: Call = ("update_route elsewhere", |node| {
    node.engine.update_route("".into(), Some("a".into()), 9);
    String::new()
});

const SNAPSHOT: Call = ("apply_snapshot", |node| {
    text(node.engine.apply_snapshot(2, &table(2).routes))
});

const DELTA: Call = ("apply_delta", |node| {
    let moved = Change::upsert(Route::new(1, "a".into(), None, 7));
    text(node.engine.apply_delta(&Delta::new(1, vec![moved])))
});

const RELOAD: Call = ("reload_table", |node| {
    text(node.engine.clone().reload_table(1, &table(1)))
});

const CHANGES: &[Call] = &[REGISTER, REGISTER_ELSEWHERE, SNAPSHOT, DELTA, RELOAD];

const SYNC: Call = ("sync", |node| {
    sync(&node.store, &node.engine, &node.settings);
    String::new()
});

const QUERIES: &[Call] = &[
    ("lookup", |node| {
        text(
            node.engine
                .lookup(b"b")
                .map(|it| (it.version(), it.to_route())),
        )
    }),
    ("stats", |node| text(node.engine.stats())),
    ("intersecting", |node| {
        text(node.engine.intersecting(b"b", None))
    }),
    ("history_current", |node| {
        text(node.engine.history_current())
    }),
    ("verify_commit", |node| {
        text(node.engine.verify_commit(1, Some(1), &["a", "b"]))
    }),
];

/// An access that splits its route.
const ACCESS: Call = ("record_found", |node| {
    let found = node.engine.lookup(b"m").expect("every table has it");
    node.engine.accessor().record_found(&found, b"m");
    String::new()
});

impl Node {
    fn new(store: &Arc<Memory>, settings: Settings) -> Self {
        let options = EngineOptions {
            split_threshold: NonZeroU64::new(1),
            ..EngineOptions::default()
        };
        let engine = SharedEngine::new(settings, options);
        sync(store, &engine, &settings);
        Node {
            engine,
            store: Arc::clone(store),
            settings,
        }
    }

    /// Returns the results of the calls with the engine's table, both now and after a sync.
    fn outcome(&self, results: [String; 2]) -> String {
        let table = || (self.engine.version(), self.engine.stats());
        text((results, table(), SYNC.1(self), table()))
    }
}

fn assert_linearizable(level: Level, (name, one): Call, (other_name, other): Call) {
    let settings = Settings::strict(level);
    let store = Arc::new(store_at(&settings, 1));
    let name = format!("catalog: {name} and {other_name} at level {level:?}");
    // An engine exists only inside an execution, so even the two orders need one.
    let allowed = Arc::new(OnceLock::new());
    let (its_store, sequential) = (Arc::clone(&store), Arc::clone(&allowed));
    model(move || {
        let [first, second] = [(); 2].map(|()| Node::new(&its_store, settings));
        let in_order = [one(&first), other(&first)];
        let mut reversed = [other(&second), one(&second)];
        reversed.reverse();
        _ = sequential.set([first.outcome(in_order), second.outcome(reversed)]);
    });
    explore(&name.clone(), 2, Some(2), move || {
        let node = Node::new(&store, settings);
        let its_node = node.clone();
        let thread = routine(&node.engine, move |_| other(&its_node));
        let outcome = node.outcome([one(&node), joined(thread)]);
        let allowed = allowed.get().expect("both orders have run");
        assert!(allowed.contains(&outcome), "{name}: {outcome}");
    });
}

#[test]
fn concurrent_changes_take_effect_in_one_order() {
    own_process!();
    for (at, change) in CHANGES.iter().enumerate() {
        for other in CHANGES[at..].iter().chain([&SYNC]) {
            assert_linearizable(Level::Two, *change, *other);
        }
    }
}

#[test]
fn query_sees_the_table_before_or_after_a_change() {
    own_process!();
    for change in CHANGES {
        for query in QUERIES {
            assert_linearizable(Level::Two, *change, *query);
        }
    }
}

/// A registration inside the hot route is left out, because it discards the access before the split (H4).
#[test]
fn hotspot_split_undoes_no_concurrent_change() {
    own_process!();
    for change in [REGISTER_ELSEWHERE, SNAPSHOT, RELOAD, SYNC] {
        assert_linearizable(Level::One, ACCESS, change);
    }
}
