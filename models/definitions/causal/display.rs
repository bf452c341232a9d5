//! Formats the states of the causal models for counterexamples.

use bytes::Bytes;
use concord_systems::causal::replay::text::{Action, Operation as Text};
use concord_systems::causal::replay::{
    Change, Disk, Log, Message, Operation, Record, Sets, Settings, Write,
};
use concord_systems::causal::{Clock, Name, Node, framed};
use serde_json::Value;

use super::calls::USER;
use super::oracle::{self, Elements};
use super::{records, text};
use crate::readable;
use crate::violation::braced;

/// A message's sender and sequence number.
pub(super) type Id = (Node, u64);

/// Formats a message's sender and sequence number as `a1`.
pub(super) fn id((sender, seq): Id) -> String {
    format!("{}{}", text::name(sender), number(seq))
}

pub(super) fn ids<'a>(all: impl IntoIterator<Item = &'a Id>) -> String {
    braced(all.into_iter().copied().map(id))
}

/// Formats a sequence number, relative to 2^63 if it is close. Some variants start their clocks there.
fn number(number: u64) -> String {
    match i128::from(number) - (1 << 63) {
        offset @ -99..=99 => format!("(2^63{offset:+})"),
        _ => number.to_string(),
    }
}

/// Returns `text` with each number near 2^63 formatted by [`number`].
pub(super) fn abbreviated(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_digit());
    let numbers = words.filter_map(|word| word.parse::<u64>().ok());
    numbers.fold(text.to_owned(), |text, it| {
        text.replace(&it.to_string(), &number(it))
    })
}

pub(super) fn clock(clock: &Clock) -> String {
    let entries = Vec::from_iter(clock.entries().iter().copied().map(number));
    format!("[{}]", entries.join(" "))
}

/// Prefixes a mailbox with its user, unless that is the workload's default user.
pub(super) fn mailbox(user: &str, name: &str) -> String {
    match user {
        USER => name.to_owned(),
        _ => format!("{user}:{name}"),
    }
}

/// Formats each element as `mailbox/mail#tag="contents" from a1`, where `a1` is the message that added it.
pub(super) fn elements(elements: &Elements) -> Vec<String> {
    let texts = elements.iter().map(|(place, element)| {
        let path = match &place.mails_of {
            Some(name) => format!("{name}/{}", place.pair.value),
            None => place.pair.value.to_string(),
        };
        let contents = element.contents.as_ref();
        let contents = contents.map(|it| format!("={:?}", String::from_utf8_lossy(it)));
        // Sets that identify pairs by their tags give every add the sequence number 0.
        let dots = element.dots.iter().filter(|(_, seq)| *seq > 0);
        let dots = Vec::from_iter(dots.map(|(node, seq)| id((Node(*node as u16), *seq))));
        let from = if dots.is_empty() { "" } else { " from " };
        format!(
            "{}#{}{}{from}{}",
            mailbox(&place.user, &path),
            place.pair.tag,
            contents.unwrap_or_default(),
            dots.join("+")
        )
    });
    texts.collect()
}

/// Returns the elements of all OR-sets, and the mail sets that exist but are empty.
fn payload(sets: &Sets) -> Vec<String> {
    let mut all = elements(&oracle::observed(sets));
    for (user, sets) in sets.users() {
        let empty = sets.mails.iter().filter(|(_, mails)| mails.is_empty());
        all.extend(empty.map(|(name, _)| format!("{}/ (no mails)", mailbox(user, name))));
    }
    all
}

pub(super) fn sets(record: &Record) -> String {
    braced(payload(&record.payload))
}

/// Formats a message as `a1 [1 0 0] create M +M#t1`.
pub(super) fn message(message: &Message) -> String {
    let operation = match &message.operation {
        None => "opaque".to_owned(),
        Some(Operation::Text(operation)) => text_operation(operation),
        Some(Operation::Framed(operation)) => framed_operation(operation),
    };
    let id = id((message.sender, message.seq()));
    format!("{id} {} {operation}", clock(&message.stamp))
}

fn text_operation(operation: &Text) -> String {
    let (removed, pair, mails) = match &operation.action {
        Action::Create { add } => (&[][..], Some(add), &[][..]),
        Action::Append { add } => (&[][..], None, std::slice::from_ref(add)),
        Action::Delete { remove } | Action::Expunge { remove } => (&remove[..], None, &[][..]),
        Action::Store { remove, add } => (&remove[..], None, std::slice::from_ref(add)),
        Action::Rename { remove, add, mails } => (&remove[..], Some(add), &mails[..]),
        Action::Copy { mails } => (&[][..], None, &mails[..]),
    };
    let removed = removed
        .iter()
        .map(|it| format!(" -{}#{}", it.value, it.tag));
    let pair = pair.map(|it| format!(" +{}#{}", it.value, it.tag));
    let mails = mails.iter().map(|it| format!(" +{}#{}", it.value, it.tag));
    let changes: String = removed.chain(pair).chain(mails).collect();
    let mailbox = mailbox(&operation.user, &operation.mailbox);
    format!("{} {mailbox}{changes}", operation.word())
}

