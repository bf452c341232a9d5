//! Reads text logs with a regular expression whose named groups become fields, as ShiViz does.

use std::borrow::Cow;
use std::io::BufRead;

use concord_trace::TextLines;
use regex_lite::{Captures, Regex, RegexBuilder};
use serde_json::{Map, Value};

use super::{Output, Position, Reader, Stop, json, lines, literal};

/// Maximum size of one match in bytes.
pub(super) const MAX_MATCH: usize = 256 << 10;

/// A regular expression with at least one named group.
#[derive(Clone, Debug)]
pub struct Pattern(Regex);

impl Pattern {
    pub(super) fn new(pattern: &str) -> Result<Self, String> {
        let regex = compile("pattern", pattern)?;
        if regex.capture_names().flatten().next().is_none() {
            return Err(
                "`pattern` needs a named group for each field, as in `(?<host>\\S+)`".into(),
            );
        }
        Ok(Pattern(regex))
    }

    /// Returns the named groups of a match as a record's fields. Numbers, booleans and JSON are parsed.
    fn fields(&self, captures: &Captures<'_>) -> Map<String, Value> {
        let groups = self.0.capture_names().zip(captures.iter());
        let groups = groups.filter_map(|(name, group)| Some((name?, group?.as_str())));
        let field = |text: &str| {
            if text.starts_with(['{', '[']) {
                json::parse_all(text.as_bytes()).unwrap_or_else(|_| text.into())
            } else {
                literal::scalar(text)
            }
        };
        groups
            .map(|(name, text)| (name.to_owned(), field(text)))
            .collect()
    }
}

/// Compiles the regular expression that a mapping has under `key`.
pub(crate) fn compile(key: &str, pattern: &str) -> Result<Regex, String> {
    RegexBuilder::new(&from_javascript(pattern))
        .multi_line(true)
        .build()
        .map_err(|error| format!("invalid `{key}`: {error}"))
}

/// Escapes the characters that are literals only in JavaScript: `{` outside a repetition, and `[` within a class.
fn from_javascript(pattern: &str) -> String {
    let is_repetition = |rest: &str| {
        let bounds = rest.split_once('}').map_or("", |(bounds, _)| bounds);
        let (min, max) = bounds.split_once(',').unwrap_or((bounds, ""));
        min.parse::<u32>().is_ok() && (max.is_empty() || max.parse::<u32>().is_ok())
    };
    let (mut chars, mut translated, mut is_in_class) = (pattern.chars(), String::new(), false);
    while let Some(char) = chars.next() {
        let rest = chars.as_str();
        match char {
            '\\' => {
                translated.push(char);
                translated.extend(chars.next());
                continue;
            }
            '[' if !is_in_class && rest.starts_with("^]") => {
                translated.push_str(r"[\s\S]");
                chars.nth(1);
                continue;
            }
            '[' if is_in_class => translated.push('\\'),
            '{' if !is_repetition(rest) => translated.push('\\'),
            '[' | ']' => is_in_class = char == '[',
            _ => {}
        }
        translated.push(char);
    }
    translated
}

/// A reader that yields one record per match of a pattern. It searches a window of whole lines that extends at least
/// [`MAX_MATCH`] bytes beyond the start of each accepted match.
pub(super) struct Matches<'a> {
    lines: TextLines<'a>,
    pattern: Pattern,
    window: String,
    /// The offset in `window` of the first byte that is not consumed.
    start: usize,
    /// The line number at `start`.
    line: u64,
    /// Whether invalid bytes of any line were replaced.
    has_replaced: bool,
    /// The reader's final result, which is set once the window holds the last line.
    end: Option<Result<bool, Stop>>,
}

impl<'a> Matches<'a> {
    pub(super) fn new(text: Box<dyn BufRead + 'a>, pattern: Pattern) -> Self {
        Matches {
            lines: TextLines::new(text),
            pattern,
            window: String::new(),
            start: 0,
            line: 1,
            has_replaced: false,
            end: None,
        }
    }

    fn fill(&mut self) {
        // `^` and `\b` examine the preceding character.
        let kept = self
            .window
            .floor_char_boundary(self.start.saturating_sub(1));
        self.window.drain(..kept);
        self.start -= kept;
        // The settled part must exceed the longest line, so that every search consumes something.
        while self.end.is_none() && self.window.len() < 3 * MAX_MATCH {
            self.end = Some(self.append_line()).filter(|more| !matches!(more, Ok(true)));
        }
    }

    fn append_line(&mut self) -> Result<bool, Stop> {
        let Some((line, position)) = lines::next_line(&mut self.lines)? else {
            return Ok(false);
        };
        if line.text.len() > MAX_MATCH {
            return Err(too_long(position));
        }
        let text = lines::text(&line, position)?;
        self.has_replaced |= matches!(text, Cow::Owned(_));
        self.window.push_str(&text);
        self.window.extend((!line.is_last).then_some('\n'));
        Ok(true)
    }

    fn consume(&mut self, end: usize) {
        self.line += self.window[self.start..end].matches('\n').count() as u64;
        self.start = end;
    }

    /// Consumes the unmatched text before `end`, and reports each of its non-blank lines as dropped.
    fn skip(&mut self, end: usize, output: &mut Output) {
        for (number, text) in (self.line..).zip(self.window[self.start..end].lines()) {
            if !text.trim().is_empty() {
                output.skipped((number, "line"), text, "`pattern` does not match");
            }
        }
        self.consume(end);
    }

    /// Returns the start of the line that contains `offset`, but no offset before the first unconsumed byte.
    fn line_start(&self, offset: usize) -> usize {
        let before = &self.window[..self.window.floor_char_boundary(offset)];
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        start.max(self.start)
    }

    /// Returns the first match that is not blank.
    fn find(&self) -> Option<Captures<'_>> {
        let mut from = self.start;
        while from < self.window.len() {
            let captures = self.pattern.0.captures_at(&self.window, from)?;
            let whole = captures.get(0)?;
            if !whole.as_str().trim().is_empty() {
                return Some(captures);
            }
            from = self
                .window
                .ceil_char_boundary(whole.end().max(whole.start() + 1));
        }
        None
    }
}

fn too_long(position: Position) -> Stop {
    let max = MAX_MATCH >> 10;
    let why = format!("a line or match exceeds the maximum size of {max} KiB for `pattern`");
    Stop::at(position, why)
}

impl Reader for Matches<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        if self.window.len() - self.start <= MAX_MATCH && self.end.is_none() {
            self.fill();
        }
        let settled = match self.end {
            Some(_) => self.window.len(),
            None => self.window.len() - MAX_MATCH,
        };
        let found = self.find().and_then(|captures| {
            let range = captures.get(0)?.range();
            (range.start < settled).then(|| (range, self.pattern.fields(&captures)))
        });
        if let Some((range, mut fields)) = found {
            self.skip(range.start, output);
            if range.len() > MAX_MATCH {
                return Err(too_long(self.position()));
            }
            if self.has_replaced {
                lines::mark_replaced(&mut fields);
            }
            output.record(self.position(), fields);
            self.consume(range.end);
            return Ok(true);
        }
        // Only whole lines are skipped, so that each is reported once.
        self.skip(self.line_start(settled), output);
        match self.end.take() {
            Some(Ok(_)) if !self.window[self.start..].trim().is_empty() => Err(Stop::Cut),
            Some(end) => end,
            None => {
                self.fill();
                Ok(true)
            }
        }
    }

    fn position(&self) -> Position {
        (self.line, "line")
    }
}
