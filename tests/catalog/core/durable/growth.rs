//! Tests that a split's reads do not grow with the table, and that its result equals that of reading the whole table.

use std::hash::{BuildHasher as _, RandomState};

use bytes::Bytes;
use common::cases;
use concord_base::machine::Machine as _;
use concord_catalog::codec::encode_route;
use concord_catalog::durable::snapshot;
use concord_catalog::machine::{Input, State, StoreCall};
use concord_catalog::store::{KeyRange, Memory, Mutation};
use concord_catalog::task::Call;
use concord_catalog::{Engine, Level, Route, Settings, Store, Task, keys};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::events::{Begun, Event, wild_events};
use super::split_reads::{assert_split_reads_are_bounded, key, table};
use super::world::references;
use crate::unless_zero;
use crate::with_default_route;

#[test]
fn split_reads_are_independent_of_table_size() {
    assert_split_reads_are_bounded(|_, _| Memory::default());
}

/// Two nodes at level 2 on one store. Each saved route has its id as its group.
struct Splitter {
    store: Memory,
    engines: [Engine; 2],
    version: u64,
}

impl Splitter {
    const SETTINGS: Settings = Settings::strict(Level::Two);

    fn new(count: u64) -> Self {
        let mut store = Memory::default();
        let mut engines = [0, 1].map(|_| Engine::new(Self::SETTINGS, with_default_route()));
        let mut routes = table(count);
        routes.iter_mut().for_each(|route| route.group = route.id);
        let save = Call::Save {
            expected: 0,
            routes,
        };
        Task::run(save, &mut store, &mut engines[0], &Self::SETTINGS).unwrap();
        Self {
            store,
            engines,
            version: 1,
        }
    }

    fn split(&mut self, node: usize, route_id: u64, key: Bytes) {
        let split = Call::Split {
            expected: self.version,
            route_id,
            key,
        };
        let engine = &mut self.engines[node];
        Task::run(split, &mut self.store, engine, &Self::SETTINGS).unwrap();
        self.version += 1;
    }
}

fn inside(number: u64, suffix: u8) -> Bytes {
    [&key(number)[..], &[suffix]].concat().into()
}

#[test]
fn splits_and_commit_checks_at_level_2_copy_no_table() {
    let [small, large] = [100, 2000].map(|count| {
        let mut nodes = Splitter::new(count);
        // The first split reads the table, and the second one copies it.
        (1..3).for_each(|id| nodes.split(0, id, inside(id, 0)));
        let allocated = allocation_counter::measure(|| {
            for id in 3..50 {
                nodes.split(0, id, inside(id, 0));
                let observed = Some(nodes.version - 2);
                assert_eq!(
                    nodes.engines[0].verify_commit(id, observed, &[key(id)]),
                    Ok(())
                );
            }
        });
        allocated.bytes_total
    });
    assert!(large < 2 * small, "{small} and {large} bytes");
}

#[test]
fn history_after_splits_equals_history_after_snapshots() {
    let mut nodes = Splitter::new(50);
    let mut expected = nodes.engines[0].clone();
    for step in 0..90_u8 {
        // Node 0 adopts one or three splits at once, including repeated splits of one route and of the unbounded route.
        let (node, number) = (
            usize::from(step % 5 > 2),
            [1, 50, 7][usize::from(step / 4 % 3)],
        );
        let before = snapshot(&nodes.store, &Splitter::SETTINGS).unwrap().routes;
        let key = inside(number, step.wrapping_mul(37));
        let parent = before.iter().rfind(|route| route.start < key).unwrap();
        nodes.split(node, parent.id, key);
        if node == 0 {
            let after = snapshot(&nodes.store, &Splitter::SETTINGS).unwrap();
            expected
                .apply_snapshot(after.version, &after.routes)
                .unwrap();
        }
        if step % 30 == 29 {
            assert_alike(&nodes.engines[0], &expected);
        }
    }
}

fn assert_alike(engine: &Engine, expected: &Engine) {
    for version in 0..=expected.version() {
        for key in [0, 1, 7, 8, 50].map(|number| inside(number, 99)) {
            let answers = |engine: &Engine| {
                let verified = engine.verify_commit(7, Some(version), &[&key]);
                (engine.owner_at(version, &key), verified)
            };
            assert_eq!(answers(engine), answers(expected));
        }
        assert_eq!(engine.history_at(version), expected.history_at(version));
    }
    assert_eq!(engine, expected);
    let hasher = RandomState::new();
    assert_eq!(hasher.hash_one(engine), hasher.hash_one(expected));
}

/// A foreign write to the route records.
#[derive(Clone, Debug)]
enum Foreign {
    /// Writes a possibly invalid record, under a key that may not match its id, at a shifted timestamp.
    Put {
        id: u64,
        record: u64,
        start: String,
        expires: bool,
        back: u64,
    },
    /// Writes a malformed record.
    Spoil(u64),
    Delete(Index),
    /// Writes records that look like a split of a route.
    Split(u64, u64, String),
}

fn foreign() -> impl Strategy<Value = Foreign> {
    let id = || 1..9_u64;
    let start = || "[a-c]{0,2}";
    prop_oneof![
        3 => (id(), id(), start(), prop::bool::weighted(0.2), 0..4_u64, any::<bool>()).prop_map(
            |(id, other, start, expires, back, is_own)| Foreign::Put {
                id,
                record: if is_own { id } else { other },
                start,
                expires,
                back,
            }
        ),
        1 => id().prop_map(Foreign::Spoil),
        6 => any::<Index>().prop_map(Foreign::Delete),
        3 => (id(), 9..40_u64, start()).prop_map(|(parent, id, key)| Foreign::Split(parent, id, key)),
    ]
}

