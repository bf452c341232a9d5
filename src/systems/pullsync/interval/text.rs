//! The stored form of an interval set: its start limit and ranges as base-36 ASCII (spec 4).

use std::error::Error;

use super::IntervalSet;

/// Why text is not a valid interval set (spec 4). `field` is the index of the invalid field.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ParseError {
    /// The start limit is not a valid number.
    #[error("field {field}: no start in base 36 up to 3w5e11264sgsf; the set is unchanged")]
    Start {
        /// The index of the start limit's field, which is always 0.
        field: usize,
    },
    /// A range has no comma.
    #[error("field {field}: no comma, expected two numbers; the set is unchanged")]
    TooShort { field: usize },
    /// The start of a range is not a valid number.
    #[error(
        "field {field}: no start of a range in base 36 up to 3w5e11264sgsf; the set is unchanged"
    )]
    RangeStart { field: usize },
    /// The end of a range is not a valid number.
    #[error(
        "field {field}: no end of a range in base 36 up to 3w5e11264sgsf; the set is unchanged"
    )]
    RangeEnd { field: usize },
    /// The start of a range is above its end.
    #[error("field {field}: an inverted range; the set is unchanged")]
    Inverted { field: usize },
}

pub(super) fn encode(set: &IntervalSet) -> String {
    let mut text = Vec::new();
    push(&mut text, set.start());
    for (from, to) in set.ranges() {
        text.push(b';');
        push(&mut text, from);
        text.push(b',');
        push(&mut text, to);
    }
    String::from_utf8(text).expect("digits and separators are ASCII")
}

pub(super) fn decode(text: &[u8]) -> Result<IntervalSet, ParseError> {
    let (start, ranges) = fields(text)?;
    let mut set = IntervalSet::new(start);
    for (field, range) in ranges {
        let (from, to) = range?;
        set.add(from, to)
            .map_err(|_| ParseError::Inverted { field })?;
    }
    Ok(set)
}

/// Like [`decode`], but refuses a range that it would have to clip, move or join.
pub(super) fn decode_canonical(text: &[u8]) -> Result<IntervalSet, Box<dyn Error>> {
    let (start, ranges) = fields(text)?;
    let mut set = IntervalSet::new(start);
    let mut least = Some(start);
    for (field, range) in ranges {
        let (from, to) = range?;
        if from < start {
            return Err(format!("field {field}: {from} is below the start limit {start}").into());
        }
        if least.is_none_or(|least| from < least) {
            return Err(format!("field {field}: no gap after the previous range").into());
        }
        least = to.checked_add(2);
        set.add(from, to)
            .map_err(|_| ParseError::Inverted { field })?;
    }
    Ok(set)
}

/// A field's index, and its parsed range.
type Field = (usize, Result<(u64, u64), ParseError>);

/// Parses the start limit, and returns it with an iterator over the range fields.
fn fields(text: &[u8]) -> Result<(u64, impl Iterator<Item = Field>), ParseError> {
    let mut fields = text.split(|byte| *byte == b';').enumerate();
    let start = fields.next().and_then(|(_, start)| number(start));
    let start = start.ok_or(ParseError::Start { field: 0 })?;
    let ranges = fields.map(|(field, range)| (field, parse_range(field, range)));
    Ok((start, ranges))
}

fn parse_range(field: usize, text: &[u8]) -> Result<(u64, u64), ParseError> {
    let comma = text.iter().position(|byte| *byte == b',');
    let comma = comma.ok_or(ParseError::TooShort { field })?;
    let from = number(&text[..comma]).ok_or(ParseError::RangeStart { field })?;
    let to = number(&text[comma + 1..]).ok_or(ParseError::RangeEnd { field })?;
    Ok((from, to))
}

const BASE: u64 = 36;
/// The number of base-36 digits in `u64::MAX`.
const LONGEST: usize = 13;
const DIGITS: &[u8; BASE as usize] = b"0123456789abcdefghijklmnopqrstuvwxyz";

fn push(text: &mut Vec<u8>, mut number: u64) {
    let mut digits = [0; LONGEST];
    let mut first = LONGEST;
    loop {
        first -= 1;
        digits[first] = DIGITS[(number % BASE) as usize];
        number /= BASE;
        if number == 0 {
            break;
        }
    }
    text.extend_from_slice(&digits[first..]);
}

/// The value of each byte as a digit of either case, or [`BASE`]. A table avoids an unpredictable branch per digit.
const VALUES: [u8; 256] = {
    let mut values = [BASE as u8; 256];
    let mut value = 0;
    while value < DIGITS.len() {
        values[DIGITS[value] as usize] = value as u8;
        values[DIGITS[value].to_ascii_uppercase() as usize] = value as u8;
        value += 1;
    }
    values
};

fn number(digits: &[u8]) -> Option<u64> {
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0_u64, |number, digit| {
        let value = Some(VALUES[usize::from(*digit)].into()).filter(|value| *value < BASE)?;
        number.checked_mul(BASE)?.checked_add(value)
    })
}
