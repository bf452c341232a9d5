//! The moves of connections as the events of a live cluster.
//!
//! An event names a segment as it names any message. It names an end by the step that has created it.

use concord_search::simulator::{Candidate, Event, EventKind, Matching, MessageId};

use super::execution::Cluster;
use crate::connections::{Conditions, Move, MoveKind};

/// The label that gives the faults of connections other weights than those of messages.
const LABEL: u64 = 1;

impl Cluster {
    /// Returns the enabled moves, each with its event.
    pub(super) fn moves(&self) -> Vec<(Event, Move)> {
        if !self.plan.has_connections {
            return Vec::new();
        }
        let may_lose = self.budgets.left(EventKind::Lose) != Some(0);
        let conditions = Conditions {
            is_running: &|node| self.host(node).is_running,
            is_cut: &|from, to| self.network.is_cut(from, to),
            lossy_nodes: if may_lose {
                self.plan.scenario.faulty_mask()
            } else {
                0
            },
        };
        let moves = self.network.streams.moves(&conditions).into_iter();
        let events = moves.map(|(enabled, stamp)| {
            let end = || self.network.origin(enabled.to, enabled.connection);
            let id: MessageId = stamp.map_or_else(end, |stamp| stamp.id);
            let event = Event::with_message(kind(enabled.kind), enabled.to, enabled.from, id);
            (event, enabled)
        });
        events.collect()
    }

    pub(super) fn add_move_candidates(&self, candidates: &mut Vec<Candidate>) {
        let is_orderly = self.has_orderly_crashes();
        for (event, enabled) in self.moves() {
            if is_orderly && self.network.streams.prevents_hangup(&enabled) {
                continue;
            }
            candidates.push(Candidate {
                peer: event.peer,
                label: LABEL,
                end: Some(enabled.end()),
                budget: self.budgets.left(event.kind),
                ..Candidate::new(event.kind, event.node)
            });
        }
    }

    /// Returns the event of a candidate at the end of a connection.
    pub(super) fn move_event(&self, candidate: &Candidate) -> Event {
        let found = self.moves().into_iter().find(|(event, enabled)| {
            event.kind == candidate.kind && Some(enabled.end()) == candidate.end
        });
        found.expect("a candidate is enabled").0
    }

    /// Returns the delivery of the first segment of the queue in which an event's segment waits.
    pub(super) fn blocking_delivery(&self, event: &Event) -> Option<Event> {
        let wanted = event
            .messages
            .first()
            .filter(|_| event.kind == EventKind::Deliver)?;
        let mut queues = self.network.streams.queues(event.peer, event.node);
        let queue = queues.find(|queue| queue.clone().skip(1).any(|stamp| stamp.id == *wanted));
        let first = queue?.next()?;
        Some(Event::with_message(
            event.kind, event.node, event.peer, first.id,
        ))
    }

    /// Returns the enabled move of an event, and updates the event's kind. Whether a fault is free depends on earlier
    /// events, which shrinking may have removed.
    pub(super) fn find_move(&self, event: &mut Event, matching: Matching) -> Option<Move> {
        if event.messages.is_empty() {
            return None;
        }
        let class = |kind| match kind {
            EventKind::Lose if matching != Matching::Exact => EventKind::Drop,
            EventKind::Break if matching != Matching::Exact => EventKind::Reset,
            _ => kind,
        };
        let (enabled, found) = self.moves().into_iter().find(|(enabled, _)| {
            (
                class(enabled.kind),
                enabled.node,
                enabled.peer,
                &enabled.messages,
            ) == (class(event.kind), event.node, event.peer, &event.messages)
        })?;
        event.kind = enabled.kind;
        Some(found)
    }
}

fn kind(kind: MoveKind) -> EventKind {
    match kind {
        MoveKind::Deliver => EventKind::Deliver,
        MoveKind::Lose => EventKind::Lose,
        MoveKind::Drop => EventKind::Drop,
        MoveKind::Break => EventKind::Break,
        MoveKind::Reset | MoveKind::FairReset => EventKind::Reset,
        MoveKind::Hangup => EventKind::Hangup,
    }
}
