//! The parameters of a simulation.

use serde::Serialize;

/// The duration of the workload, during which clients write, replicas crash and partitions occur.
pub const WORKLOAD_MS: u64 = 60_000;
/// The maximum time for the replicas to converge after the workload.
pub const DEADLINE_MS: u64 = 600_000;

/// The system that every replica runs.
#[derive(Clone, Copy, Debug)]
pub enum Core {
    Counter,
    Causal,
    Pullsync,
}

impl Core {
    /// Every system that can be simulated.
    pub const ALL: [Self; 3] = [Self::Counter, Self::Causal, Self::Pullsync];

    /// Returns the name of the core's system.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Causal => "causal",
            Self::Pullsync => "pullsync",
        }
    }

    /// Returns a number of operations that is still practical with 10,000 replicas.
    pub const fn default_operations(self) -> u64 {
        match self {
            Self::Counter => 100,
            Self::Causal => 3,
            Self::Pullsync => 20,
        }
    }

    /// Returns the maximum number of replicas. All of them share the memory of one process.
    const fn max_replicas(self) -> u64 {
        match self {
            Self::Counter => 100_000,
            Self::Causal => 10_000,
            Self::Pullsync => 20_000,
        }
    }

    /// Returns the maximum number of operations. Every replica may hold every operation, and a `causal` operation has a
    /// clock entry per replica.
    fn max_operations(self, replicas: u64) -> u64 {
        let most = match self {
            Self::Counter | Self::Pullsync => 10_000_000 / replicas,
            Self::Causal => 500_000_000 / replicas.pow(2),
        };
        most.min(10_000)
    }
}

/// Size, workload and faults of one run.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Scenario {
    pub replicas: usize,
    pub seed: u64,
    /// The number of client writes, which are evenly spaced.
    pub operations: u64,
    /// The percentage of packets that are lost.
    pub loss: f64,
    /// The percentage of replicas that crash and restart. Their number is rounded up.
    pub churn: f64,
    /// The number of times that the network splits into random halves.
    pub partitions: u64,
}

/// The error for a scenario field that is outside the supported range.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[error("{field} is {found}, expected {least} to {most}")]
pub struct OutOfRange {
    field: &'static str,
    found: f64,
    least: u64,
    most: u64,
}

impl Scenario {
    /// Checks that `core` can be simulated with this scenario.
    ///
    /// # Errors
    /// Returns the first field that is out of range.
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
        within("replicas", self.replicas as f64, 2, core.max_replicas())?;
        let most = core.max_operations(self.replicas as u64);
        within("operations", self.operations as f64, 1, most)?;
        within("loss", self.loss, 0, 100)?;
        within("churn", self.churn, 0, 100)?;
        within("partitions", self.partitions as f64, 0, 100)
    }
}
