//! Escapes users' text, with one function for each kind of destination.
//!
//! All of them treat one set of characters as *hidden*: those that a terminal interprets, that reorder or break a
//! displayed line, or that XML forbids.

use std::borrow::Cow;

use xxhash_rust::xxh3::xxh3_64;

/// The start of GitHub's older form of a workflow command. The runner finds it anywhere in a line.
const COMMAND: &str = "##[";

/// The maximum size of a file's stem in bytes. File systems allow 255, and callers add numbers and an extension.
const MAX_STEM: usize = 230;

fn is_hidden(char: char) -> bool {
    let is_bidirectional = matches!(char, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let is_separator = matches!(char, '\u{2028}' | '\u{2029}');
    char.is_control() || is_bidirectional || is_separator || matches!(char, '\u{fffe}' | '\u{ffff}')
}

/// Escapes control characters, so that a terminal prints them instead of interpreting them.
///
/// Line breaks, bidirectional marks and the two noncharacters that XML forbids are escaped too. Backslashes are not, so a
/// second call changes nothing.
#[must_use]
pub fn visible(text: &str) -> String {
    let mut visible = String::with_capacity(text.len());
    for char in text.chars() {
        if is_hidden(char) {
            visible.extend(char.escape_default());
        } else {
            visible.push(char);
        }
    }
    visible
}

/// Escapes control characters except line breaks.
#[must_use]
pub fn visible_lines(text: &str) -> String {
    let lines = text.split('\n').map(visible);
    lines.collect::<Vec<_>>().join("\n")
}

/// Escapes text for a terminal or a CI log. A backslash breaks each of GitHub's workflow commands: `\::error::` and
/// `##\[error]`.
///
/// `style` is a marker that stands for ESC in the caller's own colours. The result does not depend on `GITHUB_ACTIONS`,
/// because a container's output reaches the log without that variable.
#[must_use]
pub fn terminal(text: &str, style: Option<&str>) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (index, line) in text.split('\n').enumerate() {
        if index > 0 {
            escaped.push('\n');
        }
        let line = visible(line).replace(COMMAND, "##\\[");
        // The runner skips indentation, and colours are stripped before it reads the line.
        let mut rest = line.trim_start();
        while let Some(styled) = style.and_then(|style| rest.strip_prefix(style)) {
            rest = styled.split_once('m').unwrap_or_default().1.trim_start();
        }
        escaped += &line[..line.len() - rest.len()];
        if rest.starts_with("::") {
            escaped.push('\\');
        }
        escaped += rest;
    }
    match style {
        Some(style) => escaped.replace(style, "\u{1b}"),
        None => escaped,
    }
}

/// Rewrites serialized JSON so that it is safe in a terminal, a CI log or a page. Its value does not change.
#[must_use]
pub fn json(document: &str) -> Cow<'_, str> {
    // Nodes pass every response through here. JSON has already escaped the control characters below the space.
    if document.bytes().all(|byte| byte < 0x7f && byte != b'#') {
        return Cow::Borrowed(document);
    }
    let mut escaped = String::with_capacity(document.len());
    for char in document.replace(COMMAND, "##\\u005b").chars() {
        if char > ' ' && is_hidden(char) {
            escaped += &format!("\\u{:04x}", u32::from(char));
        } else {
            escaped.push(char);
        }
    }
    Cow::Owned(escaped)
}

/// Escapes text for the content of an element of an SVG image.
#[must_use]
pub fn xml(text: &str) -> String {
    let text = visible(text).replace('&', "&amp;");
    let text = text.replace('<', "&lt;").replace('>', "&gt;");
    // Images are printed, and the console would put a backslash there.
    text.replace(COMMAND, "##&#91;")
}

/// Returns `name` if it can be the stem of a file. Otherwise returns its [`hashed_file_stem`].
#[must_use]
pub fn file_stem(name: &str) -> String {
    if name.len() > MAX_STEM || name.contains(is_reserved) {
        hashed_file_stem(name, name)
    } else {
        name.to_owned()
    }
}

/// Shortens `name`, replaces the characters that a file's name cannot have, and appends a hash of `identity`, which keeps
/// similar names apart.
#[must_use]
pub fn hashed_file_stem(name: &str, identity: &str) -> String {
    let hash = format!("-{:016x}", xxh3_64(identity.as_bytes()));
    let name = &name[..name.floor_char_boundary(MAX_STEM - hash.len())];
    name.replace(is_reserved, "_") + &hash
}

/// Returns whether a file's name must not have this character. Those of Windows are reserved everywhere, because files
/// travel in repositories, and GitHub's `upload-artifact` refuses a whole folder for one such name.
#[must_use]
pub fn is_reserved(char: char) -> bool {
    is_hidden(char) || "/\\<>:\"|?*".contains(char)
}
