//! The operations of the OR-set (spec 7.2).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<edits::Replica>("causal/orset")
        .with_summary("Concurrent additions, removals and replacements commute.")
        .restriction("names and contents are integers; a vector clock stands for a message's causal past (see `causal/numbered`)")
        .restriction("retyped: the calls in `snapshot::apply`, and `SortedMap`, which a property test compares with a plain map")
        .restriction("snapshots are not proved")
}

concord_causal::causal_orset!(
    #[variant(removes_unseen_additions, "A removal also removes the additions that are concurrent with it.",
        { dots.retain(|dot, _| !is_observed(dot)); } => { dots.retain(|_, _| false); })]
    #[variant(last_addition_wins, "An addition replaces the other additions of its element.",
        { self.pairs.or_default(pair).insert(dot, contents); } => {
            self.pairs.remove(&pair);
            self.pairs.or_default(pair).insert(dot, contents);
        })]
    pub mod edits {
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
