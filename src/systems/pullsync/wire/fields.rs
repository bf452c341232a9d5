//! Packed numbers and error messages for the protobuf reader (spec section 6).

use concord_base::proto::{self, DecodeError, ErrorKind};
use prost::encoding::WireType;

use super::Malformed;

pub(super) type Fields<'a> = proto::Reader<'a, false>;
pub(super) type Field<'a> = proto::Field<'a, false>;

/// Appends the field's single or packed varints. No varint may cross the end of a packed block (D11).
pub(super) fn numbers_into(field: &Field<'_>, numbers: &mut Vec<u64>) -> Result<(), Malformed> {
    if let Ok(number) = field.uint64() {
        numbers.push(number);
        return Ok(());
    }
    let mut block = field.reader().map_err(|error| Malformed {
        at: error.offset,
        what: "another wire type, expected a varint or a block of them",
    })?;
    while !block.is_empty() {
        numbers.push(block.varint(Some(field.number))?);
    }
    Ok(())
}

impl From<DecodeError> for Malformed {
    fn from(source: DecodeError) -> Self {
        let at = source.offset;
        let what = match source.kind {
            ErrorKind::VarintTruncated => "a varint that does not end",
            ErrorKind::VarintTooLong => "a varint of more than ten bytes",
            ErrorKind::KeyTooLarge(_) => "a key of more than 32 bits",
            ErrorKind::FieldZero => "field number 0, expected at least 1",
            ErrorKind::UnknownWireType(_) => "a wire type above 5, expected 0 to 5",
            ErrorKind::UnexpectedGroup(_) => "the end of a group that has no start",
            ErrorKind::ValueTruncated { .. } => "a value longer than the remaining input",
            ErrorKind::WrongWireType { expected, .. } => match expected {
                WireType::Varint => "another wire type, expected a varint",
                _ => "another wire type, expected bytes",
            },
        };
        Self { at, what }
    }
}
