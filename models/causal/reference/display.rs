//! Formats the states, messages and calls of the model for counterexamples.

use bytes::Bytes;
use concord_causal::replay::{
    Change, Disk, Halt, Log, LogName, Message, Operation, Record, Request, Settings, State, Write,
};
use concord_causal::{Clock, FramedRequest, Node, framed};
use concord_model_harness::violation::{braced, joined};
use concord_search::readable;
use serde_json::Value;

use super::calls::USER;
use super::protocol::{Call, Packet};
use crate::oracle::{self, Elements};
use crate::text::name;

/// A message's sender and sequence number.
pub(super) type Id = (Node, u64);

/// Formats a message's sender and sequence number as `a1`.
pub(super) fn id((sender, seq): Id) -> String {
    format!("{}{seq}", name(sender))
}

fn message_id(message: &Message) -> String {
    id((message.sender, message.seq()))
}

pub(super) fn ids<'a>(all: impl IntoIterator<Item = &'a Id>) -> String {
    braced(all.into_iter().copied().map(id))
}

pub(super) fn clock(clock: &Clock) -> String {
    format!("[{}]", joined(clock.entries(), " "))
}

/// Formats each element as `user/mailbox#tag="contents" from a1`, where `a1` is the message that added it.
pub(super) fn elements(elements: &Elements) -> Vec<String> {
    let texts = elements.iter().map(|(place, element)| {
        let contents = element.contents.as_ref();
        let contents = contents.map(|it| format!("={}", quoted(it)));
        // Sets that identify pairs by their tags give every add the sequence number 0.
        let dots = element.dots.iter().filter(|(_, seq)| *seq > 0);
        let dots = Vec::from_iter(dots.map(|(node, seq)| id((Node(*node as u16), *seq))));
        let from = if dots.is_empty() { "" } else { " from " };
        format!(
            "{}/{}#{}{}{from}{}",
            place.user,
            place.pair.value,
            place.pair.tag,
            contents.unwrap_or_default(),
            dots.join("+")
        )
    });
    texts.collect()
}

pub(super) fn sets(record: &Record) -> String {
    braced(elements(&oracle::observed(&record.payload)))
}

/// Formats a message as `a1 [1 0 0] create`. The label of its call has the arguments.
pub(super) fn message(message: &Message) -> String {
    let operation = match &message.operation {
        None => "opaque",
        Some(Operation::Text(operation)) => operation.word(),
        Some(Operation::Framed(framed::Operation::Create(_))) => "create",
        Some(Operation::Framed(framed::Operation::Delete(_))) => "delete",
        Some(Operation::Framed(framed::Operation::Append(_))) => "append",
        Some(Operation::Framed(framed::Operation::Expunge(_))) => "expunge",
        Some(Operation::Framed(framed::Operation::Store(_))) => "store",
    };
    let id = message_id(message);
    format!("{id} {} {operation}", clock(&message.stamp))
}

/// Formats a record of a log or of a transfer.
pub(super) fn record(settings: &Settings, record: &Bytes) -> String {
    match settings.message_of(record) {
        Ok(decoded) => message(&decoded),
        Err(_) => foreign(record).unwrap_or_else(|| quoted(record)),
    }
}

fn quoted(bytes: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(bytes))
}

/// Formats a framed message with the node names that it contains, which may include non-members.
fn foreign(body: &Bytes) -> Option<String> {
    let message = framed::Msg::decode(body)
        .ok()
        .filter(|it| !it.vclock.is_empty())?;
    let clock = message
        .vclock
        .iter()
        .map(|(name, seq)| format!("{name}: {seq}"));
    Some(format!(
        "a message of {} with clock {}",
        message.replica,
        braced(clock)
    ))
}

pub(super) fn log(settings: &Settings, log: &Log) -> Vec<String> {
    let torn = log.tail().len();
    let torn = (torn > 0).then(|| format!("torn record of {}", readable::counted(torn, "byte")));
    let records = log.iter().map(|(_, bytes)| record(settings, &bytes));
    records.chain(torn).collect()
}

pub(super) fn disk(settings: &Settings, disk: &Disk) -> Value {
    let record = readable::parts([
        ("clock", clock(&disk.record.clock).into()),
        ("cursors", clock(&disk.record.cursors).into()),
        (
            "payload",
            elements(&oracle::observed(&disk.record.payload)).into(),
        ),
    ]);
    let clock_file = disk.clock_file.as_deref().map(quoted);
    readable::parts([
        ("record", record),
        ("send_log", log(settings, &disk.send_log).into()),
        ("receive_log", log(settings, &disk.receive_log).into()),
        ("clock_file", clock_file.into()),
        ("areas", disk.areas.keys().copied().collect()),
    ])
}

