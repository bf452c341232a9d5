//! Simulations of many replicas.

use concord::models::scale::{Core, Faults, Outcome, Scenario, Verdict, simulate};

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
    simulate(core, &scenario, &mut |_| false).expect("the scenario is valid")
}

fn converges(core: Core, scenario: Scenario) -> bool {
    matches!(run(core, scenario).verdict, Verdict::Converged { .. })
}

#[test]
fn correct_cores_converge() {
    for core in Core::ALL {
        for (seed, replicas) in (1..).zip([7, 2, 3, 20, 50]).take(common::sized(3, 5)) {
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
    for core in Core::ALL {
        let first = run(core, ROUGH);
        assert_eq!(first, run(core, ROUGH));
        assert_ne!(first, run(core, Scenario { seed: 2, ..ROUGH }));
    }
}

#[test]
#[ignore = "long"]
fn configured_faults_are_injected() {
    for core in Core::ALL {
        assert_eq!(run(core, CALM).faults, Faults::default());
        let Outcome {
            faults,
            acknowledged,
            ..
        } = run(core, ROUGH);
        assert_eq!((acknowledged, faults.crashes), (60, 10));
        assert!(faults.packets_lost > 0 && faults.packets_cut > 0);
        assert!(faults.disks_lost > 0, "{}", core.name());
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
    for core in Core::ALL {
        assert_eq!(
            run(core, scenario).verdict,
            Verdict::NotConverged { differing: 4 }
        );
    }
}

/// The size of a sub-counter: its key with the generation, its priority and its total.
const ENTRY_BYTES: u64 = "/STATS/incr/LIKES/t1/0/".len() as u64 + 32 + 8 + 8;

#[test]
fn node_cores_converge_despite_lost_disks() {
    for core in [Core::Counter, Core::Causal] {
        let mut disks_lost = 0;
        for (seed, replicas) in (1..).zip([20, 2, 3, 7, 30]).take(common::sized(3, 5)) {
            let scenario = Scenario {
                replicas,
                seed,
                ..ROUGH
            };
            let outcome = run(core, scenario);
            let has_converged = matches!(outcome.verdict, Verdict::Converged { .. });
            assert!(has_converged, "{} {scenario:?}", core.name());
            assert_eq!(outcome.acknowledged, ROUGH.operations);
            disks_lost += outcome.faults.disks_lost;
        }
        assert!(disks_lost > 0, "{}", core.name());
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
            run(Core::Counter, scenario).storage_bytes,
            4 * 4 * ENTRY_BYTES
        );
    }
}
