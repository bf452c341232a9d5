//! Connections between nodes. The search and the simulation share [their rules](streams), which
//! `docs/spec/connections.md` specifies.

mod searched;
mod streams;

use std::fmt::{self, Display};

use concord_checker::cluster::letter;
use serde::{Deserialize, Serialize};

pub(crate) use self::searched::Traffic;
pub(crate) use self::streams::{Conditions, Streams};
use crate::json::Json;

/// The error for a command of a node that has not declared its use of connections.
pub(crate) const UNDECLARED: &str = "the node uses connections without declaring so: list `connections` in the answer to its start, or set `Node::USES_CONNECTIONS` in Rust";

/// A node's end of a connection; see [`Context::connect`](crate::Context::connect).
///
/// Like a file descriptor, its value is reused once the end is released: by [`close`](crate::Context::close),
/// [`reset`](crate::Context::reset), the event [`ConnectionEvent::Reset`] or a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Connection(pub(crate) u32);

/// An event at one end of a connection; see [`Node::connection`](crate::Node::connection).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ConnectionEvent<M> {
    /// Another end has opened the connection. A [reset](crate::Context::reset) in this step refuses it.
    Accept {
        /// The index of the node that connects.
        from: usize,
        port: u16,
    },
    /// The other end has accepted the connection.
    Connected,
    /// The next message that the other end has written.
    Data(M),
    /// The other end writes no more. This end can still write, and must be closed.
    End,
    /// The connection has broken or was refused. This end is released.
    Reset,
}

/// A node's command for one of its ends.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Command {
    Connect {
        connection: Connection,
        to: u8,
        #[serde(default)]
        port: u16,
    },
    Write {
        connection: Connection,
        body: Json,
    },
    Shutdown {
        connection: Connection,
    },
    Close {
        connection: Connection,
    },
    Reset {
        connection: Connection,
    },
    Keepalive {
        connection: Connection,
    },
}

/// The name of a whole connection, such as `a0`: the node that has opened it, and the lowest number that was free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Name {
    opener: u8,
    number: u32,
}

/// A step of the network at the end of a connection that belongs to the node `to`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Move {
    pub(crate) kind: MoveKind,
    name: Name,
    /// Whether that end has opened the connection. Both ends may belong to one node.
    is_opener: bool,
    pub(crate) from: u8,
    pub(crate) to: u8,
    /// The end's number within its node.
    pub(crate) connection: Connection,
    /// The input of the end, or the first of the dropped segments.
    pub(crate) event: ConnectionEvent<Json>,
    /// Whether the event is the reset of a connect that the other node has refused, or for which it is down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_refusal: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MoveKind {
    /// The first segment of a queue arrives.
    Deliver,
    /// A queue drops its segments, which counts as a loss.
    Lose,
    /// A queue drops its segments at no cost.
    Drop,
    /// The end learns of a break, which counts as a loss.
    Break,
    /// The end learns of a break at no cost. It might never have.
    Reset,
    /// The end learns of a break, as it eventually must.
    FairReset,
    /// The end sees the sockets of a crashed process close.
    Hangup,
}

impl MoveKind {
    /// Returns the kind of the action in reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            MoveKind::Deliver => "deliver",
            MoveKind::Lose => "lose",
            MoveKind::Drop => "drop",
            MoveKind::Break => "break",
            MoveKind::Reset | MoveKind::FairReset => "reset",
            MoveKind::Hangup => "hangup",
        }
    }

    pub(crate) fn is_fair(self) -> bool {
        matches!(self, MoveKind::Deliver | MoveKind::FairReset)
    }

    pub(crate) fn is_loss(self) -> bool {
        matches!(self, MoveKind::Lose | MoveKind::Break)
    }

    pub(crate) fn drops(self) -> bool {
        matches!(self, MoveKind::Lose | MoveKind::Drop)
    }
}

/// Returns the text of a message in counterexamples.
pub(crate) type Describe<'a> = &'a dyn Fn(&Json) -> String;

impl Move {
    /// Returns whether the end learns of a break, but neither from a segment nor from a refusal.
    pub(crate) fn is_unanswered_reset(&self) -> bool {
        matches!(
            self.kind,
            MoveKind::Break | MoveKind::Reset | MoveKind::FairReset
        ) && !self.is_refusal
    }

    /// Returns a number for the end at which the move happens. That of the other end differs only in the lowest bit.
    pub(crate) fn end(&self) -> u32 {
        self.name.number << 9 | u32::from(self.name.opener) << 1 | u32::from(self.is_opener)
    }

    /// Returns the event that the node `to` handles, if there is one.
    pub(crate) fn input(&self) -> Option<crate::step::Event> {
        (!self.kind.drops()).then(|| crate::step::Event::Connection {
            connection: self.connection,
            event: self.event.clone(),
            is_refusal: self.is_refusal,
        })
    }

    /// Returns the text of the segment that arrives or is dropped, if there is one.
    pub(crate) fn segment_text(&self, describe: Describe<'_>) -> Option<String> {
        (self.kind == MoveKind::Deliver || self.kind.drops()).then(|| self.event.text(describe))
    }

    /// Returns the text of that segment with its link and its connection.
    pub(crate) fn in_flight_text(&self, describe: Describe<'_>) -> Option<String> {
        let segment = self.segment_text(describe)?;
        Some(in_flight_text(&segment, self.name, self.from, self.to))
    }

    /// Returns the text of the step in counterexamples.
    pub(crate) fn text(&self, describe: Describe<'_>) -> String {
        let kind = self.kind.name();
        let Some(segment) = self.in_flight_text(describe) else {
            return format!("{kind} connection {} at {}", self.name, letter(self.to));
        };
        if self.kind.drops() {
            format!("{kind} {segment}, and all that follows")
        } else {
            format!("{kind} {segment}")
        }
    }
}

fn in_flight_text(segment: &str, name: Name, from: u8, to: u8) -> String {
    let [from, to] = [from, to].map(letter);
    format!("{segment} {from} -> {to} on {name}")
}

impl ConnectionEvent<Json> {
    pub(crate) fn text(&self, describe: Describe<'_>) -> String {
        match self {
            ConnectionEvent::Accept { port, .. } => format!("<connect to port {port}>"),
            ConnectionEvent::Connected => "<connected>".to_owned(),
            ConnectionEvent::Data(body) => describe(body),
            ConnectionEvent::End => "<end>".to_owned(),
            ConnectionEvent::Reset => "<reset>".to_owned(),
        }
    }

    /// Converts the message of the event, if it has one.
    pub(crate) fn map<M>(&self, convert: impl FnOnce(&Json) -> M) -> ConnectionEvent<M> {
        match *self {
            ConnectionEvent::Accept { from, port } => ConnectionEvent::Accept { from, port },
            ConnectionEvent::Connected => ConnectionEvent::Connected,
            ConnectionEvent::Data(ref body) => ConnectionEvent::Data(convert(body)),
            ConnectionEvent::End => ConnectionEvent::End,
            ConnectionEvent::Reset => ConnectionEvent::Reset,
        }
    }
}

impl Command {
    pub(crate) fn connection(&self) -> Connection {
        match *self {
            Command::Connect { connection, .. }
            | Command::Write { connection, .. }
            | Command::Shutdown { connection }
            | Command::Close { connection }
            | Command::Reset { connection }
            | Command::Keepalive { connection } => connection,
        }
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", letter(self.opener), self.number)
    }
}
