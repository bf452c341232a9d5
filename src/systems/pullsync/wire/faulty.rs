//! Seeded bugs: upstream's frame reading and writing (D9, D10, D12), and short reads.

use bytes::{Bytes, BytesMut};

use super::frame::{self, FrameError, Reader, header};
use super::message::{Kind, Message};
use super::strategy::{Body, FrameEnd, Leftover, Oversized, Strategies};

/// Encodes a message as a frame. With defect D10, the size limit is not enforced.
///
/// # Errors
/// `message_too_large`, if the limit is enforced.
pub fn frame(message: &Message, how: &Strategies) -> Result<Bytes, FrameError> {
    match how.oversized {
        Oversized::Refused => frame::frame(message),
        Oversized::Written => Ok(frame::of_any_length(message, message.encoded_len())),
    }
}

/// Reads the next message. With defect D12, buffered bytes are lost after a range request.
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

/// Returns the error to report if the input ends here. With defect D9, an end after a length prefix counts as clean.
pub fn end(reader: &Reader, how: &Strategies) -> FrameError {
    let held = reader.buffer.len();
    let is_clean = matches!(header(&reader.buffer), Ok(Some((start, _))) if start == held);
    if is_clean && how.frame_end == FrameEnd::Clean {
        FrameError::Eof
    } else {
        reader.end()
    }
}

/// Pads a partly received body with zeros, as if it were complete.
fn fill(buffer: &mut BytesMut) {
    if let Ok(Some((start, length))) = header(buffer) {
        let end = start + length;
        if (start + 1..end).contains(&buffer.len()) {
            buffer.resize(end, 0);
        }
    }
}
