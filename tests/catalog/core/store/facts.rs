//! The rules of spec 5, which every store must follow.

use concord_catalog::store::{CommitAt, KeyRange, Mutation, Op};
use concord_catalog::{Error, Store};

use super::subject::{all, delete, exactly, key, picture, put, scan, unknown};

/// Declares a module that tests each rule on one subject.
macro_rules! conformance {
    ($module:ident: $subject:ident) => {
        conformance!($module: $subject {
            last_commit_and_min_retained_start_at_0,
            the_newest_version_at_or_below_the_timestamp_is_visible,
            tombstone_hides_older_versions,
            a_version_is_absent_from_its_expiry_on,
            an_expired_version_hides_older_ones,
            a_version_that_expires_before_it_is_written_is_never_visible,
            read_guard_rejects_compacted_timestamps,
            read_guard_accepts_0_and_the_maximum_timestamp,
            read_guard_is_checked_first,
            a_scan_is_half_open,
            an_inverted_range_is_empty,
            a_limit_counts_visible_pairs,
            reverse_scan_limit_counts_from_the_largest_key,
            empty_keys_and_values_are_supported,
            versions_do_not_interleave_with_longer_keys,
            the_latest_commit_counts_tombstones_and_expired_versions,
            timestamp_queries_bypass_the_read_guard,
            older_write_is_inserted_in_timestamp_order,
            a_write_at_the_same_timestamp_replaces,
            the_last_commit_timestamp_is_the_largest,
            a_batch_is_written_at_one_timestamp,
            a_batch_conflicts_with_any_version_after_its_start,
            a_version_at_the_start_is_no_conflict,
            the_first_mutation_in_conflict_is_reported,
            conflict_takes_precedence_over_unknown_op,
            batch_with_an_unknown_op_changes_nothing,
            a_conflict_changes_nothing,
            an_empty_batch_raises_the_last_commit_timestamp,
            last_mutation_of_a_key_in_a_batch_wins,
            a_batch_may_commit_below_its_start_and_below_the_last_commit,
            a_batch_keeps_its_expiry,
            a_timestamp_is_chosen_after_the_last_commit,
            a_batch_may_be_built_for_its_timestamp,
            what_fails_while_a_batch_is_built_changes_nothing,
            compaction_keeps_the_newest_version_at_or_below_its_bound,
            compaction_keeps_a_tombstone,
            compaction_drops_what_is_shadowed,
            compaction_changes_no_read_that_is_not_refused,
            the_retained_timestamp_never_falls,
            a_rollback_restores_versions_and_both_numbers,
            a_checkpoint_serves_as_often_as_wanted_and_in_any_order,
        });
    };
    ($module:ident: $subject:ident { $($fact:ident,)+ }) => {
        mod $module {
            use super::subject::Subject as _;

            $(#[test]
            fn $fact() {
                let mut subject = super::$subject::new();
                super::facts::$fact(subject.store());
            })+
        }
    };
}

pub(super) fn last_commit_and_min_retained_start_at_0(store: &mut impl Store) {
    assert_eq!(store.last_commit_ts(), Ok(0));
    assert_eq!(store.min_retained_ts(), Ok(0));
    assert_eq!(all(store, u64::MAX), Ok(vec![]));
}

pub(super) fn the_newest_version_at_or_below_the_timestamp_is_visible(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 3, 0).unwrap();
    store.put_at(key("a"), key("y"), 5, 0).unwrap();
    assert_eq!(store.get_at(b"a", 2), Err(Error::KeyNotFound));
    assert_eq!(store.exists_at(b"a", 2), Ok(false));
    for (ts, value) in [(3, "x"), (4, "x"), (5, "y"), (u64::MAX, "y")] {
        assert_eq!(store.get_at(b"a", ts), Ok(key(value)));
        assert_eq!(store.exists_at(b"a", ts), Ok(true));
    }
    assert_eq!(store.get_at(b"b", 5), Err(Error::KeyNotFound));
    assert_eq!(store.exists_at(b"b", 5), Ok(false));
}

