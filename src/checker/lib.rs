//! A model checker for safety and liveness properties of any [`stateright::Model`].
//!
//! - [`Check`]: the entry point. States properties, fairness and limits, and runs the search.
//! - [`crdt`]: checks a replicated data type on its real code, against convergence and specifications.
//! - [`cluster`]: a model of message-passing nodes with a network, disks, clients and faults.
//! - [`processes`]: memoized search for processes that share memory or a store.
//! - [`checker`]: reports, counterexamples, and the [`Checkable`](checker::Checkable) trait.
//! - [`conformance`]: validates logs against a model, and generates test cases from it.
//! - [`history`]: checks recorded histories of concurrent operations for consistency.
//! - [`laws`]: algebraic laws of merging, delivery and codecs.
//! - [`registry`]: models and their variants by name, for the command.

// For the models that unit tests share with `tests/checker`.
#[cfg(test)]
extern crate self as concord_checker;

mod actors;
#[cfg(any(feature = "graphs", feature = "logs"))]
#[cfg_attr(
    not(feature = "registry"),
    allow(dead_code, reason = "graphs and logs each use a part")
)]
mod breadth_first;
pub mod check;
pub mod checker;
pub mod cluster;
mod compat;
#[cfg(feature = "logs")]
pub mod conformance;
mod counterexample;
pub mod crdt;
mod digest;
mod engine;
#[cfg(feature = "graphs")]
mod graph;
#[cfg(feature = "logs")]
pub mod history;
pub mod laws;
#[cfg_attr(
    not(feature = "registry"),
    allow(dead_code, unreachable_pub, reason = "parts serve only that feature")
)]
mod model;
pub mod processes;
pub mod readable;
mod reads;
#[cfg(feature = "registry")]
pub mod registry;
mod search;
#[doc(hidden)]
pub mod simulator;

pub use check::{Check, Checked};
#[cfg(feature = "registry")]
pub use check::{model, model_with};
pub use checker::{Disk, Verdict};
#[cfg(feature = "graphs")]
pub use petgraph;
pub use stateright;
