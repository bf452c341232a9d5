//! The sending side of a node: submitting messages, transferring them to peers and handling acknowledgements (spec 6.2
//! and 6.3).

use std::sync::Arc;

use bytes::Bytes;

use super::faulty;
use crate::replay::reference::log::{LogName, framed_record};
use crate::replay::reference::state::State;
use crate::replay::strategy::{Overflow, Removal, SubmitOrder};
use crate::replay::{
    AckError, Change, Entry, FlushError, Flushed, Message, Operation, Output, Profile, Request,
    Settings, SubmitError, Write, text,
};
use crate::{Clock, Node, Submitted, framed};

/// The payload of a local operation whose preconditions hold.
pub(super) enum Payload {
    Text(Bytes, Option<text::Operation>),
    Framed(Box<framed::Msg>),
}

/// A message that is ready to be logged, and its send log record without framing.
pub(super) struct Draft {
    pub(super) message: Arc<Message>,
    pub(super) record: Bytes,
}

impl State {
    /// Checks, stamps and persists a local operation (spec 6.2).
    pub(super) fn submit(&mut self, request: &Request, outputs: &mut Vec<Output>) {
        let draft = self
            .payload(request)
            .and_then(|payload| self.draft(payload));
        match draft {
            Ok(draft) => self.commit(draft, outputs),
            Err(error) => outputs.push(Output::Submitted(Err(error))),
        }
    }

    /// Checks the arguments and preconditions of a request, and returns its payload (spec 7.3).
    pub(super) fn payload(&self, request: &Request) -> Result<Payload, SubmitError> {
        let user = request.user();
        let sets = user.and_then(|user| self.disk.record.payload.user(user));
        match (self.settings.profile, request) {
            (Profile::Text, Request::Text(request)) => {
                let (payload, operation) = request.payload(sets)?;
                Ok(Payload::Text(payload, operation))
            }
            (Profile::Framed, Request::Framed(request)) => {
                Ok(Payload::Framed(Box::new(request.msg(sets)?)))
            }
            (Profile::Text, Request::Framed(_)) | (Profile::Framed, Request::Text(_)) => {
                Err(SubmitError::WrongProfile)
            }
        }
    }

    /// Builds the node's next message from a payload and the incremented clock (spec 2, rules 1 to 3).
    pub(super) fn draft(&self, payload: Payload) -> Result<Draft, SubmitError> {
        let mut stamp = self.disk.record.clock.clone();
        stamp.set(self.settings.me, self.settings.after(self.own())?);
        self.settings.stamped(payload, stamp)
    }

    /// Persists a submitted message, then outputs the answer to the submit.
    fn commit(&mut self, draft: Draft, outputs: &mut Vec<Output>) {
        let submitted = Submitted {
            seq: draft.message.seq(),
            clock: draft.message.stamp.clone(),
            wire: self.settings.wire_of(&draft),
        };
        let message = Arc::clone(&draft.message);
        match self.settings.strategies.submit_order {
            SubmitOrder::LogFirst => {
                self.log_own(draft, outputs);
                self.take_own(message, outputs);
            }
            _ => faulty::commit(self, draft, outputs),
        }
        outputs.push(Output::Submitted(match self.halt {
            None => Ok(submitted),
            Some(_) => Err(SubmitError::NodeDown),
        }));
    }

    /// Appends a local message to the send log and syncs it.
    pub(super) fn log_own(&mut self, draft: Draft, outputs: &mut Vec<Output>) {
        let Draft { message, record } = draft;
        let bytes = framed_record(self.settings.profile, &record);
        let ids = self.append(LogName::Send, bytes, outputs);
        outputs.push(Output::Sync);
        // There is one record, unless a faulty strategy kept a torn tail (D7).
        for record in ids.filter_map(|id| self.disk.send_log.get(id)) {
            let message = Arc::clone(&message);
            self.sent.push_back(Entry { record, message });
        }
    }

    /// Applies a local message to the OR-sets and the clock in the state record, and syncs the record.
    pub(super) fn take_own(&mut self, message: Arc<Message>, outputs: &mut Vec<Output>) {
        let (me, seq) = (message.sender, message.seq());
        self.deliver_own(message, outputs);
        outputs.push(Output::Sync);
        self.pending.delivered(me, seq);
    }

    /// Applies a local message to the OR-sets and the clock in the state record, without syncing.
    pub(super) fn deliver_own(&mut self, message: Arc<Message>, outputs: &mut Vec<Output>) {
        let seq = message.seq();
        if self.change(Change::Delivered(message), outputs) && self.own() != seq {
            faulty::wrap_clock(self, seq, outputs);
        }
    }

    /// Answers with the messages that `peer` has not confirmed (spec 6.3). Does not change the state.
    pub(super) fn flush(&mut self, peer: Node, outputs: &mut Vec<Output>) {
        if !self.settings.is_peer(peer) {
            return outputs.push(Output::Flushed(Err(FlushError::UnknownPeer)));
        }
        let cursor = self.disk.record.cursors.get(peer);
        let flushed = faulty::hold_back(self, peer, cursor);
        let flushed = flushed.unwrap_or_else(|| self.transfer_above(cursor));
        outputs.push(Output::Flushed(Ok(flushed)));
    }