pub(super) fn tombstone_hides_older_versions(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.delete_at(key("a"), 2).unwrap();
    store.put_at(key("a"), key("y"), 3, 0).unwrap();
    assert_eq!(store.get_at(b"a", 1), Ok(key("x")));
    assert_eq!(store.get_at(b"a", 2), Err(Error::KeyNotFound));
    assert_eq!(all(store, 2), Ok(vec![]));
    assert_eq!(store.get_at(b"a", 3), Ok(key("y")));
}

pub(super) fn a_version_is_absent_from_its_expiry_on(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 5).unwrap();
    store.put_at(key("b"), key("y"), 1, 0).unwrap();
    assert_eq!(all(store, 4).unwrap(), ["a=x", "b=y"]);
    assert_eq!(all(store, 5).unwrap(), ["b=y"]);
    assert_eq!(store.get_at(b"a", 5), Err(Error::KeyNotFound));
    assert_eq!(store.exists_at(b"a", u64::MAX), Ok(false));
}

pub(super) fn an_expired_version_hides_older_ones(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.put_at(key("a"), key("y"), 2, 3).unwrap();
    assert_eq!(store.get_at(b"a", 2), Ok(key("y")));
    assert_eq!(store.get_at(b"a", 3), Err(Error::KeyNotFound));
    assert_eq!(all(store, 3), Ok(vec![]));
}

pub(super) fn a_version_that_expires_before_it_is_written_is_never_visible(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 5, 2).unwrap();
    for ts in [1, 2, 5, u64::MAX] {
        assert_eq!(store.get_at(b"a", ts), Err(Error::KeyNotFound));
    }
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(5)));
}

/// Commits an empty batch at `ts`, and makes that the oldest readable timestamp.
fn retain_from(store: &mut impl Store, ts: u64) {
    exactly(store, &[], 0, ts).unwrap();
    store.set_min_retained_ts(ts).unwrap();
}

pub(super) fn read_guard_rejects_compacted_timestamps(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    retain_from(store, 5);
    let refused = Error::ReadTsCompacted { ts: 4, retained: 5 };
    let range = KeyRange::ALL;
    assert_eq!(store.get_at(b"a", 4), Err(refused.clone()));
    assert_eq!(store.exists_at(b"a", 4), Err(refused.clone()));
    assert_eq!(store.scan_at(range, 1, 4), Err(refused.clone()));
    assert_eq!(store.reverse_scan_at(range, 1, 4), Err(refused));
    assert_eq!(store.get_at(b"a", 5), Ok(key("x")));
}

pub(super) fn read_guard_accepts_0_and_the_maximum_timestamp(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 0, 0).unwrap();
    store.put_at(key("b"), key("y"), 7, 0).unwrap();
    store.set_min_retained_ts(u64::MAX).unwrap();
    assert_eq!(all(store, 0).unwrap(), ["a=x"]);
    assert_eq!(all(store, u64::MAX).unwrap(), ["a=x", "b=y"]);
    assert_eq!(all(store, 1).unwrap_err().code(), "read_ts_compacted");
}

pub(super) fn read_guard_is_checked_first(store: &mut impl Store) {
    retain_from(store, 5);
    let refused = Error::ReadTsCompacted { ts: 1, retained: 5 };
    let empty = KeyRange::new(b"b", Some(b"a"));
    assert_eq!(store.get_at(b"absent", 1), Err(refused.clone()));
    assert_eq!(store.scan_at(empty, 9, 1), Err(refused.clone()));
    assert_eq!(store.reverse_scan_at(empty, 0, 1), Err(refused));
}

pub(super) fn a_scan_is_half_open(store: &mut impl Store) {
    for name in ["a", "b", "c"] {
        store.put_at(key(name), key("x"), 1, 0).unwrap();
    }
    assert_eq!(scan(store, "a", Some("c"), 1).unwrap(), ["a=x", "b=x"]);
    assert_eq!(scan(store, "b", None, 1).unwrap(), ["b=x", "c=x"]);
    assert_eq!(scan(store, "", Some("b"), 1).unwrap(), ["a=x"]);
    let range = KeyRange::new(b"a", Some(b"c"));
    let mut ascending = store.scan_at(range, 9, 1).unwrap();
    ascending.reverse();
    assert_eq!(store.reverse_scan_at(range, 9, 1), Ok(ascending));
}

