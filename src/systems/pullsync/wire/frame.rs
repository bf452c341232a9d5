//! Message framing: the body's length as a varint, followed by the body (spec 6).

use bytes::{Buf as _, Bytes, BytesMut};
use prost::encoding;
use serde::Serialize;

use super::message::{Kind, Malformed, Message};
use crate::limits::MAX_MESSAGE;

/// The maximum length of a length prefix in bytes.
const MAX_LENGTH: usize = 10;

/// Why a frame could not be read or written. The stream is unusable after any of these errors.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
pub enum FrameError {
    /// The input ends between frames (spec 6, rule 1).
    #[error("empty input, expected a frame")]
    Eof,
    /// The input ends within a frame (spec 6, rules 2 and 4).
    #[error("the input ends {held} bytes into a frame")]
    UnexpectedEof {
        /// The number of bytes received of the frame, at least 1.
        held: usize,
    },
    /// The length prefix is unterminated or exceeds 64 bits (spec 6, rule 2).
    #[error("a length of more than 64 bits")]
    Overflow,
    /// The body exceeds the maximum message size (spec 6, rule 3; D10).
    #[error("a body of {length} bytes, expected at most 131072")]
    MessageTooLarge {
        /// The declared length in bytes.
        length: u64,
    },
    /// The body cannot be decoded (spec 6, rule 5).
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

impl FrameError {
    /// Returns the error code used in traces (spec 12.3).
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Eof => "eof",
            Self::UnexpectedEof { .. } => "unexpected_eof",
            Self::Overflow => "overflow",
            Self::MessageTooLarge { .. } => "message_too_large",
            Self::Malformed(malformed) => malformed.code(),
        }
    }
}

/// Encodes a message as a frame.
///
/// # Errors
/// `message_too_large`.
pub fn frame(message: &Message) -> Result<Bytes, FrameError> {
    let length = message.encoded_len();
    if length > MAX_MESSAGE {
        let length = length as u64;
        return Err(FrameError::MessageTooLarge { length });
    }
    let mut out = Vec::with_capacity(encoding::encoded_len_varint(length as u64) + length);
    encoding::encode_varint(length as u64, &mut out);
    message.encode_into(&mut out);
    Ok(out.into())
}

/// An incremental frame decoder. Input may be split anywhere, and bytes after a message are kept (D12).
///
/// It buffers all unread input. If all messages are read before each push, that is at most one frame plus one push.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct Reader {
    buffer: BytesMut,
}

impl Reader {
    /// Appends received bytes. Amortized O(length).
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Decodes the next message, or returns `None` if more bytes are needed. Its byte fields are slices of the buffer.
    ///
    /// # Errors
    /// `overflow` and `message_too_large` as soon as the length prefix arrives, and again on each later call.
    /// `malformed` only once, because the frame is consumed.
    pub fn next(&mut self, kind: Kind) -> Result<Option<Message>, FrameError> {
        let Some(body) = self.next_body()? else {
            return Ok(None);
        };
        Ok(Some(Message::decode(kind, body)?))
    }

    fn next_body(&mut self) -> Result<Option<Bytes>, FrameError> {
        let Some((start, length)) = header(&self.buffer)? else {
            return Ok(None);
        };
        if self.buffer.len() - start < length {
            return Ok(None);
        }
        self.buffer.advance(start);
        Ok(Some(self.buffer.split_to(length).freeze()))
    }

    /// Returns the error to report if the input ends here: `eof` between frames, the error of [`Reader::next`] for an
    /// invalid length, or else `unexpected_eof`. Call it after all messages are read.
    pub fn end(&self) -> FrameError {
        let held = self.buffer.len();
        match header(&self.buffer) {
            Err(error) => error,
            Ok(None) if held == 0 => FrameError::Eof,
            Ok(_) => FrameError::UnexpectedEof { held },
        }
    }

    /// Returns the unread bytes.
    pub fn rest(&self) -> &[u8] {
        &self.buffer
    }
}

/// Returns the offset and length of the first frame's body, or `None` if the length prefix is incomplete. Both are
/// within the limits of a frame.
fn header(raw: &[u8]) -> Result<Option<(usize, usize)>, FrameError> {
    let length = &raw[..raw.len().min(MAX_LENGTH)];
    let Some(last) = length.iter().position(|byte| *byte < 0x80) else {
        return match length.len() {
            MAX_LENGTH => Err(FrameError::Overflow),
            _ => Ok(None),
        };
    };
    // Prost rejects a tenth byte above 1, which the spec requires here but not within a body.
    let mut rest = &length[..=last];
    let length = encoding::decode_varint(&mut rest).map_err(|_| FrameError::Overflow)?;
    match usize::try_from(length) {
        Ok(length) if length <= MAX_MESSAGE => Ok(Some((last + 1, length))),
        _ => Err(FrameError::MessageTooLarge { length }),
    }
}
