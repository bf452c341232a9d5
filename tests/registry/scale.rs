//! Simulations of many replicas.

use concord::systems::{causal, counter, merkle, pullsync};

use concord::models::scale::{Core, Faults, Outcome, Scenario, Verdict, simulate, simulate_nodes};

const ROUGH: Scenario = Scenario {
    replicas: 20,
    seed: 1,
    operations: 60,
    loss: 5.0,
    churn: 50.0,
    partitions: 2,
};
const CALM: Scenario = Scenario {
    loss: 0.0,
    churn: 0.0,
    partitions: 0,
    ..ROUGH
};

fn run(core: Core, scenario: Scenario) -> Outcome {
    simulate(core, &scenario, |_| false).expect("the scenario is valid")
}

fn converges(core: Core, scenario: Scenario) -> bool {
    matches!(run(core, scenario).verdict, Verdict::Converged { .. })
}

/// Asserts that a defective core diverges with faults, but not without them.
fn assert_caught(faulty: Core) {
    assert!(converges(faulty, CALM));
    assert!(!converges(faulty, ROUGH));
}

#[test]
fn correct_cores_converge() {
    for core in Core::CORRECT {
        for (seed, replicas) in (1..).zip([7, 2, 3, 20, 50]).take(common::full(3, 5)) {
            let scenario = Scenario {
                replicas,
                seed,
                ..ROUGH
            };
            assert!(converges(core, scenario), "{} {scenario:?}", core.name());
        }
    }
}

#[test]
#[ignore = "long"]
fn simulation_is_determined_by_its_seed() {
    for core in Core::CORRECT {
        let first = run(core, ROUGH);
        assert_eq!(first, run(core, ROUGH));
        assert_ne!(first, run(core, Scenario { seed: 2, ..ROUGH }));
    }
}

#[test]
#[ignore = "long"]
fn configured_faults_are_injected() {
    for core in Core::CORRECT {
        assert_eq!(run(core, CALM).faults, Faults::default());
        let Outcome {
            faults,
            acknowledged,
            ..
        } = run(core, ROUGH);
        assert_eq!((acknowledged, faults.crashes), (60, 10));
        assert!(faults.packets_lost > 0 && faults.packets_cut > 0);
        assert_eq!(faults.disks_lost == 0, matches!(core, Core::Causal(_)));
    }
}

#[test]
fn total_packet_loss_prevents_convergence() {
    let scenario = Scenario {
        replicas: 5,
        operations: 1,
        loss: 100.0,
        ..CALM
    };
    for core in Core::CORRECT {
        assert_eq!(
            run(core, scenario).verdict,
            Verdict::NotConverged { differing: 4 }
        );
    }
}

#[test]
fn a_counter_in_which_the_latest_arrival_wins_is_caught() {
    let mut how = counter::Strategies::CORRECT;
    how.store.merge = merkle::Merge::LatestWins;
    assert_caught(Core::Counter(how));
}

#[test]
fn a_sender_that_awaits_no_confirmation_is_caught() {
    let mut how = causal::Strategies::CORRECT;
    how.confirmation = causal::strategy::Confirmation::OnWrite;
    assert_caught(Core::Causal(how));
}

#[test]
fn delivery_out_of_causal_order_is_caught() {
    let mut how = causal::Strategies::CORRECT;
    how.dependencies = causal::Dependencies::OwnOnly;
    assert_caught(Core::Causal(how));
}

#[test]
fn a_puller_that_seals_partial_pages_is_caught() {
    let mut how = pullsync::Strategies::CORRECT;
    how.partial = pullsync::strategy::Partial::Sealed;
    // Uses two replicas, because with more, another neighbour supplies the lost page.
    let pair = Scenario {
        replicas: 2,
        loss: 10.0,
        ..CALM
    };
    assert!(converges(
        Core::Pullsync(pullsync::Strategies::CORRECT),
        pair
    ));
    assert!(!converges(Core::Pullsync(how), pair));
}

#[test]
fn one_increment_has_the_expected_traffic_and_storage() {
    let pair = Scenario {
        replicas: 2,
        operations: 1,
        ..CALM
    };
    let outcome = run(Core::Counter(counter::Strategies::CORRECT), pair);
    let entry = "/STATS/incr/LIKES/t1/0/".len() as u64 + 32 + 8 + 8;
    let (address, block, head) = (32, 32 + entry, 32 + 8);
    // Announced, requested, sent and announced back.
    assert_eq!(outcome.traffic.bytes, 3 * address + block);
    assert_eq!(outcome.storage_bytes, 2 * (block + entry + address + head));
}

fn run_nodes(core: Core, scenario: Scenario) -> Outcome {
    simulate_nodes(core, &scenario, &mut |_| false).expect("the scenario is valid")
}

const COUNTER: Core = Core::Counter(counter::Strategies::CORRECT);
const CAUSAL: Core = Core::Causal(causal::Strategies::CORRECT);
/// The size of a sub-counter: its key with the generation, its priority and its total.
const ENTRY_BYTES: u64 = "/STATS/incr/LIKES/t1/0/".len() as u64 + 32 + 8 + 8;

#[test]
fn node_cores_converge_despite_lost_disks() {
    for core in [COUNTER, CAUSAL] {
        let mut disks_lost = 0;
        for (seed, replicas) in (1..).zip([20, 2, 3, 7, 30]).take(common::full(3, 5)) {
            let scenario = Scenario {
                replicas,
                seed,
                ..ROUGH
            };
            let outcome = run_nodes(core, scenario);
            let has_converged = matches!(outcome.verdict, Verdict::Converged { .. });
            assert!(has_converged, "{} {scenario:?}", core.name());
            assert_eq!(outcome.acknowledged, ROUGH.operations);
            disks_lost += outcome.faults.disks_lost;
        }
        assert!(disks_lost > 0, "{}", core.name());
    }
}

#[test]
#[ignore = "long"]
fn node_core_outcomes_depend_only_on_the_seed() {
    for core in [COUNTER, CAUSAL] {
        let first = run_nodes(core, ROUGH);
        assert_eq!(first, run_nodes(core, ROUGH));
        assert_ne!(first, run_nodes(core, Scenario { seed: 2, ..ROUGH }));
    }
}

#[test]
fn node_cores_diverge_under_total_loss() {
    let scenario = Scenario {
        replicas: 5,
        operations: 1,
        loss: 100.0,
        ..CALM
    };
    for core in [COUNTER, CAUSAL] {
        let verdict = run_nodes(core, scenario).verdict;
        assert_eq!(verdict, Verdict::NotConverged { differing: 4 });
    }
}

#[test]
fn counter_nodes_store_one_entry_per_writer() {
    for operations in [100, 1_000] {
        let scenario = Scenario {
            replicas: 4,
            operations,
            ..CALM
        };
        assert_eq!(
            run_nodes(COUNTER, scenario).storage_bytes,
            4 * 4 * ENTRY_BYTES
        );
    }
}

#[test]
fn simulate_nodes_does_not_ignore_seeded_bugs() {
    let mut how = counter::Strategies::CORRECT;
    how.store.merge = merkle::Merge::LatestWins;
    let verdict = run_nodes(Core::Counter(how), ROUGH).verdict;
    assert!(matches!(verdict, Verdict::NotConverged { .. }));
}
