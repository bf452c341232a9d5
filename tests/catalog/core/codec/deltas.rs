//! Tests deltas and their record encoding.

use std::collections::BTreeMap;

use common::cases;
use concord_catalog::codec::{decode_delta, encode_delta, encode_route};
use concord_catalog::delta::{Change, ChangeKind, Delta};
use concord_catalog::{Level, Route, RouteState};
use proptest::prelude::*;

use super::{LEVELS, codes, delta, peer, ranging, route, sample, settings, unchecked, unhex};

#[test]
fn delta_records_match_golden_bytes() {
    let two = settings(Level::Two);
    let empty = Delta::new(0, Vec::new());
    let raw = unhex("01000000000000000000000000000000010000000000000000");
    assert_eq!(encode_delta(&empty, &two).unwrap(), raw);
    assert_eq!(decode_delta(&raw, &two).unwrap(), empty);

    let delta = Delta::new(
        u64::MAX - 1,
        vec![Change::delete(3), Change::upsert(sample())],
    );
    let raw = [
        unhex("01fffffffffffffffeffffffffffffffff0000000000000002"),
        unhex("0200000000000000030000000000000000"),
        unhex("0100000000000000070000000000000035"),
        encode_route(&sample(), &two).unwrap().to_vec(),
    ]
    .concat();
    assert_eq!(encode_delta(&delta, &two).unwrap(), raw);
    assert_eq!(decode_delta(&raw, &two).unwrap(), delta);
}

#[test]
fn truncated_delta_is_an_invalid_record() {
    let changes = vec![
        Change::delete(3),
        Change::upsert(sample()),
        Change::delete(9),
    ];
    let delta = Delta::new(4, changes);
    for level in LEVELS {
        let raw = encode_delta(&delta, &settings(level)).unwrap();
        for cut in 0..raw.len() {
            let outcome = codes(decode_delta(&raw[..cut], &settings(level)));
            assert_eq!(
                outcome,
                Err("catalog_invalid_delta_record"),
                "{level:?} {cut}"
            );
        }
    }
}

/// Decodes a complete delta that contains a truncated route record.
#[test]
fn truncated_route_in_a_delta_is_an_invalid_route_record() {
    let two = settings(Level::Two);
    let record = encode_route(&sample(), &two).unwrap();
    for cut in 0..record.len() {
        let raw = [
            unhex("01000000000000000400000000000000050000000000000001"),
            unhex("010000000000000007"),
            (cut as u64).to_be_bytes().to_vec(),
            record[..cut].to_vec(),
        ]
        .concat();
        let outcome = codes(decode_delta(&raw, &two));
        assert_eq!(outcome, Err("catalog_invalid_route_record"), "{cut}");
    }
}

/// The count is checked against the input length before any allocation.
#[test]
fn oversized_change_count_is_rejected_before_allocation() {
    let mut raw = unhex("01000000000000000400000000000000050000000000000000");
    raw.resize(25 + 17 * 10, 0);
    for count in [11, 1 << 32, u64::MAX / 17, u64::MAX] {
        raw[17..25].copy_from_slice(&count.to_be_bytes());
        let read = || {
            let outcome = codes(decode_delta(&raw, &settings(Level::Two)));
            assert_eq!(outcome, Err("catalog_invalid_delta_record"));
        };
        // The first call is a warm-up.
        read();
        let used = allocation_counter::measure(read);
        assert_eq!(used.count_total, 0, "{count}");
    }
    // The largest count that fits: the changes are read, and fail on their invalid kind.
    raw[17..25].copy_from_slice(&10_u64.to_be_bytes());
    let outcome = codes(decode_delta(&raw, &settings(Level::Two)));
    assert_eq!(outcome, Err("catalog_invalid_delta_mutation"));
}

