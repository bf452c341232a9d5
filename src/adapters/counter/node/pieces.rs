//! Carries a frame in pieces, over as many connections as it takes (CTR-45).

use std::sync::Mutex;
use std::time::{Duration, Instant};

use xxhash_rust::xxh3::xxh3_128;

use super::transfer::malformed;
use super::wire::{self, Piece};
use crate::net::tls::ConnectionError;
use crate::peers::Link;
use crate::threads::locked;

/// The size of the first piece on a connection.
const MIN_BYTES: usize = 1 << 10;

/// Pieces grow by this fraction of the bytes sent, which is also the share of them that a break can waste.
const GROWTH_DIVISOR: usize = 4;

/// Sends the part of a frame that the peer lacks, and returns the reply. Returns `None` if the peer knows no pieces.
pub(super) fn send(link: &mut Link, frame: &[u8]) -> Result<Option<Vec<u8>>, ConnectionError> {
    link.write(wire::OFFER_PIECES)?;
    if link.read()?.is_none() {
        return Ok(None);
    }
    // The reply to an empty piece says where to continue.
    let mut piece = Piece {
        digest: xxh3_128(frame),
        frame_len: frame.len(),
        offset: 0,
        bytes: &[],
    };
    let mut max_bytes = MIN_BYTES;
    loop {
        link.write(&piece.encode())?;
        let reply = link.read()?.unwrap_or_default();
        let mut reply = &*reply;
        let received = wire::length(&mut reply).filter(|received| *received <= frame.len());
        piece.offset = received.ok_or_else(|| malformed("the acknowledgment of a piece"))?;
        if piece.offset == frame.len() {
            return Ok(Some(reply.to_vec()));
        }
        max_bytes += piece.bytes.len() / GROWTH_DIVISOR;
        piece.bytes = &frame[piece.offset..frame.len().min(piece.offset + max_bytes)];
    }
}

/// The frames that are arriving in pieces, at most one for each node name.
#[derive(Default)]
pub(super) struct Reassembly(Mutex<Vec<PartialFrame>>);

struct PartialFrame {
    peer: String,
    digest: u128,
    bytes: Vec<u8>,
    heard_at: Instant,
}

impl Reassembly {
    /// Adds a piece, and appends its acknowledgment to `reply`. Returns the frame if it is complete.
    pub(super) fn add(
        &self,
        peer: &str,
        piece: &Piece<'_>,
        reply: &mut Vec<u8>,
    ) -> Result<Option<Vec<u8>>, ConnectionError> {
        let mut frames = locked(&self.0);
        let mut bytes = Vec::new();
        if let Some(index) = frames.iter().position(|frame| frame.peer == peer) {
            let earlier = frames.swap_remove(index);
            if earlier.digest == piece.digest {
                bytes = earlier.bytes;
            }
        }
        // A connection that its sender has given up may still deliver a piece.
        if piece.offset == bytes.len() {
            bytes.extend_from_slice(piece.bytes);
        }
        let is_complete = bytes.len() >= piece.frame_len;
        if is_complete && (bytes.len() > piece.frame_len || xxh3_128(&bytes) != piece.digest) {
            return Err(malformed("pieces that match their digest"));
        }
        reply.extend((bytes.len() as u64).to_be_bytes());
        // A complete frame stays too, since its reply may be lost.
        let complete = is_complete.then(|| bytes.clone());
        frames.push(PartialFrame {
            peer: peer.to_owned(),
            digest: piece.digest,
            bytes,
            heard_at: Instant::now(),
        });
        Ok(complete)
    }

    /// Discards the frames of which no piece has arrived for `timeout`.
    pub(super) fn expire(&self, timeout: Duration) {
        locked(&self.0).retain(|frame| frame.heard_at.elapsed() < timeout);
    }
}
