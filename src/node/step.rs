//! The input and the result of one step of a node, independent of its type.

use std::fmt::{self, Debug, Display};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use concord_checker::cluster::letter;
use serde::{Deserialize, Serialize, Serializer};

use crate::connections::{Command, Connection, ConnectionEvent};
use crate::json::{Json, excerpt};

/// The maximum number of messages and replies in one step. It must stay below the cluster model's limit of 255 effects.
pub(crate) const MAX_OUTPUTS: usize = 200;
/// The maximum number of options of a random choice.
pub(crate) const MAX_OPTIONS: u8 = 100;
/// The maximum number of random choices in one step. A handler that retries a choice would never finish.
pub(crate) const MAX_CHOICES: usize = 32;
/// The maximum duration of a timer or a delay. Sums of a few such durations fit into an `i64` of nanoseconds.
pub(crate) const MAX_DURATION: Duration = Duration::from_secs(10 * 366 * 24 * 3600);

/// The error for a node that reads the time where there is none.
pub(crate) const NEEDS_TIME: &str = "the node reads the time, which searches and the CRDT check do not have; use `simulate` on the cluster";

/// The error for a program whose count of fresh ids falls, so that it would draw an id again.
pub(crate) const FORGOTTEN_IDS: &str =
    "the answer's `fresh_ids` must count all ids that the node has drawn, but it has decreased";

/// Converts a number of milliseconds, unless it is negative or more than ten years.
#[must_use]
pub(crate) fn duration_from_millis(millis: f64) -> Option<Duration> {
    let nanos = (millis * 1e6).round();
    let is_valid = millis >= 0.0 && nanos <= MAX_DURATION.as_nanos() as f64;
    is_valid.then(|| Duration::from_nanos(nanos as u64))
}

/// An event at a node, with the results of the random choices that its handler has requested so far.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Input {
    #[serde(flatten)]
    pub event: Event,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub choices: Vec<u8>,
    /// For a start or a restart, the number of fresh ids that the node has drawn before. Otherwise 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub fresh_ids: u32,
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// The cause of a step.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    /// The start of a new node, which a request expresses by a null `state`.
    Start,
    Call {
        id: u32,
        body: Json,
    },
    Receive {
        from: u8,
        body: Json,
    },
    Timer {
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
    Restart {
        #[serde(default, deserialize_with = "crate::json::present")]
        #[serde(skip_serializing_if = "Option::is_none")]
        durable: Option<Json>,
    },
    Connection {
        connection: Connection,
        event: ConnectionEvent<Json>,
        /// Whether a reset answers a connect that was refused, and has not timed out.
        is_refusal: bool,
    },
}

impl From<Event> for Input {
    fn from(event: Event) -> Self {
        Input {
            event,
            choices: Vec::new(),
            fresh_ids: 0,
        }
    }
}

impl Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.event {
            Event::Start => write!(f, "start"),
            Event::Call { body, .. } => write!(f, "call {body}"),
            Event::Receive { from, body } => write!(f, "receive {body} from {}", letter(*from)),
            Event::Timer { name: None } => write!(f, "timer"),
            Event::Timer { name: Some(name) } => write!(f, "timer {}", excerpt(name)),
            Event::Restart { durable: None } => write!(f, "restart"),
            Event::Restart {
                durable: Some(durable),
            } => write!(f, "restart with {durable}"),
            Event::Connection {
                connection, event, ..
            } => write!(
                f,
                "receive {} on connection {}",
                event.text(&Json::to_string),
                connection.0
            ),
        }?;
        match &self.choices[..] {
            [] => Ok(()),
            choices => write!(f, ", choosing {choices:?}"),
        }
    }
}

/// The reason why a handler did not finish.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Failure {
    Error(String),
    Assertion(String),
}

/// The part of an answer that describes the node after the step.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Status {
    pub state: Option<Json>,
    pub key: Option<Json>,
    pub view: Option<Json>,
    pub durable: Option<Json>,
    /// The timers that are set, sorted.
    pub timers: Vec<Timer>,
    /// The client operations that the node offers in this state, sorted.
    pub ops: Arc<[Json]>,
    /// The ends that a node in Rust has opened and not released, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub opened: Vec<Connection>,
    /// The number of fresh ids that the node has drawn in the whole execution.
    #[serde(skip_serializing_if = "is_zero")]
    pub fresh_ids: u32,
    #[serde(skip)]
    pub snapshot: Option<Snapshot>,
}

