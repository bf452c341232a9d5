//! Parses requests: arrays of bulk strings, or lines of words.
//!
//! The crate `redis-protocol` 6.0 takes eight times as long, lacks inline requests, and overflows the stack on nested
//! arrays.

use thiserror::Error;

/// The maximum size of a request, in bytes.
const MAX_REQUEST: usize = 1 << 20;

/// The maximum size of a request that is a line of words.
const MAX_LINE: usize = 64 << 10;

/// The size of an empty bulk string.
const MIN_ARGUMENT: usize = b"$0\r\n\r\n".len();

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Parsed {
    /// The input begins with a request of this length. It may have no arguments.
    Complete(usize),
    /// The input begins with a line of this length that has quotes. [`unquote`] returns its arguments.
    Quoted(usize),
    /// The request has at least this length, which is more than the input has.
    Needs(usize),
}

/// An error after which the rest of a connection's input cannot be understood.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub(super) enum ProtocolError {
    #[error("the request exceeds the maximum of 1 MiB")]
    TooLarge,
    #[error("the inline request exceeds the maximum of 64 KiB")]
    LineTooLong,
    #[error("invalid multibulk length")]
    Count,
    #[error("invalid bulk length")]
    Length,
    #[error("expected '$', got '{}'", char::from(*.0))]
    NotBulk(u8),
    #[error("invalid CRLF in request")]
    Unterminated,
    #[error("unbalanced quotes in request")]
    Quotes,
}

/// Parses the request at the start of `input` into `arguments`.
#[inline]
pub(super) fn parse<'a>(
    input: &'a [u8],
    arguments: &mut Vec<&'a [u8]>,
) -> Result<Parsed, ProtocolError> {
    arguments.clear();
    if input.first() != Some(&b'*') {
        return parse_line(input, arguments);
    }
    let (count, mut offset) = match length(input, 0) {
        Ok(Some(header)) => header,
        Ok(None) => return Ok(Parsed::Needs(input.len() + 1)),
        Err(ProtocolError::Length) => return parse_negative_count(input),
        Err(error) => return Err(error),
    };
    for later in (0..count).rev() {
        // A good lower bound refuses a request early, and keeps a slow one from being parsed often.
        let minimum = |end: usize| match end + later * MIN_ARGUMENT {
            len @ ..=MAX_REQUEST => Ok(Parsed::Needs(len)),
            _ => Err(ProtocolError::TooLarge),
        };
        minimum(offset + MIN_ARGUMENT)?;
        if let Some(other) = input.get(offset).filter(|kind| **kind != b'$') {
            return Err(ProtocolError::NotBulk(*other));
        }
        let Some((len, start)) = length(input, offset)? else {
            return Ok(Parsed::Needs(input.len() + 1));
        };
        offset = start + len + 2;
        let needed = minimum(offset)?;
        let Some(bulk) = input.get(start..offset) else {
            return Ok(needed);
        };
        arguments.push(
            bulk.strip_suffix(b"\r\n")
                .ok_or(ProtocolError::Unterminated)?,
        );
    }
    Ok(Parsed::Complete(offset))
}

/// Parses the length after the type byte at `offset`. Returns it and the offset of the next line, if it is complete.
#[inline]
fn length(input: &[u8], offset: usize) -> Result<Option<(usize, usize)>, ProtocolError> {
    let start = offset + 1;
    let mut len = 0;
    for (index, byte) in input.iter().enumerate().skip(start) {
        match byte {
            b'0'..=b'9' if len > 0 || index == start => len = 10 * len + usize::from(byte - b'0'),
            b'\r' if index > start => {
                return match input.get(index + 1) {
                    None => Ok(None),
                    Some(b'\n') => Ok(Some((len, index + 2))),
                    Some(_) => Err(ProtocolError::Unterminated),
                };
            }
            _ => return Err(ProtocolError::Length),
        }
        if len > MAX_REQUEST {
            return Err(ProtocolError::TooLarge);
        }
    }
    Ok(None)
}

