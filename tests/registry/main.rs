//! Tests every system in the registry: the correct models pass and are covered, every variant is caught because of its
//! own bug, every defect in the spec is accounted for, and stateright agrees.
//!
//! Each run at the quick bounds is made once and shared by the tests below.

mod broadcast_cases;
mod causal_bounds;
mod changed_bounds;
mod listing;
mod parallel;
mod repeated_calls;
mod reports;
mod scale;
mod workloads;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

use concord::models::SYSTEMS;
use concord::models::checker::{
    Assurance, Counterexample, Disk, Kind, Limits, Observer, Outcome, Process, Progress,
    Reproduction, Run, Trial, Verdict, Walks,
};
use concord::models::conformance::{Cases, Log};
use concord::models::registry::{Budget, CheckOptions, Listing, Subject};
use mimalloc::MiMalloc;

/// The command's allocator: search threads free states that other threads allocated.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

struct Checked {
    subject: Box<dyn Subject>,
    variant: Option<&'static str>,
    outcome: Outcome,
    warnings: Vec<String>,
}

#[derive(Default)]
struct Warnings(RefCell<Vec<String>>);

impl Observer for Warnings {
    fn progress(&self, _: &Progress) {}

    fn finished(&self, assurance: &Assurance) {
        self.0.replace(assurance.warnings.clone());
    }
}

/// Checks a model at the quick bounds, and returns the outcome with its warnings.
fn check(subject: &dyn Subject, variant: Option<&str>, limits: &Limits) -> (Outcome, Vec<String>) {
    let warnings = Warnings::default();
    let outcome = subject.check(variant, Budget::Quick, limits, &warnings);
    (outcome, warnings.0.take())
}

fn limits(threads: usize) -> Limits {
    Limits {
        threads,
        ..Limits::default()
    }
}

/// Returns every model with each of its variants.
fn targets() -> Vec<(Box<dyn Subject>, Option<&'static str>)> {
    let mut targets = Vec::new();
    for system in SYSTEMS {
        for (at, subject) in (system.models)().iter().enumerate() {
            let faults = subject.faults().iter().map(|fault| Some(fault.name));
            for variant in std::iter::once(None).chain(faults) {
                targets.push(((system.models)().swap_remove(at), variant));
            }
        }
    }
    targets
}

fn checked() -> &'static [Checked] {
    static CHECKED: OnceLock<Vec<Checked>> = OnceLock::new();
    CHECKED.get_or_init(|| {
        parallel::map(targets(), |(subject, variant)| {
            let (outcome, warnings) = check(&*subject, variant, &limits(2));
            Checked {
                subject,
                variant,
                outcome,
                warnings,
            }
        })
    })
}

fn correct() -> impl Iterator<Item = &'static Checked> {
    checked().iter().filter(|checked| checked.variant.is_none())
}

/// Returns the runs that tests repeat with other searches: one for each model, or all runs in a soak.
///
/// The searches are shared by all models, so a second variant of a model reaches no further code. The chosen run is the
/// model's largest with at most `max_states` states or, if it has none, its smallest.
fn samples(max_states: usize) -> Vec<&'static Checked> {
    if common::soak(false, true) {
        return checked().iter().collect();
    }
    let states = |run: &&Checked| run.outcome.run.states;
    let models = checked().chunk_by(|one, other| one.subject.name() == other.subject.name());
    let samples = models.filter_map(|runs| {
        let small = runs.iter().filter(|run| states(run) <= max_states);
        small.max_by_key(states).or(runs.iter().min_by_key(states))
    });
    let samples: Vec<_> = samples.collect();
    assert_eq!(samples.len(), correct().count());
    samples
}

fn counterexamples() -> impl Iterator<Item = (&'static Checked, &'static Counterexample)> {
    checked().iter().flat_map(|checked| {
        let found = checked.outcome.counterexamples.iter();
        found.map(move |counterexample| (checked, counterexample))
    })
}