#[test]
fn delta_versions_must_be_consecutive() {
    for (previous, version, is_valid) in [
        (0, 1, true),
        (u64::MAX - 1, u64::MAX, true),
        (0, 0, false),
        (u64::MAX, 0, false),
        (1, 1, false),
        (0, 2, false),
        (2, 1, false),
    ] {
        // Changes are validated after the versions.
        let changes = vec![Change::delete(if is_valid { 1 } else { 0 })];
        let delta = Delta {
            version,
            ..Delta::new(previous, changes)
        };
        let expected = match is_valid {
            true => Ok(()),
            false => Err("catalog_delta_version_gap"),
        };
        assert_eq!(codes(delta.validate()), expected, "{previous} {version}");
    }
}

#[test]
fn inconsistent_changes_are_rejected() {
    let invalid = |flaw| format!("change 1 of the delta: {flaw}");
    let sample = || Some(sample());
    let without_group = Route {
        group: 0,
        ..ranging(7, "a", None)
    };
    for (changed, text) in [
        (
            Change::new(ChangeKind::Delete, 0, None),
            invalid("route id 0, expected at least 1"),
        ),
        (
            Change::new(ChangeKind::Unknown, 1, None),
            invalid("its route id occurred before"),
        ),
        (
            Change::new(ChangeKind::Upsert, 1, sample()),
            invalid("its route id occurred before"),
        ),
        (
            Change::new(ChangeKind::Upsert, 8, sample()),
            invalid("its descriptor has another id"),
        ),
        (
            Change::new(ChangeKind::Upsert, 7, None),
            invalid("an upsert without descriptor"),
        ),
        (
            Change::new(ChangeKind::Delete, 7, sample()),
            invalid("a delete with a descriptor"),
        ),
        (
            Change::new(ChangeKind::Unknown, 7, None),
            invalid("neither an upsert nor a delete"),
        ),
        (
            Change::new(ChangeKind::Unknown, 7, sample()),
            invalid("neither an upsert nor a delete"),
        ),
        (
            Change::new(ChangeKind::Upsert, 7, Some(without_group)),
            "route 7 has group 0, expected at least 1".to_owned(),
        ),
    ] {
        let last = Change::new(ChangeKind::Unknown, 0, None);
        let delta = Delta::new(4, vec![Change::delete(1), changed, last]);
        assert_eq!(delta.validate().unwrap_err().to_string(), text);
        for level in LEVELS {
            let refused = encode_delta(&delta, &settings(level)).unwrap_err();
            assert_eq!(refused.to_string(), text);
        }
    }
}

/// Changes are sorted by id, regardless of the order of the tables (spec 13.3).
#[test]
fn delta_deletes_and_upserts_in_id_order() {
    let fenced = Route {
        state: RouteState::WriteFenced,
        ..ranging(2, "m", None)
    };
    let existing = [
        ranging(9, "", Some("c")),
        ranging(5, "c", Some("m")),
        ranging(2, "m", None),
    ];
    let desired = [
        ranging(7, "", Some("b")),
        ranging(6, "b", Some("c")),
        ranging(5, "c", Some("m")),
        fenced.clone(),
    ];
    let delta = Delta::between(3, &existing, &desired);
    let changes = vec![
        Change::upsert(fenced),
        Change::upsert(ranging(6, "b", Some("c"))),
        Change::upsert(ranging(7, "", Some("b"))),
        Change::delete(9),
    ];
    let expected = Delta::new(3, changes);
    assert_eq!(delta, expected);
    assert_eq!(delta.validate(), Ok(()));
}

/// Every field is compared, including `split_at` (spec 13.1).
#[test]
fn delta_upserts_a_route_that_differs_in_any_field() {
    let same = sample();
    let bytes = |text: &'static [u8]| text.into();
    let others = [
        Route {
            start: bytes(b"b"),
            ..same.clone()
        },
        Route {
            end: None,
            ..same.clone()
        },
        Route {
            end: Some(bytes(b"n")),
            ..same.clone()
        },
        Route {
            group: 4,
            ..same.clone()
        },
        Route {
            state: RouteState::Active,
            ..same.clone()
        },
        Route {
            parent: None,
            ..same.clone()
        },
        Route {
            split_at: Some(1),
            ..same.clone()
        },
    ];
    let between = |desired: &Route| {
        let delta = Delta::between(
            0,
            std::slice::from_ref(&same),
            std::slice::from_ref(desired),
        );
        delta.changes
    };
    assert_eq!(between(&same), []);
    for other in others {
        assert_eq!(between(&other), [Change::upsert(other.clone())]);
    }
}

