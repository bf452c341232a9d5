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
    #[error("invalid length")]
    Length,
    #[error("expected '$', got '{}'", .0.escape_ascii())]
    NotBulk(u8),
    #[error("expected CRLF after a bulk string")]
    Unterminated,
    #[error("quotes in an inline request are not supported")]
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
    let Some((count, mut offset)) = length(input, 0)? else {
        return Ok(Parsed::Needs(input.len() + 1));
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
                    Some(_) => Err(ProtocolError::Length),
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

fn parse_line<'a>(input: &'a [u8], arguments: &mut Vec<&'a [u8]>) -> Result<Parsed, ProtocolError> {
    let Some(end) = input.iter().take(MAX_LINE).position(|byte| *byte == b'\n') else {
        if input.len() >= MAX_LINE {
            return Err(ProtocolError::LineTooLong);
        }
        return Ok(Parsed::Needs(input.len() + 1));
    };
    let line = &input[..end];
    // Redis would remove them, so keeping them would name another key.
    if line.iter().any(|byte| matches!(byte, b'"' | b'\'')) {
        return Err(ProtocolError::Quotes);
    }
    let words = line.split(u8::is_ascii_whitespace);
    arguments.extend(words.filter(|word| !word.is_empty()));
    Ok(Parsed::Complete(end + 1))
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
            (&b"*-1\r\n"[..], ProtocolError::Length),
            (b"*\r\n", ProtocolError::Length),
            (b"*00", ProtocolError::Length),
            (b"*1\n", ProtocolError::Length),
            (b"*1\r\n*1\r\n", ProtocolError::NotBulk(b'*')),
            (b"*1\r\n$1\r\nab\r\n", ProtocolError::Unterminated),
            (b"GET \"a b\"\r\n", ProtocolError::Quotes),
        ] {
            assert_eq!(parse(input, &mut Vec::new()), Err(error));
        }
    }

    #[test]
    fn fuzz_requests() {
        let samples = [
            encode(&["INCRBY", "key\r\n", "10"]),
            encode(&["MGET", "", "*1"]),
            b" GET  a\tb\r\n".to_vec(),
        ];
        crate::fuzzer(samples).run(|input| {
            let mut arguments = Vec::new();
            match parse(input, &mut arguments) {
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