pub(super) fn an_inverted_range_is_empty(store: &mut impl Store) {
    store.put_at(key("b"), key("x"), 1, 0).unwrap();
    for (start, end) in [("c", "a"), ("b", "b"), ("", "")] {
        let range = KeyRange::new(start.as_bytes(), Some(end.as_bytes()));
        assert_eq!(store.scan_at(range, 9, 1), Ok(vec![]));
        assert_eq!(store.reverse_scan_at(range, 9, 1), Ok(vec![]));
    }
}

/// Returns the keys of a scan with a limit.
pub(super) fn limited(store: &impl Store, limit: usize, is_reverse: bool) -> Vec<bytes::Bytes> {
    let range = KeyRange::new(b"", Some(b"d"));
    let pairs = match is_reverse {
        false => store.scan_at(range, limit, 2),
        true => store.reverse_scan_at(range, limit, 2),
    };
    pairs.unwrap().into_iter().map(|pair| pair.key).collect()
}

pub(super) fn a_to_d_without_b(store: &mut impl Store) {
    for name in ["a", "b", "c", "d"] {
        store.put_at(key(name), key("x"), 1, 0).unwrap();
    }
    store.delete_at(key("b"), 2).unwrap();
    store.put_at(key("c"), key("later"), 3, 0).unwrap();
}

pub(super) fn a_limit_counts_visible_pairs(store: &mut impl Store) {
    a_to_d_without_b(store);
    assert_eq!(limited(store, 0, false), [""; 0]);
    assert_eq!(limited(store, 1, false), ["a"]);
    assert_eq!(limited(store, 2, false), ["a", "c"]);
    assert_eq!(limited(store, 3, false), ["a", "c"]);
}

pub(super) fn reverse_scan_limit_counts_from_the_largest_key(store: &mut impl Store) {
    a_to_d_without_b(store);
    assert_eq!(limited(store, 0, true), [""; 0]);
    assert_eq!(limited(store, 1, true), ["c"]);
    assert_eq!(limited(store, 2, true), ["c", "a"]);
    assert_eq!(limited(store, 3, true), ["c", "a"]);
}

pub(super) fn empty_keys_and_values_are_supported(store: &mut impl Store) {
    store.put_at(key(""), key(""), 1, 0).unwrap();
    assert_eq!(store.get_at(b"", 1), Ok(key("")));
    assert_eq!(all(store, 1).unwrap(), ["="]);
    exactly(store, &[delete("")], 1, 2).unwrap();
    assert_eq!(store.exists_at(b"", 2), Ok(false));
    assert_eq!(store.latest_commit_ts(b""), Ok(Some(2)));
}

pub(super) fn versions_do_not_interleave_with_longer_keys(store: &mut impl Store) {
    // The longer keys look like the shorter key followed by a timestamp.
    let keys = ["a", "a\0", "a\0\0\0\0\0\0\0\x02", "a\x01", "ab", "b"];
    for name in keys {
        store.put_at(key(name), key("x"), 1, 0).unwrap();
        store.put_at(key(name), key("y"), u64::MAX / 2, 0).unwrap();
    }
    let expected = |value: &str| keys.map(|name| format!("{name}={value}")).to_vec();
    assert_eq!(all(store, 2), Ok(expected("x")));
    assert_eq!(all(store, u64::MAX), Ok(expected("y")));
    assert_eq!(scan(store, "a", Some("a\0"), 2).unwrap(), ["a=x"]);
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(u64::MAX / 2)));
}

pub(super) fn the_latest_commit_counts_tombstones_and_expired_versions(store: &mut impl Store) {
    assert_eq!(store.latest_commit_ts(b"a"), Ok(None));
    store.put_at(key("a"), key("x"), 1, 2).unwrap();
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(1)));
    store.delete_at(key("a"), 4).unwrap();
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(4)));
    assert_eq!(store.latest_commit_ts(b"b"), Ok(None));
}

pub(super) fn timestamp_queries_bypass_the_read_guard(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    retain_from(store, 9);
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(1)));
    assert_eq!(store.last_commit_ts(), Ok(9));
    assert_eq!(store.min_retained_ts(), Ok(9));
}

