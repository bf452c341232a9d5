//! The bytes sent on one connection of the text profile (spec 3.2).

use bytes::Bytes;

/// The keep-alive line, without its terminator.
pub const PING: &[u8] = b"> ping <";

const LINE_END: &[u8] = b"\r\n";

/// Returns the message in a connection's bytes: the first complete line that is not a ping, without trailing CR and LF.
/// Later bytes are ignored.
pub fn line_of(connection: &[u8]) -> Option<&[u8]> {
    connection
        .split_inclusive(|byte| *byte == b'\n')
        .filter_map(complete)
        .find(|line| *line != PING)
}

/// Returns the bytes of a connection: the ping line, then `line`, each with its terminator.
pub fn connection_of(line: &[u8]) -> Bytes {
    Bytes::from([PING, LINE_END, line, LINE_END].concat())
}

fn complete(line: &[u8]) -> Option<&[u8]> {
    let mut text = line.strip_suffix(b"\n")?;
    while let Some(shorter) = text.strip_suffix(b"\r") {
        text = shorter;
    }
    Some(text)
}
