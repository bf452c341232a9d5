//! Records the calls and replies of one execution, and reads them as a history in Maelstrom's vocabulary.

use std::fmt::{self, Debug, Display};

use concord_checker::cluster::{call_of, letter};
use concord_logs::history::{Operation, Outcome};
use indexmap::IndexSet;
use serde::Serialize;
use serde_json::{Value, json};

use crate::json::Json;

/// Maelstrom's error code for a missing key.
pub(crate) const KEY_DOES_NOT_EXIST: u64 = 20;
const PRECONDITION_FAILED: u64 = 22;

/// The invocations and completions of client calls, in real-time order. Adjacent records of the same kind are sorted,
/// because their order implies no precedence and would only multiply states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Operations(Vec<Record>);

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
struct Record {
    is_reply: bool,
    id: u32,
    body: Json,
    /// The session of an invocation, if a property needs sessions.
    #[serde(skip_serializing_if = "Option::is_none")]
    session: Option<Session>,
}

/// The place of a call in a session. A session has the calls of one client, and outlasts its node's crashes. A data loss ends
/// it, because the node then starts as a new replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
struct Session {
    node: u8,
    /// The number of times that the node has lost its data since the call.
    data_losses: u8,
    /// Whether a crash ended the call. A later reply does not reach the client, so it orders nothing.
    is_abandoned: bool,
}

/// A call with its reply, as invariants see it.
#[derive(Serialize)]
pub(crate) struct Summary<'a> {
    id: u32,
    pub(crate) node: u8,
    pub(crate) body: &'a Json,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reply: Option<&'a Json>,
    /// The positions of the call and of its reply. Adjacent records of one kind have the same position.
    pub(crate) invoked: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) returned: Option<usize>,
}

/// A call that is no read.
pub(crate) struct Update {
    pub(crate) id: u32,
    pub(crate) node: u8,
    pub(crate) operation: Operation,
}

