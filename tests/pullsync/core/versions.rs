//! The merging of versions, and the fields that carry them (spec 3.4 and 6).

use bytes::Bytes;
use common::cases;
use concord_pullsync as pullsync;
use concord_pullsync::wire::{Kind, Message, Reader, frame};
use concord_pullsync::{
    Address, Batches, Chunk, Disk, Input, Mode, Node, Output, Real, Settings, Storage as _,
    StoreError, chunk,
};
use fuzzer::Fuzzer;
use proptest::prelude::*;

use crate::chunks::owned::Owner;
use crate::wire::peer;

const OVERLAY: Address = Address([0; 32]);

fn stamp(batch: u8, serial: u8) -> Bytes {
    [&[batch; 32][..], &[0; 64], &[serial]].concat().into()
}

fn signed(payload: u8, batch: u8, serial: u8) -> Chunk<Real> {
    let owner = Owner::new([1; 32]);
    let (_, wrapped) = chunk::new(&[payload]).unwrap();
    Chunk {
        address: chunk::soc_address(&[0; 32], &owner.name()),
        data: owner.sign([0; 32], &wrapped).into(),
        stamp: stamp(batch, serial),
    }
}

fn node(max_page: usize) -> Node<Real> {
    Node::new(Settings {
        overlay: OVERLAY,
        bins: 32,
        max_page,
        pending_cancels: 1,
        verifier: Batches::default(),
    })
}

fn upload(disk: &mut Disk<Real>, chunks: &[Chunk<Real>]) -> Result<(), StoreError> {
    let input = Input::Put {
        mode: Mode::Upload,
        chunks: chunks.to_vec(),
    };
    let mut outputs = Vec::new();
    node(1).step(disk, input, &mut outputs);
    match outputs.remove(0) {
        Output::Placed(placed) => placed.map(drop),
        other => panic!("{other:?}"),
    }
}

/// Returns the data and the sorted stamps that a new disk holds after it has pulled these chunks of one address.
fn pulled(chunks: &[Chunk<Real>]) -> (Bytes, Vec<Bytes>) {
    let mut disk = Disk::of(OVERLAY);
    disk.put(Mode::Sync, chunks).unwrap();
    let held = disk.chunk(&chunks[0].address).unwrap().unwrap();
    let mut stamps = disk.other_stamps(&held.address).unwrap();
    stamps.push(held.stamp);
    stamps.sort();
    (held.data, stamps)
}

proptest! {
    #![proptest_config(cases(8))]

    #[test]
    fn merge_does_not_depend_on_the_order_of_arrival(
        (versions, shuffled) in prop::collection::vec((1..4_u8, 0..3_u8, 0..3_u8), 1..5)
            .prop_flat_map(|versions| (Just(versions.clone()), Just(versions).prop_shuffle())),
    ) {
        let [one, other] = [versions, shuffled].map(|versions| {
            let chunks = versions.into_iter().map(|(payload, batch, serial)| signed(payload, batch, serial));
            pulled(&Vec::from_iter(chunks))
        });
        prop_assert_eq!(one, other);
    }
}

#[test]
fn highest_serial_wins_whatever_its_batch() {
    let (data, stamps) = pulled(&[signed(1, 9, 1), signed(2, 3, 2), signed(3, 9, 0)]);
    assert_eq!(data, signed(2, 0, 0).data);
    assert_eq!(stamps, [stamp(3, 2), stamp(9, 1)]);
}

#[test]
fn store_errors_serialize_as_their_text() {
    let failed = StoreError::Failed("text".into());
    let superseded = StoreError::Superseded("text".into());
    for error in [failed, superseded] {
        assert_eq!(serde_json::to_value(error).unwrap(), "text");
    }
}

#[test]
fn superseded_upload_fails_and_changes_nothing() {
    let mut disk = Disk::of(OVERLAY);
    let error = upload(&mut disk, &[signed(1, 0, 2), signed(2, 0, 1)]).unwrap_err();
    assert!(matches!(error, StoreError::Superseded(_)), "{error}");
    assert_eq!(disk, Disk::of(OVERLAY));

    upload(&mut disk, &[signed(2, 0, 1), signed(1, 0, 2)]).unwrap();
    let before = disk.clone();
    let error = upload(&mut disk, &[signed(2, 1, 1)]).unwrap_err();
    assert!(matches!(error, StoreError::Superseded(_)), "{error}");
    assert_eq!(
        upload(&mut disk, &[signed(1, 0, 1)]),
        Ok(()),
        "its payload is held"
    );
    assert_eq!(disk, before);
}

