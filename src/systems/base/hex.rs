//! Converts byte strings to and from the hexadecimal strings of traces.

use bytes::Bytes;
use concord_trace::{Args, Flaw};
use data_encoding::HEXLOWER;
use serde_json::Value;

/// Decodes the argument `field`.
pub fn bytes(args: &Args<'_>, field: &str) -> Result<Bytes, Flaw> {
    args.hex(field).map(Bytes::from)
}

/// Encodes bytes as a JSON string, in lower case.
pub fn hex(bytes: impl AsRef<[u8]>) -> Value {
    HEXLOWER.encode(bytes.as_ref()).into()
}
