//! Recognizes misspelled names of fields, which would otherwise count as absent.

/// The words that are one edit away from the name of a field that concord reads, and have a meaning of their own.
const WORDS: [&str; 9] = [
    "alter", "argc", "argv", "click", "lines", "received", "receiver", "seeds", "event",
];

/// Returns whether `written` is probably meant to be `name`: the two differ in case and separators, and in at most one
/// missing, added, replaced or transposed letter after the first.
pub(super) fn is_misspelled(written: &str, name: &str) -> bool {
    let initial = |text: &str| text.bytes().next().map(|byte| byte.to_ascii_lowercase());
    if written == name || initial(written) != initial(name) || WORDS.contains(&written) {
        return false;
    }
    let [written, name] = [written, name].map(|text| text.to_lowercase().replace(['_', '-'], ""));
    let mut one = written.as_bytes();
    let mut other = name.as_bytes();
    while !one.is_empty() && one.first() == other.first() {
        one = &one[1..];
        other = &other[1..];
    }
    while !one.is_empty() && one.last() == other.last() {
        one = &one[..one.len() - 1];
        other = &other[..other.len() - 1];
    }
    let is_edit = match (one, other) {
        ([], []) => return true,
        ([a, b], [c, d]) => a == d && b == c,
        _ => one.len() <= 1 && other.len() <= 1,
    };
    // Short names are all alike, and a digit numbers a field.
    is_edit
        && written.len().max(name.len()) > 3
        && one.iter().chain(other).all(u8::is_ascii_alphabetic)
}

pub(super) fn error(written: &str, name: &str) -> String {
    format!("the field `{name}` is missing, but there is `{written}`: one of them is misspelled")
}
