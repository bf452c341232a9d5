//! The elements of a sequence diagram, and the steps that precede it.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::readable;

/// A participant in a sequence diagram, such as a node, a thread or a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lane {
    pub name: String,
    /// Whether the participant is running in the initial state.
    pub runs: bool,
}

/// A step that leads to a model's initial state, or a run of such steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scripted {
    pub text: String,
    /// The steps that it consists of, if it is no single one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inner: Vec<String>,
}

/// An event in a sequence diagram.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mark {
    pub kind: MarkKind,
    /// The participant at which the event happens.
    pub lane: String,
    /// The sending participant, if the event is a message or an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The text of a message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The number of steps of the path that preceded the message's sending: 0 if it was in flight initially, and `None`
    /// if it arrives immediately or the number is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent: Option<usize>,
}

/// The kind of event that a [`Mark`] shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MarkKind {
    /// A message arrives.
    Message,
    /// A message arrives and stays in flight, so it can arrive again.
    Repeated,
    /// A message is lost.
    Lost,
    /// A message arrives damaged.
    Damaged,
    /// A query is answered immediately.
    Answer,
    /// The participant writes to its disk.
    Write,
    /// The participant starts.
    Start,
    /// The participant shuts down gracefully.
    Stop,
    /// The participant crashes.
    Crash,
    /// Another kind of fault occurs.
    Fault,
    /// Any other event at one participant. Event kinds that later releases add are also deserialized as this one.
    #[serde(other)]
    Local,
}

impl Mark {
    /// Creates an event at the participant `lane`.
    #[must_use]
    pub fn new(kind: MarkKind, lane: impl Into<String>) -> Self {
        Mark {
            kind,
            lane: lane.into(),
            from: None,
            text: None,
            sent: None,
        }
    }

    /// Sets the participant that sent the message.
    #[must_use]
    pub fn from(mut self, lane: impl Into<String>) -> Self {
        self.from = Some(lane.into());
        self
    }

    /// Sets the message's text.
    #[must_use]
    pub fn saying(mut self, text: impl Into<String>) -> Self {
        self.text = Some(text.into());
        self
    }

    /// Sets the number of steps that had been taken when the message was sent.
    #[must_use]
    pub fn sent(mut self, after: usize) -> Self {
        self.sent = Some(after);
        self
    }
}

/// Infers a sequence diagram event from an action's field names: a message between two participants, or a local event.
pub(crate) fn mark_of(action: &Value, name: impl Fn(&str) -> String) -> Option<Mark> {
    const FROM: [&str; 3] = ["src", "from", "sender"];
    const TO: [&str; 3] = ["dst", "to", "receiver"];
    const AT: [&str; 9] = [
        "node", "id", "actor", "process", "thread", "replica", "server", "client", "at",
    ];
    const LOSS: [&str; 3] = ["drop", "lose", "loss"];
    let of = |keys: &[&str]| {
        let found = keys.iter().find_map(|key| action.get(key));
        found.map(|lane| name(&readable::compact(lane)))
    };
    let kind = action.get("is").and_then(Value::as_str);
    let kind = kind.unwrap_or_default().to_lowercase();
    let (Some(from), Some(to)) = (of(&FROM), of(&TO)) else {
        let kind = match &*kind {
            "start" | "recover" | "restart" => MarkKind::Start,
            "crash" => MarkKind::Crash,
            _ => MarkKind::Local,
        };
        return of(&AT).map(|lane| Mark::new(kind, lane));
    };
    let kind = match LOSS.iter().any(|word| kind.starts_with(word)) {
        true => MarkKind::Lost,
        false => MarkKind::Message,
    };
    let text = ["msg", "message"].iter().find_map(|key| action.get(key));
    let mark = Mark::new(kind, to).from(from);
    Some(match text {
        Some(text) => mark.saying(readable::compact(text)),
        None => mark,
    })
}
