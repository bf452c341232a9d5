//! Classifies calls and replies by the conventions of Maelstrom, of serde's enums and of common JSON interfaces.

use serde_json::{Map, Value};

use crate::operations::KEY_DOES_NOT_EXIST;

/// The fields that may name an operation or an outcome.
const TAGS: [&str; 7] = ["type", "op", "f", "method", "cmd", "kind", "status"];
const UPDATES: &str =
    "add append broadcast cas decrement delete incr increment insert put remove set update write";
/// The operations that change no data.
const READS: &str = "contains echo get init list lookup ping poll query read scan topology";
const FAILURES: &str = "aborted busy denied err error fail failed failure nack redirect refused rejected timeout unavailable";

/// The effect that the name of an operation suggests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Intent {
    Read,
    Update,
    Unknown,
}

impl Intent {
    /// Returns the intent of the first known word, so that `read_set` is a read. In `get_and_set`, the last part counts.
    pub(super) fn of(name: &str) -> Self {
        let last = name.rsplit("_and_").next().unwrap_or(name);
        for word in last.split('_') {
            if is_among(word, UPDATES) {
                return Intent::Update;
            }
            if is_among(word, READS) {
                return Intent::Read;
            }
        }
        Intent::Unknown
    }
}

fn is_among(word: &str, words: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

/// Returns the name of a call or a reply in snake case, without arguments. It is empty if there is none.
pub(super) fn name(value: &Value) -> String {
    let tag = match value {
        Value::Object(fields) => {
            let variant = fields.keys().next().filter(|_| fields.len() == 1);
            let tag = TAGS.iter().find_map(|tag| fields.get(*tag)?.as_str());
            tag.or(variant.map(String::as_str))
        }
        Value::Array(items) => items.first().and_then(Value::as_str),
        _ => value.as_str(),
    };
    let mut name = String::new();
    let mut follows_lowercase = false;
    for char in tag.unwrap_or_default().chars() {
        match char {
            'A'..='Z' if follows_lowercase => name.extend(['_', char.to_ascii_lowercase()]),
            'A'..='Z' | 'a'..='z' => name.push(char.to_ascii_lowercase()),
            '_' | '-' => name.push('_'),
            _ => break,
        }
        follows_lowercase = char.is_ascii_lowercase();
    }
    // A single letter is a value, such as a fresh one.
    if name.len() == 1 { String::new() } else { name }
}

/// Returns whether a reply says that its call has failed, or may have. A word that it repeats from the name of the call,
/// as in `set_timeout_ok`, says nothing.
pub(super) fn is_failure(call_name: &str, reply: &Value) -> bool {
    if let Some(error) = reply.get("error").or(reply.get("err")) {
        // Go writes the zero value if there is no error, and a status of gRPC has the code 0.
        let code = error.get("code").unwrap_or(error);
        let is_empty = code.as_object().is_some_and(Map::is_empty)
            || code.as_array().is_some_and(Vec::is_empty);
        return !(code.is_null()
            || is_empty
            || *code == ""
            || *code == false
            || *code == 0
            || name(code) == "ok");
    }
    let name = name(reply);
    let is_repeated = |word| word != name && call_name.split('_').any(|other| other == word);
    let mut own_words = name.split('_').filter(|word| !is_repeated(*word));
    reply["ok"] == false
        || reply["success"] == false
        || is_among(
            &name,
            "no_leader no_quorum not_leader not_primary not_ready",
        )
        || own_words.any(|word| is_among(word, FAILURES))
}

/// Returns whether a failure says that a key is missing, which is a result if the call is a read.
pub(super) fn is_absence(reply: &Value) -> bool {
    let text = reply
        .to_string()
        .to_lowercase()
        .replace([' ', '_', '-'], "");
    let phrases = ["notfound", "notexist", "nosuch", "missing"];
    reply["code"] == KEY_DOES_NOT_EXIST || phrases.iter().any(|phrase| text.contains(phrase))
}