/// The answer to a step. With `choose` or `failure`, the other fields are empty.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Answer {
    pub choose: Option<u8>,
    pub failure: Option<Failure>,
    pub status: Status,
    pub sends: Vec<(u8, Json)>,
    pub replies: Option<Vec<(u32, Json)>>,
    /// The names of the timers whose durations start again in this step.
    pub resets: Vec<Option<String>>,
    /// The commands for connections, in order.
    pub commands: Vec<Command>,
    /// Whether the view may change with the time alone.
    pub view_reads_clock: bool,
    pub has_ops: bool,
    pub has_connections: bool,
    /// Whether a program simulates a machine, with a date and with crashes within steps.
    pub has_machine: bool,
    /// Whether a program has repeated the seed of the order of its fresh ids.
    pub takes_id_seed: bool,
    /// The place at which the node has crashed within this step, as a phrase.
    pub crashed: Option<String>,
    /// The exceptions that nothing has handled for long, although the program still may.
    pub deferred: Vec<String>,
    /// The exceptions of earlier steps that the program has handled in this one.
    pub handled: Vec<String>,
    /// Whether a program answers requests to describe a message.
    pub describes: bool,
    /// The ways in which the node's own environment is gentler than reality.
    pub restrictions: Vec<String>,
    /// The random choices that a simulated step has made.
    pub choices: Vec<u8>,
    /// The names of the node's own invariants, each with whether it reads the calls.
    pub invariants: Vec<(String, bool)>,
    /// The names of those that hold for several views exactly if they hold for each.
    pub local_invariants: Vec<String>,
}

impl Answer {
    /// Returns the number of outputs, whose maximum is [`MAX_OUTPUTS`].
    #[must_use]
    pub(crate) fn output_count(&self) -> usize {
        self.sends.len() + self.commands.len() + self.replies.as_ref().map_or(0, Vec::len)
    }

    /// Returns whether the handler ran to its end.
    pub(crate) fn is_done(&self) -> bool {
        self.choose.is_none() && self.failure.is_none()
    }
}

/// A timer that is set.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timer {
    /// The name, or `None` for the unnamed timer.
    pub name: Option<String>,
    /// The time after which the timer fires, or `None` if it can fire at any time.
    pub duration: Option<Duration>,
}

impl Timer {
    /// Returns whether this timer has a duration, and a step that leaves these timers set has cancelled or restarted it.
    pub(crate) fn is_ended(&self, timers: &[Timer], resets: &[Option<String>]) -> bool {
        self.duration.is_some() && (!timers.contains(self) || resets.contains(&self.name))
    }
}

/// The place of a cloned node in its store. The index depends on the order of the search, so it is not hashed.
#[derive(Clone, PartialEq, Eq)]
pub struct Snapshot {
    pub(crate) index: usize,
    pub(crate) hash: u64,
    /// The node's `Debug` text with sorted sets, if they are not in that order. A digest learns from it which arrays of
    /// [`Status::state`] are sets, whose order may be random.
    pub(crate) sorted_text: Option<Arc<str>>,
}

impl Hash for Snapshot {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.hash);
    }
}

// Saved counterexamples identify a state by its JSON or its `Debug` text, so these omit what earlier releases lacked.

impl Serialize for Timer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.duration {
            Some(duration) => (&self.name, format!("{duration:?}")).serialize(serializer),
            None => self.name.serialize(serializer),
        }
    }
}

impl Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.duration {
            Some(duration) => (&self.name, duration).fmt(f),
            None => self.name.fmt(f),
        }
    }
}

impl Debug for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Input");
        fields.field("event", &self.event);
        fields.field("choices", &self.choices);
        if self.fresh_ids > 0 {
            fields.field("fresh_ids", &self.fresh_ids);
        }
        fields.finish()
    }
}

impl Debug for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Status");
        fields
            .field("state", &self.state)
            .field("key", &self.key)
            .field("view", &self.view)
            .field("durable", &self.durable)
            .field("timers", &self.timers)
            .field("ops", &self.ops);
        if !self.opened.is_empty() {
            fields.field("opened", &self.opened);
        }
        if self.fresh_ids > 0 {
            fields.field("fresh_ids", &self.fresh_ids);
        }
        if let Some(text) = self.snapshot.iter().find_map(|it| it.sorted_text.as_ref()) {
            fields.field("node", &format_args!("{text}"));
        }
        fields.finish()
    }
}
