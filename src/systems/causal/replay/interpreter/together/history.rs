//! The events in one node's log that are checked against the other logs.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Place;
use crate::replay::interpreter::Words;
use crate::replay::interpreter::call::Call;
use crate::replay::{Dot, Message};
use crate::{Clock, Name, Node};

/// A line number, from 1.
pub(super) type Line = u64;

/// One node's history, extracted from its log.
#[derive(Debug)]
pub struct History {
    pub(super) file: String,
    pub(super) words: Words,
    pub(super) node: Node,
    /// The first step of another member, if the log wrongly contains one.
    pub(super) other_node: Option<(Line, Node)>,
    /// The node's operations with their line numbers, kept for a second replay. This takes less memory than keeping the
    /// OR-sets after each operation.
    pub(super) calls: Vec<(Line, Call)>,
    /// Each vector clock of the node with the line at which it was reached, since the state was last lost or replaced.
    pub(super) clocks: Vec<(Line, Clock)>,
    /// The node's messages by sequence number. A number can be reused after a disk loss.
    pub(super) submissions: BTreeMap<u64, Vec<Submission>>,
    /// The line at which each message was first submitted or stored.
    pub(super) stored: BTreeMap<Dot, Line>,
    /// The line and the resulting clock of each step in which the node adopted a peer's state.
    pub(super) rejoins: Vec<(Line, Clock)>,
    /// The events that need a cause in another node's log, in line order.
    pub(super) effects: Vec<(Line, Effect)>,
    /// The messages that the node may have had before the log began.
    pub(super) before: Clock,
    /// Whether the node's sequence numbers may still change: it lost its directory, and has since neither adopted its
    /// peers' state nor sent a message (spec 6.8).
    pub(super) is_provisional: bool,
    /// Whether the log ends with a shutdown, and so is complete.
    pub(super) is_closed: bool,
    pub(super) last_line: Line,
}

#[derive(Debug)]
pub(super) struct Submission {
    pub(super) message: Arc<Message>,
    pub(super) line: Line,
    /// The line at which the message was first sent to a peer.
    pub(super) flushed: Option<Line>,
}

/// An event that must have a cause in another log.
#[derive(Debug)]
pub(super) enum Effect {
    Receipt(Message),
    /// A received vector clock or state snapshot depends on this message.
    Mention(Dot),
    /// `peer` confirmed a message of this node.
    Ack {
        peer: Node,
        dot: Dot,
    },
}

impl History {
    pub(super) fn new(file: &str, words: &Words, node: Node) -> Self {
        Self {
            file: file.to_owned(),
            words: words.clone(),
            node,
            other_node: None,
            calls: Vec::new(),
            clocks: Vec::new(),
            submissions: BTreeMap::new(),
            stored: BTreeMap::new(),
            rejoins: Vec::new(),
            effects: Vec::new(),
            before: words.clocks[node.index()].clone(),
            is_provisional: false,
            is_closed: false,
            last_line: 1,
        }
    }

    /// Returns the line at which the node first had a message, directly or through a peer's state snapshot.
    pub(super) fn first_had(&self, dot: Dot) -> Option<Line> {
        let mut rejoins = self.rejoins.iter();
        let rejoin = rejoins.find(|(_, clock)| clock.get(dot.node) >= dot.seq);
        let lines = rejoin.map(|(line, _)| line).into_iter();
        lines.chain(self.stored.get(&dot)).min().copied()
    }

    pub(super) fn name(&self, node: Node) -> &Name {
        self.words.group.name(node)
    }

    /// Returns a message's label, such as `message 3 of a`.
    pub(super) fn label(&self, dot: Dot) -> String {
        format!("message {} of {}", dot.seq, self.name(dot.node))
    }

    pub(super) fn place(&self, line: Line, text: impl Into<String>) -> Place {
        Place {
            file: self.file.clone(),
            line,
            node: self.name(self.node).clone(),
            text: text.into(),
        }
    }
}

impl Effect {
    /// Returns the message that the event concerns.
    pub(super) fn dot(&self) -> Dot {
        match self {
            Self::Receipt(message) => dot_of(message),
            Self::Mention(dot) | Self::Ack { dot, .. } => *dot,
        }
    }

    /// Returns the node whose log must contain the cause.
    pub(super) fn origin(&self) -> Node {
        match self {
            Self::Receipt(_) | Self::Mention(_) => self.dot().node,
            Self::Ack { peer, .. } => *peer,
        }
    }

    pub(super) fn text(&self, log: &History) -> String {
        let message = log.label(self.dot());
        match self {
            Self::Receipt(_) => format!("receives {message}"),
            Self::Mention(_) => format!("receives a message that depends on {message}"),
            Self::Ack { peer, .. } => {
                format!("takes {message} as confirmed by {}", log.name(*peer))
            }
        }
    }

    pub(super) fn cause_text(&self, log: &History) -> String {
        let verb = match self {
            Self::Receipt(_) => "sends",
            Self::Mention(_) => "submits",
            Self::Ack { .. } => "receives",
        };
        format!("{verb} {}", log.label(self.dot()))
    }
}

pub(super) fn dot_of(message: &Message) -> Dot {
    Dot {
        node: message.sender,
        seq: message.seq(),
    }
}
