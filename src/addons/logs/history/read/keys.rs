//! Recognizes the keys of Jepsen's independent tests, whose values are pairs `[key, value]`.

use serde_json::Value;

use crate::history::gaps::Need;
use crate::history::values::{Function, USE_ELLE, is_relevant};
use crate::history::{History, LogError, Operation, Outcome};

/// Moves the keys out of the arguments and results if the history is of an independent test, and returns whether it is.
pub(super) fn split(operations: &mut [Operation]) -> Result<bool, LogError> {
    // Pairs alone may be values. A read has no argument of its own, so its pair must hold a key.
    let is_keyed_read = |operation: &Operation| {
        is_read(operation) && has_key_in_argument(operation) && operation.argument[1].is_null()
    };
    if !operations.iter().any(is_keyed_read) {
        return Ok(false);
    }
    for operation in operations {
        if has_key_in_argument(operation) {
            split_key(operation)?;
        } else if is_relevant(operation) {
            let why = "expected the \"value\" [key, value], since other operations have this form";
            return Err(operation.error(why));
        }
    }
    Ok(true)
}

/// Keeps the built-in models from taking transactions over several keys for reads and writes of lists.
pub(super) fn flag_transactions(history: &mut History) {
    if let Some(read) = history.operations.iter().find(|it| is_read_transaction(it)) {
        let error = read.error(format_args!("this read is a transaction; {USE_ELLE}"));
        history.add_gap(Need::SingleKeys, error);
    }
}

/// Returns whether an operation is a transaction that is named like a read: its argument lists steps such as `[:r 1 nil]`.
fn is_read_transaction(operation: &Operation) -> bool {
    let is_step = |step: &Value| matches!(step.as_array().map(Vec::as_slice), Some([f, _, Value::Null]) if f == "r");
    let steps = operation.argument.as_array();
    steps.is_some_and(|steps| steps.first().is_some_and(is_step)) && is_read(operation)
}

fn is_read(operation: &Operation) -> bool {
    Function::of(operation) == Some(Function::Read)
}

fn has_key_in_argument(operation: &Operation) -> bool {
    let Some([_, argument]) = operation.argument.as_array().map(Vec::as_slice) else {
        return false;
    };
    operation.key.is_none()
        && (argument.is_array() || Function::of(operation) != Some(Function::Cas))
}

fn split_key(operation: &mut Operation) -> Result<(), LogError> {
    let key = operation.argument[0].take();
    operation.argument = operation.argument[1].take();
    let needs_result = operation.outcome == Outcome::Ok && is_read(operation);
    match operation.result.as_array_mut().map(Vec::as_mut_slice) {
        Some([echo, result]) if *echo == key => operation.result = Value::take(result),
        _ if needs_result => {
            let why = "expected the result [key, value] with the key of the invocation";
            return Err(operation.error(why));
        }
        _ => {}
    }
    operation.key = Some(key);
    Ok(())
}
