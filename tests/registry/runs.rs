//! The searches at the quick bounds. Each runs once, when the first test of its system asks for it.

use std::sync::{LazyLock, OnceLock};

use concord::models::SYSTEMS;
use concord_checker::engine::{Backend, Run};
use concord_checker::registry::{Budget, Subject, System, Variant};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Rerun;
use concord_search::limits::Limits;
use concord_search::model::Kind;
use serde_json::Value;

use crate::parallel;

/// The maximum number of states of a correct model that the default suite searches, unless its system has no
/// such model.
const MAX_SMALL_STATES: u64 = 3_000;
/// That maximum for the variant `unfair`.
const MAX_UNFAIR_STATES: u64 = 4_000;
/// The models that only the full suite searches. They have few states, but their steps are slow without optimization.
const SLOW_MODELS: &[&str] = &[
    "pullsync/batches",
    "pullsync/damage",
    "pullsync/reconnects",
    "pullsync/stores",
];

pub(crate) struct Checked {
    pub(crate) subject: Box<dyn Subject>,
    pub(crate) variant: Option<&'static str>,
    pub(crate) outcome: Run,
}

/// Checks a model at the quick bounds.
pub(crate) fn check(subject: &dyn Subject, variant: Option<&str>, limits: &Limits) -> Run {
    let run = subject.search(variant, Budget::Quick, limits, &Backend::Memory, &());
    run.expect("the search is in memory")
}

/// Replays a counterexample without seeking other steps.
pub(crate) fn replay(subject: &dyn Subject, found: &Counterexample) -> Rerun {
    let reruns = subject.rerun(&[&found.clone().into()], None, None);
    reruns.expect("the model passes the audit").remove(0)
}

pub(crate) fn limits(threads: usize) -> Limits {
    Limits {
        threads,
        ..Limits::default()
    }
}

/// Returns whether a model is a preset of a world. Only these have this property.
pub(crate) fn is_preset(subject: &dyn Subject) -> bool {
    let mut properties = subject.properties().iter();
    properties.any(|property| property.name == "comes_to_rest")
}

/// Returns the number of states that the stored report gives for a correct model, unless the model is new.
fn reported_states(model: &str) -> Option<u64> {
    static REPORT: LazyLock<Value> = LazyLock::new(|| {
        serde_json::from_str(include_str!("../../reports/state-space.json")).expect("it is JSON")
    });
    REPORT["models"][model]["states"].as_u64()
}

/// Returns the length of a variant's longest counterexample in the stored report, unless the variant is new.
fn reported_steps(model: &str, variant: &str) -> Option<u64> {
    let report = include_str!("../../reports/faults.md");
    let (_, section) = report.split_once(&format!("\n## {model}\n"))?;
    let (_, section) = section.split_once(&format!("\n### {variant}\n"))?;
    let lines = section.lines().take_while(|line| !line.starts_with('#'));
    let steps = |line: &str| {
        line.strip_suffix(" steps")?
            .rsplit(' ')
            .next()?
            .parse()
            .ok()
    };
    lines.filter_map(steps).max()
}

/// Returns the variants of a model to check, where `None` is the correct model.
///
/// The default suite takes the correct model if it is small, and the seeded bug that a search finds soonest. It leaves
/// out a bug whose search needs the whole graph of a large model.
fn variants(subject: &dyn Subject, max_states: u64) -> Vec<Option<&'static str>> {
    let mut seeded = subject.faults().iter();
    if common::sized(false, true) {
        return [None]
            .into_iter()
            .chain(seeded.map(|variant| Some(variant.name)))
            .collect();
    }
    if SLOW_MODELS.contains(&subject.name()) {
        return Vec::new();
    }
    let states = reported_states(subject.name()).unwrap_or(0);
    let is_small = states <= max_states;
    let claims = subject.claims(None, Budget::Quick);
    let needs_whole_graph = |variant: &Variant| {
        let mut violated = claims
            .iter()
            .filter(|claim| variant.violates.contains(&claim.name));
        violated.any(|claim| claim.kind != Kind::Always)
    };
    let affordable = seeded
        .clone()
        .filter(|variant| is_small || !needs_whole_graph(variant));
    let soonest = affordable.min_by_key(|variant| {
        (
            needs_whole_graph(variant),
            reported_steps(subject.name(), variant.name),
        )
    });
    // These give the tests some cycles.
    let unfair = seeded.find(|variant| variant.name == "unfair" && states <= MAX_UNFAIR_STATES);
    let mut chosen = Vec::from_iter(is_small.then_some(None));
    chosen.extend(
        soonest
            .into_iter()
            .chain(unfair)
            .map(|variant| Some(variant.name)),
    );
    chosen.dedup();
    chosen
}

/// Returns every model of a system with each of its variants to check.
pub(crate) fn targets(system: &System) -> Vec<(Box<dyn Subject>, Option<&'static str>)> {
    let mut targets = Vec::new();
    let models = (system.models)();
    let sizes = models
        .iter()
        .filter_map(|model| reported_states(model.name()));
    let max_states = sizes.min().unwrap_or(0).max(MAX_SMALL_STATES);
    for (at, subject) in models.iter().enumerate() {
        for variant in variants(&**subject, max_states) {
            targets.push(((system.models)().swap_remove(at), variant));
        }
    }
    targets
}

pub(crate) fn checked(system: &System) -> &'static [Checked] {
    static CHECKED: [OnceLock<Vec<Checked>>; SYSTEMS.len()] = [const { OnceLock::new() }; _];
    let index = SYSTEMS.iter().position(|other| other.name == system.name);
    CHECKED[index.expect("it is registered")].get_or_init(|| {
        let runs = parallel::map(targets(system), |(subject, variant)| {
            let run = check(&*subject, variant, &limits(2));
            println!(
                "{}: {} states in {:.1} s",
                run.name(),
                run.states,
                run.seconds
            );
            Checked {
                subject,
                variant,
                outcome: run,
            }
        });
        assert!(
            runs.iter().any(|run| run.variant.is_none()),
            "{} has no small model",
            system.name
        );
        runs
    })
}

pub(crate) fn correct(system: &System) -> impl Iterator<Item = &'static Checked> {
    checked(system)
        .iter()
        .filter(|checked| checked.variant.is_none())
}

pub(crate) fn counterexamples(
    system: &System,
) -> impl Iterator<Item = (&'static Checked, &'static Counterexample)> {
    checked(system).iter().flat_map(|checked| {
        let found = checked.outcome.counterexamples.iter();
        found.map(move |counterexample| (checked, counterexample))
    })
}

/// Returns the runs that tests repeat with other searches: one for the system by default, and one for each model in
/// the full suite.
///
/// The searches are shared by all models, so a second variant of a model, or a second preset of a world, reaches no
/// further code. The chosen run is the largest with at most `max_states` states or, if there is none, the smallest.
pub(crate) fn samples(system: &System, max_states: usize) -> Vec<&'static Checked> {
    let states = |run: &&Checked| run.outcome.states;
    let groups = checked(system).chunk_by(|one, other| {
        let is_same_model = one.subject.name() == other.subject.name();
        let is_same_world = is_preset(&*one.subject) && is_preset(&*other.subject);
        common::sized(true, is_same_model || is_same_world)
    });
    let samples = groups.filter_map(|runs| {
        let small = runs.iter().filter(|run| states(run) <= max_states);
        small.max_by_key(states).or(runs.iter().min_by_key(states))
    });
    samples.collect()
}
