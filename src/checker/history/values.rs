//! The function names and value shapes that the built-in models accept.

use serde_json::Value;

use super::operation::shown;
use super::{Operation, Outcome};

/// The built-in function that an operation's name denotes. Each has several aliases, such as `get` for `read`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Read,
    Write,
    Cas,
    Append,
    Delete,
    Add,
    Subtract,
    Contains,
}

impl Function {
    pub(super) fn of(operation: &Operation) -> Option<Self> {
        let name = &operation.function;
        Self::named(name).or_else(|| Self::named(&name.to_ascii_lowercase().replace('_', "-")))
    }

    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "read" | "get" | "r" | "final-read" => Function::Read,
            "write" | "put" | "set" | "w" => Function::Write,
            "cas" | "compare-and-set" | "compare-and-swap" => Function::Cas,
            "append" => Function::Append,
            "delete" | "del" | "remove" => Function::Delete,
            "add" | "insert" | "increment" | "incr" | "inc" => Function::Add,
            "subtract" | "decrement" | "decr" | "dec" => Function::Subtract,
            "contains" | "contains?" => Function::Contains,
            _ => return None,
        })
    }
}

/// Returns the error for a function that a model does not have.
pub(super) fn unknown_function(operation: &Operation, expected: &str) -> String {
    let name = shown(&operation.function.as_str().into());
    format!("unknown function {name}, expected {expected}")
}

/// Returns an operation's result, or `None` unless it succeeded.
pub(super) fn result(operation: &Operation) -> Option<&Value> {
    (operation.outcome == Outcome::Ok).then_some(&operation.result)
}

/// Returns the elements of an array or a set. Null has none.
pub(super) fn elements(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Null => Some(&[]),
        Value::Array(elements) => Some(elements),
        Value::Object(members) if members.len() == 1 => Some(members.get("#set")?.as_array()?),
        _ => None,
    }
}

pub(super) fn integer(value: &Value) -> Result<i128, String> {
    let integer = value.as_number().and_then(|number| number.as_i128());
    integer.ok_or_else(|| format!("expected an integer, got {}", shown(value)))
}

/// Returns the signed amount by which an update changes a counter. The default amount is 1.
pub(super) fn delta(operation: &Operation) -> Result<i128, String> {
    let amount = match &operation.argument {
        Value::Null => 1,
        amount => integer(amount)?,
    };
    let is_negative = Function::of(operation) == Some(Function::Subtract);
    Ok(if is_negative { -amount } else { amount })
}

/// Returns the old and the new value of a compare-and-set.
pub(super) fn cas_arguments(operation: &Operation) -> Result<(&Value, &Value), String> {
    match operation.argument.as_array().map(Vec::as_slice) {
        Some([old, new]) => Ok((old, new)),
        _ => Err(format!(
            "expected [old, new], got {}",
            shown(&operation.argument)
        )),
    }
}

/// Returns whether a compare-and-set completed with `false`, meaning that it found a value other than the expected one.
pub(super) fn is_mismatch(operation: &Operation) -> bool {
    result(operation) == Some(&Value::Bool(false))
}
