//! Correct models with one bound changed: a violation names the assumption that the bound breaks, and a fault that
//! never fires is named.

use std::sync::OnceLock;

use concord::models::SYSTEMS;
use concord_checker::engine::Run;
use concord_checker::registry::{Budget, Subject};
use concord_search::counterexample::format::Counterexample;
use concord_search::limits::Limits;
use concord_search::model::Verdict;

use super::runs::is_preset;
use super::{check, counterexamples, limits, parallel};

/// The search of a correct model with one bound changed by one.
struct Change {
    model: Box<dyn Subject>,
    /// The bound with its new value, such as `deaths=1`.
    bound: String,
    outcome: Run,
    /// Whether the search is as large as under the default bounds, if the bound was 0 and both searches are complete.
    is_idle: Option<bool>,
}

fn at_most(states: usize) -> Limits {
    Limits {
        max_states: Some(states),
        ..limits(1)
    }
}

/// Raises every numeric bound of every model by one, and lowers it by one.
///
/// The presets of a world have the same bounds, so it takes only every sixth.
fn sweep() -> &'static [Change] {
    static SWEEP: OnceLock<Vec<Change>> = OnceLock::new();
    SWEEP.get_or_init(|| {
        let mut places = Vec::new();
        for system in SYSTEMS {
            for (index, model) in (system.models)().iter().enumerate() {
                if !is_preset(&**model) || index % 6 == 0 {
                    places.push((system.models, index));
                }
            }
        }
        let changes = parallel::map(places, |(models, index)| {
            changes_of(&|| models().swap_remove(index))
        });
        let changes = Vec::from_iter(changes.into_iter().flatten());
        println!("{} changes", changes.len());
        changes
    })
}

fn changes_of(new: &dyn Fn() -> Box<dyn Subject>) -> Vec<Change> {
    let default = check(&*new(), None, &at_most(3_300));
    let mut max_states = 700;
    if default.complete {
        // A search in which the bound has no effect must complete.
        max_states = max_states.max(default.states + 1);
    }
    let mut changes = Vec::new();
    for (name, value) in &default.bounds {
        let Some(value) = value.as_u64() else {
            continue;
        };
        let lower = value.checked_sub(1);
        for to in [value + 1].into_iter().chain(lower) {
            let mut model = new();
            if model.set_bound(name, to).is_err() {
                continue;
            }
            let outcome = check(&*model, None, &at_most(max_states));
            let is_comparable = value == 0 && default.complete && outcome.complete;
            changes.push(Change {
                model,
                bound: format!("{name}={to}"),
                is_idle: is_comparable.then_some(outcome.transitions == default.transitions),
                outcome,
            });
        }
    }
    changes
}

fn model(name: &str, bounds: &[(&str, u64)]) -> Box<dyn Subject> {
    let mut models = SYSTEMS.iter().flat_map(|system| (system.models)());
    let mut model = models
        .find(|model| model.name() == name)
        .expect("it is registered");
    for (bound, value) in bounds {
        model.set_bound(bound, *value).expect("it has the bound");
    }
    model
}

/// Returns the first line of a counterexample, if that names an assumption.
fn broken_assumption(model: &dyn Subject, found: &Counterexample) -> Option<String> {
    let cause = model.explain(found).expect("it replays").cause;
    let line = cause.lines().next()?;
    let opening = format!("{} assumes that ", found.property);
    line.starts_with(&opening).then(|| line.to_owned())
}

#[test]
#[ignore = "long"]
fn every_violation_opens_with_the_assumption_that_the_bound_breaks_at_full_size() {
    let mut violations = 0;
    let mut unexplained = Vec::new();
    for change in sweep() {
        for found in &change.outcome.counterexamples {
            violations += 1;
            let line = broken_assumption(&*change.model, found).unwrap_or_default();
            let cause = change.model.explain(found).expect("it replays").cause;
            if !line.contains(&format!(" {} ", change.bound)) || cause.contains("panics") {
                unexplained.push(format!("{} {}: {cause}", found.file_name(), change.bound));
            }
        }
    }
    println!("{violations} violations");
    assert!(unexplained.is_empty(), "{unexplained:#?}");
    assert!(violations > 20, "{violations}");
}