    /// Returns a transfer with all messages of the send log whose sequence number is above `cursor`.
    fn transfer_above(&self, cursor: u64) -> Flushed {
        let settings = &self.settings;
        let confirmed = |entry: &Entry| !settings.is_above(entry.message.seq(), cursor);
        let entries = self.sent.range(self.sent.partition_point(confirmed)..);
        let upto = entries.clone().next_back();
        let upto = upto.map_or(cursor, |entry| entry.message.seq());
        let wire = match settings.profile {
            Profile::Text => entries
                .map(|entry| text::connection_of(&entry.record))
                .collect(),
            Profile::Framed if entries.len() == 0 => Vec::new(),
            Profile::Framed => {
                let frames: Vec<Bytes> =
                    entries.map(|entry| framed::frame(&entry.record)).collect();
                vec![frames.concat().into()]
            }
        };
        Flushed { upto, wire }
    }

    /// Validates and records a peer's confirmation (spec 6.3).
    pub(super) fn ack(&mut self, peer: Node, seq: u64, outputs: &mut Vec<Output>) {
        let last = self.own();
        if !self.settings.is_peer(peer) {
            return outputs.push(Output::Acked(Err(AckError::UnknownPeer)));
        }
        if self.settings.is_above(seq, last) {
            return outputs.push(Output::Acked(Err(AckError::AckBeyondLog { seq, last })));
        }
        self.confirm(peer, seq, outputs);
        outputs.push(Output::Acked(Ok(self.disk.send_log.len())));
    }

    /// Records that `peer` confirmed the messages up to `seq`, and removes those that all peers have confirmed from the
    /// send log.
    fn confirm(&mut self, peer: Node, seq: u64, outputs: &mut Vec<Output>) {
        if !self
            .settings
            .is_above(seq, self.disk.record.cursors.get(peer))
        {
            return;
        }
        self.change(Change::Cursor { peer, seq }, outputs);
        self.remove_confirmed(outputs);
        outputs.push(Output::Sync);
    }

    /// Removes the entries of the send log that all peers have confirmed.
    pub(super) fn remove_confirmed(&mut self, outputs: &mut Vec<Output>) {
        let settings = &self.settings;
        let cursors = &self.disk.record.cursors;
        let peers = settings.group.peers(settings.me);
        let Some(smallest) = peers.map(|peer| cursors.get(peer)).min() else {
            return;
        };
        let confirmed = |entry: &Entry| !settings.is_above(entry.message.seq(), smallest);
        let count = self.sent.partition_point(confirmed);
        if count == 0 {
            return;
        }
        self.sent.drain(..count);
        match self.settings.strategies.removal {
            Removal::Atomic => self.write(Write::Truncate { count }, outputs),
            Removal::InPlace => faulty::truncate_in_place(self, count, outputs),
        }
    }

    /// Returns this node's entry in its clock.
    pub(super) fn own(&self) -> u64 {
        self.disk.record.clock.get(self.settings.me)
    }
}

impl Settings {
    /// Returns the sequence number after `last`, or an overflow error (spec 2, rules 1 and 3).
    pub(super) fn after(&self, last: u64) -> Result<u64, SubmitError> {
        match self.strategies.overflow {
            _ if last < self.profile.largest() => Ok(last + 1),
            Overflow::Refused => Err(SubmitError::ClockOverflow(last)),
            Overflow::Wraps => Ok(0),
        }
    }

    /// Returns whether `seq` is a later sequence number than `last`.
    pub(super) const fn is_above(&self, seq: u64, last: u64) -> bool {
        match self.strategies.overflow {
            Overflow::Refused => seq > last,
            Overflow::Wraps => faulty::is_above_wrapped(seq, last, self.profile.largest()),
        }
    }

    /// Builds the message and log record for a payload with `stamp`.
    pub(super) fn stamped(&self, payload: Payload, stamp: Clock) -> Result<Draft, SubmitError> {
        let (record, operation) = match payload {
            Payload::Text(payload, operation) => {
                let record = self.line(&stamp, payload)?;
                (record, operation.map(Operation::Text))
            }
            Payload::Framed(mut msg) => {
                msg.replica = self.group.name(self.me).clone();
                // Entries never exceed the profile's maximum, which fits in 32 bits.
                msg.vclock = self.named(&stamp, |value| value as u32);
                (msg.encode(), msg.operation().map(Operation::Framed))
            }
        };
        let message = Arc::new(Message {
            sender: self.me,
            stamp,
            operation,
        });
        Ok(Draft { message, record })
    }

    /// Formats a message line of the text profile (spec 3.1).
    fn line(&self, stamp: &Clock, payload: Bytes) -> Result<Bytes, SubmitError> {
        let line = self.text_line(stamp, payload);
        text::format_message(&line).map_err(|_| SubmitError::UnrepresentableField {
            what: "payload",
            why: "expected UTF-8 without CR and LF",
        })
    }

    /// Returns the unformatted message line for a payload with `stamp`.
    fn text_line(&self, stamp: &Clock, payload: Bytes) -> text::Line {
        text::Line {
            sender: self.group.name(self.me).clone(),
            clock: self.named(stamp, u64::cast_signed),
            payload,
        }
    }

    /// Returns a submitted message as it is sent: a line without its terminator, or a frame.
    fn wire_of(&self, draft: &Draft) -> Bytes {
        match self.profile {
            Profile::Text => draft.record.clone(),
            Profile::Framed => framed::frame(&draft.record),
        }
    }
}
