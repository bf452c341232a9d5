//! Compares each search with stateright's own checker: one model of each system by default, and all in the full suite.

use concord_checker::engine::Run;
use concord_checker::registry::{Budget, Subject, System, baseline};
use concord_search::model::Kind;
use concord_search::model::baseline::Traversal;

use crate::runs::{Checked, check, correct, limits};

/// The bounds that keep stateright's searches of large models short.
const SMALLER_BOUNDS: &[(&str, &str, u64)] = &[
    ("catalog/saves", "crashes", 0),
    ("causal/framed", "calls", 1),
    ("counter/log", "crashes", 1),
    ("counter/log", "resizes", 0),
    ("counter/network", "data_losses", 0),
    ("counter/publication", "calls", 2),
    ("counter/replicated", "calls", 2),
    ("stats/documented", "calls", 2),
    ("stats/shipped", "calls", 2),
];

pub(crate) fn stateright_finds_the_same_states_and_verdicts(system: &System) {
    let mut searches = Vec::from_iter(correct(system));
    searches.sort_by_key(|checked| checked.outcome.states);
    let count = common::sized(1, (system.models)().len());
    for Checked {
        subject, outcome, ..
    } in &searches[..count]
    {
        match smaller(system, subject.name()) {
            Some(subject) => compare(&*subject, &check(&*subject, None, &limits(1))),
            None => compare(&**subject, outcome),
        }
    }
}

/// Returns a model at its smaller bounds, if it has any.
fn smaller(system: &System, name: &str) -> Option<Box<dyn Subject>> {
    let bounds = Vec::from_iter(SMALLER_BOUNDS.iter().filter(|(model, ..)| *model == name));
    if bounds.is_empty() {
        return None;
    }
    let mut subject = (system.models)()
        .into_iter()
        .find(|model| model.name() == name)?;
    for (_, bound, value) in bounds {
        subject
            .set_bound(bound, *value)
            .expect("the bound can change");
    }
    Some(subject)
}

fn compare(subject: &dyn Subject, run: &Run) {
    let name = run.name();
    let model = subject
        .state_space(None, Budget::Quick)
        .expect("it is a model");
    let theirs = baseline(model, Traversal::BreadthFirst { threads: 1 });
    println!("{name}: stateright finds {} states", theirs.states);
    assert!(run.complete, "{name}");
    assert_eq!(theirs.states, run.states, "{name}");
    // Stateright's `eventually` misses violations on cycles, so it has no opinion on liveness.
    for property in &run.properties {
        if matches!(property.kind, Kind::Always | Kind::Sometimes) {
            let verdict = theirs.verdicts.get(property.name.as_str());
            assert_eq!(verdict, Some(&property.verdict), "{name} {}", property.name);
        }
    }
}
