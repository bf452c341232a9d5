//! A sliding window over the input, for formats whose records are not lines.

use std::io::{BufRead, ErrorKind, Read};

use concord_trace::MIN_HOLE;

use super::{Position, Stop};

/// Maximum size of one record in bytes. The line-based formats have their own maximum.
pub(super) const MAX_RECORD: usize = 16 << 20;

/// Minimum number of bytes to read at a time.
const BLOCK: usize = 64 << 10;

pub(super) const ZEROS: &str = "zeros within the text, as a crash leaves them";

/// Returns the offset of the first run of zeros that is too long to be part of a string.
pub(super) fn find_hole(bytes: &[u8]) -> Option<usize> {
    if !bytes.contains(&0) {
        return None;
    }
    let mut zeros = 0;
    let last = bytes.iter().position(|byte| {
        zeros = if *byte == 0 { zeros + 1 } else { 0 };
        zeros == MIN_HOLE
    });
    last.map(|last| last + 1 - MIN_HOLE)
}

/// The reason why a parser of byte slices fails.
#[derive(Debug)]
pub(crate) enum ParseError {
    /// The input ends before the value is complete.
    Cut,
    /// A syntax error, with its byte offset and its description.
    Invalid(usize, String),
}

/// The result of a parser: a value and the number of bytes that it consumed.
pub(super) type Parsed<T> = Result<(T, usize), ParseError>;

/// A line and a column, both from 1.
#[derive(Clone, Copy)]
struct Location {
    line: u64,
    column: u64,
    after_return: bool,
}

impl Location {
    fn advance(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            if matches!(byte, b'\n' | b'\r') {
                self.line += u64::from(byte == b'\r' || !self.after_return);
                self.column = 1;
            } else {
                let is_continuation = byte & 0xc0 == 0x80;
                self.column += u64::from(!is_continuation);
            }
            self.after_return = byte == b'\r';
        }
    }
}

pub(super) struct Input<'a> {
    source: Box<dyn BufRead + 'a>,
    buffer: Vec<u8>,
    /// The offset in `buffer` of the first byte that is not consumed.
    start: usize,
    location: Location,
    /// Whether the input ends in NUL bytes, as a killed writer can leave them. They are not in `buffer`.
    ends_in_zeros: bool,
    /// Whether the last attempt to grow the buffer failed because of the memory limit.
    pub(super) is_at_limit: bool,
}

impl<'a> Input<'a> {
    pub(super) fn new(source: Box<dyn BufRead + 'a>) -> Self {
        Input {
            source,
            buffer: Vec::new(),
            start: 0,
            location: Location {
                line: 1,
                column: 1,
                after_return: false,
            },
            ends_in_zeros: false,
            is_at_limit: false,
        }
    }

    /// Returns the line number of the next unconsumed byte.
    pub(super) fn line(&self) -> Position {
        (self.location.line, "line")
    }

    fn window(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Doubles the buffered input, so that reparsing a growing record takes linear time in total. Returns `false` at
    /// the end of the input.
    fn grow(&mut self) -> Result<bool, Stop> {
        self.buffer.drain(..self.start);
        self.start = 0;
        let old = self.buffer.len();
        let wanted = old.min(MAX_RECORD.saturating_sub(old)).max(BLOCK);
        self.buffer.reserve_exact(wanted);
        let mut source = self.source.by_ref().take(wanted as u64);
        let read = source.read_to_end(&mut self.buffer);
        self.is_at_limit = matches!(&read, Err(error) if error.kind() == ErrorKind::OutOfMemory);
        read?;
        if self.buffer.len() > old && self.buffer.last() == Some(&0) {
            self.read_zeros()?;
        }
        if let Some(hole) = find_hole(&self.buffer[old.saturating_sub(MIN_HOLE)..]) {
            return Err(self.error(old.saturating_sub(MIN_HOLE) + hole, ZEROS));
        }
        Ok(self.buffer.len() > old)
    }

    /// Reads the rest of the run of zeros at the end of the buffer, and removes the run if the input ends with it.
    fn read_zeros(&mut self) -> Result<(), Stop> {
        let mut zeros = 0_usize;
        loop {
            let bytes = self.source.fill_buf()?;
            if bytes.is_empty() {
                while self.buffer.pop_if(|last| *last == 0).is_some() {}
                self.ends_in_zeros = true;
                return Ok(());
            }
            let length = bytes.iter().take_while(|byte| **byte == 0).count();
            if length == 0 {
                self.buffer
                    .resize(self.buffer.len() + zeros.min(MIN_HOLE), 0);
                return Ok(());
            }
            zeros = zeros.saturating_add(length);
            self.source.consume(length);
        }
    }

    pub(super) fn consume(&mut self, length: usize) {
        self.location.advance(&self.buffer[self.start..][..length]);
        self.start += length;
    }

    /// Consumes bytes while `is_skipped` holds and returns the next byte, which is not consumed.
    pub(super) fn skip(&mut self, is_skipped: impl Fn(u8) -> bool) -> Result<Option<u8>, Stop> {
        loop {
            let skipped = self.window().iter().take_while(|byte| is_skipped(**byte));
            self.consume(skipped.count());
            if let Some(&byte) = self.window().first() {
                return Ok(Some(byte));
            }
            if !self.grow()? {
                return match self.ends_in_zeros {
                    true => Err(Stop::Cut),
                    false => Ok(None),
                };
            }
        }
    }

    /// Runs `parse` without consuming input, and buffers more input as needed. Returns `None` if the value is larger
    /// than [`MAX_RECORD`].
    pub(super) fn peek<T>(
        &mut self,
        parse: impl Fn(&[u8]) -> Parsed<T>,
    ) -> Result<Option<(T, usize)>, Stop> {
        loop {
            let available = self.window().len();
            // A number that ends with the window may continue.
            let at_end = match parse(self.window()) {
                Ok((_, length)) if length > MAX_RECORD => return Ok(None),
                Ok((value, length)) if length < available => return Ok(Some((value, length))),
                Err(ParseError::Invalid(offset, why)) => return Err(self.error(offset, &why)),
                Ok(parsed) => Ok(Some(parsed)),
                Err(ParseError::Cut) if available > MAX_RECORD => return Ok(None),
                Err(ParseError::Cut) => Err(Stop::Cut),
            };
            if !self.grow()? {
                return at_end;
            }
        }
    }

    /// Parses and consumes one value.
    pub(super) fn parse<T>(&mut self, parse: impl Fn(&[u8]) -> Parsed<T>) -> Result<T, Stop> {
        let Some((value, length)) = self.peek(parse)? else {
            let why = format!(
                "a record exceeds the maximum size of {} MiB",
                MAX_RECORD >> 20
            );
            return Err(self.error(0, &why));
        };
        self.consume(length);
        Ok(value)
    }

    /// Returns a syntax error with the line and column of `offset` in the buffered input.
    pub(super) fn error(&self, offset: usize, why: &str) -> Stop {
        let mut location = self.location;
        location.advance(self.window().get(..offset).unwrap_or(self.window()));
        let Location { line, column, .. } = location;
        let why = if self.window().get(offset) == Some(&0) {
            ZEROS
        } else {
            why
        };
        Stop::at((line, "line"), format!("{why} (column {column})"))
    }
}
