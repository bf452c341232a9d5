//! Digests that identify states in saved files.

use std::fmt::{Debug, Write as _};

use serde::Serialize;
use sha2::{Digest, Sha256};

/// Sixteen hex digits that stand for a state: the first 64 bits of the SHA-256 of its JSON form with
/// sorted keys and without spaces. They depend on nothing but the state, so they stay the same
/// across platforms and versions. A state without a JSON form, such as one with a map whose keys are
/// no strings, is digested by its `Debug` form instead.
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

/// The first sixteen hex digits of a hash.
pub(crate) fn first_digits(hash: &[u8]) -> String {
    hash.iter().take(8).fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").expect("a string can be written to");
        hex
    })
}
