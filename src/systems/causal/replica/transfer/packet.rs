//! The wire form of an update with a piece of a transfer.

use bytes::Bytes;
use prost::Message as _;

use crate::replica::{Update, UpdateError, wire};

/// A request or reply on a connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Packet {
    pub(super) update: Update,
    pub(super) trailer: Trailer,
}

/// The protobuf fields that a packet appends to `Update`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(super) struct Trailer {
    /// The maximum size of a piece on this connection. Only earlier releases omit it.
    #[prost(uint32, tag = "5")]
    pub(super) window: u32,
    /// The digest of the part that the packet's sender is receiving.
    #[prost(fixed64, tag = "6")]
    pub(super) received_digest: u64,
    /// The number of bytes of that part that have arrived.
    #[prost(uint64, tag = "7")]
    pub(super) received: u64,
    /// The digest of the part to which `piece` belongs.
    #[prost(fixed64, tag = "8")]
    pub(super) digest: u64,
    /// The size of that part.
    #[prost(uint64, tag = "9")]
    pub(super) size: u64,
    #[prost(uint64, tag = "10")]
    pub(super) offset: u64,
    #[prost(bytes = "bytes", tag = "11")]
    pub(super) piece: Bytes,
}

impl Packet {
    pub(super) fn new(update: Update, window: usize) -> Self {
        let trailer = Trailer {
            window: u32::try_from(window).unwrap_or(u32::MAX),
            ..Trailer::default()
        };
        Self { update, trailer }
    }

    /// Returns the update, which names the sender.
    pub const fn update(&self) -> &Update {
        &self.update
    }

    /// Returns whether the packet carries a piece of a transfer.
    pub const fn has_piece(&self) -> bool {
        !self.trailer.piece.is_empty()
    }

    /// Returns whether the packet acknowledges bytes of a transfer.
    pub const fn has_acknowledgment(&self) -> bool {
        self.trailer.received > 0
    }

    /// Encodes the packet.
    pub fn to_bytes(&self) -> Bytes {
        let mut bytes = Vec::from(self.update.to_bytes());
        bytes.reserve_exact(self.trailer.encoded_len());
        (self.trailer.encode(&mut bytes)).expect("a vector grows as needed");
        bytes.into()
    }

    /// Decodes a packet.
    ///
    /// # Errors
    /// If the bytes are not valid protobuf, or come from an earlier release.
    pub fn from_bytes(bytes: &Bytes) -> Result<Self, UpdateError> {
        let update = Update::from_bytes(bytes)?;
        let trailer: Trailer = wire::decode(bytes)?;
        if trailer.window == 0 {
            return Err(UpdateError::EarlierRelease);
        }
        Ok(Self { update, trailer })
    }
}
