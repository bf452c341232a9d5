//! Trace operations on one node, and the parsing of their arguments (spec 11.3).

use std::num::NonZeroU64;

use bytes::Bytes;
use concord_trace::{Args, Flaw};

use super::Words;
use super::json::{bytes, fields};
use crate::FramedRequest;
use crate::replay::reference::crash::CrashPoint;
use crate::replay::{Input, Profile, Rejoin, Request, TextRequest};
use crate::trace::{Look, Parser, look_parser, submit_parser};

/// A trace operation on one node.
#[derive(Clone, Debug)]
pub(super) enum Call {
    Input(Input),
    /// A flush or ack whose peer is not in the group.
    UnknownPeer,
    Look(Look),
    Crash {
        point: CrashPoint,
        /// The operation that the crash interrupts.
        during: Option<Box<Call>>,
    },
    Recover,
    Shutdown,
    /// Backs up the node's disk.
    Backup,
    /// Replaces the node's disk with its backup.
    LoseData,
    /// Returns a snapshot of the node's state.
    Holdings,
    Rejoin(Rejoin),
    /// Starts the node as a replica, with this incarnation number.
    Start(u64),
    /// Applies an encoded update.
    Update(Bytes),
    /// Replaces the disk by an encoded checkpoint.
    Restore(Bytes),
}

/// A parser for the arguments of a trace operation, other than `node`.
pub(super) enum Reader {
    Submit(Parser<FramedRequest>),
    Look(Parser<Look>),
    Other(Read),
}

type Read = fn(&Words, &Args<'_>) -> Result<Call, Flaw>;

impl Reader {
    /// Returns the parser for `op`, if the profile has that operation.
    pub(super) fn of(op: &str, profile: Profile) -> Option<Self> {
        submit_reader(op, profile)
            .or_else(|| look_parser(op).map(Self::Look))
            .or_else(|| other_reader(op, profile).map(Self::Other))
    }

    pub(super) fn read(&self, words: &Words, args: &Args<'_>) -> Result<Call, Flaw> {
        match self {
            Self::Submit(parse) => Ok(Call::Input(Input::Submit(Request::Framed(parse(args)?)))),
            Self::Look(parse) => parse(args).map(Call::Look),
            Self::Other(read) => read(words, args),
        }
    }
}

fn other_reader(op: &str, profile: Profile) -> Option<Read> {
    Some(match op {
        "flush" => |words, args| {
            let peer = words.group.node(args.string("peer")?);
            let flush = peer.map(|peer| Call::Input(Input::Flush { peer }));
            Ok(flush.unwrap_or(Call::UnknownPeer))
        },
        "ack" => |words, args| {
            let peer = words.group.node(args.string("peer")?);
            let seq = args.u64("seq")?;
            let ack = peer.map(|peer| Call::Input(Input::Ack { peer, seq }));
            Ok(ack.unwrap_or(Call::UnknownPeer))
        },
        "receive" => |_, args| {
            let wire = bytes(args, "wire")?;
            Ok(Call::Input(Input::Receive { wire }))
        },
        "apply_ready" => |_, args| {
            let limit = args.optional_u64("limit", 1..=u64::MAX)?;
            let limit = limit.and_then(NonZeroU64::new);
            Ok(Call::Input(Input::Apply { limit }))
        },
        "crash" => read_crash,
        "recover" => |_, _| Ok(Call::Recover),
        "shutdown" => |_, _| Ok(Call::Shutdown),
        "backup" => |_, _| Ok(Call::Backup),
        "lose_data" => |_, _| Ok(Call::LoseData),
        "holdings" => |_, _| Ok(Call::Holdings),
        "take_over" => |words, args| {
            let given = args.object("peers")?;
            let peers = given.all_strings()?.into_iter().map(|(name, _)| {
                let wanted = "expected a member of the group";
                let peer = words.group.node(name);
                let peer =
                    peer.ok_or_else(|| args.flaw("peers", format!("\"{name}\", {wanted}")))?;
                Ok((peer, bytes(&given, name)?))
            });
            Ok(Call::Rejoin(Rejoin::TakeOver {
                peers: peers.collect::<Result<_, Flaw>>()?,
                common: args.u64("common")?,
            }))
        },
        "start" if profile == Profile::Framed => |_, args| {
            let digits = bytes(args, "incarnation")?;
            let number = digits[..].try_into().map(u64::from_be_bytes);
            let number = number.ok().filter(|number| *number != 0);
            let expected = "expected 16 hexadecimal digits, not all 0";
            number
                .map(Call::Start)
                .ok_or_else(|| args.flaw("incarnation", expected))
        },
        "update" if profile == Profile::Framed => |_, args| bytes(args, "wire").map(Call::Update),
        "restore" if profile == Profile::Framed => {
            |_, args| bytes(args, "checkpoint").map(Call::Restore)
        }
        "join" => |_, args| {
            let holdings = bytes(args, "holdings")?;
            Ok(Call::Rejoin(Rejoin::Join { holdings }))
        },
        _ => return None,
    })
}

fn submit_reader(op: &str, profile: Profile) -> Option<Reader> {
    match profile {
        Profile::Framed => submit_parser(op).map(Reader::Submit),
        Profile::Text => text_reader(op).map(Reader::Other),
    }
}

fn text_reader(op: &str) -> Option<Read> {
    Some(match op {
        "send" => |_, args| text(fields!(args, TextRequest::Send: payload)),
        "create" => |_, args| text(fields!(args, TextRequest::Create: user, mailbox, tag)),
        "delete" => |_, args| text(fields!(args, TextRequest::Delete: user, mailbox)),
        "append" => {
            |_, args| text(fields!(args, TextRequest::Append: user, mailbox, value, tag, contents))
        }
        "expunge" => |_, args| text(fields!(args, TextRequest::Expunge: user, mailbox, value)),
        "store" => |_, args| {
            text(fields!(args, TextRequest::Store: user, mailbox, value, new_value, tag, contents))
        },
        "rename" => |_, args| {
            text(fields!(args, TextRequest::Rename: user, mailbox, new_mailbox, tag, mail_tags))
        },
        "copy" => |_, args| text(fields!(args, TextRequest::Copy: user, from, to, values, tags)),
        _ => return None,
    })
}

fn text(request: TextRequest) -> Result<Call, Flaw> {
    Ok(Call::Input(Input::Submit(Request::Text(request))))
}

fn read_crash(words: &Words, args: &Args<'_>) -> Result<Call, Flaw> {
    let point = read_point(args)?;
    let during = match interrupted(point) {
        None => None,
        Some(kind) => Some(Box::new(read_during(words, args, kind)?)),
    };
    Ok(Call::Crash { point, during })
}

fn read_point(args: &Args<'_>) -> Result<CrashPoint, Flaw> {
    let bytes = || args.u64("bytes");
    let nth = || {
        let nth = args.optional_u64("nth", 1..=u64::MAX)?;
        Ok(nth.and_then(NonZeroU64::new).unwrap_or(NonZeroU64::MIN))
    };
    Ok(match args.string("point")? {
        "idle" => CrashPoint::Idle,
        "send_torn" => CrashPoint::SendTorn { bytes: bytes()? },
        "send_after_log" => CrashPoint::SendAfterLog,
        "send_after_state" => CrashPoint::SendAfterState,
        "receive_torn" => CrashPoint::ReceiveTorn { bytes: bytes()? },
        "receive_after_log" => CrashPoint::ReceiveAfterLog,
        "apply_before_state" => CrashPoint::ApplyBeforeState { nth: nth()? },
        "apply_after_state" => CrashPoint::ApplyAfterState { nth: nth()? },
        "ack_before_truncate" => CrashPoint::AckBeforeTruncate,
        other => {
            let message = format!("\"{other}\", expected a crash point");
            return Err(args.flaw("point", message));
        }
    })
}

/// A kind of operation that a crash can interrupt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Submit,
    Receive,
    Apply,
    Ack,
}

