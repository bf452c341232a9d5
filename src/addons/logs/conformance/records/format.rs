//! The formats of logs: their names, their detection and their readers.

use std::io::BufRead;

use concord_search::readable::cut;
use concord_trace::Syntax;

use super::edn::Purpose;
use super::input::Input;
use super::json::{self, Dialect};
use super::lines::ByLine;
use super::regex::{Matches, Pattern};
use super::sequence::{EdnMaps, JsonArray, JsonObjects};
use super::{Reader, itf, jepsen, logfmt, otlp};

/// The format of a log.
#[derive(Clone, Debug, Default)]
pub enum Format {
    /// Detects the format from the first bytes: JSON Lines, a JSON array, EDN, Jepsen's text log, OTLP or ITF.
    #[default]
    Auto,
    /// Detects the format like `Auto`, for a history, whose values keep more of their types.
    History,
    /// JSON Lines, indented JSON objects or one JSON array.
    Json,
    /// The output of Go's `slog.JSONHandler` or `slog.TextHandler`.
    Slog,
    /// The JSON output of `tracing-subscriber`.
    Tracing,
    Otlp,
    Edn,
    Jepsen,
    Logfmt,
    Itf,
    Regex(Pattern),
}

impl Format {
    /// Returns the format that the keys `format` and `pattern` of a mapping select.
    pub(crate) fn named(name: Option<&str>, pattern: Option<&str>) -> Result<Format, String> {
        Ok(match (name, pattern) {
            (None | Some("regex"), Some(pattern)) => Format::Regex(Pattern::new(pattern)?),
            (Some(name), Some(_)) => {
                return Err(format!(
                    "`pattern` requires the format `regex`, not `{name}`"
                ));
            }
            (None | Some("auto"), None) => Format::Auto,
            (Some("json"), None) => Format::Json,
            (Some("slog"), None) => Format::Slog,
            (Some("tracing"), None) => Format::Tracing,
            (Some("otlp"), None) => Format::Otlp,
            (Some("edn"), None) => Format::Edn,
            (Some("jepsen"), None) => Format::Jepsen,
            (Some("logfmt"), None) => Format::Logfmt,
            (Some("itf"), None) => Format::Itf,
            (Some("regex"), None) => return Err("the format `regex` requires a `pattern`".into()),
            (Some(name), None) => {
                return Err(format!(
                    "unknown variant `{name}` of `format`, expected one of `auto`, `json`, `slog`, `tracing`, \
                     `otlp`, `edn`, `jepsen`, `logfmt`, `itf`, `regex`"
                ));
            }
        })
    }