impl Operations {
    /// Returns the calls in the order of invocation. They must have been recorded with their sessions.
    #[must_use]
    pub(crate) fn summary(&self) -> Vec<Summary<'_>> {
        let mut calls = Vec::<Summary<'_>>::new();
        let runs = self.0.chunk_by(|one, other| one.is_reply == other.is_reply);
        for (position, run) in runs.enumerate() {
            for record in run {
                if let Some(call) = calls.iter_mut().find(|call| call.id == record.id) {
                    call.reply = Some(&record.body);
                    call.returned = Some(position);
                    continue;
                }
                calls.push(Summary {
                    id: record.id,
                    node: record.session.expect("sessions are recorded").node,
                    body: &record.body,
                    reply: None,
                    invoked: position,
                    returned: None,
                });
            }
        }
        calls
    }

    /// Returns the number of invocations and replies.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    /// Records a call, which belongs to the session of `node` if that is given.
    pub(crate) fn invoke(&mut self, id: u32, body: Json, node: Option<u8>) {
        self.insert(Record {
            is_reply: false,
            id,
            body,
            session: node.map(|node| Session {
                node,
                data_losses: 0,
                is_abandoned: false,
            }),
        });
    }

    /// Records the first reply to a call that was invoked.
    pub(crate) fn complete(&mut self, id: u32, body: &Json) {
        if let Some(call) = self.0.iter().rfind(|record| record.id == id)
            && !call.is_reply
            && !call.session.is_some_and(|session| session.is_abandoned)
        {
            self.insert(Record {
                is_reply: true,
                id,
                body: body.clone(),
                session: None,
            });
        }
    }

    /// Records that a crash has ended the calls with these ids.
    pub(crate) fn abandon(&mut self, ids: &[u32]) {
        let calls = self.0.iter_mut().filter(|call| ids.contains(&call.id));
        for session in calls.filter_map(|call| call.session.as_mut()) {
            session.is_abandoned = true;
        }
    }

    /// Records that a node has lost its data.
    pub(crate) fn end_session(&mut self, node: u8) {
        for session in self.0.iter_mut().filter_map(|call| call.session.as_mut()) {
            session.data_losses = session
                .data_losses
                .saturating_add((session.node == node).into());
        }
    }

    fn insert(&mut self, new: Record) {
        let later = self.0.iter().rev();
        let later = later.take_while(|it| it.is_reply == new.is_reply && it.id > new.id);
        self.0.insert(self.0.len() - later.count(), new);
    }

    /// Returns each call of the data type, after its position.
    fn invocations(&self) -> impl Iterator<Item = (u64, &Record)> {
        let calls = (0..).zip(&self.0).filter(|(_, record)| !record.is_reply);
        calls.filter(|(_, call)| call.body["type"] != "topology")
    }

    /// Returns each call with its reply, and the positions of both.
    fn calls(&self) -> impl Iterator<Item = ((u64, &Record), Option<(u64, &Record)>)> {
        self.invocations().map(move |call| {
            (
                call,
                (call.0..)
                    .zip(&self.0[call.0 as usize..])
                    .find(|(_, it)| it.is_reply && it.id == call.1.id),
            )
        })
    }

    /// Returns a line for each call that has returned.
    pub(crate) fn replies(&self) -> impl Iterator<Item = String> {
        self.calls().filter_map(|((_, call), reply)| {
            Some(format!("{} returned {}", call.body, reply?.1.body))
        })
    }

    /// Returns the name of the process that has made a call.
    fn process(&self, call: &Record) -> String {
        let Some(session) = call.session else {
            // A crashed client's call stays open, so each call is a process of its own.
            return call.id.to_string();
        };
        let mut calls = self.0.iter();
        let first = calls.find(|first| first.session.is_some_and(|it| it.node == session.node));
        if first.is_some_and(|first| first.client() != call.client()) {
            format!("{session} (client {})", call.client())
        } else {
            session.to_string()
        }
    }

    /// Returns the operations in the order of invocation. Fails if a call or a reply has an unknown form.
    pub(crate) fn history(&self) -> Result<Vec<Operation>, String> {
        let operations = self.calls().map(|((start, call), reply)| {
            let mut operation = operation(call, self.process(call))?;
            operation.invoked.position = start;
            let Some((end, reply)) = reply else {
                return Ok(operation);
            };
            let operation = operation.during(start, end);
            // A read of null is stale at worst, so a misnamed field would pass a weak level unnoticed.
            if call.session.is_some() && is_read(&operation) && lacks_result(&reply.body) {
                return Err(format!(
                    "the reply {} to a read has neither `value` nor `messages`",
                    reply.body
                ));
            }
            Ok(with_reply(operation, &Json::view(&reply.body)))
        });
        operations.collect()
    }

    /// Like [`Operations::history`], but a call before its node's data loss has an unknown outcome. A replica that answers
    /// without its peers cannot prevent that the loss undoes an acknowledged update.
    pub(crate) fn lasting_history(&self) -> Result<Vec<Operation>, String> {
        let mut history = self.history()?;
        for (operation, ((_, call), _)) in history.iter_mut().zip(self.calls()) {
            let is_erased = call.session.is_some_and(|session| session.data_losses > 0);
            if is_erased && operation.outcome == Outcome::Ok {
                operation.outcome = Outcome::Info;
            }
        }
        Ok(history)
    }

    /// Returns the updates of the [lasting history](Operations::lasting_history), if it is valid and has sessions.
    pub(crate) fn updates(&self) -> Vec<Update> {
        let history = self.lasting_history().unwrap_or_default().into_iter();
        let updates = history.zip(self.calls()).filter(|(it, _)| !is_read(it));
        let updates = updates.filter_map(|(operation, ((_, call), _))| {
            Some(Update {
                id: call.id,
                node: call.session?.node,
                operation,
            })
        });
        updates.collect()
    }

    /// Returns the sorted ids of the updates.
    pub(crate) fn update_ids(&self) -> Vec<u32> {
        let is_update = |call: &&Record| !call.body["type"].as_str().is_some_and(is_read_function);
        let updates = self.invocations().map(|(_, call)| call).filter(is_update);
        let mut ids = Vec::from_iter(updates.map(|call| call.id));
        ids.sort_unstable();
        ids
    }

    pub(crate) fn has_keys(&self) -> bool {
        let first = self.invocations().next();
        first.is_some_and(|(_, call)| call.body.get("key").is_some())
    }
}