#[test]
fn padded_or_invalid_data_refuses_no_upload() {
    let (address, data) = chunk::new(b"foo").unwrap();
    let with = |data: &[u8], serial| Chunk {
        address,
        data: Bytes::copy_from_slice(data),
        stamp: stamp(0, serial),
    };
    let padded = [&data[..], &[0]].concat();
    for (first, kept) in [(&padded[..], &padded[..]), (b"invalid", &data)] {
        let mut disk = Disk::of(OVERLAY);
        upload(&mut disk, &[with(first, 1)]).unwrap();
        upload(&mut disk, &[with(&data, 0)]).unwrap();
        assert_eq!(disk.chunk(&address), Ok(Some(with(kept, 1))));
    }
}

#[test]
fn largest_offer_and_delivery_fit_into_a_message() {
    let page = node(usize::MAX).settings().max_page;
    let offer = Message::Offer {
        topmost: u64::MAX,
        hashes: vec![1; 32 * page].into(),
        fingerprints: vec![u64::MAX; page],
    };
    frame(&offer).unwrap();

    let data = Bytes::from(vec![1; 4201]);
    let chunks = (0..1_400_u16).map(|batch| Chunk {
        address: OVERLAY,
        data: data.clone(),
        stamp: [&batch.to_be_bytes()[..], &[0; 95]].concat().into(),
    });
    let (data, mut stamps) = pulled(&Vec::from_iter(chunks));
    let delivery = pullsync::Message::Delivery(pullsync::space::Delivery {
        address: Some(OVERLAY),
        data,
        stamp: stamps.remove(0),
        stamps,
    });
    frame(&Message::untyped(delivery)).unwrap();
}

#[test]
fn fuzz_fingerprints_and_stamps_round_trip_and_upstream_skips_them() {
    let offer = Message::Offer {
        topmost: 0,
        hashes: Bytes::new(),
        fingerprints: vec![0, 7, u64::MAX],
    };
    let delivery = Message::Delivery {
        address: Bytes::new(),
        data: Bytes::new(),
        stamp: Bytes::new(),
        stamps: vec![stamp(1, 2), stamp(3, 4)],
    };
    for message in [offer, delivery] {
        let kind = message.kind();
        let read = |bytes: &[u8]| {
            let mut reader = Reader::default();
            reader.push(bytes);
            reader.next(kind)
        };
        let sample = frame(&message).unwrap();
        assert_eq!(read(&sample), Ok(Some(message)));
        Fuzzer::new([sample.to_vec()]).run(|bytes| {
            let Ok(Some(message)) = read(bytes) else {
                return false;
            };
            let theirs = peer::decode(kind, &message.encode()).unwrap();
            assert_eq!(theirs, peer::understood(message.clone()));
            if let Ok(again) = frame(&message) {
                assert_eq!(read(&again), Ok(Some(message)));
            }
            true
        });
    }
}

#[test]
fn invalid_fingerprints_are_skipped_together() {
    // Field 15 as the varint 1, as an unterminated packed varint, and as the varint 2.
    let body = Bytes::from_static(&[0x78, 1, 0x7a, 1, 0x80, 0x78, 2]);
    assert_eq!(
        Message::decode(Kind::Offer, body),
        Message::decode(Kind::Offer, Bytes::new())
    );
}

#[test]
fn tombstone_covers_only_the_deleted_version_and_older_ones() {
    let mut disk = Disk::of(OVERLAY);
    let deleted = signed(2, 0, 2);
    upload(&mut disk, &[signed(2, 1, 1), deleted.clone()]).unwrap();
    disk.delete(&deleted.address).unwrap();
    let tombstone = disk.tombstone(&deleted.address).unwrap().unwrap();
    let covers =
        |(payload, batch, serial)| tombstone.covers(&signed(payload, batch, serial).into());
    assert_eq!([(2, 0, 2), (2, 1, 1), (3, 0, 1)].map(covers), [true; 3]);
    // These have a higher serial, a newer stamp of the other batch, a new batch, and a tied payload.
    let new = [(2, 0, 3), (2, 1, 2), (2, 2, 0), (3, 0, 2)];
    assert_eq!(new.map(covers), [false; 4]);
}
