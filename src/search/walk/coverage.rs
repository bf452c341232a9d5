//! The states and actions that the random walks have covered so far.

use foldhash::HashMap;

use crate::fingerprint::Fingerprint;
use crate::memory::within_address_space;
use crate::visited::Visited;

/// The maximum number of states counted, which bounds the memory of a simulation.
const MAX_STATES: usize = 10_000_000;
/// An upper bound of the memory for each counted state.
const STATE_BYTES: usize = 32;

/// The counts of the walks so far.
pub struct WalkCoverage {
    /// The number of walks.
    pub walks: u64,
    states: Visited,
    max_states: usize,
    /// The number of steps per action kind.
    pub actions: Vec<u64>,
    /// For each pair of action kinds, the number of times that the second directly followed the first.
    pairs: HashMap<[u16; 2], u64>,
    /// The length of the longest walk.
    pub longest: usize,
}

impl WalkCoverage {
    /// Creates empty counts for this number of action kinds.
    pub fn new(kinds: usize) -> Self {
        WalkCoverage {
            walks: 0,
            states: Visited::default(),
            max_states: within_address_space(MAX_STATES * STATE_BYTES) / STATE_BYTES,
            actions: vec![0; kinds],
            pairs: HashMap::default(),
            longest: 0,
        }
    }

    /// Counts a walk, given the hashes of its states and the kinds of its actions.
    pub fn add(&mut self, states: &[u64], kinds: &[u16]) {
        self.walks += 1;
        self.longest = self.longest.max(kinds.len());
        for state in states {
            if self.states() < self.max_states {
                self.states.insert(Fingerprint {
                    low: *state,
                    high: 0,
                });
            }
        }
        for kind in kinds {
            self.actions[usize::from(*kind)] += 1;
        }
        for pair in kinds.array_windows() {
            *self.pairs.entry(*pair).or_default() += 1;
        }
    }

    /// Returns the number of distinct states.
    pub fn states(&self) -> usize {
        self.states.len()
    }

    pub(super) fn times(&self, pair: [u16; 2]) -> u64 {
        self.pairs.get(&pair).copied().unwrap_or(0)
    }

    /// Returns the number of distinct pairs of consecutive action kinds.
    pub fn pairs(&self) -> usize {
        self.pairs.len()
    }

    /// Returns whether the count of states is still below its maximum.
    pub fn counts_all_states(&self) -> bool {
        self.states() < self.max_states
    }
}
