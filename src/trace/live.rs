//! Reads a log that is still being written, for `replay --follow`.

use std::io::{self, BufRead, ErrorKind, Read, Seek, SeekFrom};

use memchr::memchr2;

use super::lines::LONGEST_LINE;
use super::memory::check_room;
use super::text::Text;

/// The number of bytes that are kept after the header, to find the defects that explain a divergence.
const MAX_KEPT: usize = 16 << 20;

/// A log that is checked while it is being written.
///
/// [`replay`](super::replay()) reads a log twice, to validate all steps before performing the first. On the first pass,
/// this reader ends after the header. On the second, it continues with the rest of `source`, so each step is validated
/// and checked as soon as it arrives.
pub struct Live<'a> {
    text: Text<'a>,
    /// The text that was read so far. At first, it ends with the header: the first line that is not blank.
    kept: Vec<u8>,
    /// The number of further bytes that can be kept, or `None` once some were not.
    room: Option<usize>,
    /// The read position within the kept text.
    at: usize,
    /// Whether the first pass has reached the end of the header.
    was_read: bool,
    /// Whether reading continues past the header.
    goes_on: bool,
}

impl<'a> Live<'a> {
    /// Waits for the first line of `source` that is not blank.
    ///
    /// # Errors
    /// If reading `source` fails.
    pub fn new(source: impl BufRead + 'a) -> io::Result<Self> {
        let mut text = Text::open(source)?;
        let mut header = Vec::new();
        let mut is_blank = true;
        let mut is_whole = false;
        while !is_whole && header.len() <= LONGEST_LINE {
            // The buffer may be about to double.
            check_room(2 * header.len())?;
            let bytes = match text.reader.fill_buf() {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                bytes => bytes?,
            };
            let end = memchr2(b'\n', b'\r', bytes);
            let read = end.map_or(bytes.len(), |end| end + 1);
            is_blank &= bytes[..read].trim_ascii().is_empty();
            is_whole = end.is_some() && !is_blank || bytes.is_empty();
            header.extend_from_slice(&bytes[..read]);
            text.reader.consume(read);
        }
        Ok(Self {
            text,
            kept: header,
            room: Some(MAX_KEPT),
            at: 0,
            was_read: false,
            goes_on: false,
        })
    }
}

impl BufRead for Live<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.at < self.kept.len() {
            return Ok(&self.kept[self.at..]);
        }
        if self.goes_on {
            return self.text.reader.fill_buf();
        }
        self.was_read = true;
        Ok(&[])
    }

    fn consume(&mut self, read: usize) {
        if self.at < self.kept.len() {
            self.at += read;
        } else if self.goes_on && read > 0 {
            self.room = self.room.and_then(|room| room.checked_sub(read));
            if self.room.is_some() {
                // The bytes are still buffered, so this does not wait.
                match self.text.reader.fill_buf() {
                    Ok(bytes) => self.kept.extend_from_slice(&bytes[..read]),
                    Err(_) => self.room = None,
                }
                self.at = self.kept.len();
            }
            self.text.reader.consume(read);
        }
    }
}

impl Read for Live<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(buffer)?;
        self.consume(read);
        Ok(read)
    }
}

/// Seeks only within the text that was read, and only while all of it is kept.
impl Seek for Live<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let place = match to {
            SeekFrom::Start(place) => usize::try_from(place).ok(),
            SeekFrom::Current(0) => Some(self.at),
            SeekFrom::Current(_) | SeekFrom::End(_) => None,
        };
        let place = place.filter(|place| self.room.is_some() && *place <= self.kept.len());
        let place = place.ok_or_else(|| {
            let message = "cannot seek in a log that is still being written";
            io::Error::new(ErrorKind::Unsupported, message)
        })?;
        if place != self.at {
            self.goes_on = self.was_read;
        }
        self.at = place;
        Ok(place as u64)
    }
}
