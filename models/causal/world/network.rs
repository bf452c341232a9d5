//! The connections between hosts, and the packets on them.

use std::hash::{Hash, Hasher};
use std::ptr;

use bytes::Bytes;
use concord_causal::Node;
use concord_causal::replica::Update;
use concord_causal::replica::transfer::{self, Connection, Pace};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, require};
use concord_search::model::MarkKind;

use super::action::host_name;
use super::expected::Change;
use super::ledger::Ledger;
use super::process::messages_in;
use super::properties::BOUNDED_TRANSFERS;
use super::raw::piece_len;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    Request,
    Reply,
    IncompleteReply,
}

impl Kind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Reply | Self::IncompleteReply => "reply",
        }
    }
}

/// A packet with its encoding, and the meaning of its update.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Packet {
    pub(super) sent: transfer::Packet,
    pub(super) wire: Bytes,
    pub(super) kind: Kind,
    pub(super) change: Change,
    /// The encoded part of which the packet has a piece. Only texts read it.
    pub(super) part: Option<Bytes>,
}

impl Hash for Packet {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        // The encoding determines `sent`, `kind` and `part`.
        (&self.wire, self.change).hash(hasher);
    }
}

impl Packet {
    pub(super) fn sender(&self) -> Node {
        self.change.report.expect("every packet has a report").0
    }

    /// Describes the messages that the packet carries, if it has any.
    fn contents(&self, ledger: &Ledger) -> Option<String> {
        let Some(part) = &self.part else {
            return self.change.contents(ledger);
        };
        let part = Update::from_bytes(part).ok()?;
        if part.has_snapshot() {
            return Some("a piece of a snapshot".to_owned());
        }
        let messages = messages_in(ledger, &part).ok()?;
        Some(format!("a piece of {}", ledger.text(messages)))
    }

    pub(super) fn text(&self, ledger: &Ledger) -> String {
        match self.contents(ledger) {
            Some(contents) => format!("{} with {contents}", self.kind.name()),
            None => self.kind.name().to_owned(),
        }
    }
}

/// The connection that one host dials to another. Requests and replies alternate on it.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Link {
    pub(super) dialer: usize,
    pub(super) listener: usize,
    pub(super) in_flight: Option<Shared<Packet>>,
    /// A duplicate, or an update of a broken connection. It may arrive at any time, but its answer is lost.
    pub(super) stray: Option<Shared<Packet>>,
    /// The latest request of a running exchange.
    pub(super) request: Option<Shared<Packet>>,
    /// The dialer's state, while the connection is open.
    pub(super) connection: Option<Connection>,
    pub(super) is_cut: bool,
    /// Whether neither host has changed since the last exchange began, so that a heartbeat would only repeat it.
    pub(super) is_current: bool,
}

impl Link {
    /// Returns the member that is dialed.
    pub(super) fn peer(&self) -> Node {
        Node(self.listener as u16)
    }

    pub(super) fn joins(&self, host: usize) -> bool {
        self.dialer == host || self.listener == host
    }

    /// Returns the host to which a packet travels.
    pub(super) fn receiver(&self, packet: &Packet) -> usize {
        match packet.kind {
            Kind::Request => self.listener,
            Kind::Reply | Kind::IncompleteReply => self.dialer,
        }
    }

    /// Returns the host from which a packet travels. Unlike [`Packet::sender`], this tells a clone from its original.
    pub(super) fn sender(&self, packet: &Packet) -> usize {
        self.dialer + self.listener - self.receiver(packet)
    }

    /// Returns whether the stray packet is a duplicate of the one in flight, and not just equal to it.
    fn is_duplicated(&self) -> bool {
        let packets = self.in_flight.as_deref().zip(self.stray.as_deref());
        packets.is_some_and(|(one, other)| ptr::eq(one, other))
    }

    /// Reports that the packet in flight, if there is one, has just been sent.
    pub(super) fn report_sent(&self, ledger: &Ledger) {
        if let Some(packet) = self.in_flight.as_ref().filter(|_| story::is_told()) {
            let [from, to] = [self.sender(packet), self.receiver(packet)].map(host_name);
            story::sent(&from, &to, &packet.text(ledger));
        }
    }

    /// Reports that one of the link's packets is about to arrive.
    pub(super) fn report_arrival(&self, ledger: &Ledger, packet: &Packet) {
        if !story::is_told() {
            return;
        }
        let kind = if self.is_duplicated() {
            MarkKind::Repeated
        } else {
            MarkKind::Message
        };
        let [from, to] = [self.sender(packet), self.receiver(packet)].map(host_name);
        story::arrow(kind, &from, &to, &packet.text(ledger));
        if let Some(contents) = packet.contents(ledger) {
            story::outcome(&format_args!("which carries {contents}"));
        }
    }

    /// Reports that one of the link's packets is about to be lost, unless its duplicate can still arrive.
    pub(super) fn report_loss(&self, ledger: &Ledger, packet: Option<&Packet>) {
        if let Some(packet) = packet.filter(|_| story::is_told() && !self.is_duplicated()) {
            let [from, to] = [self.sender(packet), self.receiver(packet)].map(host_name);
            story::arrow(MarkKind::Lost, &from, &to, &packet.text(ledger));
        }
    }

    /// Records that a packet has arrived, and checks the rules of the window (spec 6.12).
    pub(super) fn record_arrival(
        &mut self,
        packet: &Packet,
        pace: Pace,
        (min_window, max_window): (usize, usize),
    ) -> Result<(), Violation> {
        let (Some(connection), Some(request)) = (&mut self.connection, &self.request) else {
            return Ok(());
        };
        let window = connection.window();
        let piece = piece_len(&packet.wire);
        require!(
            BOUNDED_TRANSFERS,
            piece <= window,
            "a piece has {piece} bytes, but the window only {window}"
        );
        if packet.kind == Kind::Request {
            return Ok(());
        }
        connection.record(&request.sent, &packet.sent, pace);
        let carried = piece.max(piece_len(&request.wire));
        let expected = match pace {
            Pace::Slow => window / 2,
            Pace::Fast if carried >= window / 2 => window + carried / 4,
            Pace::Fast => window,
        }
        .clamp(min_window, max_window);
        require!(
            BOUNDED_TRANSFERS,
            connection.window() == expected,
            "a {} round trip with {carried} bytes changes the window from {window} to {}, expected {expected}",
            if matches!(pace, Pace::Slow) {
                "slow"
            } else {
                "fast"
            },
            connection.window()
        );
        Ok(())
    }

    pub(super) fn disconnect(&mut self) {
        if let Some(packet) = self.in_flight.take() {
            self.stray = Some(packet);
        }
        self.request = None;
        self.connection = None;
        self.is_current = false;
    }
}
