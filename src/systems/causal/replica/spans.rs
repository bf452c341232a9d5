//! The delivered messages of each incarnation, with a shortcut for the most frequent lookup.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use concord_base::map::SortedMap;
use serde::Serialize;

use super::history::{Origin, Span};

/// The number of members and of incarnations that have shortcuts. A larger map is a tree, which has no positions.
const MAX_SHORTCUTS: usize = 32;

/// A map that finds each member's latest incarnation without a search. A delivery does that for every member.
///
/// It is displayed, hashed and serialized as the plain map.
#[derive(Clone, PartialEq, Eq, Default, Serialize)]
#[serde(transparent)]
pub(super) struct Spans {
    map: SortedMap<Origin, Span>,
    /// For each member, the position in `map` of the incarnation that began last.
    #[serde(skip)]
    latest: [u8; MAX_SHORTCUTS],
}

impl Spans {
    #[inline]
    pub(super) fn get(&self, origin: &Origin) -> Option<&Span> {
        let position = self.latest[origin.0.index() % MAX_SHORTCUTS];
        self.map.get_expected(origin, position.into())
    }

    /// The caller must not change where the span begins.
    pub(super) fn get_mut(&mut self, origin: &Origin) -> Option<&mut Span> {
        self.map.get_mut(origin)
    }

    pub(super) fn insert(&mut self, origin: Origin, span: Span) {
        self.map.insert(origin, span);
        self.update_shortcuts();
    }

    fn update_shortcuts(&mut self) {
        self.latest = [0; MAX_SHORTCUTS];
        let mut beginnings = [0; MAX_SHORTCUTS];
        for (position, ((member, _), span)) in (0..MAX_SHORTCUTS as u8).zip(self.map.iter()) {
            let member = member.index() % MAX_SHORTCUTS;
            if span.first > beginnings[member] {
                beginnings[member] = span.first;
                self.latest[member] = position;
            }
        }
    }
}

impl From<SortedMap<Origin, Span>> for Spans {
    fn from(map: SortedMap<Origin, Span>) -> Self {
        let mut spans = Self {
            map,
            ..Self::default()
        };
        spans.update_shortcuts();
        spans
    }
}

impl Deref for Spans {
    type Target = SortedMap<Origin, Span>;

    fn deref(&self) -> &Self::Target {
        &self.map
    }
}

impl Hash for Spans {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.map.hash(state);
    }
}

impl fmt::Debug for Spans {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.map.fmt(f)
    }
}
