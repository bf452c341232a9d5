//! Bit vectors, messages and frames (spec 5 and 6).

use bytes::Bytes;
use concord_model_harness::lockstep::{Comparison, compare};
use concord_pullsync::bits::BitVector;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::message::Protocol;
use concord_pullsync::space::Delivery;
use concord_pullsync::wire::{self, Kind, Message, Reader};
use concord_pullsync::{
    Address, Batches, Chunk, Disk, Input, Mode, Node, Output, Real, Settings, Space as _,
};

/// The maximum length of a body.
const LARGEST: usize = 131_072;

pub(super) fn bit_vectors() -> Comparison {
    for length in 0..=17 {
        compare!(
            BitVector::from_bytes(&[0; 2], length).is_ok(),
            (1..=16).contains(&length)
        );
        let Ok(mut bits) = BitVector::new(length) else {
            compare!(length, 0);
            continue;
        };
        let mut expected = 0_u32;
        // Each bit is set twice and cleared twice, as is the first one beyond the end.
        for (value, index) in [true, true, false, false]
            .into_iter()
            .flat_map(|value| (0..=length).map(move |index| (value, index)))
        {
            let changed = if value {
                bits.set(index)
            } else {
                bits.unset(index)
            };
            if index < length {
                expected = expected & !(1 << index) | u32::from(value) << index;
            }
            compare!(changed.is_ok(), index < bits.len());
            compare!(bits.get(index).ok(), (index < length).then_some(value));
            compare!(bits.bytes(), &expected.to_le_bytes()[..length / 8 + 1]);
        }
    }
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
    compare!(
        "the number of hashes in the largest offer",
        largest_offer(),
        Some(3_000)
    );
    Ok(())
}

/// Returns the size of the offer of a node that has no page limit of its own, unless it fits into no frame.
fn largest_offer() -> Option<usize> {
    use concord_pullsync::Message::{GetRange, Offer, Ruid};
    let peer = Address::default();
    let mut node = Node::<Real>::new(Settings {
        overlay: peer,
        bins: 32,
        max_page: usize::MAX,
        pending_cancels: 0,
        verifier: Batches::default(),
    });
    let chunks = Vec::from_iter((0..3_001_u16).map(|number| {
        let mut address = Address([0xff; 32]);
        address.0[30..].copy_from_slice(&number.to_be_bytes());
        Chunk {
            address,
            data: Bytes::new(),
            stamp: Bytes::new(),
        }
    }));
    let (mode, stream, protocol) = (Mode::Sync, 0, Protocol::Pullsync);
    let (mut disk, mut outputs) = (Disk::of(peer), Vec::new());
    for input in [
        Input::Put { mode, chunks },
        Input::Accepted {
            peer,
            stream,
            protocol,
        },
        Input::Message {
            stream,
            message: Ruid { ruid: 0 },
        },
        Input::Message {
            stream,
            message: GetRange {
                bin: 0,
                from: 1,
                to: 3_001,
            },
        },
    ] {
        node.step(&mut disk, input, &mut outputs);
    }
    outputs.iter().find_map(|output| match output {
        Output::Send {
            message: offer @ Offer { hashes, .. },
            ..
        } => wire::frame(&Message::untyped(offer.clone()))
            .ok()
            .map(|_| hashes.len()),
        _ => None,
    })
}
