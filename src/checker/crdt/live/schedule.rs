//! The events that are enabled in a live execution, and the fair schedule that ends it.

use concord_search::simulator::{Candidate, Event, EventKind, Scheduler};
use rand::RngExt as _;

use super::network::Queue;
use super::{LiveExecution, UNLIMITED};
use crate::crdt::bounds::Bounds;

/// The maximum number of messages in a batch.
const MAX_BATCH: usize = 8;
/// The label that tells a delta or a reply from an operation.
const CHANGES: u64 = 1;
/// The shares of reads that a run may skip. Most runs skip none, because a later operation can hide a divergence.
const SKIPPED_READS: [f64; 8] = [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.7, 1.0];

/// Returns the remaining number of steps of a kind, if a bound limits it.
fn budget(budgets: &mut Bounds, kind: EventKind) -> Option<&mut usize> {
    match kind {
        EventKind::Apply => Some(&mut budgets.operations),
        EventKind::Duplicate if budgets.only_overtakes() => Some(&mut budgets.overtaken),
        EventKind::Duplicate => Some(&mut budgets.duplicates),
        EventKind::SendState => budgets.merges.as_mut(),
        EventKind::SendDelta => budgets.deltas.as_mut(),
        EventKind::Request => budgets.requests.as_mut(),
        EventKind::Session => budgets.sessions.as_mut(),
        EventKind::Reload => budgets.reloads.as_mut(),
        _ => None,
    }
}

impl LiveExecution {
    pub(super) fn spend(&mut self, event: &Event) {
        let is_free = event.kind == EventKind::Apply && event.name.is_none();
        let left = budget(&mut self.budgets, event.kind);
        if let Some(left) = left.filter(|left| **left != UNLIMITED && !is_free) {
            *left = left.saturating_sub(1);
        }
    }

    /// Returns the queue from which a candidate takes its message.
    fn queue(&self, candidate: &Candidate) -> Option<&Queue> {
        let link = self.link(candidate.peer, candidate.node);
        match candidate.kind {
            EventKind::Receive if candidate.label == CHANGES => Some(&link.changes),
            EventKind::Receive | EventKind::Batch => Some(&link.operations),
            EventKind::Merge => Some(&link.states),
            EventKind::Reply => Some(&link.requests),
            EventKind::Duplicate => Some(&link.delivered),
            _ => None,
        }
    }

    pub(super) fn add_candidates(&self, candidates: &mut Vec<Candidate>) {
        let mut budgets = self.budgets;
        let mut add = |kind, node, peer, label, count| {
            let budget = budget(&mut budgets, kind).map(|left| *left);
            if count > 0 && budget != Some(0) && self.allows(kind, node, peer) {
                let budget = budget.filter(|left| *left != UNLIMITED);
                candidates.push(Candidate {
                    kind,
                    node,
                    peer,
                    label,
                    count,
                    budget,
                    end: None,
                });
            }
        };
        for (node, member) in (0..).zip(&self.members) {
            let can_apply = !member.is_stuck && self.budgets.operations > 0;
            for (kind, is_useful) in [
                (EventKind::Apply, can_apply),
                (EventKind::Begin, can_apply),
                (EventKind::Commit, true),
                (EventKind::SendState, true),
                (EventKind::Request, true),
                (EventKind::Reload, true),
                (
                    EventKind::Collect,
                    !member.has_collected && !member.knowledge.seen.is_empty(),
                ),
                (EventKind::Read, true),
            ] {
                add(kind, node, node, 0, is_useful.into());
            }
            for peer in (0..self.count()).filter(|peer| *peer != node) {
                let link = self.link(peer, node);
                let ready = link.deliverable(self.budgets.delivery, &member.knowledge.seen);
                add(EventKind::Receive, node, peer, 0, ready);
                add(
                    EventKind::Batch,
                    node,
                    peer,
                    0,
                    ready.min(link.operations.len() / 2),
                );
                add(EventKind::Duplicate, node, peer, 0, link.delivered.len());
                if self.has_sync {
                    add(EventKind::Receive, node, peer, CHANGES, link.changes.len());
                    add(EventKind::Merge, node, peer, 0, link.states.len());
                    add(EventKind::Reply, node, peer, 0, link.requests.len());
                    add(EventKind::SendDelta, node, peer, 0, 1);
                    add(EventKind::Session, node, peer, 0, 1);
                }
            }
        }
    }

    pub(super) fn draw_event(&mut self, candidate: &Candidate, scheduler: &mut Scheduler) -> Event {
        let Candidate {
            kind,
            node,
            peer,
            count,
            ..
        } = *candidate;
        let mut event = match kind {
            EventKind::Apply => self.draw_operation(node, scheduler),
            _ => Event::new(kind, node),
        };
        if let Some(queue) = self.queue(candidate) {
            let size = if kind == EventKind::Batch {
                scheduler.random().random_range(2..=MAX_BATCH)
            } else {
                1
            };
            let messages = queue.iter().skip(scheduler.message(count)).take(size);
            event.messages = messages.map(|message| message.id).collect();
        }
        if peer != node {
            event.peer = peer;
        }
        event.is_unread = kind != EventKind::Read && scheduler.skips_read(&SKIPPED_READS);
        event
    }

    /// Returns the next step towards a state in which every replica has every operation, and has been read.
    pub(super) fn next_fair_event(&self) -> Option<Event> {
        let replicas = || 0..self.count();
        let pairs = || replicas().flat_map(|to| replicas().map(move |from| (to, from)));
        let first = |kind| {
            let replica = replicas().find(|replica| self.allows(kind, *replica, *replica));
            replica.map(|replica| Event::new(kind, replica))
        };
        let operation = || {
            pairs().find_map(|(to, from)| {
                let link = self.link(from, to);
                let seen = &self.member(to).knowledge.seen;
                let next = link
                    .operations
                    .front()
                    .filter(|_| link.deliverable(self.budgets.delivery, seen) > 0);
                Some(Event::with_message(EventKind::Receive, to, from, next?.id))
            })
        };
        let sync = || {
            pairs()
                .filter(|_| self.has_sync)
                .find_map(|(to, from)| self.next_sync(to, from))
        };
        let input = first(EventKind::Commit).or_else(operation).or_else(sync);
        let unread = input.map(|event| Event {
            is_unread: true,
            ..event
        });
        unread.or_else(|| first(EventKind::Read))
    }

    /// Returns the next step of a sync, if a replica lacks an operation that another one has.
    fn next_sync(&self, to: u8, from: u8) -> Option<Event> {
        let seen = &self.member(to).knowledge.seen;
        if self.member(from).knowledge.seen.is_subset(seen) {
            return None;
        }
        let link = self.link(from, to);
        for (kind, queue) in [
            (EventKind::Merge, &link.states),
            (EventKind::Receive, &link.changes),
        ] {
            if let Some(message) = queue.iter().find(|it| !it.knowledge.seen.is_subset(seen)) {
                return Some(Event::with_message(kind, to, from, message.id));
            }
        }
        let allows = |count: Option<usize>| count > Some(0);
        let to_peer = |kind| Event {
            peer: to,
            ..Event::new(kind, from)
        };
        Some(if allows(self.bounds.merges) {
            Event::new(EventKind::SendState, from)
        } else if allows(self.bounds.deltas) {
            to_peer(EventKind::SendDelta)
        } else if allows(self.bounds.sessions) {
            to_peer(EventKind::Session)
        } else if let Some(request) = self.link(to, from).requests.back() {
            Event::with_message(EventKind::Reply, from, to, request.id)
        } else {
            Event::new(EventKind::Request, to)
        })
    }
}
