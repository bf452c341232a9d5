//! The part of ZMTP 3.0 that publish and subscribe need, without security, and the replies to heartbeats of ZMTP 3.1.
//!
//! The greeting announces 3.0, so that peers send subscriptions as messages. libzmq sends heartbeats regardless.
//!
//! Source: RFC 23, RFC 29 and RFC 37 of ZeroMQ.

use std::io::{self, ErrorKind, Read, Write};

const MORE: u8 = 1;
const LONG: u8 = 2;
const COMMAND: u8 = 4;

/// The maximum size of a command or a subscription, in bytes.
pub(super) const MAX_CONTROL: usize = 64 << 10;

/// The maximum number of bytes of a PING's context that the PONG reply echoes.
const MAX_CONTEXT: usize = 16;

/// The greeting that both sides send first: signature, version 3.0, no security.
const GREETING: [u8; 64] = {
    let mut greeting = [0; 64];
    greeting[0] = 0xff;
    greeting[9] = 0x7f;
    greeting[10] = 3;
    [greeting[12], greeting[13], greeting[14], greeting[15]] = *b"NULL";
    greeting
};

/// A part of a message, or a command.
#[derive(Debug)]
pub(super) struct Frame {
    is_command: bool,
    /// Whether another part of the same message follows.
    pub(super) has_more: bool,
    pub(super) body: Vec<u8>,
}

/// Appends a frame to `out`.
fn put(flags: u8, body: &[u8], out: &mut Vec<u8>) {
    match u8::try_from(body.len()) {
        Ok(short) => out.extend([flags, short]),
        Err(_) => {
            out.push(flags | LONG);
            out.extend((body.len() as u64).to_be_bytes());
        }
    }
    out.extend(body);
}

/// Encodes a multi-part message.
pub(super) fn message(parts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let flags = if at + 1 < parts.len() { MORE } else { 0 };
        put(flags, part, &mut out);
    }
    out
}

/// Returns the next part of a message, or fails if it exceeds `limit`. Passes a PONG to `reply` for each PING before it,
/// and skips other commands.
pub(super) fn receive(
    from: &mut impl Read,
    limit: usize,
    mut reply: impl FnMut(&[u8]),
) -> io::Result<Frame> {
    loop {
        let frame = read(from, limit)?;
        if !frame.is_command {
            return Ok(frame);
        }
        // The first two bytes are a time to live. Dead peers are detected by TCP keepalive instead.
        if let Some([_, _, context @ ..]) = frame.body.strip_prefix(b"\x04PING") {
            let context = &context[..context.len().min(MAX_CONTEXT)];
            let mut pong = Vec::new();
            put(COMMAND, &[b"\x04PONG", context].concat(), &mut pong);
            reply(&pong);
        }
    }
}

/// Reads a command, or a part of at most `limit` bytes. Memory grows with the bytes received, not with the declared
/// length.
fn read(from: &mut impl Read, limit: usize) -> io::Result<Frame> {
    let mut flags = [0];
    from.read_exact(&mut flags)?;
    let [flags] = flags;
    let length = if flags & LONG == 0 {
        let mut short = [0];
        from.read_exact(&mut short)?;
        short[0].into()
    } else {
        let mut long = [0; 8];
        from.read_exact(&mut long)?;
        u64::from_be_bytes(long)
    };
    let is_command = flags & COMMAND != 0;
    let limit = if is_command { MAX_CONTROL } else { limit };
    if length > limit as u64 {
        return Err(malformed("it sends a frame that is too large"));
    }
    let mut body = Vec::new();
    if from.take(length).read_to_end(&mut body)? as u64 != length {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(Frame {
        is_command,
        has_more: flags & MORE != 0,
        body,
    })
}

/// Performs the ZMTP handshake as socket type `own`. Fails unless the peer's socket type is in `others`.
pub(super) fn shake_hands(
    socket: &mut (impl Read + Write),
    own: &str,
    others: [&str; 2],
) -> io::Result<()> {
    let mut said = GREETING.to_vec();
    let mut ready = b"\x05READY".to_vec();
    property("Socket-Type", own, &mut ready);
    property("Identity", "", &mut ready);
    put(COMMAND, &ready, &mut said);
    socket.write_all(&said)?;
    let mut greeting = [0; GREETING.len()];
    socket.read_exact(&mut greeting)?;
    let is_known = greeting[0] == 0xff && greeting[9] == 0x7f && greeting[10] >= 3;
    if !is_known || greeting[12..32] != GREETING[12..32] {
        return Err(malformed("it does not speak ZMTP 3 without security"));
    }
    let Frame {
        is_command, body, ..
    } = read(socket, 0)?;
    let properties = body.strip_prefix(b"\x05READY").filter(|_| is_command);
    let kind = properties.and_then(|properties| find("socket-type", properties));
    match kind.is_some_and(|kind| others.iter().any(|other| other.as_bytes() == kind)) {
        true => Ok(()),
        false => Err(malformed("it is not a matching publish-subscribe socket")),
    }
}

fn malformed(found: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, found)
}

