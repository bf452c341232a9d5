//! Tests that concord finds the published number of states of classic models, as stateright and Spin do.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod outgrown;
#[path = "../../common/process.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod process;
mod spin;

use std::fmt::Debug;
use std::hash::Hash;

use classics::gossip::{Action, Gossip};
use classics::grid::Grid;
use classics::paxos;
use classics::two_phase::TwoPhase;
use concord_checker::engine::{Backend, Job, Judgement, Run, search_unaudited};
use concord_checker::{Check, Runnable};
use concord_search::disk::Disk;
use concord_search::limits::Limits;
use concord_search::model::baseline::peer;
use concord_search::model::{Checkable, Description, Verdict};
use fuzzer::sized;
use stateright::{Checker as _, Model};

/// Checks `model` on two threads, which must give the results of one thread.
fn checked<M: Checkable>(model: &M) -> Run {
    let job = Job {
        model: "classics/model",
        variant: None,
    };
    let limits = Limits {
        threads: 2,
        ..Limits::default()
    };
    search_unaudited(&Description::of(model), job, &limits, &Backend::Memory, &()).unwrap()
}

/// Asserts that concord and stateright find this number of states and this depth, and agree on the verdicts.
#[track_caller]
fn assert_space<M: Checkable>(model: M, states: usize, depth: usize) {
    let run = checked(&model);
    assert_eq!((run.states, run.depth), (states, depth));
    assert_eq!(run.judgement(), Judgement::Pass);

    // Stateright counts the initial state as generated, and measures depth in states.
    let peer = peer(model);
    assert_eq!((peer.states, peer.depth), (states, depth + 1));
    assert_eq!(peer.generated, run.transitions as usize + 1);
    assert!(!peer.verdicts.is_empty());
    for (name, verdict) in peer.verdicts {
        let mut properties = run.properties.iter();
        let property = properties.find(|property| property.name == name);
        assert_eq!(property.unwrap().verdict, verdict, "{name}");
    }
}

#[test]
fn two_phase_commit_matches_published_state_counts() {
    let spaces = [(3, 288), (5, 8_832), (7, 296_448), (9, 10_340_352)];
    let sizes = sized(2, 3) as usize;
    for (managers, states) in spaces.into_iter().take(sizes) {
        // Each manager prepares, is heard and commits, and the coordinator commits once.
        let depth = 3 * managers as usize + 1;
        assert_space(TwoPhase::new(managers), states, depth);
    }
}

#[test]
fn three_managers_match_the_published_transition_count() {
    assert_eq!(peer(TwoPhase::new(3)).generated, 1_146);
}

fn paxos_with(clients: usize) -> paxos::System {
    paxos::with_properties(paxos::system(clients))
}

#[test]
#[ignore = "long"]
fn paxos_state_space_matches_stateright() {
    let clients = 2;
    let states = 16_668;
    let depth = 20;
    let baseline = paxos_with(clients).checker().spawn_bfs().join();
    baseline.assert_properties();
    assert_eq!(baseline.unique_state_count(), states);
    assert_eq!(baseline.max_depth(), depth + 1);
    let check = || Check::new(paxos_with(clients)).threads(2);
    for checked in [check().run(), Runnable::run(&check())] {
        checked.assert_holds();
        assert_eq!(
            (checked.states(), checked.depth().unwrap()),
            (states, depth)
        );
        assert_eq!(checked.transitions() as usize + 1, baseline.state_count());
        assert_eq!(checked.verdict("linearizable"), Verdict::Holds);
        assert_eq!(checked.verdict("value_is_read"), Verdict::Reached);
    }
}

#[test]
fn gossip_has_the_expected_state_space() {
    assert_space(Gossip { most: 3 }, 25_000, 15);
}

#[test]
fn grid_has_the_expected_state_space() {
    let side = sized(100, 400) as usize;
    let model = Grid { side: side as u32 };
    assert_space(model, side * side, 2 * (side - 1));
}

/// Checks a model through the public API, and asserts that it passes with this number of states.
fn assert_holds<M>(check: impl Into<Check<M>>, states: usize)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
    let checked = check.into().threads(2).run();
    checked.assert_holds();
    assert_eq!(checked.states(), states);
}

#[test]
fn check_builder_finds_the_published_state_counts() {
    assert_holds(TwoPhase::new(3), 288);
    assert_holds(TwoPhase::new(5), 8_832);
    if sized(false, true) {
        assert_holds(TwoPhase::new(7), 296_448);
        assert_holds(paxos_with(2), 16_668);
    }
}

#[test]
fn gossip_converges_only_under_weak_fairness() {
    let gossip = || {
        let is_agreed = |_: &Gossip, state: &[[u8; 3]; 3]| state.iter().all(|of| *of == state[0]);
        Check::new(Gossip { most: 3 }).always_eventually("agreement", is_agreed)
    };
    let is_gossip = |action: &Action| matches!(action, Action::Gossip { .. });
    assert_holds(gossip().weakly_fair(is_gossip), 25_000);
    let verdict = gossip().run().verdict("agreement");
    assert_eq!(verdict, Verdict::Violated);
}

#[test]
fn symmetry_reduces_states_and_keeps_verdicts_and_lengths() {
    let model = TwoPhase::new(7);
    let check = || Check::new(model.clone());
    let (full, reduced) = (check().run(), check().symmetry().run());
    let spilled = check()
        .symmetry()
        .memory(16 << 30)
        .run_on_disk(&Disk::temporary().spill_at(50));
    let peer = model.clone().checker().symmetry().spawn_dfs().join();
    println!(
        "{} states, with symmetry {}",
        full.states(),
        reduced.states()
    );
    for reduced in [reduced, spilled.unwrap()] {
        assert_eq!(reduced.states(), peer.unique_state_count());
        assert!(100 * reduced.states() < full.states());
        for name in ["consistent", "all_commit", "all_abort"] {
            assert_eq!(reduced.verdict(name), full.verdict(name));
            assert_eq!(reduced.steps(name), full.steps(name));
        }
    }
}

#[test]
fn symmetry_is_refused_with_liveness() {
    let check = Check::new(TwoPhase::new(3)).symmetry();
    let checked = check.eventually("ends", |_, _| true).run();
    let is_refusal =
        |why: &str| why.starts_with("symmetry cannot be used with liveness properties");
    assert!(
        !checked.holds() && checked.error().is_some_and(is_refusal),
        "{checked}"
    );
}
