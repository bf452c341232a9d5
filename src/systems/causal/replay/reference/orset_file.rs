//! Upstream's OR-set file (spec 5): alternating base64 values and tags, joined by semicolons, without a newline. An
//! empty file is an empty set.

use std::collections::BTreeMap;

use super::text::{self, Decoder, Error, Place};
use crate::Name;
use crate::replay::base64;

/// Formats a map from tags to values, sorted by tag.
///
/// # Errors
/// `unrepresentable_field` for a tag with a bar, semicolon, CR or LF.
pub fn format(elements: &BTreeMap<Name, Name>) -> Result<String, Error> {
    let mut room = 0;
    for (at, (tag, value)) in elements.iter().enumerate() {
        text::check_field(tag, PART, Place::Piece(at))?;
        room += base64::encoded_len(value.len()) + tag.len() + 2;
    }
    let mut out = String::with_capacity(room);
    for (tag, value) in elements {
        if !out.is_empty() {
            out.push(';');
        }
        text::push_pair(&mut out, value, tag);
    }
    Ok(out)
}

/// Parses an OR-set file into a map from tags to values. If a tag occurs twice, the last value wins.
///
/// # Errors
/// In order of precedence: `invalid_utf8`, `odd_element_count`, `value_base64`, and `invalid_utf8` for a decoded value.
pub fn parse(raw: &[u8]) -> Result<BTreeMap<Name, Name>, Error> {
    let pairs = match text::utf8(raw, PART)? {
        "" => return Ok(BTreeMap::new()),
        pairs => pairs,
    };
    let mut decoder = Decoder::default();
    let pairs = decoder.even_pairs(pairs, PART)?;
    let elements = pairs.into_iter().map(|pair| (pair.tag, pair.value));
    decoder.finish(elements.collect())
}

const PART: &str = "OR-set file";
