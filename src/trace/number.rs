//! Compares JSON numbers by value, so that `1`, `1.0` and `1e0` are the same integer.

use serde_json::{Number, Value};

/// The magnitude (2^53) from which one floating-point number represents several integers.
pub(crate) const INEXACT: f64 = 9_007_199_254_740_992.0;

/// Returns the number as an integer if it is one, whether it is written `1`, `1.0` or `1e0`.
pub(crate) fn whole(number: &Number) -> Option<i128> {
    if let Some(number) = number.as_i128() {
        return Some(number);
    }
    let number = number.as_f64()?;
    let is_whole = number.fract() == 0.0 && number.abs() < INEXACT;
    is_whole.then_some(number as i128)
}

/// Returns whether two JSON values are equal, with integers compared by value.
pub(crate) fn same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => {
            one == other || whole(one).is_some_and(|one| whole(other) == Some(one))
        }
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| same(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let mut members = one.iter();
            let has =
                |(name, one): (&String, _)| other.get(name).is_some_and(|other| same(one, other));
            one.len() == other.len() && members.all(has)
        }
        _ => one == other,
    }
}
