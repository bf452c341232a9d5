//! The ranges of messages that a buffer lacks.
//!
//! A head or a cause that the buffer does not have ends a gap. The gap begins after the previous message of that
//! incarnation which the buffer has. If there is none, the incarnation may continue any other one of its member, at any
//! number, because it may have restarted from an outdated copy. The gap then has all lower numbers, except the known ones.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use concord_base::wide::{self, Wide};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::CausalBuffer;
use crate::replica::history::{Origin, positive};
use crate::replica::id_list;
use crate::{MessageId, Node};

/// A range of one member's messages that a buffer lacks. [`CausalBuffer::gaps`] has an example.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Gap {
    /// The sender of the messages.
    pub member: Node,
    /// Their incarnation, or `None` for any.
    pub incarnation: Option<u64>,
    /// The range of their sequence numbers. Without an incarnation, [`Gap::contains`] leaves out the messages in it that
    /// the buffer has, or that another gap has.
    pub seqs: RangeInclusive<u64>,
    /// Sorted, and disjoint.
    except: Vec<Run>,
}

/// Consecutive messages of one incarnation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Run {
    #[serde(with = "wide")]
    incarnation: u64,
    #[serde(with = "wide")]
    first: u64,
    #[serde(with = "wide")]
    last: u64,
}

impl Gap {
    /// Returns whether the message `id` is in this gap.
    pub fn contains(&self, id: MessageId) -> bool {
        id.member == self.member
            && self.incarnation.is_none_or(|it| it == id.incarnation)
            && self.seqs.contains(&id.seq)
            && !self.excepts(id)
    }

    fn excepts(&self, id: MessageId) -> bool {
        let is_before = |run: &Run| (run.incarnation, run.last) < (id.incarnation, id.seq);
        let run = self.except.get(self.except.partition_point(is_before));
        run.is_some_and(|run| run.incarnation == id.incarnation && run.first <= id.seq)
    }
}

impl Run {
    const fn new(incarnation: u64, first: u64, last: u64) -> Self {
        Self {
            incarnation,
            first,
            last,
        }
    }
}

