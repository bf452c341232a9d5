//! What carries a bulk and its confirmation (4.2, section 10).

use bytes::Bytes;

use super::Error;
use super::wire::Reader;
use crate::proto;

/// `BinMsgs` that carries `data`: the frames of a bulk.
pub fn encode_bulk(data: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(data.len() + 11);
    if !data.is_empty() {
        proto::put_bytes(1, data, &mut out);
    }
    out.into()
}

/// The data of a `BinMsgs`, as a slice of `raw`; empty if it carries none.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_bulk(raw: &Bytes) -> Result<Bytes, Error> {
    Ok(last_bytes(raw, 1)?.unwrap_or_default())
}

/// `BinMsgs` that carries a greeting and no data (6.8).
pub fn encode_greeting(greeting: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(greeting.len() + 11);
    proto::put_bytes(2, greeting, &mut out);
    out.into()
}

/// The greeting of a `BinMsgs`, if it carries one.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_greeting(raw: &Bytes) -> Result<Option<Bytes>, Error> {
    last_bytes(raw, 2)
}

/// `Conf` of status 0 that carries the answer to a greeting (6.8).
pub fn encode_welcome(welcome: &[u8]) -> Bytes {
    encode_greeting(welcome)
}

/// The answer to a greeting in a `Conf`; none if the peer knows no greetings.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_welcome(raw: &Bytes) -> Result<Option<Bytes>, Error> {
    last_bytes(raw, 2)
}

/// Returns a `BinMsgs` or `Conf` that carries a fragment of an update (spec 6.9).
pub fn encode_fragment(fragment: &[u8], is_last: bool) -> Bytes {
    let mut out = Vec::with_capacity(fragment.len() + 11);
    proto::put_bytes(if is_last { 3 } else { 4 }, fragment, &mut out);
    out.into()
}

/// Returns the fragment of an update in a `BinMsgs` or `Conf`, and whether it is the last one.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_fragment(raw: &Bytes) -> Result<Option<(Bytes, bool)>, Error> {
    Ok(match last_bytes(raw, 3)? {
        Some(last) => Some((last, true)),
        None => last_bytes(raw, 4)?.map(|fragment| (fragment, false)),
    })
}

/// Returns the last occurrence of a bytes field.
fn last_bytes(raw: &Bytes, number: u64) -> Result<Option<Bytes>, Error> {
    let mut found = None;
    let mut reader = Reader::new(raw);
    while let Some(field) = reader.next()? {
        if field.number == number {
            found = Some(field.bytes()?);
        }
    }
    Ok(found)
}

/// `Conf` of a status: 0 if what was received is stored durably, any other for a refusal.
pub fn encode_confirmation(status: u32) -> Bytes {
    let mut out = Vec::new();
    if status != 0 {
        proto::put_varint(1, status.into(), &mut out);
    }
    out.into()
}

/// The status of a `Conf`; 0 if it carries none.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_confirmation(raw: &Bytes) -> Result<u32, Error> {
    let mut status = 0;
    let mut reader = Reader::new(raw);
    while let Some(field) = reader.next()? {
        if field.number == 1 {
            status = field.uint32()?;
        }
    }
    Ok(status)
}
