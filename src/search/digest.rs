//! Digests that identify states in saved files.

use std::fmt::{Debug, Write as _};

use serde::Serialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

/// Returns a state's digest in 16 hex digits: the first 64 bits of the SHA-256 of its compact JSON with sorted keys.
///
/// The digest is stable across platforms and versions. A state that has no JSON form, such as one with non-string map
/// keys, is digested by its `Debug` text instead.
pub fn digest<S: Serialize + Debug>(state: &S) -> String {
    digest_erased(state, state)
}

fn digest_erased(state: &dyn erased_serde::Serialize, debug: &dyn Debug) -> String {
    let text = match to_json(state) {
        Ok(mut value) => {
            // Does nothing unless a dependency makes maps keep the order of insertion.
            value.sort_all_objects();
            value.to_string()
        }
        Err(_) => format!("{debug:?}"),
    };
    first_digits(&Sha256::digest(text.as_bytes()))
}

/// Converts a value to JSON through one serializer, which is not compiled again for each type.
pub(crate) fn to_json(value: &dyn erased_serde::Serialize) -> serde_json::Result<Value> {
    serde_json::to_value(value)
}

/// Returns the first 16 hex digits of a hash.
pub fn first_digits(hash: &[u8]) -> String {
    hash.iter().take(8).fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").expect("a string can be written to");
        hex
    })
}
