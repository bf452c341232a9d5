//! The JSON forms of a node's requests and answers, which its clients and its trace share (spec 11.3).
//!
//! ```
//! use concord_causal::trace::{Asked, Look};
//!
//! assert_eq!(Asked::read("clock", &Default::default()).ok(), Some(Asked::Look(Look::Clock)));
//! ```

pub(crate) mod json;

use concord_base::map::from_insertions;
use concord_trace::{Answer, Args, Flaw};
use json::{fields, hex, name};
use serde_json::{Map, Value, json};

use crate::replica::{Commit, Replica};
use crate::{FramedRequest, Group, Name, Submitted};

/// A client's request to a running node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Asked {
    Submit(FramedRequest),
    Look(Look),
}

/// A read-only query of a node's state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Look {
    Clock,
    /// Lists the entries of the receive log.
    Log,
    /// Lists the entries of the send log, and the last message that each peer confirmed.
    SendLog,
    /// Returns a user's OR-sets, with the messages that added each element.
    Orset(Name),
    /// Lists a user's mailboxes, or the mails in one of them.
    Values {
        user: Name,
        /// The mailbox whose mails to list, or `None` to list the mailboxes.
        mailbox: Option<Name>,
    },
}

/// The operation and the arguments of a trace step, except the argument `node`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Call {
    pub op: &'static str,
    pub args: Value,
}

