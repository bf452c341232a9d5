//! Rejects a record before parsing if it would not fit into memory, where it can take 100 times the size of its text.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// The estimated memory of a parsed map, in bytes.
const MAP: usize = 700;
/// The estimated memory of a parsed list, in bytes.
const LIST: usize = 150;
/// The estimated memory of each element of a map or list, in bytes.
const ELEMENT: usize = 80;
/// The estimated memory for any other byte of the input, in bytes.
const BYTE: usize = 3;

/// A reader that estimates how much memory the current record will take once it is parsed, and fails above a maximum.
pub(super) struct Meter<R> {
    text: R,
    /// The estimated size in bytes, which the owner resets after each record.
    estimate: Rc<Cell<usize>>,
    max_memory: usize,
}

impl<R> Meter<R> {
    pub(super) fn new(text: R, estimate: Rc<Cell<usize>>, max_memory: Option<usize>) -> Self {
        Meter {
            text,
            estimate,
            max_memory: max_memory.unwrap_or(usize::MAX),
        }
    }
}

impl<R: Read> Read for Meter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Checked before reading, so that a caller that can do without more text loses none.
        if self.estimate.get() > self.max_memory {
            let why = "a record is too large for the memory limit";
            return Err(io::Error::new(io::ErrorKind::OutOfMemory, why));
        }
        let length = self.text.read(buffer)?;
        let is_separator = |byte: u8| byte == b',' || byte.is_ascii_whitespace();
        let cost = buffer[..length].windows(2).map(|pair| match pair[1] {
            b'{' => MAP,
            b'[' | b'(' => LIST,
            byte if is_separator(byte) && !is_separator(pair[0]) => ELEMENT,
            _ => BYTE,
        });
        self.estimate
            .set(self.estimate.get().saturating_add(cost.sum()));
        Ok(length)
    }
}
