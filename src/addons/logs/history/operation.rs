//! The operations of a history: client calls, each with an invocation, a completion and an outcome.

use std::fmt::{self, Display};
use std::sync::Arc;

use concord_search::readable::visible;
use serde::Serialize;
use serde_json::{Number, Value};

use super::LogError;

/// The maximum number of characters of a value in a message.
const MAX_SHOWN: usize = 120;

/// The process of an operation whose record names none.
pub(super) const ANONYMOUS: &str = "?";

/// How an operation ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    /// The operation took effect between its invocation and its completion.
    Ok,
    /// The operation had no effect.
    Fail,
    /// The outcome is unknown: the operation may take effect at any time after its invocation, or never.
    Info,
}

/// The invocation or the completion of an operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Event {
    /// The event's position in real-time order. Events with equal positions are concurrent.
    pub position: u64,
    /// The recorded time, for display.
    pub time: Option<Number>,
    /// The event's line in its file, from 1. In a file that is one JSON array, the number of its element.
    pub line: Option<u64>,
}

impl Event {
    pub(super) fn at(position: u64) -> Self {
        Event {
            position,
            ..Event::default()
        }
    }
}

/// One client call in a history, from its invocation to its completion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Operation {
    pub process: String,
    pub function: String,
    /// The object that the operation acts on, if there are several.
    pub key: Option<Value>,
    pub argument: Value,
    /// The returned value, which is meaningful only if the outcome is [`Outcome::Ok`].
    pub result: Value,
    pub outcome: Outcome,
    pub invoked: Event,
    /// The completion, or `None` if the client crashed.
    pub completed: Option<Event>,
    pub file: Option<Arc<str>>,
    /// Whether this is a read that was taken after the replicas had time to converge.
    #[serde(rename = "final")]
    pub is_final: bool,
    /// Whether this is an update of a counter whose result was recorded as a `value`, which may just repeat the amount.
    #[serde(skip)]
    pub(crate) is_result_implied: bool,
}

impl Operation {
    /// Creates an operation whose outcome is unknown until [`Operation::ok`] or [`Operation::failed`] sets it.
    pub fn new(process: impl Display, function: &str, argument: impl Into<Value>) -> Self {
        Operation {
            process: process.to_string(),
            function: function.to_owned(),
            key: None,
            argument: argument.into(),
            result: Value::Null,
            outcome: Outcome::Info,
            invoked: Event::default(),
            completed: None,
            file: None,
            is_final: false,
            is_result_implied: false,
        }
    }

    /// Sets the key of the object that the operation acts on.
    #[must_use]
    pub fn key(mut self, key: impl Into<Value>) -> Self {
        self.key = Some(key.into());
        self
    }

    /// Sets the positions of the invocation and the completion: readings of any clock that all clients share.
    #[must_use]
    pub fn during(mut self, invoked: u64, completed: u64) -> Self {
        self.invoked = Event::at(invoked);
        self.completed = Some(Event::at(completed));
        self
    }

    /// Marks the operation as successful, with this result.
    #[must_use]
    pub fn ok(mut self, result: impl Into<Value>) -> Self {
        self.outcome = Outcome::Ok;
        self.result = result.into();
        self
    }

    /// Marks the operation as having had no effect.
    #[must_use]
    pub fn failed(mut self) -> Self {
        self.outcome = Outcome::Fail;
        self
    }

    /// Marks a read as final, for [`History::check_eventual`](super::History::check_eventual).
    #[must_use]
    pub fn mark_final(mut self) -> Self {
        self.is_final = true;
        self
    }

    /// Returns whether this operation succeeded before `other` was invoked.
    #[must_use]
    pub fn precedes(&self, other: &Operation) -> bool {
        self.deadline()
            .is_some_and(|deadline| deadline < other.invoked.position)
    }

    /// Returns the real-time position of a successful operation's completion, or `None` for any other outcome.
    pub(super) fn deadline(&self) -> Option<u64> {
        let completed = self.completed.as_ref()?;
        (self.outcome == Outcome::Ok).then_some(completed.position)
    }

    /// Returns the position of the last recorded event.
    pub(super) fn end(&self) -> u64 {
        self.completed.as_ref().unwrap_or(&self.invoked).position
    }

    /// Returns the function with its key and argument, as in `write("x", 3)`.
    pub(super) fn call(&self) -> String {
        let argument = Some(&self.argument).filter(|argument| !argument.is_null());
        let inputs: Vec<_> = self.key.iter().chain(argument).map(shown).collect();
        format!("{}({})", visible(&self.function), inputs.join(", "))
    }

    /// Returns the file and line of the invocation, or else its position.
    pub(super) fn place(&self) -> String {
        match (&self.file, self.invoked.line) {
            (Some(file), Some(line)) => format!("{file}, line {line}"),
            _ => format!("position {}", self.invoked.position),
        }
    }

    pub(super) fn error(&self, why: impl Display) -> LogError {
        LogError::new(self.place(), why)
    }
}

/// Shows the call and its outcome, as in `read("x") -> 3`.
impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let argument = Some(&self.argument).filter(|argument| !argument.is_null());
        f.write_str(&self.call())?;
        match self.outcome {
            // Jepsen repeats the argument of an update as its result.
            Outcome::Ok if argument.is_some_and(|a| *a == self.result || self.result.is_null()) => {
                Ok(())
            }
            Outcome::Ok => write!(f, " -> {}", shown(&self.result)),
            Outcome::Fail => f.write_str(" failed"),
            Outcome::Info => f.write_str(" with unknown outcome"),
        }
    }
}

/// Returns a value as JSON for a terminal, without its middle if it is long.
pub(super) fn shown(value: &Value) -> String {
    let mut text: Vec<char> = value.to_string().chars().collect();
    if text.len() > MAX_SHOWN {
        text.splice(MAX_SHOWN / 2..text.len() - MAX_SHOWN / 2, ['…']);
    }
    visible(&String::from_iter(text))
}
