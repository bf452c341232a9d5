//! The results of a simulation.

use serde::Serialize;

/// The results of one simulation run. They depend only on the system and the scenario, unless the run was stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Outcome {
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The number of operations that replicas acknowledged to their clients.
    pub acknowledged: u64,
    pub traffic: Traffic,
    /// The total storage of all replicas, in bytes.
    pub storage_bytes: u64,
    pub faults: Faults,
}

/// The way in which a run ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "verdict", rename_all = "snake_case")]
pub enum Verdict {
    /// All replicas held exactly the acknowledged writes, `convergence_ms` after the workload ended.
    Converged { convergence_ms: u64 },
    /// At the deadline, `differing` replicas did not hold exactly the acknowledged writes.
    NotConverged { differing: usize },
    /// The caller stopped the run.
    Stopped,
}

/// The packets and bytes that all replicas sent, including those that did not arrive.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Traffic {
    pub packets: u64,
    pub bytes: u64,
}

/// The number of faults of each kind that occurred during a simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Faults {
    pub crashes: u64,
    /// The number of crashes that also lost the disk.
    pub disks_lost: u64,
    /// The number of packets lost at random.
    pub packets_lost: u64,
    /// The number of packets that a partition blocked.
    pub packets_cut: u64,
}