pub(super) fn older_write_is_inserted_in_timestamp_order(store: &mut impl Store) {
    store.put_at(key("a"), key("z"), 9, 0).unwrap();
    store.put_at(key("a"), key("x"), 3, 0).unwrap();
    store.delete_at(key("a"), 6).unwrap();
    assert_eq!(store.get_at(b"a", 5), Ok(key("x")));
    assert_eq!(store.exists_at(b"a", 8), Ok(false));
    assert_eq!(store.get_at(b"a", 9), Ok(key("z")));
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(9)));
}

pub(super) fn a_write_at_the_same_timestamp_replaces(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 3, 7).unwrap();
    store.put_at(key("a"), key("y"), 3, 0).unwrap();
    assert_eq!(store.get_at(b"a", 8), Ok(key("y")));
    store.delete_at(key("a"), 3).unwrap();
    assert_eq!(store.exists_at(b"a", 8), Ok(false));
    exactly(store, &[put("a", "z")], 3, 3).unwrap();
    assert_eq!(all(store, 3).unwrap(), ["a=z"]);
}

pub(super) fn the_last_commit_timestamp_is_the_largest(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 5, 0).unwrap();
    store.put_at(key("b"), key("x"), 3, 0).unwrap();
    store.delete_at(key("c"), 4).unwrap();
    assert_eq!(store.last_commit_ts(), Ok(5));
    store.delete_at(key("c"), 6).unwrap();
    assert_eq!(store.last_commit_ts(), Ok(6));
    exactly(store, &[put("d", "x")], 9, 2).unwrap();
    assert_eq!(store.last_commit_ts(), Ok(6));
}

pub(super) fn a_batch_is_written_at_one_timestamp(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    let batch = [put("b", "y"), delete("a"), put("c", "z")];
    assert_eq!(exactly(store, &batch, 1, 7), Ok(7));
    assert_eq!(all(store, 6).unwrap(), ["a=x"]);
    assert_eq!(all(store, 7).unwrap(), ["b=y", "c=z"]);
    assert_eq!(store.last_commit_ts(), Ok(7));
}

pub(super) fn a_batch_conflicts_with_any_version_after_its_start(store: &mut impl Store) {
    store.put_at(key("value"), key("x"), 4, 0).unwrap();
    store.delete_at(key("tombstone"), 4).unwrap();
    store.put_at(key("expired"), key("x"), 4, 1).unwrap();
    for name in ["value", "tombstone", "expired"] {
        let conflict = Error::WriteConflict {
            index: 0,
            latest: 4,
            start: 3,
        };
        assert_eq!(exactly(store, &[put(name, "y")], 3, 9), Err(conflict));
    }
    assert_eq!(exactly(store, &[put("other", "y")], 3, 9), Ok(9));
}

pub(super) fn a_version_at_the_start_is_no_conflict(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 4, 0).unwrap();
    assert_eq!(exactly(store, &[put("a", "y")], 4, 5), Ok(5));
    assert_eq!(exactly(store, &[put("a", "z")], u64::MAX, 6), Ok(6));
}

pub(super) fn the_first_mutation_in_conflict_is_reported(store: &mut impl Store) {
    store.put_at(key("b"), key("x"), 4, 0).unwrap();
    store.put_at(key("c"), key("x"), 5, 0).unwrap();
    let batch = [put("a", "y"), put("c", "y"), put("b", "y")];
    let conflict = Error::WriteConflict {
        index: 1,
        latest: 5,
        start: 1,
    };
    assert_eq!(exactly(store, &batch, 1, 9), Err(conflict));
}

pub(super) fn conflict_takes_precedence_over_unknown_op(store: &mut impl Store) {
    store.put_at(key("b"), key("x"), 4, 0).unwrap();
    let batch = [unknown("a"), put("b", "y")];
    let error = exactly(store, &batch, 1, 9).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
    assert_eq!(
        exactly(store, &batch, 4, 9),
        Err(Error::UnknownOp { index: 0 })
    );
    // The key of a mutation of unknown kind is also checked for conflicts.
    let error = exactly(store, &[unknown("b")], 1, 9).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
}

pub(super) fn batch_with_an_unknown_op_changes_nothing(store: &mut impl Store) {
    store.put_at(key("c"), key("old"), 2, 0).unwrap();
    let before = picture(store, &["a", "b", "c"]);
    let batch = [put("a", "x"), unknown("b"), delete("c")];
    assert_eq!(
        exactly(store, &batch, 5, 8),
        Err(Error::UnknownOp { index: 1 })
    );
    assert_eq!(picture(store, &["a", "b", "c"]), before);
}