impl Foreign {
    fn call(&self, state: &State) -> StoreCall {
        let last = state.store().last_commit_ts().unwrap();
        let route = |route: &Route| encode_route(route, state.settings()).unwrap();
        match self {
            Self::Put {
                id,
                record,
                start,
                expires,
                back,
            } => StoreCall::Put {
                key: keys::route(*id),
                value: route(&Route::new(*record, start.clone().into(), None, 1)),
                commit_ts: (last + 1).saturating_sub(*back),
                expire_at: if *expires { last + 3 } else { 0 },
            },
            Self::Spoil(id) => StoreCall::Put {
                key: keys::route(*id),
                value: Bytes::from_static(b"none"),
                commit_ts: last + 1,
                expire_at: 0,
            },
            // Deletions keep bad records from staying long.
            Self::Delete(at) => {
                let range = KeyRange::new(keys::ROUTE_PREFIX, Some(keys::ROUTE_END));
                let routes = state.store().scan_at(range, usize::MAX, last).unwrap();
                let bad = routes.iter().find(|pair| pair.value.len() < 9);
                let any = || routes.get(at.index(routes.len().max(1)));
                StoreCall::Delete {
                    key: bad
                        .or_else(any)
                        .map_or(keys::route(1), |pair| pair.key.clone()),
                    commit_ts: last + 1,
                }
            }
            Self::Split(parent, id, key) => {
                let key = Bytes::from(format!("{key}b"));
                let half = |id, start: Bytes, end| Route {
                    parent: unless_zero(*parent),
                    ..Route::new(id, start, end, 2)
                };
                let halves = [
                    half(*id, Bytes::new(), Some(key.clone())),
                    half(id + 1, key, None),
                ];
                let put = |half: &Route| Mutation::put(keys::route(half.id), route(half));
                StoreCall::Apply {
                    mutations: vec![
                        Mutation::delete(keys::route(*parent)),
                        put(&halves[0]),
                        put(&halves[1]),
                    ],
                    start_ts: last,
                    commit_ts: last + 1,
                }
            }
        }
    }
}

/// Returns two nodes on a store with `others` unrelated keys. With enough keys, the store keeps a summary.
fn state(settings: Settings, others: u8) -> State {
    let mut state = State::new(settings, 2);
    for other in 0..others {
        let put = StoreCall::Put {
            key: vec![b'z', other].into(),
            value: Bytes::new(),
            commit_ts: 0,
            expire_at: 0,
        };
        state.step(Input::Store(put), &mut Vec::new());
    }
    for node in [0, 1] {
        let start = Input::Start {
            node,
            default_route: true,
            threshold: 3,
        };
        state.step(start, &mut Vec::new());
    }
    state
}

type Steps = Vec<(Vec<Event>, Option<Foreign>)>;

fn steps() -> impl Strategy<Value = Steps> {
    let foreign = prop::option::weighted(0.25, foreign());
    let events = prop_oneof![wild_events(8), splits()];
    prop::collection::vec((events, foreign), 1..12)
}

/// Generates consecutive splits, with a task id that no other event uses.
fn splits() -> impl Strategy<Value = Vec<Event>> {
    let split = (0..2_u8, any::<Index>(), "[a-c]{1,3}").prop_map(|(node, at, key)| {
        let split = Begun::Split { at, key };
        [Event::Begin(node, 2, split), Event::Hurry(node, 2)]
    });
    prop::collection::vec(split, 1..6).prop_map(|splits| splits.into_iter().flatten().collect())
}

/// Runs the steps on a store with a route summary and on one without, and compares them. Returns how often an engine
/// was about to apply a split in place.
fn compare(settings: Settings, steps: &Steps) -> Result<usize, TestCaseError> {
    let (mut knowing, mut reading) = (state(settings, 40), state(settings, 0));
    let mut in_place = 0;
    for (events, foreign) in steps {
        for event in events {
            for input in event.inputs(&reading) {
                step(&mut knowing, &mut reading, input)?;
                in_place += usize::from(is_in_place(&knowing));
            }
        }
        if let Some(foreign) = foreign {
            let call = foreign.call(&reading);
            step(&mut knowing, &mut reading, Input::Store(call))?;
        }
    }
    Ok(in_place)
}

/// Returns whether a task is about to apply a split in place, which only its `Debug` text shows.
fn is_in_place(state: &State) -> bool {
    let nodes = [0, 1].into_iter().filter_map(|node| state.node(node));
    let mut tasks = nodes.flat_map(|node| node.tasks.values());
    tasks.any(|task| {
        matches!(task, Task::Adopting(..)) && format!("{task:?}").contains("Split { before")
    })
}

proptest! {
    #![proptest_config(cases(300))]

    #[test]
    fn incremental_split_matches_full_table_split(steps in steps()) {
        for settings in references() {
            compare(settings, &steps)?;
        }
    }
}

#[test]
#[ignore = "long"]
fn generated_steps_cover_in_place_splits() {
    let mut runner = TestRunner::deterministic();
    let mut in_place = 0;
    for _ in 0..300 {
        let steps = steps().new_tree(&mut runner).unwrap().current();
        for settings in references() {
            in_place += compare(settings, &steps).unwrap();
        }
    }
    assert!(in_place > 20, "{in_place}");
}

fn step(knowing: &mut State, reading: &mut State, input: Input) -> Result<(), TestCaseError> {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    knowing.step(input.clone(), &mut ours);
    reading.step(input.clone(), &mut theirs);
    prop_assert_eq!(ours, theirs, "{:?}", input);
    for node in [0, 1] {
        let engines = [&*knowing, &*reading].map(|state| state.node(node).map(|node| &node.engine));
        prop_assert_eq!(engines[0], engines[1], "{:?}", input);
    }
    Ok(())
}