/// Parses an array whose count is no natural number. As in Redis, a negative count is a request without arguments.
#[cold]
fn parse_negative_count(input: &[u8]) -> Result<Parsed, ProtocolError> {
    let digits = input.strip_prefix(b"*-").ok_or(ProtocolError::Count)?;
    let mut count = 0_i64;
    for (index, byte) in digits.iter().enumerate() {
        match (byte, digits.get(index + 1)) {
            (b'0'..=b'9', _) => {
                let next = count
                    .checked_mul(10)
                    .and_then(|count| count.checked_sub((byte - b'0').into()));
                count = next.filter(|next| *next < 0).ok_or(ProtocolError::Count)?;
            }
            (b'\r', None) if count < 0 => break,
            (b'\r', Some(b'\n')) if count < 0 => {
                return Ok(Parsed::Complete(index + b"*-\r\n".len()));
            }
            _ => return Err(ProtocolError::Count),
        }
    }
    Ok(Parsed::Needs(input.len() + 1))
}

fn parse_line<'a>(input: &'a [u8], arguments: &mut Vec<&'a [u8]>) -> Result<Parsed, ProtocolError> {
    let Some(end) = input.iter().take(MAX_LINE).position(|byte| *byte == b'\n') else {
        if input.len() >= MAX_LINE {
            return Err(ProtocolError::LineTooLong);
        }
        return Ok(Parsed::Needs(input.len() + 1));
    };
    let line = &input[..end];
    if line.iter().any(|byte| matches!(byte, b'"' | b'\'')) {
        return Ok(Parsed::Quoted(end + 1));
    }
    let words = line.split(u8::is_ascii_whitespace);
    arguments.extend(words.filter(|word| !word.is_empty()));
    Ok(Parsed::Complete(end + 1))
}

/// Splits a line into words, of which any part may be in quotes: `a"b c"` is the one word `ab c`.
pub(super) fn unquote(line: &[u8]) -> Result<Vec<Vec<u8>>, ProtocolError> {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    let mut rest = line.strip_suffix(b"\r").unwrap_or(line);
    let mut words = Vec::new();
    let mut word: Option<Vec<u8>> = None;
    while let Some((byte, later)) = rest.split_first() {
        rest = later;
        match byte {
            b'"' | b'\'' => rest = read_quoted(*byte, rest, word.get_or_insert_default())?,
            _ if byte.is_ascii_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(*byte),
        }
    }
    words.extend(word);
    Ok(words)
}

