//! The law that everything in a folder that the user names is checked or named, on random trees.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use tempfile::tempdir;

use crate::logs::gzip;
use crate::support::{Ran, concord};

const SEEDS: u64 = 16;
const STALE_READ: &str = r#"{"process":0,"f":"write","input":1,"call":0,"return":1}
{"process":0,"f":"read","output":2,"call":2,"return":3}"#;

/// A random tree of files, Jepsen runs and links.
struct Tree {
    random: ChaCha8Rng,
    /// The text of every file.
    text: &'static str,
    /// The files, links and empty folders.
    leaves: Vec<PathBuf>,
    /// The history of each run.
    histories: Vec<PathBuf>,
}

impl Tree {
    fn new(root: &Path, seed: u64, text: &'static str) -> Self {
        let mut tree = Tree {
            random: ChaCha8Rng::seed_from_u64(seed),
            text,
            leaves: Vec::new(),
            histories: Vec::new(),
        };
        tree.fill(root, 4);
        tree
    }

    fn fill(&mut self, folder: &Path, depth: usize) {
        fs::create_dir_all(folder).unwrap();
        for number in 0..self.random.random_range(1..=4) {
            let path = folder.join(format!("e{number}"));
            match self.random.random_range(0..9) {
                0 => drop(self.file(&path.with_extension("json"))),
                1 => drop(self.file(&path.with_extension("log"))),
                2 => drop(self.file(&folder.join(format!(".e{number}")))),
                3 => {
                    let target = [".", "..", "e0", "missing"].choose(&mut self.random);
                    let link = folder.join(["latest", "current", "e2", "e3"][number]);
                    symlink(target.unwrap(), &link).unwrap();
                    self.leaves.push(link);
                }
                _ if depth == 0 => {
                    fs::create_dir(&path).unwrap();
                    self.leaves.push(path);
                }
                4..6 => self.run(&path, depth - 1),
                _ => self.fill(&path, depth - 1),
            }
        }
    }

    fn run(&mut self, folder: &Path, depth: usize) {
        self.fill(folder, depth);
        self.file(&folder.join("results.edn"));
        let names = [Some("history.edn"), Some("jepsen.log"), None];
        if let Some(name) = *names.choose(&mut self.random).unwrap() {
            let history = self.file(&folder.join(name));
            self.histories.push(history);
        }
    }

    /// Writes a file, possibly compressed, and returns its path.
    fn file(&mut self, path: &Path) -> PathBuf {
        let mut path = path.to_owned();
        if self.random.random_bool(0.4) {
            path.add_extension("gz");
            fs::write(&path, gzip(self.text.as_bytes())).unwrap();
        } else {
            fs::write(&path, self.text).unwrap();
        }
        self.leaves.push(path.clone());
        path
    }
}

/// Runs a command on a folder, with JSON output.
fn run(command: &str, folder: &Path) -> Ran {
    let mut arguments = Vec::from_iter(command.split(' '));
    arguments.extend([folder.to_str().unwrap(), "--format", "json"]);
    concord(&arguments, b"")
}

/// Returns the number of verdicts that name a file.
fn verdicts(ran: &Ran, file: &Path) -> usize {
    let documents = serde_json::Deserializer::from_str(&ran.output).into_iter::<Value>();
    let name = Value::from(file.to_str());
    let count = |document: Value| {
        let runs = document["runs"].as_array().into_iter().flatten();
        let files = runs.flat_map(|run| run["files"].as_array().unwrap());
        files
            .chain([&document["file"]])
            .filter(|it| **it == name)
            .count()
    };
    documents.map(Result::unwrap).map(count).sum()
}

/// Returns whether a diagnostic has the path of an entry, or both its folder and its name.
fn is_named(ran: &Ran, entry: &Path) -> bool {
    ran.errors.lines().any(|line| {
        let has = |part: &Path| {
            line.split([' ', ',', ':'])
                .any(|word| Path::new(word) == part)
        };
        has(entry) || has(entry.parent().unwrap()) && has(entry.file_name().unwrap().as_ref())
    })
}

#[test]
fn everything_in_a_folder_is_checked_or_named() {
    for (command, text) in [
        ("history", STALE_READ),
        ("validate counter/replicated", "{\"kind\":\"start\"}\n"),
        ("rerun", "{}"),
    ] {
        for seed in 0..SEEDS {
            let root = tempdir().unwrap();
            let tree = Tree::new(root.path(), seed, text);
            let ran = run(command, root.path());
            for leaf in &tree.leaves {
                let mut entries = leaf.ancestors().take_while(|it| *it != root.path());
                assert!(
                    verdicts(&ran, leaf) > 0 || entries.any(|entry| is_named(&ran, entry)),
                    "{command}, seed {seed}: {leaf:?} is neither checked nor named: {ran:?}"
                );
            }
        }
    }
}

#[test]
fn every_run_below_a_folder_is_checked_once() {
    for seed in 0..SEEDS {
        let root = tempdir().unwrap();
        let tree = Tree::new(root.path(), seed, STALE_READ);
        let ran = run("history", root.path());
        assert_ne!(ran.code, 0, "seed {seed}: {ran:?}");
        for history in &tree.histories {
            let count = verdicts(&ran, history);
            assert_eq!(count, 1, "seed {seed}: {history:?}: {ran:?}");
        }
    }
}

#[test]
fn compressed_run_stands_for_its_history() {
    let root = tempdir().unwrap();
    fs::write(
        root.path().join("history.edn.gz"),
        gzip(STALE_READ.as_bytes()),
    )
    .unwrap();
    fs::write(root.path().join("results.edn"), "{:valid? false}").unwrap();
    assert_eq!(run("history", root.path()).code, 1);
}

#[test]
fn unreadable_folder_of_a_store_is_unusable() {
    let root = tempdir().unwrap();
    let locked = root.path().join("locked");
    fs::write(root.path().join("history"), STALE_READ).unwrap();
    fs::create_dir(&locked).unwrap();
    fs::set_permissions(&locked, fs::Permissions::from_mode(0o000)).unwrap();
    // The superuser reads any folder.
    let is_readable = fs::read_dir(&locked).is_ok();
    let ran = run("history", root.path());
    fs::set_permissions(&locked, fs::Permissions::from_mode(0o700)).unwrap();
    assert!(is_named(&ran, &locked), "{ran:?}");
    assert_eq!(ran.code, if is_readable { 1 } else { 2 }, "{ran:?}");
}
