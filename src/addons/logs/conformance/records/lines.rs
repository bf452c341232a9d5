//! The reader of formats that have one record per line.

use std::borrow::Cow;
use std::io::BufRead;

use concord_trace::{Flaw, TextLine, TextLines};
use serde_json::{Map, Value};

use super::input::{ZEROS, find_hole};
use super::{Output, Position, Reader, Stop, value};

/// A reader that calls `read_line` for each line that is not blank.
pub(super) struct ByLine<'a, F> {
    lines: TextLines<'a>,
    read_line: F,
}

impl<'a, F: Fn(&TextLine<'_>, Position, &mut Output) -> Result<(), Stop>> ByLine<'a, F> {
    pub(super) fn new(text: Box<dyn BufRead + 'a>, read_line: F) -> Self {
        let lines = TextLines::new(text);
        ByLine { lines, read_line }
    }
}

impl<F: Fn(&TextLine<'_>, Position, &mut Output) -> Result<(), Stop>> Reader for ByLine<'_, F> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        let Some((line, position)) = next_line(&mut self.lines)? else {
            return Ok(false);
        };
        if !line.is_blank() {
            (self.read_line)(&line, position, output)?;
        }
        Ok(true)
    }

    fn position(&self) -> Position {
        (self.lines.number(), "line")
    }
}

pub(super) fn next_line<'a>(
    lines: &'a mut TextLines<'_>,
) -> Result<Option<(TextLine<'a>, Position)>, Stop> {
    let position = (lines.number() + 1, "line");
    let line = lines.read()?.transpose();
    let line = line.map_err(|flaw| stop(position, &flaw))?;
    if line
        .as_ref()
        .and_then(|line| find_hole(line.text))
        .is_some()
    {
        return Err(Stop::at(position, ZEROS));
    }
    Ok(line.map(|line| (line, position)))
}

pub(super) fn stop(position: Position, flaw: &Flaw) -> Stop {
    match flaw.is_torn() {
        true => Stop::Cut,
        false => Stop::at(position, flaw.to_string()),
    }
}

/// Decodes a line as UTF-8. If it has invalid bytes or zeros, returns a copy with U+FFFD in their place.
pub(super) fn text<'a>(line: &TextLine<'a>, position: Position) -> Result<Cow<'a, str>, Stop> {
    match str::from_utf8(line.text) {
        Ok(text) if !text.contains('\0') => Ok(text.into()),
        Err(error) if line.is_last && error.error_len().is_none() => Err(Stop::Cut),
        _ if line.text.starts_with(&[0]) => Err(Stop::at(position, ZEROS)),
        _ => Ok(String::from_utf8_lossy(line.text)
            .replace('\0', "\u{fffd}")
            .into()),
    }
}

/// Makes the fields unreadable in which [`text`] has replaced bytes.
pub(super) fn mark_replaced(fields: &mut Map<String, Value>) {
    for field in fields.values_mut() {
        if field.to_string().contains(char::REPLACEMENT_CHARACTER) {
            *field = value::unreadable("has zeros or is not UTF-8: save the file as UTF-8");
        }
    }
}
