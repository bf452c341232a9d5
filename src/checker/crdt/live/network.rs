//! The messages in flight between live replicas, and the operations that each replica has.

use std::collections::VecDeque;
use std::rc::Rc;

use concord_search::simulator::{EventKind, MessageId};

use super::operation_set::OperationSet;
use super::replicas::Payload;
use crate::crdt::bounds::Delivery;

/// The number of a link's latest sync messages that can arrive, and of its delivered messages that can arrive again.
pub(super) const WINDOW: usize = 32;

/// The operations that a replica has, or that a message transfers.
#[derive(Clone)]
pub(super) struct Knowledge {
    /// The operations that were applied or received.
    pub(super) seen: OperationSet,
    /// The operations in `seen` and all their causal predecessors.
    pub(super) past: OperationSet,
    /// Whether every operation in `past` was applied by a replica whose own operations were causally closed.
    pub(super) is_causal: bool,
}

impl Knowledge {
    pub(super) fn new() -> Self {
        Knowledge {
            seen: OperationSet::default(),
            past: OperationSet::default(),
            is_causal: true,
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.seen == self.past
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.seen.union_with(&other.seen);
        self.past.union_with(&other.past);
        self.is_causal &= other.is_causal;
    }
}

pub(super) struct Message {
    pub(super) id: MessageId,
    pub(super) sender: u8,
    /// The kind of the event that sent it.
    pub(super) kind: EventKind,
    /// The name in reports, such as `a2`. It is empty unless the execution is recorded.
    pub(super) name: String,
    /// One payload, or any number for a transaction. An operation without one claims to have no effect.
    pub(super) payloads: Vec<Payload>,
    pub(super) knowledge: Knowledge,
    /// For operations, those that their author had before.
    pub(super) predecessors: OperationSet,
    /// Of those, the author's own.
    pub(super) own_predecessors: OperationSet,
}

impl Message {
    pub(super) fn is_operation(&self) -> bool {
        matches!(self.kind, EventKind::Apply | EventKind::Commit)
    }

    /// Returns whether its author applied no operation between an earlier message and this one.
    pub(super) fn follows(&self, earlier: &Self) -> bool {
        let mut own = earlier.own_predecessors.clone();
        own.union_with(&earlier.knowledge.seen);
        own == self.own_predecessors
    }

    /// Returns whether `delivery` keeps these operations from arriving after another message.
    pub(super) fn must_precede(&self, delivery: Delivery, other: &Self) -> bool {
        match delivery {
            Delivery::Causal | Delivery::Never => {
                self.knowledge.seen.is_subset(&other.predecessors)
            }
            Delivery::PerSender => self.knowledge.seen.is_subset(&other.own_predecessors),
            Delivery::Any => false,
        }
    }

    /// Returns whether `delivery` lets a replica with these operations receive the message now.
    pub(super) fn is_in_order(&self, delivery: Delivery, seen: &OperationSet) -> bool {
        match delivery {
            Delivery::Causal => self.predecessors.is_subset(seen),
            Delivery::PerSender => self.own_predecessors.is_subset(seen),
            Delivery::Any | Delivery::Never => true,
        }
    }
}

pub(super) type Queue = VecDeque<Rc<Message>>;

/// The messages from one replica to another, each queue oldest first.
#[derive(Default)]
pub(super) struct Link {
    /// The operations that the receiver lacks.
    pub(super) operations: Queue,
    pub(super) states: Queue,
    /// The deltas and replies.
    pub(super) changes: Queue,
    pub(super) requests: Queue,
    /// The messages whose content the receiver has.
    pub(super) delivered: Queue,
}

impl Link {
    /// Returns the number of the oldest operations of which any can arrive next.
    pub(super) fn deliverable(&self, delivery: Delivery, seen: &OperationSet) -> usize {
        match (delivery, self.operations.front()) {
            (Delivery::Any, _) => self.operations.len(),
            (Delivery::Never, _) => 0,
            (_, next) => next
                .is_some_and(|next| next.is_in_order(delivery, seen))
                .into(),
        }
    }

    pub(super) fn send(&mut self, message: Rc<Message>) {
        match message.kind {
            EventKind::SendState => push_recent(&mut self.states, message),
            EventKind::SendDelta | EventKind::Reply => push_recent(&mut self.changes, message),
            EventKind::Request => push_recent(&mut self.requests, message),
            _ => self.operations.push_back(message),
        }
    }

    /// Records that the receiver has the content of a message.
    pub(super) fn remember(&mut self, message: Rc<Message>) {
        if !message.payloads.is_empty() {
            push_recent(&mut self.delivered, message);
        }
    }

    /// Turns the operations that have arrived within a sync into duplicates.
    pub(super) fn sweep(&mut self, seen: &OperationSet) {
        for message in std::mem::take(&mut self.operations) {
            if message.knowledge.seen.is_subset(seen) {
                self.remember(message);
            } else {
                self.operations.push_back(message);
            }
        }
    }
}

fn push_recent(queue: &mut Queue, message: Rc<Message>) {
    if queue.len() == WINDOW {
        queue.pop_front();
    }
    queue.push_back(message);
}

/// Returns the index of a message in a queue.
pub(super) fn position(queue: &Queue, id: MessageId) -> Option<usize> {
    if queue.front()?.id == id {
        return Some(0);
    }
    let sorted = queue.binary_search_by_key(&id, |message| message.id).ok();
    // Delivered messages are in the order of their arrival.
    sorted.or_else(|| {
        queue
            .iter()
            .take(WINDOW)
            .position(|message| message.id == id)
    })
}
