//! Sequential reading of a record's fields.

/// A bounds-checked reader of a record's fields.
pub(super) struct Cursor<'a> {
    raw: &'a [u8],
    /// The read offset, at most the length of `raw`.
    at: usize,
}

/// An error decoding a field.
#[derive(Clone, Copy)]
pub(super) struct FieldError {
    /// The offset of the field, at most the length of the record.
    pub(super) at: usize,
    /// A description of the expected field.
    pub(super) expected: &'static str,
}

impl<'a> Cursor<'a> {
    pub(super) const fn new(raw: &'a [u8]) -> Self {
        Self { raw, at: 0 }
    }

    /// Returns the number of unread bytes.
    pub(super) const fn left(&self) -> usize {
        self.raw.len() - self.at
    }

    /// Returns an error at the current offset.
    pub(super) const fn flaw(&self, expected: &'static str) -> FieldError {
        FieldError {
            at: self.at,
            expected,
        }
    }

    pub(super) fn byte(&mut self, expected: &'static str) -> Result<u8, FieldError> {
        let [byte] = self.fixed(expected)?;
        Ok(byte)
    }

    pub(super) fn number(&mut self, expected: &'static str) -> Result<u64, FieldError> {
        self.fixed(expected).map(u64::from_be_bytes)
    }

    /// Reads a length-prefixed byte string. `expected` describes the length in errors.
    pub(super) fn bytes(&mut self, expected: &'static str) -> Result<&'a [u8], FieldError> {
        let flaw = self.flaw(expected);
        let length = self.number(expected)?;
        // A slice is shorter than 2^63 bytes, so this also rejects lengths that do not fit the platform.
        let length = usize::try_from(length).map_err(|_| flaw)?;
        let rest = &self.raw[self.at..];
        let bytes = rest.get(..length).ok_or(flaw)?;
        self.at += length;
        Ok(bytes)
    }

    /// Checks that the whole record was read.
    pub(super) fn end(&self) -> Result<(), FieldError> {
        match self.left() {
            0 => Ok(()),
            _ => Err(self.flaw("the end of the record")),
        }
    }

    fn fixed<const N: usize>(&mut self, expected: &'static str) -> Result<[u8; N], FieldError> {
        let field = self.raw[self.at..]
            .first_chunk()
            .ok_or(self.flaw(expected))?;
        self.at += N;
        Ok(*field)
    }
}