pub(super) fn a_conflict_changes_nothing(store: &mut impl Store) {
    store.put_at(key("b"), key("old"), 2, 0).unwrap();
    let before = picture(store, &["a", "b"]);
    let error = exactly(store, &[put("a", "x"), put("b", "x")], 1, 8).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
    assert_eq!(picture(store, &["a", "b"]), before);
}

pub(super) fn an_empty_batch_raises_the_last_commit_timestamp(store: &mut impl Store) {
    assert_eq!(exactly(store, &[], 0, 8), Ok(8));
    assert_eq!(store.last_commit_ts(), Ok(8));
    assert_eq!(exactly(store, &[], 0, 3), Ok(3));
    assert_eq!(store.last_commit_ts(), Ok(8));
}

pub(super) fn last_mutation_of_a_key_in_a_batch_wins(store: &mut impl Store) {
    exactly(store, &[put("a", "x"), put("a", "y")], 0, 1).unwrap();
    exactly(store, &[put("b", "x"), delete("b")], 0, 1).unwrap();
    exactly(store, &[delete("c"), put("c", "z")], 0, 1).unwrap();
    assert_eq!(all(store, 1).unwrap(), ["a=y", "c=z"]);
}

pub(super) fn a_batch_may_commit_below_its_start_and_below_the_last_commit(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 9, 0).unwrap();
    assert_eq!(exactly(store, &[put("a", "y")], 20, 5), Ok(5));
    assert_eq!(all(store, 8).unwrap(), ["a=y"]);
    assert_eq!(all(store, 9).unwrap(), ["a=x"]);
    assert_eq!(store.last_commit_ts(), Ok(9));
}

pub(super) fn a_batch_keeps_its_expiry(store: &mut impl Store) {
    let (value, expire_at) = (key("x"), 5);
    let put = Mutation::new(key("a"), Op::Put { value, expire_at });
    exactly(store, &[put], 0, 1).unwrap();
    assert_eq!(store.exists_at(b"a", 4), Ok(true));
    assert_eq!(store.exists_at(b"a", 5), Ok(false));
}

pub(super) fn a_timestamp_is_chosen_after_the_last_commit(store: &mut impl Store) {
    let batch = [put("a", "x")];
    assert_eq!(store.apply(&batch, 0, CommitAt::After(0)), Ok(1));
    assert_eq!(store.apply(&batch, 1, CommitAt::After(2)), Ok(2));
    assert_eq!(store.apply(&batch, 2, CommitAt::After(7)), Ok(7));
    assert_eq!(store.apply(&batch, 7, CommitAt::After(3)), Ok(8));
    assert_eq!(store.last_commit_ts(), Ok(8));
}

pub(super) fn a_batch_may_be_built_for_its_timestamp(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 4, 0).unwrap();
    let committed = store.apply_built(4, CommitAt::After(2), |store, ts| {
        // The callback reads the state before the batch.
        assert_eq!(all(store, ts).unwrap(), ["a=x"]);
        assert_eq!(store.last_commit_ts(), Ok(4));
        let value = ts.to_string().into_bytes().into();
        Ok(vec![delete("a"), Mutation::put(key("b"), value)])
    });
    assert_eq!(committed, Ok(5));
    assert_eq!(all(store, 5).unwrap(), ["b=5"]);
}

pub(super) fn what_fails_while_a_batch_is_built_changes_nothing(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 4, 0).unwrap();
    let before = picture(store, &["a", "b"]);
    let built = store.apply_built(0, CommitAt::After(0), |_, _| Err(Error::KeyNotFound));
    assert_eq!(built, Err(Error::KeyNotFound));
    let batch = || Ok(vec![put("b", "x"), put("a", "y")]);
    let built = store.apply_built(3, CommitAt::After(0), |_, _| batch());
    assert_eq!(built.unwrap_err().code(), "write_conflict");
    let built = store.apply_built(4, CommitAt::After(0), |_, _| Ok(vec![unknown("b")]));
    assert_eq!(built, Err(Error::UnknownOp { index: 0 }));
    assert_eq!(picture(store, &["a", "b"]), before);
}

