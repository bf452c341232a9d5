//! The configuration of a node, which both cores take.

use super::{Clock, Group, Node, Profile, Strategies};

/// A node's immutable configuration.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Settings {
    pub profile: Profile,
    pub group: Group,
    /// This node's identity in the group.
    pub me: Node,
    /// The clock that the group started with: one entry for each member.
    pub initial: Clock,
    pub strategies: Strategies,
}

impl Settings {
    /// Returns whether `node` is another member of the group.
    pub(super) fn is_peer(&self, node: Node) -> bool {
        node != self.me && node.index() < self.group.size()
    }
}
