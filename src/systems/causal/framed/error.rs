//! Decoding errors of the framed profile.

use thiserror::Error;

/// A malformed frame (spec 4.1) or message (spec 4.2), with the error's position.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
#[error("{} at byte {offset}{}: {reason}", .reason.code(), of(.field))]
pub struct Error {
    /// The rule that the input violates.
    pub reason: Reason,
    /// The number of the innermost field being read. `None` for errors in frames and field keys.
    pub field: Option<u32>,
    /// The offset of the invalid length, key or value in the decoder's input.
    pub offset: usize,
}

/// The ways in which a frame or message can be malformed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
pub enum Reason {
    /// A frame does not start with a decimal length and `;`.
    #[error("expected a length in decimal digits and ';'")]
    NoLength,
    /// A frame's length exceeds `i64::MAX`.
    #[error("expected a length up to 9223372036854775807")]
    LengthTooLarge,
    /// The input ends within, or before, the digits of a length.
    #[error("expected the rest of a length in decimal digits and ';', but the input ends")]
    UnfinishedLength,
    /// The input ends within the body of a frame.
    #[error("expected a body of {expected} bytes, but {left} are left")]
    UnfinishedBody {
        /// The body length that the frame declares.
        expected: u64,
        /// The number of bytes after the length prefix.
        left: usize,
    },
    /// A varint is truncated, longer than 10 bytes, or wider than 64 bits.
    #[error(
        "expected a varint of at most 10 bytes and 64 bits that ends before the message around it"
    )]
    Varint,
    /// A field key exceeds 32 bits.
    #[error("expected the key of a field of at most 32 bits, found {0}")]
    KeyTooLarge(u64),
    /// A field has the invalid number 0.
    #[error("expected a field number from 1, found 0")]
    FieldZero,
    /// A field has a wire type that proto3 does not allow: 3 or 4 (groups), 6 or 7.
    #[error("expected wire type 0, 1, 2 or 5, found {0}")]
    WireType(u8),
    /// A known field has the wrong wire type.
    #[error("expected wire type {expected} in this field, found {found}")]
    OtherWireType {
        /// The wire type in the schema.
        expected: u8,
        /// The wire type found in the input.
        found: u8,
    },
    /// A value extends past the end of the enclosing message or map entry.
    #[error("expected a value of {expected} bytes, but {left} are left of the message around it")]
    UnfinishedValue {
        expected: u64,
        /// The number of bytes left in the enclosing message.
        left: usize,
    },
    /// A string is not UTF-8.
    #[error("expected a string in UTF-8")]
    Utf8,
}

impl Error {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        self.reason.code()
    }
}

impl Reason {
    /// Returns the error code used in traces: `invalid_frame_length`, `truncated_frame` or `invalid_protobuf`.
    pub const fn code(self) -> &'static str {
        match self {
            Self::NoLength | Self::LengthTooLarge => "invalid_frame_length",
            Self::UnfinishedLength | Self::UnfinishedBody { .. } => "truncated_frame",
            Self::Varint
            | Self::KeyTooLarge(_)
            | Self::FieldZero
            | Self::WireType(_)
            | Self::OtherWireType { .. }
            | Self::UnfinishedValue { .. }
            | Self::Utf8 => "invalid_protobuf",
        }
    }
}

fn of(field: &Option<u32>) -> String {
    field.map_or_else(String::new, |number| format!(" (field {number})"))
}
