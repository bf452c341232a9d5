//! The function names and value shapes that the built-in models accept.

use serde_json::Value;

use super::operation::shown;
use super::{Operation, Outcome};
use crate::conformance::pattern;

/// The advice for a history of transactions.
pub(super) const USE_ELLE: &str =
    "concord does not check transactions: use Elle (https://github.com/jepsen-io/elle)";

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
        Self::named(&operation.function)
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::spelled(name).or_else(|| Self::spelled(&normalized(name)))
    }

    fn spelled(name: &str) -> Option<Self> {
        Some(match name {
            "read" | "get" | "r" | "final-read" => Function::Read,
            "write" | "put" | "set" | "w" => Function::Write,
            "cas" | "compare-and-set" | "compare-and-swap" => Function::Cas,
            "append" => Function::Append,
            "delete" | "del" | "remove" => Function::Delete,
            "add" | "insert" | "broadcast" | "increment" | "incr" | "inc" => Function::Add,
            "subtract" | "decrement" | "decr" | "dec" => Function::Subtract,
            "contains" | "contains?" => Function::Contains,
            _ => return None,
        })
    }
}

fn normalized(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

/// Returns whether an operation's function marks it as a final read.
pub(super) fn is_final_read(operation: &Operation) -> bool {
    const NAME: &str = "final-read";
    operation.function.len() == NAME.len() && normalized(&operation.function) == NAME
}

/// Returns whether an operation only observes its object: it is a read or a membership test.
pub(super) fn is_query(operation: &Operation) -> bool {
    matches!(
        Function::of(operation),
        Some(Function::Read | Function::Contains)
    )
}

/// Returns whether an operation may affect a verdict: it succeeded, or it is an update that may have.
pub(super) fn is_relevant(operation: &Operation) -> bool {
    match operation.outcome {
        Outcome::Ok => true,
        Outcome::Info => !is_query(operation),
        Outcome::Fail => false,
    }
}

/// Returns the error for a function that a model does not have.
pub(super) fn unknown_function(operation: &Operation, expected: &str) -> String {
    let name = shown(&operation.function.as_str().into());
    let advice = function_advice(operation);
    format!("unknown function {name}, expected {expected}; {advice}")
}

/// Returns the advice for an operation whose function a model does not have.
pub(super) fn function_advice(operation: &Operation) -> String {
    if ["txn", "transaction"].contains(&&*normalized(&operation.function)) {
        return USE_ELLE.to_owned();
    }
    let name = shown(&operation.function.as_str().into());
    format!(
        "a mapping (--mapping) can rename it, as in line = [{{ when.f = {name}, f = \"read\" }}]"
    )
}

/// Returns an operation's result, or `None` unless it succeeded.
pub(super) fn result(operation: &Operation) -> Option<&Value> {
    (operation.outcome == Outcome::Ok).then_some(&operation.result)
}

/// Returns the elements of an array or a set. Null has none.
pub(super) fn elements(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Null => Some(&[]),
        _ => pattern::elements(value),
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

/// Returns whether an update of a counter is an increment or a decrement, whose name implies the amount 1.
pub(super) fn is_unit_step(operation: &Operation) -> bool {
    let name = normalized(&operation.function);
    name.starts_with("inc") || name.starts_with("dec")
}

/// An operation on a counter. Amounts and results have at most 64 bits, so no sum overflows.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum CounterCall {
    Add(i128),
    Read(i128),
}

impl CounterCall {
    /// Converts an operation to a call, or to `None` if it is a read without a result.
    pub(super) fn parse(operation: &Operation) -> Result<Option<Self>, String> {
        let expected = "add, increment, decrement or read";
        Ok(match (Function::of(operation), result(operation)) {
            (Some(Function::Add | Function::Subtract), _) => Some(Self::Add(delta(operation)?)),
            (Some(Function::Read), None) => None,
            // A store has no value for a counter that was never updated.
            (Some(Function::Read), Some(Value::Null)) => Some(Self::Read(0)),
            (Some(Function::Read), Some(value)) => Some(Self::Read(integer(value)?)),
            _ => return Err(unknown_function(operation, expected)),
        })
    }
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
