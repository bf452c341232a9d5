//! Digests that identify states in saved files.

use std::fmt::{Debug, Write as _};

use serde::Serialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::invalid::in_model;
use super::readable::{sort_sets, sorted_by_key};

/// The order in which a digest reads the elements of a set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sets {
    /// An order that is equal in every process, even for a hash set.
    Sorted,
    /// The set's own order, which earlier releases used.
    AsListed,
}

/// Returns a state's digest in 16 hex digits: the first 64 bits of the SHA-256 of its compact JSON with sorted keys
/// and sets.
///
/// The digest is stable across platforms and versions. A state that has no JSON form, such as one with non-string map
/// keys, is digested by its `Debug` text instead.
pub fn digest<S: Serialize + Debug>(state: &S) -> String {
    digest_erased(state, state, Sets::Sorted)
}

pub(crate) fn digest_erased(
    state: &dyn erased_serde::Serialize,
    debug: &dyn Debug,
    sets: Sets,
) -> String {
    let text = match to_json(state) {
        Ok(mut value) => {
            // Does nothing unless a dependency makes maps keep the order of insertion.
            value.sort_all_objects();
            if sets == Sets::Sorted {
                let mut contents = Vec::new();
                sort_sets(&debug_text(debug, Sets::AsListed), &mut |length, text| {
                    contents.push((length, sorted_digits(text)));
                });
                sort_arrays(&mut value, &contents);
            }
            value.to_string()
        }
        Err(_) => debug_text(debug, sets),
    };
    first_digits(&Sha256::digest(text.as_bytes()))
}

/// Returns the `Debug` text of a state on one line.
pub(crate) fn debug_text(state: &dyn Debug, sets: Sets) -> String {
    let text = in_model("the text of a state", || format!("{state:?}"));
    match sets {
        Sets::Sorted => sort_sets(&text, &mut |_, _| ()),
        Sets::AsListed => text,
    }
}

/// Sorts the arrays that stand for sets. Only the `Debug` text tells a set from a list, so an array counts as a set if it
/// has the length and the digits of one there. A set whose two forms have other digits keeps its order.
fn sort_arrays(value: &mut Value, sets: &[(usize, Vec<u8>)]) {
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|it| sort_arrays(it, sets)),
        Value::Array(items) => {
            items.iter_mut().for_each(|it| sort_arrays(it, sets));
            if sets.iter().all(|(length, _)| *length != items.len()) {
                return;
            }
            let text = String::from_iter(items.iter().map(Value::to_string));
            if sets.contains(&(items.len(), sorted_digits(&text))) {
                *items = sorted_by_key(items.drain(..), |item| {
                    let text = item.to_string();
                    (text.len(), text)
                });
            }
        }
        _ => {}
    }
}

fn sorted_digits(text: &str) -> Vec<u8> {
    let mut digits = Vec::from_iter(text.bytes().filter(u8::is_ascii_digit));
    digits.sort_unstable();
    digits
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
