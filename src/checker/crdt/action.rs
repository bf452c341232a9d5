//! The actions of a CRDT check, as reports show them and counterexample files store them. They identify a message by
//! its sender and number, not by a history id.

use std::fmt::{self, Display};
use std::mem::discriminant;
use std::sync::Arc;

use concord_search::simulator::EventKind;
use serde::{Deserialize, Serialize};

use super::bounds::Bounds;
use super::history::{Histories, HistoryId, Input};
use crate::cluster::letter;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Apply,
    Receive,
    /// A replica receives a message whose content it already has.
    Duplicate,
    SendState,
    /// A replica receives and merges another replica's full state.
    Merge,
    SendDelta,
    Request,
    Reply,
    Session,
    Reload,
}

impl Kind {
    pub(super) const ALL: [Kind; 10] = [
        Kind::Apply,
        Kind::Receive,
        Kind::Duplicate,
        Kind::SendState,
        Kind::Merge,
        Kind::SendDelta,
        Kind::Request,
        Kind::Reply,
        Kind::Session,
        Kind::Reload,
    ];

    /// Returns the action kind of an input. Duplicates and merges are classified as `Receive`.
    pub(super) fn of(input: Input) -> Self {
        match input {
            Input::Apply(_) => Kind::Apply,
            Input::Receive(_) => Kind::Receive,
            Input::SendState => Kind::SendState,
            Input::SendDelta(_) => Kind::SendDelta,
            Input::Request => Kind::Request,
            Input::Reply(_) => Kind::Reply,
            Input::Session(..) => Kind::Session,
            Input::Start | Input::Reload => Kind::Reload,
        }
    }

    /// Returns the corresponding kind of a walk's event.
    pub(super) fn event(self) -> EventKind {
        match self {
            Kind::Apply => EventKind::Apply,
            Kind::Receive => EventKind::Receive,
            Kind::Duplicate => EventKind::Duplicate,
            Kind::SendState => EventKind::SendState,
            Kind::Merge => EventKind::Merge,
            Kind::SendDelta => EventKind::SendDelta,
            Kind::Request => EventKind::Request,
            Kind::Reply => EventKind::Reply,
            Kind::Session => EventKind::Session,
            Kind::Reload => EventKind::Reload,
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Apply => "apply",
            Kind::Receive => "receive",
            Kind::Duplicate => "duplicate",
            Kind::SendState => "send_state",
            Kind::Merge => "merge",
            Kind::SendDelta => "send_delta",
            Kind::Request => "request",
            Kind::Reply => "reply",
            Kind::Session => "session",
            Kind::Reload => "reload",
        }
    }

    /// Returns whether actions of this kind are local: invisible to other replicas until their replica sends again.
    pub(super) fn is_local(self) -> bool {
        matches!(
            self,
            Kind::Receive | Kind::Duplicate | Kind::Merge | Kind::Reload
        )
    }

    /// Returns the maximum number of actions of this kind in one execution.
    pub(super) fn budget(self, bounds: &Bounds) -> usize {
        match self {
            Kind::Apply => bounds.operations,
            Kind::Receive => usize::MAX,
            Kind::Duplicate => bounds.duplicates.max(bounds.overtaken),
            Kind::SendState | Kind::Merge => bounds.merges.unwrap_or(0),
            Kind::SendDelta => bounds.deltas.unwrap_or(0),
            Kind::Request | Kind::Reply => bounds.requests.unwrap_or(0),
            Kind::Session => bounds.sessions.unwrap_or(0),
            Kind::Reload => bounds.reloads.unwrap_or(0),
        }
    }
}

/// The name of a message within one execution, such as `a2` or `b_state1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MessageName {
    pub(super) sender: u8,
    pub(super) kind: Kind,
    /// The message's number among the sender's messages of this kind, from 1. For a full state, the number counts the
    /// sender's inputs instead.
    pub(super) number: u16,
}

impl MessageName {
    /// Returns the name of the message that the last input of a replica's history sent.
    pub(super) fn of(table: &Histories, id: HistoryId) -> Self {
        Self::next(table, table[id].inputs.parent, table[id].inputs.last)
    }