/// The maximum version has no successor, so a delta from it is invalid.
#[test]
fn delta_from_the_maximum_version_is_invalid() {
    let delta = Delta::between(u64::MAX, &[], &[]);
    assert_eq!(codes(delta.validate()), Err("catalog_delta_version_gap"));
}

/// Indexes routes by id.
fn table(routes: &[Route]) -> BTreeMap<u64, Route> {
    let routes = routes.iter().cloned();
    routes.map(|route| (route.id, route)).collect()
}

fn unchecked_delta() -> impl Strategy<Value = Delta> {
    let kinds = [ChangeKind::Upsert, ChangeKind::Delete, ChangeKind::Unknown];
    let kind = prop::sample::select(kinds.to_vec());
    let change = (kind, 0..12_u64, prop::option::of(unchecked()));
    let change = change.prop_map(|(kind, id, route)| {
        let route = match kind {
            ChangeKind::Upsert if id % 4 != 0 => route.map(|route| Route { id, ..route }),
            _ => route.filter(|_| id % 4 == 0),
        };
        Change::new(kind, id, route)
    });
    let changes = prop::collection::vec(change, 0..4);
    (0..3_u64, 0..3_u64, changes).prop_map(|(previous, version, changes)| Delta {
        version,
        ..Delta::new(previous, changes)
    })
}

proptest! {
    #![proptest_config(cases(1_000))]

    #[test]
    fn delta_round_trips(
        (level, delta) in prop::sample::select(&LEVELS[..])
            .prop_flat_map(|level| (Just(level), delta(level)))
    ) {
        let raw = encode_delta(&delta, &settings(level)).unwrap();
        prop_assert_eq!(peer::delta(&raw, level), Ok((delta.clone(), true)));
        prop_assert_eq!(decode_delta(&raw, &settings(level)), Ok(delta));
    }

    #[test]
    fn delta_validation_matches_the_reference_decoder(delta in unchecked_delta()) {
        let expected = peer::invalid_delta(&delta).map_or(Ok(()), Err);
        prop_assert_eq!(codes(delta.validate()), expected);
        let encoded = codes(encode_delta(&delta, &settings(Level::Two)));
        prop_assert_eq!(encoded.map(drop), expected);
    }

    /// A delta transforms one table into the other, and is valid and minimal.
    #[test]
    fn delta_transforms_the_existing_table_into_the_desired_one(
        existing in prop::collection::btree_map(1..9_u64, route(Level::Two), 0..6),
        changed in prop::collection::btree_map(1..9_u64, prop::option::of(route(Level::Two)), 0..4),
        previous in 0..3_u64,
    ) {
        let numbered = |(id, route): (u64, Route)| Route { id, ..route };
        let existing: Vec<Route> = existing.into_iter().map(numbered).collect();
        let mut desired = table(&existing);
        for (id, route) in changed {
            match route {
                Some(route) => desired.insert(id, numbered((id, route))),
                None => desired.remove(&id),
            };
        }
        let desired: Vec<Route> = desired.into_values().rev().collect();
        let delta = Delta::between(previous, &existing, &desired);
        prop_assert_eq!(delta.validate(), Ok(()));
        prop_assert_eq!(delta.version, previous + 1);
        let mut made = table(&existing);
        for change in delta.changes {
            let before = match change.route.clone() {
                Some(route) => made.insert(change.route_id, route),
                None => made.remove(&change.route_id),
            };
            prop_assert_ne!(before, change.route, "it changes something");
        }
        prop_assert_eq!(made, table(&desired));
    }
}
