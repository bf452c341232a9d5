//! Tests that no output goes through a symbolic link below the folder that the user has named.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use concord_checker::registry::model;

use super::*;

fn check(limit: u32, flag: &str, folder: &Path, code: u8) -> String {
    let check = queue(3, 9).always("limited", move |_, offered| *offered < limit);
    command(
        &[model("q", check)],
        &format!("check {flag} {}", folder.display()),
        code,
    )
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect()
}

#[test]
fn counterexample_replaces_a_link_and_neither_changes_nor_copies_its_target() {
    let root = tempfile::tempdir().unwrap();
    let notes = root.path().join("notes.txt");
    let out = root.path().join("out");
    fs::write(&notes, "keep").unwrap();
    check(2, "--out", &out, 1);
    let file = entries(&out).remove(0);
    fs::remove_file(&file).unwrap();
    symlink(&notes, &file).unwrap();
    check(2, "--out", &out, 1);
    assert_eq!(fs::read_to_string(notes).unwrap(), "keep");
    assert_eq!(entries(&out), [file]);

    symlink(root.path(), out.join(".replaced")).unwrap();
    assert_contains(&check(3, "--out", &out, 2), "is a symbolic link");
    assert_eq!(entries(root.path()).len(), 2);
}

#[test]
fn checkpoint_writes_through_no_link_below_its_folder() {
    for (name, code) in [
        ("q@correct", 2),
        ("q@correct/known.bin", 2),
        ("q@correct/journal.bin", 2),
        ("q@correct/checkpoint.new", 0),
    ] {
        let root = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let link = root.path().join(name);
        fs::create_dir_all(link.parent().unwrap()).unwrap();
        symlink(
            outside
                .path()
                .join(if name == "q@correct" { "" } else { "file" }),
            &link,
        )
        .unwrap();
        check(9, "--checkpoint", root.path(), code);
        assert_eq!(link.is_symlink(), code == 2, "{name}");
        assert!(entries(outside.path()).is_empty(), "{name}");
    }
}

#[test]
fn folder_that_the_user_names_may_be_a_link() {
    for flag in ["--out", "--checkpoint"] {
        let root = tempfile::tempdir().unwrap();
        let target = tempfile::tempdir().unwrap();
        let link = root.path().join("link");
        symlink(&target, &link).unwrap();
        check(2, flag, &link, 1);
        assert!(!entries(target.path()).is_empty());
    }
}
