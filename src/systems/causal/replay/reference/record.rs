//! The state record: a node's clock, OR-sets and ack cursors, which are replaced atomically (spec 6.1).

use std::sync::Arc;

use crate::replay::strategy::Strategies;
use crate::replay::{Change, Sets};
use crate::{Clock, Node};

/// A node's clock, OR-sets and ack cursors, which are saved together atomically.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Record {
    /// For each member, the number of delivered messages plus the group's initial value.
    pub clock: Clock,
    /// The OR-sets that result from the delivered messages.
    pub payload: Arc<Sets>,
    /// For each peer, the last message of this node that it confirmed. The node's own entry is unused and keeps its
    /// initial value.
    pub cursors: Clock,
}

impl Record {
    /// Creates the initial record of node `me` in a group that starts at clock `initial`. All cursors start at the
    /// node's own entry.
    pub fn new(initial: Clock, me: Node) -> Self {
        let start = initial.get(me);
        let cursors = Clock::from_entries(initial.entries().iter().map(|_| start));
        Self {
            clock: initial,
            payload: Arc::default(),
            cursors,
        }
    }

    /// Applies a change. Returns false, and changes nothing, if a faulty strategy makes its effect fatal.
    pub fn change(&mut self, change: &Change, strategies: &Strategies) -> bool {
        match change {
            Change::Delivered(message) => {
                let survives = self.payload.apply(message, strategies);
                if survives {
                    self.clock.merge(&message.stamp);
                }
                survives
            }
            Change::Effect(message) => self.payload.apply(message, strategies),
            Change::Clock { node, value } => {
                self.clock.set(*node, *value);
                true
            }
            Change::Cursor { peer, seq } => {
                let seq = self.cursors.get(*peer).max(*seq);
                self.cursors.set(*peer, seq);
                true
            }
        }
    }

    /// Joins another member's clock and sets into this record.
    pub(super) fn join(&mut self, clock: &Clock, payload: &Sets) {
        let joined = self.payload.joined(&self.clock, payload, clock);
        self.payload = Arc::new(joined);
        self.clock.merge(clock);
    }
}
