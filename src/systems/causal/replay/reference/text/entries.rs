//! The text encoding of vector clocks: `name:number` entries, joined by semicolons (spec 3.1 and 5).

use std::collections::BTreeMap;
use std::fmt::{Display, Write};

use super::{Error, Kind, Place};
use crate::Name;
use crate::group::is_legal;

const PART: &str = "clock";

/// Appends formatted clock entries in iteration order.
pub(crate) fn push_entries<'a>(
    out: &mut String,
    entries: impl IntoIterator<Item = (&'a str, impl Display)>,
) {
    for (at, (name, value)) in entries.into_iter().enumerate() {
        if at > 0 {
            out.push(';');
        }
        write!(out, "{name}:{value}").expect("a string takes everything");
    }
}

/// Checks that all names are valid node names.
pub(crate) fn check_names(entries: &BTreeMap<Name, i64>) -> Result<(), Error> {
    match entries.keys().position(|name| !is_legal(name)) {
        Some(at) => Err(illegal(PART, Place::Piece(at))),
        None => Ok(()),
    }
}

/// Returns the error for an invalid node name.
pub(crate) const fn illegal(part: &'static str, place: Place) -> Error {
    Error::new(Kind::UnrepresentableField, part, place)
        .expecting("a name that is not empty, without bar, colon, semicolon, CR and LF")
}

/// Parses clock entries, using `number` for the values. If a name occurs twice, the last entry wins. `numbers`
/// describes the valid values in errors.
pub(crate) fn parse_entries(
    text: &str,
    number: impl Fn(&str) -> Option<i64>,
    numbers: &'static str,
) -> Result<BTreeMap<Name, i64>, Error> {
    let mut entries = BTreeMap::new();
    for (at, entry) in text.split(';').enumerate() {
        let wrong = |kind| Error::new(kind, PART, Place::Piece(at));
        let mut pieces = entry.split(':');
        let (Some(name), Some(value)) = (pieces.next(), pieces.next()) else {
            return Err(wrong(Kind::InvalidVclockElement));
        };
        let Some(value) = number(value) else {
            return Err(wrong(Kind::InvalidVclockNumber).expecting(numbers));
        };
        entries.insert(Name::new(name), value);
    }
    Ok(entries)
}

/// Parses an `i64`: an optional sign followed only by digits (spec 3.1).
pub(crate) fn signed(text: &str) -> Option<i64> {
    text.parse().ok()
}

/// Describes the input that [`signed`] accepts, for error messages.
pub(crate) const SIGNED: &str = "a decimal integer in signed 64 bits";