fn property(name: &str, value: &str, out: &mut Vec<u8>) {
    out.push(name.len() as u8);
    out.extend(name.as_bytes());
    out.extend((value.len() as u32).to_be_bytes());
    out.extend(value.as_bytes());
}

/// Returns the value of the handshake property named `wanted`. Names are case-insensitive.
fn find<'a>(wanted: &str, mut properties: &'a [u8]) -> Option<&'a [u8]> {
    loop {
        let (length, rest) = properties.split_first()?;
        let (name, rest) = rest.split_at_checked((*length).into())?;
        let (length, rest) = rest.split_first_chunk()?;
        let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
        let (value, rest) = rest.split_at_checked(length)?;
        if name.eq_ignore_ascii_case(wanted.as_bytes()) {
            return Some(value);
        }
        properties = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multipart_message_round_trips() {
        let parts: [&[u8]; 3] = [b"topic", b"", &[7; 300]];
        let message = message(&parts);
        let mut from = message.as_slice();
        for (at, part) in parts.iter().enumerate() {
            let frame = read(&mut from, 300).expect("it is whole");
            assert_eq!(frame.body, *part);
            assert_eq!((frame.is_command, frame.has_more), (false, at < 2));
        }
        assert!(read(&mut from, 300).is_err());
        assert!(read(&mut &message[..4], 300).is_err());
    }

    #[test]
    fn properties_are_found_by_name() {
        let mut properties = Vec::new();
        property("Identity", "", &mut properties);
        property("Socket-Type", "SUB", &mut properties);
        assert_eq!(find("socket-type", &properties), Some(&b"SUB"[..]));
        assert_eq!(find("other", &properties), None);
        assert_eq!(find("socket-type", &properties[..12]), None);
    }

    #[test]
    fn fuzz_frames() {
        let ping = b"\x04\x09\x04PING\0\0id";
        let sample = [&ping[..], &message(&[b"topic", &[7; 300]])].concat();
        crate::fuzzer([sample]).run(|mut bytes| {
            while !bytes.is_empty() {
                let check = |mut pong: &[u8]| assert!(read(&mut pong, 0).unwrap().body.len() <= 21);
                let Ok(frame) = receive(&mut bytes, usize::MAX, check) else {
                    return false;
                };
                let encoded = message(&[&frame.body]);
                assert_eq!(read(&mut &*encoded, usize::MAX).unwrap().body, frame.body);
            }
            true
        });
    }

    /// A peer that sends fixed bytes and records the bytes that it receives.
    struct Peer<'a>(&'a [u8], Vec<u8>);

    impl Read for Peer<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(buffer)
        }
    }

    impl Write for Peer<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1.write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn fuzz_handshakes() {
        let mut silent = Peer(&[], Vec::new());
        shake_hands(&mut silent, "SUB", ["PUB", "XPUB"]).unwrap_err();
        crate::fuzzer([silent.1]).run(|bytes| {
            shake_hands(&mut Peer(bytes, Vec::new()), "XPUB", ["SUB", "XSUB"]).is_ok()
        });
    }
}
