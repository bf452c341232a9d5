//! The fuzz targets. Each decodes an input, checks the round trip, and compares both with the reference decoder.

use std::io::Cursor;

use bytes::Bytes;
use common::decoders::{Outcome, Target};
use concord_catalog::codec::{
    decode_delta, decode_delta_floor, decode_next_route_id, decode_route, decode_version,
    encode_delta, encode_number, encode_route,
};
use concord_catalog::replay::replay;
use concord_catalog::{Error, Level, Route, keys};
use concord_trace::Outcome as Verdict;

use super::super::codec::{peer, settings};

/// The mutation alphabet of records: codec bytes, flags, codes and small numbers.
const RECORD: &[u8] = b"\0\0\0\0\0\0\x01\x01\x01\x02\x02\x03\x04a\xff";

const ROUTE: &[&str] = &[
    "catalog_group_id_required",
    "catalog_invalid_route_range",
    "catalog_invalid_route_record",
    "catalog_invalid_route_state",
    "catalog_route_id_required",
];

const DELTA: &[&str] = &[
    "catalog_delta_version_gap",
    "catalog_group_id_required",
    "catalog_invalid_delta_mutation",
    "catalog_invalid_delta_record",
    "catalog_invalid_route_range",
    "catalog_invalid_route_record",
    "catalog_invalid_route_state",
    "catalog_route_id_required",
];

const fn target(
    name: &'static str,
    judge: fn(&[u8]) -> Outcome,
    codes: &'static [&'static str],
) -> Target {
    Target {
        name,
        judge,
        codes,
        alphabet: RECORD,
        cost: 1,
    }
}

const fn key(
    name: &'static str,
    judge: fn(&[u8]) -> Outcome,
    code: &'static [&'static str],
) -> Target {
    Target {
        alphabet: b"!dist|route|delta|meta\0\0\0\xff",
        ..target(name, judge, code)
    }
}

/// One target per decoder, and one per level for routes and deltas.
pub(crate) const TARGETS: &[Target] = &[
    target(
        "version",
        |raw| number(raw, decode_version, 0),
        &["catalog_invalid_version_record"],
    ),
    target(
        "next_route_id",
        |raw| number(raw, decode_next_route_id, 1),
        &["catalog_invalid_next_route_id"],
    ),
    target(
        "delta_floor",
        |raw| number(raw, decode_delta_floor, 1),
        &["catalog_invalid_delta_record"],
    ),
    target("route_one", |raw| route(raw, Level::One), ROUTE),
    target("route_two", |raw| route(raw, Level::Two), ROUTE),
    target("delta_one", |raw| delta(raw, Level::One), DELTA),
    target("delta_two", |raw| delta(raw, Level::Two), DELTA),
    key("route_key", route_key, &["no_id"]),
    key("delta_key", delta_key, &["no_version"]),
    Target {
        alphabet: br#"      {}[]:,""0123456789abcdef{"op":"args":{}"returns":"fails":null"#,
        cost: 40,
        ..target("trace", replayed, &["diverges", "unusable"])
    },
];

/// Checks that exactly the canonical encodings of numbers from `least` decode.
fn number(raw: &[u8], decode: fn(&[u8]) -> Result<u64, Error>, least: u64) -> Outcome {
    let is_sound = raw.len() == 9 && raw[0] == 1 && raw[1..] >= least.to_be_bytes()[..];
    let number = decode(raw);
    assert_eq!(number.is_ok(), is_sound, "{raw:02x?}");
    let number = number.map_err(|error| error.code())?;
    assert_eq!(encode_number(number), raw);
    Ok(())
}

