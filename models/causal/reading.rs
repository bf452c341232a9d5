//! The reading of a causal node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::sync::Arc;

use concord_causal::replica::{MessageId, Store};
use concord_model_harness::violation::braced;

use crate::text::id_text;

/// A causal node. The records of its size are its elements, its heads, and its waiting and logged messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Causal {
    /// The messages that the node has delivered.
    pub delivered: BTreeSet<MessageId>,
    /// The messages that the node has received, and that wait for their causes.
    pub waiting: BTreeSet<MessageId>,
    /// The elements of the replicated set, each as `user/mailbox#tag`.
    pub elements: BTreeSet<String>,
    /// Each message that clients have submitted at this node, across its restarts, with all of its causes.
    pub submitted: BTreeMap<MessageId, Arc<BTreeSet<MessageId>>>,
    /// Those of the submitted messages that the node has acknowledged.
    pub acknowledged: BTreeSet<MessageId>,
}

impl Causal {
    /// Returns the elements of a store.
    pub(crate) fn elements_of(store: &Store) -> BTreeSet<String> {
        let mut elements = BTreeSet::new();
        for (user, set) in store.sets().iter() {
            for (pair, _) in set.iter() {
                elements.insert(format!("{user}/{}#{}", pair.value, pair.tag));
            }
        }
        elements
    }
}

impl Display for Causal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = |set: &BTreeSet<MessageId>| braced(set.iter().copied().map(id_text));
        write!(f, "delivered {}", ids(&self.delivered))?;
        if !self.waiting.is_empty() {
            write!(f, ", waiting {}", ids(&self.waiting))?;
        }
        write!(f, ", elements {}", braced(&self.elements))
    }
}