/// A parser for the arguments of one operation.
pub(crate) type Parser<T> = fn(&Args<'_>) -> Result<T, Flaw>;

impl Asked {
    /// Parses a submit or a query.
    ///
    /// # Errors
    /// If `op` is neither a submit nor a query, or an argument is invalid or unknown. The error names the field.
    pub fn read(op: &str, args: &Map<String, Value>) -> Result<Self, Flaw> {
        let args = Args::new("args", args);
        check_names(op, &args)?;
        if let Some(parse) = submit_parser(op) {
            return parse(&args).map(Self::Submit);
        }
        let parse = look_parser(op).ok_or_else(|| Args::unknown_op(op))?;
        parse(&args).map(Self::Look)
    }
}

/// Rejects the unknown arguments of a client's request. A trace may have further ones, so the parsers ignore them.
fn check_names(op: &str, args: &Args<'_>) -> Result<(), Flaw> {
    const SUB_MESSAGES: [(&str, &[&str]); 5] = [
        ("create", &["user", "mailbox", "add_tag"]),
        ("delete", &["user", "mailbox", "rmv_tags", "rmv_mails"]),
        ("append", &["user", "mailbox", "add_tag", "add_content"]),
        ("expunge", &["user", "mailbox", "rmv_tag", "add_tag"]),
        (
            "store",
            &["user", "mailbox", "rmv_tag", "add_tag", "add_content"],
        ),
    ];
    args.only(match op {
        "send" => &[
            "operation",
            "create",
            "delete",
            "append",
            "expunge",
            "store",
        ],
        "create" => &["user", "mailbox", "tag"],
        "delete" | "values" => &["user", "mailbox"],
        "append" => &["user", "mailbox", "tag", "content"],
        "expunge" => &["user", "mailbox", "rmv_tag", "add_tag"],
        "store" => &["user", "mailbox", "rmv_tag", "add_tag", "content"],
        "orset" => &["user"],
        "clock" | "log" | "send_log" => &[],
        _ => return Err(Args::unknown_op(op)),
    })?;
    for (name, known) in SUB_MESSAGES {
        if let Some(fields) = args.optional_object(name)? {
            fields.only(known)?;
        }
    }
    Ok(())
}

pub(crate) fn submit_parser(op: &str) -> Option<Parser<FramedRequest>> {
    Some(match op {
        "send" => |args| Ok(FramedRequest::Send(Box::new(json::read_payload(args)?))),
        "create" => |args| Ok(fields!(args, FramedRequest::Create: user, mailbox, tag)),
        "delete" => |args| Ok(fields!(args, FramedRequest::Delete: user, mailbox)),
        "append" => |args| Ok(fields!(args, FramedRequest::Append: user, mailbox, tag, content)),
        "expunge" => {
            |args| Ok(fields!(args, FramedRequest::Expunge: user, mailbox, rmv_tag, add_tag))
        }
        "store" => {
            |args| Ok(fields!(args, FramedRequest::Store: user, mailbox, rmv_tag, add_tag, content))
        }
        _ => return None,
    })
}

pub(crate) fn look_parser(op: &str) -> Option<Parser<Look>> {
    Some(match op {
        "clock" => |_| Ok(Look::Clock),
        "log" => |_| Ok(Look::Log),
        "send_log" => |_| Ok(Look::SendLog),
        "orset" => |args| name(args, "user").map(Look::Orset),
        "values" => |args| {
            let user = name(args, "user")?;
            let mailbox = args.optional_string("mailbox")?.map(Name::new);
            Ok(Look::Values { user, mailbox })
        },
        _ => return None,
    })
}

impl Call {
    /// Returns the call that submits `request`.
    pub fn submit(request: &FramedRequest) -> Self {
        let (op, args) = match request {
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
        };
        Self { op, args }
    }

    /// Returns the call of a query.
    pub fn look(look: &Look) -> Self {
        let (op, args) = match look {
            Look::Clock => ("clock", json!({})),
            Look::Log => ("log", json!({})),
            Look::SendLog => ("send_log", json!({})),
            Look::Orset(user) => ("orset", json!({"user": user})),
            Look::Values { user, mailbox } => ("values", json!({"user": user, "mailbox": mailbox})),
        };
        Self { op, args }
    }
}

impl Look {
    /// Evaluates the query on `replica`.
    pub fn answer(&self, replica: &Replica) -> Answer {
        let (settings, store) = (replica.settings(), replica.store());
        let group = &settings.group;
        Answer::Returns(match self {
            Self::Clock => json::clock(group, store.clock()),
            Self::Log => {
                let waiting = store.waiting();
                let entries = waiting.map(|id| json!([group.name(id.member), id.seq]));
                let entries: Vec<Value> = entries.collect();
                json!({"count": entries.len(), "entries": entries})
            }
            Self::SendLog => {
                let entries = store.unconfirmed(settings);
                let acked = group.peers(settings.me).map(|peer| {
                    let count = store.acked(settings, peer);
                    (group.name(peer).to_string(), count.into())
                });
                let acked: Map<String, Value> = from_insertions(acked);
                json!({"count": entries.len(), "entries": entries, "acked": acked})
            }
            Self::Orset(user) => {
                json!({"structure": json::pairs(group, store.set(user), Some("content"))})
            }
            Self::Values { user, mailbox } => {
                return json::framed_values(store.set(user), mailbox.as_ref());
            }
        })
    }
}

/// Returns the result of a successful submit.
pub fn submitted(group: &Group, submitted: &Submitted) -> Answer {
    let mut result = json!({"seq": submitted.seq, "clock": json::clock(group, &submitted.clock)});
    // `json!` would copy the message.
    result["wire"] = hex(&submitted.wire);
    Answer::Returns(result)
}

/// Returns the result of the trace operation `update`: the delivered messages, the count of waiting ones, and the
/// clock.
pub fn updated(replica: &Replica, commit: Option<&Commit>) -> Answer {
    let (group, store) = (&replica.settings().group, replica.store());
    let delivered = commit.map_or(&[][..], |commit| &commit.delivered);
    Answer::Returns(json!({
        "applied": json::deliveries(group, delivered),
        "log": store.waiting().count(),
        "clock": json::clock(group, store.clock()),
    }))
}

/// Returns the result of the trace operations `start` and `recover`: the replica's clock and log sizes.
pub fn started(replica: &Replica) -> Answer {
    let (settings, store) = (replica.settings(), replica.store());
    Answer::Returns(json!({
        "clock": json::clock(&settings.group, store.clock()),
        "log": store.waiting().count(),
        "send_log": store.unconfirmed(settings).len(),
        "discarded": 0,
    }))
}

/// Returns the result of the trace operation `shutdown`: the replica's log sizes.
pub fn stopped(replica: &Replica) -> Answer {
    let store = replica.store();
    Answer::Returns(json!({
        "log": store.waiting().count(),
        "send_log": store.unconfirmed(replica.settings()).len(),
    }))
}
