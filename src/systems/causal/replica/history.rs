//! The set of delivered messages, as one range of sequence numbers per incarnation.
//!
//! The incarnations of a member form a graph: each follows the messages of the member that it had when it first
//! submitted. The heads of these graphs determine the whole set, so only they travel as a clock.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::iter;

use concord_base::{provable, wide};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use smallvec::SmallVec;

use super::id_list;
use super::spans::Spans;
use crate::orset::AnyDot;
use crate::{Clock, Node};

/// The identity of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageId {
    /// The member that submitted the message.
    pub member: Node,
    /// The sequence number. It exceeds that of every message of the member that the incarnation had when it first
    /// submitted.
    #[serde(serialize_with = "wide::serialize", deserialize_with = "positive")]
    pub seq: u64,
    /// The incarnation (process run) that submitted the message. Among nodes, 0 stands for an earlier release.
    #[serde(with = "wide")]
    pub incarnation: u64,
}

/// Reads a sequence number.
pub(super) fn positive<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    match wide::deserialize(deserializer)? {
        0 => Err(D::Error::custom("sequence numbers begin at 1")),
        seq => Ok(seq),
    }
}

/// A member and one of its incarnations.
pub(crate) type Origin = (Node, u64);

/// The messages from which an incarnation continues. There are several only after a fork.
pub(super) type Parents = SmallVec<MessageId, 1>;

/// The delivered messages of one incarnation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(crate) struct Span<P = Parents> {
    pub(crate) first: u64,
    pub(super) last: u64,
    /// The member's latest messages before `first`. All are delivered, and their sequence numbers are below `first`.
    pub(super) parents: P,
}

/// A causally closed set of messages.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct History {
    spans: Spans,
    /// The last message of each incarnation, unless another incarnation continues from it. Sorted.
    heads: Vec<MessageId>,
    /// The number of messages of each member.
    counts: Clock,
    /// Whether any incarnation continues from several messages, and so merges a fork.
    #[serde(skip)]
    has_merge: bool,
}

// The spans and the size of the group determine the other fields.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        self.spans == other.spans && self.counts.entries().len() == other.counts.entries().len()
    }
}

impl Eq for History {}

impl Hash for History {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.spans, self.counts.entries().len()).hash(state);
    }
}

impl Span {
    pub(super) fn borrowed(&self) -> Span<&Past> {
        Span {
            first: self.first,
            last: self.last,
            parents: &self.parents,
        }
    }
}

impl Span<&Past> {
    fn owned(self) -> Span {
        Span {
            first: self.first,
            last: self.last,
            parents: self.parents.into(),
        }
    }
}

impl MessageId {
    pub(crate) const fn new((member, incarnation): Origin, seq: u64) -> Self {
        Self {
            member,
            seq,
            incarnation,
        }
    }

    pub(crate) const fn origin(self) -> Origin {
        (self.member, self.incarnation)
    }
}

impl AnyDot for MessageId {
    fn rank(&self) -> (u64, Node) {
        (self.seq, self.member)
    }
}

/// The direct dependencies of a message.
pub(crate) type Past = [MessageId];

provable!(
    mod causal_delivery {
        impl History {
            #[inline]
            pub(super) fn contains(&self, id: MessageId) -> bool {
                let (first, last) = self.spans.seqs(id.origin());
                first <= id.seq && id.seq <= last
            }

            /// Returns whether message `id`, which depends on the messages `past`, can be delivered now.
            #[inline(always)]
            pub(super) fn admits(&self, id: MessageId, past: &Past) -> bool {
                let (first, last) = self.spans.seqs(id.origin());
                let is_next = if first <= last {
                    id.seq == last + 1
                } else {
                    // The first message of an incarnation follows its member's messages in `past`.
                    (past.iter()).all(|head| head.member != id.member || head.seq < id.seq)
                };
                // A history is causally closed, so having the direct causes implies having all causes.
                let has_causes = || past.iter().all(|cause| self.contains(*cause));
                is_next && has_causes()
            }

            /// Adds a message that [`Self::admits`] accepted.
            #[inline(always)]
            pub(super) fn append(&mut self, id: MessageId, past: &Past) {
                self.counts.set(id.member, self.counts.get(id.member) + 1);
                let is_first = !self.spans.set_last(id.origin(), id.seq);
                // Unless its member has restarted or forked, a message takes the place of the member's only head.
                let place = self.heads.partition_point(|head| head.member <= id.member);
                if is_first || !advance_head(&mut self.heads, place, id) {
                    self.add_head(id, past, is_first);
                }
            }

            /// Completes [`Self::append`] for the first message of an incarnation, or for a branch of a fork.
            #[cold]
            fn add_head(&mut self, id: MessageId, past: &Past, is_first: bool) {
                let origin = id.origin();
                if is_first {
                    let parents = past.iter().filter(|head| head.member == id.member);
                    let span: Span = Span {
                        first: id.seq,
                        last: id.seq,
                        parents: parents.copied().collect(),
                    };
                    self.heads
                        .retain(|head| head.member != id.member || !span.parents.contains(head));
                    self.has_merge |= span.parents.len() > 1;
                    self.spans.insert(origin, span);
                } else {
                    self.heads.retain(|head| head.origin() != origin);
                }
                let place = self.heads.partition_point(|head| *head < id);
                self.heads.insert(place, id);
            }
        }
    }
);

