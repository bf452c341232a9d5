//! Parses the times that loggers write: numbers, and dates with a time of day.

use serde_json::{Number, Value};

use super::number::{Decimal, is_digits};
use super::value::{INSTANT, NUMBER, tag};

/// The number of decimal places of a [`Time`].
const PLACES: usize = 38;
const ONE: u128 = 10_u128.pow(PLACES as u32);
const NANOSECONDS: i128 = 1_000_000_000;

/// The notation of a time. Times of different scales are not comparable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Scale {
    /// A number, in the logger's own unit.
    Number,
    /// A date with an offset from UTC, in nanoseconds since 1970.
    Utc,
    /// A date without an offset, in nanoseconds since 1970 in its unknown time zone.
    Local,
}

/// An exact time. Within one [`Scale`], the order is that of the instants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Time {
    pub(crate) scale: Scale,
    /// The time, rounded down.
    pub(crate) whole: i128,
    /// The remainder, in units of 10^-[`PLACES`].
    fraction: u128,
}

impl Time {
    /// Returns the time for display. It may be rounded.
    pub(crate) fn to_number(self) -> Option<Number> {
        let exact = Number::from_i128(self.whole).filter(|_| self.fraction == 0);
        let rounded = || format!("{}", self.whole as f64 + self.fraction as f64 / ONE as f64);
        exact.or_else(|| rounded().parse().ok())
    }
}

/// Parses a number, a quoted number, or a date with a time of day: RFC 3339, ISO 8601, EDN's `#inst`, or the default
/// formats of Go, Java and Python. Returns `None` for any other value, and for more than 38 digits on either side of
/// the point.
pub(crate) fn parse(value: &Value) -> Option<Time> {
    match (value, tag(value)) {
        (Value::Number(number), _) => match number.as_i128() {
            Some(whole) => Some(Time {
                scale: Scale::Number,
                whole,
                fraction: 0,
            }),
            None => of_decimal(&Decimal::of_float(number.as_f64()?)?),
        },
        (Value::String(text), _) | (_, Some((NUMBER, Value::String(text)))) => {
            date(text.trim()).or_else(|| of_decimal(&Decimal::parse(text.trim())?))
        }
        (_, Some((INSTANT, nanoseconds))) => Some(Time {
            scale: Scale::Utc,
            ..parse(nanoseconds)?
        }),
        _ => None,
    }
}

fn of_decimal(decimal: &Decimal) -> Option<Time> {
    let text = decimal.to_string();
    let (whole, places) = text.split_once('.').unwrap_or((&text, ""));
    let mut whole = whole.parse().ok()?;
    let mut fraction = fraction(places)?;
    if decimal.is_negative && fraction > 0 {
        whole = i128::checked_sub(whole, 1)?;
        fraction = ONE - fraction;
    }
    Some(Time {
        scale: Scale::Number,
        whole,
        fraction,
    })
}

/// Converts decimal places to a [`Time::fraction`].
fn fraction(places: &str) -> Option<u128> {
    let missing = PLACES.checked_sub(places.len())?;
    Some(places.parse().unwrap_or(0) * 10_u128.pow(missing as u32))
}

struct Scanner<'a>(&'a str);

impl<'a> Scanner<'a> {
    fn eat(&mut self, chars: &[char]) -> bool {
        let rest = self.0.strip_prefix(chars);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// Consumes a number of `width` digits that is at most `max`.
    fn number(&mut self, width: usize, max: i128) -> Option<i128> {
        let (digits, rest) = self.0.split_at_checked(width)?;
        let number = digits.parse().ok().filter(|_| is_digits(digits))?;
        self.0 = rest;
        (number <= max).then_some(number)
    }

    /// Consumes a number of two digits after an optional colon. It is 0 if neither follows.
    fn sexagesimal(&mut self, max: i128) -> Option<i128> {
        if self.eat(&[':']) || self.0.starts_with(|char: char| char.is_ascii_digit()) {
            self.number(2, max)
        } else {
            Some(0)
        }
    }

    fn digits(&mut self) -> &'a str {
        let length = self.0.bytes().take_while(u8::is_ascii_digit).count();
        let (digits, rest) = self.0.split_at(length);
        self.0 = rest;
        digits
    }

