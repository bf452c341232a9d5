//! Trace operations on handlers and cancels (spec 12.6).

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_trace::{Answer, Flaw};
use serde_json::{Value, json};
use smol_str::SmolStr;

use super::code;
use super::json::{self, address, bytes};
use super::names::{not_created, out_of_turn};
use super::node::{Read, Replica, call};
use super::store::{self, Range};
use crate::error::HandlerError;
use crate::server::{HandlerState, Opened, Ranged};
use crate::space::{Address, Real};
use crate::store::Timer;

/// The next input of a handler.
enum Step {
    Range(Range),
    Poll { timer: Timer },
    Want { bit_vector: Bytes },
}

/// A node's handlers, by their names in the trace.
#[derive(Debug, Default)]
pub(super) struct Handlers {
    next: u64,
    by_name: BTreeMap<SmolStr, HandlerStatus>,
    /// The names of the running handlers, by stream.
    names: BTreeMap<u64, SmolStr>,
}

/// The status of a named handler. It is kept here, because the server forgets ended handlers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HandlerStatus {
    Runs(u64),
    Canceled,
    Finished,
}

/// Returns the parser for `op`, if it is a server operation.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "serve_open" => |args, names| {
            let peer = address(args, "peer")?;
            let ruid = json::ruid(args)?;
            let handler = names.new_handler(args)?;
            call(move |node| node.open_handler(peer, ruid, handler))
        },
        "serve_range" => |args, names| {
            let handler = names.handler(args)?;
            let range = Range::read(args)?;
            call(move |node| node.handle(&handler, Step::Range(range)))
        },
        "serve_poll" => |args, names| {
            let handler = names.handler(args)?;
            let timer = json::timer(args)?;
            call(move |node| node.handle(&handler, Step::Poll { timer }))
        },
        "serve_want" => |args, names| {
            let handler = names.handler(args)?;
            let bit_vector = bytes(args, "bit_vector")?;
            call(move |node| node.handle(&handler, Step::Want { bit_vector }))
        },
        "cancel" => |args, _| {
            let peer = address(args, "peer")?;
            let ruid = json::ruid(args)?;
            call(move |node| {
                let ended = node.server.cancel(peer, ruid);
                let canceled = ended.canceled.and_then(|stream| node.settle(stream));
                let result = json!({"canceled": canceled, "pending": ended.pending});
                Ok(Answer::Returns(result))
            })
        },
        "handlers" => |_, _| call(|node| Ok(Answer::Returns(node.registered()))),
        "peer_gone" => |args, _| {
            let peer = address(args, "peer")?;
            call(move |node| {
                let canceled = node.server.peer_gone(peer);
                Ok(node.settle_all(canceled))
            })
        },
        "node_close" => |_, _| {
            call(|node| {
                let canceled = node.server.close();
                Ok(node.settle_all(canceled))
            })
        },
        _ => return None,
    })
}

impl Handlers {
    /// Allocates an unused stream identifier.
    pub(super) fn new_stream(&mut self) -> u64 {
        let stream = self.next;
        self.next += 1;
        stream
    }

    /// Names a stream's handler. A reused name refers to the latest handler.
    pub(super) fn name(&mut self, stream: u64, name: SmolStr) {
        self.by_name
            .insert(name.clone(), HandlerStatus::Runs(stream));
        self.names.insert(stream, name);
    }
}

impl Replica {
    fn open_handler(&mut self, peer: Address, ruid: u32, name: SmolStr) -> Result<Answer, Flaw> {
        let stream = self.handlers.new_stream();
        match self.server.open(stream, peer, ruid) {
            Ok(Opened { canceled, replaced }) => {
                self.handlers.name(stream, name);
                self.settle(stream);
                let replaced = replaced.and_then(|stream| self.settle(stream));
                let result = json!({"canceled": canceled, "replaced": replaced});
                Ok(Answer::Returns(result))
            }
            Err(error) => code::handler(error),
        }
    }

    fn handle(&mut self, name: &SmolStr, step: Step) -> Result<Answer, Flaw> {
        let stream = match self.handlers.by_name.get(name) {
            None => return Err(not_created("handler", name)),
            Some(HandlerStatus::Canceled) => return Ok(Answer::Fails("canceled")),
            Some(HandlerStatus::Finished) => return Ok(Answer::Fails("finished")),
            Some(HandlerStatus::Runs(stream)) => *stream,
        };
        let Self { server, disk, .. } = self;
        let state = server.handler(&stream).map(|handler| word(&handler.state));
        let told = match step {
            Step::Range(Range { bounds, timer }) => {
                server.range(disk, stream, bounds, timer).map(ranged)
            }
            Step::Poll { timer } => server.poll(disk, stream, timer).map(ranged),
            Step::Want { bit_vector } => {
                let ending = server.want(disk, stream, &bit_vector);
                ending.map(|ending| store::ending(&ending))
            }
        };
        self.settle(stream);
        match told {
            Ok(told) => Ok(Answer::Returns(told)),
            Err(HandlerError::OutOfTurn) => {
                Err(out_of_turn("handler", name, state.unwrap_or("unknown")))
            }
            Err(error) => code::handler(error),
        }
    }

    /// Updates the status of a stream's handler, and returns its name. An ended handler is removed from the server.
    pub(super) fn settle(&mut self, stream: u64) -> Option<SmolStr> {
        let Handlers { by_name, names, .. } = &mut self.handlers;
        let handler = self.server.handler(&stream);
        let left = match handler.map(|handler| &handler.state) {
            Some(HandlerState::Canceled) => HandlerStatus::Canceled,
            Some(HandlerState::Finished) | None => HandlerStatus::Finished,
            Some(_) => return names.get(&stream).cloned(),
        };
        self.server.forget(stream);
        let name = names.remove(&stream)?;
        // A name generated by `sync_interval` may now refer to a later handler.
        if let Some(standing) = by_name.get_mut(&name)
            && *standing == HandlerStatus::Runs(stream)
        {
            *standing = left;
        }
        Some(name)
    }

    fn settle_all(&mut self, streams: Vec<u64>) -> Answer {
        let names = streams.into_iter().map(|stream| json!(self.settle(stream)));
        Answer::Returns(names.collect())
    }

    fn registered(&self) -> Value {
        let handler = |(&(peer, ruid), stream): (&(Address, u32), &u64)| {
            let handler = self.server.handler(stream);
            json!({
                "handler": self.handlers.names.get(stream),
                "peer": peer,
                "ruid": ruid,
                "state": handler.map(|handler| word(&handler.state)),
            })
        };
        self.server.registered().map(handler).collect()
    }
}

fn word(state: &HandlerState<Real>) -> &'static str {
    match state {
        HandlerState::Open => "open",
        HandlerState::Waiting { .. } => "waiting",
        HandlerState::Offered { .. } => "offered",
        HandlerState::Canceled => "canceled",
        HandlerState::Finished => "finished",
    }
}

fn ranged(ranged: Ranged<Real>) -> Value {
    match ranged {
        Ranged::Offered { topmost, hashes } => {
            let hashes = json::concatenated(&hashes);
            json!({"state": "offered", "topmost": topmost, "hashes": hashes})
        }
        Ranged::Empty { topmost } => json!({"state": "empty", "topmost": topmost, "hashes": ""}),
        Ranged::Waiting { .. } => json!({"state": "waiting", "topmost": null, "hashes": null}),
    }
}
