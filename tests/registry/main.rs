//! Tests every system in the registry: the correct models pass and are covered, every variant is caught because of its
//! own bug, every defect in the spec is accounted for, and stateright agrees.
//!
//! A filter such as `counter::` searches only the models of that system. The tests in this file cover all systems.

mod broadcast_cases;
mod causal_bounds;
mod changed_bounds;
mod drawings;
mod each_system;
mod invariants;
mod parallel;
mod plain;
mod repeated_calls;
mod replicas;
mod reports;
mod requirements;
mod runs;
mod scale;
mod second_opinion;
mod stories;
mod walks;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use concord::models::SYSTEMS;
use concord_checker::engine::shape;
use concord_checker::registry::{Budget, DECLARED, Listing, Subject, System};
use concord_logs::conformance::{Specification, erased_specification};
use concord_search::counterexample::format::Counterexample;
use concord_search::model::Kind;
use mimalloc::MiMalloc;

use runs::{Checked, check, is_preset, limits};

/// The command's allocator: search threads free states that other threads allocated.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

each_system::test_modules!(broadcast, catalog, causal, counter, pullsync, stats);

fn system(name: &str) -> &'static System {
    let found = SYSTEMS.iter().find(|system| system.name == name);
    found.expect("the system is built in")
}

fn specification(subject: &dyn Subject) -> Specification {
    let configured = subject.configured(None, Budget::Quick);
    let (model, settings) = configured.expect("it can be stepped through");
    erased_specification(model, subject.name(), None, settings)
}

fn models() -> impl Iterator<Item = Box<dyn Subject>> {
    SYSTEMS.iter().flat_map(|system| (system.models)())
}

fn counterexamples() -> impl Iterator<Item = (&'static Checked, &'static Counterexample)> {
    SYSTEMS.iter().flat_map(runs::counterexamples)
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
    assert!(
        silent * common::sized(25, 50) < steps,
        "{silent} of {steps} steps"
    );
}

/// Changing a bound changes the reported value of that bound.
#[test]
#[ignore = "long"]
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

/// Returns the properties that the patches of a system violate, as their headers say. `.ci/run bugs` confirms these.
fn violated_by_patches(system: &str) -> BTreeSet<String> {
    let place = if system == "stats" {
        "models/upstream"
    } else {
        "models"
    };
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("{place}/{system}/bugs"));
    let mut properties = BTreeSet::new();
    for entry in fs::read_dir(folder).expect("the folder exists") {
        let text = fs::read_to_string(entry.expect("it is listed").path()).expect("it is text");
        let failures = text
            .lines()
            .filter_map(|line| line.strip_prefix("Caught by: "));
        properties
            .extend(failures.filter_map(|failure| Some(failure.split_once(' ')?.1.to_owned())));
    }
    properties
}

#[test]
fn every_property_is_violated_by_a_variant_or_a_patch() {
    let mut never_violated = BTreeSet::new();
    for system in SYSTEMS {
        let mut models = (system.models)();
        models.extend(concord::models::walks(system).map(Into::into));
        // A model also checks the properties that only the variants of other models violate.
        let mut violated = violated_by_patches(system.name);
        let variants = models.iter().flat_map(|model| model.faults());
        violated.extend(
            variants
                .flat_map(|variant| variant.violates)
                .map(|name| (*name).to_owned()),
        );
        for claim in models
            .iter()
            .flat_map(|model| model.claims(None, Budget::Quick))
        {
            if claim.kind != Kind::Sometimes && !violated.contains(claim.name) {
                never_violated.insert((system.name, claim.name));
            }
        }
    }
    assert_eq!(never_violated, BTreeSet::new());
}

#[test]
fn every_property_is_checked_and_documented() {
    let presets = models().filter(|model| is_preset(&**model));
    let presets = BTreeSet::from_iter(presets.map(|model| model.name()));
    for system in Listing::of(SYSTEMS, DECLARED).systems {
        let variants_violating = |name: &str| {
            let properties = system.models.iter().flat_map(|model| &model.properties);
            let named = properties.filter(|property| property.name == name);
            Vec::from_iter(named.flat_map(|property| property.killed_by.clone()))
        };
        for model in &system.models {
            let names: Vec<&str> = model.properties.iter().map(|p| p.name).collect();
            let distinct: BTreeSet<&str> = names.iter().copied().collect();
            assert_eq!(names.len(), distinct.len(), "{}", model.name);
            // A preset checks all properties of its world, but has witnesses only for those that it covers.
            let is_preset = presets.contains(model.name);
            assert!(
                model.properties.iter().any(|p| p.witness.is_some()),
                "{}",
                model.name
            );
            for property in &model.properties {
                let name = format!("{} {}", model.name, property.name);
                match (property.kind, property.witness) {
                    (Kind::Sometimes, witness) => assert_eq!(witness, None, "{name}"),
                    (_, Some(witness)) => assert!(names.contains(&witness), "{name}"),
                    (_, None) => assert!(is_preset, "{name} has no witness"),
                }
                let is_fair = property.fairness.as_ref().is_some_and(|fairness| {
                    !fairness.weak.is_empty() || !fairness.strong.is_empty()
                });
                // A preset may stop in any state, so its goals evidently need fairness.
                if is_fair && !is_preset {
                    assert!(
                        variants_violating(property.name).contains(&"unfair"),
                        "{name}"
                    );
                }
            }
        }
    }
    for subject in models() {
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
            found.insert(absent.id.to_owned());
        }
        let missing: Vec<_> = wanted.difference(&found).collect();
        assert!(missing.is_empty(), "{}: {missing:?}", system.name);
    }
}

/// Detects any change of a model's semantics: its steps, their order or their successors.
#[test]
#[ignore = "long"]
fn graphs_match_snapshot_at_full_size() {
    let shapes: BTreeMap<&str, String> = models()
        .map(|subject| {
            let model = subject.state_space(None, Budget::Quick);
            (subject.name(), shape(&model.expect("it is a model")))
        })
        .collect();
    insta::with_settings!({ snapshot_path => "snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_json_snapshot!("graphs", shapes);
    });
}
