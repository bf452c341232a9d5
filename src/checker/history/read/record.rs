//! Converts one record of a history file to an invocation, a completion or a whole operation.

use std::sync::Arc;

use serde_json::{Map, Number, Value};

use crate::history::operation::shown;
use crate::history::values::Function;
use crate::history::{Event, Operation, Outcome};

/// The accepted names of a record's process field. The constants below list those of the other fields.
const PROCESS: &[&str] = &["process", "client", "client_id", "thread"];
const FUNCTION: &[&str] = &["f", "function", "op", "operation"];
const TYPE: &[&str] = &["type", "outcome", "status"];
const ARGUMENT: &[&str] = &["argument", "input"];
const RESULT: &[&str] = &["result", "output"];
const START: &[&str] = &["call", "start", "call_time", "start_time"];
const END: &[&str] = &["return", "end", "return_time", "end_time"];
const FINAL: &[&str] = &["final?", "final"];

pub(super) struct Record(pub(super) Map<String, Value>);

/// A parsed record of a history file.
pub(super) enum Entry {
    Invocation(Operation),
    /// A completion event. Its time and line are in the operation's `invoked`, and the function is empty if not
    /// recorded.
    Completion(Operation),
    Interval(Operation),
    /// A record that is not a client operation, such as an event of Jepsen's nemesis.
    Ignored,
}

impl Record {
    pub(super) fn entry(mut self, file: &Arc<str>, line: u64) -> Result<Entry, String> {
        let process = self.take(PROCESS).map(|process| match process {
            Value::String(name) => name,
            other => other.to_string(),
        });
        if process.as_deref() == Some("nemesis") {
            return Ok(Entry::Ignored);
        }
        let kind = self.text(TYPE)?;
        let outcome = match kind.as_deref() {
            None | Some("invoke") => None,
            Some("ok") => Some(Outcome::Ok),
            Some("fail") => Some(Outcome::Fail),
            Some("info" | "unknown") => Some(Outcome::Info),
            Some(other) => {
                return Err(format!(
                    "unknown type {}, expected invoke, ok, fail or info",
                    shown(&other.into())
                ));
            }
        };
        let event = |time| Event {
            position: 0,
            time,
            line: Some(line),
        };
        let start = self.time(START)?;
        if kind.is_none() && start.is_none() {
            return Err("expected a \"type\" (invoke, ok, fail or info), or the times \"call\" and \"return\"".to_owned());
        }
        let function = match self.text(FUNCTION)? {
            Some(function) => function,
            None if start.is_none() && outcome.is_some() => String::new(),
            None => return Err("expected a function in \"f\"".to_owned()),
        };
        let mut operation = Operation::new("", "", ());
        operation.is_final =
            function == "final-read" || self.take(FINAL) == Some(Value::Bool(true));
        (operation.function, operation.key) = (function, self.take(&["key"]));
        operation.file = Some(Arc::clone(file));
        let (argument, result) = (self.take(ARGUMENT), self.take(RESULT));
        let value = self.take(&["value"]);

        if start.is_some() {
            let end = self.time(END)?;
            operation.process = process.unwrap_or_else(|| "?".to_owned());
            operation.outcome = outcome.unwrap_or(if end.is_some() {
                Outcome::Ok
            } else {
                Outcome::Info
            });
            (operation.invoked, operation.completed) = (event(start), end.map(Some).map(event));
            let (argument, result) = match Function::of(&operation) {
                Some(Function::Read) => (argument, result.or(value)),
                _ => (argument.or(value), result),
            };
            (operation.argument, operation.result) = (argument.into(), result.into());
            return Ok(Entry::Interval(operation));
        }
        operation.process = process.ok_or("expected a \"process\"")?;
        // The order of the file suffices for events, so a time in another notation is no error.
        operation.invoked = event(self.time(&["time"]).unwrap_or_default());
        Ok(match outcome {
            None => {
                operation.argument = argument.or(value).into();
                Entry::Invocation(operation)
            }
            Some(outcome) => {
                (operation.outcome, operation.result) = (outcome, result.or(value).into());
                Entry::Completion(operation)
            }
        })
    }

    /// Removes and returns the value of the first of these fields that is not null.
    fn take(&mut self, names: &[&str]) -> Option<Value> {
        self.named(names).map(|(_, value)| value)
    }

    fn named<'a>(&mut self, names: &[&'a str]) -> Option<(&'a str, Value)> {
        let mut values = names
            .iter()
            .filter_map(|&name| Some((name, self.0.get_mut(name)?.take())));
        values.find(|(_, value)| !value.is_null())
    }

    fn text(&mut self, names: &[&str]) -> Result<Option<String>, String> {
        match self.named(names) {
            None => Ok(None),
            Some((_, Value::String(text))) => Ok(Some(text)),
            Some((name, other)) => Err(format!("\"{name}\" is {}, expected a name", shown(&other))),
        }
    }

    fn time(&mut self, names: &[&str]) -> Result<Option<Number>, String> {
        let Some((name, value)) = self.named(names) else {
            return Ok(None);
        };
        // Writers quote nanoseconds, because JavaScript would round them.
        let number = value
            .as_number()
            .cloned()
            .or_else(|| value.as_str()?.parse().ok());
        let invalid = || format!("\"{name}\" is {}, expected a number", shown(&value));
        number.map(Some).ok_or_else(invalid)
    }
}