/// Replaces the head just before `place` by `id` if both are of one incarnation, and returns whether it did.
#[inline]
fn advance_head(heads: &mut [MessageId], place: usize, id: MessageId) -> bool {
    let head = heads[..place].last_mut();
    let head = head.filter(|head| head.origin() == id.origin());
    head.map(|head| head.seq = id.seq).is_some()
}

provable!(
    mod causal_numbered {
        impl History {
            /// Returns the messages of `member` with sequence number `seq` that are among `heads` or in their causal past.
            /// Visits only the incarnations that reach that number.
            pub(super) fn numbered<'a>(
                &'a self,
                heads: &[MessageId],
                member: Node,
                seq: u64,
            ) -> impl Iterator<Item = MessageId> + use<'a> {
                let heads = heads.iter().filter(|head| head.member == member);
                let mut open: BTreeSet<MessageId> = heads.copied().collect();
                iter::from_fn(move || {
                    while let Some(id) = open.pop_last().filter(|id| id.seq >= seq) {
                        let span = self.spans.get(&id.origin())?;
                        if span.first <= seq {
                            return Some(MessageId { seq, ..id });
                        }
                        open.extend(span.parents);
                    }
                    None
                })
            }
        }
    }
);

impl History {
    /// Builds a history from each incarnation's range of messages. Returns `None` if a range is empty or repeated, or
    /// has an invalid parent.
    pub(super) fn new(
        members: usize,
        spans: impl IntoIterator<Item = (Origin, Span)>,
    ) -> Option<Self> {
        let mut history = Self::empty(members);
        for (origin, span) in spans {
            if !(1..=span.last).contains(&span.first) || history.last(origin) > 0 {
                return None;
            }
            history.spans.insert(origin, span);
        }
        let is_valid = history.spans().all(|((member, _), span)| {
            span.parents.iter().all(|parent| {
                parent.member == member && parent.seq < span.first && history.contains(*parent)
            })
        });
        is_valid.then(|| history.summarized())
    }

    pub(super) fn empty(members: usize) -> Self {
        Self {
            spans: Spans::default(),
            heads: Vec::new(),
            counts: Clock::zero(members),
            has_merge: false,
        }
    }

    fn summarized(mut self) -> Self {
        let spans = self.spans.sorted();
        let parents = spans.iter().flat_map(|(_, span)| span.parents);
        let parents: BTreeSet<_> = parents.collect();
        self.heads.clear();
        self.counts = Clock::zero(self.counts.entries().len());
        for (origin, span) in spans {
            let last = MessageId::new(origin, span.last);
            self.heads
                .extend((!parents.contains(&last)).then_some(last));
            let count = self.counts.get(last.member) + span.last - span.first + 1;
            self.counts.set(last.member, count);
            self.has_merge |= span.parents.len() > 1;
        }
        self.heads.sort_unstable();
        self
    }

