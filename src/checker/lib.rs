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

// The unit tests inject defects into the search, so they compile the lower crates as modules of this one.
#[cfg(test)]
#[path = "conformance/lib.rs"]
pub mod conformance;
#[cfg(test)]
#[path = "counterexample/lib.rs"]
pub mod counterexample;
#[cfg(test)]
#[path = "distributed/lib.rs"]
pub mod distributed;
#[cfg(test)]
#[path = "search/lib.rs"]
pub mod search;
#[cfg(test)]
extern crate self as concord_checker;
#[cfg(test)]
extern crate self as concord_counterexample;
#[cfg(test)]
extern crate self as concord_distributed;
#[cfg(test)]
extern crate self as concord_search;
#[cfg(test)]
pub use {counterexample::*, distributed::*, search::*};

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

#[cfg(all(feature = "logs", not(test)))]
#[doc(inline)]
pub use concord_conformance as conformance;
#[cfg(all(feature = "logs", not(test)))]
#[doc(inline)]
pub use concord_history as history;
#[cfg(not(test))]
#[doc(inline)]
pub use concord_search::readable;
#[cfg(not(test))]
#[doc(hidden)]
pub use concord_search::simulator;

pub use check::{Check, Checked};
#[cfg(feature = "registry")]
pub use check::{model, model_with};
pub use checker::{Disk, Verdict};
#[cfg(feature = "graphs")]
pub use petgraph;
pub use stateright;
