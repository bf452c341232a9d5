//! The encoding used by journal and checkpoint: big-endian numbers and length-prefixed strings.

use crate::{Clock, Name};

/// A decoding error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DecodeError {
    /// The error's offset from the start of the input.
    pub offset: usize,
    pub found: String,
    pub expected: &'static str,
}

/// A cursor that decodes values from a byte slice.
#[derive(Debug)]
pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> Reader<'a> {
    /// Returns a cursor at the start of `bytes`.
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, offset: 0 }
    }

    /// Returns whether all bytes are read.
    pub(super) fn is_empty(&self) -> bool {
        self.offset == self.bytes.len()
    }

    /// Returns an error at the current offset.
    pub(super) fn flaw(&self, found: impl Into<String>, expected: &'static str) -> DecodeError {
        DecodeError {
            offset: self.offset,
            found: found.into(),
            expected,
        }
    }

    pub(super) fn take(
        &mut self,
        len: u64,
        expected: &'static str,
    ) -> Result<&'a [u8], DecodeError> {
        let rest = &self.bytes[self.offset..];
        let taken = usize::try_from(len).ok().and_then(|len| rest.get(..len));
        let taken = taken.ok_or_else(|| {
            let found = format!("{} bytes of {len}", rest.len());
            self.flaw(found, expected)
        })?;
        self.offset += taken.len();
        Ok(taken)
    }

    fn array<const N: usize>(&mut self, expected: &'static str) -> Result<[u8; N], DecodeError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N as u64, expected)?);
        Ok(array)
    }

    /// Reads a byte.
    pub(super) fn u8(&mut self, expected: &'static str) -> Result<u8, DecodeError> {
        self.array(expected).map(u8::from_be_bytes)
    }

    pub(super) fn u16(&mut self, expected: &'static str) -> Result<u16, DecodeError> {
        self.array(expected).map(u16::from_be_bytes)
    }

    /// Reads a number of 8 bytes.
    pub(super) fn u64(&mut self, expected: &'static str) -> Result<u64, DecodeError> {
        self.array(expected).map(u64::from_be_bytes)
    }

    /// Reads length-prefixed bytes, as written by [`put`].
    pub(super) fn part(&mut self, expected: &'static str) -> Result<&'a [u8], DecodeError> {
        let len = self.u64(expected)?;
        self.take(len, expected)
    }

    /// Reads a length-prefixed UTF-8 string, as written by [`put`].
    pub(super) fn string(&mut self, expected: &'static str) -> Result<&'a str, DecodeError> {
        let part = self.part(expected)?;
        str::from_utf8(part).map_err(|_| self.flaw("invalid UTF-8 before this offset", expected))
    }

    /// Reads a clock with `members` entries, as written by [`put_clock`].
    pub(super) fn clock(
        &mut self,
        members: usize,
        expected: &'static str,
    ) -> Result<Clock, DecodeError> {
        let entries: Result<Vec<u64>, DecodeError> =
            (0..members).map(|_| self.u64(expected)).collect();
        entries.map(Clock::from_entries)
    }
}

/// Appends an 8-byte length and then `part`.
pub(super) fn put(part: &[u8], out: &mut Vec<u8>) {
    out.extend((part.len() as u64).to_be_bytes());
    out.extend(part);
}

/// Appends a clock's entries, 8 bytes each.
pub(super) fn put_clock(clock: &Clock, out: &mut Vec<u8>) {
    clock
        .entries()
        .iter()
        .for_each(|entry| out.extend(entry.to_be_bytes()));
}

/// Joins names with commas, for error messages.
pub(super) fn listed(names: &[Name]) -> String {
    names.join(", ")
}