    /// Consumes a date, and returns its number of days since 1970.
    fn day(&mut self) -> Option<i128> {
        let year = self.number(4, 9999)?;
        self.eat(&['-', '/']);
        let month = self.number(2, 12)? as usize;
        self.eat(&['-', '/']);
        let leap_days =
            |year: i128| year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
        let february = 28 + leap_days(year) - leap_days(year - 1);
        let lengths = [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
        let (length, earlier) = lengths[..month].split_last()?;
        let day = self.number(2, *length).filter(|day| *day > 0)?;
        let new_year = 365 * (year - 1970) + leap_days(year - 1) - leap_days(1969);
        Some(new_year + earlier.iter().sum::<i128>() + day - 1)
    }

    /// Consumes the rest of the text as a time zone, and returns its offset in seconds.
    fn zone(mut self) -> Option<(Scale, i128)> {
        // Go appends the reading of its monotonic clock.
        self.0 = self.0.split(" m=").next()?.trim_start();
        let sign = if self.0.starts_with('-') { -1 } else { 1 };
        if !self.eat(&['+', '-']) {
            return match self.0 {
                "" => Some((Scale::Local, 0)),
                "Z" | "z" | "UTC" | "GMT" | "{GMT}" | "Z[UTC]" | "Z[GMT]" => Some((Scale::Utc, 0)),
                _ => None,
            };
        }
        let minutes = 60 * self.number(2, 23)? + self.sexagesimal(59)?;
        // Go and Java add the name of the zone.
        let is_name = self
            .0
            .strip_prefix([' ', '['])
            .is_some_and(|name| !name.contains(' '));
        (self.0.is_empty() || is_name).then_some((Scale::Utc, sign * 60 * minutes))
    }
}

fn date(text: &str) -> Option<Time> {
    let mut scanner = Scanner(text);
    let day = scanner.day()?;
    scanner.eat(&['T', 't', ' ']).then_some(())?;
    let hour = scanner.number(2, 23)?;
    scanner.eat(&[':']);
    let minute = scanner.number(2, 59)?;
    let has_seconds = !scanner.0.starts_with(['.', ',']);
    let second = scanner.sexagesimal(60)?;
    let mut places = String::new();
    if has_seconds && scanner.eat(&['.', ',']) {
        places.push_str(Some(scanner.digits()).filter(|digits| !digits.is_empty())?);
    }
    let (scale, offset) = scanner.zone()?;
    if second == 60 {
        // A leap second is squeezed into the end of its minute, which keeps the order.
        places.insert_str(0, "999999999999");
    }
    let seconds = ((day * 24 + hour) * 60 + minute) * 60 + second.min(59) - offset;
    let places = format!("{places:0<9}");
    let (nanoseconds, rest) = places.split_at(9);
    Some(Time {
        scale,
        whole: seconds * NANOSECONDS + nanoseconds.parse::<i128>().ok()?,
        fraction: fraction(rest)?,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::conformance::time::{self, Scale};

    #[test]
    fn notations_of_one_instant_are_equal() {
        let parse = |text: &str| time::parse(&text.into()).map(|time| (time.scale, time.whole));
        let nanoseconds = 1_709_251_199_250_000_000;
        for text in [
            "2024-02-29T23:59:59.25Z",
            "2024-03-01t05:29:59,250+05:30",
            "2024-02-29 15:59:59.250000000000-08",
            "20240229T235959.25+0000",
            "2024-03-01 00:59:59.25 +0100 CET m=+0.001",
            "2024-03-01T00:59:59.25+01:00[Europe/Paris]",
            "2024-02-29 23:59:59,250{GMT}",
        ] {
            assert_eq!(parse(text), Some((Scale::Utc, nanoseconds)), "{text}");
        }
        assert_eq!(
            parse("2024/02/29 23:59:59.25"),
            Some((Scale::Local, nanoseconds))
        );
        for text in [
            "2023-02-29T00:00:00Z",
            "2024-00-01T00:00:00Z",
            "2024-01-01 00:00:00 CET",
            "12:00:00",
            "1s",
            "",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn times_are_ordered_exactly() {
        let numbers = json!([
            -1.5,
            "-1.25",
            -1,
            0,
            "1e-30",
            0.1,
            "0.10000000000000000001",
            u64::MAX,
            "18446744073709551616"
        ]);
        let dates = json!([
            "1969-12-31T23:59:59.9Z",
            "2016-12-31T23:59:59.999999999Z",
            "2016-12-31T23:59:59.9999999991Z",
            "2016-12-31T23:59:60Z",
            "2016-12-31T23:59:60.5Z",
            "2017-01-01T01:00+01:00",
        ]);
        for times in [numbers, dates] {
            let parse = |time: &Value| time::parse(time).unwrap();
            let times = Vec::from_iter(times.as_array().unwrap().iter().map(parse));
            assert!(times.is_sorted_by(|one, other| one < other), "{times:?}");
        }
    }
}
