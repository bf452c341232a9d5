//! State-space search in memory, on disk and across processes.

pub(crate) mod ancestry;
pub(crate) mod backend;
pub(crate) mod bfs;
pub(crate) mod components;
pub(crate) mod cycle;
pub(crate) mod defects;
pub(crate) mod disk;
pub(crate) mod distributed;
pub(crate) mod edges;
pub(crate) mod frontier;
pub(crate) mod limits;
pub(crate) mod liveness;
pub(crate) mod memo;
pub(crate) mod memory;
pub(crate) mod numbers;
pub(crate) mod pool;
pub(crate) mod predicates;
pub(crate) mod progress;
pub(crate) mod values;
pub(crate) mod visited;
