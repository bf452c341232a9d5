//! Estimates the memory that a text takes once it is parsed, which can be 100 times its size.

use std::io;
use std::sync::OnceLock;

/// The estimated memory of a parsed map, in bytes.
const MAP: usize = 900;
/// The estimated memory of a parsed list, in bytes.
const LIST: usize = 150;
/// The estimated memory of each element of a map or list, in bytes.
const ELEMENT: usize = 80;
/// The estimated memory of a string apart from its bytes.
const STRING: usize = 32;
/// The estimated memory of a character of a string once it is escaped, in bytes.
const ESCAPED: usize = 10 * BYTE;
/// The estimated memory for any other byte of the text, in bytes.
const BYTE: usize = 3;

/// The length of the longest 64-bit integer. Readers may store a longer number as a map.
const MAX_DIGITS: usize = 20;

/// An estimator for JSON, EDN, TOML and logfmt. It takes a text in parts of any length.
#[derive(Default)]
pub struct Footprint {
    is_quoted: bool,
    is_escaped: bool,
    follows_separator: bool,
    /// The number of digits just before the next byte. An exponent counts as almost [`MAX_DIGITS`].
    digits: usize,
}

impl Footprint {
    /// Returns the estimated memory for the next part of the text, in bytes.
    pub fn add(&mut self, text: &[u8]) -> usize {
        let mut total = 0_usize;
        for &byte in text {
            total = total.saturating_add(self.cost(byte));
        }
        total
    }

    fn cost(&mut self, byte: u8) -> usize {
        match byte {
            // Half of each ASCII character in UTF-16.
            0 => return BYTE,
            // A stray quote must not hide the lists of later lines.
            b'\n' | b'\r' => self.is_quoted = false,
            _ if self.is_escaped => {}
            b'"' => self.is_quoted = !self.is_quoted,
            _ => {}
        }
        self.is_escaped = byte == b'\\' && !self.is_escaped;
        if self.is_quoted {
            return match byte {
                b'"' => STRING,
                // DEL, and the first bytes of the other characters that a report may have to escape.
                0x7f | 0xc2 | 0xd8 | 0xe2 | 0xef => ESCAPED,
                _ => BYTE,
            };
        }
        let is_separator = byte == b',' || byte.is_ascii_whitespace();
        let ends_element = is_separator && !self.follows_separator;
        self.follows_separator = is_separator;
        self.digits = match byte {
            b'0'..=b'9' => self.digits + 1,
            // An exponent of three digits may make a number as long.
            b'e' | b'E' if self.digits > 0 => MAX_DIGITS - 2,
            b'+' | b'-' if self.digits == MAX_DIGITS - 2 => self.digits,
            _ => 0,
        };
        match byte {
            b'{' => MAP,
            b'[' | b'(' => LIST,
            _ if ends_element => ELEMENT,
            // Readers also store `NaN`, `Infinity`, `#inst` and `1/3` as maps.
            b'N' => MAP / 2,
            b'I' | b'#' | b'/' => MAP,
            _ if self.digits == MAX_DIGITS + 1 => MAP,
            _ => BYTE,
        }
    }
}

/// A function that fails if the process has no room for this number of further bytes.
type RoomCheck = fn(usize) -> io::Result<()>;

static ROOM_CHECK: OnceLock<RoomCheck> = OnceLock::new();

/// Makes all later replays in this process call `check` before they parse a long line, and regularly between lines.
///
/// The check is injected because this crate and the systems above it do not access the operating system.
pub fn set_room_check(check: RoomCheck) {
    ROOM_CHECK.get_or_init(|| check);
}

/// Fails if the process has no room for `bytes` more, according to [`set_room_check`].
pub(crate) fn check_room(bytes: usize) -> io::Result<()> {
    ROOM_CHECK.get().map_or(Ok(()), |check| check(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn footprint(text: &str) -> usize {
        Footprint::default().add(text.as_bytes())
    }

    #[test]
    fn punctuation_in_a_string_costs_as_much_as_letters() {
        assert_eq!(footprint(r#""{[, N\\""#), footprint(r#""aaaaaaa""#));
        assert!(footprint(r#""\"{""#) < MAP);
    }

    #[test]
    fn string_ends_at_its_quote_or_with_its_line() {
        for start in [r#""a""#, r#""\\""#, "\"a\n", r#"\""#] {
            assert_eq!(footprint(&format!("{start}{{")), footprint(start) + MAP);
        }
    }

    #[test]
    fn numbers_beyond_a_float_cost_as_much_as_a_map() {
        assert!(footprint("1.5e-10") < MAP);
        assert!(footprint("1e999") > MAP && footprint("1E-999") > MAP);
    }

    #[test]
    fn estimate_does_not_depend_on_the_parts() {
        let text = r#"{"a\"": [1,  NaN, 123456789012345678901234567890]}"#;
        let mut estimator = Footprint::default();
        let costs = text.bytes().map(|byte| estimator.add(&[byte]));
        assert_eq!(costs.sum::<usize>(), footprint(text));
    }
}
