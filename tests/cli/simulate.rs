//! Random walks, and runs of many replicas.

use std::sync::Arc;

use concord::models::SYSTEMS;

use crate::schemas::assert_valid;
use crate::support::{Ran, concord, run, toys};

#[test]
fn violation_is_shrunk_to_minimal_length() {
    let length = |command: &str| {
        let ran = toys(&format!("{command} broken --format json"));
        assert_eq!(ran.code, 1);
        ran.runs()[0]["properties"][0]["counterexample"]["length"]
            .as_u64()
            .unwrap()
    };
    for seed in 0..10 {
        assert_eq!(
            length(&format!("simulate --seed {seed}")),
            length("check"),
            "seed {seed}"
        );
    }
}

#[test]
fn walks_depend_on_the_seed_but_not_on_thread_count() {
    let command = format!(
        "simulate big --walks {} --format json",
        common::sized(50, 500)
    );
    let runs = |options| toys(&format!("{command} {options}")).runs();
    assert_eq!(runs("--threads 1"), runs("--threads 3"));
    assert_ne!(runs("--seed 1"), runs("--seed 2"));
}

#[test]
fn walks_that_reach_a_witness_are_counted() {
    let arguments = "simulate tank/guarded --walks 50 --depth 4";
    let document = toys(&format!("{arguments} --format json")).document();
    assert_valid(&document);
    let walks = &document["runs"][0]["properties"][1]["walks"];
    let reached = walks["reached"].as_u64().unwrap();
    assert!(
        (1..50).contains(&reached) && walks["total"] == 50,
        "{walks}"
    );
    assert!(
        toys(arguments)
            .output
            .contains(&format!("is_full in {reached} of 50"))
    );
}

#[test]
fn panic_during_a_walk_is_a_counterexample() {
    let ran = toys("simulate panicking");
    assert_eq!(ran.code, 1);
    assert!(
        ran.output.contains("this model panics on purpose"),
        "{ran:?}"
    );
}

#[test]
#[ignore = "long"]
fn walk_counterexample_beyond_search_bounds_is_confirmed() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let variant = "counter/network@state_overwrites";
    concord(
        &["simulate", variant, "--bound", "calls=6", "--out", out],
        b"",
    );
    let rerun = concord(&["rerun", out], b"");
    assert_eq!(rerun.code, 0, "{rerun:?}");
    assert!(
        rerun
            .output
            .contains("counted_exactly_once.json: confirmed"),
        "{rerun:?}"
    );
}

fn simulate(arguments: &str) -> Ran {
    run(SYSTEMS, &format!("simulate {arguments}"), &Arc::default())
}

#[test]
fn each_replica_verdict_has_its_exit_code_and_json() {
    for (arguments, code, verdict) in [
        ("counter", 0, "converged"),
        ("causal", 0, "converged"),
        ("pullsync", 0, "converged"),
        ("causal --loss 100", 1, "not_converged"),
        ("counter --timeout 0.000001", 3, "stopped"),
    ] {
        let ran = simulate(&format!("{arguments} --replicas 10 --format json"));
        assert_eq!(ran.code, code, "{ran:?}");
        assert_valid(&ran.document());
        assert_eq!(ran.document()["runs"][0]["verdict"], verdict);
    }
}

#[test]
fn an_interrupt_stops_the_replicas() {
    let interrupt = Arc::new(true.into());
    let ran = run(SYSTEMS, "simulate counter --replicas 5,10", &interrupt);
    assert_eq!(ran.code, 130);
    assert!(ran.output.contains("1 run, 0 converged"), "{ran:?}");
}

#[test]
fn plot_deduplicates_sizes_and_depends_on_the_seed() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plot.svg");
    let plot = |options| {
        simulate(&format!("counter {options} --plot {}", file.display()));
        std::fs::read_to_string(&file).unwrap()
    };
    let svg = plot("--replicas 5,10");
    assert_eq!(svg.matches("<circle").count(), 3 * 2);
    assert_eq!(svg, plot("--replicas 10,5,10"));
    assert_ne!(svg, plot("--replicas 5,10 --seed 2"));
}

#[test]
fn simulate_rejects_unsupported_flags() {
    for (arguments, why) in [
        ("counter --replicas 0", "replicas is 0, expected 2 to"),
        ("causal --replicas 5,10001", "expected 2 to 10000"),
        ("causal --replicas 10000 --operations 6", "1 to 5"),
        ("counter --replicas 5 --loss NaN", "loss is NaN"),
        ("counter --replicas 5 --churn -1", "churn is -1"),
        ("counter --replicas 5 --partitions 101", "0 to 100"),
        ("counter --replicas 5 --plot .", "cannot write"),
        ("counter --replicas 5 --walks 5", "cannot be used with"),
        ("counter --loss 5 --walks 5", "cannot be used with"),
        ("counter/network --loss 5", "--replicas"),
        ("catalog --replicas 5", "counter, causal, pullsync"),
    ] {
        let ran = simulate(arguments);
        assert_eq!((ran.code, ran.output.as_str()), (2, ""), "{arguments}");
        assert!(ran.errors.contains(why), "{ran:?}");
    }
}

#[test]
fn counter_storage_does_not_grow_with_operations() {
    let stored = |operations: u64| {
        let calm = "--churn 0 --partitions 0 --loss 0 --format json";
        let arguments = format!("counter --replicas 4 --operations {operations} {calm}");
        let document = simulate(&arguments).document();
        document["runs"][0]["storage_bytes"].as_u64().unwrap()
    };
    assert_eq!(stored(500), stored(50));
}

#[test]
fn causal_survives_lost_disks() {
    let ran = simulate("causal --replicas 20 --churn 100 --format json");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_ne!(ran.document()["runs"][0]["faults"]["disks_lost"], 0);
}

#[test]
fn causal_document_states_the_heartbeat_restriction() {
    let document = simulate("causal --replicas 3 --format json").document();
    let restriction = document["restriction"].as_str().unwrap();
    assert!(restriction.starts_with("heartbeats:"));
}
