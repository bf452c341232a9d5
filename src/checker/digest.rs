//! Digests that identify states in saved files.

use std::fmt::{Debug, Write as _};

use serde::Serialize;
use sha2::{Digest, Sha256};

/// Returns a state's digest in 16 hex digits: the first 64 bits of the SHA-256 of its compact JSON with sorted keys.
///
/// The digest is stable across platforms and versions. A state that has no JSON form, such as one with non-string map
/// keys, is digested by its `Debug` text instead.
pub fn digest<S: Serialize + Debug>(state: &S) -> String {
    let text = match serde_json::to_value(state) {
        Ok(mut value) => {
            // Does nothing unless a dependency makes maps keep the order of insertion.
            value.sort_all_objects();
            value.to_string()
        }
        Err(_) => format!("{state:?}"),
    };
    first_digits(&Sha256::digest(text.as_bytes()))
}

/// Returns the first 16 hex digits of a hash.
pub(crate) fn first_digits(hash: &[u8]) -> String {
    hash.iter().take(8).fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").expect("a string can be written to");
        hex
    })
}
