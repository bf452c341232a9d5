//! One-byte names for nodes and chunks, which stand for real addresses and stamps.

use std::sync::Arc;

use bytes::Bytes;
use concord_checker::cluster::letter;
use concord_model_harness::world::{Violation, require};
use concord_pullsync::limits::{HASH_SIZE, MAX_MESSAGE, STAMP_SIZE};
use concord_pullsync::space::Delivery;
use concord_pullsync::{Address, Batches, Message, Real, Space, wire};
use serde::Serialize;

use super::properties::CODEC_ROUND_TRIP;
use super::wording::show_message;

pub(super) const BINS: u8 = 4;

/// The first byte of each node's overlay.
const OVERLAYS: [u8; 5] = [0x00, 0x20, 0x10, 0x40, 0x30];
/// The first bytes of consecutive chunks. They are uneven, so that one bin fills several pages.
const PREFIXES: [u8; 8] = [0x00, 0x40, 0x60, 0x20, 0x40, 0x00, 0x60, 0x80];
/// A stamp of each batch.
static STAMPS: [[u8; STAMP_SIZE]; 3] = [[0; STAMP_SIZE], [1; STAMP_SIZE], [2; STAMP_SIZE]];
pub(super) const FOREIGN_BATCH: u8 = 2;
/// One bit for each batch that a node accepts at first.
pub(super) const USUAL_BATCHES: u8 = 0b011;
/// The payload with which a chunk is first uploaded.
pub(super) const PAYLOAD: u8 = 1;
/// The number of different payloads of an address.
pub(super) const PAYLOADS: u8 = 3;
/// The bytes of the payloads. The first two differ only in the last byte that a fingerprint covers, and the third is
/// the second with a trailing zero.
static PAYLOAD_BYTES: [[u8; 98]; 2] = {
    let mut bytes = [[0; 98]; 2];
    (bytes[0][96], bytes[1][96]) = (1, 2);
    bytes
};
/// The bit of data that does not match its address.
pub(super) const INVALID: u8 = 0x80;
/// The bits that a damaged read sets in a chunk's data.
pub(super) const CORRUPT: u8 = 0xc0;
/// The data of a record that does not fit into a message. It is invalid too.
pub(super) const OVERSIZED: u8 = 0xe0;
/// The bytes that [`OVERSIZED`] stands for.
static OVERSIZED_BYTES: [u8; MAX_MESSAGE] = [0; MAX_MESSAGE];
/// The bytes that stand for batches and serials, in ascending order.
const DIGITS: &[u8; 62] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize)]
pub(super) struct Names;

impl Space for Names {
    const BINS: u8 = BINS;

    type Peer = u8;
    type Address = u8;
    /// The number of a payload, possibly with the bit [`INVALID`].
    type Data = u8;
    /// The batch in the lowest two bits, and the serial above them.
    type Stamp = u8;
    type Verifier = Batches;
    type Stream = u32;

    fn bin(node: &u8, chunk: &u8) -> u8 {
        let overlay = Address([OVERLAYS[usize::from(*node)]; HASH_SIZE]);
        Real::bin(&overlay, &address(*chunk)).min(BINS - 1)
    }

    fn proximity(own: &u8, peer: &u8) -> u8 {
        order(*own, overlay_of(*peer))
    }

    fn alias(overlay: &u8, rank: u64) -> u8 {
        (rank as u8) << 3 | overlay
    }

    fn is_zero(chunk: &u8) -> bool {
        Real::is_zero(&address(*chunk))
    }

    fn is_valid(_: &u8, data: &u8) -> bool {
        is_valid(*data)
    }

    fn is_stamped(batches: &Batches, chunk: &u8, name: &u8) -> bool {
        Real::is_stamped(batches, &address(*chunk), &stamp(*name))
    }

    fn split_stamp(name: &u8) -> Option<(&[u8], &[u8])> {
        let byte = |number: u8| &DIGITS[usize::from(number)..][..1];
        Some((byte(batch(*name)), byte(serial(*name))))
    }

    fn data_bytes(data: &u8) -> &[u8] {
        match data {
            1 => &PAYLOAD_BYTES[0][..97],
            2 => &PAYLOAD_BYTES[1][..97],
            3 => &PAYLOAD_BYTES[1],
            invalid => std::slice::from_ref(invalid),
        }
    }

    fn digest(parts: &[&[u8]]) -> u64 {
        Real::digest(parts)
    }

    fn fits(delivery: &Delivery<Self>) -> bool {
        Real::fits(&expanded_delivery(delivery))
    }
}

