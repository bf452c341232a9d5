//! What a run found.

use serde::Serialize;

/// The figures of one run, when it ended. They follow from core and scenario alone, unless it was stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Outcome {
    #[serde(flatten)]
    pub verdict: Verdict,
    /// Operations that a replica acknowledged to its client.
    pub acknowledged: u64,
    pub traffic: Traffic,
    /// Of all replicas together.
    pub storage_bytes: u64,
    pub faults: Faults,
}

/// How a run ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "verdict", rename_all = "snake_case")]
pub enum Verdict {
    /// So long after the workload, all replicas at once held exactly what was acknowledged.
    Converged { convergence_ms: u64 },
    /// So many did not at the deadline.
    NotConverged { differing: usize },
    /// The caller stopped it.
    Stopped,
}

/// What all replicas sent, whether it arrived or not.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Traffic {
    pub packets: u64,
    pub bytes: u64,
}

/// How often each fault struck.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Faults {
    pub crashes: u64,
    /// Crashes that took the disk with them.
    pub disks_lost: u64,
    /// Packets lost at random.
    pub packets_lost: u64,
    /// Packets that ran into a partition.
    pub packets_cut: u64,
}
