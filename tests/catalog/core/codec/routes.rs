//! Route records of both levels.

use common::cases;
use concord_catalog::codec::{decode_route, encode_route};
use concord_catalog::{Level, Route, RouteState};
use proptest::prelude::*;

use super::{LEVELS, codes, key, peer, ranging, route, sample, settings, unchecked, unhex};
use crate::unless_zero;

const ONE: &str =
    "01000000000000000700000000000000030100000000000000020000000000000001610100000000000000016d";

#[test]
fn route_records_match_golden_bytes() {
    for (route, raw) in [
        (sample(), ONE),
        (
            Route {
                group: 5,
                ..ranging(1, "", None)
            },
            "0100000000000000010000000000000005000000000000000000000000000000000000",
        ),
        (
            Route {
                id: u64::MAX,
                group: 0x0123_4567_89ab_cdef,
                state: RouteState::MigratingTarget,
                parent: Some(u64::MAX - 1),
                ..ranging(1, "", Some("\0"))
            },
            "01ffffffffffffffff0123456789abcdef03fffffffffffffffe000000000000000001000000000000000100",
        ),
    ] {
        let raw = unhex(raw);
        let one = settings(Level::One);
        assert_eq!(encode_route(&route, &one).unwrap(), raw);
        assert_eq!(decode_route(&raw, &one).unwrap(), route);
        // Level 2 decodes the record to the same route.
        assert_eq!(decode_route(&raw, &settings(Level::Two)).unwrap(), route);
    }
}

/// The split timestamp is the last field (spec 13.1).
#[test]
fn level_2_route_record_ends_with_the_split_timestamp() {
    let two = settings(Level::Two);
    for split_at in [0, 5, u64::MAX] {
        for end in [None, Some("m")] {
            let route = Route {
                split_at: unless_zero(split_at),
                ..ranging(7, "a", end)
            };
            let first = encode_route(&route, &settings(Level::One)).unwrap();
            let raw = encode_route(&route, &two).unwrap();
            assert_eq!(raw[0], 2);
            assert_eq!(raw[1..first.len()], first[1..]);
            assert_eq!(raw[first.len()..], split_at.to_be_bytes());
            assert_eq!(decode_route(&raw, &two).unwrap(), route);
        }
    }
}

/// Level 1 cannot read the records of level 2 (hazard H18).
#[test]
fn level_1_rejects_later_codec_versions() {
    let raw = encode_route(&sample(), &settings(Level::Two)).unwrap();
    let error = decode_route(&raw, &settings(Level::One)).unwrap_err();
    assert_eq!(
        error.to_string(),
        "route record: byte 0, expected codec version 1"
    );
}

/// Covers forward compatibility (spec 13.1).
#[test]
fn level_2_reads_known_fields_of_later_codec_versions() {
    let two = settings(Level::Two);
    let expected = Route {
        split_at: Some(9),
        ..sample()
    };
    let raw = encode_route(&expected, &two).unwrap();
    for codec in 2..=u8::MAX {
        let mut later = raw.to_vec();
        later[0] = codec;
        assert_eq!(decode_route(&later, &two).unwrap(), expected);
        later.extend(b"more");
        let outcome = codes(decode_route(&later, &two));
        match codec {
            2 => assert_eq!(outcome, Err("catalog_invalid_route_record")),
            _ => assert_eq!(outcome.as_ref(), Ok(&expected)),
        }
        later.truncate(raw.len() - 1);
        assert_eq!(
            codes(decode_route(&later, &two)),
            Err("catalog_invalid_route_record")
        );
    }
}

/// Truncation at any offset is an invalid record (spec 3.2, rule 2).
#[test]
fn truncated_route_is_an_invalid_record() {
    for level in LEVELS {
        for route in [
            Route {
                start: b"abc"[..].into(),
                end: Some(b"mnop"[..].into()),
                ..sample()
            },
            ranging(1, "abc", None),
            ranging(1, "", Some("mnop")),
        ] {
            let raw = encode_route(&route, &settings(level)).unwrap();
            for cut in 0..raw.len() {
                let cut_off = &raw[..cut];
                let outcome = codes(decode_route(cut_off, &settings(level)));
                assert_eq!(
                    outcome,
                    Err("catalog_invalid_route_record"),
                    "{level:?} {cut}"
                );
            }
        }
    }
}

/// Reproduces the scenario of defect D1.
#[test]
fn a_codec_byte_alone_is_an_invalid_record() {
    let error = decode_route(b"\x01", &settings(Level::One)).unwrap_err();
    assert_eq!(error.code(), "catalog_invalid_route_record");
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn route_round_trips(
        (level, route) in prop::sample::select(&LEVELS[..])
            .prop_flat_map(|level| (Just(level), route(level)))
    ) {
        let raw = encode_route(&route, &settings(level)).unwrap();
        prop_assert_eq!(peer::route(&raw, level), Ok(route.clone()));
        prop_assert_eq!(decode_route(&raw, &settings(level)), Ok(route));
    }

    #[test]
    fn invalid_route_is_neither_encoded_nor_decoded(route in unchecked()) {
        for level in LEVELS {
            let expected = peer::invalid(&route).map_or(Ok(()), Err);
            prop_assert_eq!(codes(route.validate()), expected);
            let encoded = codes(encode_route(&route, &settings(level)));
            prop_assert_eq!(encoded.clone().map(drop), expected);
            let raw = by_hand(&route, level);
            if let Ok(encoded) = encoded {
                prop_assert_eq!(&encoded, &raw);
            }
            let decoded = codes(decode_route(&raw, &settings(level)));
            prop_assert_eq!(decoded, expected.map(|()| route.clone()));
        }
    }

    /// Builds a record from arbitrary field values.
    #[test]
    fn route_decoding_matches_the_reference_decoder(
        codec in 0..4_u8,
        head in prop::collection::vec(0..5_u8, 25),
        lengths in [0..4_u64, 0..4_u64],
        flag in 0..3_u8,
        keys in [key(), key()],
        rest in prop::collection::vec(any::<u8>(), 0..12),
    ) {
        let [start, end] = &keys;
        let raw = [
            &[codec][..],
            &head,
            &lengths[0].to_be_bytes(),
            start,
            &[flag],
            &lengths[1].to_be_bytes(),
            end,
            &rest,
        ].concat();
        for level in LEVELS {
            let decoded = codes(decode_route(&raw, &settings(level)));
            prop_assert_eq!(decoded, peer::route(&raw, level));
        }
    }
}

/// Encodes a route without validating it.
fn by_hand(route: &Route, level: Level) -> Vec<u8> {
    let mut raw = match level {
        Level::One => vec![1],
        Level::Two => vec![2],
    };
    raw.extend(route.id.to_be_bytes());
    raw.extend(route.group.to_be_bytes());
    raw.push(route.state.into());
    raw.extend(route.parent.unwrap_or(0).to_be_bytes());
    raw.extend((route.start.len() as u64).to_be_bytes());
    raw.extend(&route.start);
    match &route.end {
        None => raw.push(0),
        Some(end) => {
            raw.push(1);
            raw.extend((end.len() as u64).to_be_bytes());
            raw.extend(end);
        }
    }
    if level == Level::Two {
        raw.extend(route.split_at.unwrap_or(0).to_be_bytes());
    }
    raw
}
