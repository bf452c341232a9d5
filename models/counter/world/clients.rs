//! The answers that a node has given its clients, which only the view of a user's model reads.

use std::collections::BTreeMap;

use concord_counter::Direction;
use concord_model_harness::view::Tally;

/// The sums of some increments and decrements, by key.
pub(super) type Sums = BTreeMap<usize, [u128; 2]>;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Clients {
    pub(super) tally: Tally,
    /// The key, the direction and the amount of each count that waits for its commit.
    pending: Vec<(usize, Direction, u64)>,
    pub(super) acknowledged: Sums,
    pub(super) refused: Sums,
}

impl Clients {
    pub(super) fn count(
        &mut self,
        key: usize,
        direction: Direction,
        amount: u64,
        is_admitted: bool,
    ) {
        if is_admitted {
            self.pending.push((key, direction, amount));
        } else {
            self.tally.refused += 1;
            self.refused.entry(key).or_default()[direction as usize] += u128::from(amount);
        }
    }

    /// Returns the sums of a key's counts that wait for their commit.
    pub(super) fn pending(&self, key: usize) -> [u128; 2] {
        let mut sums = [0; 2];
        for (_, direction, amount) in self.pending.iter().filter(|(known, ..)| *known == key) {
            sums[*direction as usize] += u128::from(*amount);
        }
        sums
    }

    /// Answers the counts that a commit has written.
    pub(super) fn acknowledge(&mut self) {
        for (key, direction, amount) in self.pending.drain(..) {
            self.tally.acknowledged += 1;
            self.acknowledged.entry(key).or_default()[direction as usize] += u128::from(amount);
        }
    }

    /// Returns the record of the node's next process, which answers no earlier call.
    pub(super) fn after_restart(&self) -> Self {
        Clients {
            pending: Vec::new(),
            ..self.clone()
        }
    }
}
