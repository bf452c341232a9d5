//! `concord verify`, on the stores of the first release.

use std::fs;
use std::path::Path;

use common::damage::contents;
use concord::adapters::catalog::MvccStore;
use serde_json::Value;

use crate::saved::copied;
use crate::schemas::assert_valid;
use crate::support::{Ran, concord};

/// The folder, name and kind of each saved store.
const STORES: [(&str, &str, &str); 7] = [
    ("counter/format1", "counter.redb", "counter"),
    ("databases", "stats.redb", "stats"),
    ("databases", "catalog2.redb", "catalog"),
    ("pullsync/format1", "killed.redb", "pullsync"),
    ("pullsync/format1", "stopped.redb", "pullsync"),
    ("causal/format1-killed", "b", "causal"),
    ("causal/format1-stopped", "a", "causal"),
];

/// Runs the command, and asserts that it changes nothing.
fn verify(path: &Path, format: &str) -> Ran {
    let before = contents(path);
    let ran = concord(&["verify", path.to_str().unwrap(), "--format", format], b"");
    assert!(contents(path) == before);
    ran
}

fn document(path: &Path, code: i32) -> Value {
    let ran = verify(path, "json");
    assert_eq!(ran.code, code, "{ran:?}");
    assert_valid(&ran.document());
    ran.document()
}

#[test]
fn verify_accepts_intact_stores_of_every_kind() {
    for (folder, name, kind) in STORES {
        let (copy, _) = copied(folder);
        let document = document(&copy.path().join(name), 0);
        assert_eq!(document["kind"], kind);
        assert!(document["records"].as_u64().unwrap() > 0, "{document}");
    }
}

#[test]
fn verify_names_the_table_and_the_bytes_of_damage() {
    let (copy, _) = copied("counter/format1");
    let path = copy.path().join("counter.redb");
    let mut bytes = fs::read(&path).unwrap();
    let key = b"/STATS/incr/";
    let offsets = (0..bytes.len()).filter(|offset| bytes[*offset..].starts_with(key));
    let offsets: Vec<usize> = offsets.collect();
    offsets.iter().for_each(|offset| bytes[*offset] ^= 1);
    fs::write(&path, bytes).unwrap();
    for damage in document(&path, 1)["damages"].as_array().unwrap() {
        let [start, end] = ["start", "end"].map(|field| damage[field].as_u64().unwrap() as usize);
        assert!(offsets.iter().any(|offset| (start..end).contains(offset)));
    }
}

#[test]
fn verify_reports_a_store_without_header_or_content_as_damaged() {
    let (copy, _) = copied("databases");
    let path = copy.path().join("catalog2.redb");
    let mut bytes = fs::read(&path).unwrap();
    bytes[..4096].fill(0);
    for content in [bytes, Vec::new()] {
        fs::write(&path, content).unwrap();
        assert_eq!(document(&path, 1)["damages"][0]["records"], "all records");
    }
}

#[test]
fn verify_gives_no_verdict_on_foreign_missing_or_open_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    fs::write(path("notes"), "notes").unwrap();
    fs::create_dir(path("empty")).unwrap();
    let _store = MvccStore::open(path("open"), 1 << 16).unwrap();
    for name in ["notes", "empty", "missing", "open"] {
        let ran = verify(&path(name), "human");
        assert_eq!((ran.code, &*ran.output), (2, ""), "{ran:?}");
        assert!(ran.errors.contains(name), "{ran:?}");
    }
}