fn framed_operation(operation: &framed::Operation) -> String {
    use framed::Operation::{Append, Create, Delete, Expunge, Store};
    use std::slice::from_ref as one;
    let (user, name, removed, added): (_, _, &[Name], _) = match operation {
        Create(it) => (&it.user, &it.mailbox, &[], Some(&it.add_tag)),
        Append(it) => (&it.user, &it.mailbox, &[], Some(&it.add_tag)),
        Delete(it) => (&it.user, &it.mailbox, &it.rmv_tags, None),
        Expunge(it) => (&it.user, &it.mailbox, one(&it.rmv_tag), Some(&it.add_tag)),
        Store(it) => (&it.user, &it.mailbox, one(&it.rmv_tag), Some(&it.add_tag)),
    };
    let word = text::framed_word(operation);
    let removed = removed.iter().map(|tag| format!(" -#{tag}"));
    let changes: String = removed
        .chain(added.map(|tag| format!(" +#{tag}")))
        .collect();
    format!("{word} {}{changes}", mailbox(user, name))
}

/// Formats a log record.
pub(super) fn record(settings: &Settings, record: &Bytes) -> String {
    if let Some(decoded) = records::decoded(settings, record) {
        return message(&decoded);
    }
    if let Some(foreign) = foreign(record) {
        return foreign;
    }
    format!(
        "undecodable record of {}",
        readable::counted(record.len(), "byte")
    )
}

/// Formats a framed message with the node names that it contains, which may include non-members.
pub(super) fn foreign(body: &Bytes) -> Option<String> {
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

/// Describes a write of the core. An append may hold only a part of a record.
pub(super) fn write(settings: &Settings, write: &Write) -> String {
    let contents = |bytes: &Bytes| {
        let records = Log::read(settings.profile, bytes.clone());
        let is_valid = |(_, record): (u64, Bytes)| records::decoded(settings, &record).is_some();
        match records.tail().is_empty() && records.iter().all(is_valid) {
            true => braced(log(settings, &records)),
            false => readable::counted(bytes.len(), "byte"),
        }
    };
    match write {
        Write::Append { log, bytes } => format!("append {} to the {log}", contents(bytes)),
        Write::Overwrite { log, bytes } => format!("overwrite the {log} with {}", contents(bytes)),
        Write::Cut { log } => format!("remove the torn record of the {log}"),
        Write::Purge { id } => format!("remove record {id} of the receive log"),
        Write::Areas { done } => format!("mark records {} as processed", braced(done)),
        Write::Truncate { count } => {
            format!(
                "remove {} from the send log",
                readable::counted(*count, "record")
            )
        }
        Write::ClockFile(bytes) => {
            format!("set the clock file to {:?}", String::from_utf8_lossy(bytes))
        }
        Write::Change(Change::Delivered(it)) => format!("deliver {}", message(it)),
        Write::Change(Change::Effect(it)) => format!("apply {} without its clock", message(it)),
        Write::Change(Change::Cursor { peer, seq }) => {
            format!("{} confirmed up to {}", text::name(*peer), number(*seq))
        }
        Write::Change(Change::Clock { node, value }) => {
            format!(
                "set the clock entry of {} to {}",
                text::name(*node),
                number(*value)
            )
        }
    }
}

pub(super) fn disk(settings: &Settings, disk: &Disk) -> Value {
    let record = readable::parts([
        ("clock", clock(&disk.record.clock).into()),
        ("cursors", clock(&disk.record.cursors).into()),
        ("payload", payload(&disk.record.payload).into()),
    ]);
    let clock_file = disk.clock_file.as_ref();
    let clock_file = clock_file.map(|it| format!("{:?}", String::from_utf8_lossy(it)));
    readable::parts([
        ("record", record),
        ("send_log", log(settings, &disk.send_log).into()),
        ("receive_log", log(settings, &disk.receive_log).into()),
        ("clock_file", clock_file.into()),
        ("areas", disk.areas.keys().copied().collect()),
    ])
}

/// Describes two nodes whose sets differ, or whose clocks should be equal.
pub(super) fn divergence([one, other]: [(usize, &Record); 2]) -> String {
    let [first, second] = [one, other].map(|(node, record)| {
        let node = crate::cluster::letter(node as u8);
        format!(
            "{node} has {} at clock {}",
            sets(record),
            clock(&record.clock)
        )
    });
    format!("{first}, but {second}")
}