/// Returns `run` without the fields that vary between runs.
fn fixed(run: &Run) -> Run {
    Run {
        seconds: 0.0,
        states_per_second: 0,
        threads: 0,
        peak_bytes: 0,
        ..run.clone()
    }
}

#[test]
fn every_model_names_the_core_that_it_checks() {
    let kinds = [
        "the current core",
        "the reference core",
        "compatibility code",
    ];
    for model in SYSTEMS.iter().flat_map(|system| (system.models)()) {
        let checked = model.summary().strip_prefix("Checks ").unwrap_or_default();
        assert!(
            kinds.iter().any(|kind| checked.starts_with(kind)),
            "{}",
            model.name()
        );
    }
}

#[test]
fn correct_models_hold_and_are_covered() {
    for Checked {
        outcome, warnings, ..
    } in correct()
    {
        let run = &outcome.run;
        assert!(warnings.is_empty(), "{}: {warnings:?}", run.name());
        assert_eq!(run.failures(), Vec::<String>::new(), "{}", run.name());
        assert!(run.complete, "{}", run.name());
        for property in &run.properties {
            let wanted = match property.kind {
                Kind::Sometimes => Verdict::Reached,
                Kind::Always | Kind::Eventually | Kind::LeadsTo => Verdict::Holds,
            };
            assert_eq!(property.verdict, wanted, "{} {}", run.name(), property.name);
        }
    }
}

/// Random walks reach the final states of large models sooner than a search does.
#[test]
fn correct_models_do_not_deadlock() {
    let mut options = CheckOptions::default();
    options.no_deadlock = true;
    options.only = vec!["no_deadlock".to_owned()];
    let seed = 1;
    for mut subject in SYSTEMS.iter().flat_map(|system| (system.models)()) {
        subject.set_options(&options).unwrap();
        let walks = Walks::new(seed, common::soak(10, 10_000), 100);
        let walked = subject.simulate(None, Budget::Quick, walks, &limits(1), &());
        let found = walked.unwrap().outcome.counterexamples;
        assert_eq!(found, [], "{}, seed {seed}", subject.name());
    }
}

#[test]
fn variants_are_caught() {
    for Checked { outcome, .. } in checked().iter().filter(|checked| checked.variant.is_some()) {
        let run = &outcome.run;
        assert_eq!(run.failures(), Vec::<String>::new(), "{}", run.name());
        let expected = run.properties.iter().filter(|p| p.expected.is_some());
        let caught: Vec<_> = expected.map(|p| p.verdict).collect();
        assert!(!caught.is_empty(), "{}", run.name());
        assert!(
            caught.iter().all(|v| *v == Verdict::Violated),
            "{}",
            run.name()
        );
    }
}

#[test]
fn counterexamples_take_at_least_two_steps() {
    for (_, found) in counterexamples() {
        let length = found.steps.len();
        assert!(
            length >= 2,
            "{} {}: {length}",
            found.file_name(),
            found.property
        );
    }
}

#[test]
fn counterexamples_are_confirmed() {
    for (checked, found) in counterexamples() {
        let reproduction = checked.subject.reproduce(found, None);
        assert_eq!(
            reproduction,
            Reproduction::Confirmed,
            "{}",
            found.file_name()
        );
    }
}

#[test]
fn counterexamples_can_be_explained() {
    let mut steps = 0;
    let mut silent = 0;
    let mut without_cause = Vec::new();
    for (checked, found) in counterexamples() {
        let name = found.file_name();
        let explanation = checked.subject.explain(found);
        let explanation = explanation.unwrap_or_else(|| panic!("{name} is not explained"));
        assert!(!explanation.statement.is_empty(), "{name}");
        if explanation.cause.is_empty() {
            without_cause.push(name.clone());
        }
        let changes = explanation.changes();
        assert_eq!(changes.len(), found.steps.len(), "{name}");
        steps += changes.len();
        // A step that returns to the same state has nothing to show.
        let is_loop = |at: usize| at > 0 && found.steps[at].state == found.steps[at - 1].state;
        silent += (0..changes.len())
            .filter(|at| changes[*at].is_empty() && !is_loop(*at))
            .count();
    }
    assert!(without_cause.is_empty(), "no cause: {without_cause:#?}");
    // Nearly every step changes something that is shown.
    assert!(silent * 50 < steps, "{silent} of {steps} steps");
}

