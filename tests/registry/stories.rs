//! The steps of one counterexample of each subject. `reports/faults.md` has those of all variants.

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::text::{Line, States, tell};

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

fn counterexample((model, variant, property): (&str, &str, &str)) -> (Counterexample, Explanation) {
    let subject = models()
        .find(|it| it.name() == model)
        .expect("it is registered");
    let run = check(&*subject, Some(variant), &limits(2));
    let found = run
        .counterexamples
        .iter()
        .find(|it| it.property == property);
    let found = found.expect("the variant violates it");
    let explanation = subject.explain(found).expect("its steps can be taken");
    (found.clone(), explanation)
}

fn story(sample: (&str, &str, &str)) -> String {
    let (model, variant, property) = sample;
    let (found, explanation) = counterexample(sample);
    let lines = tell(&found, Some(&explanation), States::None);
    let lines = String::from_iter(lines.iter().map(|line| format!("{line}\n")));
    format!("{model}@{variant} violates {property}\n{lines}")
}

#[test]
fn full_states_open_the_script_and_every_exchange() {
    let (found, explanation) = counterexample((
        "pullsync/stores",
        "snapshot_trusted",
        "sealed_implies_present",
    ));
    let opened = |states| {
        let lines = tell(&found, Some(&explanation), states);
        lines
            .iter()
            .filter(|line| matches!(line, Line::Inner(_)))
            .count()
    };
    let scripted: usize = explanation.script.iter().map(|step| step.inner.len()).sum();
    let searched = Vec::from_iter(explanation.steps.iter().map(|step| step.inner.len()));
    assert!(scripted > 0 && opened(States::Changes) > 0);
    assert_eq!(Some(&opened(States::Changes)), searched.last());
    assert_eq!(
        opened(States::Full),
        scripted + searched.iter().sum::<usize>()
    );
}

#[test]
fn sample_counterexamples_match_their_snapshot() {
    insta::with_settings!({ snapshot_path => "snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!("stories", SAMPLES.map(story).join("\n"));
    });
}
