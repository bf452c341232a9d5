//! Formats the messages and calls of the causal models for step labels.

use bytes::Bytes;
use concord_systems::causal::replay::{Operation, Request, Settings, TextRequest};
use concord_systems::causal::{FramedRequest, MessageId, Node, framed};

use crate::cluster::letter;
use crate::violation::joined;

use super::calls::USER;
use super::{Call, Causal, Packet, display, records};

/// Returns a node's letter.
pub(super) fn name(node: Node) -> char {
    letter(node.0 as u8)
}

/// Describes a transfer by its messages, and a confirmation by its sequence number.
pub(super) fn packet(protocol: &Causal, packet: &Packet) -> String {
    match packet {
        Packet::Stored { upto } => format!("stored to {upto}"),
        Packet::Transfer { wire, .. } => transfer(&protocol.settings[0], &wire.0),
    }
}

/// Describes the messages of a transfer.
pub(super) fn transfer(settings: &Settings, wire: &Bytes) -> String {
    let records = records::of_wire(settings.profile, wire);
    let messages = records
        .iter()
        .map(|record| match records::decoded(settings, record) {
            None => format!("{:?}", String::from_utf8_lossy(record)),
            Some(message) => {
                let stamp = joined(message.stamp.entries(), " ");
                let sender = name(message.sender);
                let operation = operation(message.operation.as_ref());
                format!("{sender}{} [{stamp}] {operation}", message.seq())
            }
        });
    joined(messages, ", ")
}

fn operation(operation: Option<&Operation>) -> &'static str {
    match operation {
        None => "opaque",
        Some(Operation::Text(operation)) => operation.word(),
        Some(Operation::Framed(operation)) => framed_word(operation),
    }
}

pub(super) fn framed_word(operation: &framed::Operation) -> &'static str {
    match operation {
        framed::Operation::Create(_) => "create",
        framed::Operation::Delete(_) => "delete",
        framed::Operation::Append(_) => "append",
        framed::Operation::Expunge(_) => "expunge",
        framed::Operation::Store(_) => "store",
    }
}

/// Describes a client's call, with the operation names of spec 7.3.
pub(super) fn call(call: &Call) -> String {
    match call {
        Call::Stranger(wire) => {
            let bodies = framed::unframe(&wire.0).unwrap_or_default();
            match bodies.first().and_then(display::foreign) {
                Some(message) => format!("stranger sends {message}"),
                None => format!("stranger sends {:?}", String::from_utf8_lossy(&wire.0)),
            }
        }
        Call::Submit(request) => {
            let user = match request {
                Request::Text(request) => request.user(),
                Request::Framed(request) => request.user(),
            };
            match user.filter(|user| *user != USER) {
                Some(user) => format!("{} for {user}", request_text(request)),
                None => request_text(request),
            }
        }
    }
}

fn request_text(request: &Request) -> String {
    match request {
        Request::Text(request) => match request {
            TextRequest::Send { payload } => {
                format!("send {:?}", String::from_utf8_lossy(payload))
            }
            TextRequest::Create { mailbox, tag, .. } => format!("create {mailbox} {tag}"),
            TextRequest::Delete { mailbox, .. } => format!("delete {mailbox}"),
            TextRequest::Append {
                mailbox,
                value,
                tag,
                ..
            } => format!("append {mailbox}/{value} {tag}"),
            TextRequest::Expunge { mailbox, value, .. } => format!("expunge {mailbox}/{value}"),
            TextRequest::Store {
                mailbox,
                value,
                new_value,
                tag,
                ..
            } => format!("store {mailbox}/{value} as {new_value} {tag}"),
            TextRequest::Rename {
                mailbox,
                new_mailbox,
                ..
            } => format!("rename {mailbox} to {new_mailbox}"),
            TextRequest::Copy { from, to, .. } => format!("copy {from} to {to}"),
        },
        Request::Framed(request) => match request {
            FramedRequest::Send(msg) => format!("send {:?}", msg.operation),
            FramedRequest::Create { mailbox, tag, .. } => format!("create {mailbox} {tag}"),
            FramedRequest::Delete { mailbox, .. } => format!("delete {mailbox}"),
            FramedRequest::Append { mailbox, tag, .. } => format!("append {mailbox} {tag}"),
            FramedRequest::Expunge {
                mailbox,
                rmv_tag,
                add_tag,
                ..
            } => format!("expunge {mailbox} {rmv_tag} for {add_tag}"),
            FramedRequest::Store {
                mailbox,
                rmv_tag,
                add_tag,
                ..
            } => format!("store {mailbox} {rmv_tag} as {add_tag}"),
        },
    }
}

/// Formats a message's id as `a1@7`, where 7 is the incarnation.
pub(crate) fn id_text(id: MessageId) -> String {
    format!("{}{}@{}", name(id.member), id.seq, id.incarnation)
}