/// Checks the route decoder. At level 2, only records of codec version 2 round-trip exactly.
fn route(raw: &[u8], level: Level) -> Outcome {
    let decoded = decode_route(raw, &settings(level));
    let codes = decoded.clone().map_err(|error| error.code());
    assert_eq!(codes, peer::route(raw, level), "{raw:02x?}");
    let route = decoded.map_err(|error| refused(raw, &error))?;
    within(raw, [&route]);
    let again = encode_route(&route, &settings(level)).expect("what was decoded is valid");
    if level == Level::One || raw[0] == 2 {
        assert_eq!(again, raw);
    }
    assert_eq!(decode_route(&again, &settings(level)), Ok(route));
    Ok(())
}

/// Checks the delta decoder. A delta round-trips exactly only if all its route records do.
fn delta(raw: &[u8], level: Level) -> Outcome {
    let decoded = decode_delta(raw, &settings(level));
    let codes = decoded.clone().map_err(|error| error.code());
    let theirs = peer::delta(raw, level);
    let is_current = matches!(theirs, Ok((_, true)));
    assert_eq!(codes, theirs.map(|(delta, _)| delta), "{raw:02x?}");
    let delta = decoded.map_err(|error| refused(raw, &error))?;
    assert!(17 * delta.changes.len() <= raw.len());
    within(
        raw,
        delta
            .changes
            .iter()
            .filter_map(|change| change.route.as_ref()),
    );
    let again = encode_delta(&delta, &settings(level)).expect("what was decoded is valid");
    assert!(is_current || level == Level::Two);
    if is_current {
        assert_eq!(again, raw);
    }
    assert_eq!(decode_delta(&again, &settings(level)), Ok(delta));
    Ok(())
}

/// Returns an error's code, and asserts that its offset is within the input.
fn refused(raw: &[u8], error: &Error) -> &'static str {
    if let Error::InvalidRouteRecord { at, .. } | Error::InvalidDeltaRecord { at, .. } = error {
        assert!(*at <= raw.len(), "{error} of {} bytes", raw.len());
    }
    error.code()
}

/// Asserts that the decoded routes are no larger than the input.
fn within<'a>(raw: &[u8], routes: impl IntoIterator<Item = &'a Route>) {
    let length = |route: &Route| 35 + route.start.len() + route.end.as_ref().map_or(0, Bytes::len);
    let total: usize = routes.into_iter().map(length).sum();
    assert!(total <= raw.len(), "{total} of {} bytes", raw.len());
}

fn route_key(raw: &[u8]) -> Outcome {
    let id = keys::route_id(raw);
    assert!(id.is_none() || keys::is_route(raw));
    assert_eq!(id.is_some(), keys::is_route(raw) && raw.len() == 20);
    assert_eq!(keys::route(id.ok_or("no_id")?), raw);
    Ok(())
}

fn delta_key(raw: &[u8]) -> Outcome {
    let version = keys::delta_version(raw);
    let is_sound = keys::is_delta(raw) && raw.len() == 20 && raw[12..] != [0; 8];
    assert_eq!(version.is_some(), is_sound);
    assert_eq!(keys::delta(version.ok_or("no_version")?), raw);
    Ok(())
}

/// Checks that the verdict of a trace names one of its lines (spec 15.1).
fn replayed(raw: &[u8]) -> Outcome {
    // A lone CR ends a line too. The CR of a CRLF only adds a blank line here.
    let split = || raw.split(|byte| matches!(byte, b'\n' | b'\r'));
    let lines = split().count() as u64;
    let blank = split().filter(|line| line.trim_ascii().is_empty()).count() as u64;
    let replayed = replay(Cursor::new(raw)).expect("bytes can be read");
    if replayed.is_incomplete() {
        return Err("unusable");
    }
    match replayed.outcome {
        Verdict::Conforms => {
            assert!(replayed.steps < lines);
            Ok(())
        }
        Verdict::Diverges(divergence) => {
            let without_blanks = replayed.steps + 2;
            assert!((without_blanks..=without_blanks + blank).contains(&divergence.line));
            assert!(divergence.line <= lines);
            Err("diverges")
        }
        Verdict::Unusable { line, .. } => {
            assert!((1..=lines).contains(&line), "line {line} of {lines}");
            Err("unusable")
        }
    }
}
