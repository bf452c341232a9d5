//! Splits on a store that keeps a summary of its routes, against a scan of all routes.

use bytes::Bytes;
use common::assert_distinct;
use concord_catalog::codec::encode_route;
use concord_catalog::durable::{self, Adopting, Split, Step};
use concord_catalog::store::summary::TableInfo;
use concord_catalog::store::{CommitAt, Memory, Mutation};
use concord_catalog::task::Returned;
use concord_catalog::{
    Call, Engine, EngineOptions, Error, Level, Route, Settings, SplitPlan, Store as _, Task, keys,
};

use crate::splitting_at;

const SETTINGS: Settings = Settings::strict(Level::One);

/// Returns the route for the keys whose first byte is the id.
fn route(id: u8) -> Route {
    Route::new(id.into(), vec![id].into(), Some(vec![id + 1].into()), 1)
}

fn record(route: &Route, level: Level) -> Mutation {
    let value = encode_route(route, &Settings::strict(level)).unwrap();
    Mutation::put(keys::route(route.id), value)
}

fn info(store: &Memory) -> Option<TableInfo> {
    let ts = store.last_commit_ts().unwrap();
    store.table_info(Level::One, ts, None).unwrap()
}

/// A store with 40 routes, and an engine that has followed one split of it.
struct Node {
    store: Memory,
    engine: Engine,
}

impl Node {
    fn new() -> Self {
        let mut node = Node {
            store: Memory::default(),
            engine: Engine::new(SETTINGS, splitting_at(5)),
        };
        let routes = (1..=40).map(route).collect();
        let save = Call::Save {
            expected: 0,
            routes,
        };
        Task::run(save, &mut node.store, &mut node.engine, &SETTINGS).unwrap();
        node.split(40);
        node
    }

    /// Commits a split of a route, which the engine does not see.
    fn commit(&mut self, id: u8) -> Split {
        let version = durable::version(&self.store).unwrap();
        let plan = SplitPlan::prepare(&self.store, &SETTINGS, version, id.into(), &[id, 7]);
        let mut other = Engine::new(SETTINGS, EngineOptions::default());
        plan.unwrap()
            .apply(&mut self.store, &mut other, &SETTINGS)
            .unwrap()
    }

    /// Returns an adoption of the split that has only the engine left to change.
    fn adopting(&mut self, split: &Split) -> Adopting {
        (0..2).fold(
            Adopting::begin(split.commit_ts),
            |adopting, _| match adopting.advance(&self.store, &mut self.engine, &SETTINGS) {
                Step::Next(adopting) => adopting,
                Step::Done(result) => panic!("{result:?}"),
            },
        )
    }

    /// Splits a route, after which the engine must have the table that a scan finds.
    #[track_caller]
    fn split(&mut self, id: u8) {
        let split = self.commit(id);
        split
            .adopt(&self.store, &mut self.engine, &SETTINGS)
            .unwrap();
        let table = durable::snapshot(&self.store, &SETTINGS).unwrap();
        let mut expected = Engine::new(SETTINGS, EngineOptions::default());
        expected
            .apply_snapshot(table.version, &table.routes)
            .unwrap();
        assert_eq!(self.engine.routes(), expected.routes());
    }
}

#[test]
fn split_resets_every_local_change_of_the_engine() {
    let changes: [fn(&mut Node); 3] = [
        |node| node.engine.set_loads([3, 4, 2]),
        |node| assert!(node.engine.split_if_due(2, 5, &[3, 0])),
        |node| {
            let version = node.commit(9).version;
            node.engine
                .apply_snapshot(version, &[route(1), route(9)])
                .unwrap();
        },
    ];
    for change in changes {
        let mut node = Node::new();
        change(&mut node);
        node.split(1);
    }
}

#[test]
fn split_changes_the_list_in_place() {
    let mut node = Node::new();
    let list = |node: &Node| std::sync::Arc::as_ptr(node.engine.shared_routes());
    let before = list(&node);
    node.split(1);
    assert_eq!(list(&node), before);
}

