//! Tests the bound `replicas` of the models of the current cores.

use concord::models::{SYSTEMS, walks};
use concord_checker::engine::Walks;
use concord_checker::registry::{Budget, Subject};
use concord_search::counterexample::rerun::RerunKind;
use concord_search::limits::Limits;
use concord_search::model::Verdict;

use crate::runs::{check, limits, replay};

fn model(name: &str, bounds: &[(&str, u64)]) -> Box<dyn Subject> {
    let sampled = SYSTEMS.iter().filter_map(walks).map(Into::into);
    let mut models = crate::models().chain(sampled);
    let mut model = models
        .find(|model| model.name() == name)
        .expect("it is registered");
    for (bound, value) in bounds {
        model.set_bound(bound, *value).expect("it has the bound");
    }
    model
}

#[test]
fn networks_and_walks_take_two_to_five_nodes() {
    let limits = Limits {
        max_states: Some(common::sized(100, 5_000)),
        ..limits(1)
    };
    let seed = common::seed();
    println!("seed {seed}");
    for system in ["counter", "causal", "pullsync"] {
        for replicas in 2..=5 {
            let bounds = [("replicas", replicas)];
            let network = model(&format!("{system}/network"), &bounds);
            let outcome = check(&*network, None, &limits);
            assert_eq!(outcome.bounds["replicas"], replicas);
            assert_eq!(outcome.counterexamples, [], "{system} {replicas}");

            let walks = Walks::mixed(seed, common::sized(1, 5));
            let walked = model(&format!("{system}/walks"), &bounds).simulate(
                None,
                Budget::Quick,
                walks,
                &limits,
                &(),
            );
            assert_eq!(
                walked.expect("it can be walked").counterexamples,
                [],
                "{system} {replicas}"
            );
        }
        let mut network = model(&format!("{system}/network"), &[]);
        for replicas in [1, 6] {
            let refusal = format!("replicas={replicas}: expected 2 to 5");
            assert_eq!(network.set_bound("replicas", replicas), Err(refusal));
        }
    }
}

#[test]
#[ignore = "long"]
fn added_nodes_take_part_and_converge() {
    let faultless = [("crashes", 0), ("data_losses", 0)];
    for (name, calls, most, property) in [
        ("causal/logs", ("calls", 0), 4, "eventual_delivery"),
        ("pullsync/versions", ("calls", 1), 4, "eventual_replication"),
        (
            "pullsync/evictions",
            ("events", 3),
            4,
            "eventual_replication",
        ),
        ("counter/relay", ("writers", 1), 4, "convergence"),
    ] {
        let mut fewer_states = 0;
        for replicas in 2..=most {
            let bounds = [&faultless[..], &[calls, ("replicas", replicas)]].concat();
            let outcome = check(&*model(name, &bounds), None, &limits(2));
            let mut properties = outcome.properties.iter();
            let verdict = properties
                .find(|it| it.name == property)
                .map(|it| it.verdict);
            assert_eq!(verdict, Some(Verdict::Holds), "{name} {replicas}");
            assert!(outcome.states > fewer_states, "{name} {replicas}");
            fewer_states = outcome.states;
        }
    }
}

#[test]
fn counterexamples_of_larger_clusters_replay() {
    let larger = model("counter/relay", &[("replicas", 4)]);
    let outcome = check(&*larger, Some("no_relay"), &limits(1));
    let found = &outcome.counterexamples[0];
    assert_eq!(found.bounds["replicas"], 4);
    assert_eq!(
        replay(&*model("counter/relay", &[]), found).kind,
        RerunKind::Confirmed
    );
}
