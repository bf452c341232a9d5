//! Converts a manual walk to the file format of counterexamples.

use concord_checker::registry::{Budget, Subject};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::{CORRECT, Counterexample, SCHEMA};
use concord_search::counterexample::rerun::{RerunVerdict, Trial};
use concord_search::counterexample::walk::Walk;
use concord_search::model::{Bounds, Kind};

/// Returns the digests of the first `count` initial states.
pub(super) fn initial_digests(
    subject: &dyn Subject,
    variant: Option<&str>,
    budget: Budget,
    count: usize,
) -> Vec<String> {
    #[expect(deprecated, reason = "`picture` may merge the initial states")]
    let nodes = subject.graph(variant, budget, count).nodes.into_iter();
    Vec::from_iter(nodes.filter(|node| node.is_initial).map(|node| node.digest))
}

/// Returns a walk from the initial state at index `beginning` as a file. If the walk violates a property, the file is a
/// counterexample that ends with the violation. Otherwise its property is empty, and it can only be drawn.
pub(super) fn of_walk(
    subject: &dyn Subject,
    variant: Option<&str>,
    budget: Budget,
    beginning: usize,
    walk: &Walk,
) -> Result<Saved, String> {
    let init = initial_digests(subject, variant, budget, beginning + 1).pop();
    let model = subject.name();
    let path = Counterexample {
        schema: SCHEMA.to_owned(),
        system: model.split('/').next().unwrap_or(model).to_owned(),
        model: model.to_owned(),
        variant: variant.unwrap_or(CORRECT).to_owned(),
        // Only the correct model has a choice of bounds.
        bounds: variant.map_or_else(|| subject.bounds(budget), |_| Bounds::new()),
        property: String::new(),
        kind: Kind::Always,
        fairness: None,
        init: init.ok_or("the model has no initial state")?,
        steps: walk.steps.clone(),
        cycle_start: None,
    };
    let violation = violation(subject, variant, budget, &path, walk);
    let explained = violation.and_then(|found| Some((subject.explain(&found)?, found)));
    let (explanation, counterexample) =
        explained.unwrap_or_else(|| (walk.explanation.clone(), path));
    Ok(Saved {
        counterexample,
        explanation: Some(explanation),
    })
}

/// Returns `path`, or a prefix of it, as a counterexample that a replay confirms.
fn violation(
    subject: &dyn Subject,
    variant: Option<&str>,
    budget: Budget,
    path: &Counterexample,
    walk: &Walk,
) -> Option<Counterexample> {
    let Trial::Executed { violated } = subject.trial(variant, budget, &path.actions()) else {
        return None;
    };
    let is_confirmed = |found: &Counterexample| {
        subject.reproduce(found, None).verdict() == RerunVerdict::Confirmed
    };
    let holds_now = |name: &str| walk.violated.iter().all(|it| it != name);
    let mut properties = subject.claims(variant, budget);
    properties.retain(|property| violated.contains(&property.name));
    // Prefer a property that the last state violates, so that the whole walk is saved.
    properties.sort_by_key(|property| holds_now(property.name));
    properties.into_iter().find_map(|property| {
        let candidate = |length: usize, cycle_start| Counterexample {
            property: property.name.to_owned(),
            kind: property.kind,
            fairness: property.fairness.clone(),
            steps: path.steps[..length].to_vec(),
            cycle_start,
            ..path.clone()
        };
        let length = path.steps.len();
        if property.kind.is_liveness() {
            let state = |at: usize| {
                at.checked_sub(1)
                    .map_or(&path.init, |at| &path.steps[at].state)
            };
            let cycles = (0..length).filter(|start| state(*start) == state(length));
            let endings = cycles.map(Some).chain([None]);
            return endings
                .map(|start| candidate(length, start))
                .find(is_confirmed);
        }
        // Every extension of a path that violates a safety property violates it too.
        let lengths = Vec::from_iter(0..length);
        let length = match holds_now(property.name) {
            true => lengths.partition_point(|length| !is_confirmed(&candidate(*length, None))),
            false => length,
        };
        Some(candidate(length, None)).filter(is_confirmed)
    })
}
