//! Lists of message identifiers that are searched by member.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use serde::Serialize;

use super::history::MessageId;
use crate::Node;

/// Identifiers in the order in which a peer sent them. Replicas sort them, but the protocol does not require it.
///
/// The list is displayed, hashed and serialized as a plain vector.
#[derive(Clone, PartialEq, Eq, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct IdList {
    ids: Vec<MessageId>,
    #[serde(skip)]
    is_unsorted: bool,
}

/// Returns the identifiers of `member` in a sorted list. O(log n).
#[inline]
pub(super) fn of_member(sorted: &[MessageId], member: Node) -> &[MessageId] {
    let rest = &sorted[sorted.partition_point(|id| id.member < member)..];
    &rest[..rest.iter().take_while(|id| id.member == member).count()]
}

impl IdList {
    /// Returns the identifiers of `member`.
    pub(super) fn of_member(&self, member: Node) -> impl Iterator<Item = MessageId> {
        let candidates = if self.is_unsorted {
            &self.ids
        } else {
            of_member(&self.ids, member)
        };
        let candidates = candidates.iter().copied();
        candidates.filter(move |id| id.member == member)
    }
}

impl From<Vec<MessageId>> for IdList {
    fn from(ids: Vec<MessageId>) -> Self {
        Self {
            is_unsorted: !ids.is_sorted_by_key(|id| id.member),
            ids,
        }
    }
}

impl Deref for IdList {
    type Target = [MessageId];

    fn deref(&self) -> &[MessageId] {
        &self.ids
    }
}

impl Hash for IdList {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.ids.hash(state);
    }
}

impl fmt::Debug for IdList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.ids.fmt(f)
    }
}
