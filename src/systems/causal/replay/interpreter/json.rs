//! The JSON forms that only the codec operations of a trace need (spec 11.2).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use concord_base::map::from_insertions;
use concord_trace::{Args, Flaw};
use serde_json::{Value, json};

use crate::Name;
use crate::framed::Msg;
use crate::orset::Pair;
use crate::replay::Profile;
use crate::replay::text::{Action, Operation, Triple};
use crate::trace::json::read_payload;
pub(super) use crate::trace::json::{bytes, clock, fields, hex, msg, name};

/// A vector clock keyed by node name, as the codec operations of a trace take it.
pub(super) type Entries = BTreeMap<Name, i64>;

/// Returns the range from `least` to the profile's maximum clock value.
pub(super) fn clock_range(profile: Profile, least: i64) -> RangeInclusive<i64> {
    let largest = i64::try_from(profile.largest());
    least..=largest.expect("clock values of both profiles have at most 63 bits")
}

/// Parses the clock of a codec operation. The text profile allows negative entries.
pub(super) fn entries(args: &Args<'_>, field: &str, profile: Profile) -> Result<Entries, Flaw> {
    let least = match profile {
        Profile::Text => i64::MIN,
        Profile::Framed => 0,
    };
    let entries = args.object(field)?;
    let entries = entries.all_integers(clock_range(profile, least))?;
    let entries = entries.into_iter();
    Ok(from_insertions(
        entries.map(|(name, value)| (name.into(), value)),
    ))
}

fn pair(args: &Args<'_>) -> Result<Pair, Flaw> {
    Ok(fields!(args, Pair: value, tag))
}

fn triple(args: &Args<'_>) -> Result<Triple, Flaw> {
    Ok(fields!(args, Triple: value, tag, contents))
}

fn list<T>(
    args: &Args<'_>,
    field: &str,
    read: fn(&Args<'_>) -> Result<T, Flaw>,
) -> Result<Vec<T>, Flaw> {
    args.objects(field)?.iter().map(read).collect()
}

/// Parses the text operation named `word`, or returns `None` if the word is unknown (spec 3.3).
pub(super) fn read_operation(word: &str, args: &Args<'_>) -> Result<Option<Operation>, Flaw> {
    let read: fn(&Args<'_>) -> Result<Action, Flaw> = match word {
        "create" => |args| {
            let add = pair(&args.object("add_mailbox")?)?;
            Ok(Action::Create { add })
        },
        "delete" => |args| {
            let remove = list(args, "rmv_mailbox", pair)?;
            Ok(Action::Delete { remove })
        },
        "append" => |args| {
            let add = triple(&args.object("add_mail")?)?;
            Ok(Action::Append { add })
        },
        "expunge" => |args| {
            let remove = list(args, "rmv_mail", pair)?;
            Ok(Action::Expunge { remove })
        },
        "store" => |args| {
            Ok(Action::Store {
                remove: list(args, "rmv_mail", pair)?,
                add: triple(&args.object("add_mail")?)?,
            })
        },
        "rename" => |args| {
            Ok(Action::Rename {
                remove: list(args, "rmv_mailbox", pair)?,
                add: pair(&args.object("add_mailbox")?)?,
                mails: list(args, "add_mails", triple)?,
            })
        },
        "copy" => |args| {
            let mails = list(args, "add_mails", triple)?;
            Ok(Action::Copy { mails })
        },
        _ => return Ok(None),
    };
    Ok(Some(Operation {
        user: name(args, "user")?,
        mailbox: name(args, "mailbox")?,
        action: read(args)?,
    }))
}

/// Converts an operation to the JSON that [`read_operation`] parses.
pub(super) fn operation(operation: &Operation) -> Value {
    let pair = |pair: &Pair| json!({"value": *pair.value, "tag": *pair.tag});
    let triple = |triple: &Triple| {
        let contents = hex(&triple.contents);
        json!({"value": *triple.value, "tag": *triple.tag, "contents": contents})
    };
    let pairs = |pairs: &[Pair]| Value::Array(pairs.iter().map(pair).collect());
    let triples = |triples: &[Triple]| Value::Array(triples.iter().map(triple).collect());
    let elements = match &operation.action {
        Action::Create { add } => vec![("add_mailbox", pair(add))],
        Action::Delete { remove } => vec![("rmv_mailbox", pairs(remove))],
        Action::Append { add } => vec![("add_mail", triple(add))],
        Action::Expunge { remove } => vec![("rmv_mail", pairs(remove))],
        Action::Store { remove, add } => {
            vec![("rmv_mail", pairs(remove)), ("add_mail", triple(add))]
        }
        Action::Rename { remove, add, mails } => vec![
            ("rmv_mailbox", pairs(remove)),
            ("add_mailbox", pair(add)),
            ("add_mails", triples(mails)),
        ],
        Action::Copy { mails } => vec![("add_mails", triples(mails))],
    };
    let text = [("user", &operation.user), ("mailbox", &operation.mailbox)];
    let text = text.map(|(field, name)| (field, json!(name)));
    let members = text.into_iter().chain(elements);
    let members = members.map(|(field, value)| (field.to_owned(), value));
    Value::Object(from_insertions(members))
}

/// Parses a framed-profile message from JSON, including its sender and clock.
pub(super) fn read_msg(args: &Args<'_>) -> Result<Msg, Flaw> {
    let replica = name(args, "replica")?;
    let entries = args.object("vclock")?;
    let entries = entries.all_integers(clock_range(Profile::Framed, 0))?;
    let entries = entries.into_iter();
    let vclock = entries.map(|(name, value)| {
        let value = u32::try_from(value);
        (name.into(), value.expect("the range of the profile"))
    });
    Ok(Msg {
        replica,
        vclock: from_insertions(vclock),
        ..read_payload(args)?
    })
}
