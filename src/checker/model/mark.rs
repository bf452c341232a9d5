//! The elements of a sequence diagram.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::readable;

/// One who takes part: a node, a thread, a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lane {
    pub name: String,
    /// Whether it runs in the initial state.
    pub runs: bool,
}

/// Something that a sequence diagram shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mark {
    pub kind: MarkKind,
    /// The lane where it happens.
    pub lane: String,
    /// The lane where it came from, of a message or an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// What a message says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// How many steps had been taken when a message was sent: 0 of what was under way from the start. None of what
    /// arrives at once, or if nobody knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent: Option<usize>,
}

/// What a [`Mark`] stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum MarkKind {
    /// A message arrives.
    Message,
    /// A message arrives and stays under way, to arrive again.
    Repeated,
    /// A message is lost.
    Lost,
    /// A message arrives damaged.
    Damaged,
    /// A question is answered at once.
    Answer,
    /// Something is written to the disk.
    Write,
    /// It begins to run.
    Start,
    /// It stops in order.
    Stop,
    /// It stops in the midst of what it does.
    Crash,
    /// Something goes wrong.
    Fault,
    /// Something else happens on one lane; so does what only later releases tell apart.
    #[serde(other)]
    Local,
}

impl Mark {
    /// Something that happens on one lane.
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

    /// Something that comes from another lane.
    #[must_use]
    pub fn from(mut self, lane: impl Into<String>) -> Self {
        self.from = Some(lane.into());
        self
    }

    /// What it says.
    #[must_use]
    pub fn saying(mut self, text: impl Into<String>) -> Self {
        self.text = Some(text.into());
        self
    }

    /// How many steps had been taken when it was sent.
    #[must_use]
    pub fn sent(mut self, after: usize) -> Self {
        self.sent = Some(after);
        self
    }
}

/// What the fields of an action tell of who takes part: a message from one to another, or something on one lane.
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
