//! The parts of a check that go beyond the model's own bounds.

use crate::restriction::Restriction;

/// The default extent of a check, in units that do not depend on the machine. Each amount takes an optimized build of
/// simple code a few seconds.
#[derive(Clone, Copy)]
pub struct Work {
    /// The number of states of all searches.
    pub states: usize,
    /// The number of iterations of all attempts to find a pair invariant.
    pub proof_iterations: u64,
    /// The number of steps after which no further walk counts.
    pub walk_steps: u64,
}

impl Work {
    /// The extent for code that runs in this process.
    pub const IN_PROCESS: Work = Work {
        states: 1_000_000,
        proof_iterations: 1_000_000,
        walk_steps: 1_500_000,
    };

    /// Returns a fraction of each amount.
    #[must_use]
    pub fn share(self, fraction: f64) -> Self {
        Work {
            states: (self.states as f64 * fraction).ceil() as usize,
            proof_iterations: (self.proof_iterations as f64 * fraction).ceil() as u64,
            walk_steps: (self.walk_steps as f64 * fraction).ceil() as u64,
        }
    }
}

/// A kind of step that the model omits, although most real systems have it. A check explores it separately,
/// because it multiplies the states.
#[derive(Clone, Copy)]
pub struct Probe {
    /// The name of the bound on such steps.
    pub bound: &'static str,
    /// The name of the bound on the workload.
    pub workload: &'static str,
    /// The noun for such a step.
    pub step: &'static str,
    /// The restriction of the model that the probe lifts.
    pub restriction: &'static Restriction,
    /// Returns the restriction that remains, given the bound on the workload if the probe has not reached the model's.
    pub remaining: fn(Option<(&'static str, u64)>) -> Restriction,
    /// Whether the executions so far show that such a step may be possible.
    pub is_relevant: bool,
}
