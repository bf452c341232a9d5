//! The stored reports on models: writing them, and detecting changes.

use std::fs;

use concord_checker::engine::Backend;
use concord_checker::registry::{Budget, System};
use concord_reports::Reports;
use concord_search::limits::Limits;
use serde_json::Value;
use tempfile::tempdir;

use crate::toy;

fn reports(systems: &[System]) -> Reports {
    Reports::new(systems, |subject, variant| {
        let limits = Limits::default();
        let run = subject.search(variant, Budget::Quick, &limits, &Backend::Memory, &());
        run.expect("the search is in memory")
    })
}

#[test]
fn reports_are_written_and_then_checked() {
    let directory = tempdir().unwrap();
    let out = directory.path().join("reports");
    let reports = reports(toy::PASSING);
    let missing = reports.compare(&out).unwrap_err();
    assert_eq!(missing.to_string(), "state-space.json: is missing");
    assert!(!out.exists());

    reports.write(&out).unwrap();
    reports.compare(&out).unwrap();

    let text = fs::read_to_string(out.join("state-space.json")).unwrap();
    let spaces: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(spaces["models"]["tank/guarded"]["states"], 16);
    assert!(!text.contains("seconds"), "{text}");
    insta::assert_snapshot!(fs::read_to_string(out.join("faults.md")).unwrap());
}

#[test]
fn comparison_shows_the_first_difference() {
    let directory = tempdir().unwrap();
    let out = directory.path();
    reports(toy::PASSING).write(out).unwrap();
    let changed = reports(toy::CHANGED);
    let error = changed.compare(out).unwrap_err().to_string();
    let difference = "[models][tank/guarded][bounds][capacity] is stored as 3, this build gives 4";
    assert!(error.contains(difference), "{error}");

    changed.write(out).unwrap();
    let file = out.join("faults.md");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace("can be filled", "cannot be filled")).unwrap();
    let error = changed.compare(out).unwrap_err().to_string();
    assert!(error.starts_with("faults.md: line "), "{error}");
    let built = "this build gives `A full tank can be filled.`";
    assert!(error.contains(built), "{error}");
}

#[test]
fn report_marks_an_uncaught_variant() {
    let directory = tempdir().unwrap();
    let leaky = &toy::SYSTEMS[1..2];
    reports(leaky).write(directory.path()).unwrap();
    let faults = fs::read_to_string(directory.path().join("faults.md")).unwrap();
    assert!(
        faults.contains("**not caught** by `never_overflows`"),
        "{faults}"
    );
}
