#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use redb::backends::InMemoryBackend;
use redb::{Database, ReadableDatabase, ReadableTableMetadata};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;
use crate::database::salvage::{Gap, Salvage};

const TABLE: Tiered<&[u8]> = Tiered::new("table", "table.runs");

fn database() -> Database {
    let database = Database::builder().create_with_backend(InMemoryBackend::new());
    let database = database.unwrap();
    change(&database, |to| TABLE.renew(to));
    database
}

fn change(database: &Database, by: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>) {
    let to = database.begin_write().unwrap();
    by(&to).unwrap();
    to.commit().unwrap();
}

fn open(database: &Database) -> Result<Reader<&'static [u8]>, redb::Error> {
    TABLE.open(&database.begin_read()?)
}

fn scanned(table: &Reader<&'static [u8]>, first: &[u8]) -> Result<Vec<Record>, redb::Error> {
    let (mut scan, mut records) = (table.scan(first)?, Vec::new());
    while let Some((key, value)) = scan.record() {
        records.push((key.to_vec(), value.to_vec()));
        scan.advance()?;
    }
    Ok(records)
}

/// Returns the records of write number `write`: just enough to form a run, scattered over `keys` distinct keys.
fn scattered(write: usize, keys: usize) -> Vec<Record> {
    let record = |at: usize| {
        let key = (at * 7_919 % keys).to_be_bytes();
        // Half of a value is noise, so that the compressed chunks still spread over many pages.
        let noise =
            (0..12).flat_map(|word| xxh3_64_with_seed(&at.to_be_bytes(), word).to_be_bytes());
        let value = write.to_be_bytes().repeat(13).into_iter().chain(noise);
        (key.to_vec(), value.collect())
    };
    (write * MANY..(write + 1) * MANY).map(record).collect()
}

/// Generates short keys that are often equal, empty, or a prefix of another.
fn keys() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(0..4_u8, 0..7)
}

fn writes() -> impl Strategy<Value = Vec<Record>> {
    let length = prop_oneof![200 => 0..600_usize, 1 => Just(40_000)];
    let value = (any::<u8>(), length).prop_map(|(byte, length)| vec![byte; length]);
    prop::collection::vec((keys(), value), 0..4 * MANY)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(3, 24)))]

    #[test]
    fn table_matches_btree_map(writes in prop::collection::vec((writes(), keys()), 1..80)) {
        let (database, mut map) = (database(), BTreeMap::new());
        for (records, key) in writes {
            map.extend(records.clone());
            change(&database, |to| TABLE.write(to, records));
            let table = open(&database)?;
            prop_assert_eq!(table.get(&key)?, map.get(&key).cloned());
            prop_assert!(scanned(&table, &key)?.into_iter().eq(map.clone().split_off(&key)));
        }
    }
}

#[test]
fn every_key_is_found_during_a_merge() {
    let (database, mut map) = (database(), BTreeMap::new());
    let mut amid = 0;
    for write in 0..100 {
        map.extend(scattered(write, 1_000));
        change(&database, |to| TABLE.write(to, scattered(write, 1_000)));
        let table = open(&database).unwrap();
        if !table.runs.as_ref().unwrap().0.merges().is_empty() {
            amid += 1;
            for (key, value) in &map {
                assert_eq!(table.get(key).unwrap().as_ref(), Some(value));
            }
        }
    }
    assert!(amid >= 10, "{amid} writes left a merge under way");
}

#[test]
fn filters_skip_most_runs_but_none_with_a_current_record() {
    const KEYS: usize = 2_000;
    // A group is two consecutive numbers, of which the odd one has the own suffix.
    let key = |number: usize| [&(number / 2).to_be_bytes()[..], &[number as u8 % 2]].concat();
    let new_filters = |max_bytes| Filters::new(max_bytes, |key| &key[..8], &[1], 0);
    let database = database();
    let mut filters = new_filters(1 << 20);
    let mut map = BTreeMap::new();
    for write in 0..100 {
        let records = scattered(write, KEYS).into_iter();
        let number = |bytes: Vec<u8>| usize::from_be_bytes(bytes.try_into().unwrap());
        let records: BTreeMap<_, _> = records
            .map(|(old, value)| (key(number(old)), value))
            .collect();
        map.extend(records.clone());
        change(&database, |to| {
            TABLE.write_sorted(to, records.into_iter(), Some(&filters))
        });
        let table = open(&database).unwrap();
        // These stand for restarts, of which only some fill the filters. Some happen during a merge.
        if write % 16 == 15 {
            filters = new_filters(1 << 20);
            table.fill(&filters).unwrap();
        } else if write == 19 || write == 20 {
            filters = new_filters(1 << 20);
        }
        for (key, value) in map.iter().skip(write % 7).step_by(7) {
            let mut scan = table.scan_filtered(&key[..8], Some(&filters)).unwrap();
            if scan.record().is_some_and(|(found, _)| found < &**key) {
                scan.advance().unwrap();
            }
            assert_eq!(scan.record(), Some((&**key, &**value)), "write {write}");
        }
        let needed = |filters: &Filters, number: usize, newer: &Scan<'_>| {
            let lookup = filters.lookup(&key(number)[..8]);
            let runs = table.runs.as_ref().unwrap().0.newest_first();
            runs.filter(|run| lookup.needs(*run, newer)).count()
        };
        let absent = |filters: &Filters| {
            (KEYS..KEYS + 100)
                .map(|number| needed(filters, number, &Scan::default()))
                .sum::<usize>()
        };
        assert!(
            (19..31).contains(&write) || absent(&filters) < 20,
            "write {write}"
        );
        if write == 0 {
            let own = 7_919 % KEYS;
            let newer = table.scan(&key(own)).unwrap();
            assert_eq!(
                [&Scan::default(), &newer].map(|newer| needed(&filters, own, newer)),
                [1, 0]
            );
        } else if write == 99 {
            let starved = new_filters(0);
            table.fill(&starved).unwrap();
            assert!(absent(&starved) > 100);
        }
    }
}

