//! Takes the key, the argument and the result of an operation from its records.

use serde_json::Value;

use super::field::{ARGUMENT, INPUT, KEY, OUTPUT, RESULT, VALUE};
use super::record::{Record, Taken, differs_within_type};
use crate::operation::shown;
use crate::values::{Function, is_relevant};
use crate::{LogError, Operation, Outcome};

/// The values of an operation. Each is `None` if no record has its field.
pub(super) struct Payload {
    pub(super) key: Option<Value>,
    pub(super) argument: Option<Value>,
    pub(super) result: Option<Value>,
    /// Whether the completion supplied the argument, or a part of it.
    pub(super) is_late: bool,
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

/// Discards the error of a field that the verdict does not need.
fn needed_if(is_needed: bool, field: Taken<Value>) -> Taken<Value> {
    field.or_else(|error| if is_needed { Err(error) } else { Ok(None) })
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
        let argument = invocation.value(&ARGUMENT, differs_within_type);
        let mut payload = Payload {
            key: needed_if(is_relevant, invocation.value(&KEY, Value::ne))?,
            argument: needed_if(needs_argument, argument)?,
            result: None,
            is_late: false,
        };
        if let Some(completion) = completion {
            payload.take_key(operation, completion)?;
            payload.take_result(operation, completion)?;
        }
        Ok(payload)
    }

    fn take_key(&mut self, operation: &Operation, completion: &mut Record) -> Result<(), LogError> {
        let key = needed_if(is_relevant(operation), completion.value(&KEY, Value::ne))?;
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
            self.result = needed_if(is_ok, completion.value(&RESULT, Value::ne))?;
            return Ok(());
        }
        let ignores_result = matches!(function, Some(Function::Write | Function::Append));
        let needs_result = is_ok && !ignores_result;
        let conflicts = |first: &Value, other: &Value| {
            first != other && (first.is_boolean() || other.is_boolean())
        };
        let output = needed_if(needs_result, completion.value(&OUTPUT, conflicts))?;
        let may_be_late = is_ok && may_have_late_argument(operation);
        let needs_argument = may_be_late && non_null(&self.argument).is_none();
        let needs_value = needs_argument || (needs_result && non_null(&output).is_none());
        let input = needed_if(needs_argument, completion.value(&INPUT, Value::ne))?;
        let value = needed_if(needs_value, completion.value(&VALUE, Value::ne))?;
        if let Some(late) = non_null(&input).or(non_null(&value))
            && may_be_late
            && completes(self.argument.as_ref().unwrap_or(&Value::Null), late)
        {
            self.argument = Some(late.clone());
            self.is_late = true;
        }
        self.result = if non_null(&output).is_some() {
            output
        } else {
            value.or(output)
        };
        match (&self.result, &self.argument) {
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

/// Returns whether the value of this operation's completion repeats its argument, as in Jepsen. An increment may
/// return the new count instead, and a delete the old value.
pub(super) fn may_have_late_argument(operation: &Operation) -> bool {
    match Function::of(operation) {
        Some(Function::Write | Function::Append | Function::Cas) => true,
        Some(Function::Delete) => operation.function.eq_ignore_ascii_case("remove"),
        Some(Function::Add) => !operation.function.to_ascii_lowercase().starts_with("inc"),
        _ => false,
    }
}

/// Returns whether `late` differs from `argument` only by having values in place of nulls, also within pairs.
fn completes(argument: &Value, late: &Value) -> bool {
    match (argument, late) {
        (Value::Null, _) => !late.is_null(),
        (Value::Array(parts), Value::Array(late_parts))
            if parts.len() == 2 && late_parts.len() == 2 =>
        {
            let mut pairs = parts.iter().zip(late_parts);
            argument != late && pairs.all(|(part, late)| part == late || completes(part, late))
        }
        _ => false,
    }
}

/// Returns whether the result of a compare-and-set is a notation of `false`, which the models would take for success.
fn suggests_mismatch(result: &Value, argument: &Value) -> bool {
    let is_negative = match result {
        Value::Object(fields) => fields.values().any(|value| *value == false),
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
