//! Tests of the search, on models small enough to be obvious.

mod assumptions;
mod builder;
mod clusters;
// The search has its hooks only with debug assertions.
#[cfg(debug_assertions)]
mod defects;
mod differential;
mod disk;
mod distributed;
mod drawing;
mod erased;
mod fairness;
mod gossip;
mod graph;
mod limits;
mod line;
#[cfg(debug_assertions)]
mod lookahead;
mod optimism;
mod oracle;
mod random;
mod records;
mod schema;
mod soundness;
mod two_phase;
mod walks;
mod wording;

use std::collections::BTreeSet;

use concord_checker::engine::{Backend, Job, PropertyVerdict, Run, search_unaudited};
use concord_checker::registry::Subject;
use concord_distributed::Process;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{self, Rerun, RerunKind};
use concord_search::counterexample::walk::walk;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{Checkable, Description, Verdict};
use serde_json::Value;

fn check<M: Checkable>(model: &M, job: Job<'_>, limits: &Limits, observer: &dyn Observer) -> Run {
    search_unaudited(
        &Description::of(model),
        job,
        limits,
        &Backend::Memory,
        observer,
    )
    .unwrap()
}

fn check_on_disk<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    disk: &Disk,
    observer: &dyn Observer,
) -> Result<Run, SearchError> {
    let backend = Backend::Disk(disk.clone());
    search_unaudited(&Description::of(model), job, limits, &backend, observer)
}

fn check_distributed<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    process: &Process,
    observer: &dyn Observer,
) -> Result<Run, SearchError> {
    let backend = Backend::Distributed(process.clone());
    search_unaudited(&Description::of(model), job, limits, &backend, observer)
}

/// Replays a counterexample on an unaudited model, without seeking other steps.
fn rerun<M: Checkable>(model: &M, found: &Counterexample) -> Rerun {
    rerun::replay(&Description::of(model), found, None, None)
}

/// Replays a counterexample on a registered model, without seeking other steps.
pub(crate) fn replay(model: &dyn Subject, found: &Counterexample) -> Rerun {
    model
        .rerun(&[&found.clone().into()], None, None)
        .unwrap()
        .remove(0)
}

/// Returns the properties that these actions violate from any initial state, or why none can take them.
fn violated_by<M: Checkable>(model: &M, actions: &[Value]) -> Result<Vec<&'static str>, String> {
    let model = Description::of(model);
    let walks = (0..model.initial().len()).map(|beginning| walk(&model, beginning, actions));
    let walks = Vec::from_iter(walks);
    if walks.iter().all(Result::is_err) {
        walks[0].clone()?;
    }
    let violations = walks.iter().flatten().flat_map(|walk| &walk.violations);
    let names = BTreeSet::from_iter(violations.map(|it| it.property));
    Ok(Vec::from_iter(names))
}

/// Checks `model`, expecting all its properties to hold.
fn run<M: Checkable>(model: &M, limits: &Limits) -> Run {
    let job = Job {
        model: "fixture/model",
        variant: None,
    };
    check(model, job, limits, &())
}

/// Checks `model` as a variant that must violate `violates`.
fn run_variant<M: Checkable>(model: &M, violates: &[&str], limits: &Limits) -> Run {
    let job = Job {
        model: "fixture/model",
        variant: Some(("broken", violates)),
    };
    check(model, job, limits, &())
}

fn threads(threads: usize) -> Limits {
    Limits {
        threads,
        ..Limits::default()
    }
}

fn property<'a>(outcome: &'a Run, name: &str) -> &'a PropertyVerdict {
    let mut properties = outcome.properties.iter();
    properties.find(|property| property.name == name).unwrap()
}

fn verdict(outcome: &Run, name: &str) -> Verdict {
    property(outcome, name).verdict
}

fn counterexample<'a>(outcome: &'a Run, name: &str) -> &'a Counterexample {
    let mut counterexamples = outcome.counterexamples.iter();
    counterexamples.find(|c| c.property == name).unwrap()
}

/// Asserts that every counterexample in `outcome` replays on `model`.
fn assert_reproduces<M: Checkable>(model: &M, outcome: &Run) {
    for counterexample in &outcome.counterexamples {
        assert_eq!(rerun(model, counterexample).kind, RerunKind::Confirmed);
    }
}

/// Asserts that one, two and three threads give equal results, under each of these state limits.
fn assert_same_for_any_threads<M: Checkable>(model: &M, limits: &[Option<usize>]) {
    for most in limits {
        let limited = |used| Limits {
            max_states: *most,
            ..threads(used)
        };
        let one = stable(&run(model, &limited(1)));
        for used in [2, 3] {
            assert_eq!(one, stable(&run(model, &limited(used))));
        }
    }
}

/// Returns the report and counterexamples as JSON, without the fields that vary between runs or thread counts.
fn stable(outcome: &Run) -> (Value, Value) {
    // How many states are compared exactly depends on the backend.
    let mut run = outcome.clone();
    run.assurance = None;
    let mut run = serde_json::to_value(run).unwrap();
    for field in ["seconds", "states_per_second", "threads", "peak_bytes"] {
        run.as_object_mut().unwrap().remove(field).unwrap();
    }
    let counterexamples = serde_json::to_value(&outcome.counterexamples).unwrap();
    (run, counterexamples)
}