pub(super) fn compaction_keeps_the_newest_version_at_or_below_its_bound(store: &mut impl Store) {
    for ts in [1, 3, 5] {
        store.put_at(key("a"), key("x"), ts, 0).unwrap();
    }
    store.put_at(key("b"), key("y"), 9, 0).unwrap();
    store.compact(4).unwrap();
    assert_eq!(store.min_retained_ts(), Ok(4));
    assert_eq!(all(store, 4).unwrap(), ["a=x"]);
    assert_eq!(all(store, 9).unwrap(), ["a=x", "b=y"]);
    // Only the read guard hides the remaining versions from readers.
    assert_eq!(
        store.get_at(b"a", 3),
        Err(Error::ReadTsCompacted { ts: 3, retained: 4 })
    );
}

pub(super) fn compaction_keeps_a_tombstone(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.delete_at(key("a"), 2).unwrap();
    store.compact(5).unwrap();
    assert_eq!(store.latest_commit_ts(b"a"), Ok(Some(2)));
    let error = exactly(store, &[put("a", "y")], 1, 9).unwrap_err();
    assert_eq!(error.code(), "write_conflict");
}

pub(super) fn compaction_drops_what_is_shadowed(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 0, 0).unwrap();
    store.put_at(key("b"), key("x"), 0, 0).unwrap();
    store.put_at(key("a"), key("y"), 2, 0).unwrap();
    store.compact(1).unwrap();
    assert_eq!(all(store, 0).unwrap(), ["a=x", "b=x"]);
    store.compact(2).unwrap();
    // Reads at timestamp 0 are not guarded, so they show what compaction removed.
    assert_eq!(all(store, 0).unwrap(), ["b=x"]);
    assert_eq!(all(store, 2).unwrap(), ["a=y", "b=x"]);
}

pub(super) fn compaction_changes_no_read_that_is_not_refused(store: &mut impl Store) {
    for (name, ts) in [("a", 1), ("a", 4), ("b", 2), ("b", 6), ("c", 5)] {
        store.put_at(key(name), key("x"), ts, 0).unwrap();
    }
    store.delete_at(key("b"), 3).unwrap();
    let before = [4, 5, 6, 7].map(|ts| all(store, ts));
    store.compact(4).unwrap();
    assert_eq!([4, 5, 6, 7].map(|ts| all(store, ts)), before);
}

pub(super) fn the_retained_timestamp_never_falls(store: &mut impl Store) {
    exactly(store, &[], 0, 9).unwrap();
    store.set_min_retained_ts(5).unwrap();
    store.set_min_retained_ts(3).unwrap();
    assert_eq!(store.min_retained_ts(), Ok(5));
    store.compact(4).unwrap();
    assert_eq!(store.min_retained_ts(), Ok(5));
    store.compact(6).unwrap();
    assert_eq!(store.min_retained_ts(), Ok(6));
    assert_eq!(store.last_commit_ts(), Ok(9));
}

pub(super) fn a_rollback_restores_versions_and_both_numbers(store: &mut impl Store) {
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    store.put_at(key("a"), key("y"), 3, 0).unwrap();
    store.set_min_retained_ts(1).unwrap();
    let before = picture(store, &["a", "b"]);
    let checkpoint = store.checkpoint().unwrap();
    store.put_at(key("a"), key("z"), 3, 0).unwrap();
    store.delete_at(key("b"), 9).unwrap();
    store.compact(8).unwrap();
    assert_ne!(picture(store, &["a", "b"]), before);
    store.rollback(&checkpoint).unwrap();
    assert_eq!(picture(store, &["a", "b"]), before);
}

pub(super) fn a_checkpoint_serves_as_often_as_wanted_and_in_any_order(store: &mut impl Store) {
    let empty = store.checkpoint().unwrap();
    store.put_at(key("a"), key("x"), 1, 0).unwrap();
    let one = store.checkpoint().unwrap();
    for _ in 0..2 {
        store.rollback(&empty).unwrap();
        assert_eq!(all(store, 9), Ok(vec![]));
        store.put_at(key("b"), key("y"), 2, 0).unwrap();
        store.rollback(&one).unwrap();
        assert_eq!(all(store, 9).unwrap(), ["a=x"]);
        assert_eq!(store.last_commit_ts(), Ok(1));
    }
}
