//! Damages the file of a running or stopped store. A catalog has no peers, so damage is harmless or refused.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use bytes::Bytes;
use common::damage::inflict;
use common::{seed, sized};
use concord_adapters::Error;
use concord_adapters::catalog::MvccStore;
use concord_adapters::integrity::verify;
use concord_catalog::store::KeyRange;
use concord_catalog::{Error as StoreError, Store};

use super::durability::CACHE;

/// The number of keys, whose values take several times the cache.
const KEYS: u64 = 300;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Outcome {
    Harmless,
    Refused,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Process {
    Closed,
    Killed,
    Running,
}

fn key(number: u64) -> Bytes {
    format!("key {number:04}").into()
}

fn value(number: u64) -> Bytes {
    format!("{number:04}").repeat(200).into()
}

/// Returns the bytes of a full store while it is open, and after it was closed.
fn prepare(path: &Path) -> [Vec<u8>; 2] {
    let mut store = MvccStore::open(path, CACHE).unwrap();
    for number in 0..KEYS {
        let written = store.put_at(key(number), value(number), number + 1, 0);
        written.unwrap();
    }
    let killed = fs::read(path).unwrap();
    store.close().unwrap();
    [killed, fs::read(path).unwrap()]
}

/// Reads everything, and asserts that each successful read is right.
fn read_all(store: &MvccStore) -> Result<(), StoreError> {
    assert_eq!(store.last_commit_ts()?, KEYS);
    for number in 0..KEYS {
        assert_eq!(store.get_at(&key(number), KEYS)?, value(number));
    }
    let all = KeyRange {
        start: b"",
        end: None,
    };
    assert_eq!(store.scan_at(all, usize::MAX, KEYS)?.len() as u64, KEYS);
    Ok(())
}

fn damage_running(path: &Path, seed: u64) -> Outcome {
    let mut store = MvccStore::open(path, CACHE).unwrap();
    inflict(path, seed).unwrap();
    let Err(error) = read_all(&store) else {
        drop(store);
        return reopen(path);
    };
    assert!(error.to_string().contains("damaged: bytes"), "{error}");
    assert_eq!(store.put_at(key(0), value(1), KEYS + 1, 0), Err(error));
    drop(store);
    // If only unused bytes of a page are damaged, the store opens again, whole.
    reopen(path)
}

/// Asserts that the store opens whole or is refused unchanged, and that `verify` predicts which.
fn reopen(path: &Path) -> Outcome {
    let bytes = fs::read(path).unwrap();
    let verdict = verify(path).unwrap();
    assert!(fs::read(path).unwrap() == bytes);
    match MvccStore::open(path, CACHE) {
        Ok(store) => {
            assert_eq!(verdict.damages, []);
            read_all(&store).unwrap();
            Outcome::Harmless
        }
        Err(Error::Damaged { .. } | Error::NotADatabase { .. }) => {
            assert_ne!(verdict.damages, []);
            assert!(fs::read(path).unwrap() == bytes);
            Outcome::Refused
        }
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn damage_is_harmless_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("catalog.redb");
    let [killed, closed] = prepare(&path);
    let mut outcomes = BTreeMap::<_, u64>::new();
    for seed in seed()..seed() + sized(10, 30) {
        println!("CONCORD_SEED={seed}");
        let process = [Process::Closed, Process::Killed, Process::Running][seed as usize % 3];
        let bytes = if process == Process::Killed {
            &killed
        } else {
            &closed
        };
        fs::write(&path, bytes).unwrap();
        let outcome = if process == Process::Running {
            damage_running(&path, seed)
        } else {
            inflict(&path, seed).unwrap();
            reopen(&path)
        };
        *outcomes.entry((process, outcome)).or_default() += 1;
    }
    println!("catalog: {outcomes:?}");
    assert!(outcomes.contains_key(&(Process::Running, Outcome::Refused)));
}
