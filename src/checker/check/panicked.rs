//! Models that panic in the midst of a search: the way there is the counterexample.
//!
//! The search itself does not watch for panics, so that it stays fast. Here the model is searched again, step by
//! step, as one of a program's own.

use crate::checker::{
    Backend, Bounds, Counterexample, Erased, Explanation, IN_MEMORY, Job, Judges as _, Limits,
    Observer, Outcome, PropertyVerdict, Reproduction, Simulated, Verdict, Walks, expected,
};
use crate::registry::Claimed;

use super::own::{Claim, Kind, Own, STEPS, Test};
use super::{Search, checked};

/// The model with its predicates, of which nothing is asked but that they give an answer.
fn watched(model: Erased) -> Own<Erased> {
    let names = model.names().into_iter().enumerate();
    let claims = names.map(|(at, name)| {
        let test: Test<Erased> = Box::new(move |model, state| {
            model.holds(at, state);
            true
        });
        Claim::new(name, Kind::Always, vec![test])
    });
    Own::new(model, claims.collect(), [Vec::new(), Vec::new()], false)
}

/// What a run of `model` gives that ended in a panic: nothing is known of its claims, and the steps to the panic
/// are a counterexample. None if it does not panic again.
pub(crate) fn panicked(
    model: Erased,
    bounds: Bounds,
    claims: Vec<Claimed>,
    job: Job<'_>,
    limits: &Limits,
    observer: &dyn Observer,
) -> Option<Outcome> {
    let search = Search {
        origin: job.origin(),
        limits,
        backend: &Backend::Memory,
        max_depth: None,
        observer,
    };
    let outcome = checked::run(&watched(model), &search)
        .expect(IN_MEMORY)
        .outcome(job);
    of_panic(outcome, bounds, claims, job)
}

/// The same of random walks that ended in a panic.
pub(crate) fn simulate(
    model: Erased,
    bounds: Bounds,
    claims: Vec<Claimed>,
    job: Job<'_>,
    walks: Walks,
    limits: &Limits,
) -> Option<Simulated> {
    let mut simulated = watched(model).simulate(job, walks, limits, &());
    simulated.outcome = of_panic(simulated.outcome, bounds, claims, job)?;
    Some(simulated)
}

/// What the watched model gave, as an outcome of the model itself.
fn of_panic(
    mut outcome: Outcome,
    bounds: Bounds,
    claims: Vec<Claimed>,
    job: Job<'_>,
) -> Option<Outcome> {
    let properties = &mut outcome.run.properties;
    properties.retain(|property| property.name == STEPS && property.verdict == Verdict::Violated);
    if properties.is_empty() {
        return None;
    }
    let unknown = claims.into_iter().map(|claim| PropertyVerdict {
        name: claim.name.to_owned(),
        kind: claim.kind,
        fairness: claim.fairness,
        verdict: Verdict::Unknown,
        expected: expected(claim.name, claim.kind, job),
        counterexample: None,
    });
    properties.splice(..0, unknown);
    outcome.run.bounds = bounds.clone();
    for counterexample in &mut outcome.counterexamples {
        counterexample.bounds = bounds.clone();
    }
    Some(outcome)
}

/// Whether a counterexample ends in a panic.
pub(crate) fn ends_in_panic(recorded: &Counterexample) -> bool {
    recorded.property == STEPS
}

/// Takes the steps to a panic again.
pub(crate) fn reproduce(
    model: Erased,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
) -> Reproduction {
    watched(model).reproduce(recorded, explanation)
}

/// What people are shown of the steps to a panic.
pub(crate) fn explain(model: Erased, found: &Counterexample) -> Option<Explanation> {
    watched(model).explain(found)
}