pub(super) fn is_valid(data: u8) -> bool {
    data & INVALID == 0
}

/// Returns the payload that has the same bytes without trailing zeros.
pub(super) fn unpadded(data: u8) -> u8 {
    if data == 3 { 2 } else { data }
}

pub(super) fn batch(stamp: u8) -> u8 {
    stamp & 3
}

pub(super) fn serial(stamp: u8) -> u8 {
    stamp >> 2
}

/// Returns the stamp of a batch with this serial, or with the highest one.
pub(super) fn stamp_of(batch: u8, serial: u8) -> u8 {
    serial.min(DIGITS.len() as u8 - 1) << 2 | batch
}

fn address(chunk: u8) -> Address {
    let mut bytes = [chunk; HASH_SIZE];
    bytes[0] = PREFIXES[usize::from(chunk) % PREFIXES.len()];
    Address(bytes)
}

fn stamp(name: u8) -> Bytes {
    Bytes::from_static(&STAMPS[usize::from(batch(name))])
}

/// Returns the verifier that accepts the batches whose bits are set.
pub(super) fn batches(bits: u8) -> Batches {
    let accepted = (0..=FOREIGN_BATCH).filter(|batch| bits >> batch & 1 == 1);
    Batches(Arc::new(accepted.map(|batch| [batch; HASH_SIZE]).collect()))
}

/// Returns a chunk's bin at a node, without calling the core.
pub(super) fn bin_at(node: u8, chunk: u8) -> u8 {
    let difference = OVERLAYS[usize::from(node)] ^ address(chunk).0[0];
    (difference.leading_zeros() as u8).min(BINS - 1)
}

pub(super) fn overlay_of(name: u8) -> u8 {
    name & 7
}

/// Returns a peer's name as text, with one prime for each rank of an alias.
pub(super) fn show_peer(name: u8) -> String {
    let primes = "'".repeat((name >> 3).into());
    format!("{}{primes}", letter(overlay_of(name)))
}

/// Returns the proximity order of two overlays.
pub(super) fn order(node: u8, peer: u8) -> u8 {
    (OVERLAYS[usize::from(node)] ^ OVERLAYS[usize::from(peer)]).leading_zeros() as u8
}

/// Checks that a message survives the wire format, when its frame arrives in two parts that `cut` selects.
pub(super) fn check_codec(message: &Message<Names>, cut: usize) -> Result<(), Violation> {
    let sent = expanded(message.clone());
    let untyped = wire::Message::untyped(sent.clone());
    let frame = wire::frame(&untyped).unwrap_or_default();
    let (head, tail) = frame.split_at(cut % frame.len().max(1));
    let mut reader = wire::Reader::default();
    reader.push(head);
    let waits = reader.next(untyped.kind()) == Ok(None);
    reader.push(tail);
    let read = reader
        .next(untyped.kind())
        .ok()
        .flatten()
        .and_then(|read| read.typed().ok());
    require!(
        CODEC_ROUND_TRIP,
        waits && read == Some(sent) && reader.rest().is_empty(),
        "the {} is not read from its frame as it was written",
        show_message(message)
    );
    Ok(())
}

fn expanded(message: Message<Names>) -> Message<Real> {
    match message {
        Message::Syn => Message::Syn,
        Message::Ack { cursors } => Message::Ack { cursors },
        Message::AckWithEpochs { cursors, epochs } => Message::AckWithEpochs { cursors, epochs },
        Message::Ruid { ruid } => Message::Ruid { ruid },
        Message::GetRange { bin, from, to } => Message::GetRange { bin, from, to },
        Message::Offer {
            topmost,
            hashes,
            fingerprints,
        } => Message::Offer {
            topmost,
            hashes: hashes.into_iter().map(address).collect(),
            fingerprints,
        },
        Message::Want { bit_vector } => Message::Want { bit_vector },
        Message::Delivery(delivery) => Message::Delivery(expanded_delivery(&delivery)),
        Message::Cancel { ruid } => Message::Cancel { ruid },
    }
}

fn expanded_delivery(delivery: &Delivery<Names>) -> Delivery<Real> {
    Delivery {
        address: delivery.address.map(address),
        data: Bytes::from_static(match delivery.data {
            OVERSIZED => &OVERSIZED_BYTES,
            data if is_valid(data) => b"valid",
            _ => b"",
        }),
        stamp: stamp(delivery.stamp),
        stamps: delivery.stamps.iter().copied().map(stamp).collect(),
    }
}
