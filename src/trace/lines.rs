//! Splits a log into lines that end in LF, CR or CRLF.

use std::io::{self, BufRead, ErrorKind};
use std::{iter, mem};

use memchr::memchr2;

use super::memory::check_room;
use super::text::Text;

/// The maximum length of a line in UTF-8 bytes, excluding the line ending.
pub const LONGEST_LINE: usize = 64 << 20;

/// The minimum length of a run of zeros that is taken for a hole, which a crash left, even within a string. It is the size
/// of a sector.
pub const MIN_HOLE: usize = 512;

/// The number of bytes between two checks that the process has room for more.
const CHECK_INTERVAL: usize = 128 << 10;

pub(crate) struct Lines<'a> {
    text: Text<'a>,
    line: Vec<u8>,
    /// Whether the last line ended in CR, so that a following LF belongs to the same line ending.
    after_return: bool,
    /// The number of bytes read since the last check for room.
    unchecked: usize,
}

/// The way in which a line ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    /// The line ended with LF, CR or CRLF.
    Line,
    /// The line ended at the end of the file.
    File,
    /// The line ended in zero bytes that continue to the end of the file.
    Zeros,
    /// The line is too long, and was not read to its end.
    None,
}

impl<'a> Lines<'a> {
    pub(crate) fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        Text::open(source).map(Self::new)
    }

    pub(crate) fn new(text: Text<'a>) -> Self {
        Self {
            text,
            line: Vec::new(),
            after_return: false,
            unchecked: 0,
        }
    }

    /// Returns the error message if the file's format is unsupported.
    pub(crate) fn refusal(&self) -> Option<&'static str> {
        self.text.refusal
    }

    /// Returns the last line read, without its ending. A run of zeros may be shortened to [`MIN_HOLE`].
    pub(crate) fn line(&self) -> &[u8] {
        &self.line
    }

    /// Reads the next line. After the last line, it reads empty lines that end with [`End::File`].
    pub(crate) fn read(&mut self) -> io::Result<End> {
        self.line.clear();
        // The number of zeros after the bytes read so far. They are not stored, since a file may have gigabytes of them.
        let mut zeros = 0;
        while self.line.len() <= LONGEST_LINE {
            if self.unchecked >= CHECK_INTERVAL {
                // The buffer may be about to double.
                check_room(2 * self.line.len())?;
                self.unchecked = 0;
            }
            let bytes = match self.text.reader.fill_buf() {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                bytes => bytes?,
            };
            let Some(first) = bytes.first() else {
                return Ok(if zeros > 0 { End::Zeros } else { End::File });
            };
            if mem::take(&mut self.after_return) && *first == b'\n' {
                self.text.reader.consume(1);
                continue;
            }
            let end = memchr2(b'\n', b'\r', bytes);
            let part = &bytes[..end.unwrap_or(bytes.len())];
            let length = part.iter().rposition(|byte| *byte != 0);
            let length = length.map_or(0, |last| last + 1);
            if length > 0 {
                self.line.extend(iter::repeat_n(0, zeros));
                self.line.extend_from_slice(&part[..length]);
                zeros = 0;
            }
            zeros = MIN_HOLE.min(zeros + part.len() - length);
            let read = part.len() + usize::from(end.is_some());
            if let Some(end) = end {
                self.after_return = bytes[end] == b'\r';
                self.line.extend(iter::repeat_n(0, zeros));
            }
            self.text.reader.consume(read);
            self.unchecked += read;
            if end.is_some() && self.line.len() <= LONGEST_LINE {
                return Ok(End::Line);
            }
        }
        Ok(End::None)
    }
}