/// Returns a final read of each key of a history that has ended with `view` at every node.
pub(crate) fn final_reads(
    history: &[Operation],
    view: &Json,
    position: u64,
) -> Result<Vec<Operation>, String> {
    // A final read must have the form of a reply.
    let view = &view.unmarked();
    let keys: IndexSet<_> = history.iter().map(|call| &call.key).collect();
    let reads = keys.into_iter().map(|key| {
        let value = match key {
            None => &**view,
            Some(_) if !view.is_object() && !view.is_null() => {
                return Err("expected an object with a field for each key".to_owned());
            }
            Some(key) => &view[field_of(key)],
        };
        let mut read = Operation::new("view", "read", ()).mark_final();
        read.key.clone_from(key);
        Ok(read.during(position, position).ok(value.clone()))
    });
    reads.collect()
}

/// Returns the name of a key's field in a view.
pub(crate) fn field_of(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

impl Record {
    fn client(&self) -> usize {
        // In a walk, the upper half of an id counts the client's calls beyond the first 256.
        call_of(self.id & 0xffff).0
    }
}

/// Omits a missing session, because saved counterexamples identify a state by its JSON or its `Debug` text.
impl Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Record");
        fields.field("is_reply", &self.is_reply);
        fields.field("id", &self.id).field("body", &self.body);
        if let Some(session) = &self.session {
            fields.field("session", session);
        }
        fields.finish()
    }
}

/// Writes the name of the session's process.
impl Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", letter(self.node))?;
        match self.data_losses {
            0 => Ok(()),
            1 => f.write_str(" (before its data loss)"),
            count => write!(f, " (before its last {count} data losses)"),
        }
    }
}

pub(crate) fn is_read(operation: &Operation) -> bool {
    is_read_function(&operation.function)
}

fn is_read_function(name: &str) -> bool {
    matches!(name, "read" | "get" | "contains")
}

fn operation(call: &Record, process: String) -> Result<Operation, String> {
    let body = &*Json::view(&call.body);
    let (function, argument) = match body["type"].as_str() {
        None if body.is_number() => ("add", body.clone()),
        None => return Err(format!("expected a call with a `type`, got {}", call.body)),
        Some("cas") => ("cas", json!([body["from"], body["to"]])),
        Some("broadcast") => ("add", body["message"].clone()),
        Some(function) => {
            let mut arguments = ["value", "delta", "element"]
                .iter()
                .filter_map(|name| body.get(name));
            (function, arguments.next().cloned().unwrap_or_default())
        }
    };
    let mut operation = Operation::new(process, function, argument);
    operation.key = body.get("key").cloned();
    Ok(operation)
}

/// Returns the result in the reply to a read. A reply without a `type` may be the result itself.
fn result(reply: &Value) -> Option<&Value> {
    reply.get("value").or(match reply.get("type") {
        Some(_) => reply.get("messages"),
        None => Some(reply),
    })
}

fn lacks_result(reply: &Value) -> bool {
    reply["type"] != "error" && result(reply).is_none()
}

fn with_reply(mut operation: Operation, reply: &Value) -> Operation {
    if reply["type"] != "error" {
        let value = result(reply).filter(|_| is_read(&operation));
        return operation.ok(value.cloned().unwrap_or_default());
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