/// Changing a bound changes the reported value of that bound.
#[test]
fn set_bound_changes_the_reported_bound() {
    let mut changed = 0;
    for system in SYSTEMS {
        for (at, subject) in (system.models)().iter().enumerate() {
            for (bound, value) in subject.bounds(Budget::Quick) {
                let Some(more) = value.as_u64().map(|value| value + 1) else {
                    continue;
                };
                let mut subject = (system.models)().swap_remove(at);
                if subject.set_bound(&bound, more).is_ok() {
                    let name = subject.name();
                    assert_eq!(
                        subject.bounds(Budget::Quick)[&bound],
                        more,
                        "{name}: {bound}"
                    );
                    changed += 1;
                }
            }
            let mut subject = (system.models)().swap_remove(at);
            assert!(subject.set_bound("no such bound", 1).is_err());
        }
    }
    assert!(changed > 200, "{changed}");
}

#[test]
fn counterexamples_survive_a_round_trip_through_json() {
    for (checked, found) in counterexamples() {
        let text = serde_json::to_string(found).expect("counterexamples have a JSON form");
        let read: Counterexample = serde_json::from_str(&text).expect("and are read from it");
        assert_eq!(&read, found);
        assert_eq!(checked.subject.rerun(&read).exit_code(), 0);
    }
}

/// The seeded bug causes each counterexample: on the correct model, its actions are disabled or violate nothing.
#[test]
fn counterexamples_are_harmless_on_the_correct_model() {
    for (checked, found) in counterexamples() {
        let trial = checked.subject.trial(None, Budget::Quick, &found.actions());
        let name = found.file_name();
        assert!(trial.is_harmless(), "{name}: {trial:?}");
        assert!(!matches!(trial, Trial::Unknown { .. }), "{name}: {trial:?}");
    }
}

#[test]
fn counterexamples_match_snapshots() {
    let wanted = counterexamples().filter(|(checked, found)| {
        let mut faults = checked.subject.faults().iter();
        let fault = faults.find(|fault| Some(fault.name) == checked.variant);
        fault.is_some_and(|fault| fault.violates.contains(&found.property.as_str()))
    });
    for (_, found) in wanted {
        let steps: Vec<String> = found
            .steps
            .iter()
            .enumerate()
            .map(|(at, step)| match found.cycle_start {
                Some(start) if start == at => format!("{:2}. [for ever] {}", at + 1, step.text),
                _ => format!("{:2}. {}", at + 1, step.text),
            })
            .collect();
        let name = found.file_name();
        let name = name.trim_end_matches(".json");
        insta::with_settings!({ snapshot_path => "../snapshots/counterexamples", prepend_module_to_snapshot => false, omit_expression => true }, {
            insta::assert_snapshot!(name, steps.join("\n"));
        });
    }
}

