//! The reading of a counter node.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use concord_model_harness::violation::braced;

/// A counter node. Each map has every key of the model. A record of its size is one entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Counter {
    /// The value that a client could have read, which is never below 0. It has no count that waits for its commit,
    /// because a node answers a read only after that.
    pub values: BTreeMap<&'static str, u64>,
    /// The total amount of the increments that clients have requested at this node, across its restarts. A request is
    /// included once it is answered, or its process has ended.
    pub incremented: BTreeMap<&'static str, u128>,
    /// The same for the decrements.
    pub decremented: BTreeMap<&'static str, u128>,
    /// The part of these requests that the node has acknowledged.
    pub acknowledged: BTreeMap<&'static str, Amounts>,
    /// The part of these requests that the node has refused.
    pub refused: BTreeMap<&'static str, Amounts>,
    /// The part of these requests that is on the disk of some node, whether or not it was acknowledged. Neither a
    /// backup nor the disk of a dead node counts.
    pub stored: BTreeMap<&'static str, Amounts>,
    /// Whether the node is repairing damage. A value stays unchanged for as long as the repair refuses its read.
    pub is_repairing: bool,
}

/// The total amounts of some counts of one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Amounts {
    /// The sum of the increments.
    pub increments: u128,
    /// The sum of the decrements.
    pub decrements: u128,
}

impl From<[u128; 2]> for Amounts {
    fn from([increments, decrements]: [u128; 2]) -> Self {
        Amounts {
            increments,
            decrements,
        }
    }
}

/// Omits the counters that read 0, and abridges a long list.
impl Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MOST: usize = 10;
        let values = self.values.iter().filter(|(_, value)| **value > 0);
        let mut texts = Vec::from_iter(values.map(|(key, value)| format!("/{key}: {value}")));
        if texts.len() > MOST {
            let rest = texts.split_off(MOST).len();
            texts.push(format!("and {rest} more"));
        }
        let status = if self.is_repairing { ", repairing" } else { "" };
        write!(f, "{}{status}", braced(texts))
    }
}
