//! The transport envelopes `BinMsgs` (request) and `Conf` (reply) (spec 4.2 and 10).

use bytes::Bytes;
use concord_base::proto;

use super::Error;
use super::wire::Reader;

/// Wraps a batch of framed messages in a `BinMsgs` request.
pub fn encode_bulk(data: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(data.len() + 11);
    if !data.is_empty() {
        proto::put_bytes(1, data, &mut out);
    }
    out.into()
}

/// Returns the batch of framed messages in a `BinMsgs` request, as a slice of `raw`. It is empty if there is none.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_bulk(raw: &Bytes) -> Result<Bytes, Error> {
    Ok(last_bytes(raw, 1)?.unwrap_or_default())
}

/// Wraps an encoded greeting (handshake request) in a `BinMsgs` request without data (spec 6.8).
pub fn encode_greeting(greeting: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(greeting.len() + 11);
    proto::put_bytes(2, greeting, &mut out);
    out.into()
}

/// Returns the encoded greeting (handshake request) in a `BinMsgs` request, if any.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_greeting(raw: &Bytes) -> Result<Option<Bytes>, Error> {
    last_bytes(raw, 2)
}

/// Wraps an encoded handshake reply in a `Conf` reply with status 0 (spec 6.8).
pub fn encode_welcome(welcome: &[u8]) -> Bytes {
    encode_greeting(welcome)
}

/// Returns the encoded handshake reply in a `Conf` reply, or `None` if the peer does not support the handshake.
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

/// Returns a `BinMsgs` or `Conf` that carries the sender's cluster name, which is empty if it has none (spec 10).
pub fn encode_cluster(name: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(name.len() + 11);
    proto::put_bytes(5, name, &mut out);
    out.into()
}

/// Returns the cluster name in a `BinMsgs` or `Conf`, if it has that field.
///
/// # Errors
/// `invalid_protobuf`.
pub fn decode_cluster(raw: &Bytes) -> Result<Option<Bytes>, Error> {
    last_bytes(raw, 5)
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

/// Encodes a `Conf` reply. Status 0 confirms that the messages are stored durably; any other status is a refusal.
pub fn encode_confirmation(status: u32) -> Bytes {
    let mut out = Vec::new();
    if status != 0 {
        proto::put_varint(1, status.into(), &mut out);
    }
    out.into()
}

/// Returns the status of a `Conf`, or 0 if it is absent.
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