#[test]
fn every_property_is_checked_documented_and_falsifiable() {
    for system in Listing::of(SYSTEMS).systems {
        for model in system.models {
            let names: Vec<&str> = model.properties.iter().map(|p| p.name).collect();
            let distinct: BTreeSet<&str> = names.iter().copied().collect();
            assert_eq!(names.len(), distinct.len(), "{}", model.name);
            for property in &model.properties {
                let name = format!("{} {}", model.name, property.name);
                assert!(property.statement.ends_with('.'), "{name}");
                match property.kind {
                    Kind::Sometimes => assert_eq!(property.witness, None, "{name}"),
                    _ => {
                        assert!(!property.killed_by.is_empty(), "{name} is never violated");
                        let witness = property.witness.expect(&name);
                        assert!(names.contains(&witness), "{name}");
                    }
                }
                let is_fair = property.fairness.as_ref().is_some_and(|fairness| {
                    !fairness.weak.is_empty() || !fairness.strong.is_empty()
                });
                if is_fair {
                    assert!(property.killed_by.contains(&"unfair"), "{name}");
                }
            }
        }
    }
    for Checked { subject, .. } in correct() {
        let documented: BTreeSet<&str> = subject.properties().iter().map(|p| p.name).collect();
        for claim in subject.claims(None, Budget::Quick) {
            assert!(
                documented.contains(claim.name),
                "{} {}",
                subject.name(),
                claim.name
            );
        }
    }
}

/// Without fairness, the counterexample must be a cycle rather than a finite path.
#[test]
fn unfair_variants_are_violated_by_cycles() {
    let unfair = counterexamples().filter(|(checked, _)| checked.variant == Some("unfair"));
    let mut seen = 0;
    for (_, found) in unfair {
        assert!(found.cycle_start.is_some(), "{}", found.file_name());
        seen += 1;
    }
    assert!(seen > 0);
}

/// Returns the defect ids in a spec's sections on known defects: the first cells of tables and the bold paragraph
/// heads.
fn defect_ids(system: &str) -> BTreeSet<String> {
    let spec = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("docs/spec/{system}.md"));
    let text = fs::read_to_string(&spec).expect("every system has its spec");
    let mut ids = BTreeSet::new();
    let mut in_defects = false;
    for line in text.lines() {
        if let Some(title) = line.strip_prefix("## ") {
            in_defects = title.contains("defects");
        }
        let item = ["| ", "**", "- "]
            .iter()
            .find_map(|prefix| line.strip_prefix(prefix));
        let head = match item {
            Some(rest) if in_defects => rest.split([' ', '*', '|', ':']).next().unwrap_or_default(),
            _ => continue,
        };
        // `C-13`, `B-H2`, or `D4`.
        let number = match head.split_once('-') {
            Some((_, number)) => number.trim_start_matches('H'),
            None => head.trim_start_matches(|c: char| c.is_ascii_uppercase()),
        };
        let letters = head.strip_suffix(number).unwrap_or_default();
        let is_id =
            letters.starts_with(|c: char| c.is_ascii_uppercase()) && number.parse::<u32>().is_ok();
        if is_id {
            ids.insert(head.to_owned());
        }
    }
    ids
}

#[test]
fn every_defect_of_the_specs_is_accounted_for() {
    for system in SYSTEMS {
        let wanted = defect_ids(system.name);
        assert!(wanted.len() > 5, "{}: {wanted:?}", system.name);
        let mut found = BTreeSet::new();
        for subject in (system.models)() {
            for fault in subject.faults() {
                found.extend(fault.ids.iter().map(|id| (*id).to_owned()));
            }
        }
        for absent in system.not_expressible {
            assert!(!found.contains(absent.id), "{} is both", absent.id);
            assert!(absent.reason.ends_with('.'), "{}", absent.id);
            found.insert(absent.id.to_owned());
        }
        let missing: Vec<_> = wanted.difference(&found).collect();
        assert!(missing.is_empty(), "{}: {missing:?}", system.name);
    }
}

#[test]
fn stateright_finds_the_same_states_and_verdicts() {
    let max_states = common::soak(20_000, usize::MAX);
    let is_small = |checked: &&Checked| checked.outcome.run.states <= max_states;
    let correct: Vec<_> = correct().filter(is_small).collect();
    assert!(correct.len() > 20, "{} models", correct.len());
    for Checked {
        subject, outcome, ..
    } in correct
    {
        let peer = subject.peer(None, Budget::Quick);
        let run = &outcome.run;
        assert_eq!(peer.states, run.states, "{}", run.name());
        let safety = run
            .properties
            .iter()
            .filter(|p| matches!(p.kind, Kind::Always | Kind::Sometimes));
        for property in safety {
            let theirs = peer.verdicts.get(property.name.as_str());
            let name = format!("{} {}", run.name(), property.name);
            assert_eq!(theirs, Some(&property.verdict), "{name}");
        }
    }
}

