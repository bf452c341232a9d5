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

mod actors;
pub mod check;
pub mod checker;
pub mod cluster;
mod compat;
pub mod crdt;
mod engine;
#[cfg(feature = "graphs")]
mod graph;
mod group;
pub mod laws;
pub mod processes;
#[cfg(feature = "registry")]
pub mod registry;
#[doc(hidden)]
pub mod restriction;

#[cfg(feature = "logs")]
#[doc(inline)]
pub use concord_conformance as conformance;
#[cfg(feature = "logs")]
#[doc(inline)]
pub use concord_history as history;
#[doc(hidden)]
pub use concord_search::disk::folder;
#[doc(inline)]
pub use concord_search::readable;
#[doc(hidden)]
pub use concord_search::simulator;

pub use check::{Check, Checked};
#[cfg(feature = "registry")]
pub use check::{model, model_with};
pub use checker::{Disk, Verdict};
#[cfg(feature = "graphs")]
pub use petgraph;
pub use stateright;
