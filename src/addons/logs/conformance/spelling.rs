//! Recognizes misspelled names of fields, which would otherwise count as absent.

use strsim::osa_distance;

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
    let numbering = |text: &str| text.replace(|char: char| char.is_ascii_alphabetic(), "");
    // Short names are all alike, and a digit numbers a field.
    written == name
        || written.len().max(name.len()) > 3
            && osa_distance(&written, &name) == 1
            && numbering(&written) == numbering(&name)
}

pub(super) fn error(written: &str, name: &str) -> String {
    format!("the field `{name}` is missing, but there is `{written}`: one of them is misspelled")
}
