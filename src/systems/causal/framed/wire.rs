//! Strings, maps and sub-messages in protobuf (spec 4.2).
//!
//! prost's map writer is not used, because it omits empty keys and zeros.

use concord_base::proto::{self, DecodeError, ErrorKind};
use prost::encoding::{self, WireType};

use super::{Error, Reason};
use crate::Name;

pub(super) type Reader<'a> = proto::Reader<'a, true>;
pub(super) type Field<'a> = proto::Field<'a, true>;

/// A message with only string and bytes fields. All sub-messages are of this kind.
pub(super) trait Fields: Default {
    /// Merges one decoded field. Unknown fields are ignored.
    fn merge(&mut self, field: &Field<'_>) -> Result<(), Error>;
    /// Calls `give` with the number and bytes of each field that must be encoded, in ascending order.
    fn each<'a>(&'a self, give: &mut dyn FnMut(u32, &'a [u8]));
}

/// Decodes the values that only this format has.
pub(super) trait FieldExt {
    /// Returns the value as a string, which must be UTF-8.
    fn string(&self) -> Result<Name, Error>;
    /// Decodes this field as a sub-message, and merges it into `message`.
    fn merge_into<M: Fields>(&self, message: &mut Option<M>) -> Result<(), Error>;
}

impl FieldExt for Field<'_> {
    fn string(&self) -> Result<Name, Error> {
        let text = str::from_utf8(self.slice()?);
        text.map(Name::new)
            .map_err(|_| error(Reason::Utf8, Some(self.number), self.offset))
    }

    fn merge_into<M: Fields>(&self, message: &mut Option<M>) -> Result<(), Error> {
        let mut reader = self.reader()?;
        let message = message.get_or_insert_default();
        while let Some(field) = reader.next()? {
            message.merge(&field)?;
        }
        Ok(())
    }
}

impl From<DecodeError> for Error {
    fn from(source: DecodeError) -> Self {
        let reason = match source.kind {
            ErrorKind::VarintTruncated | ErrorKind::VarintTooLong => Reason::Varint,
            ErrorKind::KeyTooLarge(key) => Reason::KeyTooLarge(key),
            ErrorKind::FieldZero => Reason::FieldZero,
            ErrorKind::UnknownWireType(found) => Reason::WireType(found),
            ErrorKind::UnexpectedGroup(found) => Reason::WireType(found as u8),
            ErrorKind::ValueTruncated { expected, left } => {
                Reason::UnfinishedValue { expected, left }
            }
            ErrorKind::WrongWireType { expected, found } => Reason::OtherWireType {
                expected: expected as u8,
                found: found as u8,
            },
        };
        error(reason, source.field, source.offset)
    }
}

/// Writes a map entry with `key` as field 1 and `value` as field 2, even if they are empty or 0.
pub(super) fn put_entry(number: u32, key: &str, value: u32, out: &mut Vec<u8>) {
    let length = proto::bytes_len(1, key.len()) + proto::varint_len(2, value.into());
    encoding::encode_key(number, WireType::LengthDelimited, out);
    encoding::encode_varint(length as u64, out);
    proto::put_bytes(1, key.as_bytes(), out);
    proto::put_varint(2, value.into(), out);
}

/// Writes a sub-message if it is present, even if it is empty.
pub(super) fn put_message(number: u32, message: Option<&impl Fields>, out: &mut Vec<u8>) {
    let Some(message) = message else { return };
    let mut total = 0;
    message.each(&mut |number, bytes| total += proto::bytes_len(number, bytes.len()));
    encoding::encode_key(number, WireType::LengthDelimited, out);
    encoding::encode_varint(total as u64, out);
    out.reserve(total);
    message.each(&mut |number, bytes| proto::put_bytes(number, bytes, out));
}

fn error(reason: Reason, field: Option<u64>, offset: usize) -> Error {
    Error {
        reason,
        // The strict reader rejects keys above 32 bits.
        field: field.map(|number| number as u32),
        offset,
    }
}