/// Appends the text up to the closing `quote` to `word`, without its escapes. Returns the text after that quote.
fn read_quoted<'a>(
    quote: u8,
    mut text: &'a [u8],
    word: &mut Vec<u8>,
) -> Result<&'a [u8], ProtocolError> {
    let hex = |digit: &u8| char::from(*digit).to_digit(16).map(|value| value as u8);
    loop {
        let (byte, rest) = match (quote, text) {
            (_, []) => return Err(ProtocolError::Quotes),
            (_, [first, rest @ ..]) if *first == quote => return Ok(rest),
            // As in Valkey, a quote at the end of the line closes the text even after a backslash.
            (_, [b'\\', _]) => (b'\\', &text[1..]),
            (b'"', [b'\\', b'x', high, low, rest @ ..]) => match (hex(high), hex(low)) {
                (Some(high), Some(low)) => (16 * high + low, rest),
                _ => (b'x', &text[2..]),
            },
            (b'"', [b'\\', escaped, rest @ ..]) => match escaped {
                b'a' => (0x07, rest),
                b'b' => (0x08, rest),
                b'n' => (b'\n', rest),
                b'r' => (b'\r', rest),
                b't' => (b'\t', rest),
                _ => (*escaped, rest),
            },
            (b'\'', [b'\\', b'\'', rest @ ..]) => (b'\'', rest),
            (_, [byte, rest @ ..]) => (*byte, rest),
        };
        word.push(byte);
        text = rest;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::Replies;
    use super::*;

    fn encode(arguments: &[impl AsRef<[u8]>]) -> Vec<u8> {
        let mut replies = Replies::default();
        replies.array(arguments.len());
        arguments.iter().for_each(|argument| replies.bulk(argument));
        replies.bytes
    }

    proptest! {
        #[test]
        fn request_is_complete_exactly_at_its_end(sent in any::<Vec<Vec<u8>>>(), cut in any::<prop::sample::Index>()) {
            let request = encode(&sent);
            let followed = [&request[..], b"*1\r\n"].concat();
            let mut arguments = Vec::new();
            prop_assert_eq!(parse(&followed, &mut arguments), Ok(Parsed::Complete(request.len())));
            prop_assert_eq!(&arguments, &sent);
            let cut = cut.index(request.len());
            let parsed = parse(&request[..cut], &mut arguments);
            prop_assert!(matches!(parsed, Ok(Parsed::Needs(len)) if cut < len && len <= request.len()));
        }
    }

    #[test]
    fn limits_apply_before_the_request_is_buffered() {
        let parsed = |input: &[u8]| parse(input, &mut Vec::new());
        let largest = encode(&[vec![0; MAX_REQUEST - 16]]);
        assert_eq!(parsed(&largest), Ok(Parsed::Complete(MAX_REQUEST)));
        for start in [
            &b"*1\r\n$1048561\r\n"[..],
            b"*200000\r\n",
            b"*99999999999999999999999",
            b"*1\r\n$18446744073709551615",
        ] {
            assert_eq!(parsed(start), Err(ProtocolError::TooLarge));
        }
        assert_eq!(parsed(&[b'x'; MAX_LINE]), Err(ProtocolError::LineTooLong));
    }

    #[test]
    fn malformed_requests_name_their_cause() {
        for (input, error) in [
            (&b"*-0\r\n"[..], ProtocolError::Count),
            (b"*-9223372036854775809", ProtocolError::Count),
            (b"*\r\n", ProtocolError::Count),
            (b"*00", ProtocolError::Count),
            (b"*1\n", ProtocolError::Count),
            (b"*1\r\n$-1\r\n", ProtocolError::Length),
            (b"*1\r\n*1\r\n", ProtocolError::NotBulk(b'*')),
            (b"*1\r\n$1\r\nab\r\n", ProtocolError::Unterminated),
        ] {
            assert_eq!(parse(input, &mut Vec::new()), Err(error));
        }
    }

    #[test]
    fn inline_words_lose_their_quotes_and_escapes() {
        let words = unquote(br#"a"b c" '' "\x41\xg\n\"" 'it\'s\n'"#).unwrap();
        assert_eq!(words, [&b"ab c"[..], b"", b"Axg\n\"", b"it's\\n"]);
        assert_eq!(unquote(b"GET \"a\r\n"), Err(ProtocolError::Quotes));
    }

    #[test]
    fn fuzz_requests() {
        let samples = [
            encode(&["INCRBY", "key\r\n", "10"]),
            encode(&["MGET", "", "*1"]),
            b" GET  a\tb\r\n".to_vec(),
            b"MGET \"a\\x20\\n\" 'b\\'c'\r\n".to_vec(),
            b"*-12\r\n".to_vec(),
        ];
        crate::fuzzer(samples).run(|input| {
            let mut arguments = Vec::new();
            match parse(input, &mut arguments) {
                Ok(Parsed::Complete(_)) if input.starts_with(b"*-") => {
                    assert!(arguments.is_empty())
                }
                Ok(Parsed::Quoted(len)) => {
                    let Ok(words) = unquote(&input[..len]) else {
                        return false;
                    };
                    assert!(!words.is_empty() && words.concat().len() < len);
                }
                Ok(Parsed::Complete(len)) if input[0] == b'*' => {
                    assert_eq!(encode(&arguments), input[..len]);
                }
                Ok(Parsed::Complete(len)) => {
                    let mut letters = input[..len].to_vec();
                    letters.retain(|byte| !byte.is_ascii_whitespace());
                    assert_eq!(arguments.concat(), letters);
                }
                Ok(Parsed::Needs(len)) => {
                    assert!(input.len() < len && len <= MAX_REQUEST + 16);
                    return false;
                }
                Err(_) => return false,
            }
            true
        });
    }
}
