//! The transport envelopes `BinMsgs` (request) and `Conf` (reply) (spec 4.2 and 10).

use bytes::Bytes;
use concord_base::proto;

use super::Error;
use super::wire::Reader;

/// A part of an encoded packet, which travels in one `BinMsgs` or `Conf` (spec 6.9).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fragment {
    pub bytes: Bytes,
    /// Whether the packet ends with this fragment.
    pub is_last: bool,
}

impl Fragment {
    /// Returns the envelope that carries the fragment.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(self.bytes.len() + 11);
        proto::put_bytes(if self.is_last { 3 } else { 4 }, &self.bytes, &mut out);
        out.into()
    }

    /// Returns the fragment in an envelope, if it has one.
    ///
    /// # Errors
    /// `invalid_protobuf`.
    pub fn decode(raw: &Bytes) -> Result<Option<Self>, Error> {
        for (number, is_last) in [(3, true), (4, false)] {
            if let Some(bytes) = last_bytes(raw, number)? {
                return Ok(Some(Self { bytes, is_last }));
            }
        }
        Ok(None)
    }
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

/// Encodes a `Conf` reply. Any status but 0 is a refusal.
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