/// Returns the kind of operation that a crash point interrupts (spec 6.5).
fn interrupted(point: CrashPoint) -> Option<Kind> {
    match point {
        CrashPoint::Idle => None,
        CrashPoint::SendTorn { .. } | CrashPoint::SendAfterLog | CrashPoint::SendAfterState => {
            Some(Kind::Submit)
        }
        CrashPoint::ReceiveTorn { .. } | CrashPoint::ReceiveAfterLog => Some(Kind::Receive),
        CrashPoint::ApplyBeforeState { .. } | CrashPoint::ApplyAfterState { .. } => {
            Some(Kind::Apply)
        }
        CrashPoint::AckBeforeTruncate => Some(Kind::Ack),
    }
}

/// Returns the kind of `op`, if a crash can interrupt it.
fn kind(op: &str, profile: Profile) -> Option<Kind> {
    match op {
        "receive" | "update" => Some(Kind::Receive),
        "apply_ready" => Some(Kind::Apply),
        "ack" => Some(Kind::Ack),
        _ => submit_reader(op, profile).map(|_| Kind::Submit),
    }
}

fn read_during(words: &Words, args: &Args<'_>, wanted: Kind) -> Result<Call, Flaw> {
    let during = args.object("during")?;
    let op = during.string("op")?;
    let reader = Reader::of(op, words.profile).filter(|_| kind(op, words.profile) == Some(wanted));
    let reader = reader.ok_or_else(|| {
        let message = format!("\"{op}\", expected an operation that this point interrupts");
        during.flaw("op", message)
    })?;
    let inner = during.object("args")?;
    let node = args.string("node")?;
    let other = inner.string("node")?;
    if other != node {
        let message = format!("\"{other}\", expected \"{node}\", which crashes");
        return Err(inner.flaw("node", message));
    }
    reader.read(words, &inner)
}
