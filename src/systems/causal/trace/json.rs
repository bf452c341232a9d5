//! The JSON forms of names, bytes, clocks, sets and messages (spec 11.1 and 11.2).

use std::collections::BTreeMap;

use bytes::Bytes;
pub(crate) use concord_base::hex::{bytes, hex};
use concord_base::map::from_insertions;
use concord_trace::{Answer, Args, Flaw};
use serde_json::{Value, json};

use crate::framed::{self, Msg};
use crate::orset::{AnyDot, Set};
use crate::replica::Delivery;
use crate::{Clock, Group, Name};

pub(crate) fn name(args: &Args<'_>, field: &str) -> Result<Name, Flaw> {
    args.string(field).map(Name::new)
}

pub(crate) fn names(args: &Args<'_>, field: &str) -> Result<Vec<Name>, Flaw> {
    let names = args.strings(field)?;
    Ok(names.into_iter().map(Name::new).collect())
}

/// The type of a field that [`fields`] can parse.
pub(crate) trait Field: Sized {
    const READ: fn(&Args<'_>, &str) -> Result<Self, Flaw>;
}

impl Field for Name {
    const READ: fn(&Args<'_>, &str) -> Result<Self, Flaw> = name;
}

impl Field for Vec<Name> {
    const READ: fn(&Args<'_>, &str) -> Result<Self, Flaw> = names;
}

impl Field for Bytes {
    const READ: fn(&Args<'_>, &str) -> Result<Self, Flaw> = bytes;
}

/// Builds a struct or variant from the arguments that have the names of its fields, which it parses in the given order.
macro_rules! fields {
    ($args:ident, $($path:ident)::+: $($field:ident),+) => {
        $($path)::+ {
            $($field: <_ as $crate::trace::json::Field>::READ($args, stringify!($field))?),+
        }
    };
}

pub(crate) use fields;

/// Converts a clock to a JSON object keyed by member name.
pub(crate) fn clock(group: &Group, clock: &Clock) -> Value {
    let entries = group.names().iter().zip(clock.entries());
    let entries = entries.map(|(name, value)| (name.to_string(), json!(value)));
    Value::Object(from_insertions(entries))
}

/// Parses a message without sender and clock: `operation` and any sub-messages (spec 11.2).
pub(crate) fn read_payload(args: &Args<'_>) -> Result<Msg, Flaw> {
    Ok(Msg {
        replica: Name::default(),
        vclock: BTreeMap::new(),
        operation: name(args, "operation")?,
        create: sub(args, "create", |args| {
            Ok(fields!(args, framed::Create: user, mailbox, add_tag))
        })?,
        delete: sub(args, "delete", |args| {
            Ok(fields!(args, framed::Delete: user, mailbox, rmv_tags, rmv_mails))
        })?,
        append: sub(args, "append", |args| {
            Ok(fields!(args, framed::Append: user, mailbox, add_tag, add_content))
        })?,
        expunge: sub(args, "expunge", |args| {
            Ok(fields!(args, framed::Expunge: user, mailbox, rmv_tag, add_tag))
        })?,
        store: sub(args, "store", |args| {
            Ok(fields!(args, framed::Store: user, mailbox, rmv_tag, add_tag, add_content))
        })?,
    })
}

fn sub<T>(
    args: &Args<'_>,
    field: &str,
    read: fn(&Args<'_>) -> Result<T, Flaw>,
) -> Result<Option<T>, Flaw> {
    let args = args.optional_object(field)?;
    args.as_ref().map(read).transpose()
}

/// Converts a message to JSON. Absent sub-messages are null.
pub(crate) fn msg(msg: &Msg) -> Value {
    json!({
        "replica": msg.replica,
        "vclock": msg.vclock,
        "operation": msg.operation,
        "create": msg.create,
        "delete": msg.delete,
        "append": msg.append.as_ref().map(|sub| json!({
            "user": sub.user,
            "mailbox": sub.mailbox,
            "add_tag": sub.add_tag,
            "add_content": hex(&sub.add_content),
        })),
        "expunge": msg.expunge,
        "store": msg.store.as_ref().map(|sub| json!({
            "user": sub.user,
            "mailbox": sub.mailbox,
            "rmv_tag": sub.rmv_tag,
            "add_tag": sub.add_tag,
            "add_content": hex(&sub.add_content),
        })),
    })
}

pub(crate) fn deliveries(group: &Group, deliveries: &[Delivery]) -> Value {
    let delivery = |delivery: &Delivery| {
        let kind = if delivery.opaque { "opaque" } else { "ok" };
        json!([group.name(delivery.sender), delivery.seq, kind])
    };
    deliveries.iter().map(delivery).collect()
}

/// Converts a set's pairs and dots to JSON. If `contents` names a field, the contents are included under it.
pub(crate) fn pairs(group: &Group, set: &Set<impl AnyDot>, contents: Option<&str>) -> Value {
    let pairs = set.iter().map(|(pair, dots)| {
        let dots = dots.keys().map(AnyDot::rank);
        let dots = dots.map(|(seq, node)| json!([group.name(node), seq]));
        let dots: Vec<Value> = dots.collect();
        let mut form = json!({"value": pair.value, "tag": pair.tag, "dots": dots});
        if let Some(field) = contents {
            let found = set.contents(pair).and_then(Option::as_ref);
            form[field] = found.map_or(Value::Null, hex);
        }
        form
    });
    Value::Array(pairs.collect())
}

/// Returns the names of a user's mailboxes or, if `mailbox` is given, the names of its mails.
pub(crate) fn framed_values(set: &Set<impl AnyDot>, mailbox: Option<&Name>) -> Answer {
    match mailbox {
        None => Answer::Returns(distinct(set)),
        Some(mailbox) if set.has_value(mailbox) => {
            Answer::Returns(json!(Vec::from_iter(set.tags_with_contents(mailbox))))
        }
        Some(_) => Answer::Fails("mailbox_not_found"),
    }
}

/// Returns the set's distinct values as a sorted JSON array.
pub(crate) fn distinct(set: &Set<impl AnyDot>) -> Value {
    json!(Vec::from_iter(set.values()))
}