/// Detects any change of a model's semantics: its steps, their order or their successors.
#[test]
fn graphs_match_snapshot() {
    let shapes: BTreeMap<&str, String> = correct()
        .map(|Checked { subject, .. }| (subject.name(), subject.shape(None, Budget::Quick)))
        .collect();
    insta::with_settings!({ snapshot_path => "../snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_json_snapshot!("graphs", shapes);
    });
}

#[test]
fn results_are_independent_of_thread_count() {
    for Checked {
        subject,
        variant,
        outcome,
        ..
    } in samples(10_000)
    {
        let alone = subject.check(*variant, Budget::Quick, &limits(1), &());
        assert_eq!(fixed(&alone.run), fixed(&outcome.run));
        assert_eq!(alone.counterexamples, outcome.counterexamples);
    }
}

#[test]
fn disk_search_matches_in_memory_search() {
    // The other tests share this process and its memory.
    let limits = Limits {
        memory: Some(16 << 30),
        ..limits(1)
    };
    for Checked {
        subject,
        variant,
        outcome,
        ..
    } in samples(1_000)
    {
        let disk = Disk::temporary().spill_at(outcome.run.states / 20);
        let spilled = subject.check_on_disk(*variant, Budget::Quick, &limits, &disk, &());
        let spilled = spilled.unwrap_or_else(|error| panic!("{}: {error}", outcome.run.name()));
        assert_eq!(fixed(&spilled.run), fixed(&outcome.run));
        assert_eq!(spilled.counterexamples, outcome.counterexamples);
    }
}

#[test]
fn distributed_search_matches_single_process_search() {
    let processes = Process::workers(2);
    std::thread::scope(|scope| {
        for process in processes {
            scope.spawn(move || {
                for Checked {
                    subject,
                    variant,
                    outcome,
                    ..
                } in samples(1_000)
                {
                    let shared = subject.check_distributed(
                        *variant,
                        Budget::Quick,
                        &limits(1),
                        &process,
                        &(),
                    );
                    let shared =
                        shared.unwrap_or_else(|error| panic!("{}: {error}", outcome.run.name()));
                    assert_eq!(fixed(&shared.run), fixed(&outcome.run));
                    assert_eq!(shared.counterexamples, outcome.counterexamples);
                }
            });
        }
    });
}

/// Fails if distinct states or actions serialize alike, or equal ones differently.
#[test]
fn random_walks_of_every_model_conform_as_logs() {
    let seed = 1;
    println!("seed {seed}");
    for subject in SYSTEMS.iter().flat_map(|system| (system.models)()) {
        let model = subject
            .specification(None, Budget::Quick)
            .expect("it can be stepped through");
        for case in Cases::none(&model).and_walks(seed, common::soak(4, 500) as usize, 30) {
            let lines: String = case.iter().map(|line| line.to_string() + "\n").collect();
            let log = Log::default().text(subject.name(), lines);
            model
                .validate(&log)
                .expect("it can be read")
                .assert_conforms();
        }
    }
}

#[test]
fn truncated_search_never_reports_holds() {
    for (subject, variant) in targets() {
        let few = Limits {
            max_states: Some(3),
            ..limits(1)
        };
        let run = subject.check(variant, Budget::Quick, &few, &()).run;
        assert!(!run.complete, "{}", run.name());
        let proved = run.properties.iter().find(|p| p.verdict == Verdict::Holds);
        assert_eq!(proved, None, "{}", run.name());
    }
}