    /// Returns the name of the message that a replica with the history `parent` sends on `input`.
    fn next(table: &Histories, parent: HistoryId, input: Input) -> Self {
        let is_alike = |id: &_| discriminant(&table[*id].inputs.last) == discriminant(&input);
        let number = match input {
            Input::Apply(_) => u16::from(table[parent].inputs.applied) + 1,
            Input::SendState => table[parent].inputs.len,
            _ => table.sends(parent).filter(is_alike).count() as u16 + 1,
        };
        MessageName {
            sender: table[parent].inputs.replica,
            kind: Kind::of(input),
            number,
        }
    }
}

impl Display for MessageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::SendState => "_state",
            Kind::SendDelta => "_delta",
            Kind::Request => "_request",
            Kind::Reply => "_reply",
            _ => "",
        };
        write!(f, "{}{kind}{}", letter(self.sender), self.number)
    }
}

/// An action of a CRDT check: one input to one replica, such as applying an operation or receiving a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    pub(super) kind: Kind,
    pub(super) replica: u8,
    /// The number of the replica's earlier inputs.
    pub(super) position: u16,
    /// The index of the operation in `ops`, and its `Debug` text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) op: Option<(u32, Arc<str>)>,
    /// The receiver of a delta, or the other replica of a sync session.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) peer: Option<u8>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) receives: Option<MessageName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) sends: Option<MessageName>,
    /// Further actions that the search takes in the same transition.
    #[serde(skip)]
    pub(super) followers: Vec<Action>,
}

impl Action {
    /// Returns the action that gives `input` to the replica with the history `parent`.
    pub(super) fn new(table: &Histories, kind: Kind, parent: HistoryId, input: Input) -> Self {
        let mut action = Action {
            kind,
            replica: table[parent].inputs.replica,
            position: table[parent].inputs.len,
            op: None,
            peer: None,
            receives: None,
            followers: Vec::new(),
            sends: (input.sends()).then(|| MessageName::next(table, parent, input)),
        };
        match input {
            Input::Apply(index) => {
                let text = |ops: &Arc<[Arc<str>]>| Arc::clone(&ops[index as usize]);
                action.op = table[parent].ops.as_ref().map(|ops| (index, text(ops)));
            }
            Input::Receive(id) | Input::Reply(id) => {
                action.receives = Some(MessageName::of(table, id));
            }
            Input::SendDelta(id) | Input::Session(id, _) => {
                action.peer = Some(table[id].inputs.replica);
            }
            _ => {}
        }
        action
    }

    /// Returns this action, renumbered for an execution from which the `removed` actions are deleted. The result is
    /// disabled if the action depends on one of them.
    pub(super) fn renumbered(&self, removed: &[Action], bounds: &Bounds) -> Self {
        let renumber = |name: MessageName| {
            let is_counted = |action: &&Action| match (name.kind, action.sends) {
                _ if action.replica != name.sender => false,
                (Kind::SendState, _) => action.kind != name.kind && action.position < name.number,
                (_, sent) => sent.is_some_and(|it| it.kind == name.kind && it.number < name.number),
            };
            let number = match removed.iter().any(|action| action.sends == Some(name)) {
                true => u16::MAX,
                false => name.number - removed.iter().filter(is_counted).count() as u16,
            };
            MessageName { number, ..name }
        };
        let mut action = Action {
            receives: self.receives.map(renumber),
            sends: self.sends.map(renumber),
            ..self.clone()
        };
        if let (Some((_, text)), Some(old), Some(new)) = (&mut action.op, self.sends, action.sends)
        {
            let fresh =
                |name: MessageName| format!("{:?}", bounds.fresh(name.sender, name.number as u8));
            *text = text.replace(&fresh(old), &fresh(new)).into();
        }
        action
    }

    /// Describes the action without naming its replica, as in `receives a1`.
    pub(super) fn predicate(&self) -> String {
        let text = |name: Option<MessageName>| name.map_or_else(String::new, |it| it.to_string());
        let (sent, received) = (text(self.sends), text(self.receives));
        let peer = letter(self.peer.unwrap_or_default());
        let op = self.op.as_ref().map_or("", |(_, text)| text);
        match self.kind {
            Kind::Apply => format!("applies {sent} = {op}"),
            Kind::Receive | Kind::Merge => format!("receives {received}"),
            Kind::Duplicate => format!("receives {received} again"),
            Kind::SendState | Kind::Request => format!("sends {sent}"),
            Kind::SendDelta => format!("sends {sent} to {peer}"),
            Kind::Reply => format!("answers {received} with {sent}"),
            Kind::Session => format!("syncs with {peer}"),
            Kind::Reload => "reloads".to_owned(),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", letter(self.replica), self.predicate())
    }
}
