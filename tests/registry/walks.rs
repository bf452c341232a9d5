//! Tests the sampled models. `concord check` takes their whole samples.

use concord::models::{SYSTEMS, walks};
use concord_checker::engine::{Judgement, Walks};
use concord_checker::registry::{Budget, Subject as _, System};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::RerunKind;

use crate::runs::{limits, replay};

#[test]
fn walks_settle_without_a_violation_on_any_number_of_threads() {
    let seed = common::seed();
    println!("seed {seed}");
    for model in SYSTEMS.iter().filter_map(walks) {
        let [one, two] = [1, 2].map(|threads| {
            let walks = Walks::mixed(seed, common::sized(2, 20));
            model
                .simulate(None, Budget::Quick, walks, &limits(threads), &())
                .expect("it can be walked")
        });
        assert_eq!(one.counterexamples, [], "{}", model.name());
        assert_eq!(one.actions, two.actions, "{}", model.name());
        let sampled = one.sampled.expect("it has goals");
        assert!(
            sampled.undecided <= sampled.walks / 100,
            "{}: {sampled}",
            model.name()
        );
    }
}

#[test]
#[ignore = "long"]
fn findings_of_walks_rerun_only_on_their_variants() {
    for model in SYSTEMS.iter().filter_map(walks) {
        let variant = model.faults()[0].name;
        let outcome = model.check(Some(variant), Budget::Quick, &limits(1), &());
        assert_eq!(outcome.judgement(), Judgement::Pass, "{variant}");
        for found in &outcome.counterexamples {
            let text = serde_json::to_string(found).expect("it has a JSON form");
            let read: Counterexample = serde_json::from_str(&text).expect("it is read from that");
            assert_eq!(
                replay(&model, &read).kind,
                RerunKind::Confirmed,
                "{variant}"
            );
            assert_ne!(
                model.explain(&read).expect("it replays").cause,
                "",
                "{variant}"
            );
            for step in &found.steps {
                let is_choice = ["the next ", "later "]
                    .iter()
                    .any(|it| step.text.starts_with(it));
                assert!(!is_choice, "{variant}: {}", step.text);
            }
            let correct = Counterexample {
                variant: "correct".to_owned(),
                ..read
            };
            assert_eq!(replay(&model, &correct).exit_code(), 1, "{variant}");
        }
    }
}

#[test]
fn own_system_with_a_built_in_name_gets_no_walks() {
    let counter = crate::system("counter");
    assert!(walks(counter).is_some());
    assert!(
        walks(&System {
            summary: "another counter",
            ..*counter
        })
        .is_none()
    );
}
