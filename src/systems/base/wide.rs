//! A `u64` that survives every format, for `#[serde(with = "concord_base::wide")]`.
//!
//! JavaScript rounds the integers of JSON beyond 2^53, and those of TOML end at 2^63. A human-readable format therefore
//! gets such a number as a decimal string. Both spellings are read, and a binary format always has a `u64`.

use std::fmt;

use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// JavaScript's `Number.MAX_SAFE_INTEGER`.
const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// A number in this form, for use inside an `Option` or a collection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Wide(#[serde(with = "self")] pub u64);

/// Writes a number, as a string if a reader of the format might round it.
#[inline]
pub fn serialize<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() && *number > MAX_SAFE_INTEGER {
        serializer.collect_str(number)
    } else {
        serializer.serialize_u64(*number)
    }
}

/// Reads a number in either spelling.
#[inline]
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    if deserializer.is_human_readable() {
        deserializer.deserialize_any(WideVisitor)
    } else {
        deserializer.deserialize_u64(WideVisitor)
    }
}

struct WideVisitor;

impl Visitor<'_> for WideVisitor {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an integer from 0 to 2^64-1, or its decimal digits as a string")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<u64, E> {
        Ok(number)
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<u64, E> {
        u64::try_from(number).map_err(|_| E::invalid_value(Unexpected::Signed(number), &self))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<u64, E> {
        text.parse()
            .map_err(|_| E::invalid_value(Unexpected::Str(text), &self))
    }
}
