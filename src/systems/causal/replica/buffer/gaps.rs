//! The ranges of messages that a buffer lacks.
//!
//! A member numbers its messages consecutively across its incarnations, so a gap needs to name no incarnation. Only a
//! *fork*, which is a restart from an outdated copy, uses a number twice.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use concord_base::wide;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{CausalBuffer, Stamped};
use crate::clock::Wide;
use crate::replica::history::positive;
use crate::{MessageId, Node};

/// A range of one member's messages that a buffer lacks. [`CausalBuffer::gaps`] has an example.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Gap {
    /// The sender of the messages.
    pub member: Node,
    /// Their incarnation, or `None` for any. It is given only if two incarnations have used the same numbers.
    pub incarnation: Option<u64>,
    /// Their sequence numbers. After a restart from an outdated copy, some of them may be unused.
    pub seqs: RangeInclusive<u64>,
}

impl Gap {
    /// Returns whether the message `id` is in this gap.
    pub fn contains(&self, id: MessageId) -> bool {
        id.member == self.member
            && self.incarnation.is_none_or(|it| it == id.incarnation)
            && self.seqs.contains(&id.seq)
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
    /// The gaps have exactly the lacking messages, however often their senders have restarted. Only a restart from an
    /// outdated copy, which uses numbers again, can take further round trips and bring duplicates.
    ///
    /// With a [limit](Self::with_limit), receive the answer in the order in which the peer delivered it, or try the messages
    /// that were handed back again. Otherwise, a round trip may deliver only one message more than the limit.
    ///
    /// Sorts the waiting messages, and takes O(members) for each incarnation among them.
    pub fn gaps(&self, heads: &[MessageId]) -> Vec<Gap> {
        let mut waiting = Vec::with_capacity(self.waiting.len());
        self.waiting().for_each(|message| waiting.push(message));
        let queues = || waiting.chunk_by(|a, b| a.id.origin() == b.id.origin());

        // The highest number of each member that is known to exist. A queue's last message has the latest causes.
        let mut known = vec![0; self.members()];
        let mut note = |id: &MessageId| {
            if let Some(seq) = known.get_mut(id.member.index()) {
                *seq = id.seq.max(*seq);
            }
        };
        heads.iter().for_each(&mut note);
        for last in queues().filter_map(<[_]>::last) {
            last.causes.iter().chain([&last.id]).for_each(&mut note);
        }

        let mut gaps = Vec::new();
        let mut taken = Vec::from_iter(waiting.iter().map(|it| (it.id.member, it.id.seq)));
        taken.sort_unstable();
        let mut taken = taken.into_iter().peekable();
        for (member, known) in (0..=u16::MAX).map(Node).zip(known) {
            let mut add = |seqs: RangeInclusive<u64>| {
                if !seqs.is_empty() {
                    gaps.push(Gap {
                        member,
                        incarnation: None,
                        seqs,
                    });
                }
            };
            let mut next = self.highest(member) + 1;
            while let Some((_, seq)) = taken.next_if(|it| it.0 == member) {
                add(next..=seq - 1);
                next = next.max(seq + 1);
            }
            add(next..=known);
        }

        let forks = self.forks(&gaps, heads, queues().map(|queue| queue[0]));
        gaps.extend(forks);
        gaps
    }

    /// Returns the gaps that end with a lacking message which `gaps` omit, because another message has its number.
    ///
    /// The candidates are `heads`, and a cause of the first message of each queue.
    fn forks<'a>(
        &'a self,
        gaps: &[Gap],
        heads: &[MessageId],
        firsts: impl Iterator<Item = &'a Stamped<T>>,
    ) -> Vec<Gap> {
        let mut ends = BTreeMap::new();
        let mut note = |id: MessageId, incarnation: Option<u64>| {
            let place =
                gaps.partition_point(|gap| (gap.member, *gap.seqs.end()) < (id.member, id.seq));
            let is_named = gaps.get(place).is_some_and(|gap| gap.contains(id));
            if !is_named && !self.has_delivered(id) && !self.waiting.contains(id) {
                let end = ends.entry((id.member, incarnation)).or_insert(id.seq);
                *end = id.seq.max(*end);
            }
        };
        for head in heads {
            note(*head, Some(head.incarnation));
        }
        for Stamped { id, causes, .. } in firsts {
            let Some(&cause) = causes.iter().find(|cause| !self.has_delivered(**cause)) else {
                continue;
            };
            // A branch that has restarted may have done so often, and each round trip would reveal only one incarnation.
            let has_restarted = cause.member == id.member
                && cause.incarnation != id.incarnation
                && id.seq <= self.highest(id.member);
            note(cause, (!has_restarted).then_some(cause.incarnation));
        }
        let gap = |((member, incarnation), end): ((Node, Option<u64>), u64)| {
            let last = incarnation.map_or(0, |it| self.history.last((member, it)));
            // Only a reused incarnation can lack a message before its last delivered one.
            let seqs = end.min(last + 1)..=end;
            Gap {
                member,
                incarnation,
                seqs,
            }
        };
        ends.into_iter().map(gap).collect()
    }

    /// Returns the highest number among the delivered messages of `member`, or 0.
    fn highest(&self, member: Node) -> u64 {
        self.history.heads_of(member).last().map_or(0, |id| id.seq)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Gap", deny_unknown_fields)]
struct StoredGap {
    member: Node,
    incarnation: Option<Wide>,
    #[serde(serialize_with = "wide::serialize", deserialize_with = "positive")]
    first: u64,
    #[serde(with = "wide")]
    last: u64,
}

impl Serialize for Gap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = StoredGap {
            member: self.member,
            incarnation: self.incarnation.map(Wide),
            first: *self.seqs.start(),
            last: *self.seqs.end(),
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
        Ok(Self {
            member: stored.member,
            incarnation: stored.incarnation.map(|it| it.0),
            seqs: stored.first..=stored.last,
        })
    }
}