    /// Returns the spans by member and incarnation.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (Origin, Span<&Past>)> {
        self.spans.sorted().into_iter()
    }

    pub(super) fn spans_of(&self, member: Node) -> impl Iterator<Item = (u64, Span<&Past>)> {
        self.spans.of(member)
    }

    #[inline]
    pub(super) fn heads(&self) -> &[MessageId] {
        &self.heads
    }

    pub(super) fn heads_of(&self, member: Node) -> &[MessageId] {
        id_list::of_member(&self.heads, member)
    }

    pub(super) const fn counts(&self) -> &Clock {
        &self.counts
    }

    /// Returns the sequence number of an incarnation's last delivered message, or 0.
    #[inline]
    pub(crate) fn last(&self, origin: Origin) -> u64 {
        self.spans.seqs(origin).1
    }

    /// Returns whether no two messages have the same member and sequence number.
    pub(super) fn is_linear(&self) -> bool {
        let mut heads = self.heads.iter();
        // A fork leaves two heads, or two parents once a later incarnation has merged it.
        !self.has_merge && heads.all(|head| head.seq == self.counts.get(head.member))
    }

    /// Returns the identifier of an incarnation's next message.
    #[inline]
    pub(super) fn next(&self, member: Node, incarnation: u64) -> MessageId {
        let origin = (member, incarnation);
        let last = match self.last(origin) {
            0 => self.counts.get(member),
            last => last,
        };
        MessageId::new(origin, last + 1)
    }

    /// Returns the union of two histories, or `None` if they disagree on where an incarnation began.
    pub(super) fn union(&self, other: &Self) -> Option<Self> {
        let mut union = self.clone();
        for (origin, theirs) in other.spans() {
            match self.spans.get(&origin) {
                None => union.spans.insert(origin, theirs.owned()),
                Some(ours) if (ours.first, ours.parents) == (theirs.first, theirs.parents) => {
                    union.spans.set_last(origin, ours.last.max(theirs.last));
                }
                Some(_) => return None,
            }
        }
        Some(union.summarized())
    }

    /// Returns, for each incarnation, the first message that is not in the causal past of `theirs`. Unknown
    /// incarnations in `theirs` are ignored, so the result may include too much, but never too little.
    ///
    /// Walks back from both sets of heads until the paths meet, so the cost is that of the difference.
    pub(super) fn missing(&self, theirs: impl Iterator<Item = MessageId>) -> Vec<MessageId> {
        // Maps each message to whether the other side has it.
        let mut open: BTreeMap<MessageId, bool> =
            self.heads.iter().map(|head| (*head, false)).collect();
        open.extend(theirs.map(|head| (head, true)));
        let (mut ours, mut reached) = (BTreeSet::new(), BTreeMap::new());
        while open.values().any(|is_theirs| !is_theirs)
            && let Some((id, is_theirs)) = open.pop_last()
        {
            let Some(span) = self.spans.get(&id.origin()) else {
                continue;
            };
            let first = MessageId::new(id.origin(), span.first);
            if is_theirs {
                reached.entry(id.origin()).or_insert(id.seq);
            } else {
                ours.insert(first);
            }
            let earlier = if id > first {
                &[first][..]
            } else {
                span.parents
            };
            for id in earlier {
                *open.entry(*id).or_default() |= is_theirs;
            }
        }
        for id in open.into_keys().rev() {
            reached.entry(id.origin()).or_insert(id.seq);
        }
        let missing = ours.into_iter().map(|first| {
            let last = reached.get(&first.origin()).copied().unwrap_or(0);
            MessageId::new(first.origin(), last.saturating_add(1).max(first.seq))
        });
        missing.filter(|id| self.contains(*id)).collect()
    }

    /// Returns the messages of this history that are in the causal past of each of the `reports`, which are heads. Spans
    /// may be empty, so read the result only with [`Spans::seqs`].
    pub(super) fn common<'a>(&self, reports: impl Iterator<Item = &'a Past>) -> Spans {
        // Most reports name the same incarnations. Their lowest numbers then stand for all of them, and need one walk.
        let mut lowest: Vec<Vec<MessageId>> = Vec::new();
        for heads in reports {
            let is_alike = |other: &&mut Vec<MessageId>| {
                let mut pairs = iter::zip(other.iter(), heads);
                other.len() == heads.len() && pairs.all(|(a, b)| a.origin() == b.origin())
            };
            match lowest.last_mut().filter(is_alike) {
                Some(low) => iter::zip(low, heads).for_each(|(a, b)| a.seq = a.seq.min(b.seq)),
                None => lowest.push(heads.to_vec()),
            }
        }
        let mut common = self.spans.clone();
        for heads in lowest {
            for first in self.missing(heads.into_iter()) {
                let (_, last) = common.seqs(first.origin());
                common.set_last(first.origin(), last.min(first.seq - 1));
            }
        }
        common
    }

    /// Returns the number of messages of one incarnation that [`Self::missing`] reports, or `None` if only its walk can
    /// determine that number. `theirs` must have only the messages of the incarnation's member.
    pub(super) fn count_missing(
        &self,
        origin: Origin,
        theirs: impl Iterator<Item = MessageId>,
    ) -> Option<u64> {
        let span = self.spans.get(&origin)?;
        let mut next = span.first;
        for id in theirs {
            if id.origin() == origin {
                next = next.max(id.seq + 1);
            } else if self.follows(id, origin, span)? {
                next = span.last + 1;
            }
        }
        Some((span.last + 1).saturating_sub(next))
    }

    /// Returns `true` if all messages of the incarnation `origin` precede the message `id` of another incarnation of its
    /// member, and `false` if none is known to. Returns `None` if neither is evident.
    fn follows(&self, id: MessageId, origin: Origin, span: Span<&Past>) -> Option<bool> {
        // Parents have lower numbers than their children, so only an incarnation that began later can follow.
        let other = self.spans.get(&id.origin());
        let Some(later) = other.filter(|other| other.first > span.first) else {
            return Some(false);
        };
        match self.heads_of(id.member) {
            // The report contradicts this history.
            _ if id.seq < later.first => None,
            // All incarnations lead to a single head. Without a merge, they also form a chain.
            [head] if head.origin() == id.origin() || !self.has_merge => Some(true),
            // The branches of a fork stay heads until their member restarts, which may take long.
            heads if heads.contains(&MessageId::new(origin, span.last)) => {
                let mut ancestors = self.numbered(&[id], id.member, span.first);
                ancestors
                    .all(|other| other.origin() != origin)
                    .then_some(false)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use concord_base::map::SortedMap;
    use proptest::prelude::*;

    use super::*;

    /// A test replica: a history, and a plain set of the same messages as the reference.
    #[derive(Clone)]
    struct Copy(History, BTreeSet<MessageId>);

    proptest! {
        /// Checks histories against plain sets. Each step extends an earlier copy by a message, or by a union with
        /// another copy.
        #[test]
        fn history_heads_determine_the_message_set(steps in prop::collection::vec(any::<(u8, u8, u8)>(), 1..30)) {
            let mut copies = vec![Copy(History::empty(2), BTreeSet::new())];
            let mut writer = MessageId::new((Node(0), 1), 0);
            for (number, (kind, one, other)) in (2..).zip(steps) {
                let pick = |at: u8| copies[usize::from(at) % copies.len()].clone();
                // The latest copy keeps its incarnation; any other is a restored backup.
                let mut copy = copies[copies.len() - 1].clone();
                if kind % 4 == 0 {
                    copy = pick(one);
                    writer = MessageId::new((Node(u16::from(other % 2)), number), 0);
                }
                if kind % 4 == 1 {
                    let other = pick(other);
                    copy.0 = copy.0.union(&other.0).unwrap();
                    copy.1.extend(other.1);
                } else {
                    let id = copy.0.next(writer.member, writer.incarnation);
                    let past = copy.0.heads().to_vec();
                    prop_assert!(copy.0.admits(id, &past));
                    copy.0.append(id, &past);
                    prop_assert!(copy.1.insert(id));
                }
                copies.push(copy);
            }
            for Copy(ours, all) in &copies {
                let owned = || ours.spans().map(|(origin, span)| (origin, span.owned()));
                let spans = SortedMap::from_iter(owned());
                prop_assert_eq!(format!("{:?}", ours.spans), format!("{spans:?}"));
                prop_assert_eq!(serde_json::json!(ours.spans), serde_json::json!(spans));
                let built = History::new(2, owned()).unwrap();
                prop_assert_eq!((&built, format!("{built:?}")), (ours, format!("{ours:?}")));
                let numbers: BTreeSet<_> = all.iter().map(AnyDot::rank).collect();
                prop_assert_eq!(ours.is_linear(), numbers.len() == all.len());
                for Copy(theirs, held) in &copies {
                    prop_assert_eq!([ours.heads() == theirs.heads(), ours == theirs], [all == held; 2]);
                    let missing = ours.missing(theirs.heads().iter().copied());
                    let is_exact = theirs.heads().iter().all(|head| ours.last(head.origin()) > 0);
                    for id in all {
                        let is_sent = missing.iter().any(|from| from.origin() == id.origin() && from.seq <= id.seq);
                        prop_assert!(is_sent || held.contains(id));
                        prop_assert!(!(is_exact && ours.is_linear() && is_sent && held.contains(id)));
                        if held.is_subset(all) {
                            let mut found = ours.numbered(theirs.heads(), id.member, id.seq);
                            prop_assert_eq!(found.any(|other| other == *id), held.contains(id));
                        }
                    }
                }
            }
        }
    }
}
