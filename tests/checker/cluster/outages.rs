//! Tests of the lasting faults: backups, permanent death, one-way links and restarts.

use std::collections::BTreeSet;

use concord_checker::Check;
use concord_checker::cluster::Faults;
use concord_search::model::{Checkable, set_bound};
use stateright::{Checker as _, Model};

use super::{Register, State, Toy, bounds, enabled, initial, toy};

const PLAIN: Register = Register {
    plain: true,
    repeats: false,
    ..Register::CORRECT
};

fn faults(crashes: u8, data_losses: u8) -> Faults {
    Faults {
        crashes,
        data_losses,
        ..Faults::default()
    }
}

fn offered(model: &Toy, state: &State<Register>) -> BTreeSet<String> {
    enabled(model, state)
        .iter()
        .map(|it| model.describe(it))
        .collect()
}

/// Executes the actions with these descriptions from the initial state, and returns the last state.
fn play(model: &Toy, steps: &[&str]) -> State<Register> {
    steps.iter().fold(initial(model), |state, step| {
        let action = enabled(model, &state)
            .into_iter()
            .find(|it| model.describe(it) == *step);
        let action = action.unwrap_or_else(|| panic!("{step}: {:?}", offered(model, &state)));
        let action = serde_json::from_value(serde_json::to_value(action).unwrap()).unwrap();
        model.next_state(&state, action).unwrap()
    })
}

fn value(model: &Toy, state: &State<Register>) -> u8 {
    state.hosts[0].durable(&model.protocol).value
}

#[test]
fn a_backup_of_a_running_node_is_restored_once() {
    let model = toy(PLAIN, bounds(&[1, 2], faults(1, 2))).with_backups(1);
    let mut steps = vec![
        "set 1 at a",
        "back_up a, 1 unsynced kept",
        "flush at a",
        "set 2 at a",
        "flush at a",
        "crash a",
    ];
    let state = play(&model, &steps);
    assert_eq!(value(&model, &state), 2);
    assert!(!offered(&model, &state).contains("back_up b"));
    for restored in [1, 0] {
        steps.push("lose_data a");
        assert_eq!(value(&model, &play(&model, &steps)), restored);
    }
}

#[test]
fn a_backup_may_fall_between_two_writes() {
    let protocol = Register {
        counts_up: true,
        ..PLAIN
    };
    let model = toy(protocol, bounds(&[2], faults(1, 1))).with_backups(1);
    let mut steps = vec!["set 2 at a, between two writes: back_up", "flush at a"];
    assert_eq!(play(&model, &steps).ghost.acknowledged[0], 2);
    steps.extend(["crash a", "lose_data a"]);
    assert_eq!(value(&model, &play(&model, &steps)), 1);
}

#[test]
fn a_dead_node_never_starts_and_gets_no_messages() {
    let model = toy(PLAIN, bounds(&[1, 2], faults(2, 0))).with_deaths(1);
    let state = play(
        &model,
        &[
            "set 1 at a",
            "flush at a",
            "crash b",
            "die b",
            "set 2 at a",
            "flush at a",
        ],
    );
    assert!(model.is_dead(&state, 1) && model.all_running(&state) && state.network.is_empty());
    assert_eq!(model.images(&state).count(), 1);
    let state = play(&model, &["crash a", "die a", "crash b"]);
    assert!(model.clients_done(&state));
    assert_eq!(offered(&model, &state), ["start b".to_owned()].into());
}

#[test]
fn a_one_way_link_drops_one_direction_and_blocks_queries() {
    let model = toy(PLAIN, bounds(&[1], faults(0, 0))).with_one_way_links(1);
    for steps in [
        ["cut_link a -> b", "set 1 at a", "flush at a"],
        ["set 1 at a", "flush at a", "cut_link a -> b"],
    ] {
        assert_eq!(offered(&model, &play(&model, &steps)), [].into());
    }
    let state = play(
        &model,
        &[
            "cut_link b -> a",
            "set 1 at a",
            "flush at a",
            "deliver {1} a -> b",
        ],
    );
    assert!(model.is_cut(&state, 1, 0) && !model.is_cut(&state, 0, 1));
    assert_eq!(
        offered(&model, &state),
        ["give_up 1 at b".to_owned()].into()
    );
}

#[test]
fn a_failed_node_restarts_within_its_budget() {
    let protocol = Register {
        fails_at: Some(1),
        ..PLAIN
    };
    let model = toy(protocol, bounds(&[1], faults(0, 0))).with_restarts(2);
    let state = play(&model, &["set 1 at a", "start a", "start a"]);
    assert_eq!((state.machine(0), value(&model, &state)), (None, 1));
    assert_eq!(offered(&model, &state), [].into());
}

/// Stateright executes every transition, so it also checks the memoized steps.
#[test]
fn bounds_enable_outages_and_stateright_finds_the_same_states() {
    let all = ["backups", "deaths", "one_way_links", "restarts"];
    let mut counts = BTreeSet::new();
    for names in [
        &all[..0],
        &all[..1],
        &all[1..2],
        &all[2..3],
        &all[3..],
        &all,
    ] {
        let model = || {
            let protocol = Register {
                counts_up: true,
                fails_at: Some(1),
                ..PLAIN
            };
            let mut model = toy(protocol, bounds(&[2], faults(1, 1)));
            model.claims = |_| {
                vec![concord_search::model::Claim::always("explored", |_, _| {
                    true
                })]
            };
            for name in names {
                set_bound(&mut model, name, 1).unwrap();
                assert_eq!(model.bounds()[*name], 1);
            }
            model
        };
        let expected = model().checker().spawn_bfs().join().unique_state_count();
        assert_eq!(
            Check::cluster(model()).run().states(),
            expected,
            "{names:?}"
        );
        assert!(counts.insert(expected), "{names:?} adds no states");
    }
}
