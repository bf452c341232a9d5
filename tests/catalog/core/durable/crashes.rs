//! Tests that a crash between any two steps leaves a readable catalog (spec 12).

use concord_base::machine::Machine as _;
use concord_catalog::durable::snapshot;
use concord_catalog::machine::{Input, Output, State, StoreCall};
use concord_catalog::store::Memory;
use concord_catalog::task::{Call, Returned};
use concord_catalog::{Error, Route, Settings, Store, Task};

use super::world::{LEVEL_1, references, routes, stats, text};

fn script() -> Vec<Call> {
    let save = |expected, table| Call::Save {
        expected,
        routes: routes(table),
    };
    let split = |expected, route_id, key: &'static str| Call::Split {
        expected,
        route_id,
        key: key.into(),
    };
    vec![
        Call::Bootstrap,
        split(1, 1, "m"),
        save(2, "2:[,g)->4 3:[m,~)->1"),
        save(1, "9:[,~)->9"),
        Call::Sync { batch: 1 },
        split(3, 3, "t"),
        save(4, ""),
        Call::Snapshot,
        save(5, "6:[,~)->1"),
    ]
}

fn start(state: &mut State, node: u8) {
    let input = Input::Start {
        node,
        default_route: true,
        threshold: 0,
    };
    state.step(input, &mut Vec::new());
}

/// Runs one call to completion.
fn run(state: &mut State, node: u8, call: Call) -> Result<Returned, Error> {
    let mut outputs = Vec::new();
    state.step(
        Input::Begin {
            node,
            task: 0,
            call,
        },
        &mut outputs,
    );
    while outputs.is_empty() {
        state.step(Input::Advance { node, task: 0 }, &mut outputs);
    }
    match outputs.remove(0) {
        Output::Done { result, .. } => result,
        Output::Stored(stored) => panic!("nobody wrote: {stored:?}"),
    }
}

/// Runs the script on one node, and returns every intermediate state.
fn states(settings: Settings) -> Vec<State> {
    let mut state = State::new(settings, 2);
    start(&mut state, 0);
    let mut states = vec![state.clone()];
    for call in script() {
        let (node, task) = (0, 0);
        state.step(Input::Begin { node, task, call }, &mut Vec::new());
        let mut outputs = Vec::new();
        while outputs.is_empty() {
            state.step(Input::Advance { node, task }, &mut outputs);
            states.push(state.clone());
        }
    }
    states
}

#[test]
fn a_crash_between_any_two_steps_leaves_a_readable_catalog() {
    for settings in references() {
        let states = states(settings);
        assert!(states.len() > 25);
        let mut versions = Vec::new();
        for mut state in states {
            let before = snapshot(state.store(), &settings).unwrap();
            versions.push(before.version);
            state.step(Input::Crash { node: 0 }, &mut Vec::new());
            assert!(state.node(0).is_none());
            start(&mut state, 1);
            let found = run(&mut state, 1, Call::Bootstrap);
            let Ok(Returned::Bootstrapped(found)) = found else {
                panic!("the next node starts: {found:?}");
            };
            let engine = &state.node(1).unwrap().engine;
            assert_eq!(
                (engine.version(), stats(engine)),
                (found.version, bare(&found.routes))
            );
            if before.version == 0 {
                assert_eq!(
                    (found.version, text(&found.routes)),
                    (1, "1:[,~)->1".into())
                );
            } else {
                assert_eq!(
                    (found.version, found.routes),
                    (before.version, before.routes)
                );
            }
        }
        versions.dedup();
        assert_eq!(versions, [0, 1, 2, 3, 4, 5, 6]);
    }
}

/// Formats a table without the fields that engines do not store.
fn bare(routes: &[Route]) -> String {
    let routes = routes.iter().cloned().map(|route| Route {
        parent: None,
        split_at: None,
        ..route
    });
    text(&routes.collect::<Vec<_>>())
}

#[test]
fn crash_ends_tasks_and_frees_their_ids() {
    let mut state = State::new(LEVEL_1, 1);
    let begin = || Input::Begin {
        node: 0,
        task: 3,
        call: Call::Snapshot,
    };
    let advance = || Input::Advance { node: 0, task: 3 };
    let mut outputs = Vec::new();
    // Inputs for a node that is down or does not exist are ignored.
    state.step(begin(), &mut outputs);
    let nowhere = Input::Start {
        node: 7,
        default_route: true,
        threshold: 0,
    };
    state.step(nowhere, &mut outputs);
    assert_eq!(state, State::new(LEVEL_1, 1));
    start(&mut state, 0);
    let idle = state.clone();
    state.step(advance(), &mut outputs);
    assert_eq!(state, idle);
    state.step(begin(), &mut outputs);
    // A call with a task id that is in use is ignored.
    let other = Input::Begin {
        node: 0,
        task: 3,
        call: Call::Bootstrap,
    };
    state.step(other, &mut outputs);
    let task = state.node(0).unwrap().tasks.get(&3);
    assert_eq!(task, Some(&Task::new(Call::Snapshot)));
    start(&mut state, 0);
    assert!(
        state.node(0).unwrap().tasks.contains(&3),
        "a node that runs does not start"
    );
    state.step(advance(), &mut outputs);
    state.step(Input::Crash { node: 0 }, &mut outputs);
    start(&mut state, 0);
    assert_eq!((&state, outputs.len()), (&idle, 0));
    state.step(begin(), &mut outputs);
    state.step(advance(), &mut outputs);
    state.step(advance(), &mut outputs);
    assert_eq!((state, outputs.len()), (idle, 1));
}

#[test]
fn rollback_restores_only_the_store() {
    let mut state = State::new(LEVEL_1, 1);
    start(&mut state, 0);
    let mut outputs = Vec::new();
    state.step(Input::Store(StoreCall::Rollback), &mut outputs);
    assert_eq!((state.checkpoint(), outputs.len()), (None, 0));
    state.step(Input::Store(StoreCall::Checkpoint), &mut outputs);
    run(&mut state, 0, Call::Bootstrap).unwrap();
    assert_ne!(state.store(), state.checkpoint().unwrap());
    state.step(Input::Store(StoreCall::Rollback), &mut outputs);
    assert_eq!(outputs, [Output::Stored(Ok(())), Output::Stored(Ok(()))]);
    assert_eq!(state.store(), &Memory::default());
    assert_eq!(state.node(0).unwrap().engine.version(), 1);
    // The checkpoint is still there.
    let write = |commit_ts| {
        Input::Store(StoreCall::Delete {
            key: "user".into(),
            commit_ts,
        })
    };
    state.step(write(5), &mut outputs);
    assert_eq!(state.store().last_commit_ts(), Ok(5));
    state.step(Input::Store(StoreCall::Rollback), &mut outputs);
    assert_eq!(state.store().last_commit_ts(), Ok(0));
}