    pub(super) fn reader<'a>(
        &self,
        detected: Detected,
        head: &[u8],
        text: Box<dyn BufRead + 'a>,
    ) -> Box<dyn Reader + 'a> {
        use Detected::{Itf, Other, Otlp};
        let json = |dialect: Dialect, text| -> Box<dyn Reader + 'a> {
            match detected {
                Other(Syntax::JsonArray) => Box::new(JsonArray::new(Input::new(text), dialect)),
                Other(Syntax::Json) if json::is_indented(head) => {
                    Box::new(JsonObjects::new(Input::new(text), dialect))
                }
                _ => Box::new(ByLine::new(text, move |line, position, output| {
                    json::read_line(dialect, line, position, output)
                })),
            }
        };
        let purpose = match self {
            Format::History => Purpose::History,
            _ => Purpose::Validation,
        };
        match (self, detected) {
            (Format::Otlp, _) | (Format::Auto | Format::History, Otlp) => {
                Box::new(otlp::Exports::new(Input::new(text)))
            }
            (Format::Itf, _) | (Format::Auto | Format::History, Itf) => {
                Box::new(itf::Trace::new(Input::new(text)))
            }
            (Format::Edn, _) | (Format::Auto | Format::History, Other(Syntax::Edn)) => {
                Box::new(EdnMaps::new(Input::new(text), purpose))
            }
            (Format::Jepsen, _) | (Format::Auto | Format::History, Other(Syntax::Jepsen)) => {
                let log = jepsen::Log::new(purpose);
                Box::new(ByLine::new(text, move |line, position, output| {
                    log.read_line(line, position, output)
                }))
            }
            (Format::Logfmt, _) | (Format::Slog, Other(Syntax::Logfmt)) => {
                Box::new(ByLine::new(text, logfmt::read_line))
            }
            (Format::Regex(pattern), _) => Box::new(Matches::new(text, pattern.clone())),
            (Format::Auto | Format::History | Format::Json | Format::Slog, _) => {
                json(Dialect::Plain, text)
            }
            (Format::Tracing, _) => json(Dialect::Tracing, text),
        }
    }

    /// Returns an error message if the log that begins with `head` appears to have another format.
    pub(super) fn mismatch(&self, detected: Detected, head: &[u8]) -> Option<String> {
        use Detected::{Itf, Other, Otlp};
        use Syntax::{Csv, Edn, Jepsen, Json, JsonArray, Logfmt, Text};
        let expected = match (self, detected) {
            // Binary data has no format to name.
            (_, Other(Text)) if head.contains(&0) => return None,
            (Format::Auto | Format::History, Other(Logfmt | Csv | Text)) => "",
            (Format::Auto | Format::History | Format::Regex(_), _)
            | (Format::Json | Format::Slog | Format::Tracing, Other(Json | JsonArray))
            | (Format::Slog | Format::Logfmt, Other(Logfmt))
            | (Format::Logfmt | Format::Jepsen, Other(Text))
            | (Format::Otlp, Otlp)
            | (Format::Itf, Itf)
            | (Format::Edn, Other(Edn))
            | (Format::Jepsen, Other(Jepsen)) => return None,
            // The detection knows only the usual first keys, so the reader's error is more precise.
            (Format::Otlp | Format::Itf, Other(Json)) => return None,
            (Format::Json | Format::Slog | Format::Tracing, _) => "expected JSON Lines, but ",
            (Format::Otlp, _) => "expected OTLP JSON, but ",
            (Format::Itf, _) => "expected an ITF trace, but ",
            (Format::Edn, _) => "expected EDN, but ",
            (Format::Jepsen, _) => "expected a Jepsen text log, but ",
            (Format::Logfmt, _) => "expected logfmt, but ",
        };
        let named = |found: &str, name| {
            (
                found.to_owned(),
                format!("`format = \"{name}\"` in a mapping"),
            )
        };
        let (found, advice) = match detected {
            Otlp => named("OTLP JSON", "otlp"),
            Itf => named("an ITF trace", "itf"),
            Other(syntax @ (Json | JsonArray)) => named(syntax.name(), "json"),
            Other(Edn) => named(Edn.name(), "edn"),
            Other(Jepsen) => named(Jepsen.name(), "jepsen"),
            Other(Logfmt) => named(Logfmt.name(), "logfmt"),
            Other(syntax @ (Csv | Text)) => {
                let head = String::from_utf8_lossy(head);
                let start = head.trim_start().lines().next().unwrap_or_default();
                let found = format!(
                    "{} that begins with {:?}",
                    syntax.name(),
                    cut(start.to_owned(), 20)
                );
                let advice = "a mapping whose `pattern` has a named group for each field, such as \
                              `pattern = '(?<host>\\S+) (?<event>.*)'`";
                (found, advice.to_owned())
            }
        };
        Some(match self {
            Format::History => format!(
                "this is {found}, expected JSON Lines, a JSON array, EDN or Jepsen's text log: read it with {advice}"
            ),
            _ => format!("{expected}this is {found}: read it with {advice}"),
        })
    }
}

/// The format that the first bytes of a log indicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detected {
    Otlp,
    Itf,
    Other(Syntax),
}

impl Detected {
    pub(super) fn of(head: &[u8]) -> Self {
        let syntax = Syntax::guess(head);
        if syntax != Syntax::Json {
            return Detected::Other(syntax);
        }
        let (keys, is_complete) = json::first_keys(head);
        if keys.first().is_some_and(|key| otlp::is_signal(key)) {
            Detected::Otlp
        } else if itf::is_trace(&keys, is_complete) {
            Detected::Itf
        } else {
            Detected::Other(syntax)
        }
    }
}
