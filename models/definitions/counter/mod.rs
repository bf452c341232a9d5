//! Models of the replicated counter. Those in `node`, `log` and `walks` check the code that nodes run, and those in
//! `reference` check the reference core.
//!
//! A *bump* is one increment or decrement. Each node adds its bumps to its own *sub-counters*, one per key, direction
//! and generation, and a read sums all sub-counters.

pub mod log;
pub mod node;
pub mod reference;
pub mod walks;
pub mod workload;
