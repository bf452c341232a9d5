//! Guesses the syntax of a log from its first bytes.

use serde::de::IgnoredAny;

/// The syntax of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Syntax {
    /// JSON objects, or an empty file.
    Json,
    /// One JSON array.
    JsonArray,
    /// EDN maps, alone or in a vector or list.
    Edn,
    /// Jepsen's log or its `history.txt`.
    Jepsen,
    /// `key=value` pairs.
    Logfmt,
    /// Cells separated by commas, semicolons or tabs.
    Csv,
    /// Plain text in none of the other syntaxes.
    Text,
}

impl Syntax {
    /// Returns the syntax of the log that begins with `head`.
    #[must_use]
    pub fn guess(head: &[u8]) -> Self {
        let head = String::from_utf8_lossy(head);
        let head = head.trim_start().trim_end_matches('\0');
        let line = head.split(['\n', '\r']).next().unwrap_or_default();
        if is_edn(head) {
            Self::Edn
        } else if head.is_empty() || head.starts_with('{') {
            Self::Json
        } else if is_json_array(head) {
            Self::JsonArray
        } else if head.split(['\n', '\r']).any(is_jepsen) {
            Self::Jepsen
        } else if line.split_once('=').is_some_and(|(key, _)| is_name(key)) {
            Self::Logfmt
        } else if is_csv(line) {
            Self::Csv
        } else {
            Self::Text
        }
    }

    /// Returns the name of the syntax, for error messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Json => "JSON Lines",
            Self::JsonArray => "a JSON array",
            Self::Edn => "EDN",
            Self::Jepsen => "a Jepsen text log",
            Self::Logfmt => "logfmt",
            Self::Csv => "CSV",
            Self::Text => "plain text",
        }
    }
}

fn is_name(text: &str) -> bool {
    let is_allowed = |char: char| char.is_alphanumeric() || "_-./:@".contains(char);
    !text.is_empty() && text.chars().all(is_allowed)
}

/// Returns whether the text begins like EDN: a map with a keyword key, after any comments, one opening bracket and one
/// tag.
fn is_edn(head: &str) -> bool {
    let rest = skip_comments(head);
    let rest = skip_comments(rest.strip_prefix(['[', '(']).unwrap_or(rest));
    let Some((tag, map)) = rest.split_once('{') else {
        return false;
    };
    let is_tag = |tag: &str| tag.strip_prefix('#').is_some_and(is_name);
    (tag.is_empty() || is_tag(tag.trim_end())) && skip_comments(map).starts_with(':')
}

fn skip_comments(text: &str) -> &str {
    let mut text = text.trim_start();
    while text.starts_with(';') {
        let (_, rest) = text.split_once(['\n', '\r']).unwrap_or_default();
        text = rest.trim_start();
    }
    text
}

/// Returns whether the text begins a JSON array, and not a text log with `[INFO]` or `[2024-01-01]`.
fn is_json_array(head: &str) -> bool {
    head.strip_prefix('[').is_some_and(|rest| {
        rest.trim_start().starts_with('{')
            || serde_json::from_str(head).map_or_else(|error| error.is_eof(), |IgnoredAny| true)
    })
}

fn is_jepsen(line: &str) -> bool {
    let is_logger = |word: &str| {
        let name = word.trim_end_matches(':').strip_prefix("jepsen.");
        matches!(name, Some("util" | "print" | "core" | "cli"))
    };
    let second = line.split_whitespace().nth(1);
    // An invocation may follow any prefix, such as a time.
    let mut invocations = line.split_whitespace().zip(line.split_whitespace().skip(1));
    matches!(second, Some(":invoke" | ":ok" | ":fail" | ":info"))
        || invocations.any(|(process, kind)| kind == ":invoke" && process.parse::<i64>().is_ok())
        || line.split_whitespace().any(is_logger)
}

/// Returns whether a line looks like CSV. Prose has commas too, so unquoted cells must be single words.
fn is_csv(line: &str) -> bool {
    let is_cell = |cell: &str| cell.is_empty() || is_name(cell) || cell.contains('"');
    let is_quoted = line.starts_with('"') && line.ends_with('"');
    [',', ';', '\t'].into_iter().any(|separator| {
        line.contains(separator)
            && (is_quoted || !line.contains(' ') && line.split(separator).all(is_cell))
    })
}
