//! Exact numbers as JSON values, in a form in which equal numbers are equal values.
//!
//! An integer of at most 64 bits is a JSON integer. Another number is a float if the shortest text of that float is
//! exactly the number. Any other is `{"#number": text}`, with one text for each number.

use std::fmt::{self, Display};

use serde_json::Value;

use super::value::{NUMBER, tagged};

/// The maximum number of zeros that the text of a number has in place of an exponent.
const MAX_ZEROS: i64 = 400;

/// The number `digits` × 10^`exponent`.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Decimal {
    pub(super) is_negative: bool,
    /// The significant digits, without leading or trailing zeros. Zero has none.
    pub(super) digits: String,
    pub(super) exponent: i64,
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

pub(super) fn unsigned(text: &str) -> &str {
    text.strip_prefix(['-', '+']).unwrap_or(text)
}

impl Decimal {
    /// Parses digits with an optional sign, fraction and exponent.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let magnitude = unsigned(text);
        let (mantissa, exponent) = magnitude.split_once(['e', 'E']).unwrap_or((magnitude, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        if whole.is_empty() || !is_digits(&all) {
            return None;
        }
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let significant = all.trim_end_matches('0');
        if significant.is_empty() {
            return Some(Decimal::default());
        }
        Some(Decimal {
            is_negative: text.starts_with('-'),
            digits: significant.trim_start_matches('0').to_owned(),
            exponent: exponent + (all.len() - significant.len()) as i64 - fraction.len() as i64,
        })
    }

    /// Returns the shortest decimal that rounds to a finite `float`.
    pub(super) fn of_float(float: f64) -> Option<Self> {
        Self::parse(&format!("{float:e}"))
    }

    pub(super) fn to_value(&self) -> Value {
        let text = self.to_string();
        let is_exact = |float: &f64| Self::of_float(*float).as_ref() == Some(self);
        let float = || text.parse().ok().filter(is_exact).map(Value::from);
        let number = small_integer(&text).or_else(float);
        number.unwrap_or_else(|| tagged(NUMBER, text))
    }
}

impl Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_negative { "-" } else { "" };
        let digits = &self.digits;
        let zeros = |count: i64| "0".repeat(count as usize);
        let point = digits.len() as i64 + self.exponent;
        if digits.is_empty() {
            f.write_str("0")
        } else if self.exponent > MAX_ZEROS || point < -MAX_ZEROS {
            write!(f, "{sign}{digits}e{}", self.exponent)
        } else if self.exponent >= 0 {
            write!(f, "{sign}{digits}{}", zeros(self.exponent))
        } else if point > 0 {
            let (whole, fraction) = digits.split_at(point as usize);
            write!(f, "{sign}{whole}.{fraction}")
        } else {
            write!(f, "{sign}0.{}{digits}", zeros(-point))
        }
    }
}

fn small_integer(text: &str) -> Option<Value> {
    let signed = text.parse::<i64>().map(Value::from);
    signed
        .or_else(|_| text.parse::<u64>().map(Value::from))
        .ok()
}

/// Parses an integer, a decimal, a ratio, `NaN`, `Inf` or `-Inf`.
pub(super) fn parse(text: &str) -> Option<Value> {
    if let Some(integer) = small_integer(text) {
        return Some(integer);
    }
    match text.split_once('/') {
        Some((numerator, denominator)) => ratio(numerator, denominator),
        None if matches!(text, "NaN" | "Inf" | "-Inf") => Some(tagged(NUMBER, text)),
        None => short_fraction(text).or_else(|| Some(Decimal::parse(text)?.to_value())),
    }
}

/// Parses the usual decimal without allocating: a float preserves 15 digits.
fn short_fraction(text: &str) -> Option<Value> {
    let (whole, fraction) = unsigned(text).split_once('.')?;
    let is_short = whole.len() + fraction.len() <= 15 && is_digits(whole) && is_digits(fraction);
    let float = text.parse::<f64>().ok()?;
    (is_short && float.fract() != 0.0).then(|| float.into())
}

/// Parses decimal digits with an optional sign.
pub(super) fn integer(text: &str) -> Option<Value> {
    parse(text).filter(|_| is_digits(unsigned(text)))
}

/// Returns a ratio as a decimal if it has one, and otherwise in lowest terms. Returns `None` for a term of over 37
/// digits.
fn ratio(numerator: &str, denominator: &str) -> Option<Value> {
    let term = |digits: &str| (is_digits(digits) && digits.len() <= 37).then(|| digits.parse());
    let sign = if numerator.starts_with('-') { "-" } else { "" };
    let dividend: u128 = term(unsigned(numerator))?.ok()?;
    let divisor = term(denominator)?.ok().filter(|divisor| *divisor > 0)?;
    let mut text = format!("{sign}{}.", dividend / divisor);
    let mut remainder = dividend % divisor;
    // A decimal that ends has at most one place for each bit of the divisor.
    for _ in 0..u128::BITS {
        if remainder == 0 {
            return parse(&text);
        }
        text.push(char::from(b'0' + (remainder * 10 / divisor) as u8));
        remainder = remainder * 10 % divisor;
    }
    let mut factor = dividend;
    let mut rest = divisor;
    while rest > 0 {
        (factor, rest) = (rest, factor % rest);
    }
    let text = format!("{sign}{}/{}", dividend / factor, divisor / factor);
    Some(tagged(NUMBER, text))
}