impl<T> CausalBuffer<T> {
    /// Returns the ranges of messages that this buffer lacks to deliver its waiting messages, and to reach `heads`.
    ///
    /// Pass a peer's [heads](Self::heads), because no waiting message reveals that the last messages were lost. Then ask
    /// a peer for the gaps, until none is left:
    ///
    /// ```
    /// use concord_causal::{CausalBuffer, Node};
    ///
    /// let [mut a, mut b] = [0, 1].map(|me| CausalBuffer::new(Node(me), 2, 1));
    /// let log = Vec::from_iter((1..=1000).map(|number| a.send(number)));
    /// b.receive(log[499].clone())?;
    ///
    /// let gaps = b.gaps(a.heads());
    /// assert_eq!(Vec::from_iter(gaps.iter().map(|gap| gap.seqs.clone())), [1..=499, 501..=1000]);
    /// for message in log {
    ///     if gaps.iter().any(|gap| gap.contains(message.id())) {
    ///         b.receive(message)?;
    ///     }
    /// }
    /// assert_eq!(b.heads(), a.heads());
    /// assert!(b.gaps(a.heads()).is_empty());
    /// # Ok::<(), concord_causal::BufferError<u32>>(())
    /// ```
    ///
    /// The gaps have every lacking message once, and none that the buffer has, however its senders have restarted. So one
    /// complete answer is enough. A gap that no peer can fill stays until [`Self::retain_waiting`] discards its dependents.
    ///
    /// With a [limit](Self::with_limit), receive the answer in the order in which the peer delivered it, or try the messages
    /// that were handed back again. Otherwise, a round trip may deliver only one message more than the limit.
    ///
    /// Visits the waiting messages, and takes O(members) for each incarnation among them. Until a member's new
    /// incarnation has delivered a message, its gap lists the member's earlier ones.
    pub fn gaps(&self, heads: &[MessageId]) -> Vec<Gap> {
        // The runs of waiting messages, and the causes that they reveal.
        let mut runs: Vec<(Node, Run)> = Vec::new();
        let mut causes = heads.to_vec();
        // Most causes repeat an incarnation, of which only the latest matters.
        let mut latest: Vec<Option<MessageId>> = vec![None; self.members()];
        let mut waiting = self.waiting().peekable();
        while let Some(message) = waiting.next() {
            let id = message.id;
            match runs.last_mut() {
                Some((member, run))
                    if (*member, run.incarnation) == id.origin() && run.last + 1 == id.seq =>
                {
                    run.last = id.seq;
                }
                _ => {
                    runs.push((id.member, Run::new(id.incarnation, id.seq, id.seq)));
                    causes.extend(id_list::of_member(&message.causes, id.member));
                }
            }
            // The last message of an incarnation has its latest causes among the other members.
            if (waiting.peek()).is_none_or(|next| next.id.origin() != id.origin()) {
                for cause in &message.causes {
                    match &mut latest[cause.member.index()] {
                        Some(known) if known.incarnation == cause.incarnation => {
                            known.seq = known.seq.max(cause.seq);
                        }
                        other => causes.extend(other.replace(*cause)),
                    }
                }
            }
        }
        causes.extend(latest.into_iter().flatten());

        // The last number of each gap, by its member, its incarnation and its first number.
        let mut ends = BTreeMap::new();
        for id in causes {
            if id.member.index() >= self.members() || self.has_delivered(id) {
                continue;
            }
            let start = match self.previous(&runs, id.origin(), id.seq) {
                Some(previous) if previous >= id.seq => continue,
                Some(previous) => (id.member, Some(id.incarnation), previous + 1),
                None => (id.member, None, 1),
            };
            let end = ends.entry(start).or_insert(id.seq);
            *end = id.seq.max(*end);
        }

        let mut gaps = Vec::with_capacity(ends.len());
        for (&(member, incarnation, first), &last) in &ends {
            let mut except = Vec::new();
            if incarnation.is_none() {
                let delivered = self.history.spans_of(member);
                except.extend(delivered.map(|(it, span)| Run::new(it, span.first, span.last)));
                let start = runs.partition_point(|(sender, _)| *sender < member);
                let waiting = runs[start..].iter().take_while(|it| it.0 == member);
                except.extend(waiting.map(|(_, run)| *run));
                let others = ends.range((member, Some(0), 0)..=(member, Some(u64::MAX), u64::MAX));
                except.extend(others.filter_map(|(&(_, incarnation, first), &last)| {
                    Some(Run::new(incarnation?, first, last))
                }));
                except.retain(|run| run.first <= last);
                except.sort_unstable();
            }
            gaps.push(Gap {
                member,
                incarnation,
                seqs: first..=last,
                except,
            });
        }
        gaps
    }

    /// Returns the last number of the incarnation's latest run of delivered or waiting messages that begins by `seq`.
    fn previous(&self, runs: &[(Node, Run)], origin: Origin, seq: u64) -> Option<u64> {
        let origin_of = |(member, run): &(Node, Run)| (*member, run.incarnation);
        let end = runs.partition_point(|it| (origin_of(it), it.1.first) <= (origin, seq));
        let waiting = runs[..end].last().filter(|it| origin_of(it) == origin);
        let delivered = Some(self.history.last(origin)).filter(|last| (1..seq).contains(last));
        waiting.map(|(_, run)| run.last).max(delivered)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Gap", deny_unknown_fields)]
struct StoredGap<'a> {
    member: Node,
    incarnation: Option<Wide>,
    #[serde(serialize_with = "wide::serialize", deserialize_with = "positive")]
    first: u64,
    #[serde(with = "wide")]
    last: u64,
    except: Cow<'a, [Run]>,
}

impl Serialize for Gap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = StoredGap {
            member: self.member,
            incarnation: self.incarnation.map(Wide),
            first: *self.seqs.start(),
            last: *self.seqs.end(),
            except: Cow::Borrowed(&self.except),
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Gap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = StoredGap::deserialize(deserializer)?;
        if stored.last < stored.first {
            return Err(D::Error::custom("a gap ends before it begins"));
        }
        let is_before = |a: &Run, b: &Run| (a.incarnation, a.last) < (b.incarnation, b.first);
        let has_reversed = stored.except.iter().any(|run| run.last < run.first);
        if has_reversed || !stored.except.is_sorted_by(is_before) {
            return Err(D::Error::custom(
                "the exceptions of a gap must be ascending ranges",
            ));
        }
        Ok(Self {
            member: stored.member,
            incarnation: stored.incarnation.map(|it| it.0),
            seqs: stored.first..=stored.last,
            except: stored.except.into_owned(),
        })
    }
}
