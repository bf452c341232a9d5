//! State-space search in memory, on disk and across processes.
//!
//! The search sees a model only as a [`frontier::Frontier`]: fingerprints, action kinds and predicate bits.

pub(crate) mod ancestry;
pub(crate) mod assurance;
pub(crate) mod audit;
pub(crate) mod backend;
pub(crate) mod bfs;
mod cgroup;
pub(crate) mod components;
pub(crate) mod cycle;
pub(crate) mod defects;
pub(crate) mod diagnostics;
#[cfg_attr(
    not(feature = "distributed"),
    allow(unused, reason = "parts serve only that search")
)]
pub(crate) mod disk;
#[cfg(feature = "distributed")]
pub(crate) mod distributed;
pub(crate) mod edges;
pub(crate) mod fairness;
pub(crate) mod fingerprint;
pub(crate) mod frontier;
pub(crate) mod identifier;
pub(crate) mod invalid;
pub(crate) mod limits;
pub(crate) mod liveness;
pub(crate) mod lookahead;
pub(crate) mod memo;
pub(crate) mod memory;
pub(crate) mod notes;
pub(crate) mod numbers;
pub(crate) mod panics;
pub(crate) mod pool;
pub(crate) mod predicates;
pub(crate) mod progress;
pub(crate) mod proof;
pub(crate) mod properties;
pub(crate) mod sampling;
pub(crate) mod signature;
pub(crate) mod values;
pub(crate) mod visited;