/// Describes a running node by its clock, its sets and those of its logs that are not empty.
pub(super) fn view(machine: &State, disk: &Disk) -> String {
    let mut text = format!(
        "clock {}, sets {}",
        clock(&disk.record.clock),
        sets(&disk.record)
    );
    for (name, log) in [("send", &disk.send_log), ("receive", &disk.receive_log)] {
        let records = log.iter().map(|(_, bytes)| {
            let message = machine.settings().message_of(&bytes);
            message.map_or_else(|_| "invalid".to_owned(), |it| message_id(&it))
        });
        let torn = (!log.tail().is_empty()).then(|| "torn".to_owned());
        let records = Vec::from_iter(records.chain(torn));
        if !records.is_empty() {
            text += &format!(", {name} log {}", braced(records));
        }
    }
    match machine.halted() {
        Some(Halt::Died) => text + ", halted",
        Some(Halt::Spins) => text + ", loops forever",
        _ => text,
    }
}

/// Describes two nodes whose sets differ, or whose clocks should be equal.
pub(super) fn divergence([one, other]: [(usize, &Record); 2]) -> String {
    let [first, second] = [one, other].map(|(node, record)| {
        let node = concord_checker::cluster::letter(node as u8);
        format!(
            "{node} has {} at clock {}",
            sets(record),
            clock(&record.clock)
        )
    });
    format!("{first}, but {second}")
}

/// Describes a transfer by its messages, and a confirmation by its sequence number.
pub(super) fn packet(settings: &Settings, packet: &Packet) -> String {
    match packet {
        Packet::Stored { upto } => format!("confirmation up to {upto}"),
        Packet::Transfer { wire, .. } => {
            joined(wire.records().iter().map(|it| record(settings, it)), ", ")
        }
    }
}

/// Returns the words for a write that follow `crashes after`. `is_torn` if it is only the beginning of an append.
pub(super) fn write(write: &Write, is_torn: bool) -> String {
    let log = |log: &LogName| match log {
        LogName::Send => "its send log",
        LogName::Receive => "its receive log",
    };
    match write {
        Write::Append { log: name, .. } if is_torn => {
            format!("appending only a part of the data to {}", log(name))
        }
        Write::Append { log: name, .. } => format!("appending to {}", log(name)),
        Write::Purge { .. } => "removing a record from its receive log".to_owned(),
        Write::Areas { .. } => "marking records of its receive log as done".to_owned(),
        Write::Truncate { .. } => "truncating its send log".to_owned(),
        Write::Cut { log: name } => format!("cutting the torn tail off {}", log(name)),
        Write::Overwrite { log: name, .. } => format!("overwriting {}", log(name)),
        Write::ClockFile(bytes) if bytes.is_empty() => "emptying its clock file".to_owned(),
        Write::ClockFile(bytes) => format!("writing {} to its clock file", quoted(bytes)),
        Write::Change(change) => match change {
            Change::Delivered(it) => {
                format!("applying {} to its sets and its clock", message_id(it))
            }
            Change::Effect(it) => format!("applying {} to its sets alone", message_id(it)),
            Change::Clock { node, value } => {
                format!(
                    "setting only its clock's entry of {} to {value}",
                    name(*node)
                )
            }
            Change::Cursor { peer, seq } => {
                format!("recording that {} has confirmed up to {seq}", name(*peer))
            }
        },
    }
}

/// Describes a client's call, with the operation names of spec 7.3.
pub(super) fn call(call: &Call) -> String {
    let request = match call {
        Call::Submit(request) => match &**request {
            Request::Framed(request) => request,
            other => return format!("{other:?}"),
        },
        Call::Stranger(wire) => {
            let message = wire.records().first().and_then(foreign);
            let sent = message.unwrap_or_else(|| quoted(&wire.0));
            return format!("stranger sends {sent}");
        }
    };
    let text = match request {
        FramedRequest::Send(msg) => format!("send an empty {:?} message", msg.operation),
        FramedRequest::Create { mailbox, tag, .. } => {
            format!("create mailbox {mailbox} with tag {tag}")
        }
        FramedRequest::Delete { mailbox, .. } => format!("delete mailbox {mailbox}"),
        FramedRequest::Append { mailbox, tag, .. } => format!("append mail {tag} to {mailbox}"),
        FramedRequest::Expunge {
            mailbox,
            rmv_tag,
            add_tag,
            ..
        } => format!("expunge {rmv_tag} from {mailbox} with tag {add_tag}"),
        FramedRequest::Store {
            mailbox,
            rmv_tag,
            add_tag,
            ..
        } => format!("store mail {rmv_tag} of {mailbox} as {add_tag}"),
    };
    match request.user().filter(|user| *user != USER) {
        Some(user) => format!("{text} for {user}"),
        None => text,
    }
}
