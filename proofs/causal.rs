//! The delivery condition of causal replicas, and the operations of their OR-set (spec 7.2).

use concord_prove::{Proof, provable};

pub(crate) fn proofs() -> Vec<Proof> {
    vec![
        Proof::new::<delivery::Receiver>("causal/order")
            .with_summary("A message is delivered at most once, and only after its whole causal past.")
            .restriction("a message's heads determine its causal past; sequence numbers fit in 32 bits")
            .restriction("`History::append` and the heads are compared with plain sets in lockstep"),
        Proof::new::<orset::Replica>("causal/orset")
            .with_summary("Concurrent additions, removals and replacements commute.")
            .restriction("names and contents are integers; a vector clock stands for a message's causal past")
            .restriction("`SortedMap` is compared with a plain map in lockstep; snapshots are not proved"),
    ]
}

concord_systems::causal_delivery!(
    #[variant(fifo, "A message waits only for the earlier messages of its member.",
        { |head| self.contains(*head) } => { |head| head.member != id.member || self.contains(*head) })]
    #[variant(ignores_members_from_64, "A message does not wait for the members that a 64-bit mask cannot hold.",
        { |head| self.contains(*head) } => { |head| head.member >= 64 || self.contains(*head) })]
    #[variant(redelivers_last, "The last message of an incarnation can be delivered again.",
        { id.seq == span.last + 1 } => { id.seq == span.last + 1 || id.seq == span.last })]
    pub mod delivery {
        use concord_prove::prelude::*;

        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct MessageId {
            member: u16,
            seq: u64,
            incarnation: u64,
        }

        #[derive(Clone, Copy, PartialEq)]
        pub struct Span {
            first: u64,
            last: u64,
        }

        #[derive(Clone, Default, PartialEq)]
        pub struct Spans(Map<(u16, u64), Option<Span>>);

        #[derive(Clone, Default, PartialEq)]
        pub struct History {
            spans: Spans,
        }

        /// A slice of any length.
        #[derive(Clone, PartialEq)]
        pub struct Past(Set<MessageId>);

        impl MessageId {
            fn origin(self) -> (u16, u64) {
                (self.member, self.incarnation)
            }
        }

        impl Spans {
            fn get(&self, origin: &(u16, u64)) -> Option<Span> {
                self.0.get(*origin)
            }
        }

        impl Past {
            fn iter(&self) -> &Self {
                self
            }

            fn all(&self, predicate: impl Fn(&MessageId) -> bool) -> bool {
                self.0.all(|head| predicate(&head))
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
                    self.history.spans.0.update(id.origin(), |span| {
                        *span = Some(Span {
                            first: span.map_or(id.seq, |span| span.first),
                            last: id.seq,
                        });
                    });
                }
            }

            fn precondition(&self, arrival: &Arrival) -> bool {
                arrival.id.seq <= u64::from(u32::MAX)
            }

            fn invariant(&self) -> bool {
                let is_closed = self
                    .causes
                    .all(|_, past| past.all(|cause| self.history.contains(cause)));
                ensure("causal_order", is_closed);
                self.history.spans.0.all(|_, span| {
                    span.is_none_or(|span| {
                        span.first <= span.last && span.last <= u64::from(u32::MAX)
                    })
                })
            }

            /// The history gains exactly the message that is delivered, and that message is new.
            fn effect(
                &self,
                &Arrival {
                    id,
                    probe,
                    ref heads,
                    ..
                }: &Arrival,
                after: &Self,
            ) -> bool {
                let is_delivered = self.history.admits(id, heads);
                ensure("exactly_once", !is_delivered || !self.history.contains(id));
                after.history.contains(probe)
                    == (self.history.contains(probe) || is_delivered && probe == id)
            }
        }
    }
);

