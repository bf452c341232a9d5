//! The encoding of records that hold one number: the catalog version, the next route id and the delta floor (spec 3.1).

use bytes::Bytes;

use crate::error::Error;

const CODEC: u8 = 1;

/// Encodes the catalog version, the next route id or the delta floor: a codec byte, then the number.
pub fn encode_number(number: u64) -> Bytes {
    [&[CODEC][..], &number.to_be_bytes()].concat().into()
}

/// Decodes a version record. Fails with `InvalidVersionRecord` unless it has 9 bytes and begins with 1.
pub fn decode_version(raw: &[u8]) -> Result<u64, Error> {
    let length = raw.len();
    decode(raw).ok_or(Error::InvalidVersionRecord { length })
}

/// Decodes the record of the next route id. Fails with `InvalidNextRouteId` if it is malformed or holds 0.
pub fn decode_next_route_id(raw: &[u8]) -> Result<u64, Error> {
    let length = raw.len();
    let id = decode(raw).filter(|id| *id != 0);
    id.ok_or(Error::InvalidNextRouteId { length })
}

/// Decodes the delta floor: the oldest version in the delta log (spec 13.3). Fails with `InvalidDeltaRecord` if the
/// record is malformed or holds 0.
pub fn decode_delta_floor(raw: &[u8]) -> Result<u64, Error> {
    let (at, expected) = match decode(raw) {
        Some(0) => (1, "a floor above 0"),
        Some(floor) => return Ok(floor),
        None => (0, "the floor: 9 bytes beginning with 1"),
    };
    Err(Error::InvalidDeltaRecord { at, expected })
}

fn decode(raw: &[u8]) -> Option<u64> {
    match <[u8; 9]>::try_from(raw) {
        Ok([CODEC, number @ ..]) => Some(u64::from_be_bytes(number)),
        _ => None,
    }
}
