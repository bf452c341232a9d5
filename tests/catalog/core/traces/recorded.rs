//! Replays random traces of revision 1, whose results an independent implementation of the specification recorded.

use std::fs;

use common::saved::unpack;

use super::verdict;

#[test]
fn traces_of_revision_1_conform_only_to_that_revision() {
    let folder = tempfile::tempdir().unwrap();
    unpack("catalog/revision1", folder.path());
    for name in [
        "level1-strict",
        "level1-permissive",
        "level2-strict",
        "level2-permissive",
    ] {
        let trace = fs::read_to_string(folder.path().join(format!("{name}.jsonl"))).unwrap();
        assert_eq!(verdict(&trace), "conforms 2500", "{name}");

        let revised = trace.replacen(r#""config":{"#, r#""config":{"revision":2,"#, 1);
        assert!(verdict(&revised).starts_with("diverges"), "{name}");
    }
}
