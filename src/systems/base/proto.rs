//! Reads and writes the protobuf wire format, field by field.
//!
//! Writing uses prost's keys and varints. Reading does not use prost, which accepts other inputs than the `causal` and
//! `pullsync` specifications do: see [`Reader`].

use std::ops::Range;

use bytes::Bytes;
use prost::encoding::{self, WireType};

const MAX_VARINT_LEN: usize = 10;

/// Reads the fields of one message in order.
///
/// | input | `STRICT` (causal) | lenient (pullsync) |
/// |---|---|---|
/// | key above 32 bits | error | accepted |
/// | varint above 64 bits | error | excess bits of the tenth byte are dropped |
/// | group | error | skipped, at any depth |
/// | truncated value | error at its length prefix | error after its length prefix |
pub struct Reader<'a, const STRICT: bool> {
    raw: &'a Bytes,
    at: usize,
    end: usize,
}

/// One field of a protobuf message. Its wire type is checked only when its value is accessed.
pub struct Field<'a, const STRICT: bool> {
    pub number: u64,
    /// The offset of the first byte after the field's protobuf key.
    pub offset: usize,
    wire_type: WireType,
    raw: &'a Bytes,
    value: Value,
}

enum Value {
    Varint(u64),
    Bytes(Range<usize>),
    /// A fixed-width value or a group, which no known field uses.
    Skipped,
}

/// A decoding error, which each system converts to its public error type.
pub struct DecodeError {
    pub kind: ErrorKind,
    /// The number of the protobuf field, or `None` if the error is in a field's key.
    pub field: Option<u64>,
    pub offset: usize,
}

/// The rule of the wire format that the input breaks.
pub enum ErrorKind {
    VarintTruncated,
    VarintTooLong,
    KeyTooLarge(u64),
    FieldZero,
    UnknownWireType(u8),
    UnexpectedGroup(WireType),
    ValueTruncated { expected: u64, left: usize },
    WrongWireType { expected: WireType, found: WireType },
}

impl ErrorKind {
    #[inline]
    fn at(self, field: Option<u64>, offset: usize) -> DecodeError {
        DecodeError {
            kind: self,
            field,
            offset,
        }
    }
}

impl<'a, const STRICT: bool> Reader<'a, STRICT> {
    /// Returns a reader at the start of a message.
    pub fn new(raw: &'a Bytes) -> Self {
        let end = raw.len();
        Self { raw, at: 0, end }
    }

    /// Returns whether all bytes have been read.
    pub fn is_empty(&self) -> bool {
        self.at == self.end
    }

