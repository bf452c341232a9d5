//! Converts a manual walk to the file format of counterexamples.

use concord_checker::registry::{Budget, Subject};
use concord_logs::conformance::is_explained;
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::{CORRECT, Counterexample, SCHEMA};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::counterexample::walk::Walk;
use concord_search::model::{Bounds, Kind};

/// Returns a walk from the initial state at index `beginning` as a file. If the walk violates a property, the file is a
/// counterexample that ends with the violation. Otherwise its property is empty, and it can only be drawn.
pub(super) fn of_walk(
    subject: &dyn Subject,
    variant: Option<&str>,
    budget: Budget,
    beginning: usize,
    walk: &Walk,
) -> Saved {
    let model = subject.name();
    let path = Counterexample {
        schema: SCHEMA.to_owned(),
        system: model.split('/').next().unwrap_or(model).to_owned(),
        model: model.to_owned(),
        variant: variant.unwrap_or(CORRECT).to_owned(),
        bounds: (subject.state_space(variant, budget))
            .map_or_else(Bounds::new, |model| model.schema().bounds.clone()),
        property: String::new(),
        kind: Kind::Always,
        fairness: None,
        init: walk.beginnings[beginning].clone(),
        steps: walk.steps.clone(),
        cycle_start: None,
    };
    let violation = violation(subject, variant, budget, &path, walk);
    let explained = violation.and_then(|found| Some((subject.explain(&found)?, found)));
    let (explanation, counterexample) =
        explained.unwrap_or_else(|| (walk.explanation.clone(), path));
    Saved {
        counterexample,
        explanation: Some(explanation),
    }
}

/// Returns `path`, or a prefix of it, as a counterexample that a replay confirms.
fn violation(
    subject: &dyn Subject,
    variant: Option<&str>,
    budget: Budget,
    path: &Counterexample,
    walk: &Walk,
) -> Option<Counterexample> {
    let properties = subject.claims(variant, budget);
    let mut violations = Vec::from_iter(&walk.violations);
    // Prefer an invariant that the last state violates, so that the whole walk is saved.
    violations.sort_by_key(|it| walk.violated.iter().all(|name| name != it.property));
    violations.into_iter().find_map(|violation| {
        let property = properties.iter().find(|it| it.name == violation.property)?;
        let saved = Saved::from(Counterexample {
            property: property.name.to_owned(),
            kind: property.kind,
            fairness: property.fairness.clone(),
            steps: path.steps[..violation.length].to_vec(),
            cycle_start: violation.cycle_start,
            ..path.clone()
        });
        let rerun = subject
            .rerun(&[&saved], None, Some(is_explained))
            .ok()?
            .pop()?;
        (rerun.verdict == RerunVerdict::Confirmed).then_some(saved.counterexample)
    })
}
