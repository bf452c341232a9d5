//! Tests of `concord prove` on the built-in systems. CI runs all of their proofs and variants.

use std::sync::Arc;

use concord::models::SYSTEMS;

use crate::schemas::assert_valid;
use crate::support::{Ran, run};

fn concord(arguments: &str) -> Ran {
    run(SYSTEMS, arguments, &Arc::default())
}

#[test]
fn every_proof_is_listed_under_a_name_that_no_model_has() {
    let listed = concord("prove --list").output;
    let models = concord("list").output;
    for proof in concord::prove::proofs() {
        assert!(listed.lines().any(|line| line == proof.name()), "{listed}");
        assert!(
            models.split_whitespace().all(|word| word != proof.name()),
            "{models}"
        );
        assert!(!proof.variants().is_empty(), "{}", proof.name());
    }
    let without = concord("prove stats");
    assert_eq!(without.code, 2);
    assert!(without.errors.contains("has no proofs"), "{without:?}");
}

#[test]
#[ignore = "needs z3"]
fn proof_report_matches_the_schema_and_its_counterexample_reruns() {
    let folder = tempfile::tempdir().unwrap();
    let found = folder.path().display();
    let ran = concord(&format!(
        "prove counter/versions@correct counter/versions@total_wraps --format json --out {found}"
    ));
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_valid(&ran.document());
    assert_eq!(ran.runs()[0]["induction"]["verdict"], "proved");
    let file = folder
        .path()
        .join("counter-versions-total_wraps-counted_exactly_once.json");
    assert_valid(&serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap());
    assert!(
        concord(&format!("rerun {found}"))
            .output
            .contains("confirmed")
    );
    assert!(
        concord(&format!("graph {}", file.display()))
            .output
            .contains("<svg")
    );
}