#[test]
#[ignore = "long"]
fn compaction_bounds_runs_and_chunks() {
    for keys in [1_000, 32_000] {
        let database = database();
        for write in 0..1_000 {
            change(&database, |to| TABLE.write(to, scattered(write, keys)));
            let (manifest, chunks) = open(&database).unwrap().runs.unwrap();
            let (runs, chunks) = (manifest.newest_first().count(), chunks.len().unwrap());
            // Merges of 256, 64, 16 and 4 writes may be under way at once, each with three runs of every smaller size.
            assert!(runs <= 14 + 11 + 8 + 5, "{runs} runs after write {write}");
            // Seventy records make a chunk, and each key may be there five times.
            assert!(chunks as usize <= runs + 5 * keys / 70, "{chunks} chunks");
        }
    }
}

#[test]
fn renewed_table_is_empty() {
    let database = database();
    change(&database, |to| TABLE.write(to, scattered(0, 100)));
    change(&database, |to| TABLE.renew(to));
    assert_eq!(scanned(&open(&database).unwrap(), b"").unwrap(), []);
}

#[test]
fn corrupt_manifest_or_chunk_is_an_error() {
    let manifest_without_inputs = [0, 1, 1].map(u64::to_be_bytes).concat();
    let cases: [(&[u8], &[u8]); 5] = [
        (b"", b"short"),
        (b"", &manifest_without_inputs),
        (&[0; 8], b""),
        (&[0; 8], b"\x7f\xff\xff\xffkey"),
        (&[0; 8], b"\xff\xff\xff\xffkey"),
    ];
    for (key, value) in cases {
        let database = database();
        change(&database, |to| {
            TABLE.write(to, scattered(0, 100))?;
            to.open_table(TABLE.runs)?.insert(key, value)?;
            Ok(())
        });
        let read = open(&database).and_then(|table| scanned(&table, b""));
        assert!(matches!(read, Err(redb::Error::Corrupted(_))), "{value:?}");
    }
}

#[test]
fn salvage_keeps_the_latest_value_of_every_key_outside_its_gaps() {
    const PAGE: usize = 4096;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("table");
    let stored = Database::create(&path).unwrap();
    change(&stored, |to| TABLE.renew(to));
    let mut history: Vec<Record> = Vec::new();
    // Write until the tree has records, and a large merge is under way.
    for write in 0.. {
        let mut records = scattered(write, 500);
        records.truncate(if write % 5 == 0 { MANY - 1 } else { MANY });
        history.extend(records.clone());
        change(&stored, |to| TABLE.write(to, records));
        let runs = open(&stored).unwrap().runs;
        if write > 20 && runs.is_some_and(|(manifest, _)| !manifest.merges().is_empty()) {
            break;
        }
    }
    drop(stored);
    let latest = BTreeMap::from_iter(history.clone());
    let history = BTreeSet::from_iter(history);
    let intact = std::fs::read(&path).unwrap();
    let mut partial_losses = 0;
    for start in (0..intact.len()).step_by(PAGE).skip(1) {
        // The types of redb's leaf and branch pages.
        if !matches!(intact[start], 1 | 2) {
            continue;
        }
        let mut bytes = intact.clone();
        bytes[start + 2] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        let from = Salvage::open_shared(&path).unwrap();
        let copy = database();
        let mut gaps = Vec::new();
        change(&copy, |to| {
            TABLE
                .salvage(&from, to, &mut |_, _| ())
                .map(|found| gaps = found)
        });
        let copied = BTreeMap::from_iter(scanned(&open(&copy).unwrap(), b"").unwrap());
        let is_lost = |key: &Vec<u8>| {
            gaps.iter().any(|Gap { after, before }| {
                after.as_ref().is_none_or(|after| after < key)
                    && before.as_ref().is_none_or(|before| key < before)
            })
        };
        for (key, value) in latest.iter().filter(|(key, _)| !is_lost(key)) {
            assert_eq!(copied.get(key), Some(value), "page at {start}");
        }
        partial_losses += usize::from(copied != latest && !latest.keys().all(is_lost));
        assert!(copied.into_iter().all(|record| history.contains(&record)));
    }
    assert!(partial_losses >= 5, "{partial_losses}");
}
