//! The write-ahead log inside a store (CTR-34, CTR-35), with crashes and damage.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::path::{Path, PathBuf};

use common::{seed, sized};
use concord_adapters::integrity::verify;
use concord_adapters::{
    CounterTables, Database, Durability, Error, Offline, OpenError, SharedCounter,
};
use concord_counter::transfer::Config;
use concord_counter::{Direction, Generation, wal};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use redb::{ReadableDatabase as _, TableDefinition};
use tempfile::TempDir;

use crate::simulated::{self, Crashes, Flush};

type Store = Database<CounterTables>;

/// Increments these keys, and returns whether the commit succeeded.
fn commit(counter: &SharedCounter, keys: impl IntoIterator<Item = usize>) -> bool {
    let mut writer = counter.writer();
    let mut keys = keys.into_iter();
    keys.all(|key| writer.increment(&key.to_string()).is_ok()) && counter.commit().is_ok()
}

#[test]
fn commits_survive_power_loss_during_appends_folds_and_recovery() {
    const KEYS: usize = 40;
    let mut crashes = Crashes::default();
    let mut commits = 0;
    let is_covered = |crashes: &Crashes, commits: usize| crashes.while_opening > 0 && commits > 100;
    // A background thread folds the log, so the coverage of a seed varies. Further seeds run until it suffices.
    let required = seed()..seed() + sized(6, 30);
    for seed in required.start..required.end + 100 {
        if !required.contains(&seed) && is_covered(&crashes, commits) {
            break;
        }
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let open = |disk| Store::with_backend("simulated", disk);
        // Every commit has all keys, so their values are equal.
        let mut acknowledged = 0;
        let mut start = |store, rng: &mut ChaCha8Rng, commits: u64| {
            let config = Config::new("a", Generation(rng.random()));
            // The smaller cache folds after every commit.
            let cache = [1, 1 << 20][rng.random_range(0..2)];
            let counter = SharedCounter::on(store, config, Durability::OnDemand, cache).ok()?;
            let values = (0..KEYS).map(|key| counter.try_read(&key.to_string()).ok());
            let values: Vec<u64> = values.collect::<Option<_>>()?;
            assert_eq!(values, [values[0]; KEYS], "seed {seed}");
            assert!(
                (acknowledged..=acknowledged + 1).contains(&values[0]),
                "seed {seed}"
            );
            let counted = (0..commits)
                .take_while(|_| commit(&counter, 0..KEYS))
                .count();
            acknowledged = values[0] + counted as u64;
            Some(counted)
        };
        let last = simulated::lives(
            rng,
            Flush::Kept,
            1..250,
            &mut crashes,
            open,
            |store, rng| {
                commits += start(store, rng, 12).unwrap_or(0);
                Ok(())
            },
        );
        let last = last.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(start(last, rng, 1), Some(1), "seed {seed}");
    }
    assert!(
        is_covered(&crashes, commits),
        "{crashes:?}, {commits} commits"
    );
}

#[test]
fn commits_survive_power_loss_during_checkpoints() {
    const KEYS: usize = 24;
    // Long keys fill the log in few commits.
    let key = |number: usize| format!("{number}{}", "x".repeat(8000));
    let mut crashes = Crashes::default();
    let mut commits = 0;
    for seed in seed()..seed() + sized(3, 12) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let open = |disk| Store::with_backend("simulated", disk);
        let mut acknowledged = [0; KEYS];
        let mut live = |store, rng: &mut ChaCha8Rng, rounds: usize| {
            let config = Config::new("a", Generation(rng.random()));
            // A sweep takes several commits, and several folds.
            let counter = SharedCounter::on(store, config, Durability::OnDemand, 2 << 20).ok()?;
            for (number, count) in acknowledged.iter_mut().enumerate() {
                let value = counter.try_read(&key(number)).ok()?;
                assert!(
                    (*count..=*count + 1).contains(&value),
                    "seed {seed}: key {number}"
                );
                *count = value;
            }
            for _ in 0..rounds {
                let number = rng.random_range(0..KEYS);
                counter.writer().increment(&key(number)).ok()?;
                counter.commit().ok()?;
                acknowledged[number] += 1;
                commits += 1;
            }
            Some(())
        };
        let run = |store, rng: &mut ChaCha8Rng| {
            live(store, rng, 100);
            Ok(())
        };
        let last = simulated::lives(rng, Flush::Kept, 400..900, &mut crashes, open, run);
        let last = last.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(live(last, rng, 0), Some(()), "seed {seed}");
    }
    assert!(commits > 150, "{crashes:?}, {commits} commits");
}

