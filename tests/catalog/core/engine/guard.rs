//! The commit guard (spec 13.7).

use concord_catalog::{Engine, Level, Settings};

use super::{code, delta, empty, key, table};
use crate::with_default_route;

const VIOLATION: Result<(), &str> = Err("composed1_violation");
const FORGOTTEN: Result<(), &str> = Err("composed1_version_gcd");

/// Returns an engine in which group 1 owned all keys, and then the keys from m moved to group 2.
fn moved() -> Engine {
    let mut engine = Engine::new(Settings::strict(Level::Two), with_default_route());
    let change = delta(0, "1:[,m)→1 2:[m,∞)→2", &[]);
    engine.apply_delta(&change).unwrap();
    engine
}

fn verdict(
    engine: &Engine,
    group: u64,
    observed: Option<u64>,
    keys: &[&str],
) -> Result<(), &'static str> {
    let keys: Vec<_> = keys.iter().map(|text| key(text)).collect();
    code(engine.verify_commit(group, observed, &keys))
}

#[test]
fn keys_must_belong_to_the_group_at_the_observed_and_the_current_version() {
    let engine = moved();
    let judged = [
        (1, 0, &["a"][..], Ok(())),
        (1, 0, &["a", "x"], VIOLATION),
        (2, 0, &["x"], VIOLATION),
        (2, 1, &["x", "m"], Ok(())),
        (2, 1, &["x", "lz"], VIOLATION),
        (1, 1, &["x"], VIOLATION),
        (3, 1, &["x"], VIOLATION),
        (3, 1, &[], Ok(())),
    ];
    for (group, observed, keys, wanted) in judged {
        let found = verdict(&engine, group, Some(observed), keys);
        assert_eq!(found, wanted, "{group} {observed} {keys:?}");
    }
}

#[test]
fn guard_accepts_group_zero_and_unpinned_transactions() {
    let engine = moved();
    assert_eq!(verdict(&engine, 0, Some(77), &["a", "x"]), Ok(()));
    assert_eq!(verdict(&engine, 3, None, &["a", "x"]), Ok(()));
}

#[test]
fn guard_skips_empty_keys() {
    let mut engine = empty(Level::Two);
    engine.apply_snapshot(1, &table("1:[b,∞)→1")).unwrap();
    assert_eq!(verdict(&engine, 2, Some(1), &["", ""]), Ok(()));
    assert_eq!(verdict(&engine, 1, Some(1), &["", "b"]), Ok(()));
    assert_eq!(verdict(&engine, 2, Some(1), &["", "b"]), VIOLATION);
}

#[test]
fn unowned_keys_violate_the_guard() {
    let mut engine = empty(Level::Two);
    engine.apply_snapshot(1, &table("1:[b,d)→1")).unwrap();
    assert_eq!(verdict(&engine, 1, Some(1), &["d"]), VIOLATION);
    assert_eq!(verdict(&engine, 1, Some(1), &["a"]), VIOLATION);
}

#[test]
fn unknown_version_takes_precedence_over_key_errors() {
    let engine = moved();
    assert_eq!(verdict(&engine, 1, Some(2), &["x"]), FORGOTTEN);
    assert_eq!(verdict(&engine, 1, Some(2), &[]), FORGOTTEN);
    let mut late = empty(Level::Two);
    late.apply_snapshot(1, &table("1:[,∞)→1")).unwrap();
    assert_eq!(verdict(&late, 1, Some(0), &["a"]), FORGOTTEN);
}

#[test]
fn version_evicted_from_the_ring_is_unknown() {
    let mut engine = moved();
    for version in 2..=31 {
        engine.apply_delta(&delta(version - 1, "", &[])).unwrap();
    }
    assert_eq!(verdict(&engine, 1, Some(0), &["a"]), Ok(()));
    engine.apply_delta(&delta(31, "", &[])).unwrap();
    assert_eq!(verdict(&engine, 1, Some(0), &["a"]), FORGOTTEN);
    assert_eq!(verdict(&engine, 1, Some(1), &["a"]), Ok(()));
}
