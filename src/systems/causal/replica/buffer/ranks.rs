//! The choice of the message that a full buffer hands back.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};

use super::Stamped;
use crate::MessageId;

/// Either all waiting messages from the oldest to the newest, or none.
///
/// A buffer ranks its messages only from the moment that it is full until it is empty again. That changes no result, so
/// all values are equal.
#[derive(Clone, Default)]
pub(super) struct Ranks(BTreeSet<(u64, u64, MessageId)>);

impl Ranks {
    pub(super) fn is_active(&self) -> bool {
        !self.0.is_empty()
    }

    pub(super) fn insert<T>(&mut self, message: &Stamped<T>) {
        self.0.insert(rank(message));
    }

    #[inline]
    pub(super) fn remove<T>(&mut self, message: &Stamped<T>) {
        if self.is_active() {
            self.0.remove(&rank(message));
        }
    }

    pub(super) fn pop_newest(&mut self) -> Option<MessageId> {
        self.0.pop_last().map(|(.., id)| id)
    }
}

/// Returns the sum of a message's vector clock, a number that orders equal sums, and its id.
///
/// No cause has a greater sum. One has an equal sum only if another branch of a fork hides the message's own number, and
/// the sum of all causes then orders the two. That fails only if a merge of further branches lies between them.
fn rank<T>(message: &Stamped<T>) -> (u64, u64, MessageId) {
    let Stamped { id, causes, .. } = message;
    let (mut others, mut own) = (0_u64, 0);
    for heads in causes.chunk_by(|a, b| a.member == b.member) {
        let highest = heads[heads.len() - 1];
        if highest.member == id.member {
            own = highest.seq;
        } else {
            others = others.saturating_add(highest.seq);
        }
    }
    let mut hidden = 0;
    if id.seq <= own {
        hidden = (causes.iter()).fold(0, |sum, cause| cause.seq.saturating_add(sum));
    }
    (others.saturating_add(own.max(id.seq)), hidden, *id)
}

impl PartialEq for Ranks {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Ranks {}

impl Hash for Ranks {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl fmt::Debug for Ranks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
