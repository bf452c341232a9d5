//! Validates the command's JSON documents against the schemas in `docs/schemas`.

use std::fs;
use std::path::Path;

use jsonschema::Validator;
use serde_json::Value;

use crate::support::{Ran, concord, toys};

/// Returns the validator for the schema that a document names.
pub(crate) fn schema(name: &str) -> Validator {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/schemas");
    let file = folder.join(format!("{}.json", name.replace('/', "-")));
    let schema: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    jsonschema::validator_for(&schema).unwrap()
}

pub(crate) fn assert_valid(document: &Value) {
    let schema = schema(document["schema"].as_str().unwrap());
    let errors: Vec<_> = schema
        .iter_errors(document)
        .map(|error| error.to_string())
        .collect();
    assert!(errors.is_empty(), "{errors:?}\n{document}");
}

#[test]
fn every_json_document_matches_its_schema() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    let checked = toys(&format!(
        "check tank leaky broken silent --format json --out {out}"
    ));
    assert_valid(&checked.document());
    assert_valid(&toys("check big --max-states 10 --format json").document());
    assert_valid(&toys("simulate broken --format json").document());
    assert_valid(&toys("list --format json").document());
    assert_valid(&concord(&["list", "--format", "json"], b"").document());
    let mut files = 0;
    for entry in fs::read_dir(directory.path()).unwrap() {
        assert_valid(&serde_json::from_slice(&fs::read(entry.unwrap().path()).unwrap()).unwrap());
        files += 1;
    }
    assert!(files >= 3);
    let rerun = toys(&format!("rerun {out} missing.json --format json"));
    rerun.documents().iter().for_each(assert_valid);

    let header = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"]}}"#;
    let start = r#"{"op":"start","args":{"generation":"000102030405060708090a0b0c0d0e0f","node":"a"},"returns":"#;
    for (result, verdict) in [
        ("null}\n", "conforms"),
        ("7}\n", "diverges"),
        ("\n", "unusable"),
        ("", "incomplete"),
    ] {
        let trace = format!("{header}\n{start}{result}");
        let replay: Ran = concord(
            &["replay", "counter", "-", "--format", "json"],
            trace.as_bytes(),
        );
        assert_eq!(replay.document()["verdict"], verdict);
        assert_valid(&replay.document());
    }
}

#[test]
fn schema_rejects_a_missing_field() {
    let mut document = toys("check tank --format json").document();
    document["runs"][0].as_object_mut().unwrap().remove("depth");
    assert!(!schema("concord.check/1").is_valid(&document));
}
