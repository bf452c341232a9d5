//! Gives the decoders every truncation of a record, and the records that differ from it in one byte.

use concord_catalog::codec::{self, decode_delta, decode_route};
use concord_catalog::delta::{Change, Delta};
use concord_catalog::{Level, Route, Settings};

use super::super::properties::{Checked, STORE_MATCHES, compare};
use super::super::queries::coded;
use super::super::reference::engine::validate_delta;
use super::super::reference::records::{delta_record, number_record, route_record};
use super::super::reference::{Code, Outcome};
use crate::oracle::route_flaw;

const INVALID_ROUTE: Code = "catalog_invalid_route_record";
const INVALID_DELTA: Code = "catalog_invalid_delta_record";

/// Checks the decoders with the records of a route, of a delta that has it, and of a number.
pub(super) fn check_decoders(route: &Route, settings: &Settings) -> Checked {
    let is_later = settings.level == Level::Two;
    for codec in 1..=1 + u8::from(is_later) {
        check(&route_record(route, codec), INVALID_ROUTE, &|raw| {
            let route = coded(decode_route(raw, settings))?;
            let record = route_record(&route, raw[0]);
            Ok(route_flaw(&route).is_none()
                && match raw[0] {
                    0 => false,
                    1 => raw == record,
                    2 => is_later && raw == record,
                    3.. => is_later && raw.starts_with(&record),
                })
        })?;
    }
    let number = number_record(1);
    check(&number, "catalog_invalid_version_record", &|raw| {
        coded(codec::decode_version(raw)).map(|it| raw == number_record(it))
    })?;
    check(&number, "catalog_invalid_next_route_id", &|raw| {
        coded(codec::decode_next_route_id(raw)).map(|it| it > 0 && raw == number_record(it))
    })?;
    if !is_later {
        return Ok(());
    }
    check(&number, INVALID_DELTA, &|raw| {
        coded(codec::decode_delta_floor(raw)).map(|it| it > 0 && raw == number_record(it))
    })?;
    let changes = vec![Change::delete(route.id + 1), Change::upsert(route.clone())];
    let record = delta_record(&Delta::new(1, changes));
    let route_codec = record.len() - route_record(route, 2).len();
    // An excess number of changes is refused before the first route is read (spec 13.2).
    let room = (record.len() - 25) / 17;
    for (count, code) in [(room, INVALID_ROUTE), (room + 1, INVALID_DELTA)] {
        let mut raw = record.clone();
        raw[24] = count as u8;
        raw[route_codec] = 0;
        let error = coded(decode_delta(&raw, settings)).err();
        compare!(STORE_MATCHES, error, Some(code), "the error of {raw:?}");
    }
    check(&record, INVALID_DELTA, &|raw| {
        let delta = coded(decode_delta(raw, settings))?;
        // A route of a later codec version is read as one of version 2.
        let mut raw = raw.to_vec();
        raw[route_codec] = raw[route_codec].min(2);
        Ok(validate_delta(&delta).is_ok() && raw == delta_record(&delta))
    })
}

/// `decode` returns whether the value that it has decoded is valid, and has these bytes as its record.
fn check(record: &[u8], malformed: Code, decode: &dyn Fn(&[u8]) -> Outcome<bool>) -> Checked {
    let longer = [record, &[0]].concat();
    for raw in (0..=longer.len()).map(|length| &longer[..length]) {
        let expected = if raw == record {
            Ok(true)
        } else {
            Err(malformed)
        };
        compare!(
            STORE_MATCHES,
            decode(raw),
            expected,
            "the round trip of {raw:?}"
        );
    }
    for at in 0..record.len() {
        for byte in [0, 1, 2, 3, 4, record[at].wrapping_add(1), u8::MAX] {
            let mut raw = record.to_vec();
            raw[at] = byte;
            let is_sound = decode(&raw).unwrap_or(true);
            compare!(STORE_MATCHES, is_sound, true, "the round trip of {raw:?}");
        }
    }
    Ok(())
}
