//! Raising the bound `calls` adds writes that differ from all earlier ones.

use std::collections::BTreeSet;

use concord::models::SYSTEMS;
use concord_checker::engine::Walks;
use concord_checker::registry::{Budget, Subject};
use concord_logs::conformance::Cases;
use concord_search::limits::Limits;
use serde_json::Value;

const SEED: u64 = 1;

/// Returns the named model with `calls` calls.
pub(super) fn model(name: &str, calls: u64) -> Box<dyn Subject> {
    let mut models = SYSTEMS.iter().flat_map(|system| (system.models)());
    let mut model = models
        .find(|model| model.name() == name)
        .expect("it is registered");
    model.set_bound("calls", calls).expect("it is a cluster");
    model
}

/// Returns the steps of some random walks, each long enough to make all calls.
fn walks(model: &dyn Subject) -> Vec<Vec<Value>> {
    let specification = crate::specification(model);
    let cases = Cases::none(&specification).and_walks(SEED, 10, 200);
    cases.collect()
}

/// Returns the number of distinct calls of one kind, by client.
fn distinct_calls(walks: &[Vec<Value>], kind: &str) -> usize {
    let steps = walks.iter().flatten().filter(|step| step["kind"] == kind);
    let calls: BTreeSet<String> = steps.map(|step| step["args"].to_string()).collect();
    calls.len()
}

#[test]
#[ignore = "long"]
fn added_calls_are_distinct() {
    for (name, calls, kind, writes) in [
        ("causal/framed", 4, "submit", 4),
        ("stats/documented", 6, "like", 6),
    ] {
        let walks = walks(&*model(name, calls));
        assert_eq!(distinct_calls(&walks, kind), writes, "{name}");
    }
}

/// A repeated create would be refused, and would not advance the clock.
#[test]
fn added_causal_calls_are_accepted() {
    let walks = walks(&*model("causal/framed", 6));
    let has_all = |step: &Value| {
        let clock = &step["after"]["a"]["clock"];
        clock["a"] == 3 && clock["b"] == 3
    };
    assert!(walks.iter().flatten().any(has_all));
}

#[test]
fn properties_hold_with_added_calls() {
    for (name, calls) in [
        ("causal/framed", 9),
        ("causal/writers", 12),
        ("stats/shipped", 9),
    ] {
        let walks = Walks::new(SEED, common::sized(1, 10), common::sized(60, 300));
        let walked =
            model(name, calls).simulate(None, Budget::Quick, walks, &Limits::default(), &());
        assert_eq!(walked.unwrap().counterexamples, [], "{name}");
    }
}
