//! The calls and replies of one execution, and whether they are linearizable.

use concord_checker::history::{History, Limits, Model, Operation, Outcome};
use serde::Serialize;
use serde_json::{Value, json};

use crate::json::Json;

/// Maelstrom's error code for a missing key.
const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;

/// The invocations and completions of client calls, in real-time order. Adjacent records of the same kind are sorted,
/// because their order implies no precedence and would only multiply states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Operations(Vec<Record>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Record {
    is_reply: bool,
    id: u32,
    body: Json,
}

impl Operations {
    pub(crate) fn invoke(&mut self, id: u32, body: Json) {
        self.insert(Record {
            is_reply: false,
            id,
            body,
        });
    }

    /// Records the first reply to a call that was invoked.
    pub(crate) fn complete(&mut self, id: u32, body: &Json) {
        if self.0.iter().filter(|record| record.id == id).count() == 1 {
            self.insert(Record {
                is_reply: true,
                id,
                body: body.clone(),
            });
        }
    }

    fn insert(&mut self, new: Record) {
        let later = self.0.iter().rev();
        let later = later.take_while(|it| it.is_reply == new.is_reply && it.id > new.id);
        self.0.insert(self.0.len() - later.count(), new);
    }

    /// Returns each call with its reply, and the positions of both.
    fn calls(&self) -> impl Iterator<Item = ((u64, &Record), Option<(u64, &Record)>)> {
        let records = || (0..).zip(&self.0);
        let calls = records().filter(|(_, record)| !record.is_reply);
        calls.map(move |call| {
            (
                call,
                records().find(|(_, it)| it.is_reply && it.id == call.1.id),
            )
        })
    }

    /// Returns whether a call whose reply depends on the state has returned: a read or a `cas`.
    pub(crate) fn has_read(&self) -> bool {
        self.calls().any(|((_, call), reply)| {
            let operation = operation(call).ok().zip(reply);
            operation.is_some_and(|(operation, (_, reply))| {
                let operation = with_reply(operation, &reply.body);
                operation.outcome == Outcome::Ok
                    && matches!(&*operation.function, "read" | "get" | "contains" | "cas")
            })
        })
    }

    /// Returns a line for each call that has returned.
    pub(crate) fn replies(&self) -> impl Iterator<Item = String> {
        self.calls().filter_map(|((_, call), reply)| {
            Some(format!("{} returned {}", call.body, reply?.1.body))
        })
    }

    /// Returns why the operations are not linearizable, if they are not. Fails if one does not belong to the data type.
    pub(crate) fn violation(&self, model: Model) -> Result<Option<String>, String> {
        let mut history = History::new();
        for ((start, call), reply) in self.calls() {
            let mut operation = operation(call)?;
            operation.invoked.position = start;
            if let Some((end, reply)) = reply {
                operation = with_reply(operation.during(start, end), &reply.body);
            }
            history.push(operation);
        }
        if history.operations().is_empty() {
            return Ok(None);
        }
        let report = history.check(model, &Limits::default());
        let report = report.map_err(|error| {
            format!(
                "a call does not fit `linearizable = \"{model}\"`: {}",
                error.why
            )
        })?;
        Ok(report.violation.map(|violation| violation.message))
    }
}

fn operation(call: &Record) -> Result<Operation, String> {
    let body = &*call.body;
    let (function, argument) = match body["type"].as_str() {
        None if body.is_number() => ("add", body.clone()),
        None => {
            return Err(format!(
                "`linearizable` needs calls with a `type`, got {}",
                call.body
            ));
        }
        Some("cas") => ("cas", json!([body["from"], body["to"]])),
        Some(function) => {
            let mut arguments = ["value", "delta", "element"]
                .iter()
                .filter_map(|name| body.get(name));
            (function, arguments.next().cloned().unwrap_or_default())
        }
    };
    // A crashed client's call stays open, so each call is a process of its own.
    let mut operation = Operation::new(call.id, function, argument);
    operation.key = body.get("key").cloned();
    Ok(operation)
}

fn with_reply(mut operation: Operation, reply: &Value) -> Operation {
    if reply["type"] != "error" {
        let is_read = matches!(&*operation.function, "read" | "get" | "contains");
        let value = match reply.get("type") {
            _ if !is_read => &Value::Null,
            Some(_) => &reply["value"],
            None => reply.get("value").unwrap_or(reply),
        };
        return operation.ok(value.clone());
    }
    match (reply["code"].as_u64(), &*operation.function) {
        (Some(KEY_DOES_NOT_EXIST), "read" | "get") => operation.ok(()),
        (Some(KEY_DOES_NOT_EXIST), "cas") => {
            (operation.function, operation.argument) = ("read".to_owned(), Value::Null);
            operation.ok(())
        }
        (Some(PRECONDITION_FAILED), "cas") => operation.ok(false),
        (None | Some(0 | 13 | 1000..), _) => {
            operation.outcome = Outcome::Info;
            operation
        }
        _ => operation.failed(),
    }
}
