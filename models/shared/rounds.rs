//! The bound of a loop that only a core can end, so that a bug in the core fails the check instead of hanging it.

use crate::ENDLESS;

/// The default bound. The loops of the correct models take a few dozen rounds.
const MAX_ROUNDS: usize = 1_000;

/// The rounds of one loop.
pub struct Rounds {
    subject: &'static str,
    taken: usize,
    max: usize,
}

impl Rounds {
    /// Starts counting. `subject` names what must end, such as `the exchange`.
    pub fn of(subject: &'static str) -> Self {
        Self::at_most(MAX_ROUNDS, subject)
    }

    /// Allows `max` rounds of the loop that `subject` names.
    pub fn at_most(max: usize, subject: &'static str) -> Self {
        Rounds {
            subject,
            taken: 0,
            max,
        }
    }

    /// Counts a round. Beyond the bound it panics, which the checker reports as a violation, in a set-up too.
    #[track_caller]
    pub fn count(&mut self) {
        self.taken += 1;
        let Rounds { subject, max, .. } = *self;
        assert!(
            self.taken <= max,
            "{ENDLESS}{subject} has not ended after {max} rounds"
        );
    }
}
