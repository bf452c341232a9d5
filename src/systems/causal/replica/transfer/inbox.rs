//! The receiving end of a transfer.

use std::mem;

use bytes::Bytes;
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::packet::Trailer;
use crate::replica::{Update, UpdateError};

/// The part that is arriving, or that arrived last.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Inbox {
    digest: u64,
    /// The number of bytes that have arrived. It outlasts `bytes`, since the last acknowledgment may get lost.
    received: u64,
    bytes: Vec<u8>,
}

impl Inbox {
    /// Stores a packet's piece. Returns the packet's update, with the contents of the part if the piece completes it.
    pub(super) fn receive(
        &mut self,
        mut update: Update,
        trailer: &Trailer,
    ) -> Result<Update, UpdateError> {
        if !self.append(trailer) || self.received < trailer.size {
            return Ok(update);
        }
        let bytes = Bytes::from(mem::take(&mut self.bytes));
        if xxh3_64(&bytes) != self.digest {
            return Err(UpdateError::Inconsistent("digest of a transfer"));
        }
        // An update that travels with a piece has no contents of its own.
        let Update(part) = Update::from_bytes(&bytes)?;
        update.0.messages = part.messages;
        update.0.snapshot = part.snapshot;
        Ok(update)
    }

    /// Appends the new bytes of a piece, and returns whether it had any.
    fn append(&mut self, trailer: &Trailer) -> bool {
        if trailer.digest != self.digest {
            if trailer.piece.is_empty() || trailer.offset > 0 {
                return false;
            }
            *self = Self {
                digest: trailer.digest,
                ..Self::default()
            };
        }
        // Pieces of different connections overlap, and one that was meant for an earlier process leaves a gap.
        let known = self.received.checked_sub(trailer.offset);
        let new = known.and_then(|known| trailer.piece.get(known as usize..));
        let new = new.unwrap_or_default();
        self.bytes.extend_from_slice(new);
        self.received += new.len() as u64;
        !new.is_empty()
    }

    /// Writes the position at which the peer must continue.
    pub(super) const fn acknowledge(&self, trailer: &mut Trailer) {
        trailer.received_digest = self.digest;
        trailer.received = self.received;
    }
}
