//! The delivered messages of each incarnation, arranged for the most frequent lookup.

use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::{fmt, mem};

use serde::{Serialize, Serializer};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::history::{Origin, Parents, Past, Span};
use crate::Node;

/// An incarnation, and its first and last sequence number. An array compares and hashes as plain bytes.
type Latest = [u64; 3];

/// The empty range of a member without messages.
const NONE: Latest = [0, 1, 0];

/// A map that finds each member's latest incarnation without a search. A delivery does that for every member.
///
/// The latest is the greatest by first sequence number, then by incarnation. The order of arrival does not count, so
/// equal maps have equal fields. The map is displayed and serialized in the order of its keys.
#[derive(Clone, PartialEq, Eq, Default)]
pub(super) struct Spans {
    /// Indexed by member, up to the last one that has messages.
    latest: Vec<Latest>,
    /// Indexed by member, up to the last one that has restarted.
    earlier: Vec<Earlier>,
}

#[derive(Clone, PartialEq, Eq, Default)]
struct Earlier {
    parents_of_latest: Parents,
    spans: ByIncarnation,
}

#[expect(clippy::disallowed_types, reason = "the hasher is fixed")]
type ByIncarnation = std::collections::HashMap<u64, Span, BuildHasherDefault<FixedHasher>>;

/// A hasher without a random seed. Members are trusted, so none searches for incarnations that collide.
#[derive(Default)]
struct FixedHasher(u64);

impl Hasher for FixedHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.0 = xxh3_64_with_seed(bytes, self.0);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl Spans {
    /// Returns the first and the last sequence number of an incarnation, or an empty range if it has none.
    #[inline]
    pub(super) fn seqs(&self, origin: Origin) -> (u64, u64) {
        match self.latest.get(origin.0.index()) {
            Some(&[latest, first, last]) if latest == origin.1 => (first, last),
            _ => self.earlier_seqs(origin),
        }
    }

    #[cold]
    fn earlier_seqs(&self, (member, incarnation): Origin) -> (u64, u64) {
        let span = (self.earlier.get(member.index())).and_then(|it| it.spans.get(&incarnation));
        span.map_or((1, 0), |it| (it.first, it.last))
    }

    #[inline]
    pub(super) fn get(&self, (member, incarnation): &Origin) -> Option<Span<&Past>> {
        match self.latest(*member)? {
            (latest, span) if latest == *incarnation => Some(span),
            _ => Some((self.earlier.get(member.index())?.spans.get(incarnation)?).borrowed()),
        }
    }

    #[inline]
    fn latest(&self, member: Node) -> Option<(u64, Span<&Past>)> {
        let [incarnation, first, last] = *self.latest.get(member.index())?;
        let earlier = self.earlier.get(member.index());
        let parents = earlier.map_or(&[][..], |it| &it.parents_of_latest);
        (first <= last).then_some((
            incarnation,
            Span {
                first,
                last,
                parents,
            },
        ))
    }

    /// Sets the last sequence number of an incarnation. Returns `false` if it has no span.
    #[inline]
    pub(super) fn set_last(&mut self, (member, incarnation): Origin, seq: u64) -> bool {
        let last = match self.latest.get_mut(member.index()) {
            Some([latest, first, last]) if *latest == incarnation && *first <= *last => Some(last),
            _ => (self.earlier.get_mut(member.index()))
                .and_then(|it| it.spans.get_mut(&incarnation))
                .map(|span| &mut span.last),
        };
        last.map(|last| *last = seq).is_some()
    }

    /// Adds the span of an incarnation that has none. It must not be empty.
    pub(super) fn insert(&mut self, (member, mut incarnation): Origin, mut span: Span) {
        let index = member.index();
        self.latest.resize(self.latest.len().max(index + 1), NONE);
        let latest = &mut self.latest[index];
        let is_first = *latest == NONE;
        if is_first && span.parents.is_empty() {
            *latest = [incarnation, span.first, span.last];
            return;
        }
        (self.earlier).resize_with(self.earlier.len().max(index + 1), Earlier::default);
        let earlier = &mut self.earlier[index];
        if is_first || (span.first, incarnation) > (latest[1], latest[0]) {
            let new = [incarnation, span.first, span.last];
            [incarnation, span.first, span.last] = mem::replace(latest, new);
            mem::swap(&mut span.parents, &mut earlier.parents_of_latest);
        }
        if !is_first {
            earlier.spans.insert(incarnation, span);
        }
    }

    /// Returns the incarnations of a member with their spans, in no particular order.
    pub(super) fn of(&self, member: Node) -> impl Iterator<Item = (u64, Span<&Past>)> {
        let earlier = self.earlier.get(member.index()).into_iter();
        let earlier = earlier.flat_map(|it| &it.spans);
        (earlier.map(|(it, span)| (*it, span.borrowed()))).chain(self.latest(member))
    }

    /// Returns the spans by member and incarnation.
    pub(super) fn sorted(&self) -> Vec<(Origin, Span<&Past>)> {
        let mut spans = Vec::with_capacity(self.latest.len());
        for member in (0..=u16::MAX).map(Node).take(self.latest.len()) {
            let start = spans.len();
            let of_member = self.of(member);
            of_member.for_each(|(incarnation, span)| spans.push(((member, incarnation), span)));
            spans[start..].sort_unstable_by_key(|((_, incarnation), _)| *incarnation);
        }
        spans
    }
}

impl Hash for Spans {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Without a restart, `latest` has everything.
        let all = (!self.earlier.is_empty()).then(|| self.sorted());
        (self.latest.as_flattened(), all).hash(state);
    }
}

impl fmt::Debug for Spans {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.sorted()).finish()
    }
}

impl Serialize for Spans {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.sorted().serialize(serializer)
    }
}
