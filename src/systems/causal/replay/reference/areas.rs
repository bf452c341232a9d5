//! The area file, in which upstream lists the applied parts of its receive log (spec 5). It has ascending half-open
//! byte ranges, one `start-end` per line, joined by LF. An empty file has no ranges.

use std::fmt::Write;

use super::text::{Error, Kind, Place};

/// Formats sorted ranges as an area file, merging adjacent ones.
///
/// # Errors
/// `invalid_area` if a range is negative, is reversed, or starts before the previous one ends.
pub fn format(areas: &[(i64, i64)]) -> Result<String, Error> {
    let mut end_before = 0;
    for (at, area) in areas.iter().enumerate() {
        end_before = check(*area, end_before, at)?;
    }
    let mut out = String::new();
    for run in areas.chunk_by(|before, after| before.1 == after.0) {
        if !out.is_empty() {
            out.push('\n');
        }
        let (start, end) = (run[0].0, run[run.len() - 1].1);
        write!(out, "{start}-{end}").expect("a string takes everything");
    }
    Ok(out)
}

/// Parses an area file. Adjacent ranges are not merged.
///
/// # Errors
/// `invalid_area` if a line is not two digit strings joined by a hyphen, both within `i64`, or if a range is reversed
/// or starts before the previous one ends.
pub fn parse(raw: &[u8]) -> Result<Vec<(i64, i64)>, Error> {
    if raw.is_empty() {
        return Ok(Vec::new());
    }
    let mut areas = Vec::new();
    let mut end_before = 0;
    for (at, line) in raw.split(|byte| *byte == b'\n').enumerate() {
        let area = range(line).ok_or(invalid(at, "two numbers of digits around one hyphen"))?;
        end_before = check(area, end_before, at)?;
        areas.push(area);
    }
    Ok(areas)
}

/// Checks that a range may follow one that ends at `end_before`, and returns its end.
fn check((start, end): (i64, i64), end_before: i64, at: usize) -> Result<i64, Error> {
    if start < end_before {
        return Err(invalid(at, "a start at or after 0 and the end before"));
    }
    if end < start {
        return Err(invalid(at, "an end at or after the start"));
    }
    Ok(end)
}

fn range(line: &[u8]) -> Option<(i64, i64)> {
    let (start, end) = std::str::from_utf8(line).ok()?.split_once('-')?;
    Some((digits(start)?, digits(end)?))
}

fn digits(text: &str) -> Option<i64> {
    match text.bytes().all(|byte| byte.is_ascii_digit()) {
        true => text.parse().ok(),
        false => None,
    }
}

const fn invalid(at: usize, expected: &'static str) -> Error {
    Error::new(Kind::InvalidArea, "area file", Place::Piece(at)).expecting(expected)
}
