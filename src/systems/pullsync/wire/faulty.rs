//! Frames as upstream writes and reads them (D9, D10, D12), and a defect of our own.

use bytes::{Bytes, BytesMut};

use super::frame::{self, FrameError, Reader, header};
use super::message::{Kind, Message};
use super::strategy::{Body, FrameEnd, Leftover, Oversized, Strategies};

/// The frame of a message, or of one that is too large if such are written (D10).
///
/// # Errors
/// `message_too_large`, unless such are written.
pub fn frame(message: &Message, how: &Strategies) -> Result<Bytes, FrameError> {
    match how.oversized {
        Oversized::Refused => frame::frame(message),
        Oversized::Written => Ok(frame::of_any_length(message, message.encoded_len())),
    }
}

/// The next message. After a range the reader is replaced: what it held is lost (D12).
///
/// # Errors
/// Those of [`Reader::next`].
pub fn next(
    reader: &mut Reader,
    kind: Kind,
    how: &Strategies,
) -> Result<Option<Message>, FrameError> {
    if how.body == Body::OneRead {
        fill(&mut reader.buffer);
    }
    let next = reader.next(kind);
    let has_read = matches!(next, Ok(Some(_)) | Err(FrameError::Malformed(_)));
    if has_read && kind == Kind::GetRange && how.leftover == Leftover::Lost {
        reader.buffer.clear();
    }
    next
}

/// What it means that the input ends now. A cut behind a length counts as the end of the stream (D9).
pub fn end(reader: &Reader, how: &Strategies) -> FrameError {
    let held = reader.buffer.len();
    let is_clean = matches!(header(&reader.buffer), Ok(Some((start, _))) if start == held);
    if is_clean && how.frame_end == FrameEnd::Clean {
        FrameError::Eof
    } else {
        reader.end()
    }
}

/// Takes what is there of a body for the whole of it.
fn fill(buffer: &mut BytesMut) {
    if let Ok(Some((start, length))) = header(buffer) {
        let end = start + length;
        if (start + 1..end).contains(&buffer.len()) {
            buffer.resize(end, 0);
        }
    }
}
