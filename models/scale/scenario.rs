//! What is simulated.

use concord_systems::{causal, counter, pullsync};
use serde::Serialize;

/// For how long clients write, replicas crash and partitions come and go.
pub const WORKLOAD_MS: u64 = 60_000;
/// How long replicas have to converge after that.
pub const DEADLINE_MS: u64 = 600_000;

/// What every replica runs.
#[derive(Clone, Copy, Debug)]
pub enum Core {
    Counter(counter::Strategies),
    Causal(causal::Strategies),
    Pullsync(pullsync::Strategies),
}

impl Core {
    /// Each core without defects.
    pub const CORRECT: [Self; 3] = [
        Self::Counter(counter::Strategies::CORRECT),
        Self::Causal(causal::Strategies::CORRECT),
        Self::Pullsync(pullsync::Strategies::CORRECT),
    ];

    /// The name of its system.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Counter(_) => "counter",
            Self::Causal(_) => "causal",
            Self::Pullsync(_) => "pullsync",
        }
    }

    /// A workload that is still practical with 10,000 replicas.
    pub const fn default_operations(self) -> u64 {
        match self {
            Self::Counter(_) => 100,
            Self::Causal(_) => 3,
            Self::Pullsync(_) => 20,
        }
    }

    /// All replicas share the memory of one process.
    const fn most_replicas(self) -> u64 {
        match self {
            Self::Counter(_) => 100_000,
            Self::Causal(_) => 10_000,
            Self::Pullsync(_) => 20_000,
        }
    }

    /// Every replica may have to hold every operation; one of `causal` has a clock entry for each replica.
    fn most_operations(self, replicas: u64) -> u64 {
        let most = match self {
            Self::Counter(_) | Self::Pullsync(_) => 10_000_000 / replicas,
            Self::Causal(_) => 500_000_000 / replicas.pow(2),
        };
        most.min(10_000)
    }
}

/// Size, workload and faults of one run.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Scenario {
    pub replicas: usize,
    pub seed: u64,
    /// Writes of clients, at even intervals.
    pub operations: u64,
    /// Per cent of the packets that are lost.
    pub loss: f64,
    /// Per cent of the replicas that crash and restart, rounded up.
    pub churn: f64,
    /// How often the network splits into random halves.
    pub partitions: u64,
}

/// A field of a scenario that cannot be simulated.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[error("{field} is {found}, expected {least} to {most}")]
pub struct OutOfRange {
    field: &'static str,
    found: f64,
    least: u64,
    most: u64,
}

impl Scenario {
    /// Whether `core` can be simulated like this.
    ///
    /// # Errors
    /// The first field that is out of range.
    pub fn validate(&self, core: Core) -> Result<(), OutOfRange> {
        let within = |field, found, least, most| {
            let fits = (least as f64..=most as f64).contains(&found);
            fits.then_some(()).ok_or(OutOfRange {
                field,
                found,
                least,
                most,
            })
        };
        within("replicas", self.replicas as f64, 2, core.most_replicas())?;
        let most = core.most_operations(self.replicas as u64);
        within("operations", self.operations as f64, 1, most)?;
        within("loss", self.loss, 0, 100)?;
        within("churn", self.churn, 0, 100)?;
        within("partitions", self.partitions as f64, 0, 100)
    }
}
