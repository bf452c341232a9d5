//! The search for a message in the causal past of some heads (spec 6.9).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<search::Searches>("causal/numbered")
        .with_summary("The search for a sequence number finds exactly the messages with it in the causal past of the heads.")
        .restriction("the member has 3 incarnations with fixed numbers, and another member has one")
        .restriction("retyped: `MessageId`, `Span` and the fields of `History`, with vectors for its collections")
}

concord_causal::causal_numbered!(
    #[variant(parents_ignored, "The search stays within the incarnations of the heads.", { open.extend(span.parents); } => {})]
    mod search {
        use std::iter;

        use concord_prove::prelude::*;

        type Node = u16;

        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct MessageId {
            member: Node,
            seq: u64,
            incarnation: u8,
        }

        struct Span<P = Vec<MessageId>> {
            first: u64,
            parents: P,
        }

        struct Spans(Vec<((Node, u8), Span)>);

        pub struct History {
            spans: Spans,
        }

        /// An unsorted vector, so that only the comparisons that decide the next message branch.
        struct BTreeSet<T>(Vec<T>);

        impl MessageId {
            fn origin(self) -> (Node, u8) {
                (self.member, self.incarnation)
            }
        }

        impl Spans {
            fn get(&self, origin: &(Node, u8)) -> Option<Span<&[MessageId]>> {
                let (_, span) = self.0.iter().find(|entry| entry.0 == *origin)?;
                Some(Span {
                    first: span.first,
                    parents: &span.parents,
                })
            }
        }

        impl BTreeSet<MessageId> {
            fn pop_last(&mut self) -> Option<MessageId> {
                let is_last =
                    |id: &&MessageId| joined(|| self.0.iter().all(|other| joined(|| other <= id)));
                let (fallback, others) = self.0.split_last()?;
                let last = *others.iter().find(is_last).unwrap_or(fallback);
                self.0
                    .retain(|id| id.origin() != last.origin() || id.seq != last.seq);
                Some(last)
            }

            fn extend(&mut self, ids: &[MessageId]) {
                self.0.extend(ids);
            }
        }

        impl FromIterator<MessageId> for BTreeSet<MessageId> {
            fn from_iter<I: IntoIterator<Item = MessageId>>(ids: I) -> Self {
                Self(ids.into_iter().collect())
            }
        }

        /// The sequence number of a message in each of the member's incarnations, if there is one.
        type Numbers = (Option<u64>, Option<u64>, Option<u64>);

        /// A history of three incarnations, of which each may continue from the earlier ones, and a search in it.
        #[derive(Clone, PartialEq)]
        pub struct Search {
            firsts: (u64, u64, u64),
            /// The second one's parent in the first, and the third one's parents in the first and the second.
            parents: Numbers,
            heads: Numbers,
            seq: u64,
        }

        fn ids(numbers: [Option<u64>; 3]) -> Vec<MessageId> {
            let incarnations: [u8; 3] = [0, 1, 2];
            let pairs = numbers.into_iter().zip(incarnations);
            pairs
                .filter_map(|(seq, incarnation)| {
                    Some(MessageId {
                        member: 0,
                        seq: seq?,
                        incarnation,
                    })
                })
                .collect()
        }

        impl Search {
            fn history(&self) -> History {
                let span = |first, parents| Span {
                    first,
                    parents: ids(parents),
                };
                let spans = vec![
                    ((0, 0), span(self.firsts.0, [None; 3])),
                    ((0, 1), span(self.firsts.1, [self.parents.0, None, None])),
                    (
                        (0, 2),
                        span(self.firsts.2, [self.parents.1, self.parents.2, None]),
                    ),
                    ((1, 0), span(0, [None; 3])),
                ];
                History {
                    spans: Spans(spans),
                }
            }

            /// Returns the last message of each incarnation that is among the heads or before them.
            fn reached(&self) -> [Option<u64>; 3] {
                let third = self.heads.2;
                let second = joined(|| self.heads.1.max(third.and(self.parents.2)));
                let first = joined(|| {
                    self.heads
                        .0
                        .max(third.and(self.parents.1))
                        .max(second.and(self.parents.0))
                });
                [first, second, third]
            }
        }

        /// Each operation is about any history, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Searches;

        impl StateMachine for Searches {
            type Op = Search;

            fn update(&mut self, search: &Search) {
                let seq = search.seq;
                let mut heads = ids(search.heads.into());
                heads.push(MessageId {
                    member: 1,
                    seq,
                    incarnation: 0,
                });
                let found: Vec<_> = search.history().numbered(&heads, 0, seq).collect();
                let wanted = ids([Some(seq); 3]);
                ensure(
                    "only_that_number",
                    found.iter().all(|id| wanted.contains(id)),
                );
                let firsts: [u64; 3] = search.firsts.into();
                let reached = search.reached();
                let is_exact = |at: usize| {
                    found.contains(&wanted[at])
                        == joined(|| firsts[at] <= seq && Some(seq) <= reached[at])
                };
                ensure("causal_past_is_exact", joined(|| (0..3).all(is_exact)));
            }

            /// Every named message exists, and a parent precedes its child, as `causal/order` shows.
            fn precondition(&self, search: &Search) -> bool {
                let spans = search.history().spans;
                let exists = |id: &MessageId| {
                    spans
                        .get(&id.origin())
                        .is_some_and(|span| span.first <= id.seq)
                };
                let has_parents = |span: &Span| {
                    span.parents
                        .iter()
                        .all(|id| exists(id) && id.seq < span.first)
                };
                ids(search.heads.into()).iter().all(exists)
                    && spans.0.iter().all(|entry| has_parents(&entry.1))
            }
        }
    }
);
