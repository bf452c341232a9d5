//! The grammar of protobuf fields, well-formed and malformed, from which the wire models build their inputs.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::violation::braced;

/// The largest field number whose key fits 32 bits.
pub(crate) const MAX_NUMBER: u64 = (1 << 29) - 1;

/// A field's number and value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Field(pub(crate) u64, pub(crate) Value);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Value {
    Varint(u64),
    Text(String),
    Message(Vec<Field>),
    Fixed32,
    Fixed64,
    /// A protobuf group that contains a varint field and a nested group.
    Group,
    /// A varint of ten bytes in which only bit 64 is set.
    Overflowing,
    /// A varint that never ends: this number of continuation bytes at the end of the input.
    Unterminated(usize),
    /// A length-delimited value that declares two bytes, of which the input contains only one.
    Truncated,
    /// A field key with this wire type and no value after it.
    BareKey(u8),
}

pub(crate) fn varint(value: u64) -> Vec<u8> {
    match value {
        0..128 => vec![value as u8],
        _ => [vec![128 + (value % 128) as u8], varint(value / 128)].concat(),
    }
}

pub(crate) fn encode(fields: &[Field]) -> Vec<u8> {
    fields.iter().flat_map(Field::encode).collect()
}

/// Encodes a length-delimited field.
pub(crate) fn delimited(number: u64, payload: &[u8]) -> Vec<u8> {
    [
        &varint(8 * number + 2),
        &varint(payload.len() as u64),
        payload,
    ]
    .concat()
}

/// Returns unknown fields of every wire type, and every kind of malformed field.
pub(crate) fn unusual() -> Vec<Field> {
    use Value::{BareKey, Fixed32, Fixed64, Group, Overflowing, Truncated, Unterminated, Varint};
    let values = [
        Fixed32,
        Fixed64,
        Group,
        Overflowing,
        Unterminated(9),
        Unterminated(10),
        Truncated,
        BareKey(4),
        BareKey(6),
    ];
    let mut fields = Vec::from(values.map(|value| Field(9, value)));
    fields.extend([0, MAX_NUMBER, MAX_NUMBER + 1].map(|number| Field(number, Varint(u64::MAX))));
    fields.push(Field(MAX_NUMBER, BareKey(7)));
    fields
}

impl Field {
    pub(crate) fn wire_type(&self) -> u8 {
        match self.1 {
            Value::Varint(_) | Value::Overflowing | Value::Unterminated(_) => 0,
            Value::Fixed64 => 1,
            Value::Text(_) | Value::Message(_) | Value::Truncated => 2,
            Value::Group => 3,
            Value::Fixed32 => 5,
            Value::BareKey(wire_type) => wire_type,
        }
    }

    pub(crate) fn key(&self) -> Vec<u8> {
        varint(8 * self.0 + u64::from(self.wire_type()))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let value = match &self.1 {
            Value::Text(text) => return delimited(self.0, text.as_bytes()),
            Value::Message(fields) => return delimited(self.0, &encode(fields)),
            Value::Varint(value) => varint(*value),
            Value::Fixed32 => vec![0; 4],
            Value::Fixed64 => vec![0; 8],
            Value::Group => [vec![0x0b, 0x0c, 0x08, 0], varint(8 * self.0 + 4)].concat(),
            Value::Overflowing => [vec![128; 9], vec![2]].concat(),
            Value::Unterminated(bytes) => vec![128; *bytes],
            Value::Truncated => vec![2, 0],
            Value::BareKey(_) => Vec::new(),
        };
        [self.key(), value].concat()
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "field {} = ", self.0)?;
        match &self.1 {
            Value::Varint(value) => write!(f, "{value}"),
            Value::Text(text) if text.len() > 16 => write!(f, "a string of {} bytes", text.len()),
            Value::Text(text) => write!(f, "{text:?}"),
            Value::Message(fields) => f.write_str(&braced(fields)),
            Value::Fixed32 => f.write_str("a fixed 32-bit value"),
            Value::Fixed64 => f.write_str("a fixed 64-bit value"),
            Value::Group => f.write_str("a group"),
            Value::Overflowing => f.write_str("a varint that overflows 64 bits"),
            Value::Unterminated(bytes) => write!(f, "an unterminated varint of {bytes} bytes"),
            Value::Truncated => f.write_str("a truncated string"),
            Value::BareKey(wire_type) => write!(f, "wire type {wire_type} without a value"),
        }
    }
}
