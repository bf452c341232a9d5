//! What the log of one node says that concerns the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Place;
use crate::causal::trace::Words;
use crate::causal::trace::call::Call;
use crate::causal::{Clock, Dot, Message, Name, Node};

/// A line of a log, from 1.
pub(super) type Line = u64;

/// What one node did, by its log.
#[derive(Debug)]
pub struct History {
    pub(super) file: String,
    pub(super) words: Words,
    pub(super) node: Node,
    /// The first step of another member, which does not belong here.
    pub(super) other_node: Option<(Line, Node)>,
    /// To be performed again, which takes less memory than the sets after each.
    pub(super) calls: Vec<(Line, Call)>,
    /// Where it reached each clock since it last lost or replaced its state.
    pub(super) clocks: Vec<(Line, Clock)>,
    /// Its messages by number; after a loss a number is given again.
    pub(super) submissions: BTreeMap<u64, Vec<Submission>>,
    /// Where it first submitted or stored each message.
    pub(super) stored: BTreeMap<Dot, Line>,
    /// Its clock after each take-over and join.
    pub(super) rejoins: Vec<(Line, Clock)>,
    /// Its steps that other nodes caused, in order.
    pub(super) effects: Vec<(Line, Effect)>,
    /// Messages that it may have had before the log began.
    pub(super) before: Clock,
    /// It lost its directory and has neither taken over nor transferred since: its numbers may still change (6.8).
    pub(super) is_provisional: bool,
    /// The log ends with a shutdown, so nothing is missing at its end.
    pub(super) is_closed: bool,
    pub(super) last_line: Line,
}

#[derive(Debug)]
pub(super) struct Submission {
    pub(super) message: Arc<Message>,
    pub(super) line: Line,
    /// Its first flush.
    pub(super) flushed: Option<Line>,
}

/// What needs a cause in another log.
#[derive(Debug)]
pub(super) enum Effect {
    Receipt(Message),
    /// A stamp or holdings name a message.
    Mention(Dot),
    /// `peer` confirmed an own message.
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

    /// Where it first had a message, by itself or within holdings.
    pub(super) fn first_had(&self, dot: Dot) -> Option<Line> {
        let mut rejoins = self.rejoins.iter();
        let rejoin = rejoins.find(|(_, clock)| clock.get(dot.node) >= dot.seq);
        let lines = rejoin.map(|(line, _)| line).into_iter();
        lines.chain(self.stored.get(&dot)).min().copied()
    }

    pub(super) fn name(&self, node: Node) -> &Name {
        self.words.group.name(node)
    }

    /// `message 3 of a`.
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
    /// The message that it is about.
    pub(super) fn dot(&self) -> Dot {
        match self {
            Self::Receipt(message) => dot_of(message),
            Self::Mention(dot) | Self::Ack { dot, .. } => *dot,
        }
    }

    /// In whose log its cause stands.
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
            Self::Mention(_) => format!("receives what depends on {message}"),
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
