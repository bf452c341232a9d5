//! Checks nodes that exchange messages, under crashes, network faults and timers.
//!
//! Implement [`Node`], describe the workload and the faults in a [`Scenario`], and run [`Nodes`]. `concord check --node`
//! has the same engine, options and properties. The manual is `docs/use/code/node.md`.
//!
//! # Example
//!
//! Each node keeps the highest number that it knows, and announces it only once. A lost message keeps them apart:
//!
//! ```
//! # mod concord { pub use {concord_search::model::Verdict, concord_node as node}; }
//! use concord::Verdict;
//! use concord::node::{Context, Node, Nodes, Scenario};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Highest(u8);
//!
//! impl Node for Highest {
//!     type Call = u8;
//!     type Reply = ();
//!     type Message = u8;
//!     type Timer = ();
//!     type View = u8;
//!
//!     fn start(_: &mut Context<Self>) -> Self {
//!         Highest(0)
//!     }
//!
//!     fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
//!         self.0 = self.0.max(number);
//!         context.broadcast(self.0);
//!         context.reply(id, ());
//!     }
//!
//!     fn receive(&mut self, _from: usize, number: u8, _: &mut Context<Self>) {
//!         self.0 = self.0.max(number);
//!     }
//!
//!     fn view(&self) -> u8 {
//!         self.0
//!     }
//! }
//!
//! let scenario = Scenario::without_faults().clients([[1], [2]]);
//! Nodes::<Highest>::cloned(scenario.clone()).run().assert_holds();
//!
//! let lossy = Nodes::<Highest>::cloned(scenario.losses(1)).run();
//! assert_eq!(lossy.verdict("converges"), Verdict::Violated);
//! ```

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the public modules are for contributors"
)]
#![cfg_attr(
    not(feature = "foreign"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        reason = "parts of the engine serve only child processes"
    )
)]

mod activity;
mod audit;
mod clocks;
mod cluster;
mod connections;
mod consistency;
mod context;
mod diagnostics;
mod executor;
#[cfg(feature = "foreign")]
#[doc(hidden)]
pub mod foreign;
#[doc(hidden)]
pub mod growth;
mod json;
mod node;
mod nodes;
mod operations;
mod ordered;
#[doc(hidden)]
pub mod pairs;
mod paths;
mod properties;
mod questions;
mod saved_counterexamples;
mod scenario;
mod sightings;
mod simulation;
mod snapshots;
mod step;
mod table;
mod timer_coverage;
mod zone;

pub use connections::{Connection, ConnectionEvent};
pub use context::Context;
pub use node::{Key, Node};
pub use nodes::{Model, Nodes, Operation};
pub use questions::{Fault, FaultRow, FaultTable, InFlight, Tolerance, View};
pub use scenario::Scenario;

/// The reason why a node cannot be checked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The node or the scenario is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The user interrupted the wait for an answer.
    #[error("interrupted")]
    Interrupted,
}
