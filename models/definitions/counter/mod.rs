//! Models of the replicated counter. Those in `reference` check the reference core, and all others the code that nodes run.
//!
//! A *bump* is one increment or decrement. Each node adds its bumps to its own *sub-counters*, one per key, direction
//! and generation, and a read sums all sub-counters.

pub mod crdt;
pub mod deltas;
mod host;
pub mod network;
pub mod reference;
pub mod workload;
pub mod world;
