//! Parsing and formatting errors of the text profile.

use std::fmt;

use thiserror::Error;

/// The kind of a parsing or formatting error in the text format.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The input, or its decoded base64, is not UTF-8.
    InvalidUtf8,
    /// A message line has fewer than three `|`-separated parts (spec 3.1).
    InvalidSyncMessage,
    /// A message line has an empty sender (spec 3.1).
    MissingSender,
    /// A clock entry has no colon (spec 3.1 and 5).
    InvalidVclockElement,
    /// A clock entry's value is not a number in the allowed range (spec 3.1 and 5).
    InvalidVclockNumber,
    /// A payload has no `|` after its operation name (spec 3.3).
    NotEnoughPipes,
    /// An operation has the wrong number of `|`-separated parts (spec 3.3).
    PipeCount,
    /// A mailbox name is not valid base64 (spec 3.3).
    MailboxBase64,
    /// A list of `value;tag` pairs has fewer than two `;`-separated fields (spec 3.3).
    TooFewSemicolons,
    /// A list of `value;tag` pairs has an odd number of `;`-separated fields (spec 3.3 and 5).
    OddElementCount,
    /// A single OR-set element has the wrong number of `;`-separated fields (spec 3.3).
    ElementSemicolons,
    /// The number of fields in a list of `value;tag;contents` triples is not a multiple of three (spec 3.3).
    NotDivisibleByThree,
    /// An OR-set element's value is not valid base64 (spec 3.3 and 5).
    ValueBase64,
    /// A mail's contents are not valid base64 (spec 3.3).
    ContentsBase64,
    /// A list of elements to format is empty, which the format cannot represent (spec 3.3).
    EmptyElements,
    /// A field to format could not be parsed back, for example because it has a separator (spec 3.1, 3.3 and 5).
    UnrepresentableField,
    /// A byte range of an area file is malformed, negative, reversed or out of order (spec 5).
    InvalidArea,
}

/// The position of an error within its part of the text. Indices start at 0.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Place {
    /// The error concerns the whole part, not one position in it.
    All,
    /// The offset of the first invalid byte.
    Byte(usize),
    /// The index of the invalid field between separators or, when formatting, of the element, clock entry or range.
    Piece(usize),
    /// The number of separated fields found, when a different number was expected.
    Count(usize),
}

/// An error in parsing or formatting the text format.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Error, serde::Serialize)]
#[error("{}: {part}{place}: expected {expected}", .kind.code())]
pub struct Error {
    kind: Kind,
    part: &'static str,
    place: Place,
    expected: &'static str,
}

impl Error {
    /// Creates an error with the default description of the expected input for `kind`.
    pub(crate) const fn new(kind: Kind, part: &'static str, place: Place) -> Self {
        Self {
            kind,
            part,
            place,
            expected: kind.expected(),
        }
    }

    /// Replaces the description of the expected input.
    pub(crate) const fn expecting(self, expected: &'static str) -> Self {
        Self { expected, ..self }
    }

    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        self.kind.code()
    }

    /// Returns the kind of the error.
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns the name of the invalid part, such as `clock`.
    pub const fn part(&self) -> &'static str {
        self.part
    }

    /// Returns the error's position within the part that [`Self::part`] names.
    pub const fn place(&self) -> Place {
        self.place
    }

    /// Returns a description of the expected input.
    pub const fn expected(&self) -> &'static str {
        self.expected
    }
}

impl Kind {
    /// Returns the error code used in traces.
    pub const fn code(self) -> &'static str {
        match self {
            Self::InvalidUtf8 => "invalid_utf8",
            Self::InvalidSyncMessage => "invalid_sync_message",
            Self::MissingSender => "missing_sender",
            Self::InvalidVclockElement => "invalid_vclock_element",
            Self::InvalidVclockNumber => "invalid_vclock_number",
            Self::NotEnoughPipes => "not_enough_pipes",
            Self::PipeCount => "pipe_count",
            Self::MailboxBase64 => "mailbox_base64",
            Self::TooFewSemicolons => "too_few_semicolons",
            Self::OddElementCount => "odd_element_count",
            Self::ElementSemicolons => "element_semicolons",
            Self::NotDivisibleByThree => "not_divisible_by_three",
            Self::ValueBase64 => "value_base64",
            Self::ContentsBase64 => "contents_base64",
            Self::EmptyElements => "empty_elements",
            Self::UnrepresentableField => "unrepresentable_field",
            Self::InvalidArea => "invalid_area",
        }
    }

    const fn expected(self) -> &'static str {
        match self {
            Self::InvalidUtf8 => "UTF-8",
            Self::InvalidSyncMessage => "three parts, sender, clock and payload, between bars",
            Self::MissingSender => "a name",
            Self::InvalidVclockElement => "a name, a colon and a number",
            Self::InvalidVclockNumber => "a decimal integer in signed 64 bits",
            Self::NotEnoughPipes => "an operation word and a bar",
            Self::PipeCount => "another number of parts between bars",
            Self::TooFewSemicolons => "at least one value and tag",
            Self::OddElementCount => "values and tags in turn",
            Self::ElementSemicolons => "exactly the pieces of one element",
            Self::NotDivisibleByThree => "value, tag and contents in turn",
            Self::MailboxBase64 | Self::ValueBase64 | Self::ContentsBase64 => {
                "base64 with padding and nothing behind it"
            }
            Self::EmptyElements => "at least one element",
            Self::UnrepresentableField => "no bar, semicolon, CR or LF",
            Self::InvalidArea => "ranges start-end of bytes, in order and without overlap",
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => Ok(()),
            Self::Byte(at) => write!(out, " at byte {at}"),
            Self::Piece(at) => write!(out, ", piece {at}"),
            Self::Count(pieces) => write!(out, " of {pieces} pieces"),
        }
    }
}
