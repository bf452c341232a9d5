//! Deterministic cores.
//!
//! Each system is a plain value and a `step`: no clock, thread, file, socket, global or random source
//! is reachable from this crate. What is deliberately absent: stateright, runtimes, command lines.

pub mod broadcast;
pub mod catalog;
pub mod causal;
mod choices;
mod compat;
pub mod counter;
pub mod machine;
pub mod map;
pub mod merkle;
mod proto;
pub mod pullsync;
mod simd;
pub mod stats;
pub mod sync;

pub use concord_trace as replay;
