//! `check --symmetry` against the full search.

use std::sync::Arc;

use concord::models::SYSTEMS;

use crate::support::{Ran, run};

fn check(arguments: &str) -> Ran {
    run(SYSTEMS, &format!("check {arguments}"), &Arc::default())
}

#[test]
#[ignore = "long"]
fn symmetry_reduces_states_and_keeps_verdicts_and_lengths() {
    for selection in [
        "counter/publication@correct --bound replicas=3 --bound calls=1",
        "counter/replicated@correct --bound replicas=3 --bound calls=1",
        "counter/replicated@walk_unmarked --bound replicas=4",
        "counter/publication@publish_failure_forgets --bound replicas=3",
        "stats/shipped@correct --bound replicas=3 --bound calls=1",
        "stats/documented@correct --bound replicas=4 --bound calls=1 --bound crashes=0",
    ] {
        let runs = |flag| {
            check(&format!("{selection} --safety-only --format json {flag}")).runs()[0].take()
        };
        let (full, reduced) = (runs(""), runs("--symmetry"));
        assert!(
            reduced["states"].as_u64() < full["states"].as_u64(),
            "{selection}"
        );
        for field in ["properties", "depth", "complete"] {
            assert_eq!(reduced[field], full[field], "{selection}");
        }
    }
}

#[test]
fn unsupported_symmetry_is_rejected_with_the_reason() {
    for (arguments, why) in [
        (
            "counter/publication --bound replicas=3",
            "whether one node is starved",
        ),
        ("counter/replicated --safety-only", "need replicas=4"),
        (
            "counter/network --bound replicas=4 --safety-only",
            "declares no interchangeable nodes",
        ),
        (
            "causal/framed --safety-only",
            "declares no interchangeable nodes",
        ),
        (
            "counter/replicated@unfair --bound replicas=4 --safety-only",
            "violate only liveness properties",
        ),
    ] {
        let ran = check(&format!("{arguments} --symmetry"));
        assert!(ran.code == 2 && ran.errors.contains(why), "{ran:?}");
    }
}
