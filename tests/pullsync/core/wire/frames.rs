//! Tests the bytes and limits of frames.

use bytes::Bytes;
use concord_pullsync::limits::MAX_MESSAGE;
use concord_pullsync::wire::{FrameError, Kind, Message, Reader, frame};

/// Reads one frame and returns it with the remaining bytes, like `frame_read` (spec 12.3).
fn read(kind: Kind, raw: &[u8]) -> Result<(Message, Vec<u8>), FrameError> {
    let mut reader = Reader::default();
    reader.push(raw);
    match reader.next(kind)? {
        Some(message) => Ok((message, reader.rest().to_vec())),
        None => Err(reader.end()),
    }
}

fn want(length: usize) -> Message {
    Message::Want {
        bit_vector: vec![7; length].into(),
    }
}

#[test]
fn a_frame_is_length_and_body() {
    assert_eq!(frame(&Message::Syn), Ok(Bytes::from_static(b"\x00")));
    let ruid = Message::Ruid { ruid: 9 };
    assert_eq!(frame(&ruid), Ok(Bytes::from_static(b"\x02\x08\x09")));
    let long = frame(&want(200)).unwrap();
    assert_eq!(&long[..5], b"\xcb\x01\x0a\xc8\x01");
    assert_eq!(long.len(), 2 + 3 + 200);
}

/// Checks framing rules 2 and 4 (defect D9).
#[test]
fn truncated_frame_is_unexpected_eof() {
    let cases: [&[u8]; 8] = [
        b"\x80",
        b"\xff\xff",
        b"\xff\xff\xff\xff\xff\xff\xff\xff\xff",
        // Truncated right after the length.
        b"\x02",
        b"\x80\x01",
        b"\x80\x80\x08",
        b"\x02\x08",
        b"\x03\x08\x80",
    ];
    for raw in cases {
        let held = raw.len();
        assert_eq!(
            read(Kind::Ruid, raw),
            Err(FrameError::UnexpectedEof { held })
        );
    }
}

/// Checks framing rule 2.
#[test]
fn length_prefix_is_limited_to_64_bits() {
    for raw in [
        &b"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80"[..],
        b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
        b"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02",
        b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
    ] {
        assert_eq!(
            read(Kind::Ruid, raw),
            Err(FrameError::Overflow),
            "{raw:02x?}"
        );
    }
    let largest = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
    let length = u64::MAX;
    assert_eq!(
        read(Kind::Ruid, largest),
        Err(FrameError::MessageTooLarge { length })
    );
    let zeros = b"\x82\x80\x80\x80\x80\x80\x80\x80\x80\x00\x08\x09";
    let ruid = Message::Ruid { ruid: 9 };
    assert_eq!(read(Kind::Ruid, zeros), Ok((ruid, Vec::new())));
}

/// Every frame that can be written can be read (framing rule 3, defect D10).
#[test]
fn a_body_has_at_most_128_kibibytes() {
    // The field's tag and length take four bytes.
    let largest = want(MAX_MESSAGE - 4);
    let raw = frame(&largest).unwrap();
    assert_eq!(&raw[..3], b"\x80\x80\x08");
    assert_eq!(read(Kind::Want, &raw), Ok((largest, Vec::new())));

    let above = want(MAX_MESSAGE - 3);
    let length = 131_073;
    assert_eq!(frame(&above), Err(FrameError::MessageTooLarge { length }));
    // The length prefix alone causes the error.
    assert_eq!(
        read(Kind::Want, b"\x81\x80\x08"),
        Err(FrameError::MessageTooLarge { length })
    );
}

/// A length prefix alone allocates nothing.
#[test]
fn length_prefix_alone_does_not_allocate_the_body() {
    let mut reader = Reader::default();
    let read = |reader: &mut Reader| {
        reader.push(b"\x80\x80\x08\x0a");
        assert_eq!(reader.next(Kind::Want), Ok(None));
    };
    // The first call is a warm-up.
    read(&mut Reader::default());
    let used = allocation_counter::measure(|| read(&mut reader));
    assert!(used.bytes_max < 200, "{used:?}");
    assert_eq!(reader.rest(), b"\x80\x80\x08\x0a");
}
