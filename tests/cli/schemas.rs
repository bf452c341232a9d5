//! Validates the command's JSON documents against the schemas in `docs/schemas`.

use std::fs;
use std::path::Path;

use boon::{Compiler, SchemaIndex, Schemas};
use serde_json::Value;

use crate::support::{Ran, concord, toys};

pub(crate) struct Validator {
    schemas: Schemas,
    index: SchemaIndex,
}

impl Validator {
    pub(crate) fn is_valid(&self, document: &Value) -> bool {
        self.schemas.validate(document, self.index).is_ok()
    }
}

/// Returns the validator for the schema that a document names.
pub(crate) fn schema(name: &str) -> Validator {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/schemas");
    let file = folder.join(format!("{}.json", name.replace('/', "-")));
    let mut schemas = Schemas::new();
    let index = Compiler::new().compile(file.to_str().unwrap(), &mut schemas);
    let index = index.unwrap_or_else(|error| panic!("{error:#}"));
    Validator { schemas, index }
}

pub(crate) fn assert_valid(document: &Value) {
    let Validator { schemas, index } = schema(document["schema"].as_str().unwrap());
    if let Err(error) = schemas.validate(document, index) {
        panic!("{error}\n{document}");
    }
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
        ("null}\n", "inconclusive"),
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