#[test]
#[ignore = "long"]
fn a_fault_is_named_exactly_if_it_never_fires_at_full_size() {
    let mut idle = 0;
    for change in sweep() {
        // `upserts` sizes a workload that is empty at level 1.
        let Some(is_idle) = change.is_idle.filter(|_| change.bound != "upserts=1") else {
            continue;
        };
        let message = format!("fault never injected: {};", change.bound);
        let mut omissions = change.outcome.omissions.iter();
        let is_named = omissions.any(|it| it.message.starts_with(&message));
        assert_eq!(is_named, is_idle, "{}: {message}", change.model.name());
        idle += usize::from(is_idle);
    }
    println!("{idle} faults never fire");
    assert!(idle > 20, "{idle}");
}

/// A variant that keeps the bounds of its correct model is a bug, which no assumption may excuse.
#[test]
fn seeded_bugs_break_no_assumption() {
    for (checked, found) in counterexamples() {
        if found.shown_bounds() == checked.subject.bounds(Budget::Quick) {
            let line = broken_assumption(&*checked.subject, found);
            assert_eq!(line, None, "{}", found.file_name());
        }
    }
}

#[test]
#[ignore = "long"]
fn faults_that_a_statement_allows_do_not_violate_it() {
    for (name, bounds, property) in [
        (
            "catalog/histories",
            &[("crashes", 1)][..],
            "saves_linearizable",
        ),
        ("causal/lost_disks", &[("deaths", 1)], "eventual_delivery"),
        ("causal/relay", &[("data_losses", 1)], "eventual_delivery"),
        (
            "counter/replicated",
            &[("deaths", 1), ("calls", 1)],
            "convergence",
        ),
    ] {
        let outcome = check(&*model(name, bounds), None, &limits(2));
        let mut properties = outcome.properties.iter();
        let verdict = properties
            .find(|it| it.name == property)
            .map(|it| it.verdict);
        assert_eq!(verdict, Some(Verdict::Holds), "{name} {bounds:?}");
    }
}

#[test]
#[ignore = "long"]
fn cores_hold_under_other_faults_of_the_real_network() {
    let crash = &[("crashes", 1), ("data_losses", 0)][..];
    for (name, bounds) in [
        ("counter/network", crash),
        ("causal/network", &[("crashes", 1), ("disconnects", 0)]),
        ("causal/network", &[("losses", 1)]),
        ("pullsync/uploaders", &[("losses", 2)]),
    ] {
        let outcome = check(&*model(name, bounds), None, &limits(2));
        assert!(outcome.complete, "{name} {bounds:?}");
        assert_eq!(outcome.counterexamples, [], "{name} {bounds:?}");
    }
}

#[test]
fn setups_of_a_lockstep_model_can_be_lowered() {
    let starts = |setups| {
        let model = model("causal/buffer", &[("setups", setups), ("steps", 0)]);
        let run = check(&*model, None, &limits(1));
        assert_eq!(run.bounds["setups"], setups);
        run.actions["start"]
    };
    assert_eq!([1, 3].map(starts), [1, 3]);
    for setups in [0, 9] {
        let refusal = model("causal/buffer", &[]).set_bound("setups", setups);
        let expected = format!("setups={setups}: it must be at least 1 and at most 8");
        assert_eq!(refusal, Err(expected));
    }
}

/// A search of more than 400,000 states finds this counterexample.
#[test]
fn divergence_after_a_block_is_lost_everywhere_names_that_assumption() {
    let found = serde_json::from_str(include_str!("lost_ancestor.json")).expect("it is JSON");
    assert_eq!(
        broken_assumption(&*model("counter/replicated", &[]), &found).as_deref(),
        Some(
            "convergence assumes that some replica still has each ancestor of a stored block, but \
             crashes=1 and closes=1 and data_losses=1 (broken in step 11)"
        )
    );
}

#[test]
#[ignore = "long"]
fn causal_delivery_survives_a_partition() {
    let model = model(
        "causal/relay",
        &[("one_way_links", 4), ("crashes", 0), ("deaths", 0)],
    );
    let outcome = check(&*model, None, &limits(2));
    assert!(outcome.complete);
    assert_eq!(outcome.counterexamples, []);
}
