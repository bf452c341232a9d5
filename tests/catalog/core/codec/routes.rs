//! Route records of both levels.

use concord_catalog::codec::{decode_route, encode_route};
use concord_catalog::{Level, Route, RouteState};

use super::{LEVELS, codes, ranging, sample, settings, unhex};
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
