//! Models under changed bounds, and their saved counterexamples.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use concord::models::SYSTEMS;
use concord_checker::registry::Subject;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::limits::Limits;

use crate::runs::{check, replay};

fn model(name: &str, bounds: &[(&str, u64)]) -> Box<dyn Subject> {
    let mut models = SYSTEMS.iter().flat_map(|system| (system.models)());
    let mut model = models.find(|model| model.name() == name).unwrap();
    for (bound, value) in bounds {
        model.set_bound(bound, *value).unwrap();
    }
    model
}

/// The release with storage format 2 repeated calls unchanged for `--bound calls`, and did not save the bounds of outages.
#[test]
fn a_counterexample_with_identical_added_calls_still_reruns() {
    let bounds = [("identical_calls", 1), ("calls", 4), ("crashes", 0)];
    let earlier = model("stats/documented", &bounds);
    let outcome = check(&*earlier, Some("nothing_subscribes"), &Limits::default());
    let mut saved = outcome.counterexamples[0].clone();
    let current = model("stats/documented", &[]);
    assert_ne!(replay(&*current, &saved).verdict, RerunVerdict::Confirmed);
    for bound in ["backups", "deaths", "one_way_links", "restarts"] {
        saved.bounds.remove(bound).unwrap();
    }
    assert_eq!(replay(&*current, &saved).verdict, RerunVerdict::Confirmed);
}

#[test]
#[ignore = "long"]
fn higher_crash_bound_enables_recovery_actions() {
    let calm = [
        ("crashes", 2),
        ("calls", 1),
        ("losses", 0),
        ("duplicates", 0),
    ];
    let model = model("causal/framed", &calm);
    let outcome = check(&*model, None, &Limits::default());
    assert_eq!(outcome.counterexamples, []);
    assert!(outcome.actions["crash_in_recovery"] > 0);
}
