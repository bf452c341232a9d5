//! The condition for a delivery, and its record in the history (spec 6.9).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<delivery::Receiver>("causal/order")
        .with_summary("A message is delivered once its whole causal past is, never before and never twice; the heads are the latest messages.")
        .restriction("a message's heads determine its causal past; sequence numbers fit in 32 bits")
        .restriction("retyped: `MessageId`, `Span`, `advance_head` and the fields of `History`, with maps and sets for its sorted collections")
}

concord_causal::causal_delivery!(
    #[variant(fifo, "A message waits only for the earlier messages of its member.",
        { || past.iter().all(|cause| self.contains(*cause)) }
            => { || past.iter().all(|cause| cause.member != id.member || self.contains(*cause)) })]
    #[variant(ignores_members_from_64, "A message does not wait for the members that a 64-bit mask cannot hold.",
        { || past.iter().all(|cause| self.contains(*cause)) }
            => { || past.iter().all(|cause| cause.member >= 64 || self.contains(*cause)) })]
    #[variant(redelivers_last, "The last message of an incarnation can be delivered again.",
        { id.seq == last + 1 } => { id.seq == last + 1 || id.seq == last })]
    #[variant(first_needs_a_cause, "The first message of an incarnation is delivered only if it has a cause.",
        { else { (past.iter()).all(|head| head.member != id.member || head.seq < id.seq) } }
            => { else { past.iter().len() > 0 && past.iter().all(|head| head.member != id.member || head.seq < id.seq) } })]
    #[variant(old_head_stays, "In a fork, a message stays a head after the next one of its incarnation.",
        { self.heads.retain(|head| head.origin() != origin); } => {})]
    pub mod delivery {
        use concord_prove::prelude::*;

        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct MessageId {
            member: u16,
            seq: u64,
            incarnation: u64,
        }

        /// A member and one of its incarnations.
        type Origin = (u16, u64);

        #[derive(Clone, PartialEq)]
        pub struct Span {
            first: u64,
            last: u64,
            parents: Past,
        }

        #[derive(Clone, Default, PartialEq)]
        pub struct Spans {
            stored: Map<Origin, Option<Span>>,
        }

        #[derive(Clone, Default, PartialEq)]
        pub struct History {
            spans: Spans,
            heads: Past,
            counts: Map<u16, u64>,
            has_merge: bool,
        }

        /// A sorted vector of any length, and an iterator over it.
        #[derive(Clone, Default, PartialEq)]
        pub struct Past(Set<MessageId>);

        impl MessageId {
            fn origin(self) -> Origin {
                (self.member, self.incarnation)
            }
        }

        impl Spans {
            fn get(&self, origin: &Origin) -> Option<Span> {
                self.stored.get(*origin)
            }

            fn seqs(&self, origin: Origin) -> (u64, u64) {
                self.get(&origin).map_or((1, 0), |it| (it.first, it.last))
            }

            fn set_last(&mut self, origin: Origin, last: u64) -> bool {
                let Some(span) = self.get(&origin) else {
                    return false;
                };
                self.insert(origin, Span { last, ..span });
                true
            }

            fn insert(&mut self, origin: Origin, span: Span) {
                self.stored.set(origin, Some(span));
            }

            fn all(&self, predicate: impl Fn(Origin, &Span) -> bool) -> bool {
                self.stored
                    .all(|origin, span| span.as_ref().is_none_or(|span| predicate(origin, span)))
            }
        }

        impl Past {
            fn iter(&self) -> &Self {
                self
            }

            fn copied(self) -> Self {
                self
            }

            fn collect(self) -> Self {
                self
            }

            fn len(&self) -> u64 {
                self.0.count()
            }

            fn contains(&self, id: &MessageId) -> bool {
                self.0.contains(*id)
            }

            fn all(&self, predicate: impl Fn(&MessageId) -> bool) -> bool {
                self.0.all(|id| predicate(&id))
            }

            fn retain(&mut self, keep: impl Fn(&MessageId) -> bool) {
                self.0.retain(|id| keep(&id));
            }

            fn filter(&self, keep: impl Fn(&MessageId) -> bool) -> Self {
                let mut kept = self.clone();
                kept.retain(keep);
                kept
            }

            /// A place is the set of the messages before it.
            fn partition_point(&self, is_before: impl Fn(&MessageId) -> bool) -> Self {
                self.filter(is_before)
            }

            fn insert(&mut self, place: Self, id: MessageId) {
                ensure(
                    "heads_are_sorted",
                    self.all(|other| {
                        if place.contains(other) {
                            *other < id
                        } else {
                            id < *other
                        }
                    }),
                );
                self.0.insert(id);
            }
        }

        /// The head before a place is the greatest in it.
        fn advance_head(heads: &mut Past, place: Past, id: MessageId) -> bool {
            let is_replaced = |head: &MessageId| {
                head.origin() == id.origin()
                    && place.contains(head)
                    && place.all(|other| other <= head)
            };
            if place.all(|head| !is_replaced(head)) {
                return false;
            }
            heads.retain(|head| !is_replaced(head));
            heads.insert(place, id);
            true
        }

        impl History {
            fn is_parent(&self, id: MessageId) -> bool {
                !self.spans.all(|_, span| !span.parents.contains(&id))
            }

            /// Returns whether the heads are the last messages of the incarnations that no other one continues.
            fn has_exact_heads(&self) -> bool {
                let is_last = |id: &MessageId| {
                    self.spans
                        .get(&id.origin())
                        .is_some_and(|span| span.last == id.seq)
                };
                self.heads
                    .all(|head| is_last(head) && !self.is_parent(*head))
                    && self.spans.all(|(member, incarnation), span| {
                        let last = MessageId {
                            member,
                            seq: span.last,
                            incarnation,
                        };
                        self.heads.contains(&last) || self.is_parent(last)
                    })
            }

            /// Returns whether a message has all of its causes, and is numbered as its sender numbers it.
            fn is_ready(&self, id: MessageId, past: &Past) -> bool {
                let previous = id.seq.checked_sub(1).map(|seq| MessageId { seq, ..id });
                let is_first = self.spans.get(&id.origin()).is_none()
                    && past.all(|cause| cause.member != id.member || cause.seq < id.seq);
                let is_next =
                    previous.is_some_and(|previous| self.contains(previous)) && !self.contains(id);
                (is_first || is_next) && past.all(|cause| self.contains(*cause))
            }
        }

        /// A replica that gets any messages in any order, any number of times.
        #[derive(Clone, Default, PartialEq)]
        pub struct Receiver {
            history: History,
            /// The whole causal past of each delivered message.
            causes: Map<MessageId, Set<MessageId>>,
        }

        #[derive(Clone, PartialEq)]
        pub struct Arrival {
            id: MessageId,
            heads: Past,
            /// A superset of the causal past.
            candidates: Set<MessageId>,
            /// Any message, so that the effect holds for all.
            probe: MessageId,
        }

        impl Receiver {
            /// Returns the heads of a message, and the causes of those heads.
            fn causal_past(&self, arrival: &Arrival) -> Set<MessageId> {
                let mut past = arrival.candidates.clone();
                past.retain(|cause| {
                    arrival
                        .heads
                        .0
                        .any(|head| self.causes.get(head).contains(cause))
                });
                past.merge(&arrival.heads.0);
                past
            }
        }

        impl StateMachine for Receiver {
            type Op = Arrival;

            fn update(&mut self, arrival: &Arrival) {
                let id = arrival.id;
                if self.history.admits(id, &arrival.heads) {
                    self.causes.set(id, self.causal_past(arrival));
                    self.history.append(id, &arrival.heads);
                }
            }

            fn precondition(&self, arrival: &Arrival) -> bool {
                arrival.id.seq <= u64::from(u32::MAX)
                    && self.history.counts.get(arrival.id.member) < u64::MAX
            }

            fn invariant(&self) -> bool {
                let is_closed = self
                    .causes
                    .all(|_, past| past.all(|cause| self.history.contains(cause)));
                ensure("causal_order", is_closed);
                let history = &self.history;
                let is_valid = |(member, _): Origin, span: &Span| {
                    let is_earlier = |id: &MessageId| {
                        id.member == member && id.seq < span.first && history.contains(*id)
                    };
                    span.first <= span.last
                        && span.last <= u64::from(u32::MAX)
                        && span.parents.all(is_earlier)
                };
                ensure("heads_are_exact", history.has_exact_heads());
                history.spans.all(is_valid)
            }

            /// The history gains exactly the message that is delivered, and that message is new.
            fn effect(&self, arrival: &Arrival, after: &Self) -> bool {
                let Arrival {
                    id,
                    probe,
                    ref heads,
                    ..
                } = *arrival;
                let old = &self.history;
                let new = &after.history;
                let is_delivered = old.admits(id, heads);
                ensure("exactly_once", !is_delivered || !old.contains(id));
                ensure(
                    "ready_message_is_delivered",
                    is_delivered || !old.is_ready(id, heads),
                );
                if is_delivered {
                    let count = old.counts.get(probe.member) + u64::from(probe.member == id.member);
                    ensure(
                        "messages_are_counted",
                        new.counts.get(probe.member) == count,
                    );
                    let is_first = old.spans.get(&id.origin()).is_none();
                    let parents = new
                        .spans
                        .get(&id.origin())
                        .map(|span| span.parents)
                        .unwrap_or_default();
                    let is_own_cause = || heads.contains(&probe) && probe.member == id.member;
                    ensure(
                        "parents_are_kept",
                        joined(|| !is_first || parents.contains(&probe) == is_own_cause()),
                    );
                    ensure(
                        "merges_are_noted",
                        new.has_merge == (old.has_merge || is_first && parents.len() > 1),
                    );
                }
                joined(|| new.contains(probe))
                    == joined(|| old.contains(probe) || is_delivered && probe == id)
            }
        }
    }
);
