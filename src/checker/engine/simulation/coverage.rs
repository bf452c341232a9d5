//! The states and actions that the random walks have covered so far.

use concord_search::fingerprint::Fingerprint;
use concord_search::visited::Visited;
use foldhash::HashMap;

use super::Coverage;

/// The maximum number of states counted, which bounds the memory of a simulation.
const MAX_STATES: usize = 10_000_000;

pub(crate) struct WalkCoverage {
    walks: u64,
    states: Visited,
    /// The number of steps per action kind.
    pub(super) actions: Vec<u64>,
    /// For each pair of action kinds, the number of times that the second directly followed the first.
    pairs: HashMap<[u16; 2], u64>,
    /// The length of the longest walk.
    pub(super) longest: usize,
}

impl WalkCoverage {
    pub(super) fn new(kinds: usize) -> Self {
        WalkCoverage {
            walks: 0,
            states: Visited::default(),
            actions: vec![0; kinds],
            pairs: HashMap::default(),
            longest: 0,
        }
    }

    /// Counts a walk, given the hashes of its states and the kinds of its actions.
    pub(super) fn add(&mut self, states: &[u64], kinds: &[u16]) {
        self.walks += 1;
        self.longest = self.longest.max(kinds.len());
        for state in states {
            if self.states() < MAX_STATES {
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

    pub(super) fn states(&self) -> usize {
        self.states.len()
    }

    pub(super) fn times(&self, pair: [u16; 2]) -> u64 {
        self.pairs.get(&pair).copied().unwrap_or(0)
    }

    pub(super) fn coverage(&self) -> Coverage {
        Coverage {
            walks: self.walks,
            pairs: self.pairs.len(),
            counts_all_states: self.states() < MAX_STATES,
        }
    }
}
