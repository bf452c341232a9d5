//! Tests of the search, on models small enough to be obvious.

#![expect(deprecated, reason = "`check` takes a borrowed model")]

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

use concord_checker::borrowed::{check, rerun};
use concord_checker::engine::{Job, Outcome, PropertyVerdict};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Rerun, RerunVerdict};
use concord_search::limits::Limits;
use concord_search::model::{Checkable, Verdict};
use serde_json::Value;

/// Checks `model`, expecting all its properties to hold.
fn run<M: Checkable>(model: &M, limits: &Limits) -> Outcome {
    let job = Job {
        model: "fixture/model",
        variant: None,
    };
    check(model, job, limits, &())
}

/// Checks `model` as a variant that must violate `violates`.
fn run_variant<M: Checkable>(model: &M, violates: &[&str], limits: &Limits) -> Outcome {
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

fn property<'a>(outcome: &'a Outcome, name: &str) -> &'a PropertyVerdict {
    let mut properties = outcome.run.properties.iter();
    properties.find(|property| property.name == name).unwrap()
}

fn verdict(outcome: &Outcome, name: &str) -> Verdict {
    property(outcome, name).verdict
}

fn counterexample<'a>(outcome: &'a Outcome, name: &str) -> &'a Counterexample {
    let mut counterexamples = outcome.counterexamples.iter();
    counterexamples.find(|c| c.property == name).unwrap()
}

/// Asserts that every counterexample in `outcome` replays on `model`.
fn assert_reproduces<M: Checkable>(model: &M, outcome: &Outcome) {
    for counterexample in &outcome.counterexamples {
        let confirmed = Rerun {
            verdict: RerunVerdict::Confirmed,
            step: None,
            message: None,
        };
        assert_eq!(rerun(model, counterexample), confirmed);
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
fn stable(outcome: &Outcome) -> (Value, Value) {
    let mut run = serde_json::to_value(&outcome.run).unwrap();
    for field in ["seconds", "states_per_second", "threads", "peak_bytes"] {
        run.as_object_mut().unwrap().remove(field).unwrap();
    }
    let counterexamples = serde_json::to_value(&outcome.counterexamples).unwrap();
    (run, counterexamples)
}