    /// Returns the next field, or `None` at the end of the message.
    #[allow(
        clippy::should_implement_trait,
        reason = "callers apply `?` before they look for a field"
    )]
    pub fn next(&mut self) -> Result<Option<Field<'a, STRICT>>, DecodeError> {
        if self.is_empty() {
            return Ok(None);
        }
        let start = self.at;
        let (number, wire_type) = self.key()?;
        let offset = self.at;
        let value = match wire_type {
            WireType::StartGroup if !STRICT => self.skip_group()?,
            WireType::StartGroup | WireType::EndGroup => {
                let offset = if STRICT { offset } else { start };
                return Err(ErrorKind::UnexpectedGroup(wire_type).at(Some(number), offset));
            }
            _ => self.value(number, wire_type)?,
        };
        Ok(Some(Field {
            number,
            wire_type,
            offset,
            raw: self.raw,
            value,
        }))
    }

    /// Reads a varint. `field` only labels the error.
    #[inline]
    pub fn varint(&mut self, field: Option<u64>) -> Result<u64, DecodeError> {
        let rest = &self.raw[self.at..self.end];
        let mut value = 0;
        for (index, &byte) in rest.iter().take(MAX_VARINT_LEN).enumerate() {
            value |= u64::from(byte & 0x7f) << (7 * index);
            let overflows = STRICT && index == MAX_VARINT_LEN - 1 && byte > 1;
            if byte < 0x80 && !overflows {
                self.at += index + 1;
                return Ok(value);
            }
        }
        match rest.len() < MAX_VARINT_LEN {
            true => Err(ErrorKind::VarintTruncated.at(field, self.at)),
            false => Err(ErrorKind::VarintTooLong.at(field, self.at)),
        }
    }

    #[inline]
    fn key(&mut self) -> Result<(u64, WireType), DecodeError> {
        let offset = self.at;
        let key = self.varint(None)?;
        if STRICT && key > u32::MAX.into() {
            return Err(ErrorKind::KeyTooLarge(key).at(None, offset));
        }
        let wire_type = WireType::try_from(key & 7)
            .map_err(|_| ErrorKind::UnknownWireType((key & 7) as u8).at(None, offset))?;
        match key >> 3 {
            0 => Err(ErrorKind::FieldZero.at(None, offset)),
            number => Ok((number, wire_type)),
        }
    }

    #[inline]
    fn value(&mut self, number: u64, wire_type: WireType) -> Result<Value, DecodeError> {
        let (field, offset) = (Some(number), self.at);
        let expected = match wire_type {
            WireType::Varint => return self.varint(field).map(Value::Varint),
            WireType::LengthDelimited => self.varint(field)?,
            WireType::SixtyFourBit => 8,
            WireType::ThirtyTwoBit => 4,
            WireType::StartGroup | WireType::EndGroup => 0,
        };
        let (start, left) = (self.at, self.end - self.at);
        if expected > left as u64 {
            let offset = if STRICT { offset } else { start };
            return Err(ErrorKind::ValueTruncated { expected, left }.at(field, offset));
        }
        self.at += expected as usize;
        Ok(match wire_type {
            WireType::LengthDelimited => Value::Bytes(start..self.at),
            _ => Value::Skipped,
        })
    }

    /// Skips the rest of a group. It does not recurse, because deep nesting would overflow the stack.
    fn skip_group(&mut self) -> Result<Value, DecodeError> {
        let mut depth = 1_usize;
        while depth > 0 {
            match self.key()? {
                (_, WireType::StartGroup) => depth += 1,
                (_, WireType::EndGroup) => depth -= 1,
                (number, wire_type) => _ = self.value(number, wire_type)?,
            }
        }
        Ok(Value::Skipped)
    }
}

impl<'a, const STRICT: bool> Field<'a, STRICT> {
    /// Returns the value of a varint field.
    pub fn uint64(&self) -> Result<u64, DecodeError> {
        match self.value {
            Value::Varint(value) => Ok(value),
            _ => Err(self.mismatch(WireType::Varint)),
        }
    }

    /// Returns the low 32 bits of a varint.
    pub fn uint32(&self) -> Result<u32, DecodeError> {
        Ok(self.uint64()? as u32)
    }

    /// Borrows the value of a length-delimited field.
    pub fn slice(&self) -> Result<&'a [u8], DecodeError> {
        Ok(&self.raw[self.range()?])
    }

    /// Returns the value of a length-delimited field, without copying it.
    pub fn bytes(&self) -> Result<Bytes, DecodeError> {
        Ok(self.raw.slice(self.range()?))
    }

    /// Returns a reader for a sub-message, map entry or packed block.
    pub fn reader(&self) -> Result<Reader<'a, STRICT>, DecodeError> {
        let Range { start: at, end } = self.range()?;
        let raw = self.raw;
        Ok(Reader { raw, at, end })
    }

    fn range(&self) -> Result<Range<usize>, DecodeError> {
        match &self.value {
            Value::Bytes(range) => Ok(range.clone()),
            _ => Err(self.mismatch(WireType::LengthDelimited)),
        }
    }

    fn mismatch(&self, expected: WireType) -> DecodeError {
        let found = self.wire_type;
        ErrorKind::WrongWireType { expected, found }.at(Some(self.number), self.offset)
    }
}

/// Writes a string or bytes field, even if it is empty.
#[inline]
pub fn put_bytes(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    encoding::encode_key(number, WireType::LengthDelimited, out);
    encoding::encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

/// Writes a varint field, even if it is 0.
#[inline]
pub fn put_varint(number: u32, value: u64, out: &mut Vec<u8>) {
    encoding::encode_key(number, WireType::Varint, out);
    encoding::encode_varint(value, out);
}

/// Returns the number of bytes that [`put_bytes`] writes for a value of this length.
#[inline]
pub const fn bytes_len(number: u32, length: usize) -> usize {
    encoding::key_len(number) + encoding::encoded_len_varint(length as u64) + length
}

/// Returns the number of bytes that [`put_varint`] writes.
#[inline]
pub const fn varint_len(number: u32, value: u64) -> usize {
    encoding::key_len(number) + encoding::encoded_len_varint(value)
}
