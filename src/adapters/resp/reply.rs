//! Encodes replies in RESP2 or RESP3.

use std::fmt::Display;

/// The unsent replies of one connection.
#[derive(Debug, Default)]
pub struct Replies {
    pub(super) bytes: Vec<u8>,
    /// Whether the client has switched to RESP3.
    pub is_resp3: bool,
    pub(super) is_last: bool,
}

impl Replies {
    /// Writes a simple string, which must have no line break.
    pub fn simple(&mut self, text: &str) {
        self.line(b'+', text.as_bytes());
    }

    /// Writes an error. Its first word is its code.
    pub fn error(&mut self, message: impl Display) {
        self.raw_error(message.to_string().as_bytes());
    }

    /// Writes an error that need not be UTF-8. Line breaks become spaces.
    pub fn raw_error(&mut self, message: &[u8]) {
        self.bytes.push(b'-');
        for byte in message {
            let is_break = matches!(byte, b'\r' | b'\n');
            self.bytes.push(if is_break { b' ' } else { *byte });
        }
        self.bytes.extend_from_slice(b"\r\n");
    }

    /// Writes an integer. One beyond the protocol's signed 64 bits becomes a string of its digits.
    #[inline]
    pub fn integer(&mut self, number: impl Into<i128>) {
        let number = number.into();
        match i64::try_from(number) {
            Ok(short) => self.line(b':', itoa::Buffer::new().format(short).as_bytes()),
            Err(_) => self.digits(number),
        }
    }

    /// Writes a number as a bulk string.
    pub fn digits(&mut self, number: impl Into<i128>) {
        let number = number.into();
        // Formatting 128 bits takes several times as long.
        match i64::try_from(number) {
            Ok(short) => self.bulk(itoa::Buffer::new().format(short)),
            Err(_) => self.bulk(itoa::Buffer::new().format(number)),
        }
    }

    /// Writes a bulk string.
    pub fn bulk(&mut self, bytes: impl AsRef<[u8]>) {
        let bytes = bytes.as_ref();
        self.header(b'$', bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
        self.bytes.extend_from_slice(b"\r\n");
    }

    /// Writes text for people: a verbatim string in RESP3, and otherwise a bulk string.
    pub fn text(&mut self, text: &str) {
        if self.is_resp3 {
            let text = format!("txt:{text}");
            self.header(b'=', text.len() as u64);
            self.bytes.extend_from_slice(text.as_bytes());
            self.bytes.extend_from_slice(b"\r\n");
        } else {
            self.bulk(text);
        }
    }

    /// Writes the missing value.
    pub fn null(&mut self) {
        if self.is_resp3 {
            self.line(b'_', b"");
        } else {
            self.line(b'$', b"-1");
        }
    }

    /// Begins an array, whose elements must follow.
    pub fn array(&mut self, len: usize) {
        self.header(b'*', len as u64);
    }

    /// Begins a map, whose keys and values must follow in turn.
    pub fn map(&mut self, len: usize) {
        if self.is_resp3 {
            self.header(b'%', len as u64);
        } else {
            self.array(2 * len);
        }
    }

    /// Returns the size of the replies that are not sent yet.
    pub fn unsent_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Removes the replies that the current request wrote after [`Self::unsent_bytes`] returned `len`.
    pub fn truncate(&mut self, len: usize) {
        self.bytes.truncate(len);
    }

    /// Closes the connection after the replies so far.
    pub fn close(&mut self) {
        self.is_last = true;
    }

    #[inline]
    fn header(&mut self, kind: u8, number: u64) {
        self.line(kind, itoa::Buffer::new().format(number).as_bytes());
    }

    #[inline]
    fn line(&mut self, kind: u8, text: &[u8]) {
        self.bytes.push(kind);
        self.bytes.extend_from_slice(text);
        self.bytes.extend_from_slice(b"\r\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integer_beyond_64_signed_bits_becomes_a_string() {
        let mut replies = Replies::default();
        replies.integer(i64::MIN);
        replies.integer(i128::from(i64::MIN) - 1);
        replies.integer(1_u64 << 63);
        let expected = ":-9223372036854775808\r\n$20\r\n-9223372036854775809\r\n$19\r\n9223372036854775808\r\n";
        assert_eq!(replies.bytes, expected.as_bytes());
    }
}
