//! Bit vectors, messages and frames (spec 5 and 6).

use bytes::Bytes;
use concord_model_harness::lockstep::{Comparison, compare};
use concord_pullsync::bits::BitVector;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::space::Delivery;
use concord_pullsync::wire::{self, Kind, Message, Reader};
use concord_pullsync::{Address, Real, Space as _};

/// The maximum length of a body.
const LARGEST: usize = 131_072;

pub(super) fn bit_vectors() -> Comparison {
    let mut bits = BitVector::from_bytes(&[0xff; 2], 9).map_err(|error| error.to_string())?;
    compare!([8, 9].map(|index| bits.unset(index).is_ok()), [true, false]);
    compare!((bits.len(), bits.bytes()), (9, &[0xff, 0xfe][..]));
    compare!(BitVector::new(0).is_ok(), false);
    Ok(())
}

/// Returns messages with their encodings.
#[rustfmt::skip]
fn samples() -> Vec<(Message, Vec<u8>)> {
    use Message::*;
    let bytes = Bytes::from_static;
    let epochs = vec![Epoch { id: 8, cursors: vec![0] }, Epoch { id: 7, cursors: vec![1] }];
    let ones = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    vec![
        (Syn, vec![]),
        (Ack { cursors: vec![] }, vec![]),
        (Ack { cursors: vec![0, 300] }, b"\x0a\x03\0\xac\x02".into()),
        (AckWithEpochs { cursors: vec![1], epochs }, b"\x0a\x01\x01\x7a\x05\x08\x08\x12\x01\0\x7a\x05\x08\x07\x12\x01\x01".into()),
        (Ruid { ruid: u32::MAX }, b"\x08\xff\xff\xff\xff\x0f".into()),
        (Cancel { ruid: 0 }, vec![]),
        (Cancel { ruid: 1 }, b"\x08\x01".into()),
        (GetRange { bin: 1, from: 2, to: 3 }, b"\x08\x01\x10\x02\x18\x03".into()),
        (GetRange { bin: -1, from: 0, to: u64::MAX }, [&b"\x08"[..], ones, b"\x18", ones].concat()),
        (Offer { topmost: 2, hashes: bytes(&[9; 32]), fingerprints: vec![0, 5] }, [&b"\x08\x02\x12\x20"[..], &[9; 32], b"\x7a\x02\0\x05"].concat()),
        (Want { bit_vector: bytes(&[1, 0]) }, b"\x0a\x02\x01\0".into()),
        (Delivery { address: bytes(&[]), data: bytes(&[2]), stamp: bytes(&[3]), stamps: vec![bytes(&[4]), bytes(&[])] }, b"\x12\x01\x02\x1a\x01\x03\x7a\x01\x04\x7a\0".into()),
    ]
}

/// A body that no node writes, with the encoding of its message, or `None` if it is malformed.
type Unusual = (Kind, &'static [u8], Option<&'static [u8]>);

#[rustfmt::skip]
const UNUSUAL: &[Unusual] = &[
    (Kind::Syn, b"\x08\x01\x11\0\0\0\0\0\0\0\0\x1a\0\x23\x08\x01\x24\x2d\0\0\0\0", Some(b"")),
    (Kind::Syn, b"\0\0", None),
    (Kind::Syn, b"\x0c", None),
    (Kind::Syn, b"\x0e", None),
    (Kind::Ruid, b"\x08\x02\x08\x81\x80\x80\x80\x10", Some(b"\x08\x01")),
    (Kind::Ruid, b"\x08\x80", None),
    (Kind::Ruid, b"\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\0", None),
    (Kind::Ruid, b"\x0a\0", None),
    (Kind::GetRange, b"\x18\x03\x08\x81\x80\x80\x80\x10", Some(b"\x08\x01\x18\x03")),
    (Kind::Ack, b"\x08\x01\x0a\x01\x02\x08\x03", Some(b"\x0a\x03\x01\x02\x03")),
    (Kind::Ack, b"\x0a\x01\xff\x01", None),
    (Kind::Ack, b"\x0d\0\0\0\0", None),
    (Kind::Ack, b"\x78\x01\x7a\x02\x08\x07\x7a\x02\x10\x01\x7a\x01\x08", Some(b"")),
    (Kind::Ack, b"\x7a\x06\x18\x01\x10\x02\x08\x07", Some(b"\x7a\x05\x08\x07\x12\x01\x02")),
    (Kind::Offer, b"\x78\x01\x7a\x01\x02", Some(b"\x7a\x02\x01\x02")),
    (Kind::Offer, b"\x78\x01\x7a\x01\xff\x78\x02", Some(b"")),
    (Kind::Want, b"\x0a\x01\x01\x0a\x01\x02", Some(b"\x0a\x01\x02")),
    (Kind::Want, b"\x0a\x02\x01", None),
    (Kind::Want, b"\x08\x01", None),
    (Kind::Delivery, b"\x78\x01\x7a\x01\x04", Some(b"\x7a\x01\x04")),
];

