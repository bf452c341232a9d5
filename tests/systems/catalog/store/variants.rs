//! Tests the effect of each defective strategy of the in-memory store.

use concord_systems::catalog::store::{Memory, faulty};
use concord_systems::catalog::strategy::{
    Batch, Compaction, Conflicts, Expiry, LastCommit, ReadGuard, Rollback, ScanEnd, Strategies,
};
use concord_systems::catalog::{Error, Store};

use super::subject::{all, delete, exactly, key, put, scan, unknown};

fn memory(change: impl FnOnce(&mut Strategies)) -> Memory {
    let mut strategies = Strategies::CORRECT;
    change(&mut strategies);
    Memory::with_defects(strategies)
}

/// Reproduces upstream defect D6.
#[test]
fn half_batch_variant_writes_up_to_the_unknown_mutation() {
    let mut store = memory(|how| how.batch = Batch::Half);
    let batch = [put("a", "x"), unknown("b"), put("c", "x")];
    assert_eq!(
        exactly(&mut store, &batch, 0, 7),
        Err(Error::UnknownOp { index: 1 })
    );
    assert_eq!(all(&store, 7).unwrap(), ["a=x"]);
    assert_eq!(store.last_commit_ts(), Ok(7));
    // Conflicts are checked before anything is written.
    let batch = [put("d", "x"), put("a", "y")];
    let error = exactly(&mut store, &batch, 0, 9).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
    assert_eq!(store.last_commit_ts(), Ok(7));
}

/// Reproduces upstream defect D7.
#[test]
fn inclusive_scan_variant_returns_its_end_key() {
    let mut store = memory(|how| how.scan_end = ScanEnd::Included);
    for name in ["a", "b", "c"] {
        store.put_at(key(name), key("x"), 1, 0).unwrap();
    }
    assert_eq!(scan(&store, "a", Some("b"), 1).unwrap(), ["a=x", "b=x"]);
    assert_eq!(scan(&store, "b", Some("b"), 1).unwrap(), ["b=x"]);
    assert_eq!(scan(&store, "c", Some("b"), 1).unwrap(), [""; 0]);
}

/// Reproduces concurrency defect C4.
#[test]
fn lose_watermark_only_lowers_the_watermark() {
    let mut store = memory(|_| {});
    store.put_at(key("a"), key("x"), 5, 0).unwrap();
    faulty::lose_watermark(&mut store, 9);
    assert_eq!(store.last_commit_ts(), Ok(5));
    faulty::lose_watermark(&mut store, 2);
    assert_eq!(store.last_commit_ts(), Ok(2));
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(5)));
}

#[test]
fn compacting_all_older_versions_loses_visible_data() {
    let mut store = memory(|how| how.compaction = Compaction::Older);
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.compact(2).unwrap();
    assert_eq!(all(&store, 2), Ok(vec![]));
    assert_eq!(store.latest_commit_ts(b"a"), Ok(None));
}

#[test]
fn value_based_conflict_check_misses_tombstones() {
    let mut store = memory(|how| how.conflicts = Conflicts::Values);
    exactly(&mut store, &[delete("a")], 0, 3).unwrap();
    assert_eq!(exactly(&mut store, &[put("a", "x")], 1, 4), Ok(4));
    let error = exactly(&mut store, &[put("a", "x")], 1, 5).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
}

#[test]
fn missing_read_guard_allows_compacted_reads() {
    let mut store = memory(|how| how.read_guard = ReadGuard::Answers);
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.put_at(key("a"), key("y"), 3, 0).unwrap();
    store.compact(3).unwrap();
    assert_eq!(store.get_at(b"a", 2), Err(Error::KeyNotFound));
}

#[test]
fn expiry_variant_exposes_older_versions() {
    let mut store = memory(|how| how.expiry = Expiry::Uncovers);
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.put_at(key("a"), key("y"), 2, 3).unwrap();
    assert_eq!(all(&store, 2).unwrap(), ["a=y"]);
    assert_eq!(all(&store, 3).unwrap(), ["a=x"]);
}

#[test]
fn replaced_last_commit_timestamp_can_decrease() {
    let mut store = memory(|how| how.last_commit = LastCommit::Replaced);
    store.put_at(key("a"), key("x"), 5, 0).unwrap();
    store.delete_at(key("b"), 2).unwrap();
    assert_eq!(store.last_commit_ts(), Ok(2));
}

#[test]
fn versions_only_rollback_keeps_the_timestamps() {
    let mut store = memory(|how| how.rollback = Rollback::Versions);
    let empty = store.checkpoint().unwrap();
    store.put_at(key("a"), key("x"), 5, 0).unwrap();
    store.set_min_retained_ts(3).unwrap();
    store.rollback(&empty).unwrap();
    assert_eq!(all(&store, 5), Ok(vec![]));
    assert_eq!(store.last_commit_ts(), Ok(5));
    assert_eq!(store.min_retained_ts(), Ok(3));
}
