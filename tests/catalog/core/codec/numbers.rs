//! Version, next-id and floor records.

use std::assert_matches;

use concord_catalog::Error;
use concord_catalog::codec::{
    decode_delta_floor, decode_next_route_id, decode_version, encode_number,
};
use quickcheck::quickcheck;

use super::unhex;

type Decode = fn(&[u8]) -> Result<u64, Error>;

const DECODERS: [(Decode, &str); 3] = [
    (decode_version, "catalog_invalid_version_record"),
    (decode_next_route_id, "catalog_invalid_next_route_id"),
    (decode_delta_floor, "catalog_invalid_delta_record"),
];

#[test]
fn number_encodes_as_codec_byte_and_big_endian_value() {
    assert_eq!(encode_number(0), unhex("010000000000000000"));
    assert_eq!(encode_number(2), unhex("010000000000000002"));
    assert_eq!(
        encode_number(0x0123_4567_89ab_cdef),
        unhex("010123456789abcdef")
    );
    assert_eq!(encode_number(u64::MAX), unhex("01ffffffffffffffff"));
}

quickcheck! {
    fn number_round_trips(number: u64) -> bool {
        let number = number.max(1);
        let raw = encode_number(number);
        raw.len() == 9 && DECODERS.iter().all(|(decode, _)| decode(&raw) == Ok(number))
    }
}

#[test]
fn floor_error_points_at_the_bad_field() {
    // The codec byte is at offset 0, and the number at offset 1.
    for (record, offset) in [("020000000000000007", 0), ("010000000000000000", 1)] {
        let error = decode_delta_floor(&unhex(record)).unwrap_err();
        assert_matches!(error, Error::InvalidDeltaRecord { at, .. } if at == offset);
    }
}
