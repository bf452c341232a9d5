//! The rule by which plain vector clocks decide whether a message can be delivered (spec 2, rule 4).

use crate::{Clock, Node};

/// Whether a node can deliver a message (spec 2, rule 4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Deliverability {
    /// The message is its sender's next one, and all its dependencies are delivered.
    Apply,
    /// The message was already delivered.
    Duplicate,
    /// The message must wait, because a message of `node` that it depends on is undelivered.
    Wait {
        /// The sender of an undelivered message that the waiting message depends on.
        node: Node,
        /// The sequence number up to which the messages of `node` must be delivered first.
        seq: u64,
    },
}

impl Clock {
    /// Returns whether a node with this clock can deliver the message of `sender` with `stamp` (spec 2, rule 4). O(n).
    pub fn deliverability(&self, sender: Node, stamp: &Self) -> Deliverability {
        let delivered = self.get(sender);
        let seq = stamp.get(sender);
        if seq <= delivered {
            return Deliverability::Duplicate;
        }
        let predecessor = seq - 1;
        if predecessor > delivered {
            return Deliverability::Wait {
                node: sender,
                seq: predecessor,
            };
        }
        match self.missing_dependency(sender, stamp) {
            Some((node, seq)) => Deliverability::Wait { node, seq },
            None => Deliverability::Apply,
        }
    }

    /// Returns the first entry of `stamp` that is above this clock's, apart from that of `sender`.
    pub(super) fn missing_dependency(&self, sender: Node, stamp: &Self) -> Option<(Node, u64)> {
        let members = (0..=u16::MAX).map(Node);
        let mut dependencies = members.zip(stamp.entries().iter().copied());
        dependencies.find(|&(node, seq)| node != sender && seq > self.get(node))
    }
}
