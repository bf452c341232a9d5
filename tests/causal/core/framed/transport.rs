//! Tests the transport messages for a fragment and a confirmation (spec 4.2, 10).

use bytes::Bytes;
use common::cases;
use concord_causal::framed::{Fragment, decode_confirmation, encode_confirmation};
use proptest::prelude::*;

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn fragment_round_trips(bytes in prop::collection::vec(any::<u8>(), 0..300), is_last: bool) {
        let fragment = Fragment { bytes: bytes.into(), is_last };
        prop_assert_eq!(Fragment::decode(&fragment.encode()), Ok(Some(fragment)));
    }
}

#[test]
fn status_0_is_omitted() {
    assert_eq!(encode_confirmation(0), Bytes::new());
    assert_eq!(encode_confirmation(300), &b"\x08\xac\x02"[..]);
}

#[test]
fn last_field_value_wins_and_unknown_fields_are_skipped() {
    let envelope = Bytes::from_static(b"\x1a\x01a\x10\x01\x1a\x02bc");
    assert_eq!(
        Fragment::decode(&envelope).unwrap().unwrap().bytes,
        &b"bc"[..]
    );
    let status = Bytes::from_static(b"\x08\x05\x12\x01x\x08\x80\x80\x80\x80\x10");
    assert_eq!(decode_confirmation(&status), Ok(0));
}

#[test]
fn invalid_protobuf_is_rejected() {
    for raw in [&b"\x18\x01"[..], b"\x1a\x02a", b"\x0b\x0c", b"\x13\x14"] {
        let error = Fragment::decode(&Bytes::copy_from_slice(raw)).unwrap_err();
        assert_eq!(error.code(), "invalid_protobuf", "{raw:?}");
    }
    for raw in [
        &b"\x0a\x01a"[..],
        b"\x08",
        b"\x08\x80",
        b"\x0b\x0c",
        b"\x00",
    ] {
        let error = decode_confirmation(&Bytes::copy_from_slice(raw)).unwrap_err();
        assert_eq!(error.code(), "invalid_protobuf", "{raw:?}");
    }
}
