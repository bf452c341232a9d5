//! Numbers as JSON writes them: a whole one is whole in every form.

use serde_json::{Number, Value};

/// From here on, one floating-point number stands for several whole ones.
pub(crate) const INEXACT: f64 = 9_007_199_254_740_992.0;

/// The whole number that this is, be it written `1`, `1.0` or `1e0`.
pub(crate) fn whole(number: &Number) -> Option<i128> {
    if let Some(number) = number.as_u64() {
        return Some(number.into());
    }
    if let Some(number) = number.as_i64() {
        return Some(number.into());
    }
    let number = number.as_f64()?;
    let is_whole = number.fract() == 0.0 && number.abs() < INEXACT;
    is_whole.then_some(number as i128)
}

/// Whether two JSON values say the same.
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
