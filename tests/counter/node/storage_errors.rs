//! Tests that damaged or foreign database files are rejected with an error that names them, and are left unchanged.

use std::fs;
use std::path::{Path, PathBuf};

use common::{seed, sized};
use concord_adapters::{
    CounterTables, Database, Durability, Error, MerkleTables, Offline, SharedCounter,
};
use concord_counter::transfer::Entries;
use concord_merkle::driver::Backend;
use concord_stats::replay;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

/// Returns a database with a few bumps, and its contents. `closed` selects a clean shutdown.
fn sample(closed: bool) -> (TempDir, PathBuf, Vec<u8>, Entries) {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("counter.redb");
    let counter =
        SharedCounter::open(&file, "a", Offline, Durability::EachIncrement).expect("a new file");
    for n in 0..40 {
        let key = format!("/LIKES/INCR/t{}", n % 7);
        counter.writer().increment(&key).expect("applied");
    }
    let running = fs::read(&file).expect("the file is there");
    counter.close().expect("in good order");
    if !closed {
        fs::write(&file, running).expect("it can be written");
    }
    let content = fs::read(&file).expect("the file is there");
    let disk = Database::<CounterTables>::open(&file).expect("intact");
    let disk = { disk }.load().expect("it has just been read");
    (folder, file, content, disk)
}

fn open(file: &Path) -> Result<Database<CounterTables>, Error> {
    Database::open(file)
}

/// Returns the error of opening a file, after checking that it names the file and leaves it unchanged.
fn refusal(file: &Path) -> String {
    let before = fs::read(file).ok();
    let error = open(file).expect_err("not an intact database").to_string();
    assert!(error.starts_with(&file.display().to_string()), "{error}");
    assert!(error.contains("expected"), "{error}");
    assert!(error.contains("nothing was changed"), "{error}");
    assert_eq!(fs::read(file).ok(), before, "{error}");
    error
}

#[test]
fn non_database_file_is_rejected() {
    let (folder, file, content, _) = sample(true);
    let text = "a text, long enough to be read as something else\n".repeat(200);
    for (other, found) in [
        (b"".as_slice(), "an empty file"),
        (b"redb", "another kind of file"),
        (text.as_bytes(), "another kind of file"),
    ] {
        fs::write(&file, other).expect("it can be written");
        assert!(refusal(&file).contains(found));
    }
    for length in [16, 320, 4096, content.len() / 2, content.len() - 1] {
        fs::write(&file, &content[..length]).expect("it can be written");
        assert!(refusal(&file).contains("damaged"));
    }
    assert!(refusal(folder.path()).contains("found no file"));
}

#[test]
fn a_file_in_a_folder_that_is_not_there_is_an_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("no/such/counter.redb");
    let error = open(&file).expect_err("no folder").to_string();
    assert!(error.contains("could not be made"), "{error}");
}

#[test]
fn a_file_in_use_is_refused() {
    let (_folder, file, ..) = sample(true);
    let first = open(&file).expect("intact");
    let second = open(&file).expect_err("in use");
    assert!(matches!(second, Error::InUse { .. }), "{second}");
    drop(first);
    open(&file).expect("no longer in use");
}

#[test]
fn format_mismatch_error_names_both_formats() {
    let (_folder, file, ..) = sample(true);
    let before = fs::read(&file).expect("the file is there");
    let error = Database::<MerkleTables<replay::Ids>>::open(&file).expect_err("other addresses");
    let error = error.to_string();
    assert!(
        error.contains("text/sha-256") && error.contains("text/numbered"),
        "{error}"
    );
    assert_eq!(fs::read(&file).expect("the file is there"), before);
}

#[test]
fn foreign_redb_file_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("foreign.redb");
    let foreign = redb::Database::create(&file).expect("a new file");
    drop(foreign);
    assert!(refusal(&file).contains("no format"));
    let foreign = redb::Database::create(&file).expect("redb opens its own");
    let table = redb::TableDefinition::<u64, u64>::new("theirs");
    let writing = foreign.begin_write().expect("it can be written");
    writing
        .open_table(table)
        .expect("it can be written")
        .insert(1, 2)
        .expect("it can be written");
    writing.commit().expect("it can be written");
    drop(foreign);
    assert!(refusal(&file).contains("another program"));
}

#[test]
fn a_flipped_byte_is_reported_or_harmless() {
    let seeds = sized(12, 60);
    let (mut refused, mut harmless) = (0, 0);
    for closed in [true, false] {
        let (_folder, file, content, disk) = sample(closed);
        for seed in seed()..seed() + seeds {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            // A third of the corruptions hit the header, a third hit data, and a third hit any byte.
            let at = match seed % 3 {
                0 => rng.random_range(0..320),
                1 => {
                    let full: Vec<usize> =
                        (0..content.len()).filter(|at| content[*at] != 0).collect();
                    full[rng.random_range(0..full.len())]
                }
                _ => rng.random_range(0..content.len()),
            };
            let mut damaged = content.clone();
            damaged[at] ^= rng.random_range(1..=255_u8);
            fs::write(&file, &damaged).expect("it can be written");
            match open(&file) {
                Ok(mut open) => {
                    let found = open.load().expect("it has just been read");
                    assert_eq!(
                        found, disk,
                        "seed {seed}, byte {at}: silently another image"
                    );
                    harmless += 1;
                }
                Err(error) => {
                    let untouched = fs::read(&file).expect("the file is there") == damaged;
                    assert!(untouched, "seed {seed}, byte {at}: {error}");
                    refused += 1;
                }
            }
        }
    }
    println!("flipped bytes: {refused} files refused, {harmless} opened with the same image");
    assert!(refused > 0 && harmless > 0);
}

/// Without the log's mark, this damage would pass for a torn write.
#[test]
fn damage_to_the_last_commit_of_a_killed_counter_is_reported() {
    const LAST: &str = "only in the last commit";
    let folder = tempfile::tempdir().expect("a folder");
    let [file, copy] = ["a", "copy"].map(|name| folder.path().join(name));
    let counter =
        SharedCounter::open(&file, "a", Offline, Durability::EachIncrement).expect("a new file");
    for key in ["/first", LAST] {
        counter.writer().increment(key).expect("the disk has room");
    }
    let mut content = fs::read(&file).expect("the file is there");
    let at = content
        .windows(LAST.len())
        .position(|bytes| bytes == LAST.as_bytes());
    content[at.expect("the key is stored")] ^= 1;
    fs::write(&copy, content).expect("it can be written");
    assert!(refusal(&copy).contains("damaged"));
}
