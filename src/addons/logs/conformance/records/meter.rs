//! Rejects a record or a document before parsing if it would not fit into memory.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::rc::Rc;

use concord_search::memory::check_room;
use concord_trace::{Footprint, decode, read_text};

/// The estimated memory, in bytes, of the text between two measurements of the process.
const CHECK_INTERVAL: usize = 4 << 20;

/// The number of copies of a parsed record or document that a check and the report of a violation may hold at once.
const COPIES: usize = 4;
/// The number of copies that a TOML file needs room for. Its parser also keeps lists of all tokens and events.
const TOML_COPIES: usize = 8;

/// A reader that estimates how much memory the current record will take once it is parsed. It fails above a maximum, or
/// if the process has no room for the record.
pub(super) struct Meter<R> {
    text: R,
    footprint: Footprint,
    /// The estimated size in bytes, which the owner resets after each record.
    pub(super) estimate: Rc<Cell<usize>>,
    /// The estimated size of the text since the last measurement of the process.
    unchecked: usize,
    copies: usize,
    max_memory: Option<usize>,
}

impl<R> Meter<R> {
    /// Creates a meter for the records of a log. `text` follows `head`, which may end within a string.
    pub(super) fn new(head: &[u8], text: R, max_memory: Option<usize>) -> Self {
        let mut footprint = Footprint::default();
        footprint.add(head);
        Meter {
            text,
            footprint,
            estimate: Rc::default(),
            unchecked: 0,
            copies: COPIES,
            max_memory,
        }
    }
}

impl<R: Read> Read for Meter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // Checked before reading, so that a caller that can do without more text loses none.
        let estimate = self.estimate.get();
        if self.max_memory.is_some_and(|max| estimate > max) {
            let why = "a record is too large for the memory limit";
            return Err(io::Error::new(io::ErrorKind::OutOfMemory, why));
        }
        if self.unchecked >= CHECK_INTERVAL {
            check_room(estimate.saturating_mul(self.copies), self.max_memory)?;
            self.unchecked = 0;
        }
        let length = self.text.read(buffer)?;
        let cost = self.footprint.add(&buffer[..length]);
        self.estimate.set(estimate.saturating_add(cost));
        self.unchecked = self.unchecked.saturating_add(cost);
        Ok(length)
    }
}

/// Reads a JSON file that is parsed as a whole. Decodes it as [`read_text`] does.
///
/// # Errors
///
/// If reading fails, the file is not text, or the process has no room for the parsed file.
pub fn read_document(file: &Path) -> io::Result<String> {
    read_all(&mut File::open(file)?, COPIES)
}

/// As [`read_document`], but for a file that may be TOML.
///
/// # Errors
///
/// As [`read_document`].
pub fn read_text_document(source: &mut dyn Read) -> io::Result<String> {
    read_all(source, TOML_COPIES)
}

fn read_all(source: &mut dyn Read, copies: usize) -> io::Result<String> {
    // A compressed file says nothing about the size of its text, so the meter follows the decoder.
    let mut meter = Meter::new(&[], decode(BufReader::new(source))?, None);
    meter.copies = copies;
    read_text(BufReader::new(meter))
}
