//! Trace operations on the puller's side of an exchange, frame by frame (spec 12.7).

use bytes::BytesMut;
use concord_trace::{Answer, Flaw};
use serde_json::{Value, json};
use smol_str::SmolStr;

use super::code;
use super::json::{self, address, bytes, hex};
use super::names::{not_created, out_of_turn};
use super::node::{Read, Replica, call};
use crate::error::{ExchangeError, Reason};
use crate::exchange::{Complete, Delivered, Exchange, Offered};
use crate::message::Message;
use crate::space::Real;
use crate::wire::{self, FrameError, Kind};

const REASONS: &[(&str, Reason)] = &[
    ("eof", Reason::Eof),
    ("timeout", Reason::Timeout),
    ("reset", Reason::Reset),
    ("canceled", Reason::Canceled),
];

/// Returns the parser for `op`, if it is a session operation.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "client_open" => |args, names| {
            let session = names.sessions.fresh(args, "session")?;
            address(args, "peer")?;
            let bin = json::any_bin(args)?;
            let from = args.u64("from")?;
            let to = args.u64("to")?;
            let ruid = json::ruid(args)?;
            call(move |node| match Exchange::open(bin, from, to, ruid) {
                Ok((exchange, messages)) => {
                    node.sessions.insert(session, Some(exchange));
                    Ok(Answer::Returns(json!({"frames": frames(messages)?})))
                }
                Err(error) => Ok(code::argument(error)),
            })
        },
        "client_offer" => |args, names| {
            let session = names.sessions.known(args, "session")?;
            let data = bytes(args, "data")?;
            call(move |node| {
                let mut exchange = node.take(&session, |exchange| !exchange.is_delivering())?;
                let answer = node.offer(&mut exchange, &data)?;
                node.put_back(session, exchange);
                Ok(answer)
            })
        },
        "client_delivery" => |args, names| {
            let session = names.sessions.known(args, "session")?;
            let data = bytes(args, "data")?;
            call(move |node| {
                let mut exchange = node.take(&session, Exchange::is_delivering)?;
                let answer = node.delivery(&mut exchange, &data)?;
                node.put_back(session, exchange);
                Ok(answer)
            })
        },
        "client_broken" => |args, names| {
            let session = names.sessions.known(args, "session")?;
            // Every reason has the same effect.
            args.choice("reason", REASONS)?;
            call(move |node| {
                let broken = node.take(&session, |_| true)?.broken();
                node.keep(&broken.kept)?;
                let stored = Replica::stored(&broken.kept);
                let result = json!({"stored": stored, "cancel": broken.ruid});
                Ok(Answer::Returns(result))
            })
        },
        _ => return None,
    })
}

impl Replica {
    /// Removes and returns a session's exchange. The session counts as ended unless it is put back.
    fn take(
        &mut self,
        session: &SmolStr,
        in_turn: impl FnOnce(&Exchange<Real>) -> bool,
    ) -> Result<Exchange<Real>, Flaw> {
        let place = self.sessions.get_mut(session);
        let place = place.ok_or_else(|| not_created("session", session))?;
        let exchange = place.take();
        let exchange = exchange.ok_or_else(|| out_of_turn("session", session, "ended"))?;
        match in_turn(&exchange) {
            true => Ok(exchange),
            false => {
                let state = match exchange.is_delivering() {
                    true => "past its offer",
                    false => "without an offer",
                };
                Err(out_of_turn("session", session, state))
            }
        }
    }

    fn put_back(&mut self, session: SmolStr, exchange: Exchange<Real>) {
        if !exchange.is_ended() {
            self.sessions.insert(session, Some(exchange));
        }
    }

    fn offer(&mut self, exchange: &mut Exchange<Real>, data: &[u8]) -> Result<Answer, Flaw> {
        let message = match read_frame(Kind::Offer, data) {
            Ok(read) => read,
            Err(error) => return self.unread(exchange, &error),
        };
        let Ok(Message::Offer {
            topmost,
            hashes,
            fingerprints,
        }) = message.typed()
        else {
            exchange.broken();
            return Ok(Answer::Fails(code::INCONSISTENT_HASH_LENGTH));
        };
        Ok(
            match self.take_offer(exchange, topmost, &hashes, &fingerprints) {
                Ok(Offered {
                    want,
                    count,
                    topmost,
                }) => {
                    let want = want.map(|want| Message::Want {
                        bit_vector: want.to_bytes(),
                    });
                    let want = want.map(|want| frames([want])).transpose()?;
                    Answer::Returns(json!({"want": want, "count": count, "topmost": topmost}))
                }
                Err(error) => code::exchange(error)?,
            },
        )
    }

    fn delivery(&mut self, exchange: &mut Exchange<Real>, data: &[u8]) -> Result<Answer, Flaw> {
        let message = match read_frame(Kind::Delivery, data) {
            Ok(read) => read,
            Err(error) => return self.unread(exchange, &error),
        };
        let Ok(Message::Delivery(delivery)) = message.typed() else {
            return code::exchange(ExchangeError::OutOfTurn);
        };
        let delivered = match self.deliver(exchange, delivery) {
            Ok(delivered) => delivered,
            Err(error) => return code::exchange(error),
        };
        let Delivered {
            rejected,
            remaining,
            complete,
        } = delivered;
        let topmost = match complete {
            Some(Complete { topmost, kept, .. }) => {
                self.keep(&kept)?;
                Some(topmost)
            }
            None => None,
        };
        let told = json!({"rejected": rejected, "remaining": remaining, "topmost": topmost});
        Ok(Answer::Returns(told))
    }

    /// Ends an exchange after a frame error.
    fn unread(
        &mut self,
        exchange: &mut Exchange<Real>,
        error: &FrameError,
    ) -> Result<Answer, Flaw> {
        let broken = exchange.broken();
        self.keep(&broken.kept)?;
        Ok(code::frame(error))
    }
}

fn read_frame(kind: Kind, data: &[u8]) -> Result<wire::Message, FrameError> {
    let mut reader = wire::Reader::default();
    reader.push(data);
    reader.next(kind)?.ok_or_else(|| reader.end())
}

/// Returns the concatenated frames of `messages` in hex.
fn frames(messages: impl IntoIterator<Item = Message<Real>>) -> Result<Value, Flaw> {
    let mut frames = BytesMut::new();
    for message in messages {
        let frame = wire::frame(&wire::Message::untyped(message));
        frames.extend(frame.map_err(|error| Flaw::of_line(error.to_string()))?);
    }
    Ok(hex(frames))
}
