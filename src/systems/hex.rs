//! Converts byte strings to and from the hexadecimal strings of traces.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use serde_json::Value;

use crate::replay::{Args, Flaw};

pub(crate) fn bytes(args: &Args<'_>, field: &str) -> Result<Bytes, Flaw> {
    args.hex(field).map(Bytes::from)
}

pub(crate) fn hex(bytes: impl AsRef<[u8]>) -> Value {
    HEXLOWER.encode(bytes.as_ref()).into()
}