#[test]
fn late_adoption_does_not_replace_a_newer_table() {
    let mut node = Node::new();
    let split = node.commit(1);
    let late = node.adopting(&split);
    node.split(2);
    let before = node.engine.clone();
    late.finish(&node.store, &mut node.engine, &SETTINGS)
        .unwrap();
    assert_eq!(node.engine, before);
}

#[test]
fn adoptions_are_equal_iff_they_yield_the_same_table() {
    let adoption = |ids: &[u8], change: fn(&mut Engine)| {
        let mut node = Node::new();
        change(&mut node.engine);
        let split = ids.iter().map(|id| node.commit(*id)).last().unwrap();
        node.adopting(&split)
    };
    assert_distinct(&[&[1][..], &[2], &[1, 2]].map(|ids| adoption(ids, |_| {})));
    let scanned = adoption(&[1], |engine| engine.update_route(Bytes::new(), None, 9));
    assert_eq!(adoption(&[1], |engine| engine.set_loads([3, 4])), scanned);
}

#[test]
fn summary_is_built_from_the_33rd_key() {
    let mut store = Memory::default();
    for count in 1..=33 {
        assert!(info(&store).is_none(), "{count}");
        store.delete_at(vec![count].into(), 1).unwrap();
    }
    assert!(info(&store).is_some());
}

#[test]
fn summary_is_unavailable_for_compacted_or_earlier_tables() {
    let Node { mut store, .. } = Node::new();
    let split_at = store.last_commit_ts().unwrap();
    store.delete_at(keys::route(1), split_at + 1).unwrap();
    assert!(
        store
            .table_info(Level::One, split_at, None)
            .unwrap()
            .is_none()
    );
    store.compact(split_at + 1).unwrap();
    assert!(info(&store).is_some());
    let compacted = store.table_info(Level::One, split_at, None);
    assert!(matches!(compacted, Err(Error::ReadTsCompacted { .. })));
}

#[test]
fn summary_recovers_once_a_damaged_record_is_compacted() {
    let Node { mut store, .. } = Node::new();
    store
        .put_at(keys::route(1), "damaged".into(), 10, 0)
        .unwrap();
    store.delete_at(keys::route(1), 11).unwrap();
    assert!(info(&store).is_none());
    store.compact(11).unwrap();
    store.delete_at("other".into(), 12).unwrap();
    assert!(info(&store).is_some());
}

#[test]
fn summary_is_unavailable_if_split_halves_differ_in_level() {
    for levels in [[Level::Two, Level::One], [Level::One, Level::Two]] {
        let Node { mut store, .. } = Node::new();
        let halves = [50, 51].into_iter().zip(levels).map(|(id, level)| {
            let split_at = (level == Level::Two).then_some(1);
            record(
                &Route {
                    parent: Some(1),
                    split_at,
                    ..route(id)
                },
                level,
            )
        });
        let batch = Vec::from_iter([Mutation::delete(keys::route(1))].into_iter().chain(halves));
        store.apply(&batch, 9, CommitAt::After(9)).unwrap();
        assert!(info(&store).is_none(), "{levels:?}");
    }
}

#[test]
fn access_task_splits_a_route_in_a_second_step_only_if_it_is_hot() {
    let Node {
        mut store,
        mut engine,
    } = Node::new();
    let access = || {
        Task::new(Call::Access {
            key: vec![1, 1].into(),
        })
    };
    let mut advance = |task: Task| task.advance(&mut store, &mut engine, &SETTINGS);
    for _ in 1..5 {
        assert_eq!(advance(access()), Step::Done(Ok(Returned::Accessed)));
    }
    let Step::Next(hot) = advance(access()) else {
        panic!("the fifth access reaches the threshold");
    };
    assert_eq!(advance(hot), Step::Done(Ok(Returned::Accessed)));
    assert_eq!(engine.routes().len(), 42);
}