concord_systems::causal_orset!(
    #[variant(removes_unseen_additions, "A removal also removes the additions that are concurrent with it.",
        { dots.retain(|dot, _| !is_observed(dot)); } => { dots.retain(|_, _| false); })]
    #[variant(last_addition_wins, "An addition replaces the other additions of its element.",
        { self.pairs.or_default(pair).insert(dot, contents); } => {
            self.pairs.remove(&pair);
            self.pairs.or_default(pair).insert(dot, contents);
        })]
    pub mod orset {
        use concord_prove::prelude::*;

        type Pair = u64;
        type Contents = u64;
        /// The incarnation and the sequence number of a message.
        type Dot = (u64, u64);

        pub trait AnyDot: Key {}

        impl AnyDot for Dot {}

        /// The inner `SortedMap` of a set.
        #[derive(Clone, PartialEq)]
        pub struct Dots<D: Key>(Map<D, Option<Contents>>);

        /// The outer `SortedMap`. It lends one value at a time, and stores it at the next call.
        pub struct Pairs<D: Key> {
            stored: Map<Pair, Dots<D>>,
            lent: Option<(Pair, Dots<D>)>,
        }

        pub struct Set<D: Key> {
            pairs: Pairs<D>,
        }

        impl<D: Key> Default for Dots<D> {
            fn default() -> Self {
                Self(Map::default())
            }
        }

        impl<D: Key> Dots<D> {
            fn insert(&mut self, dot: D, contents: Contents) {
                self.0.set(dot, Some(contents));
            }

            fn retain(&mut self, keep: impl Fn(&D, &Contents) -> bool) {
                self.0
                    .retain(|dot, contents| contents.is_some_and(|contents| keep(&dot, &contents)));
            }

            fn is_empty(&self) -> bool {
                self.0.is_empty()
            }
        }

        impl<D: Key> Pairs<D> {
            fn settled(&mut self) -> &mut Map<Pair, Dots<D>> {
                if let Some((pair, dots)) = self.lent.take() {
                    self.stored.set(pair, dots);
                }
                &mut self.stored
            }

            fn or_default(&mut self, pair: Pair) -> &mut Dots<D> {
                let dots = self.settled().get(pair);
                &mut self.lent.insert((pair, dots)).1
            }

            fn get_mut(&mut self, pair: &Pair) -> Option<&mut Dots<D>> {
                Some(self.or_default(*pair)).filter(|dots| !dots.is_empty())
            }

            fn remove(&mut self, pair: &Pair) {
                self.settled().set(*pair, Dots::default());
            }
        }

        #[derive(Clone, Default, PartialEq)]
        pub struct Replica {
            delivered: Map<u64, u64>,
            pairs: Map<Pair, Dots<Dot>>,
        }

        /// A removal followed by an addition. Several removals commute with whatever each of them commutes with.
        #[derive(Clone, PartialEq)]
        pub struct Edit {
            removed: Option<Pair>,
            added: Option<(Pair, Contents)>,
        }

        #[derive(Clone, PartialEq)]
        pub struct Message {
            id: Dot,
            past: Map<u64, u64>,
            edit: Edit,
        }

        impl OpBased for Replica {
            type Id = u64;
            type Op = Edit;
            type Message = Message;

            fn prepare(&self, me: u64, edit: &Edit) -> Message {
                Message {
                    id: (me, self.delivered.get(me) + 1),
                    past: self.delivered.clone(),
                    edit: edit.clone(),
                }
            }

            fn apply(&mut self, Message { id, past, edit }: &Message) {
                let mut set = Set {
                    pairs: Pairs {
                        stored: self.pairs.clone(),
                        lent: None,
                    },
                };
                if let Some(pair) = &edit.removed {
                    set.remove_where(pair, |dot| dot.1 <= past.get(dot.0));
                }
                if let Some((pair, contents)) = edit.added {
                    set.add(pair, *id, contents);
                }
                self.pairs = set.pairs.settled().clone();
                self.delivered.update(id.0, |last| *last = id.1.max(*last));
            }

            fn precondition(&self, me: u64, _: &Edit) -> bool {
                self.delivered.get(me) < u64::MAX
            }

            fn invariant(&self) -> bool {
                self.pairs
                    .all(|_, dots| dots.0.all(|dot, _| dot.1 <= self.delivered.get(dot.0)))
            }

            fn leads(&self, me: u64, other: &Self) -> bool {
                self.delivered.get(me) >= other.delivered.get(me)
            }

            /// The author sees its addition, and no longer sees the element that it has removed.
            fn effect(&self, _: u64, edit: &Edit, after: &Self) -> bool {
                let added = edit.added.map(|(pair, _)| pair);
                let has = |pair| !after.pairs.get(pair).is_empty();
                added.is_none_or(has) && (edit.removed == added || !edit.removed.is_some_and(has))
            }
        }
    }
);
