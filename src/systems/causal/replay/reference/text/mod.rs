//! The codec of the text profile: message lines, and the mailbox operations in their payloads (spec 3).
//!
//! Parsers never panic. They check in the order of the spec and report the first error. Time and memory are linear in
//! the input.

mod connection;
mod element;
mod entries;
mod error;
mod message;
mod operation;

pub use connection::{PING, connection_of, line_of};
pub use element::Triple;
pub(crate) use element::{Decoder, check_field, push_pair};
pub(crate) use entries::{SIGNED, check_names, parse_entries, push_entries, signed};
pub use error::{Error, Kind, Place};
pub use message::{Line, check_payload, format_message, format_message_unchecked, parse_message};
pub use operation::{Action, Operation, parse_op};

/// Decodes `raw` as UTF-8.
pub(crate) fn utf8<'a>(raw: &'a [u8], part: &'static str) -> Result<&'a str, Error> {
    std::str::from_utf8(raw)
        .map_err(|error| Error::new(Kind::InvalidUtf8, part, Place::Byte(error.valid_up_to())))
}
