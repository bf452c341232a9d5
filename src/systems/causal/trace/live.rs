//! Parses the requests to a running node of the framed profile, and converts its steps to trace records (spec 11.3).

use concord_base::map::from_insertions;
use concord_trace::{Answer, Args, Flaw};
use serde_json::{Map, Value, json};

use super::Words;
pub use super::call::Look;
use super::call::{self, Call};
use super::json::{self, hex};
use super::node;
pub use super::replica::{started, stopped, updated};
use crate::group::Group;
use crate::incarnation::Rejoin;
use crate::local::{FramedRequest, Request};
use crate::message::{Input, Output};
use crate::reference::state::{Recovered, State};

/// A client's request to a running node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Asked {
    Submit(Request),
    /// A read-only query.
    Look(Look),
}

impl Asked {
    /// Parses a submit or a query. The argument `node` is optional.
    ///
    /// # Errors
    /// If `op` is neither a submit nor a query, or an argument is invalid. The error names the field.
    pub fn read(words: &Words, op: &str, args: &Map<String, Value>) -> Result<Self, Flaw> {
        let read = call::reader(op, words.profile).ok_or_else(|| Args::unknown_op(op))?;
        match read(words, &Args::new("args", args))? {
            Call::Input(Input::Submit(request)) => Ok(Self::Submit(request)),
            Call::Look(look) => Ok(Self::Look(look)),
            _ => Err(Args::unknown_op(op)),
        }
    }
}

/// Returns the operation name and arguments of the trace step for `input`, except the argument `node`.
///
/// # Panics
/// For a request of the text profile.
pub fn step(group: &Group, input: &Input) -> (&'static str, Value) {
    match input {
        Input::Submit(Request::Framed(request)) => submit(request),
        Input::Submit(Request::Text(_)) => panic!("only the framed profile is recorded"),
        Input::Flush { peer } => ("flush", json!({"peer": group.name(*peer)})),
        Input::Ack { peer, seq } => ("ack", json!({"peer": group.name(*peer), "seq": seq})),
        Input::Receive { wire } => ("receive", json!({"wire": hex(wire)})),
        Input::Apply { limit } => ("apply_ready", json!({"limit": limit})),
        Input::Shutdown => ("shutdown", json!({})),
    }
}

/// Returns the operation name and arguments of the trace step for a query, except the argument `node`.
pub fn look(look: &Look) -> (&'static str, Value) {
    match look {
        Look::Clock => ("clock", json!({})),
        Look::Log => ("log", json!({})),
        Look::SendLog => ("send_log", json!({})),
        Look::Orset(user) => ("orset", json!({"user": user})),
        Look::Values { user, mailbox } => ("values", json!({"user": user, "mailbox": mailbox})),
    }
}

/// Returns the result to record in the trace for a step with these outputs.
///
/// # Panics
/// If the outputs contain no answer. A node answers every input.
pub fn answer(group: &Group, outputs: &[Output]) -> Answer {
    node::answer(group, outputs)
}

/// Returns the operation name and arguments of the trace step for adopting peers' state, except the argument `node`.
pub fn rejoin(group: &Group, rejoin: &Rejoin) -> (&'static str, Value) {
    match rejoin {
        Rejoin::TakeOver { peers, common } => {
            let peers = peers.iter();
            let peers = peers.map(|(peer, held)| (group.name(*peer).to_string(), hex(held)));
            let peers: Map<String, Value> = from_insertions(peers);
            ("take_over", json!({"peers": peers, "common": common}))
        }
        Rejoin::Join { holdings } => ("join", json!({ "holdings": hex(holdings) })),
    }
}

/// Returns the result to record in the trace after a node adopted its peers' state.
pub fn rejoined(state: &State) -> Answer {
    node::rejoined(state)
}

/// Returns the result to record in the trace for a recovery.
pub fn recovered(group: &Group, recovered: &Recovered) -> Answer {
    Answer::Returns(node::recovered(group, recovered))
}

/// Returns the operation name and arguments of the trace step for a submit, except the argument `node`.
pub fn submit(request: &FramedRequest) -> (&'static str, Value) {
    match request {
        FramedRequest::Send(msg) => ("send", json::msg(msg)),
        FramedRequest::Create { user, mailbox, tag } => (
            "create",
            json!({"user": user, "mailbox": mailbox, "tag": tag}),
        ),
        FramedRequest::Delete { user, mailbox } => {
            ("delete", json!({"user": user, "mailbox": mailbox}))
        }
        FramedRequest::Append {
            user,
            mailbox,
            tag,
            content,
        } => (
            "append",
            json!({"user": user, "mailbox": mailbox, "tag": tag, "content": hex(content)}),
        ),
        FramedRequest::Expunge {
            user,
            mailbox,
            rmv_tag,
            add_tag,
        } => (
            "expunge",
            json!({"user": user, "mailbox": mailbox, "rmv_tag": rmv_tag, "add_tag": add_tag}),
        ),
        FramedRequest::Store {
            user,
            mailbox,
            rmv_tag,
            add_tag,
            content,
        } => (
            "store",
            json!({
                "user": user,
                "mailbox": mailbox,
                "rmv_tag": rmv_tag,
                "add_tag": add_tag,
                "content": hex(content),
            }),
        ),
    }
}
