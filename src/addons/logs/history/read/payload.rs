//! Takes the key, the argument and the result of an operation from its records.

use serde_json::Value;

use super::field::{ARGUMENT, Field, INPUT, KEY, OUTPUT, RESULT, VALUE};
use super::late::{Late, completes, may_have_late_argument};
use super::record::{Record, Taken, differs_within_type};
use crate::history::operation::shown;
use crate::history::values::{Function, is_relevant};
use crate::history::{LogError, Operation, Outcome};

/// The values of an operation. Each is `None` if no record has its field.
pub(super) struct Payload {
    pub(super) key: Option<Value>,
    pub(super) argument: Option<Value>,
    pub(super) result: Option<Value>,
    /// Whether the result is the `value` of an update that adds or subtracts, rather than its `output`.
    pub(super) is_result_implied: bool,
    /// The argument according to the completion, if the invocation lacks it or a part of it.
    pub(super) late: Option<Late>,
}

/// Moves the result of a record of a whole operation to a record of its own, as if it were a completion.
pub(super) fn split_result(operation: &Operation, record: &mut Record) -> Record {
    let is_value_the_result = match Function::of(operation) {
        Some(Function::Read) => true,
        Some(Function::Write | Function::Append) => false,
        _ => record.has(&INPUT),
    };
    record.split_off(if is_value_the_result {
        &RESULT
    } else {
        &OUTPUT
    })
}

/// Takes a field. If the verdict does not need it, it may be unreadable or have conflicting values.
fn take(
    record: &mut Record,
    field: &Field,
    is_needed: bool,
    conflicts: fn(&Value, &Value) -> bool,
) -> Taken<Value> {
    let value = record.value(field, |first, other| is_needed && conflicts(first, other));
    value.or_else(|error| if is_needed { Err(error) } else { Ok(None) })
}

fn non_null(value: &Option<Value>) -> Option<&Value> {
    value.as_ref().filter(|value| !value.is_null())
}

impl Payload {
    pub(super) fn take(
        operation: &Operation,
        invocation: &mut Record,
        completion: Option<&mut Record>,
    ) -> Result<Self, LogError> {
        let is_relevant = is_relevant(operation);
        let needs_argument = is_relevant && Function::of(operation) != Some(Function::Read);
        let mut payload = Payload {
            key: take(invocation, &KEY, is_relevant, Value::ne)?,
            argument: take(invocation, &ARGUMENT, needs_argument, differs_within_type)?,
            result: None,
            is_result_implied: false,
            late: None,
        };
        if let Some(completion) = completion {
            payload.take_key(operation, completion)?;
            payload.take_result(operation, completion)?;
        }
        Ok(payload)
    }

    /// Returns the argument, as the completion has it if it is late.
    pub(super) fn argument(&self) -> Option<&Value> {
        match &self.late {
            Some(Late::Stated(late) | Late::Guessed(late)) => Some(late),
            None => self.argument.as_ref(),
        }
    }

    fn take_key(&mut self, operation: &Operation, completion: &mut Record) -> Result<(), LogError> {
        let key = take(completion, &KEY, is_relevant(operation), Value::ne)?;
        match (non_null(&self.key), non_null(&key)) {
            (Some(invoked), Some(completed)) if invoked != completed => {
                let place = operation.place();
                let why = format_args!("the key differs from the invocation at {place}");
                return Err(completion.error(why));
            }
            (None, Some(_)) => self.key = key,
            _ => {}
        }
        Ok(())
    }

    fn take_result(
        &mut self,
        operation: &Operation,
        completion: &mut Record,
    ) -> Result<(), LogError> {
        let is_ok = operation.outcome == Outcome::Ok;
        let function = Function::of(operation);
        if function == Some(Function::Read) {
            self.result = take(completion, &RESULT, is_ok, Value::ne)?;
            return Ok(());
        }
        let ignores_result = matches!(function, Some(Function::Write | Function::Append));
        let needs_result = is_ok && !ignores_result;
        let conflicts = |first: &Value, other: &Value| {
            first != other && (first.is_boolean() || other.is_boolean())
        };
        let output = take(completion, &OUTPUT, needs_result, conflicts)?;
        let may_be_late = operation.outcome != Outcome::Fail && may_have_late_argument(operation);
        let needs_argument = is_ok && may_be_late && non_null(&self.argument).is_none();
        let needs_value = needs_argument || (needs_result && non_null(&output).is_none());
        let input = take(completion, &INPUT, needs_argument, Value::ne)?;
        let value = take(completion, &VALUE, needs_value, Value::ne)?;
        if let Some(late) = non_null(&input).or(non_null(&value))
            && may_be_late
            && completes(self.argument.as_ref().unwrap_or(&Value::Null), late)
        {
            self.late = Some(match non_null(&input) {
                Some(_) => Late::Stated(late.clone()),
                None => Late::Guessed(late.clone()),
            });
        }
        self.is_result_implied = matches!(function, Some(Function::Add | Function::Subtract))
            && non_null(&output).is_none()
            && non_null(&value).is_some();
        self.result = if non_null(&output).is_some() {
            output
        } else {
            value.or(output)
        };
        match (&self.result, self.argument()) {
            (Some(result), Some(argument))
                if is_ok
                    && function == Some(Function::Cas)
                    && suggests_mismatch(result, argument) =>
            {
                let why = format!(
                    "the result of a cas is {}, expected true or false",
                    shown(result)
                );
                Err(completion.error(why))
            }
            _ => Ok(()),
        }
    }
}

/// Returns whether the result of a compare-and-set is a notation of `false`, which the models would take for success.
fn suggests_mismatch(result: &Value, argument: &Value) -> bool {
    let is_negative = match result {
        Value::Object(fields) => fields.values().any(|value| *value == false),
        // A result may repeat the argument, and one of an independent test is `[key, result]`.
        Value::Array(parts) => {
            result != argument && !argument[1].is_array() && parts.contains(&Value::Bool(false))
        }
        Value::String(text) => {
            ["false", "fail", "failed", "mismatch"].contains(&&*text.to_ascii_lowercase())
        }
        _ => *result == 0,
    };
    is_negative
        && !argument
            .as_array()
            .is_some_and(|pair| pair.contains(result))
}
