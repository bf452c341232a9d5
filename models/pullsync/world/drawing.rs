//! The arrows of a cluster's counterexamples, and the events of its stores and processes.

use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_pullsync::Message;
use concord_pullsync::error::Reason;
use concord_search::model::MarkKind;

use super::Cluster;
use super::action::{Fault, Restart};
use super::network::{Packet, opener, serial};
use super::wording::show_message;

impl Packet {
    /// Returns whether a step that delivers many packets draws no arrow for this one.
    pub(super) fn is_bookkeeping(&self) -> bool {
        matches!(
            self,
            Packet::Open(_)
                | Packet::End(..)
                | Packet::Message(
                    _,
                    Message::Syn | Message::Ruid { .. } | Message::GetRange { .. }
                )
        )
    }

    /// Returns the label, by which an arrow finds the step that sent it.
    ///
    /// It names the lane, because only a lane delivers in order. Bookkeeping can arrive without an arrow, so it also
    /// names its stream, and a later packet is not taken for it.
    pub(super) fn label(&self) -> String {
        let lane = self.lane();
        let (stream, name) = match self {
            Packet::Open(_) => return format!("new stream ({lane})"),
            Packet::Message(
                _,
                message @ (Message::AckWithEpochs { .. } | Message::Cancel { .. }),
            ) => return show_message(message),
            Packet::Message(stream, message) => (*stream, show_message(message)),
            Packet::End(stream, Reason::Eof) => (*stream, "end of stream".to_owned()),
            Packet::End(stream, _) => (*stream, "reset".to_owned()),
        };
        if self.is_bookkeeping() {
            let opener = letter(opener(stream));
            format!("{name} ({lane}, {opener}'s stream {})", serial(stream))
        } else {
            format!("{name} ({lane})")
        }
    }

    pub(super) fn tell_sent(&self, from: u8, to: u8) {
        if story::is_told() {
            story::sent(&letter(from), &letter(to), &self.label());
        }
    }

    /// Reports that the packet arrives or is lost. An opening is not in flight, but waits at its node.
    pub(super) fn tell(&self, kind: MarkKind, from: u8, to: u8) {
        if story::is_told() && !self.is_open() {
            story::arrow(kind, &letter(from), &letter(to), &self.label());
        }
    }
}

impl Cluster {
    /// Reports the packet of a step that delivers only this one.
    pub(super) fn tell_arrival(&self, from: u8, to: u8, packet: &Packet) {
        match packet {
            _ if !story::is_told() => {}
            Packet::Open(opening) if self.can_open(from, opening) => {
                story::at_once(
                    MarkKind::Message,
                    &letter(from),
                    &letter(to),
                    &packet.label(),
                );
            }
            Packet::Open(_) => story::outcome(&"but fails, because its connection is gone"),
            _ => packet.tell(MarkKind::Message, from, to),
        }
    }

    /// Reports one event in place of the bookkeeping that a link delivers without arrows.
    pub(super) fn tell_bookkeeping(&self, from: u8, to: u8) {
        if self.link(from, to).is_connected {
            event(MarkKind::Local, to);
        }
    }

    /// Reports an event of a link at those of its ends that run.
    pub(super) fn tell_both(&self, kind: MarkKind, one: u8, other: u8) {
        for node in [one, other] {
            if !self.host(node).is_down {
                event(kind, node);
            }
        }
    }
}

pub(super) fn event(kind: MarkKind, node: u8) {
    story::event(kind, &letter(node));
}

/// Reports the faults that have struck a node's store, given those that were armed before and those that still are.
pub(super) fn tell_struck(node: u8, before: &[Fault], after: &[Fault]) {
    let name = letter(node);
    for &Fault {
        operation, crashes, ..
    } in before
    {
        if after.iter().any(|armed| armed.operation == operation) {
            continue;
        }
        if crashes {
            story::outcome(&format_args!(
                "but {name} crashes before its store can {operation}, and restarts"
            ));
        } else {
            event(MarkKind::Fault, node);
            story::outcome(&format_args!("but {name}'s store fails to {operation}"));
        }
    }
}

/// Reports the end of a node's process, unless it is down already, and the damage to its store.
pub(super) fn tell_stop(node: u8, restart: Restart, is_down: bool) {
    if !is_down && restart.is_clean() {
        event(MarkKind::Stop, node);
    } else if !is_down {
        event(MarkKind::Crash, node);
    }
    if is_down || restart.replaces_store() {
        event(MarkKind::Fault, node);
    }
}