#[test]
#[ignore = "long"]
fn recovery_in_several_batches_keeps_the_latest_versions() {
    const KEYS: usize = 70_000;
    let folder = TempDir::new().unwrap();
    let [file, copy] = ["a", "copy"].map(|name| folder.path().join(name));
    let counter = open(&file).unwrap();
    for keys in [KEYS, 2] {
        assert!(commit(&counter, 0..keys));
    }
    fs::copy(file, &copy).unwrap();
    let recovered = open(&copy).unwrap();
    assert_eq!(
        ["0", "1", "2", "69999"].map(|key| recovered.read(key)),
        [2, 2, 1, 1]
    );
}

fn open(file: &Path) -> Result<SharedCounter, OpenError> {
    SharedCounter::open(file, "a", Offline, Durability::OnDemand)
}

/// Returns the file that a kill would leave after ten commits of the key `k`.
fn killed(folder: &TempDir) -> PathBuf {
    let [file, copy] = ["a", "copy"].map(|name| folder.path().join(name));
    let counter = open(&file).unwrap();
    for _ in 0..10 {
        counter.handle("k", Direction::Incr).add_one();
        counter.commit().unwrap();
    }
    fs::copy(file, &copy).unwrap();
    copy
}

fn format(file: &Path) -> String {
    let database = redb::Database::open(file).unwrap();
    let meta = TableDefinition::<&str, &[u8]>::new("meta");
    let meta = database.begin_read().unwrap().open_table(meta).unwrap();
    String::from_utf8(meta.get_owned("format").unwrap().unwrap().value().to_vec()).unwrap()
}

#[test]
fn one_file_holds_every_commit_and_is_plain_after_a_close() {
    let folder = TempDir::new().unwrap();
    let file = killed(&folder);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    let before = fs::read(&file).unwrap();
    let verification = verify(&file).unwrap();
    assert_eq!(
        (verification.damages, verification.torn_tail),
        (vec![], None)
    );
    assert!(fs::read(&file).unwrap() == before);
    // A release without the log must refuse the file, not overlook the records.
    assert!(before.windows(10).any(|text| text == b", with log"));
    assert_eq!(open(&file).unwrap().read("k"), 10);
    for file in [file, folder.path().join("a")] {
        assert_eq!(
            format(&file),
            "concord/1 replicated store, text/sha-256, pruned, with actions"
        );
        assert_eq!(open(&file).unwrap().read("k"), 10);
    }
}

#[test]
fn damage_to_any_record_is_reported_and_one_anchor_suffices() {
    let folder = TempDir::new().unwrap();
    let file = killed(&folder);
    let intact = fs::read(&file).unwrap();
    let first = intact.len() - wal::Config::STORE.growth as usize;
    let last = intact.iter().rposition(|byte| *byte != 0).unwrap();
    let flipped = |offset: usize| {
        let mut bytes = intact.clone();
        bytes[offset] ^= 1;
        bytes
    };
    let zeroed = [&intact[..first], &[0; 4096]].concat();
    let truncated = intact[..last].to_vec();
    for bytes in [
        flipped(first),
        flipped(first + 300),
        flipped(last),
        zeroed,
        truncated,
    ] {
        fs::write(&file, &bytes).unwrap();
        let error = open(&file).unwrap_err();
        assert!(
            matches!(error, OpenError::Database(Error::Damaged { .. })),
            "{error}"
        );
        let damages = verify(&file).unwrap().damages;
        assert!(
            damages[0].records.ends_with("of the latest commits"),
            "{damages:?}"
        );
        assert!(fs::read(&file).unwrap() == bytes);
    }
    for offset in [512, 1024, 1536, last + 100] {
        fs::write(&file, flipped(offset)).unwrap();
        assert_eq!(open(&file).unwrap().read("k"), 10, "byte {offset}");
    }
}
