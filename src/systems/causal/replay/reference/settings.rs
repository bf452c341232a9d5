//! The configuration of a node of the reference core.

use crate::replay::Strategies;
use crate::{Clock, Group, Node};

/// A group's protocol variant. It sets the wire format, clock range, scan order and payload language.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Profile {
    /// Messages are lines of text.
    Text,
    /// Messages are length-prefixed protobuf.
    Framed,
}

impl Profile {
    /// Returns the maximum value of a clock entry.
    pub const fn largest(self) -> u64 {
        match self {
            Self::Text => i64::MAX as u64,
            Self::Framed => u32::MAX as u64,
        }
    }
}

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
    /// Returns the settings of the same member as a [`Replica`](crate::replica::Replica).
    pub fn of_replica(&self) -> crate::Settings {
        crate::Settings {
            group: self.group.clone(),
            me: self.me,
            initial: self.initial.clone(),
        }
    }

    /// Returns whether `node` is another member of the group.
    pub(super) fn is_peer(&self, node: Node) -> bool {
        node != self.me && node.index() < self.group.size()
    }
}
