//! Errors of exchanges, handlers and storage (spec 6 to 9).

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::limits::STAMP_SIZE;

/// Why a storage operation had no effect.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
#[serde(untagged)]
pub enum StoreError {
    /// The storage failed for this reason.
    #[error("the storage failed: {0}; nothing was changed")]
    Failed(SmolStr),
    /// An upload was refused, because its address holds a newer payload. The storage is intact, and the text names the
    /// serial to exceed.
    #[error("{0}; nothing was changed")]
    Superseded(Box<str>),
    /// A put was refused, because a stamp has this number of bytes, with which no peer would accept its chunk.
    #[error("a stamp of {0} bytes, expected {STAMP_SIZE}; nothing was changed")]
    InvalidStamp(usize),
}

impl StoreError {
    pub(crate) fn superseded(address: &dyn Debug, serial: &[u8]) -> Self {
        let serial = data_encoding::HEXLOWER.encode(serial);
        let text = format!(
            "the upload is superseded, because the address {address:?} holds a newer payload; expected a stamp with a higher serial than {serial}"
        );
        Self::Superseded(text.into())
    }
}

/// An invalid bin or range in a request. The server checks the bin first (spec 3.1), the puller the range (spec 7).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum ArgumentError {
    /// The bin is outside 0 to 31.
    #[error("bin {0}, expected 0 to 31")]
    BinOutOfRange(i32),
    /// The range is inverted, or ends at 0.
    #[error("the range {from}..={to}, expected an end of at least 1 that is not below the start")]
    InvalidRange {
        /// The first requested bin ID.
        from: u64,
        /// The last requested bin ID.
        to: u64,
    },
}

/// Why a page of hashes could not be collected (spec 3.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum PageError {
    /// The requested bin or range is invalid.
    #[error(transparent)]
    Argument(#[from] ArgumentError),
    /// The pull index or a chunk could not be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Why reading from a stream ended (spec 7, rule 8).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// The peer closed its half of the stream.
    Eof,
    /// A deadline passed.
    Timeout,
    /// The peer reset the stream, or the connection ended.
    Reset,
    /// This node cancelled the stream.
    Canceled,
    /// The received bytes are not the expected message.
    Malformed,
}

/// Why an exchange failed. No range was sealed, and no chunk was stored (spec 7).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum ExchangeError {
    /// The offer's length is not a multiple of the hash size. Checked first (spec 7, rule 4a).
    #[error("{0} bytes of hashes, expected a multiple of 32")]
    InconsistentHashLength(usize),
    /// The offer's topmost ID is outside the requested range, or is `u64::MAX` (spec 7, rule 4b).
    #[error("topmost {topmost}, expected {from} to {to} and not the largest number")]
    TopmostOutOfRange {
        /// The highest bin ID that the offer claims to cover.
        topmost: u64,
        /// The first requested bin ID.
        from: u64,
        /// The last requested bin ID.
        to: u64,
    },
    /// The offer's hash at this index is all zeros (spec 7, rule 4d).
    #[error("hash {0} of the offer is zero")]
    ZeroAddress(usize),
    /// A delivered chunk was not wanted, or was already delivered (spec 7, rule 7a).
    #[error("a chunk that was not asked for or came before")]
    UnsolicitedChunk,
    /// A delivered chunk's data does not match its address (spec 7, rule 7d).
    #[error("a chunk that is neither content-addressed nor single-owner")]
    InvalidChunk,
    /// The storage failed while looking up an offered chunk or storing the accepted chunks.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An offer or delivery arrived when none was expected.
    #[error("a message that is not expected now")]
    OutOfTurn,
}

/// Why a server handler rejected a step (spec 8 and 12.6).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum HandlerError {
    /// The node is closed and refuses new handlers.
    #[error("the node is closed")]
    Shutdown,
    /// The handler was cancelled, and its stream must be reset.
    #[error("the handler is cancelled")]
    Canceled,
    /// The handler has already finished.
    #[error("the handler has finished")]
    Finished,
    /// The handler is unknown, or does not expect this input in its current state. Nothing changed.
    #[error("the handler is not at this step, or unknown")]
    OutOfTurn,
    /// Collecting the page of hashes to offer failed, which ends the handler.
    #[error(transparent)]
    Page(#[from] PageError),
    /// The `Want` message has fewer bits than the offer has hashes, which ends the handler.
    #[error(transparent)]
    InvalidLength(#[from] super::bits::InvalidLength),
}

/// Why a pulled range could not be sealed, that is, recorded in the peer's interval set (spec 9.4).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum SealError {
    /// The topmost ID is below the range's start, or is `u64::MAX`.
    #[error("topmost {topmost}, expected at least {from} and not the largest number")]
    TopmostOutOfRange {
        /// The highest bin ID that the server's offer covered.
        topmost: u64,
        /// The first bin ID of the range to seal.
        from: u64,
    },
    /// The interval set could not be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}
