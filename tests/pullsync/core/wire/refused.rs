//! Tests a malformed message body that upstream accepts.

use bytes::Bytes;
use concord_pullsync::wire::{Kind, Malformed, Message};

#[track_caller]
fn refused(kind: Kind, body: &'static [u8], at: usize, what: &'static str) {
    let decoded = Message::decode(kind, Bytes::from_static(body));
    assert_eq!(decoded, Err(Malformed { at, what }), "{body:02x?}");
}

/// Upstream decodes this as 255 (defect D11).
#[test]
fn a_packed_number_may_not_cross_the_end_of_its_block() {
    refused(
        Kind::Ack,
        b"\x0a\x01\xff\x01",
        2,
        "a varint that does not end",
    );
    refused(
        Kind::Ack,
        b"\x0a\x02\x01\xff\x08\x01",
        3,
        "a varint that does not end",
    );
    let long = b"\x0a\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    refused(Kind::Ack, long, 2, "a varint of more than ten bytes");
}