pub(super) fn bodies() -> Comparison {
    for (message, body) in samples() {
        compare!(format!("the body of {message:?}"), message.encode(), body);
        compare!(message.encoded_len(), body.len());
        compare!(
            Message::decode(message.kind(), body.into()),
            Ok(message.clone())
        );
        compare!(message.clone().typed().map(Message::untyped), Ok(message));
    }
    for &(kind, body, expected) in UNUSUAL {
        let encoded = Message::decode(kind, body.into()).map(|message| message.encode());
        compare!(
            format!("the {kind:?} in {body:02x?}"),
            encoded.as_deref().ok(),
            expected
        );
    }
    for length in [31, 32, 33, 64] {
        let typed = |kind, key| {
            let body = [vec![key, length], vec![1; length.into()]].concat();
            Message::decode(kind, body.into()).ok()?.typed().ok()
        };
        compare!(typed(Kind::Offer, 0x12).is_some(), length % 32 == 0);
        let address = match typed(Kind::Delivery, 0x0a) {
            Some(concord_pullsync::Message::Delivery(delivery)) => Some(delivery.address),
            _ => None,
        };
        compare!(address, Some((length == 32).then_some(Address([1; 32]))));
    }
    Ok(())
}

/// Returns the next message of a reader, or the code of the error with which its input would end.
fn read(reader: &mut Reader, kind: Kind) -> Result<Message, &'static str> {
    let next = reader.next(kind).map_err(|error| error.code())?;
    next.ok_or_else(|| reader.end().code())
}

pub(super) fn frames() -> Comparison {
    // These bodies have 127 and 128 bytes, so their lengths take one byte and two.
    let want = |size| Message::Want {
        bit_vector: vec![1; size].into(),
    };
    let mut frames = vec![
        (want(125), [&b"\x7f\x0a\x7d"[..], &[1; 125]].concat()),
        (want(126), [&b"\x80\x01\x0a\x7e"[..], &[1; 126]].concat()),
    ];
    let samples = samples().into_iter();
    frames
        .extend(samples.map(|(message, body)| (message, [vec![body.len() as u8], body].concat())));
    for (message, frame) in frames {
        compare!(wire::frame(&message).unwrap_or_default(), frame);
        for cut in 0..frame.len() {
            let mut reader = Reader::default();
            reader.push(&frame[..cut]);
            let ending = if cut == 0 { "eof" } else { "unexpected_eof" };
            compare!(read(&mut reader, message.kind()), Err(ending));
            reader.push(&[&frame[cut..], &frame].concat());
            for expected in [Ok(message.clone()), Ok(message.clone()), Err("eof")] {
                compare!(read(&mut reader, message.kind()), expected);
            }
        }
    }
    for (bytes, code) in [
        (&[0x80; 9][..], "unexpected_eof"),
        (&[0x80; 10], "overflow"),
        (b"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02", "overflow"),
        (
            b"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01",
            "message_too_large",
        ),
        (b"\x80\x80\x08", "unexpected_eof"),
        (b"\x81\x80\x08", "message_too_large"),
        (b"\x01\0", "malformed"),
    ] {
        let mut reader = Reader::default();
        reader.push(bytes);
        let ending = if code == "malformed" {
            code
        } else {
            reader.end().code()
        };
        compare!(
            format!("the error for {bytes:02x?}"),
            (read(&mut reader, Kind::Syn), ending),
            (Err(code), code)
        );
    }
    Ok(())
}

pub(super) fn largest_messages() -> Comparison {
    for length in [LARGEST, LARGEST + 1] {
        // The keys, the lengths and the address take 41 bytes.
        let delivery = Delivery::<Real> {
            address: Some(Address::default()),
            data: vec![1; length - 41].into(),
            stamp: Bytes::new(),
            stamps: vec![Bytes::from_static(&[1])],
        };
        let fits = Real::fits(&delivery);
        let frame = wire::frame(&Message::untyped(concord_pullsync::Message::Delivery(
            delivery,
        )));
        let name = format!("whether a delivery of {length} bytes fits, and has a frame");
        compare!(name, [fits, frame.is_ok()], [length == LARGEST; 2]);
    }
    Ok(())
}
