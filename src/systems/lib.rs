//! The six built-in replicated systems, each a deterministic state machine.
//!
//! Each core is a plain value. Most implement [`Machine`](machine::Machine), but the current cores of [`counter`] and
//! [`causal`] have one method per operation, which returns the writes to make durable.
//!
//! This crate uses no clock, thread, file, socket, global or source of randomness, and does not depend on stateright,
//! an asynchronous runtime or a command-line parser.

pub mod broadcast;
pub mod catalog;
pub mod causal;
mod choices;
mod compat;
pub mod counter;
mod hex;
pub mod machine;
pub mod map;
pub mod merkle;
mod proto;
mod provable;
pub mod pullsync;
mod simd;
pub mod stats;
pub mod sync;

pub use concord_trace as replay;
