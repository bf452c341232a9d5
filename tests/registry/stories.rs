//! The steps of one counterexample of each subject. `reports/faults.md` has those of all variants.

use crate::models;
use crate::runs::{check, limits};

/// Each sample's model, variant and property.
const SAMPLES: [(&str, &str, &str); 5] = [
    (
        "broadcast/capacity_two",
        "dropped_with_room",
        "drop_only_when_full",
    ),
    (
        "catalog/saves",
        "timestamp_before_write",
        "commit_ts_increases",
    ),
    ("causal/writers", "fifo_delivery", "causal_exactly_once"),
    ("counter/relay", "no_relay", "convergence"),
    (
        "pullsync/uploaders",
        "partial_sealed",
        "sealed_implies_present",
    ),
];

fn story((model, variant, property): (&str, &str, &str)) -> String {
    let subject = models()
        .find(|it| it.name() == model)
        .expect("it is registered");
    let run = check(&*subject, Some(variant), &limits(2));
    let found = run
        .counterexamples
        .iter()
        .find(|it| it.property == property);
    let found = found.expect("the variant violates it");
    let mut story = format!("{model}@{variant} violates {property}\n");
    for (at, step) in found.steps.iter().enumerate() {
        let cycle = if found.cycle_start == Some(at) {
            "[for ever] "
        } else {
            ""
        };
        story += &format!("{:2}. {cycle}{}\n", at + 1, step.text);
    }
    story
}

#[test]
fn sample_counterexamples_match_their_snapshot() {
    insta::with_settings!({ snapshot_path => "snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!("stories", SAMPLES.map(story).join("\n"));
    });
}
